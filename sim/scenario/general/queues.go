package general

import (
	"slices"
	"strings"

	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/scenario/harness"
)

// unqueued reports the objects that have an expiry time, but no row in the expirer's queue.
func (r *run) unqueued(seen *check.Seen) []check.Violation {
	var paths []swift.Path
	for _, rec := range seen.Records {
		if rec.Metadata["X-Delete-At"] == "" {
			continue
		}
		p, err := swift.ParsePath(rec.Metadata["name"])
		excused := func(b *bucket) bool { return b.owns(p.Container) && len(b.unqueued)+len(b.failedOnMajority) > 0 }
		if err == nil && !slices.Contains(paths, p) && !slices.ContainsFunc(r.buckets, excused) {
			paths = append(paths, p)
		}
	}
	if paths == nil {
		return nil
	}
	return check.Unqueued(paths, seen.Records, seen.Rows, r.cluster.Hasher())
}

// undelivered reports the files in the listing of async_pending whose container has existed all the time.
func (r *run) undelivered(seen *check.Seen, queued string) (found []check.Violation) {
	if queued == "" || r.skipped >= harness.HealReclaimAge {
		return nil
	}
	for _, p := range r.replicas.uploaded() {
		if strings.Contains(queued, r.cluster.Hasher().Hash(p).String()) && neverDeleted(seen, p) {
			found = append(found, check.Violation{Property: "healed queues", Kind: "undelivered", Path: p.String(), Text: "an update of its container is still in async_pending"})
		}
	}
	return found
}

// neverDeleted reports whether the container of an object exists, and has no record of a deletion.
func neverDeleted(seen *check.Seen, object swift.Path) bool {
	holds := func(d check.Database) bool { return d.Account == object.Account && d.Container == object.Container }
	deleted := func(d check.Database) bool { return holds(d) && !d.Delete.IsZero() }
	return slices.ContainsFunc(seen.Databases, holds) && !slices.ContainsFunc(seen.Databases, deleted)
}
