package caspaxos

import (
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"

	"apus/impl/assert"
)

// Maintainer keeps the voter configuration of a partition in step with the ring. The replicator of
// each primary runs one, and so does that of an incumbent.
type Maintainer struct {
	IDs  []int // of the ring's primaries, in order
	Ring int64 // version of that ring
	Self int
	// Bootstrap creates the first configuration if there is none.
	Bootstrap bool
	// Others yields the IDs of the ring's other devices, which must all pass a Survey first. If it is nil, the
	// caller vouches that they have no data of the partition.
	Others iter.Seq[int]
	// Address returns the address of a device, or "" if the ring has none with that ID. If it is nil there are
	// no handovers, and a displaced member loses its vote at once.
	Address func(id int) string
	// Meta, which may be nil, returns the meta field of a device that the ring has.
	Meta func(id int) string
	// Absences, which may be nil, must last longer than a pass.
	Absences Absences
	// Send sends a request to a device. ok is false if that does not respond.
	Send func(id int, req *Request) (resp Response, ok bool)
}

// Lagging is a device that must be caught up before it votes.
type Lagging struct {
	ID          int
	incarnation string
	config      Config
}

// ErrStuck means that all primaries respond, but too few are voters to catch up the others.
var ErrStuck = errors.New("the partition has lost its quorum of voters, or its number of replicas has changed; " +
	"run apus repair-voters")

// Advance moves the voters to the ring's primaries, except for incumbents. It returns those that the local device must catch up.
// It calls transfer only for devices that need the data before they become members: the recruits of a sole voter, and the heir
// of an incumbent that has been given up.
func (m *Maintainer) Advance(transfer Sync) (lagging []Lagging, err error) {
	votes := m.poll()
	if r := votes.repairInProgress(); r != nil {
		return m.continueRepair(votes, r), nil
	}
	changes, failed := m.continueGrowth(votes, transfer)
	if !changes {
		changes, failed = m.takeOver(votes, transfer)
	}
	if changes {
		votes = m.poll()
	}
	if lagging, err = m.advance(votes); err == nil && failed != nil {
		err = fmt.Errorf("%w: %w", ErrGrowth, failed)
	}
	return lagging, err
}

func (m *Maintainer) advance(votes *Votes) (lagging []Lagging, err error) {
	const maxSteps = 3 // those of the first configuration
	next := votes.NextStep()
	survey := sync.OnceValue(m.survey)
	for n := 0; n < maxSteps && next.Op != Ready && next.Op != Wait && (m.Bootstrap || next.Op == OpJoin || next.Op == OpRevert); n++ {
		if next.NeedsSurvey() && survey() != nil {
			return nil, survey()
		}
		m.take(next.Op, next)
		votes = m.poll()
		next = votes.NextStep()
	}
	if votes.Stuck() {
		return nil, ErrStuck
	} else if next.Op != Ready {
		return nil, nil
	}
	m.take(OpJoin, next)
	if own := votes.Responses[m.Self]; !own.Joined || !own.Config.Equal(&next.Config) {
		return nil, nil
	}
	joined := append(votes.joined(&next.Config), next.To...)
	for _, id := range m.IDs { // an incumbent that needed a catch-up would be none
		if a, ok := votes.Responses[id]; ok && next.Config.Has(id) && !slices.Contains(joined, id) {
			lagging = append(lagging, Lagging{id, a.Incarnation, next.Config})
		}
	}
	return lagging, nil
}

func (m *Maintainer) survey() error {
	if m.Others == nil {
		return nil
	}
	for id := range m.Others {
		if err := Survey(id, m.Ring, m.Send); err != nil {
			return err
		}
	}
	return nil
}

func (m *Maintainer) take(op Op, step Step) {
	for _, id := range step.To {
		req := &Request{Op: op, Config: &step.Config}
		if op == OpInit {
			req.By = rand.Text()
		}
		if a, ok := m.Send(id, req); ok && !a.Done && step.Op == OpJoin {
			return
		}
	}
}

// poll is Poll, repeated if the voters seem to be stuck; see Votes.Stuck.
func (m *Maintainer) poll() *Votes {
	if v := m.Poll(); !v.Stuck() {
		return v
	}
	return m.Poll()
}

// CatchUp calls sync, which must send the device all local data, and then notifies the device. It first
// fences the local promises, because a proposer that holds one may rely on state that the device had
// before it was wiped. It reports whether the device is now a voter.
func (m *Maintainer) CatchUp(to Lagging, sync func() error) (joined bool, err error) {
	resp, err := m.catchUp(to, sync)
	return resp.Joined, err
}

// catchUp is like CatchUp, but returns the device's response to the notification. That is the zero value if there is none.
func (m *Maintainer) catchUp(to Lagging, sync func() error) (Response, error) {
	assert.That(to.ID != m.Self, "a device does not catch itself up", to.ID)
	if to.incarnation == "" {
		a, ok := m.Send(to.ID, &Request{Op: OpInit, By: rand.Text()})
		if to.incarnation = a.Incarnation; !ok {
			return Response{}, nil
		}
	}
	own, ok := m.Send(m.Self, &Request{Op: OpFence})
	if !ok || !own.Done || !own.Config.Equal(&to.config) {
		return Response{}, nil
	}
	if err := sync(); err != nil {
		return Response{}, err
	}
	// If local data was discarded meanwhile, the device may have neither that data nor a record of its loss.
	if now, ok := m.Send(m.Self, &Request{Op: OpQuery}); !ok || now.Incarnation != own.Incarnation || now.Generation != own.Generation {
		return Response{}, nil
	}
	a, ok := m.Send(to.ID, &Request{
		Op: OpCatchUp, From: m.Self, Incarnation: to.incarnation, Config: &to.config, Floor: own.Floor, Promises: own.Promises,
	})
	if !ok {
		return Response{}, nil
	}
	return a, nil
}
