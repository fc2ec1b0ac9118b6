package caspaxos

import (
	"slices"

	"apus/impl/assert"
	"apus/impl/swift"
)

// Votes holds the responses received from a partition's devices.
type Votes struct {
	IDs       []int // of the ring's primaries or their substitutes, in order
	Ring      int64 // version of that ring
	Responses map[int]Response
	// Substituted reports that some of IDs are not primaries; see Config.Substitutes.
	Substituted bool

	substitutes map[int]int
	known       *Config // the latest according to all devices that Poll has asked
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
	step := v.nextStep()
	v.checkStep(step)
	return step
}

func (v *Votes) nextStep() Step {
	latest := v.Latest()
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
	switch _, isSole := latest.SoleVoter(v.IDs); {
	case isSole: // until its Maintainer has copied the data
	case v.Ring < latest.Ring && !next.sameDevices(latest): // an older ring may use the voters, but not move them back
	case len(v.IDs) != len(latest.Members) || nonMembers > 1 || nonMembers == 1 && v.Ring == latest.Ring:
		return Step{Op: Wait}
	case !slices.Equal(next.Members, latest.Members):
		// Competitors may not have seen the devices that were caught up, so those come last.
		caughtUp := func(id int) bool { return latest.incarnation(id) != next.incarnation(id) }
		listed := slices.DeleteFunc(slices.Clone(joined), caughtUp)
		return Step{OpJoin, next, append(listed, slices.DeleteFunc(joined, func(id int) bool { return !caughtUp(id) })...)}
	}
	return Step{Ready, *latest, lagging}
}

// Unanimous returns the configuration that consists of v.IDs if a majority has responded, and all of those have joined it. Otherwise
// it returns nil, and the voters need a query and [Votes.NextStep].
func (v *Votes) Unanimous() *Config {
	latest := v.Latest()
	if latest == nil || !latest.hasDevices(v.IDs) {
		return nil
	}
	if n := len(v.joined(latest)); n < len(v.Responses) || n < swift.Majority(len(v.IDs)) {
		return nil
	}
	return latest
}

// HasQuorum reports whether a majority has joined the newest configuration, which need not match the ring.
func (v *Votes) HasQuorum() bool {
	latest := v.Latest()
	return latest != nil && len(v.joined(latest)) >= swift.Majority(len(latest.Members))
}

// Stuck reports whether no step leads to a quorum although all primaries have responded. Devices
// respond at different times, so a configuration that was created meanwhile appears to have too few
// voters. Callers must therefore query again before they give up.
func (v *Votes) Stuck() bool {
	latest := v.Latest()
	switch {
	case len(v.Responses) != len(v.IDs), latest == nil:
		return false
	case latest.Ring > v.Ring: // the caller's ring is outdated
		return false
	}
	return v.NextStep().Op == Wait && !v.awaitsRecruit()
}

// Latest returns the newest configuration that any device has joined, or nil. Among those of one epoch
// it picks the one that most devices have joined.
func (v *Votes) Latest() (latest *Config) {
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

// successor returns the configuration that follows r and consists of v.IDs.
func (v *Votes) successor(r *Config) Config {
	next := Config{Epoch: r.Epoch + 1, Ring: max(v.Ring, r.Ring)}
	if v.Substituted { // the voters have yet to reach that ring
		next.Ring = max(v.Ring-1, r.Ring)
	}
	if r.Arrival != nil && slices.Contains(v.IDs, r.Arrival.ID) {
		next.Arrival = r.Arrival
	}
	for _, id := range v.IDs {
		incarnation := r.incarnation(id)
		if a, ok := v.Responses[id]; ok && a.Joined && a.Config.Equal(r) {
			incarnation = a.Incarnation // it may have been caught up
		}
		next.Members = append(next.Members, Member{id, incarnation})
	}
	for _, m := range r.Recruits {
		if next.sameDevices(r) && next.incarnation(m.ID) == "" {
			next.Recruits = append(next.Recruits, m)
		}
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
	verdict, state := v.evaluate(r, holds)
	v.checkVerdict(&r, verdict, state)
	return verdict, state
}

func (v *Votes) evaluate(r Config, holds func(State) bool) (Verdict, State) {
	switch t, n := v.tally(r), len(r.Members); {
	case t.voters < swift.Majority(n):
		return NoQuorum, State{}
	case t.ambiguous:
		return Indeterminate, t.newest
	case holds(t.newest):
		return Holds, t.newest
	case t.chosen(n), len(t.holders) == n, t.absent == n:
		return Fails, t.newest
	default:
		return Indeterminate, t.newest
	}
}

// Settlement returns the timestamp of the newest reported write if that is chosen, and the devices that need
// OpSettle: those that are in doubt, or will be once they have the write.
func (v *Votes) Settlement() (chosen swift.Timestamp, to []int) {
	r := v.Latest()
	if r == nil {
		return chosen, nil
	}
	t := v.tally(*r)
	if t.ambiguous || t.newest.Time.IsZero() || !t.chosen(len(r.Members)) {
		return chosen, nil
	}
	chosen = t.newest.Time
	assert.That(v.onMajority(r, chosen), "only the write of a majority is settled", chosen, r)
	for _, id := range v.IDs {
		if a := v.Responses[id]; a.Seen.After(chosen) && (a.Doubt || a.State.Time != chosen) {
			to = append(to, id)
		}
	}
	return chosen, to
}

// tally describes the support for the newest reported state among the voters of a configuration.
type tally struct {
	newest    State
	ambiguous bool    // another state has the same timestamp
	voters    int     // that have responded
	absent    int     // voters without an object
	holders   []int   // voters that have newest
	acceptors [][]int // of the holders in doubt
}

func (v *Votes) tally(r Config) (t tally) {
	for _, id := range v.IDs {
		if a := v.Responses[id]; a.State.Time.After(t.newest.Time) {
			t.newest = a.State
		}
	}
	for _, id := range v.IDs {
		a, ok := v.Responses[id]
		t.ambiguous = t.ambiguous || ok && a.State.Time == t.newest.Time && !a.State.same(t.newest)
		if votes := a.Joined && a.Config.Equal(&r) && !a.Lost; !ok || !votes {
			continue
		}
		if t.voters++; !a.State.Exists {
			t.absent++
		}
		if a.State.same(t.newest) {
			if t.holders = append(t.holders, id); a.Doubt {
				t.acceptors = append(t.acceptors, a.Acceptors)
			}
		}
	}
	return t
}

// chosen reports whether no device, not even a former voter, can have a later conditional write that was made
// without knowledge of the newest state. n is the size of the configuration.
func (t tally) chosen(n int) bool {
	q := swift.Majority(n)
	return len(t.holders)-len(t.acceptors) >= q || len(t.holders) >= q && IncludesAcceptors(t.holders, t.acceptors)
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
