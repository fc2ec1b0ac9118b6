package caspaxos

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"apus/impl/assert"
	"apus/impl/swift"
)

// Op is the operation that a Request specifies.
type Op string

// Operations.
const (
	OpQuery    Op = "look" // only report the state
	OpPromise  Op = "promise"
	OpInit     Op = "open" // start an incarnation
	OpOffer    Op = "offer"
	OpJoin     Op = "take"
	OpRevert   Op = "revert"
	OpFence    Op = "fence"
	OpCatchUp  Op = "vouch"
	OpResign   Op = "resign"   // end an incarnation
	OpSettle   Op = "settle"   // record that the write with Ballot is chosen
	OpWithdraw Op = "withdraw" // record that the proposer By writes nothing with Ballot
)

// Request is a request to a device about one name, or about its partition.
type Request struct {
	Op     Op  `json:"errand"`
	Device int `json:"me"`    // ID of the receiving device
	Power  int `json:"power"` // partition power of the sender's ring

	Ballot swift.Timestamp `json:"ballot"`         // to be promised
	By     string          `json:"by,omitempty"`   // the proposer, or a random incarnation for OpInit and OpRetire
	Config *Config         `json:"roll,omitempty"` // for OpOffer, OpJoin, OpRevert, OpRetire and OpCatchUp
	// Acceptors lists, for OpPromise, all devices to which the ballot is sent. Only they can accept it.
	Acceptors []int `json:"acceptors,omitempty"`
	// Survey, with OpQuery, makes the request one for Surveyed.Handle.
	Survey bool  `json:"survey,omitempty"`
	Ring   int64 `json:"ring,omitempty"` // version of the sender's ring, for Survey and OpResign

	// WantIndex and Batch, with OpQuery, make the request one for the device's Index, or for other partitions.
	// Digest is that of the index which the sender already has.
	WantIndex bool   `json:"want_index,omitempty"`
	Digest    string `json:"digest,omitempty"`
	Batch     *Batch `json:"batch,omitempty"`

	// Timeout, unless zero, shortens the sender's usual one. A device that exceeds it is not taken to be down.
	Timeout time.Duration `json:"-"`
	// Probe has the request sent even to a device that the sender takes to be down.
	Probe bool `json:"-"`

	// ForgetLosses makes OpReset drop the records of discarded objects.
	ForgetLosses bool `json:"forget_losses,omitempty"`

	// The remaining fields are for OpCatchUp, and the last two also for OpReset.
	From        int             `json:"from,omitempty"`
	Incarnation string          `json:"mark,omitempty"` // of the device that is being caught up
	Floor       swift.Timestamp `json:"floor"`
	Promises    []Promise       `json:"vows,omitempty"`
}

// Context returns the context in which to send the request.
func (r *Request) Context(ctx context.Context) (context.Context, context.CancelFunc) {
	if r.Timeout > 0 {
		return context.WithTimeout(ctx, r.Timeout)
	}
	return context.WithCancel(ctx)
}

// Handle applies a request to the voter state. name is empty for requests about the partition;
// now is the state of the object, and seen the newest of its timestamps. The response must not
// be sent until the lines from Changes are durable.
func (m *VoterState) Handle(req *Request, name string, now State, seen swift.Timestamp) Response {
	promise, done := m.Promise(name), true
	membership, promised, pending := m.Membership, promise, len(m.pending)
	resp := m.Membership.Response(promise, now, seen)
	switch req.Op {
	case OpQuery:
	case OpPromise:
		if promise, done = m.Membership.PromiseBallot(promise, now, seen, req.Ballot, req.By, req.Acceptors); done {
			m.setPromise(promise)
		}
	case OpSettle:
		if promise.Ballot.After(req.Ballot) && promise.Settled.Before(req.Ballot) {
			promise.Settled = req.Ballot
			m.setPromise(promise)
		}
	case OpWithdraw:
		if promise, done = promise.Withdraw(req.Ballot, req.By); done {
			m.setPromise(promise)
		}
	case OpInit:
		if m.Membership.Incarnation == "" {
			m.setMembership(Membership{Incarnation: req.By, Power: max(req.Power, m.Membership.Power), Generation: m.Membership.Generation + 1})
		}
	case OpOffer, OpJoin, OpRevert, OpFence, OpCatchUp, OpResign, OpRetire:
		var s Membership
		if s, done = m.Membership.apply(req, m.NewestRing); done || s.changed(&m.Membership) {
			if req.Op == OpCatchUp && done {
				m.mergePromises(req.Promises, s.Floor)
			}
			if s.changed(&m.Membership) {
				m.setMembership(s)
			}
		}
	case OpReset:
		done = m.reset(req)
	default:
		done = false
	}
	if req.Op != OpPromise {
		resp = m.Membership.Response(m.Promise(name), now, seen)
	}
	if (req.Op == OpFence || req.Op == OpReset && req.Config == nil) && done {
		resp.Promises, resp.Floor = m.promisedBallots(), m.Membership.Floor
	}
	resp.Done = done
	if req.Op == OpQuery || !done && req.Op != OpFence {
		assert.That(len(m.pending) == pending, "a query or a refused request changes nothing")
	}
	switch req.Op {
	case OpQuery:
	case OpPromise:
		m.checkPromiseRequest(req, promised, resp)
	default:
		m.checkMembershipRequest(req, membership, done)
	}
	return resp
}

func (s Membership) apply(req *Request, newestRing int64) (Membership, bool) {
	switch {
	case req.Op == OpFence:
		return s.Fence(), s.Joined || s.Config.isRepair() || s.retired()
	case req.Op == OpResign:
		return s.Resign(req.Ring)
	case req.Config == nil, s.precedesRepair(req.Config), req.Op == OpOffer && req.Config.Ring < newestRing:
		return s, false
	case req.Op == OpOffer:
		return s.Offer(req.Device, *req.Config)
	case req.Op == OpRevert:
		return s.Revert(req.Device, *req.Config)
	case req.Op == OpRetire:
		return s.Retire(req.Device, *req.Config, req.By)
	case req.Op == OpJoin:
		return s.Join(req.Device, *req.Config)
	}
	return s.CatchUp(req.Device, req.From, req.Incarnation, *req.Config, req.Floor)
}

func (s *Membership) changed(old *Membership) bool {
	return s.Generation != old.Generation || s.Joined != old.Joined || s.Config != old.Config || s.Floor != old.Floor ||
		s.CatchUpConfig != old.CatchUpConfig || len(s.CaughtUpBy) != len(old.CaughtUpBy)
}

// mergePromises binds the device to the promises of another device. floor is the highest of both devices.
func (m *VoterState) mergePromises(promises []Promise, floor swift.Timestamp) {
	for _, o := range promises {
		v := m.Promise(o.Name)
		if merged := v.Merge(o); !reflect.DeepEqual(merged, v) {
			m.setPromise(merged)
		}
		own := m.Promise(o.Name)
		assert.That(own.binds(v) && own.binds(o), "merged promises bind a device as both did", v, o, own)
	}
	// One device's promise for a name must not hide another's that has been merged into the floor.
	for _, name := range slices.Sorted(maps.Keys(m.promises)) {
		v := m.promises[name]
		forgotten := slices.MinFunc([]swift.Timestamp{floor, v.Ballot}, swift.Timestamp.Compare)
		if merged := v.withDoubt(forgotten, swift.Timestamp{}); !reflect.DeepEqual(merged, v) {
			m.setPromise(merged)
		}
	}
}

// promisedBallots returns the promises and losses to pass on in a catch-up, sorted by name. A withdrawn ballot binds nobody.
func (m *VoterState) promisedBallots() []Promise {
	var out []Promise
	for _, name := range slices.SortedFunc(maps.Keys(m.promises), strings.Compare) {
		v := m.promises[name]
		out = append(out, Promise{
			Name: name, Ballot: v.usable(), Reported: v.Reported, Doubt: v.Doubt, Settled: v.Settled,
			Lost: v.Lost, LostMetadata: v.LostMetadata,
		})
	}
	return out
}
