package backend

import (
	"fmt"
	"net/http"
	"slices"

	"apus/impl/swift"
	"apus/sim/check"
)

// containerKey returns the metadata key that the PUT of a container sets. No other PUT overwrites it.
func (w *write) containerKey() string { return fmt.Sprint("X-Container-Meta-", w.at.Ticks()) }

// storedPuts returns the earlier PUTs of a container whose metadata a node certainly has. As in Swift, a DELETE removes
// only the keys that its replica has. A handoff may have removed its database, and one from before the last repair may have been reclaimed.
func (r *run) storedPuts(it *item, node int, before swift.Timestamp) []*write {
	if r.rings != sameRings || !slices.Contains(r.primaries("container", it.path), node) {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(it.writes[it.repaired:]), func(w *write) bool {
		return w.method != http.MethodPut || w.outcomes[node] != acknowledged || !w.at.Before(before)
	})
}

// checkClearedMetadata reports metadata of a re-created container that its deletion had removed.
func (r *run) checkClearedMetadata(it *item, seen *check.Seen) {
	if !it.state().exists() {
		return
	}
	for _, w := range it.cleared {
		found := metadataVersions(&item{path: it.path, key: w.containerKey()}, seen)
		if r.report.Checks++; slices.ContainsFunc(found, func(v version) bool { return v.text != "" }) && !r.failed() {
			r.violate("model/resurrected", it, "it has the metadata of the %v, which a later DELETE has removed", w)
		}
	}
}
