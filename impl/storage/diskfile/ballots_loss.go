package diskfile

import (
	"apus/impl/lib/caspaxos"
	"apus/impl/swift"
)

// recordLoss records in the ballots file that the object is about to be discarded, so that the
// device does not vote as if it had never existed. files are the object's known files.
func (o *Object) recordLoss(files []string) error {
	if have := o.classify(files); have.newest() == nil && len(have.Fragments) > 0 {
		return nil // no vote has reported a fragment that is not durable
	}
	key := o.ballotsKey()
	b, err := o.dev.lockState(key)
	if err != nil || b == nil {
		return err
	}
	defer b.unlock()
	return o.dev.updateBallots(b, func(m *caspaxos.VoterState) {
		at := o.lastWrite(files)
		if have := o.classify(files); o.Policy.Strong && have.Data != nil && have.Meta != nil && have.Meta.Timestamp.After(at) {
			m.MarkLostMetadata(key.name, have.Meta.Timestamp)
		}
		if at.IsZero() {
			at = swift.TimestampOf(o.dev.m.host.Clock.Now())
			if v := m.Promise(key.name); v.Ballot.After(at) {
				at = v.Ballot
			}
		}
		m.MarkLost(key.name, at)
	})
}

// dropLoss drops the record of a loss that an expired tombstone supersedes, and reports whether the
// tombstone may be reclaimed. The caller holds the object's lock, but not that of a ballots file.
func (o *Object) dropLoss(tombstone *Name) bool {
	key := o.ballotsKey()
	// Few objects have a record, so look without a lock. After a partition power increase the file may not be split yet.
	for _, partition := range []uint32{key.partition, key.partition / 2} {
		m, err := o.dev.readBallots(o.dev.ballotsFile(o.Policy, partition), key.name)
		if err != nil {
			return false
		}
		if !m.Promise(key.name).HasLoss() {
			continue
		}
		b, err := o.dev.lockState(key)
		if err != nil || b == nil {
			return err == nil
		}
		err = o.dev.updateBallots(b, func(m *caspaxos.VoterState) { m.MarkReclaimed(key.name, tombstone.Timestamp) })
		b.unlock()
		return err == nil
	}
	return true
}
