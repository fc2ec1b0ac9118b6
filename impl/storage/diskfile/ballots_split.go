package diskfile

import (
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/policy"
	"apus/impl/rare"
	"apus/impl/swift"
)

// A ballots file is named after its partition and records its partition power. During and after a
// partition power increase, the files of a device have different powers, but at most one covers any
// hash. The first request with a higher power splits that file in two. Requests with the lower
// power then use the half that covers their object.

// splitSuffix marks a ballots file that is being split. Renaming the file commits the split.
const splitSuffix = ".split"

// ballotsTable is the ballots directory of a policy, locked against other processes that create,
// split or remove files. A file's own lock is taken after this one.
type ballotsTable struct {
	dev    *Device
	policy *policy.Policy
	powers map[uint32]int // of the files, by partition; see power
	names  []uint32       // in ascending order: the keys of powers, and perhaps former ones
}

// withBallotsTable calls do with the locked directory, in which no split is unfinished. Unless
// create is set, it does nothing if the policy has no such directory.
func (d *Device) withBallotsTable(p *policy.Policy, create bool, do func(*ballotsTable) error) error {
	dir := path.Dir(d.ballotsFile(p, 0))
	if _, err := d.fs.Stat(dir); notExist(err) && !create {
		return nil
	}
	defer d.ballotsTables.lock(0)()
	lock, err := d.awaitLock(path.Join(dir, lockFile))
	if err != nil {
		return err
	}
	defer lock.Close()                      // nothing was written to it
	if err := d.syncRenames(); err != nil { // do may rely on the absence of a file
		return err
	}
	entries, err := d.fs.ReadDir(dir)
	if err != nil {
		return err
	}
	t := &ballotsTable{dev: d, policy: p, powers: map[uint32]int{}}
	var unfinished []uint32
	for _, e := range entries {
		name, splitting := strings.CutSuffix(e.Name(), splitSuffix)
		switch n, err := strconv.ParseUint(name, 10, 32); {
		case err != nil:
		case splitting:
			unfinished = append(unfinished, uint32(n))
		default:
			t.powers[uint32(n)], t.names = powerUnread, append(t.names, uint32(n))
		}
	}
	slices.Sort(t.names)
	slices.Sort(unfinished)
	for _, part := range slices.Backward(unfinished) {
		if err := t.finishSplit(part); err != nil {
			return err
		}
	}
	return do(t)
}

// covers reports whether m, read from the file of a partition, is the voting state for a hash.
func covers(m *caspaxos.VoterState, partition uint32, hash swift.Hash) bool {
	return m.Exists() && partitionAt(hash, m.Membership.Power) == partition
}

// firstHash returns the lowest hash of a partition.
func firstHash(partition uint32, power int) (hash swift.Hash) {
	top := uint32(uint64(partition) << (32 - min(max(power, 0), 32)))
	hash[0], hash[1], hash[2], hash[3] = byte(top>>24), byte(top>>16), byte(top>>8), byte(top)
	return hash
}

// Values of ballotsTable.powers that are no partition power.
const (
	powerNone   = -1 // the file holds no state
	powerUnread = -2
)

// power returns the partition power of a file, or powerNone.
func (t *ballotsTable) power(partition uint32) (int, error) {
	power, listed := t.powers[partition]
	if !listed {
		return powerNone, nil
	}
	if power == powerUnread {
		m, err := t.dev.readBallots(t.dev.ballotsFile(t.policy, partition), noName)
		if err != nil {
			return powerNone, err
		}
		if power = m.Membership.Power; !m.Exists() {
			power = powerNone
		}
		t.powers[partition] = power
	}
	return power, nil
}

// find returns the file that covers a hash, after splitting it until it has at least minPower.
func (t *ballotsTable) find(hash swift.Hash, minPower int) (partition uint32, found bool, err error) {
	for power := 0; power <= 32; power++ {
		partition = partitionAt(hash, power)
		has, err := t.power(partition)
		if err == nil && has == power && power < minPower {
			err = t.split(partition)
		} else if err == nil && has == power {
			return partition, true, nil
		}
		if err != nil {
			return 0, false, err
		}
	}
	return 0, false, nil
}

// split replaces a file by those of the two halves of its partition.
func (t *ballotsTable) split(partition uint32) error {
	file := t.dev.ballotsFile(t.policy, partition)
	_, unlock, err := t.dev.lockBallots(file)
	if err != nil {
		return err
	}
	err = t.dev.fs.Rename(file, file+splitSuffix)
	if unlock(); err != nil {
		return err
	}
	delete(t.powers, partition)
	return t.finishSplit(partition)
}

func (t *ballotsTable) finishSplit(partition uint32) error {
	d, file := t.dev, t.dev.ballotsFile(t.policy, partition)+splitSuffix
	if err := d.syncDirs(path.Dir(file)); err != nil {
		return err
	}
	m, err := d.readBallots(file, "")
	if err == nil && m.Membership.Incarnation != "" { // nothing depends on the state of a device that has none
		rare.BallotsSplit.Hit()
		err = t.placeHalves(partition, m)
	}
	if err != nil {
		return err
	}
	return t.remove(file)
}

func (t *ballotsTable) placeHalves(partition uint32, m *caspaxos.VoterState) error {
	for _, half := range []uint32{2*partition + 1, 2 * partition} {
		if err := t.place(half, m.Half(half)); err != nil {
			return err
		}
	}
	return nil
}

// place stores m as the state of the hashes of a partition that have none yet.
func (t *ballotsTable) place(partition uint32, m *caspaxos.VoterState) error {
	power := m.Membership.Power
	has, err := t.power(partition)
	if err != nil || has == power {
		return err
	}
	divided, err := t.isDivided(partition, power)
	switch {
	case err != nil:
		return err
	case divided || has > power:
		return t.placeHalves(partition, m)
	case has >= 0: // the name is taken by a partition of a lower power
		if err := t.split(partition); err != nil {
			return err
		}
		return t.place(partition, m)
	}
	if err := assert.Check(has == powerNone, "new voting state replaces no existing one", partition, has); err != nil {
		return err
	}
	file := t.dev.ballotsFile(t.policy, partition)
	_, unlock, err := t.dev.lockBallots(file)
	if err != nil {
		return err
	}
	defer unlock()
	t.powers[partition] = powerUnread
	if at, listed := slices.BinarySearch(t.names, partition); !listed {
		t.names = slices.Insert(t.names, at, partition)
	}
	return t.dev.rewriteBallots(file, m.Marshal())
}

// isDivided reports whether a file of a higher power covers part of a partition.
func (t *ballotsTable) isDivided(partition uint32, power int) (bool, error) {
	for levels := 1; power+levels <= 32; levels++ {
		first, _ := slices.BinarySearch(t.names, partition<<levels)
		for _, other := range t.names[first:] {
			if other>>levels != partition {
				break
			}
			if has, err := t.power(other); err != nil || has == power+levels {
				return err == nil, err
			}
		}
	}
	return false, nil
}

// discard ends the device's voter membership in a partition.
func (t *ballotsTable) discard(partition uint32) error {
	file := t.dev.ballotsFile(t.policy, partition)
	_, unlock, err := t.dev.lockBallots(file)
	if err != nil {
		return err
	}
	defer unlock()
	delete(t.powers, partition)
	return t.remove(file)
}

// discardAround discards the files that may cover a partition directory whose power is unknown.
func (t *ballotsTable) discardAround(partition uint32) error {
	for _, n := range []uint32{partition, partition / 2, 2 * partition, 2*partition + 1} {
		if _, listed := t.powers[n]; listed {
			if err := t.discard(n); err != nil {
				return err
			}
		}
	}
	return nil
}

// discardCorrupt discards the files in which find has found no state for a hash. A loss cannot be recorded in them, and
// a server that has cached one from before its corruption would otherwise go on voting.
func (t *ballotsTable) discardCorrupt(hash swift.Hash) error {
	for power := range 33 {
		n := partitionAt(hash, power)
		if t.powers[n] != powerNone {
			continue
		}
		if err := t.discard(n); err != nil {
			return err
		}
	}
	return nil
}

func (t *ballotsTable) discardAll() error {
	for _, n := range slices.Sorted(maps.Keys(t.powers)) {
		if err := t.discard(n); err != nil {
			return err
		}
	}
	return nil
}

func (t *ballotsTable) remove(file string) error {
	if err := t.dev.fs.Remove(file); err != nil && !notExist(err) {
		return err
	}
	err := t.dev.fs.SyncDir(path.Dir(file))
	if err != nil {
		defer t.dev.renames.lock(0)()    // a concurrent rewrite would reset the flag
		t.dev.renameUnsynced.Store(true) // the old state must not return after another vote
	}
	return err
}

// ballotsKey selects the voting state for a request.
type ballotsKey struct {
	policy    *policy.Policy
	partition uint32 // as the request names it
	hash      swift.Hash
	name      string // the promise to load, as for caspaxos.Parse
	power     int    // a file of a lower power is split first
	create    bool   // a missing file is created
	loss      bool   // a corrupt file is discarded, as with create
	batched   bool   // the caller calls voterindex.Touch
}

// lockedBallots is a locked ballots file and its content.
type lockedBallots struct {
	host.File
	path   string
	text   []byte
	state  *caspaxos.VoterState
	unlock func()
}

// locate returns the partition whose file covers the key's hash, or fs.ErrNotExist.
func (d *Device) locate(k ballotsKey) (partition uint32, err error) {
	found := false
	err = d.withBallotsTable(k.policy, k.create, func(t *ballotsTable) (err error) {
		if partition, found, err = t.find(k.hash, k.power); err != nil || found || !k.create && !k.loss {
			return err
		}
		if err := t.discardCorrupt(k.hash); err != nil || !k.create {
			return err
		}
		if err = t.place(partitionAt(k.hash, k.power), caspaxos.NonVoter(k.power)); err == nil {
			partition, found, err = t.find(k.hash, k.power)
		}
		return err
	})
	if err == nil && !found {
		err = fs.ErrNotExist
	}
	return partition, err
}

// errBallotsChanged means that other requests kept splitting or removing a ballots file.
var errBallotsChanged = errors.New("the voting state keeps being replaced")

// readState reads the voting state for a key without locking it. The state is empty if there is none.
func (d *Device) readState(k ballotsKey) (*caspaxos.VoterState, error) {
	partition := k.partition
	for range openAttempts {
		m, err := d.readBallots(d.ballotsFile(k.policy, partition), k.name)
		if err != nil || covers(m, partition, k.hash) && m.Membership.Power >= k.power {
			return m, err
		}
		if partition, err = d.locate(k); notExist(err) {
			return caspaxos.NewVoterState(), nil
		} else if err != nil {
			return nil, err
		}
	}
	return nil, errBallotsChanged
}

// lockState locks and reads the voting state for a key. It returns nil if there is none.
func (d *Device) lockState(k ballotsKey) (*lockedBallots, error) {
	partition := k.partition
	for range openAttempts {
		b := &lockedBallots{path: d.ballotsFile(k.policy, partition)}
		_, err := d.fs.Stat(b.path)
		if !notExist(err) {
			if b.File, b.unlock, err = d.lockBallots(b.path); err != nil {
				return nil, err
			}
			b.text, err = readAll(b.File)
			b.state = d.parseBallots(b.text, k.name)
			if err == nil && covers(b.state, partition, k.hash) && b.state.Membership.Power >= k.power {
				return b, nil
			}
			if b.unlock(); err != nil {
				return nil, err
			}
		}
		if partition, err = d.locate(k); notExist(err) && !k.create {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
	}
	return nil, errBallotsChanged
}

// BallotPartitions returns, in ascending order, the partitions of a ring with the given power
// for which the device has voting state. A file of a lower power counts for all its parts.
func (d *Device) BallotPartitions(p *policy.Policy, power int) (parts []uint32, err error) {
	dir := path.Dir(d.ballotsFile(p, 0))
	entries, err := d.fs.ReadDir(dir)
	if err != nil && !notExist(err) {
		return nil, wrapError("diskfile.BallotPartitions", dir, err)
	}
	for _, e := range entries {
		name, splitting := strings.CutSuffix(e.Name(), splitSuffix)
		n, err := strconv.ParseUint(name, 10, 32)
		if err != nil {
			continue
		}
		m, err := d.readBallots(path.Join(dir, e.Name()), noName)
		switch has := m.Membership.Power; {
		case err != nil || has == power && !splitting || !m.Exists():
			parts = append(parts, uint32(n))
		case has < power && m.Membership.Incarnation != "": // the first request for either half splits it
			for half := range uint32(1) << min(power-has, maxSplitLevels) {
				parts = append(parts, uint32(n)<<(power-has)+half)
			}
		}
	}
	slices.Sort(parts)
	return slices.Compact(parts), nil
}

// maxSplitLevels limits the partitions that BallotPartitions returns for one file.
const maxSplitLevels = 8
