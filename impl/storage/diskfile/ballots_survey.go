package diskfile

import (
	"apus/impl/lib/caspaxos"
	"apus/impl/policy"
	"apus/impl/storage/ringversion"
	"apus/impl/storage/voterindex"
)

// RingVersion returns the record of the newest version of a policy's ring that the device has seen.
func (d *Device) RingVersion(p *policy.Policy) ringversion.Record {
	return ringversion.Record{FS: d.fs, Device: d.Path, DataDir: p.DataDir()}
}

// Survey responds to a caspaxos.Survey of a partition.
func (d *Device) Survey(p *policy.Policy, partition uint32, a *caspaxos.Request) (caspaxos.Response, error) {
	resp, err := d.surveyed(p, partition, a.Power).Handle(a)
	return resp, wrapError("diskfile.Survey", d.partitionDir(p, partition), err)
}

func (d *Device) surveyed(p *policy.Policy, partition uint32, power int) caspaxos.Surveyed {
	return caspaxos.Surveyed{
		RecordRing: d.RingVersion(p).Raise,
		HasData:    func() (bool, error) { return d.hasFiles(p, partition, power) },
		Vote:       func(a *caspaxos.Request) (caspaxos.Response, error) { return d.VotePartition(p, partition, a) },
	}
}

// hasFiles reports whether any object of a partition has a file or a packed tombstone on the device. The partition's directory may
// also hold objects of another partition power.
func (d *Device) hasFiles(p *policy.Policy, partition uint32, power int) (bool, error) {
	if d.log.ReplayPending() {
		return false, errReplayPending
	}
	suffixes, err := d.Suffixes(p, partition)
	for _, suffix := range suffixes {
		for o, err := range d.inSuffix(p, partition, suffix) {
			var files []string
			if err == nil && partitionAt(o.hash, power) == partition {
				files, err = o.list()
			}
			if err != nil || len(files) > 0 {
				return len(files) > 0, err
			}
		}
	}
	if err != nil {
		return false, err
	}
	return d.hasPacked(p, partition, power)
}

// handleVote applies a request to the voting state in a locked file, and returns once the outcome is durable.
func (d *Device) handleVote(b *lockedBallots, k ballotsKey, a *caspaxos.Request, state LocalState) (resp caspaxos.Response, err error) {
	var newestRing int64
	if a.Op == caspaxos.OpOffer {
		if newestRing, err = d.RingVersion(k.policy).Newest(); err != nil {
			return resp, err
		}
	}
	before := b.state.Membership
	err = d.updateBallots(b, func(m *caspaxos.VoterState) {
		m.NewestRing = newestRing
		resp = m.Handle(a, k.name, state.State, state.Newest)
	})
	if after := b.state.Membership; !k.batched && after.Generation != before.Generation && after.Standing() != before.Standing() {
		voterindex.Touch(d.fs, d.ballotsDirOf(k.policy))
	}
	return resp, err
}
