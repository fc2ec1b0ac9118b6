package backend

import (
	"path"
	"slices"
	"strings"

	"apus/impl/daemon"
	"apus/impl/event"
)

// corruptCopies flips a bit in as many copies of a repaired object as it can spare. It returns the object, or nil
// if the partition has none that suits. Clients and daemons must not spread the damage, and the replicators must repair it.
func (rd *round) corruptCopies() *item {
	suitable := slices.DeleteFunc(slices.Clone(rd.items), func(it *item) bool {
		s := it.state()
		return !it.isObject() || !rd.suits(it) || it.corrupt || it.repaired < len(it.writes) || !s.exists() || s.data.body == "" ||
			it.isCoded() && rd.rings != sameRings // a node would quarantine another fragment with its own
	})
	if len(suitable) == 0 || rd.replicas == 1 || !rd.part("an object is corrupted") {
		return nil
	}
	it, spare := pick(rd.rng, suitable...), rd.replicas-1
	if it.corrupt = true; it.isCoded() {
		spare = rd.cluster.Policies().ByIndex(coded).EC.Parity
	}
	clear(it.floor)
	nodes := rd.allNodes()
	for _, node := range slices.Insert(slices.DeleteFunc(nodes, func(n int) bool { return n == rd.node }), 0, rd.node)[:pick(rd.rng, 1, spare, spare)] {
		files := rd.filesOf(it, node)
		if len(files) == 0 || !strings.HasSuffix(files[0].Name(), ".data") {
			continue
		}
		rd.note(it, "a bit flips in the copy on %s", rd.name(node))
		rd.countFault("disk-rot")
		rd.fail(rd.cluster.Device(node, "d1").Corrupt(path.Join("/", rd.objectDir(it), files[0].Name()), rd.rng.Int64N(int64(len(it.state().data.body)+2)/3)))
		switch rd.rng.IntN(3) { // a copy that is quarantined must be restored from the good ones
		case 0:
			rd.readObject(it, node)
		case 1:
			rd.runPass(node, daemon.ObjectAuditor, nil)
		}
	}
	return it
}

// checkQuarantine reports the quarantine of anything that has not been corrupted.
func (r *run) checkQuarantine(machine string, e event.Quarantine) {
	if !slices.ContainsFunc(r.items, func(it *item) bool {
		return it.corrupt && strings.Contains(e.Path, r.cluster.Hasher().Hash(it.path).String())
	}) {
		r.violate("copies/quarantined", nil, "%s has quarantined %+v, although its disk has not damaged that", machine, e)
	}
}
