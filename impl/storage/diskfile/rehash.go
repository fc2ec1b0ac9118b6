package diskfile

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash"
	"io/fs"
	"log/slog"
	"maps"
	"path"
	"slices"
	"time"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/policy"
)

const (
	hashesFile = "hashes.pkl"
	// maxHashesSize bounds the size of hashes.pkl. All 4096 suffixes need a sixth of it.
	maxHashesSize = 1 << 20
	// hashAttempts limits how often hashing restarts because of concurrent writers of
	// hashes.pkl.
	hashAttempts = 8
)

// Hashes returns the suffix hashes of a partition, which replicators compare: for each suffix,
// the MD5 of the names of its current files. Suffixes that were invalidated since the last
// call, and those in recalculate, are rehashed, and their obsolete and reclaimable files are
// removed. An unreadable suffix has the hash "" (None in Swift). A partition that does not
// exist has no suffixes.
func (d *Device) Hashes(ctx context.Context, p *policy.Policy, partition uint32, recalculate []string) (map[string]string, error) {
	hashes, _, err := d.CountedHashes(ctx, p, partition, recalculate)
	return hashes, err
}

// CountedHashes is like Hashes, but also returns the number of suffixes that were rehashed.
func (d *Device) CountedHashes(ctx context.Context, p *policy.Policy, partition uint32, recalculate []string) (hashes map[string]string, hashed int, err error) {
	r := &rehash{dev: d, policy: p, recalculate: recalculate, part: d.partitionDir(p, partition), packed: d.packedView(p, partition)}
	hashes, err = r.do(ctx)
	return hashes, r.hashed, err
}

// VerifyHashes rehashes every suffix of a partition, and returns in wrong the number whose stored
// hash differed. Writes in progress cause that, because their invalidation follows them. gone counts
// the others, which had changed without being invalidated. File system repairs and operators cause
// that, as do power cuts under Python Swift.
func (d *Device) VerifyHashes(ctx context.Context, p *policy.Policy, partition uint32) (wrong, gone int, err error) {
	r := &rehash{dev: d, policy: p, all: true, part: d.partitionDir(p, partition), packed: d.packedView(p, partition)}
	_, err = r.do(ctx)
	return r.wrong, r.gone, err
}

func (r *rehash) do(ctx context.Context) (map[string]string, error) {
	const op = "diskfile.Hashes"
	if err := r.dev.flushInvalidations(r.part); err != nil {
		return nil, wrapError(op, r.part, err)
	}
	for attempt := range hashAttempts {
		saved, err := r.run(ctx)
		if errors.Is(err, host.ErrUnmounted) && attempt == 0 { // or the partition has been reverted
			continue
		}
		if notExist(err) {
			return map[string]string{}, nil
		}
		if err != nil {
			return nil, wrapError(op, r.part, err)
		}
		if saved {
			break
		}
	}
	assert.That(r.table.valid, "the hashes of a partition list all its suffixes")
	// If no attempt succeeded, other processes are updating the file, and the rehashed
	// suffixes stay marked as unknown in it.
	return r.table.suffixes, nil
}

// rehash holds the state of one call to Hashes.
type rehash struct {
	dev         *Device
	policy      *policy.Policy
	part        string
	packed      *packedView
	recalculate []string
	all         bool // rehash every suffix

	table  hashTable
	hashed int  // number of suffixes rehashed
	wrong  int  // suffixes whose stored hash was wrong
	gone   int  // wrong suffixes that no concurrent change explains
	full   bool // the device had no space to save the hashes

	emptied    []string    // with Config.PackTombstones, the suffix directories that have lost a hash directory
	tombstones []Tombstone // in the rehashed suffixes, with Config.PackTombstones
}

// run rehashes the suffixes that need it. The result is not saved if hashes.pkl has changed
// meanwhile.
func (r *rehash) run(ctx context.Context) (saved bool, err error) {
	if _, err := r.dev.fs.Stat(r.part); err != nil {
		return false, err
	}
	before, err := r.consolidate()
	if err != nil {
		if notExist(err) || errors.Is(err, host.ErrWouldBlock) {
			return false, err
		}
		before = r.readFile()
		if r.full = errors.Is(err, host.ErrNoSpace); !r.full { // on a full device the table is still correct, and the journal is kept
			r.warn("cannot consolidate hashes.invalid", r.part, err)
			r.table = noHashes()
		}
	}
	if err != nil { // a full or read-only device may have no lock file
		_, err = r.dev.fs.Stat(path.Join(r.part, lockFile))
	}
	hasLockFile := !notExist(err)
	known := r.table
	r.table.valid = known.valid && !r.all
	changed, err := r.markStale()
	if err != nil {
		return false, err
	}
	if assert.Thorough() {
		r.assertMarked()
	}
	if stale := slices.DeleteFunc(r.table.sorted(), func(s string) bool { return r.table.suffixes[s] != "" }); len(stale) > 0 {
		changed = true
		hash := func() error { return r.hashSuffixes(ctx, stale) }
		if hasLockFile { // a table without the suffixes of an absent device would hide their objects from replication
			err = host.WhileMounted(r.dev.fs, path.Join(r.part, lockFile), host.ReadOnly, hash)
		} else {
			err = hash()
		}
		if err != nil {
			return false, err
		}
	}
	if known.valid && r.all {
		changed = !maps.Equal(known.suffixes, r.table.suffixes)
		wrong := slices.DeleteFunc(known.mismatches(r.table), r.packed.hasAged)
		r.wrong, r.gone = len(wrong), r.countUnexplained(wrong)
	}
	if !changed {
		return true, nil
	}
	saved, err = r.saveUnlessPackable(before)
	full := errors.Is(err, host.ErrNoSpace)
	r.full = r.full || full
	if full || errors.Is(err, host.ErrReadOnly) { // the device can still replicate its data to others
		return true, nil
	}
	return saved, err
}

// saveUnlessPackable saves the table, with no hash for the suffixes that have tombstones to pack. Every rehash
// then finds these until they are packed, and the removal of their files leaves no stale hash after a crash.
func (r *rehash) saveUnlessPackable(before []byte) (saved bool, err error) {
	if len(r.emptied) > 0 { // a power cut must not bring back a file that the saved hashes omit
		for _, dir := range append(slices.Compact(r.emptied), r.part) {
			if err := r.dev.fs.SyncDir(dir); err != nil && !notExist(err) {
				return false, err
			}
		}
		r.emptied = nil
	}
	if len(r.tombstones) > 0 {
		complete := maps.Clone(r.table.suffixes)
		defer func() { r.table.suffixes = complete }()
	}
	for _, t := range r.tombstones {
		if _, exists := r.table.suffixes[t.Hash.Suffix()]; exists {
			r.table.suffixes[t.Hash.Suffix()] = ""
		}
	}
	return r.save(before)
}

// hashSuffixes updates the table.
func (r *rehash) hashSuffixes(ctx context.Context, suffixes []string) error {
	for _, s := range suffixes {
		if err := ctx.Err(); err != nil {
			return err
		}
		r.hashed++
		h, err := r.hashSuffix(path.Join(r.part, s))
		switch {
		case errors.Is(err, errNoSuffix):
			if _, err := r.dev.fs.Stat(r.part); notExist(err) { // WhileMounted misses a lazy unmount before Linux 5.8
				return host.ErrUnmounted
			}
			delete(r.table.suffixes, s)
		case err != nil:
			r.warn("cannot hash a suffix", path.Join(r.part, s), err)
		default:
			r.table.suffixes[s] = h
		}
	}
	return nil
}

// countUnexplained counts the suffixes that have neither been invalidated while the partition was hashed, nor
// have had a write whose invalidation may be yet to come.
func (r *rehash) countUnexplained(suffixes []string) (n int) {
	if len(suffixes) == 0 {
		return 0
	}
	var invalidated []string
	if journal, err := r.dev.fs.OpenFile(path.Join(r.part, invalidFile), host.ReadOnly, 0); err == nil {
		invalidated, _, _ = readInvalid(journal) // an unreadable journal explains nothing
		_ = journal.Close()                      // only read from
	}
	for _, s := range suffixes {
		if !slices.Contains(invalidated, s) && r.noRecentWrites(path.Join(r.part, s)) {
			n++
		}
	}
	return n
}

// recentWriteWindow is how long after a write its invalidation may still be pending.
const recentWriteWindow = time.Minute

// noRecentWrites reports whether no object in a suffix was written recently. Removing an
// object changes only the suffix directory, and so does not count as a write.
func (r *rehash) noRecentWrites(suffix string) bool {
	entries, err := r.dev.fs.ReadDir(suffix)
	if err != nil {
		return notExist(err)
	}
	for _, e := range entries {
		info, err := r.dev.fs.Stat(path.Join(suffix, e.Name()))
		if err == nil && info.ModTime().After(r.dev.m.host.Clock.Now().Add(-recentWriteWindow)) {
			return false
		}
	}
	return true
}

// markStale marks the suffixes that must be rehashed. If the table is not valid, that is all
// of them.
func (r *rehash) markStale() (changed bool, err error) {
	if !r.table.valid {
		entries, err := r.dev.fs.ReadDir(r.part)
		if err != nil {
			return false, err
		}
		names, err := r.packed.suffixes(fileNames(entries))
		if err != nil {
			return false, err
		}
		r.table = hashTable{valid: true, updated: r.table.updated, suffixes: map[string]string{}}
		for _, name := range names {
			if validSuffix(name) {
				r.table.suffixes[name] = ""
			}
		}
		changed = true
	}
	for _, s := range r.recalculate {
		if validSuffix(s) {
			r.table.suffixes[s] = ""
		}
	}
	return changed, nil
}

// consolidate merges hashes.invalid into hashes.pkl, sets r.table and returns the content of
// hashes.pkl. The journal is truncated only once hashes.pkl is durable, so that a power cut
// loses no entry.
func (r *rehash) consolidate() (raw []byte, err error) {
	unlock, err := r.dev.lockPartition(r.part)
	if err != nil {
		return nil, err
	}
	defer unlock()
	raw = r.readFile()
	r.table = decodeHashes(raw)
	name := path.Join(r.part, invalidFile)
	journal, err := r.dev.fs.OpenFile(name, host.ReadOnly, 0)
	if notExist(err) {
		return raw, nil
	}
	if err != nil {
		return nil, err
	}
	defer journal.Close() // only read from
	suffixes, nonEmpty, err := readInvalid(journal)
	if err != nil {
		return nil, err
	}
	for _, s := range suffixes {
		r.table.suffixes[s] = ""
	}
	if len(suffixes) > 0 {
		if raw, err = r.writeFile(); err != nil {
			return nil, err
		}
	}
	if !nonEmpty {
		return raw, nil
	}
	if assert.Thorough() {
		stored := decodeHashes(raw).suffixes
		for _, s := range suffixes {
			hash, listed := stored[s]
			assert.That(listed && hash == "", "hashes.invalid is truncated only once hashes.pkl has its lines", s)
		}
	}
	f, err := r.dev.fs.OpenFile(name, host.ReadWrite, 0)
	if err != nil {
		return nil, err
	}
	if err = checkSameFile(journal, name); err == nil { // so f is the file that was read
		err = f.Truncate(0)
	}
	return raw, errors.Join(err, f.Close())
}

// readFile returns the content of hashes.pkl, or nil if it cannot be read.
func (r *rehash) readFile() []byte {
	b, err := host.ReadFile(r.dev.fs, path.Join(r.part, hashesFile), maxHashesSize)
	if err != nil {
		return nil
	}
	return b
}

// save writes the table unless the content of hashes.pkl differs from before.
func (r *rehash) save(before []byte) (bool, error) {
	unlock, err := r.dev.lockPartition(r.part)
	if err != nil {
		return false, err
	}
	defer unlock()
	if !bytes.Equal(r.readFile(), before) {
		return false, nil
	}
	_, err = r.writeFile()
	return err == nil, err
}

// writeFile replaces hashes.pkl durably. The caller holds the partition's lock.
func (r *rehash) writeFile() ([]byte, error) {
	d := r.dev
	assert.That(d.parts.held(pathKey(r.part)), "hashes.pkl is written only under the partition's lock")
	previous := r.table.updated
	r.table.updated = nextUpdated(float64(d.m.host.Clock.Now().UnixNano())/1e9, r.table.updated)
	assert.That(r.table.updated != previous, "each version of hashes.pkl differs from the last")
	content, err := r.table.encode()
	if err != nil {
		return nil, err
	}
	if assert.Thorough() {
		r.table.assertStored(content)
	}
	f, tmp, err := d.createTemp(path.Join(d.Path, r.policy.TmpDir()))
	if err != nil {
		return nil, err
	}
	defer f.Close() // it is synced
	name := path.Join(r.part, hashesFile)
	err = d.writeAndSync(f, content)
	if err == nil {
		err = d.fs.Rename(tmp, name)
	}
	if err != nil {
		_ = d.fs.Remove(tmp)
		return nil, err
	}
	if err = d.syncDirs(r.part); err != nil {
		return nil, err
	}
	return content, checkSameFile(f, name)
}

// checkSameFile returns an error if name does not refer to f, which happens if the device was
// remounted before the name was durable.
func checkSameFile(f host.File, name string) error {
	same, err := f.Is(name)
	if err == nil && !same {
		err = errDeviceGone
	}
	return err
}

// errNoSuffix means that the suffix directory does not exist.
var errNoSuffix = errors.New("the suffix is gone")

// hashSuffix hashes one suffix and removes its obsolete files.
func (r *rehash) hashSuffix(dir string) (string, error) {
	entries, err := r.dev.fs.ReadDir(dir)
	if errors.Is(err, host.ErrNotDir) {
		if err = r.dev.quarantineSuffixFile(r.policy, dir); err == nil {
			err = fs.ErrNotExist
		}
	}
	absent := notExist(err)
	if err != nil && !absent {
		return "", err
	}
	names, err := r.packed.dirs(path.Base(dir), fileNames(entries))
	if err != nil {
		return "", err
	}
	sum := suffixSum{isEC: r.policy.EC != nil, byIndex: map[int]hash.Hash{}}
	for _, name := range names {
		if err := r.hashObject(path.Join(dir, name), &sum); err != nil {
			return "", err
		}
	}
	if absent || r.dev.removeDir(dir) {
		if err := r.packed.refresh(); err != nil {
			return "", err
		}
		if holds, err := r.packed.holds(path.Base(dir)); !holds {
			return "", cmp.Or(err, errNoSuffix)
		}
	}
	return sum.String(), nil
}

// hashObject adds the current files of a hash directory to sum. It quarantines a directory
// that cannot be listed.
func (r *rehash) hashObject(dir string, sum *suffixSum) error {
	o := r.dev.objectAt(r.policy, dir)
	if o == nil {
		o = &Object{Dir: dir, Policy: r.policy, dev: r.dev, isEC: r.policy.EC != nil}
	}
	if err := o.auditFailedBody(); err != nil && !Quarantined(err) {
		return err
	}
	defer o.lock()()
	files, err := o.list()
	if unlistable(err) {
		return o.moveToQuarantine(fmt.Errorf("%w: %w", errUnlistable, err), nil)
	}
	if err != nil {
		return err
	}
	// Do not store a hash that omits a failed write which may still take effect.
	if err := o.syncFailedWrites(); err != nil && !errors.Is(err, host.ErrReadOnly) {
		return err
	}
	var have OnDisk
	if files != nil { // a packed tombstone has no directory
		have, err = o.syncAndCleanup(files)
	}
	if err != nil && !errors.Is(err, host.ErrReadOnly) {
		return err
	}
	if t := have.Tombstone; t != nil && err == nil && r.dev.m.cfg.PackTombstones && o.mayBePacked() {
		r.tombstones = append(r.tombstones, Tombstone{o.hash, t.Timestamp})
	}
	if len(files) > 0 && r.dev.m.cfg.PackTombstones && cmp.Or(have.Tombstone, have.Data) == nil {
		r.emptied = append(r.emptied, path.Dir(dir))
	}
	if err := r.packed.complete(o, &have); err != nil {
		return err
	}
	// Python Swift reclaims a tombstone by its timestamp alone. Hashing one that is kept for longer would
	// have it pushed there in every pass. The suffix still differs from one that holds the deleted object.
	if t := have.Tombstone; t != nil && r.dev.isPastReclaimAge(t.Timestamp) {
		have.Tombstone = nil
	}
	sum.add(&have)
	return nil
}

func (r *rehash) warn(msg, name string, err error) {
	r.dev.m.host.Log.LogAttrs(context.Background(), slog.LevelWarn, msg, slog.String("path", name), slog.Any("error", err))
}
