package diskfile

import (
	"cmp"
	"errors"
	"io"
	"path"
	"strconv"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/perturb"
	"apus/impl/policy"
	"apus/impl/swift"
)

// ballotsDir holds the device's voting state for conditional writes, one file per policy and
// partition: <device>/ballots/objects[-N]/<partition>. Package caspaxos defines the format.
const ballotsDir = "ballots"

func (d *Device) ballotsFile(p *policy.Policy, partition uint32) string {
	return d.Path + "/" + ballotsDir + "/" + p.DataDir() + "/" + strconv.FormatUint(uint64(partition), 10)
}

// ballotsKey returns the key of the object's voting state, whatever its partition power.
func (o *Object) ballotsKey() ballotsKey {
	return ballotsKey{policy: o.Policy, partition: o.partition(), hash: o.hash, name: o.hash.String()}
}

// LocalState is a device's state of an object at the time of a vote.
type LocalState struct {
	State  caspaxos.State
	Newest swift.Timestamp // the object's newest timestamp, including metadata timestamps
}

// Vote handles a voting request for the object and returns once the outcome is durable. read
// returns the object's state; it is called again after a concurrent write.
func (o *Object) Vote(a *caspaxos.Request, read func() (LocalState, error)) (caspaxos.Response, error) {
	const op = "diskfile.Vote"
	key := o.ballotsKey()
	key.power, key.create = a.Power, a.Op != caspaxos.OpQuery
	file := o.dev.ballotsFile(o.Policy, key.partition)
	for range openAttempts {
		elsewhere, err := o.lastWriteElsewhere(a.Power) // first, because a daemon may be moving it here
		if err != nil {
			return caspaxos.Response{}, wrapError(op, o.Dir, err)
		}
		state, err := read()
		if err != nil {
			return caspaxos.Response{}, err
		}
		if elsewhere.supersedes(state.State.Time) {
			unlock := o.lock()
			err := o.mergeFrom(elsewhere.at)
			if unlock(); err != nil && !notExist(err) {
				return caspaxos.Response{}, wrapError(op, o.Dir, err)
			}
			continue // a daemon with an outdated ring may remove the links again
		}
		if a.Op == caspaxos.OpQuery { // the object was read before the promises, so any proposer that got a promise since knows its state
			m, err := o.dev.readState(key)
			if err != nil {
				return caspaxos.Response{}, wrapError(op, file, err)
			}
			return m.Handle(a, key.name, state.State, state.Newest), nil
		}
		resp, err := o.vote(a, key, state)
		if errors.Is(err, errChanged) {
			continue
		}
		return resp, wrapError(op, file, err)
	}
	return caspaxos.Response{}, swift.E(op, o.Dir, swift.Unavailable, errChanged)
}

func (o *Object) vote(a *caspaxos.Request, key ballotsKey, state LocalState) (resp caspaxos.Response, err error) {
	b, err := o.dev.lockState(key)
	if err != nil {
		return resp, err
	}
	defer b.unlock()
	if same, err := o.lastWriteIs(state.State.Time, a.Power); err != nil || !same {
		return resp, errors.Join(err, errChanged)
	}
	assert.That(b.state.Membership.Power >= a.Power, "a ballots file is split before a vote with a higher partition power")
	return o.dev.handleVote(b, key, a, state)
}

// Voter returns the device's membership in the object's partition, and its promise for the object.
// power is the partition power of the requester's ring.
func (o *Object) Voter(power int) (caspaxos.Membership, caspaxos.Promise, error) {
	key := o.ballotsKey()
	key.power = power
	isOwnFile := func(m *caspaxos.Membership) bool {
		return m.Power == power && partitionAt(o.hash, power) == key.partition
	}
	file := o.dev.ballotsFile(o.Policy, key.partition)
	cached, version := o.dev.m.memberships.Get(o.dev.fs, file)
	if cached != nil && isOwnFile(cached) && !perturb.MembershipCacheMiss.Taken() {
		return *cached, caspaxos.Promise{Name: key.name}, nil
	}
	m, err := o.dev.readState(key)
	if err != nil {
		return caspaxos.Membership{}, caspaxos.Promise{}, wrapError("diskfile.Voter", o.Dir, err)
	}
	if m.IsOnlyMembership() && isOwnFile(&m.Membership) {
		o.dev.m.memberships.Put(o.dev.fs, file, version, m.Membership)
	}
	return m.Membership, m.Promise(key.name), nil
}

// MergeOtherPowers brings in a write that the device has only under another partition power.
func (o *Object) MergeOtherPowers(power int) error {
	elsewhere, err := o.lastWriteElsewhere(power)
	if err == nil && elsewhere.supersedes(swift.Timestamp{}) {
		defer o.lock()()
		if err = o.mergeFrom(elsewhere.at); notExist(err) {
			err = nil
		}
	}
	return wrapError("diskfile.Voter", o.Dir, err)
}

// errSplit refuses a request for an entire partition, of which each half has its own voting state.
var errSplit = errors.New("the device has the voting state of a higher partition power; update the ring")

// VotePartition handles a voting request that concerns an entire partition.
func (d *Device) VotePartition(p *policy.Policy, partition uint32, a *caspaxos.Request) (caspaxos.Response, error) {
	return d.votePartition(p, partition, a, false)
}

func (d *Device) votePartition(p *policy.Policy, partition uint32, a *caspaxos.Request, batched bool) (resp caspaxos.Response, err error) {
	const op = "diskfile.Vote"
	file := d.ballotsFile(p, partition)
	key := ballotsKey{policy: p, partition: partition, hash: firstHash(partition, a.Power), name: noName, power: a.Power, batched: batched}
	if a.Op == caspaxos.OpQuery {
		m, err := d.readState(key)
		if err != nil {
			return resp, wrapError(op, file, err)
		}
		if m.Membership.Power > a.Power {
			return resp, swift.E(op, file, swift.Unavailable, errSplit)
		}
		return m.Handle(a, "", caspaxos.State{}, swift.Timestamp{}), nil
	}
	if d.log.ReplayPending() { // some acknowledged writes are not on the device yet
		return resp, swift.E(op, file, swift.Unavailable, errReplayPending)
	}
	key.name, key.create = "", true
	b, err := d.lockState(key)
	if err != nil {
		return resp, wrapError(op, file, err)
	}
	defer b.unlock()
	if b.state.Membership.Power > a.Power {
		return resp, swift.E(op, file, swift.Unavailable, errSplit)
	}
	resp, err = d.handleVote(b, key, a, LocalState{})
	return resp, wrapError(op, file, err)
}

// WhileMounted is host.WhileMounted for a device that has voting state in a policy.
func (d *Device) WhileMounted(p *policy.Policy, do func() error) error {
	return host.WhileMounted(d.fs, path.Join(path.Dir(d.ballotsFile(p, 0)), lockFile), host.ReadWrite|host.Create, func() error {
		if err := d.prepare(); err != nil { // after an earlier remount
			return err
		}
		if err := d.log.Recover(); err != nil { // without a segment of its own, a process notices a remount late
			return err
		}
		if d.log.ReplayPending() { // the directories lack some acknowledged writes
			return errReplayPending
		}
		return do()
	})
}

// noName is a placeholder that matches no object hash.
const noName = "-"

var errReplayPending = errors.New("the write-ahead log has writes that cannot be replayed yet")

// lastWriteIs reports whether the last PUT or DELETE has timestamp t, for a request of a partition power.
func (o *Object) lastWriteIs(t swift.Timestamp, power int) (bool, error) {
	if elsewhere, err := o.lastWriteElsewhere(power); err != nil || elsewhere.supersedes(t) {
		return false, err
	}
	files, err := o.list()
	if err == nil {
		files, err = o.withPacked(o.visible(o.withPendingReplay(files)))
	}
	if err != nil {
		return false, err
	}
	last, err := o.lastWriteAnywhere(files)
	return last == t, err
}

// lastWrite returns the timestamp of the last PUT or DELETE among files.
func (o *Object) lastWrite(files []string) swift.Timestamp {
	have := o.classify(files)
	if n := have.newest(); n != nil {
		return n.Timestamp
	}
	return swift.Timestamp{}
}

// Promise identifies a Paxos promise made to a proxy. The proxy's write may be committed as
// long as no other promise or write intervenes.
type Promise struct {
	Ballot swift.Timestamp
	By     string
}

// ErrPromiseBroken means that a promise no longer holds. Nothing was written.
var ErrPromiseBroken = errors.New("another write was promised or committed in the meantime")

// holdPromise returns ErrPromiseBroken if the promise no longer holds. Otherwise it blocks
// other promises until done is called. syncErr, if not nil, is the reason why some of the
// object's files may not be durable.
func (o *Object) holdPromise(p *Promise, files []string, syncErr error) (done func(), err error) {
	if syncErr != nil {
		return nil, syncErr
	}
	key := o.ballotsKey()
	b, err := o.dev.lockState(key)
	if err != nil {
		return nil, err
	}
	if b != nil {
		var last swift.Timestamp
		last, err = o.lastWriteAnywhere(files)
		if reported := b.state.Promise(key.name).Reported; last.IsZero() && !reported.IsZero() && o.dev.expired(reported) {
			last = reported // a tombstone has been reclaimed since, as storing a fragment does
		}
		if err == nil && b.state.Membership.CanAccept(b.state.Promise(key.name), last, p.Ballot, p.By) {
			assert.That(p.Ballot.After(last), "a promised write is newer than the state that the promise reported")
			return b.unlock, nil
		}
		b.unlock()
	}
	return nil, cmp.Or(err, error(swift.E("diskfile.Commit", o.Dir, swift.Conflict, ErrPromiseBroken)))
}

// checkPromise is holdPromise for a write that has already arrived by replication.
func (o *Object) checkPromise(p *Promise) error {
	key := o.ballotsKey()
	b, err := o.dev.lockState(key)
	if err != nil {
		return err
	}
	if b != nil {
		defer b.unlock()
		if b.state.Membership.CanAcceptAgain(b.state.Promise(key.name), p.Ballot, p.By) {
			return nil
		}
	}
	return swift.E("diskfile.Commit", o.Dir, swift.Conflict, ErrPromiseBroken)
}

// recordUnknownLoss ends the device's voter membership before it discards an unknown set of objects
// from a partition directory. They may be of the ring's partition power or an adjacent one.
func (d *Device) recordUnknownLoss(p *policy.Policy, partition uint32) error {
	return d.withBallotsTable(p, false, func(t *ballotsTable) error { return t.discardAround(partition) })
}

// removeBallots ends the device's voter membership for objects that are about to be removed
// from it.
func (d *Device) removeBallots(p *policy.Policy, objects []RemoteState) error {
	if len(objects) == 0 {
		return nil
	}
	return d.withBallotsTable(p, false, func(t *ballotsTable) error {
		if err := t.list(); err != nil {
			return err
		}
		for _, e := range objects {
			partition, found, err := t.find(e.Hash, 0)
			if found {
				err = t.discard(ballotsName{partition: partition})
			} else if err == nil {
				err = t.discardCorrupt(e.Hash)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// DiscardBallots ends the device's voter membership in a partition of a ring with the given power.
func (d *Device) DiscardBallots(p *policy.Policy, partition uint32, power int) error {
	hash := firstHash(partition, power)
	return wrapError("diskfile.DiscardBallots", d.ballotsFile(p, partition), d.withBallotsTable(p, false, func(t *ballotsTable) error {
		if _, found, err := t.find(hash, power); err != nil {
			return err
		} else if !found {
			return t.discardCorrupt(hash)
		}
		return t.discard(ballotsName{partition: partition})
	}))
}

// readBallots reads a ballots file. It needs no lock, because a line is either complete or
// ignored.
func (d *Device) readBallots(file, name string) (*caspaxos.VoterState, error) {
	f, err := d.fs.OpenFile(file, host.ReadOnly, 0)
	if notExist(err) {
		return d.parseBallots(nil, name), nil
	}
	if err != nil {
		return caspaxos.NewVoterState(), err
	}
	defer f.Close() // only read from
	text, err := readAll(f)
	return d.parseBallots(text, name), err
}

// parseBallots parses a ballots file. A corrupt file yields empty state, as on a wiped device.
func (d *Device) parseBallots(text []byte, name string) *caspaxos.VoterState {
	m, err := d.m.ballotsParser.Parse(text, name)
	if err != nil {
		return caspaxos.NewVoterState()
	}
	return m
}

// maxBallotsRead leaves room for the records of losses, which compaction keeps: some 400,000 in a partition.
const maxBallotsRead = 1024 * caspaxos.MaxFileSize

func readAll(f host.File) ([]byte, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	text := make([]byte, min(info.Size(), maxBallotsRead))
	n, err := f.ReadAt(text, 0)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return text[:n], err
}
