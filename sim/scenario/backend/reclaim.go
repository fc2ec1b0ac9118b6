package backend

import (
	"context"
	"net/http"
	"slices"
	"time"

	"apus/impl/daemon"
	"apus/sim/scenario/harness"
)

// checkReclamation lets reclaim_age pass. The daemons must then remove all tombstones and everything that was
// superseded, and nothing else.
func (r *run) checkReclamation(ctx context.Context) error {
	// Tombstones wait for container-sync, which a row without an object holds back.
	if len(r.items) == 0 || r.subject.syncs() || !r.world.Part("more than reclaim_age passes") {
		return nil
	}
	if rd := r.newRound(ctx, "deletions that no daemon sees before reclaim_age has passed", false); rd.oneIn(2) && r.world.Part(rd.title) {
		rd.deleteEverywhere(slices.DeleteFunc(slices.Clone(r.items), func(it *item) bool { return it.kind == listedItem || r.subject.usesQuorums() || !rd.oneIn(8) }))
	}
	time.Sleep(time.Minute) // the write-ahead logs are checkpointed, which no step of the clocks brings about
	r.note(nil, "more than reclaim_age passes")
	r.cluster.AdvanceClocks(harness.HealReclaimAge * 8 / 7)
	if slices.ContainsFunc(r.items, (*item).isObject) {
		// It invalidates the suffixes with old tombstones. Its first pass may only complete one that was interrupted.
		r.sweep(ctx, daemon.ObjectAuditor, daemon.ObjectAuditor)
	}
	seen, err := r.repair(ctx)
	if err != nil || r.failed() {
		return err
	}
	for _, it := range r.items {
		s := it.state()
		var found []version
		switch r.report.Checks++; {
		case it.inDoubt(): // its only upload had a corrupt fragment
		case it.isObject():
			r.checkFiles(it, s)
			fallthrough
		case it.kind == rowItem:
			found = rowVersions(it, seen)
		case it.kind == containerItem: // as in Swift, the replicas restore each other's removed metadata items
			found = containerVersions(it, seen, false)
		}
		if !s.exists() && len(found) > 0 && !r.failed() {
			r.violate("reclaim/tombstone", it, "more than reclaim_age after the deletion, databases still have %v", found)
		}
	}
	return nil
}

// isReclaimable reports whether a write is a DELETE that is older than reclaim_age.
func (r *run) isReclaimable(w *write) bool {
	return w.method == http.MethodDelete && r.age(w.at) > harness.HealReclaimAge
}

// isUnhashed is like isReclaimable, but goes by the timestamp alone. A backdated tombstone leaves its suffix hash when Swift would remove it.
func (r *run) isUnhashed(w *write) bool {
	return w.method == http.MethodDelete && r.age(w.at.WithOffset(0)) > harness.HealReclaimAge
}

// reclaimableSuffixes returns the suffixes in which a rehash can remove a tombstone. If it is interrupted, the stored hash still
// includes that, as in Swift. This is harmless: a replicator recalculates a hash that differs from a peer's.
func (r *run) reclaimableSuffixes() (suffixes []string) {
	for _, it := range r.items {
		reconciled := r.subject.reconciles() && len(it.writes) > 0 && r.age(it.writes[0].at) > harness.HealReclaimAge // its tombstone has the write's timestamp
		if !reconciled && !slices.ContainsFunc(it.writes, r.isUnhashed) {
			continue
		}
		suffixes = append(suffixes, r.cluster.Hasher().Hash(it.path).Suffix())
		for n := 1; r.subject.syncs() && n <= it.container.targets; n++ {
			suffixes = append(suffixes, r.cluster.Hasher().Hash((&container{targets: n}).syncTarget(it.path)).Suffix())
		}
	}
	return suffixes
}

// checkFiles reports a file of an object that is not needed for its state.
func (r *run) checkFiles(it *item, s state) {
	for node := range r.cluster.Nodes() {
		files := r.filesOf(it, node)
		for _, f := range files {
			const maxFiles = 3 // as in Swift, the last .meta file with a content type stays even if the data is newer than that
			if (!s.exists() || f.Name() < s.data.at.Internal() || len(files) > maxFiles) && !r.failed() {
				r.violate("reclaim/file", it, "more than reclaim_age after the last write, %s still has %s", r.name(node), f.Name())
			}
		}
	}
}
