package diskfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/swift"
)

// Partitions returns the partitions of a policy that exist on the device, in ascending order.
// It creates their parent directory if it is missing, because rsync cannot.
func (d *Device) Partitions(p *policy.Policy) ([]uint32, error) {
	const op = "diskfile.Partitions"
	root := path.Join(d.Path, p.DataDir())
	entries, err := d.fs.ReadDir(root)
	if errors.Is(err, host.ErrNotDir) && d.isFile(root) {
		if err = d.withBallotsTable(p, false, (*ballotsTable).discardAll); err == nil {
			err = cmp.Or(d.quarantineStray(p, root), fs.ErrNotExist)
		}
	}
	if notExist(err) {
		_, err = d.makeDir(root)
		return nil, wrapError(op, root, err)
	}
	if err != nil {
		return nil, wrapError(op, root, err)
	}
	var parts []uint32
	for _, e := range entries {
		n, err := strconv.ParseUint(e.Name(), 10, 32)
		if err != nil || strconv.FormatUint(n, 10) != e.Name() {
			continue // such as the auditor's status files
		}
		if !e.IsDir() {
			d.removeStray(p, uint32(n), e)
			continue
		}
		parts = append(parts, uint32(n))
	}
	slices.Sort(parts)
	return parts, nil
}

// removeStray removes a file in place of a partition directory, which a damaged file system
// may leave and which would block writes to the partition. A non-empty file is quarantined
// instead.
func (d *Device) removeStray(p *policy.Policy, partition uint32, listed fs.DirEntry) {
	name, err := d.partitionDir(p, partition), d.recordUnknownLoss(p, partition)
	info, statErr := d.fs.Stat(name)
	if statErr == nil && info.IsDir() && listed.Type().IsRegular() { // another daemon has removed it meanwhile
		return
	}
	err = cmp.Or(err, statErr)
	switch {
	case err != nil:
	case info.Size() == 0:
		err = d.fs.Remove(name)
	default:
		err = d.moveTo(name, path.Join(d.Path, quarantineDir, p.DataDir()))
	}
	d.m.host.Log.LogAttrs(context.Background(), slog.LevelWarn, "Removing partition directory which was a file",
		slog.String("path", name), slog.Any("error", err))
}

// RemoveOldTemporary removes temporary files older than the reclaim age, which no writer can
// still be using, and the checksum files of objects that are gone.
func (d *Device) RemoveOldTemporary(p *policy.Policy) {
	d.removeOrphanedSums(p)
	dir := path.Join(d.Path, p.TmpDir())
	entries, err := d.fs.ReadDir(dir)
	if errors.Is(err, host.ErrNotDir) && d.isFile(dir) {
		_ = d.quarantineStray(p, dir) // retried on the next call
	}
	if err != nil {
		return // the directory is missing, or other operations will report the error
	}
	old := d.m.host.Clock.Now().Add(-d.m.cfg.ReclaimAge)
	for _, e := range entries {
		info, err := e.Info()
		if err == nil && info.Mode().IsRegular() && info.ModTime().Before(old) {
			_ = d.fs.Remove(path.Join(dir, e.Name())) // retried on the next call
		}
	}
}

// Suffixes returns the suffixes of a partition, also those of packed tombstones, in order. It quarantines any strays
// among them.
func (d *Device) Suffixes(p *policy.Policy, partition uint32) ([]string, error) {
	dir := d.partitionDir(p, partition)
	entries, err := d.fs.ReadDir(dir)
	if err != nil && !notExist(err) {
		return nil, wrapError("diskfile.Suffixes", dir, err)
	}
	s := &straySweep{dev: d, policy: p}
	suffixes, err := d.packedView(p, partition).suffixes(s.partition(dir, entries)) // a stray that cannot be moved does not affect the result
	return suffixes, wrapError("diskfile.Suffixes", dir, err)
}

// Count returns the number of objects in the given suffixes of a partition, excluding deleted
// ones.
func (d *Device) Count(ctx context.Context, p *policy.Policy, partition uint32, suffixes []string) (n int64, err error) {
	return d.CountOnly(ctx, p, partition, suffixes, func(swift.Hash) bool { return true })
}

// CountOnly is Count for the objects that only selects.
func (d *Device) CountOnly(ctx context.Context, p *policy.Policy, partition uint32, suffixes []string, only func(swift.Hash) bool) (n int64, err error) {
	for _, s := range suffixes {
		if err := ctx.Err(); err != nil {
			return n, err
		}
		for o, err := range d.inSuffix(p, partition, s) {
			if err != nil {
				return n, err
			}
			if have, err := o.State(); err == nil && have.Data != nil && only(o.hash) {
				n++
			}
		}
	}
	return n, nil
}

// inSuffix iterates over the hash directories of a suffix.
func (d *Device) inSuffix(p *policy.Policy, partition uint32, suffix string) func(yield func(*Object, error) bool) {
	return func(yield func(*Object, error) bool) {
		dir, ok := path.Join(d.partitionDir(p, partition), suffix), true
		d.forEachSubdir(dir, func(name string, err error) {
			if !notExist(err) {
				yield(nil, wrapError("diskfile.Walk", name, err))
			}
		}, func(name string) bool {
			if o := d.objectAt(p, name); o != nil {
				ok = yield(o, nil)
			}
			return ok
		})
	}
}

// RemoteState holds the timestamps up to which an object is known to be on all the devices
// that should have it.
type RemoteState struct {
	Hash swift.Hash
	// Data is the timestamp of the remote .data file or tombstone.
	Data swift.Timestamp
	// Meta and ContentType are the timestamps of the newest remote metadata and content type.
	Meta, ContentType swift.Timestamp
	// Unconfirmed marks a remote fragment whose write may still be aborted.
	Unconfirmed bool
}

// covers reports whether no current local file is newer than the remote state.
func (e *RemoteState) covers(have *OnDisk) bool {
	n := have.newest()
	return n != nil && !n.Timestamp.After(e.Data) &&
		(have.Meta == nil || !have.Meta.Timestamp.After(e.Meta)) &&
		(have.ContentType == nil || !have.ContentType.ContentType.After(e.ContentType))
}

// Purge removes the files of reverted objects from a handoff partition. Newer files, including
// those written concurrently, are kept, because files are removed by their timestamped names.
// The suffixes are durably invalidated before the first removal, so that replicators never
// consider a removed object present. Purge continues after a failure and returns the first
// error.
func (d *Device) Purge(ctx context.Context, p *policy.Policy, partition uint32, objects []RemoteState) (purged int64, err error) {
	if err := d.removeBallots(p, objects); err != nil {
		return 0, wrapError("diskfile.Release", d.partitionDir(p, partition), err)
	}
	return d.purgeAll(ctx, p, partition, objects, (*Object).purge)
}

func (d *Device) purgeAll(
	ctx context.Context, p *policy.Policy, partition uint32, objects []RemoteState, purge func(*Object, *RemoteState) (bool, error),
) (purged int64, err error) {
	const op = "diskfile.Release"
	if len(objects) == 0 {
		return 0, nil
	}
	part := d.partitionDir(p, partition)
	l := &invalidation{dev: d, part: part}
	defer l.close()
	suffixes := map[string]bool{}
	for _, e := range objects {
		if s := e.Hash.Suffix(); !suffixes[s] {
			suffixes[s] = true
			l.text = append(append(l.text, s...), '\n')
		}
	}
	if err := l.ensureOrDropHashes(); err != nil {
		return 0, wrapError(op, part, err)
	}
	purged, err = d.purgePacked(ctx, p, partition, objects)
	err = wrapError(op, part, err)
	for i := range objects {
		if ctx.Err() != nil {
			err = ctx.Err()
			break
		}
		l.assertLists(objects[i].Hash.Suffix())
		o := d.objectAt(p, path.Join(part, objects[i].Hash.Suffix(), objects[i].Hash.String()))
		gone, rerr := purge(o, &objects[i])
		if gone {
			purged++
		}
		if err == nil {
			err = wrapError(op, o.Dir, rerr)
		}
	}
	if purged > 0 { // a file that a power cut brought back after the next rehash would be in no hash
		_ = d.syncAll() // the error may be of any earlier write, and VerifyHashes finds such a file in the end
	}
	return purged, errors.Join(err, wrapError(op, part, l.ensureOrDropHashes()))
}

// ensureOrDropHashes is like ensure, but if the device is full it removes hashes.pkl instead,
// which forces a rehash of all suffixes.
func (l *invalidation) ensureOrDropHashes() error {
	err := l.ensure()
	if !errors.Is(err, host.ErrNoSpace) {
		return err
	}
	if err := l.dev.fs.Remove(path.Join(l.part, hashesFile)); err != nil && !notExist(err) {
		return err
	}
	return l.dev.fs.SyncDir(l.part)
}

// purge removes the object's files if e covers them. Dependent files are removed first, so
// that an interruption leaves an object that is consistent with its timestamps.
func (o *Object) purge(e *RemoteState) (gone bool, err error) {
	defer o.lock()()
	if len(o.dev.log.PendingFiles(o.Dir)) > 0 {
		return false, nil
	}
	files, err := o.list()
	if err != nil || len(files) == 0 {
		return false, err
	}
	have := o.classify(files)
	if !e.covers(&have) && !e.coversOrphaned(&have) {
		return false, nil
	}
	if have.Tombstone != nil && o.guardsLog(have.Tombstone) {
		return false, nil
	}
	if err := e.checkPurge(have.inOrderOfRemoval(), &have); err != nil {
		return false, err
	}
	return o.removeInOrder(have.inOrderOfRemoval(), &have)
}

// removeInOrder removes files of the object, and its directories if they become empty. The last file hides
// the obsolete ones, and a tombstone also those that its DELETE has just removed. A power cut must not restore them without it.
func (o *Object) removeInOrder(names []Name, have *OnDisk) (gone bool, err error) {
	o.assertLocked()
	for i, n := range names {
		if i == len(names)-1 && (len(have.Obsolete) > 0 || have.Tombstone != nil) {
			if err := o.dev.fs.SyncDir(o.Dir); err != nil && !notExist(err) {
				return false, err
			}
		}
		if err := o.dev.fs.Remove(path.Join(o.Dir, n.File)); err != nil && !notExist(err) {
			return false, err
		}
	}
	if o.dev.removeDir(o.Dir) {
		o.dev.removeDir(o.suffixDir())
	}
	return true, nil
}

// inOrderOfRemoval lists all files of the object: obsolete and reclaimable files, then
// metadata, and last the .data file or tombstone.
func (o *OnDisk) inOrderOfRemoval() []Name {
	out := slices.Concat(o.Obsolete, o.Reclaimable)
	for _, n := range []*Name{o.ContentType, o.Meta, o.newest()} {
		if n != nil && !hasFile(out, n.File) {
			out = append(out, *n)
		}
	}
	return out
}

// RemovePartition removes a partition's directory if it contains no object files, and reports
// whether it is gone.
func (d *Device) RemovePartition(p *policy.Policy, partition uint32) (gone bool, err error) {
	const op = "diskfile.RemovePartition"
	part := d.partitionDir(p, partition)
	unlock, err := d.lockPartition(part)
	if notExist(err) {
		return true, nil
	}
	if err != nil {
		return false, wrapError(op, part, err)
	}
	defer unlock()
	entries, err := d.fs.ReadDir(part)
	if err != nil {
		return notExist(err), wrapError(op, part, err)
	}
	for _, e := range entries {
		if e.IsDir() && !d.removeEmpty(path.Join(part, e.Name())) || !e.IsDir() && !isPartitionFile(e.Name()) {
			return false, nil
		}
	}
	if packed, err := d.packedView(p, partition).suffixes(nil); err != nil || len(packed) > 0 {
		return false, wrapError(op, part, err)
	}
	for _, e := range inOrderOfRemoval(entries) {
		err := d.fs.Remove(path.Join(part, e))
		if err == nil && e == hashesFile { // hashes.pkl is only correct together with the journal
			err = d.fs.SyncDir(part)
		}
		if err != nil && !notExist(err) {
			return false, wrapError(op, part, err)
		}
	}
	return d.removeDir(part), nil
}

// removeEmpty removes a suffix without objects, and reports whether it is gone.
func (d *Device) removeEmpty(suffix string) bool {
	entries, err := d.fs.ReadDir(suffix)
	if err != nil {
		return notExist(err)
	}
	for _, e := range entries {
		if !d.removeDir(path.Join(suffix, e.Name())) {
			return false
		}
	}
	return d.removeDir(suffix)
}

// isPartitionFile reports whether name is one of a partition's own bookkeeping files. These
// include the temporary copies of hashes.pkl that an interrupted Python Swift daemon leaves.
func isPartitionFile(name string) bool {
	return name == hashesFile || name == invalidFile || strings.HasPrefix(name, lockFile) ||
		strings.HasPrefix(name, "tmp") && strings.HasSuffix(name, ".tmp")
}

// inOrderOfRemoval returns a partition's files in a safe order for removal: hashes.pkl first,
// because without the journal it lists suffixes that no longer exist, and lock files last.
func inOrderOfRemoval(entries []fs.DirEntry) []string {
	rank := func(name string) int {
		switch {
		case name == hashesFile:
			return 0
		case strings.HasPrefix(name, lockFile):
			return 2
		}
		return 1
	}
	names := fileNames(slices.DeleteFunc(entries, fs.DirEntry.IsDir))
	slices.SortStableFunc(names, func(a, b string) int { return rank(a) - rank(b) })
	return names
}

// syncBatchSize is the number of files that SyncSuffixes holds open at a time.
const syncBatchSize = 512

// SyncSuffixes makes durable the files that another program, such as rsync, has written into
// the given suffixes without syncing them. The sending peer may remove its own copy
// afterwards.
func (d *Device) SyncSuffixes(ctx context.Context, p *policy.Policy, partition uint32, suffixes []string) (err error) {
	const op = "diskfile.SyncSuffixes"
	part := d.partitionDir(p, partition)
	s := syncBatch{dev: d}
	defer func() {
		if s.close(); err != nil && d.syncAll() != nil { // SSYNC would confirm the files
			d.requireSync()
		}
	}()
	for _, suffix := range suffixes {
		if !validSuffix(suffix) {
			continue
		}
		for o, err := range d.inSuffix(p, partition, suffix) {
			if err == nil {
				err = ctx.Err()
			}
			if err == nil {
				err = s.add(o)
			}
			if err != nil {
				return wrapError(op, part, err)
			}
		}
	}
	return wrapError(op, part, s.sync())
}

// AuditSuffixes verifies the objects in the given suffixes before another program copies them. It quarantines
// the first corrupt one and stops with an error, because a fault of the node can make all objects appear corrupt.
func (d *Device) AuditSuffixes(ctx context.Context, p *policy.Policy, partition uint32, suffixes []string) error {
	opts := AuditOptions{ReadBody: true, ChunkSize: int(d.m.cfg.DiskChunk), RsyncTempAge: math.MaxInt64, Pace: func(int) error { return ctx.Err() }}
	for _, suffix := range suffixes {
		for o, err := range d.inSuffix(p, partition, suffix) {
			if err == nil {
				_, err = o.Audit(opts)
			}
			if err != nil {
				return wrapError("diskfile.AuditSuffixes", d.partitionDir(p, partition), err)
			}
		}
	}
	return nil
}

// syncBatch is a set of open files to be made durable.
type syncBatch struct {
	dev     *Device
	open    []host.File
	objects []*Object // of each open file
}

func (s *syncBatch) add(o *Object) error {
	if err := o.auditFailedBody(); err != nil {
		return err
	}
	files, err := o.list()
	if err != nil {
		return err
	}
	for _, name := range files {
		if _, ok := ParseName(name); !ok {
			continue // rsync is still writing it
		}
		f, err := s.dev.fs.OpenFile(path.Join(o.Dir, name), host.ReadOnly, 0)
		if notExist(err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		s.open, s.objects = append(s.open, f), append(s.objects, o)
	}
	if len(s.open) >= syncBatchSize {
		return s.sync()
	}
	return nil
}

// sync syncs the device and checks each file for writeback errors.
func (s *syncBatch) sync() error {
	if len(s.open) == 0 {
		return nil
	}
	defer s.close()
	check := func() (err error) {
		for i, f := range s.open {
			if ferr := f.Settled(); ferr != nil {
				s.dev.failedBodies.Store(s.objects[i].Dir, true)
				err = errors.Join(err, ferr)
			}
		}
		return err
	}
	err := s.dev.commit(func() error { return errors.Join(s.dev.syncAll(), check()) }, check)
	if err != nil {
		_ = check() // a failed shared sync skips it
		for _, o := range s.objects {
			_ = o.auditFailedBody() // the next call retries
		}
	}
	return err
}

// auditFailedBody audits the object if the writeback of one of its files has failed. The kernel
// reports that only once, so the next sync would succeed although the body is not on disk.
func (o *Object) auditFailedBody() error {
	if _, failed := o.dev.failedBodies.Load(o.Dir); !failed {
		return nil
	}
	_, err := o.Audit(AuditOptions{ReadBody: true, ChunkSize: int(o.dev.m.cfg.DiskChunk), RsyncTempAge: math.MaxInt64})
	if err == nil || Quarantined(err) {
		o.dev.failedBodies.Delete(o.Dir)
	}
	return err
}

func (s *syncBatch) close() {
	for _, f := range s.open {
		_ = f.Close() // only read from
	}
	s.open, s.objects = nil, nil
}
