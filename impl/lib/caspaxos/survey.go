package caspaxos

import (
	"errors"
	"fmt"
	"maps"
)

// ErrSurvey means that a partition gets no first configuration, because its data may be on a device that is not a primary.
var ErrSurvey = errors.New("the partition cannot get its first voters yet")

// NeedsSurvey reports whether the step prepares a first configuration. In a strongly consistent policy, every
// other device of the ring must first pass [Survey].
func (s Step) NeedsSurvey() bool { return s.Op == OpInit || s.Op == OpOffer }

// Survey returns nil if a device that is not a primary in the ring with the given version has no data of the
// partition, and will never vote on it by an older ring. send is as in [Maintainer].
func Survey(id int, ring int64, send func(id int, req *Request) (Response, bool)) error {
	var problem string
	switch a, ok := send(id, &Request{Op: OpQuery, Survey: true, Ring: ring}); {
	case !ok:
		problem = "does not respond, and may have data of it; restore the device or remove it from the ring"
	case a.NewestRing > ring:
		problem = fmt.Sprintf("has seen version %d of the ring, and this node has version %d; update the ring or, if its builder was replaced, run apus repair-voters", a.NewestRing, ring)
	case a.HasData:
		problem = "is not a primary but has data of it; let the replicators hand that off"
	case a.Config != nil:
		problem = "is not a primary but is still a voter; give all nodes the same ring and release"
	default:
		return nil
	}
	return fmt.Errorf("%w: device %d %s", ErrSurvey, id, problem)
}

// Surveyed is a partition on a device that responds to [Survey].
type Surveyed struct {
	// RecordRing durably raises the device's newest ring version, and returns the result. See VoterState.NewestRing.
	RecordRing func(version int64) (newest int64, err error)
	HasData    func() (bool, error)
	// Vote passes a request to VoterState.Handle, and returns once the outcome is durable.
	Vote func(*Request) (Response, error)
}

// Handle responds to a request that has Survey set.
//
// The order of the steps matters. Once the ring is recorded, no offer of an older ring arrives any more. Once the device has
// resigned, no write counts on its vote any more. Only then is the absence of data final.
func (d Surveyed) Handle(req *Request) (Response, error) {
	if newest, err := d.RecordRing(req.Ring); err != nil || newest > req.Ring {
		return Response{NewestRing: newest}, err
	}
	if has, err := d.HasData(); err != nil || has { // its vote may be needed if the ring change is undone
		return Response{HasData: has}, err
	}
	a, err := d.Vote(&Request{Op: OpQuery, Device: req.Device, Power: req.Power})
	if err == nil && a.Incarnation != "" {
		a, err = d.Vote(&Request{Op: OpResign, Device: req.Device, Power: req.Power, Ring: req.Ring})
	}
	if err == nil {
		a.HasData, err = d.HasData()
	}
	return a, err
}

// DropResigned removes the promises of devices that were voters in an earlier query, and are none now. They
// must not get the write, because a new first configuration would know nothing of its ballot.
func (v *Votes) DropResigned(earlier *Votes) {
	maps.DeleteFunc(v.Responses, func(id int, a Response) bool { return !a.Joined && earlier.Responses[id].Joined })
}

// CanResign reports whether the device has no configuration of the ring with the given version, or of a newer one.
func (s Membership) CanResign(ring int64) bool { return s.Config == nil || s.Config.Ring < ring }

// Resign ends the incarnation of a device that is not a primary in the ring with the given version, if it can.
func (s Membership) Resign(ring int64) (Membership, bool) {
	if !s.CanResign(ring) {
		return s, false
	}
	return Membership{Power: s.Power, Generation: s.Generation + 1, Floor: s.Floor}, true
}
