package diskfile

import (
	"cmp"
	"errors"
	"io/fs"
	"math/bits"
	"path"
	"slices"
	"strconv"
	"strings"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/policy"
	"apus/impl/rare"
	"apus/impl/storage/voterindex"
	"apus/impl/swift"
)

// A ballots file is named after its partition and records its partition power. During and after a
// partition power increase, the files of a device have different powers, but at most one covers any
// hash. The first request with a higher power splits that file in two. Requests with the lower
// power then use the half that covers their object.
//
// A split begins with a rename, which frees the file's name. It is then pending until both halves are
// stored and the renamed file is removed. If a half needs the name of a file of a lower power, the split
// of that file is only begun, so the work of a request does not depend on the number of partitions.
// A pending split is finished when a request needs one of its hashes or its name, or by BallotPartitions.
// After an interruption it overlaps the halves that are already stored, and these take precedence.

// ballotsName is the name of a ballots file.
type ballotsName struct {
	partition uint32
	pending   bool // its split is pending, so its content no longer changes
}

// namesOf returns the two names that a file of a partition can have.
func namesOf(partition uint32) [2]ballotsName {
	return [2]ballotsName{{partition, true}, {partition, false}}
}

func (d *Device) ballotsPath(p *policy.Policy, n ballotsName) string {
	if n.pending {
		return d.ballotsFile(p, n.partition) + voterindex.SplitSuffix
	}
	return d.ballotsFile(p, n.partition)
}

// listBallots returns the ballots files of a policy, in ascending order of their partitions.
func (d *Device) listBallots(p *policy.Policy) (names []ballotsName, err error) {
	entries, err := d.fs.ReadDir(d.ballotsDirOf(p))
	if err != nil && !notExist(err) {
		return nil, err
	}
	for _, e := range entries {
		name, pending := strings.CutSuffix(e.Name(), voterindex.SplitSuffix)
		if n, err := strconv.ParseUint(name, 10, 32); err == nil {
			names = append(names, ballotsName{uint32(n), pending})
		}
	}
	slices.SortStableFunc(names, func(a, b ballotsName) int { return cmp.Compare(a.partition, b.partition) })
	return names, nil
}

// ballotsTable is the ballots directory of a policy, locked against other processes that create,
// split or remove files. A file's own lock is taken after this one.
type ballotsTable struct {
	dev    *Device
	policy *policy.Policy
	powers map[ballotsName]int // what is known of the files; see power
	listed bool                // powers has all files
	names  []uint32            // if listed, in ascending order: the partitions of all files, and perhaps former ones
}

// withBallotsTable calls do with the locked directory. Unless create is set, it does nothing if the
// policy has no such directory.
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
	return do(&ballotsTable{dev: d, policy: p, powers: map[ballotsName]int{}})
}

// list reads the directory, which saves a caller with many hashes the search for absent files.
func (t *ballotsTable) list() error {
	if t.listed {
		return nil
	}
	names, err := t.dev.listBallots(t.policy)
	if err != nil {
		return err
	}
	for _, n := range names {
		if _, known := t.powers[n]; !known {
			t.powers[n] = powerUnread
		}
		t.names = append(t.names, n.partition)
	}
	t.listed = true
	return nil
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
	powerAbsent = -2 // there is no such file
	powerUnread = -3
)

// power returns the partition power of a file, powerNone or powerAbsent.
func (t *ballotsTable) power(n ballotsName) (int, error) {
	power, known := t.powers[n]
	if known && power != powerUnread {
		return power, nil
	}
	if !known && t.listed {
		return powerAbsent, nil
	}
	file := t.dev.ballotsPath(t.policy, n)
	if !known {
		if _, err := t.dev.fs.Stat(file); notExist(err) {
			t.powers[n] = powerAbsent
			return powerAbsent, nil
		}
	}
	m, err := t.dev.readBallots(file, noName)
	if err != nil {
		return powerNone, err
	}
	if power = m.Membership.Power; !m.Exists() {
		power = powerNone
	}
	t.powers[n] = power
	return power, nil
}

// powersOf returns the powers of the two files that can be named after a partition.
func (t *ballotsTable) powersOf(partition uint32) (current, pending int, err error) {
	if current, err = t.power(ballotsName{partition, false}); err == nil {
		pending, err = t.power(ballotsName{partition, true})
	}
	return current, pending, err
}

// covering returns the file of the lowest power, but at least from, that covers a hash.
func (t *ballotsTable) covering(hash swift.Hash, from int) (n ballotsName, found bool, err error) {
	for power := from; power <= 32; power++ {
		for _, n := range namesOf(partitionAt(hash, power)) {
			if has, err := t.power(n); err != nil || has == power {
				return n, err == nil, err
			}
		}
	}
	return n, false, nil
}

// find returns the file that covers a hash, after splitting it until it has at least minPower.
// No pending split covers the hash then, so none can restore the state if the caller discards it.
func (t *ballotsTable) find(hash swift.Hash, minPower int) (partition uint32, found bool, err error) {
	for {
		n, found, err := t.covering(hash, 0)
		switch {
		case !found:
			return 0, false, err
		case n.pending:
			err = t.finishSplit(n.partition)
		case t.powers[n] < minPower:
			err = t.beginSplit(n.partition)
		default:
			return n.partition, true, nil
		}
		if err != nil {
			return 0, false, err
		}
	}
}

// beginSplit renames the file of a partition. The rename is not durable yet.
func (t *ballotsTable) beginSplit(partition uint32) error {
	if err := t.finishSplit(partition); err != nil { // one of an earlier increase has the new name
		return err
	}
	file := t.dev.ballotsFile(t.policy, partition)
	_, unlock, err := t.dev.lockBallots(file)
	if err != nil {
		return err
	}
	defer unlock()
	if err := t.dev.fs.Rename(file, file+voterindex.SplitSuffix); err != nil {
		return err
	}
	t.powers[ballotsName{partition, false}], t.powers[ballotsName{partition, true}] = powerAbsent, powerUnread
	return nil
}

// finishSplit replaces the file of a pending split, if there is one, by those of its halves.
func (t *ballotsTable) finishSplit(partition uint32) error {
	d, n := t.dev, ballotsName{partition, true}
	if has, err := t.power(n); err != nil || has == powerAbsent {
		return err
	}
	if err := d.syncDirs(d.ballotsDirOf(t.policy)); err != nil {
		return err
	}
	m, err := d.readBallots(d.ballotsPath(t.policy, n), "")
	if err == nil && m.Membership.Incarnation != "" { // nothing depends on the state of a device that has none
		rare.BallotsSplit.Hit()
		err = t.placeHalves(partition, m, t.isPartlyPlaced)
	}
	if err != nil {
		return err
	}
	return t.discard(n)
}

// dividedFunc reports whether a file of a higher power covers part of a partition.
type dividedFunc func(partition uint32, power int) (bool, error)

// placeHalves places the upper half first, on which isPartlyPlaced relies.
func (t *ballotsTable) placeHalves(partition uint32, m *caspaxos.VoterState, isDivided dividedFunc) error {
	for _, half := range []uint32{2*partition + 1, 2 * partition} {
		if err := t.place(half, m.Half(half), isDivided); err != nil {
			return err
		}
	}
	return nil
}

// place stores m as the state of the hashes of a partition that have none yet.
func (t *ballotsTable) place(partition uint32, m *caspaxos.VoterState, isDivided dividedFunc) error {
	power := m.Membership.Power
	has, pending, err := t.powersOf(partition)
	if err != nil || has == power || pending == power {
		return err
	}
	divided, err := isDivided(partition, power)
	switch {
	case err != nil:
		return err
	case divided || max(has, pending) > power:
		return t.placeHalves(partition, m, isDivided)
	case has >= 0: // the name is taken by a partition of a lower power
		if err := t.beginSplit(partition); err != nil {
			return err
		}
		return t.place(partition, m, isDivided)
	case pending != powerAbsent: // a power cut must not undo the rename that freed the name, and keep the new file
		if err := t.dev.syncDirs(t.dev.ballotsDirOf(t.policy)); err != nil {
			return err
		}
	}
	if err := assert.Check(has < 0, "new voting state replaces no existing one", partition, has); err != nil {
		return err
	}
	file := t.dev.ballotsFile(t.policy, partition)
	_, unlock, err := t.dev.lockBallots(file)
	if err != nil {
		return err
	}
	defer unlock()
	t.powers[ballotsName{partition, false}] = powerUnread
	if at, known := slices.BinarySearch(t.names, partition); t.listed && !known {
		t.names = slices.Insert(t.names, at, partition)
	}
	return t.dev.rewriteBallots(file, m.Marshal())
}

// isPartlyPlaced is the dividedFunc for a part of a pending split. Any file within it stems from an
// interrupted attempt, which began with the part's last hash.
func (t *ballotsTable) isPartlyPlaced(partition uint32, power int) (bool, error) {
	last := uint32((uint64(partition)+1)<<max(32-power, 0) - 1)
	_, found, err := t.covering(firstHash(last, 32), power+1)
	return found, err
}

// isDivided is the dividedFunc for new state. It lists the directory.
func (t *ballotsTable) isDivided(partition uint32, power int) (bool, error) {
	if err := t.list(); err != nil {
		return false, err
	}
	for levels := 1; power+levels <= 32; levels++ {
		first, _ := slices.BinarySearch(t.names, partition<<levels)
		for _, other := range t.names[first:] {
			if other>>levels != partition {
				break
			}
			if has, pending, err := t.powersOf(other); err != nil || has == power+levels || pending == power+levels {
				return err == nil, err
			}
		}
	}
	return false, nil
}

// discard removes a file. That ends the device's voter membership in its partition, unless halves replace it.
func (t *ballotsTable) discard(n ballotsName) error {
	file := t.dev.ballotsPath(t.policy, n)
	if !n.pending {
		_, unlock, err := t.dev.lockBallots(file)
		if err != nil {
			return err
		}
		defer unlock()
	}
	t.powers[n] = powerAbsent
	return t.remove(file)
}

// discardNamed discards the files that are named after a partition, even if they cannot be read.
func (t *ballotsTable) discardNamed(partition uint32) error {
	for _, n := range namesOf(partition) {
		if _, err := t.dev.fs.Stat(t.dev.ballotsPath(t.policy, n)); notExist(err) {
			continue
		}
		if err := t.discard(n); err != nil {
			return err
		}
	}
	return nil
}

// discardAround discards the files that may cover a partition directory whose power is unknown.
func (t *ballotsTable) discardAround(partition uint32) error {
	for levels := bits.Len32(partition); levels >= 2; levels-- { // these splits could restore what is discarded
		if err := t.finishSplit(partition >> levels); err != nil {
			return err
		}
	}
	for _, n := range []uint32{partition / 2, partition, 2 * partition, 2*partition + 1} {
		if err := t.discardNamed(n); err != nil {
			return err
		}
	}
	return nil
}

// discardCorrupt discards the files in which find has found no state for a hash. A loss cannot be recorded in them, and
// a server that has cached one from before its corruption would otherwise go on voting.
func (t *ballotsTable) discardCorrupt(hash swift.Hash) error {
	for power := range 33 {
		for _, n := range namesOf(partitionAt(hash, power)) {
			if t.powers[n] != powerNone {
				continue
			}
			if err := t.discard(n); err != nil {
				return err
			}
		}
	}
	return nil
}

// discardAll goes in ascending order, so that no pending split outlasts its halves.
func (t *ballotsTable) discardAll() error {
	if err := t.list(); err != nil {
		return err
	}
	for _, n := range t.names {
		if err := t.discardNamed(n); err != nil {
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
		if err = t.place(partitionAt(k.hash, k.power), caspaxos.NonVoter(k.power), t.isDivided); err == nil {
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
// It also finishes pending splits, because no request needs one that lacks only the removal of its file.
func (d *Device) BallotPartitions(p *policy.Policy, power int) (parts []uint32, err error) {
	names, err := d.listBallots(p)
	if err != nil {
		return nil, wrapError("diskfile.BallotPartitions", d.ballotsDirOf(p), err)
	}
	for _, n := range names {
		m, err := d.readBallots(d.ballotsPath(p, n), noName)
		switch has := m.Membership.Power; {
		case err != nil || has == power && !n.pending || !m.Exists():
			parts = append(parts, n.partition)
		case has < power && m.Membership.Incarnation != "": // the first request for either half splits it
			for half := range uint32(1) << min(power-has, maxSplitLevels) {
				parts = append(parts, n.partition<<(power-has)+half)
			}
		}
	}
	for _, n := range names {
		if n.pending { // requests for the halves report an error that lasts, and the next call tries again
			_ = d.withBallotsTable(p, false, func(t *ballotsTable) error { return t.finishSplit(n.partition) })
		}
	}
	slices.Sort(parts)
	return slices.Compact(parts), nil
}

// maxSplitLevels limits the partitions that BallotPartitions returns for one file.
const maxSplitLevels = 8
