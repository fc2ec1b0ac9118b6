package caspaxos

import (
	"maps"
	"slices"

	"apus/impl/swift"
)

// bootstrapping reports whether a device has been offered the first configuration, and none has joined one.
func (m *model) bootstrapping() bool {
	return slices.ContainsFunc(m.devices[:], func(d *device) bool { return d.membership.Config != nil }) &&
		!slices.ContainsFunc(m.devices[:], func(d *device) bool { return d.membership.Joined })
}

// partialStep returns the next step according to the responses of some devices.
func (m *model) partialStep(ids []int) Step {
	v := &Votes{IDs: ids, Ring: int64(len(m.rings)), Responses: map[int]Response{}}
	for _, id := range ids {
		if m.rng.IntN(4) > 0 {
			v.Responses[id] = m.response(m.devices[id], true)
		}
	}
	return v.NextStep()
}

// sendJoin sends a configuration change, and delays some of its requests.
func (m *model) sendJoin(step Step) {
	for _, id := range step.To {
		if join := func() { m.devices[id].join(id, step.Config) }; m.rng.IntN(2) == 0 {
			m.late = append(m.late, join)
		} else {
			join()
		}
	}
}

// divided reports whether a majority of the primaries has joined one epoch with the ring's devices, but not
// the same configuration.
func (m *model) divided() bool {
	ids := m.rings[len(m.rings)-1]
	byEpoch := map[int64][]*Config{}
	for _, id := range ids {
		if s := m.devices[id].membership; s.Joined && s.Config.nonMembers(ids) == 0 {
			byEpoch[s.Config.Epoch] = append(byEpoch[s.Config.Epoch], s.Config)
		}
	}
	return slices.ContainsFunc(slices.Collect(maps.Values(byEpoch)), func(all []*Config) bool {
		return len(all) >= swift.Majority(m.n) && slices.ContainsFunc(all, func(r *Config) bool { return !r.Equal(all[0]) })
	})
}

// advance runs a Maintainer without faults.
func (m *model) advance() {
	ids := m.rings[len(m.rings)-1]
	_, _ = (&Maintainer{IDs: ids, Ring: int64(len(m.rings)), Self: ids[0], Bootstrap: !m.hasty, Send: func(id int, req *Request) (Response, bool) {
		req.Device = id
		return m.devices[id].handle(req), true
	}}).Advance(func(to int, _ bool) error { m.store(m.devices[to], m.devices[ids[0]].have); return nil })
}

// replaceTwo wipes two of five devices and has the others catch them up. Two proposers then compete to list them.
func (m *model) replaceTwo(ids []int) {
	order, cfg := m.rng.Perm(m.n), m.devices[ids[0]].membership.Config
	if cfg.nonMembers(ids) > 0 {
		return
	}
	for _, i := range order[:2] {
		to, old := ids[i], m.devices[ids[i]]
		d := &device{incarnations: old.incarnations, membership: Membership{Power: old.membership.Power}}
		d.initialize()
		m.devices[to] = d
		m.logf("%d is replaced and caught up", to)
		for _, j := range order[2:] {
			from := m.devices[ids[j]]
			own := from.handle(&Request{Op: OpFence})
			m.store(d, from.have)
			d.handle(&Request{Op: OpCatchUp, Device: to, From: ids[j], Incarnation: d.membership.Incarnation, Config: cfg, Floor: own.Floor, Promises: own.Promises})
		}
	}
	for _, step := range []Step{m.partialStep(ids), m.partialStep(ids)} {
		m.sendJoin(step)
	}
}
