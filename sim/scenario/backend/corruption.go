package backend

import (
	"path"
	"slices"
	"strings"

	"apus/impl/daemon"
	"apus/impl/event"
	"apus/impl/lib/ec"
)

// corruptCopies corrupts a repaired object. It returns the object, or nil if the partition has none that
// suits. Clients and daemons must not spread the damage, and the replicators must repair it.
func (rd *round) corruptCopies() *item {
	suitable := slices.DeleteFunc(slices.Clone(rd.items), func(it *item) bool { return !rd.canCorrupt(it) || !rd.suits(it) })
	if len(suitable) == 0 || !rd.part("an object is corrupted") {
		return nil
	}
	it := pick(rd.rng, suitable...)
	for _, node := range rd.flipBits(it) {
		switch rd.rng.IntN(3) { // a copy that is quarantined must be restored from the good ones
		case 0:
			rd.readObject(it, node)
		case 1:
			rd.runPass(node, daemon.ObjectAuditor, nil)
		}
	}
	return it
}

// corruptAtRest corrupts some objects just before the repair. Only the auditors can find the copies that it does not read.
func (rd *round) corruptAtRest() {
	chosen := slices.DeleteFunc(slices.Clone(rd.items), func(it *item) bool { return !rd.canCorrupt(it) || !rd.oneIn(4) })
	if len(chosen) == 0 || !rd.part("objects at rest are corrupted") {
		return
	}
	for _, it := range chosen {
		for _, node := range rd.flipBits(it) {
			if !rd.oneIn(4) {
				rd.readObject(it, node)
			}
		}
	}
}

// canCorrupt reports whether an item is an object that has copies to spare.
func (r *run) canCorrupt(it *item) bool {
	s := it.state()
	return it.isObject() && !it.corrupt && it.repaired == len(it.writes) && s.exists() && s.data.body != "" && r.replicas > 1 &&
		(!it.isCoded() || r.rings == sameRings) // a node would quarantine another fragment with its own
}

// flipBits flips a bit in at most as many copies of an object as it can spare, and returns their nodes.
func (rd *round) flipBits(it *item) (damaged []int) {
	spare := rd.handoffCopies - 1 // with handoff_delete, a move can leave fewer copies than replicas
	if it.corrupt = true; it.isCoded() {
		spare = rd.cluster.Policies().ByIndex(coded).EC.Parity
	}
	clear(it.floor)
	others := slices.DeleteFunc(rd.allNodes(), func(n int) bool { return n == rd.node })
	holders := slices.DeleteFunc(slices.Insert(others, 0, rd.node), func(node int) bool {
		files := rd.filesOf(it, node)
		return len(files) == 0 || !strings.HasSuffix(files[0].Name(), ".data")
	})
	damaged = holders[:min(len(holders), pick(rd.rng, 1, spare, spare))]
	for _, node := range damaged {
		rd.note(it, "a bit flips in the copy on %s", rd.name(node))
		rd.countFault("disk-rot")
		name := path.Join("/", rd.objectDir(it), rd.filesOf(it, node)[0].Name())
		offset := rd.rng.Int64N(int64(len(it.state().data.body)+2) / 3)
		if it.isCoded() && !rd.oneIn(6) { // the header has a checksum of its own
			offset += ec.HeaderSize
		}
		rd.fail(rd.cluster.Device(node, "d1").Corrupt(name, offset))
	}
	return damaged
}

// checkQuarantine reports the quarantine of anything that has not been corrupted.
func (r *run) checkQuarantine(machine string, e event.Quarantine) {
	if !slices.ContainsFunc(r.items, func(it *item) bool {
		return it.corrupt && strings.Contains(e.Path, r.cluster.Hasher().Hash(it.path).String())
	}) {
		r.violate("copies/quarantined", nil, "%s has quarantined %+v, although its disk has not damaged that", machine, e)
	}
}
