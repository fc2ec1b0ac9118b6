package general

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"apus/impl/client/metaupdate"
	"apus/impl/config"
	"apus/impl/daemon"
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
		hasKey := func(key string) bool { return strings.Contains(p.Object, key) }
		excused := func(b *bucket) bool {
			return b.owns(p.Container) && slices.ContainsFunc(slices.Concat(b.unqueued, b.failedOnMajority), hasKey)
		}
		if err == nil && !slices.Contains(paths, p) && !slices.ContainsFunc(r.buckets, excused) {
			paths = append(paths, p)
		}
	}
	if paths == nil {
		return nil
	}
	return check.Unqueued(paths, seen.Records, seen.Rows, r.cluster.Hasher())
}

// queueRow is a row of the expirer's queue.
type queueRow struct {
	name string
	at   swift.Timestamp
}

// noteExpiry follows the expiry time of a replica through the writes that it has certainly stored. before is its row
// when the request began. A write need not remove the row of one that overlaps it.
func (l *replicaLog) noteExpiry(w replicaWrite, h http.Header, status int, before queueRow) {
	if w.server != daemon.ObjectServer || w.method == http.MethodGet || w.method == http.MethodHead {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	old, known := l.expiring[w.replica]
	delete(l.expiring, w.replica)
	l.changing[w.replica]--
	overlapped := old != before || l.changing[w.replica] > 0 // a write that has not responded yet may have been stored
	newest := w.at.After(l.lastWrite[w.replica])             // the metadata of a newer POST hides the expiry time of a slow PUT
	if newest {
		l.lastWrite[w.replica] = w.at
	}
	stored := status/100 == 2 && newest && !overlapped && l.moving[w.server] == 0
	deleteAt := h.Get("X-Delete-At")
	plain := w.method == http.MethodPut || w.method == http.MethodDelete || w.method == http.MethodPost && deleteAt != ""
	if !stored || !plain || w.policy != "0" || l.run.consistency != eventual || h.Get(metaupdate.PhaseHeader) != "" {
		return
	}
	row := queueRow{deleteAt + "-" + w.object.String()[1:], w.at}
	if deleteAt != "" {
		l.expiring[w.replica] = row
	}
	alive := known && old.name > fmt.Sprint(w.at.Time().Unix()+1) // as in Swift, the row of an expired object is left to the expirer
	if clean := h.Get(swift.BackendCleanExpiringObjectQueue); alive && row.name != old.name && (clean == "" || config.Truth(clean)) {
		l.dequeued[old.name] = w.at
	}
}

// obsoleteRows reports the rows of the expirer's queue that an object server had to remove. All updates must have been delivered.
func (r *run) obsoleteRows(seen *check.Seen) []check.Violation {
	l := r.replicas
	l.mu.Lock()
	defer l.mu.Unlock()
	defer clear(l.dequeued)
	if r.outages.mayHaveLostData() || r.outages.hasHad("disk-full", lowSpace, shortage) {
		return nil
	}
	for _, row := range seen.Rows {
		if at := l.dequeued[row.Name]; row.Account == check.QueueAccount && !row.Deleted && row.Timestamp.Before(at) && !r.isOlderThanReclaimAge(at) {
			return []check.Violation{{Property: "healed queues", Kind: "obsolete", Path: row.Name, Text: fmt.Sprintf(
				"the write with the timestamp %s has changed the expiry time, but %s still has the old one in the expirer's queue", at.Internal(), row.Device)}}
		}
	}
	return nil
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
