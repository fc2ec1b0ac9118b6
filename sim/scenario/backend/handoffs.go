package backend

import (
	"io/fs"
	"path"
	"slices"
	"strings"
)

// watchHandoff notes the replicas and tombstones that the round's node holds as a handoff. check reports one that it has
// removed although too few primaries have it. Where a single one is enough, the repair would hide that.
func (rd *round) watchHandoff() (check func()) {
	held := map[*item]string{}
	for _, it := range rd.hot {
		if !it.isObject() || rd.rings != sameRings || slices.Contains(rd.primaries(it.ring(), it.path), rd.node) {
			continue
		}
		for _, f := range rd.filesOf(it, rd.node) {
			if ext := path.Ext(f.Name()); ext == ".ts" || ext == ".data" && !it.isCoded() {
				held[it] = strings.TrimSuffix(f.Name(), ext)
			}
		}
	}
	return func() {
		for _, it := range rd.hot {
			at, ok := held[it]
			has := func(node int) bool {
				return slices.ContainsFunc(rd.filesOf(it, node), func(f fs.DirEntry) bool { return f.Name() >= at })
			}
			// Newer fragments replace a tombstone, and each goes to only one primary.
			obsolete := func(w *write) bool { return rd.isUnhashed(w) || it.isCoded() && w.at.Internal() > at }
			if !ok || it.corrupt || rd.awaitsReplay || has(rd.node) || slices.ContainsFunc(it.writes, obsolete) {
				continue
			}
			needed, holders := rd.handoffCopies, slices.DeleteFunc(rd.primaries(it.ring(), it.path), func(node int) bool { return !has(node) })
			if it.isCoded() { // the others must have too few fragments to restore the object
				needed = len(rd.primaries(it.ring(), it.path)) - rd.cluster.Policies().ByIndex(coded).EC.Data + 1
			}
			if rd.report.Checks++; len(holders) < needed {
				rd.violate("copies/removed", it, "the handoff %s has removed the write %s, which only %d primaries have", rd.name(rd.node), at, len(holders))
			}
		}
	}
}
