package backend

import (
	"net/http"
	"time"

	"apus/impl/swift"
	"apus/sim/scenario/harness"
)

// varyTimestamp gives some new writes of an object or a row the timestamps that daemons and filters use. The caller holds the lock.
func (rd *round) varyTimestamp(it *item, w *write) {
	if len(it.writes) == 0 {
		return
	}
	last, repaired := it.writes[len(it.writes)-1].at, len(it.writes) == it.repaired
	switch {
	case w.method == http.MethodPut && !repaired && last.DeletedAt() == last && rd.oneIn(6): // as from the reconciler
		w.at = last.WithOffset(last.Offset() + 1)
	case w.method == http.MethodDelete && repaired && it.state().exists() && rd.oneIn(2): // as for an old version
		w.at = swift.TombstoneAfter(last, w.at.Time())
	}
}

// isOld reports whether an item was last written more than reclaim_age ago.
func (r *run) isOld(it *item) bool {
	return len(it.writes) > 0 && r.age(it.writes[len(it.writes)-1].at) > harness.HealReclaimAge
}

// age returns how long ago a write with this timestamp was made.
func (r *run) age(at swift.Timestamp) time.Duration {
	return r.cluster.Host(0).Clock.Now().Sub(at.DeletedAt().Time())
}

// writeAncient gives the round's node an object and then its tombstone, both older than reclaim_age, as replication can. The node may
// reclaim the tombstone at once, but must not bring the object back. No daemon may run meanwhile.
func (rd *round) writeAncient() {
	it := rd.newItem(objectItem)
	for _, method := range []string{http.MethodPut, http.MethodDelete} {
		w := rd.newWrite(it, method)
		w.at = swift.TimestampOf(w.at.Time().Add(-2 * harness.HealReclaimAge))
		if rd.send(it, w, rd.node); w.outcome != acknowledged {
			return
		}
	}
	rd.hot = append(rd.hot, it)
}
