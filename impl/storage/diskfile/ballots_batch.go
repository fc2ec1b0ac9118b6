package diskfile

import (
	"path"

	"apus/impl/lib/caspaxos"
	"apus/impl/lib/panics"
	"apus/impl/policy"
	"apus/impl/storage/voterindex"
	"apus/impl/swift"
)

func (d *Device) ballotsDirOf(p *policy.Policy) string { return path.Dir(d.ballotsFile(p, 0)) }

// VoterCache returns the cache from which the devices respond with their indexes.
func (m *Manager) VoterCache() *voterindex.Cache { return &m.voterIndexes }

// VoterIndex responds to a request for the device's caspaxos.Index in a policy.
func (d *Device) VoterIndex(p *policy.Policy, a *caspaxos.Request) (caspaxos.Response, error) {
	index, err := d.m.voterIndexes.Read(d.fs, d.ballotsDirOf(p))
	if err != nil {
		return caspaxos.Response{}, wrapError("diskfile.VoterIndex", d.ballotsDirOf(p), err)
	}
	return index.Response(a), nil
}

// batchConcurrency is the number of partitions of a batch that can share a sync.
const batchConcurrency = 128

// VoteBatch responds to a request with a caspaxos.Batch. A partition that fails has no response.
func (d *Device) VoteBatch(p *policy.Policy, a *caspaxos.Request) (caspaxos.Response, error) {
	const op = "diskfile.VoteBatch"
	requests, err := a.Unbatch()
	if err != nil {
		return caspaxos.Response{}, swift.E(op, "", swift.Invalid, err)
	}
	b := &ballotsBatch{dev: d, policy: p, partitions: a.Batch.Partitions, requests: requests, results: make([]*caspaxos.Response, len(requests))}
	switch {
	case d.log.ReplayPending():
		err = swift.E(op, d.Path, swift.Unavailable, errReplayPending)
	case a.Batch.Op == caspaxos.OpQuery:
		err = b.query(a)
	case a.Batch.Op == caspaxos.OpInit:
		if err = d.withBallotsTable(p, true, b.create); err != nil {
			break
		}
		fallthrough
	default:
		b.each(func(i int) (caspaxos.Response, error) { return d.votePartition(p, b.partitions[i], &requests[i], true) })
		voterindex.Touch(d.fs, d.ballotsDirOf(p))
	}
	return caspaxos.Response{Done: true, Batch: b.results}, wrapError(op, d.ballotsDirOf(p), err)
}

// ballotsBatch lists the ballots directory once for all its partitions. It splits no file meanwhile, which would delay other requests.
type ballotsBatch struct {
	dev        *Device
	policy     *policy.Policy
	partitions []uint32
	requests   []caspaxos.Request
	results    []*caspaxos.Response
}

// each calls vote concurrently for the positions that have no result yet.
func (b *ballotsBatch) each(vote func(i int) (caspaxos.Response, error)) {
	var g panics.Group
	g.SetLimit(batchConcurrency)
	for i := range b.results {
		if b.results[i] != nil {
			continue
		}
		g.Go(func() error {
			if resp, err := vote(i); err == nil {
				b.results[i] = &resp
			}
			return nil
		})
	}
	_ = g.Wait() // the functions return no errors
}

// query responds to queries or surveys.
func (b *ballotsBatch) query(a *caspaxos.Request) error {
	d := b.dev
	if a.Batch.Survey { // before the state is read; see caspaxos.Surveyed.Handle
		if _, err := d.RingVersion(b.policy).Raise(a.Ring); err != nil {
			return err
		}
	}
	hasState := make([]bool, len(b.partitions))
	err := d.withBallotsTable(b.policy, false, func(t *ballotsTable) (err error) {
		err = t.list()
		for i := 0; i < len(hasState) && err == nil; i++ {
			_, hasState[i], err = t.covering(firstHash(b.partitions[i], a.Power), 0)
		}
		return err
	})
	for i := 0; i < len(hasState) && err == nil; i++ {
		device := d.surveyed(b.policy, b.partitions[i], a.Power)
		if !hasState[i] {
			device.Vote = func(a *caspaxos.Request) (caspaxos.Response, error) {
				return caspaxos.NewVoterState().Handle(a, "", caspaxos.State{}, swift.Timestamp{}), nil
			}
		}
		handle := device.Vote
		if a.Batch.Survey {
			handle = device.Handle
		}
		if resp, err := handle(&b.requests[i]); err == nil {
			b.results[i] = &resp
		}
	}
	return err
}

// create handles OpInit for the partitions that have no voting state at any partition power. The names of their
// files are durable before these hold any state.
func (b *ballotsBatch) create(t *ballotsTable) error {
	if err := t.list(); err != nil {
		return err
	}
	d, created := b.dev, make([]bool, len(b.partitions))
	for i, partition := range b.partitions {
		vacant, err := t.isVacant(partition, b.requests[i].Power)
		if err != nil {
			return err
		} else if !vacant {
			continue
		}
		f, err := d.awaitLock(d.ballotsFile(b.policy, partition))
		if err != nil {
			return err
		}
		_, created[i] = f.Close(), true // nothing was written to it
	}
	if err := d.syncDirs(d.ballotsDirOf(b.policy)); err != nil {
		return err
	}
	b.each(func(i int) (resp caspaxos.Response, err error) {
		if !created[i] {
			return resp, errBallotsChanged
		}
		file := &lockedBallots{path: d.ballotsFile(b.policy, b.partitions[i]), state: caspaxos.NewVoterState()}
		if file.File, file.unlock, err = d.lockBallots(file.path); err != nil {
			return resp, err
		}
		defer file.unlock()
		return d.handleVote(file, ballotsKey{policy: b.policy, batched: true}, &b.requests[i], LocalState{})
	})
	return nil
}

// isVacant reports whether a partition's name is free, and no file has state for any of its hashes. Like
// Device.locate, it discards corrupt files that may have had some.
func (t *ballotsTable) isVacant(partition uint32, power int) (bool, error) {
	hash := firstHash(partition, power)
	if _, found, err := t.covering(hash, 0); err != nil || found {
		return false, err
	}
	if err := t.discardCorrupt(hash); err != nil {
		return false, err
	}
	if has, pending, err := t.powersOf(partition); err != nil || has != powerAbsent || pending != powerAbsent {
		return false, err
	}
	divided, err := t.isDivided(partition, power)
	return !divided && err == nil, err
}
