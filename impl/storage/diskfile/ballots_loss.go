package diskfile

import (
	"encoding/hex"
	"sync"

	"apus/impl/lib/caspaxos"
	"apus/impl/policy"
	"apus/impl/swift"
)

// recordLoss records in the ballots file that the object is about to be discarded, so that the
// device does not vote as if it had never existed. files are the object's known files.
//
// The ballots file stays locked until the caller has moved the files and calls unlock, which it may do more
// than once, also after an error. Another process could otherwise take them for a repair and drop the record.
func (o *Object) recordLoss(files []string) (unlock func(), err error) {
	have, none := o.classify(files), func() {}
	if have.newest() == nil && len(have.Fragments) > 0 {
		return none, nil // no vote has reported a fragment that is not durable
	}
	key, now := o.ballotsKey(), swift.TimestampOf(o.dev.m.host.Clock.Now())
	mark := func(m *caspaxos.VoterState) {
		at := o.lastWrite(files)
		if o.Policy.Strong && have.Data != nil && have.Meta != nil && have.Meta.Timestamp.After(at) {
			m.MarkLostMetadata(key.name, have.Meta.Timestamp)
		}
		if at.IsZero() {
			at = now
			if v := m.Promise(key.name); v.Ballot.After(at) {
				at = v.Ballot
			}
		}
		m.MarkLost(key.name, at)
	}
	for range openAttempts {
		b, err := o.dev.lockState(key)
		if err != nil || b == nil {
			return none, err
		}
		err = o.dev.updateBallots(b, mark)
		if _, rewritten := b.state.Changes(len(b.text)); err == nil && !rewritten {
			return sync.OnceFunc(b.unlock), nil
		}
		if b.unlock(); err != nil { // a rewrite has replaced the locked file
			return none, err
		}
	}
	return none, errBallotsChanged
}

// DropRepairedLosses drops the records of the quarantined objects of a partition that the device has again,
// in the same version or a newer one. power is the partition power of the caller's ring.
func (d *Device) DropRepairedLosses(p *policy.Policy, partition uint32, power int) error {
	const op = "diskfile.DropRepairedLosses"
	key, file := ballotsKey{policy: p, partition: partition, hash: firstHash(partition, power), power: power}, d.ballotsFile(p, partition)
	if m, err := d.readState(key); err != nil || len(m.Losses()) == 0 {
		return wrapError(op, file, err)
	}
	b, err := d.lockState(key)
	if err != nil || b == nil {
		return wrapError(op, file, err)
	}
	defer b.unlock()
	if b.state.Membership.Power != power { // the objects may be in another directory
		return nil
	}
	names, states := b.state.Losses(), map[string]LocalState{}
	for _, name := range names {
		if hash, err := hex.DecodeString(name); err == nil && len(hash) == len(swift.Hash{}) {
			states[name] = d.ObjectByHash(p, partition, swift.Hash(hash)).timestamps()
		}
	}
	repair := func(m *caspaxos.VoterState) {
		for _, name := range names {
			m.MarkRepaired(name, states[name].State.Time, states[name].Newest)
		}
	}
	repair(b.state)
	if lines, _ := b.state.Changes(len(b.text)); len(lines) == 0 {
		return nil
	}
	if err := d.syncAll(); err != nil { // another process has written the objects
		return wrapError(op, file, err)
	}
	return wrapError(op, file, d.updateBallots(b, repair))
}

// timestamps returns the timestamps of the object's state. They are zero if its directory cannot be listed.
func (o *Object) timestamps() (s LocalState) {
	files, err := o.list()
	if err != nil {
		return s
	}
	files = o.visible(files)
	s.State.Time = o.lastWrite(files)
	s.Newest = s.State.Time
	if have := o.classify(files); have.Data != nil && have.Meta != nil && have.Meta.Timestamp.After(s.Newest) {
		s.Newest = have.Meta.Timestamp
	}
	return s
}
