package caspaxos

import (
	"slices"

	"apus/impl/swift"
)

// Votes holds the responses received from a partition's devices.
type Votes struct {
	IDs       []int // of the ring's primaries, in order
	Ring      int64 // version of that ring
	Responses map[int]Response
}

// Further values of Step.Op, which are never sent to a device.
const (
	Ready Op = ""     // the configuration has a quorum and can decide
	Wait  Op = "wait" // no decision is possible now
)

// Step is the next membership request needed before a write can be decided: its operation,
// configuration and recipients. With Ready, To lists lagging members that may join.
//
// OpJoin must be sent to one recipient after another, and to none after a refusal. The first one then
// decides between competing configurations, which could otherwise each get a minority.
type Step struct {
	Op     Op
	Config Config
	To     []int
}

// NextStep determines the current configuration and the next step toward a quorum in it.
func (v *Votes) NextStep() Step {
	latest := v.latest()
	if latest == nil && v.newest().isRepair() {
		return Step{Op: Wait}
	}
	if latest == nil {
		return v.bootstrap()
	}
	joined, lagging := v.joined(latest), v.lagging(latest)
	q := swift.Majority(len(latest.Members))
	if next, to := v.reunion(latest); len(to) >= q && len(to) > len(joined) {
		return Step{OpJoin, next, to}
	}
	if len(joined) < q {
		if len(joined)+len(lagging) < q {
			return v.revert(*latest, joined)
		}
		return Step{OpJoin, *latest, lagging}
	}
	nonMembers := latest.nonMembers(v.IDs)
	next := v.successor(latest)
	switch {
	case len(v.IDs) != len(latest.Members) || nonMembers > 1 || nonMembers == 1 && v.Ring <= latest.Ring:
		return Step{Op: Wait}
	case !slices.Equal(next.Members, latest.Members):
		// Competitors may not have seen the devices that were caught up, so those come last.
		caughtUp := func(id int) bool { return latest.incarnation(id) != next.incarnation(id) }
		listed := slices.DeleteFunc(slices.Clone(joined), caughtUp)
		return Step{OpJoin, next, append(listed, slices.DeleteFunc(joined, func(id int) bool { return !caughtUp(id) })...)}
	}
	return Step{Ready, *latest, lagging}
}

// HasQuorum reports whether a majority has joined the newest configuration, which need not match the ring.
func (v *Votes) HasQuorum() bool {
	latest := v.latest()
	return latest != nil && len(v.joined(latest)) >= swift.Majority(len(latest.Members))
}

// Stuck reports whether no step leads to a quorum although all primaries have responded. Devices
// respond at different times, so a configuration that was created meanwhile appears to have too few
// voters. Callers must therefore query again before they give up.
func (v *Votes) Stuck() bool {
	latest := v.latest()
	return len(v.Responses) == len(v.IDs) && latest != nil && latest.Ring <= v.Ring && v.NextStep().Op == Wait
}

// latest returns the newest configuration that any device has joined. Among those of one epoch
// it picks the one that most devices have joined.
func (v *Votes) latest() (latest *Config) {
	for _, id := range v.IDs {
		a, ok := v.Responses[id]
		if !ok || !a.Joined {
			continue
		}
		if latest == nil || a.Config.Epoch > latest.Epoch ||
			a.Config.Epoch == latest.Epoch && len(v.joined(a.Config)) > len(v.joined(latest)) {
			latest = a.Config
		}
	}
	return latest
}

func (v *Votes) joined(r *Config) (ids []int) {
	for _, id := range v.IDs {
		if a, ok := v.Responses[id]; ok && a.Joined && a.Config.Equal(r) {
			ids = append(ids, id)
		}
	}
	return ids
}

// lagging returns the devices that may join r but have not.
func (v *Votes) lagging(r *Config) (ids []int) {
	for _, id := range v.IDs {
		a, ok := v.Responses[id]
		if !ok || a.Incarnation == "" || a.Incarnation != r.incarnation(id) {
			continue
		}
		if a.Joined && a.Config.Epoch < r.Epoch || !a.Joined && (r.Epoch > firstEpoch || a.Config.Equal(r)) {
			ids = append(ids, id)
		}
	}
	return ids
}

// bootstrap returns the next step in creating the first configuration. Every device must have
// responded that it has joined none.
func (v *Votes) bootstrap() Step {
	r := Config{Epoch: firstEpoch, Ring: v.Ring}
	var fresh, offered []int
	for _, id := range v.IDs {
		a, ok := v.Responses[id]
		if !ok {
			return Step{Op: Wait}
		}
		if a.Incarnation == "" {
			fresh = append(fresh, id)
		}
		r.Members = append(r.Members, Member{id, a.Incarnation})
	}
	if len(fresh) > 0 {
		return Step{OpInit, r, fresh}
	}
	for _, id := range v.IDs {
		if v.Responses[id].Config.Equal(&r) {
			offered = append(offered, id)
		}
	}
	if len(offered) == len(v.IDs) {
		return Step{OpJoin, r, offered}
	}
	return Step{OpOffer, r, v.IDs}
}

// revert rescues a first configuration r that some devices have joined, while the others have accepted the offer of a
// newer ring instead. That offer is void if it lists a device that has joined r without ever accepting another.
func (v *Votes) revert(r Config, joined []int) Step {
	step := Step{Op: Wait}
	for _, id := range v.IDs {
		a := v.Responses[id]
		if r.Epoch != firstEpoch || a.Joined || a.Offers != 2 || a.Config == nil || a.Config.Ring <= r.Ring || a.Incarnation != r.incarnation(id) {
			continue
		}
		void := slices.ContainsFunc(joined, func(by int) bool {
			return v.Responses[by].Offers == 1 && a.Config.incarnation(by) == v.Responses[by].Incarnation
		})
		if void {
			step = Step{OpRevert, r, append(step.To, id)}
		}
	}
	return step
}

// successor returns the configuration that follows r and consists of the ring's current
// primaries.
func (v *Votes) successor(r *Config) Config {
	next := Config{Epoch: r.Epoch + 1, Ring: max(v.Ring, r.Ring)}
	for _, id := range v.IDs {
		incarnation := r.incarnation(id)
		if a, ok := v.Responses[id]; ok && a.Joined && a.Config.Equal(r) {
			incarnation = a.Incarnation // it may have been caught up
		}
		next.Members = append(next.Members, Member{id, incarnation})
	}
	return next
}

// reunion returns the devices that have joined r or a competing configuration with the same epoch and devices,
// and a successor for all of them. It returns no devices unless r has the ring's primaries.
//
// The step is safe if they are a majority. Each was a voter when it joined, and has kept its state. No quorum
// is left in the previous epoch, or for a configuration of this epoch with other devices. If one of the
// competitors has a quorum, that shares a device with every quorum of the successor.
func (v *Votes) reunion(r *Config) (next Config, ids []int) {
	if next = v.successor(r); !next.sameDevices(r) {
		return next, nil
	}
	for i, id := range v.IDs {
		if a, ok := v.Responses[id]; ok && a.Joined && a.Config.Epoch == r.Epoch && a.Config.sameDevices(r) {
			next.Members[i].Incarnation, ids = a.Incarnation, append(ids, id)
		}
	}
	return next, ids
}

// Verdict is the result of evaluating a condition.
type Verdict int

// Verdicts.
const (
	NoQuorum      Verdict = iota // too few members have responded
	Holds                        // a write made now is based on the evaluated state
	Fails                        // for certain
	Indeterminate                // it fails on a write that may yet be lost
)

// Evaluate evaluates a condition on the newest reported state, which it also returns.
func (v *Votes) Evaluate(r Config, holds func(State) bool) (Verdict, State) {
	var voters, all []Response
	var voterIDs []int
	for _, id := range v.IDs {
		a, ok := v.Responses[id]
		if !ok {
			continue
		}
		all = append(all, a)
		if a.Joined && a.Config.Equal(&r) && !a.Lost {
			voters, voterIDs = append(voters, a), append(voterIDs, id)
		}
	}
	if len(voters) < swift.Majority(len(r.Members)) {
		return NoQuorum, State{}
	}
	newest := all[0].State
	for _, a := range all {
		if a.State.Time.After(newest.Time) {
			newest = a.State
		}
	}
	var holders []int
	var acceptors [][]int // of the holders in doubt
	none := 0
	for _, a := range all {
		if a.State.Time == newest.Time && !a.State.same(newest) {
			return Indeterminate, newest
		}
	}
	for i, a := range voters {
		if !a.State.Exists {
			none++
		}
		if a.State.same(newest) {
			if holders = append(holders, voterIDs[i]); a.Doubt {
				acceptors = append(acceptors, a.Acceptors)
			}
		}
	}
	n := len(r.Members)
	switch {
	case holds(newest):
		return Holds, newest
	case len(holders)-len(acceptors) >= swift.Majority(n), len(holders) == n, none == n,
		len(holders) >= swift.Majority(n) && IncludesAcceptors(holders, acceptors):
		return Fails, newest
	}
	return Indeterminate, newest
}

// IncludesAcceptors reports whether the devices that have a state include all that could have accepted a write
// without knowing it. acceptors holds the lists of those that are in doubt.
func IncludesAcceptors(holders []int, acceptors [][]int) bool {
	return !slices.ContainsFunc(acceptors, func(ids []int) bool {
		return len(ids) == 0 || slices.ContainsFunc(ids, func(id int) bool { return !slices.Contains(holders, id) })
	})
}

// Seen returns the highest timestamp known to any responding device.
func (v *Votes) Seen() (seen swift.Timestamp) {
	for _, id := range v.IDs {
		if a, ok := v.Responses[id]; ok && a.Seen.After(seen) {
			seen = a.Seen
		}
	}
	return seen
}
