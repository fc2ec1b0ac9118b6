package diskfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/swift"
)

// AuditOptions controls how an object is audited.
type AuditOptions struct {
	// ReadBody also reads the body and compares it with the ETag. An intact body gets block
	// checksums if it lacks them or they are wrong.
	ReadBody bool
	// ChunkSize is the number of bytes read at a time.
	ChunkSize int
	// Pace is called with the length of each chunk before it is read, and may block. An error
	// aborts the audit and does not mean that the object is corrupt.
	Pace func(n int) error
	// RsyncTempAge is the age at which leftover rsync temporary files are removed.
	RsyncTempAge time.Duration
}

// AuditResult describes an audited object.
type AuditResult struct {
	// Metadata is nil if the object does not exist, for example after a DELETE.
	Metadata  Metadata
	Timestamp swift.Timestamp // of the last write, or of the tombstone
	Size      int64
	Expired   bool // the object is past its X-Delete-At
	Read      int64
	// ChecksumsAdded means that the audit has stored block checksums.
	ChecksumsAdded bool
	// Reclaimable means that only a tombstone older than the reclaim age remains.
	Reclaimable bool

	files []string
}

// Quarantined reports whether err means that a corrupt object was quarantined.
func Quarantined(err error) bool {
	var m *Missing
	return errors.As(err, &m) && m.Quarantined
}

// Audit reads the object from disk and quarantines it if it is corrupt, in which case the
// error satisfies [Quarantined]. Kind swift.Unavailable means that concurrent writes prevented
// the audit. Any other error means that the object could not be read or quarantined now; a device
// that disappears during the audit causes no quarantine.
//
// The body is dropped from the page cache before and after reading, because cached pages would
// hide corruption on disk.
func (o *Object) Audit(a AuditOptions) (out AuditResult, err error) {
	const op = "diskfile.Audit"
	if files, err := o.list(); err == nil {
		o.removeRsyncTemps(o.classify(files).Unexpected, a.RsyncTempAge)
		out.files = o.relistIfUnexpected(files)
	}
	for try := range openAttempts {
		var f *File
		if f, err = o.Open(OpenOptions{Expired: true, Modernize: true}); err != nil {
			return o.auditMissing(err)
		}
		bad := f.audit(a, &out)
		if bad == nil || !errors.Is(bad, errBadBody) {
			f.Close()
			return out, wrapError(op, o.Dir, bad)
		}
		if try == 0 && o.recoverFromLog() { // writeback may have failed while the write-ahead log still had the body
			f.Close()
			continue
		}
		err = f.quarantine(bad)
		f.Close()
		if err == nil {
			return out, swift.E(op, o.Dir, swift.NotFound, fmt.Errorf("%w: %w", &Missing{Quarantined: true}, bad))
		}
		if !errors.Is(err, errChanged) {
			return out, wrapError(op, o.Dir, fmt.Errorf("cannot quarantine a corrupt object: %w", err))
		}
	}
	return out, swift.E(op, o.Dir, swift.Unavailable, err)
}

// relistIfUnexpected lists the directory again if files has unexpected entries, which may have
// just been removed.
func (o *Object) relistIfUnexpected(files []string) []string {
	if len(o.classify(files).Unexpected) > 0 {
		files, _ = o.list() // on error the list is empty, and Discard refuses to act
	}
	return files
}

// auditMissing returns the audit result for an object that Open failed on with err.
func (o *Object) auditMissing(err error) (AuditResult, error) {
	var m *Missing
	if !errors.As(err, &m) || m.Quarantined {
		return AuditResult{}, err
	}
	out := AuditResult{Timestamp: m.Timestamp}
	out.Reclaimable = !m.Timestamp.IsZero() && o.dev.expired(m.Timestamp)
	return out, nil
}

// audit records the open object's properties in out. It returns errBadBody if the body is
// corrupt.
func (f *File) audit(a AuditOptions, out *AuditResult) error {
	out.Metadata, out.Timestamp, out.Size = f.Metadata, f.Timestamp(), f.Size
	if at, ok := f.Metadata[KeyDeleteAt]; ok {
		secs, _ := strconv.ParseInt(strings.TrimSpace(at), 10, 64) // Open has checked it
		out.Expired = secs <= f.obj.dev.m.host.Clock.Now().Unix()
	}
	if !a.ReadBody {
		return nil
	}
	sum, buf := f.newSum(), make([]byte, min(int64(max(a.ChunkSize, 1)), max(f.Size, 1)))
	blocks := newBlockSums()
	f.file.DropCache(0, f.Size)
	for pos := int64(0); pos < f.Size; {
		piece := buf[:min(int64(len(buf)), f.Size-pos)]
		if a.Pace != nil {
			if err := a.Pace(len(piece)); err != nil {
				return err
			}
		}
		err := f.readChunk(piece, pos)
		f.file.DropCache(pos, int64(len(piece)))
		if err != nil {
			err = fmt.Errorf("reading %d bytes at %d of %d: %w", len(piece), pos, f.Size, err)
			if unreadable(err) {
				err = fmt.Errorf("%w: %w", errBadBody, err)
			}
			return err
		}
		_, _ = sum.Write(piece) // verify reports errors
		blocks.add(piece)
		pos += int64(len(piece))
		out.Read += int64(len(piece))
	}
	if err := sum.verify(f.Metadata[KeyETag]); err != nil {
		return err
	}
	out.ChecksumsAdded = f.repairBlockSums(blocks)
	return nil
}

// repairBlockSums stores the checksums of a body that has matched its ETag, unless the file has
// them. It reports whether it did. They are not synced, because the next audit restores them.
func (f *File) repairBlockSums(right *blockSums) bool {
	d, stored := f.obj.dev, f.blockSums()
	if stored != nil && stored.agreeWith(right) {
		return false
	}
	// Wrong checksums are always replaced, because a read would quarantine the file.
	if stored == nil && (f.Size <= maxUnsummed || !d.m.cfg.BlockChecksums || d.checkReserve(0) != nil) {
		return false
	}
	used, err := usedRoom(f.file)
	if err == nil {
		err = d.storeSums(right, f.file, path.Join(f.obj.Dir, f.name), f.Metadata[KeyETag], used)
	}
	if err != nil && !noRoom(err) {
		d.m.host.Log.LogAttrs(context.Background(), slog.LevelWarn, "cannot store block checksums",
			slog.String("path", f.obj.Dir), slog.Any("error", err))
	}
	return err == nil
}

// readChunk reads a chunk of the body. It retries once after an I/O error, which a controller
// returns briefly while it is being reset.
func (f *File) readChunk(piece []byte, pos int64) error {
	for retried := false; ; retried = true {
		n, err := f.file.ReadAt(piece, pos)
		switch {
		case n == len(piece):
			return nil
		case err == nil || errors.Is(err, io.EOF):
			return io.ErrUnexpectedEOF
		case retried || !errors.Is(err, host.ErrIO):
			return err
		}
		time.Sleep(readRetryDelay)
	}
}

// HasIOError reports whether reading an object that was recently intact now fails with an I/O
// error. It quarantines nothing; it serves to distinguish a failing device from corrupt
// objects.
func (o *Object) HasIOError() bool {
	files, err := o.list()
	have := o.classify(files)
	if err != nil || have.Data == nil {
		return errors.Is(err, host.ErrIO)
	}
	f, err := o.dev.fs.OpenFile(path.Join(o.Dir, have.Data.File), host.ReadOnly, 0)
	if err != nil {
		return errors.Is(err, host.ErrIO)
	}
	defer f.Close() // only read from
	if _, _, err := readPickle(f); errors.Is(err, host.ErrIO) {
		return true
	}
	piece := make([]byte, 4<<10)
	f.DropCache(0, int64(len(piece)))
	_, err = f.ReadAt(piece, 0)
	return errors.Is(err, host.ErrIO)
}

// readRetryDelay is the delay before a failed read is retried.
const readRetryDelay = 100 * time.Millisecond

// rsyncTempName matches the names of rsync's temporary files.
var rsyncTempName = regexp.MustCompile(`^\..*\.[a-zA-Z0-9_]{6}$`)

// removeRsyncTemps removes rsync temporary files that are older than age.
func (o *Object) removeRsyncTemps(names []string, age time.Duration) {
	for _, name := range names {
		file := path.Join(o.Dir, name)
		if !rsyncTempName.MatchString(name) {
			continue
		}
		info, err := o.dev.fs.Stat(file)
		if err == nil && o.dev.m.host.Clock.Now().Sub(info.ModTime()) > age {
			_ = o.dev.fs.Remove(file) // the next audit retries
		}
	}
}

// Invalidate marks the object's suffix as changed, so that the next call to Hashes rehashes it
// and removes obsolete files.
func (o *Object) Invalidate() error {
	return wrapError("diskfile.Invalidate", o.Dir, o.invalidate())
}

// Discard quarantines or permanently deletes an audited object, unless its files have changed
// since the audit. Replication restores the object if other devices have it. No loss is recorded
// for votes: all devices discard dark data, so conditional writes of its name would be blocked forever.
func (o *Object) Discard(audited AuditResult, reason error, permanently bool) error {
	const op = "diskfile.Discard"
	defer o.lock()()
	files, err := o.list()
	if err != nil {
		return wrapError(op, o.Dir, err)
	}
	if len(audited.files) == 0 || !slices.Equal(files, audited.files) {
		return swift.E(op, o.Dir, swift.Conflict, errChanged)
	}
	if err := o.invalidate(); err != nil {
		return wrapError(op, o.Dir, err)
	}
	if !permanently {
		return wrapError(op, o.Dir, o.moveAside(reason, files))
	}
	return wrapError(op, o.Dir, o.remove(files))
}

// remove renames the hash directory away atomically and then deletes its contents, so that a
// power cut cannot expose an older state of the object. Files written since files was listed
// are kept. The caller has invalidated the suffix.
func (o *Object) remove(files []string) error {
	tmp := path.Join(o.dev.Path, o.Policy.TmpDir())
	if err := o.dev.ensureDir(tmp); err != nil {
		return err
	}
	gone := path.Join(tmp, path.Base(o.Dir)+"-"+hexUUID())
	if err := o.dev.fs.Rename(o.Dir, gone); err != nil {
		return err
	}
	if err := errors.Join(o.putBack(gone, files), o.dev.syncDirs(tmp)); err != nil {
		return err
	}
	return o.dev.fs.RemoveAll(gone)
}

// HasPendingUpdate reports whether the device has an async pending for the object.
func (d *Device) HasPendingUpdate(p *policy.Policy, name swift.Path) (bool, error) {
	hash := d.m.hasher.Hash(name)
	entries, err := d.fs.ReadDir(path.Join(d.Path, p.AsyncDir(), hash.Suffix()))
	if notExist(err) {
		return false, nil
	}
	for _, e := range entries {
		if len(e.Name()) > 32 && e.Name()[:32] == hash.String() {
			return true, nil
		}
	}
	return false, wrapError("diskfile.AwaitsUpdate", d.Path, err)
}

// PartitionsToAudit lists the partitions of a policy that are on the device, in order of name.
func (d *Device) PartitionsToAudit(p *policy.Policy) ([]uint32, error) {
	root := path.Join(d.Path, p.DataDir())
	entries, err := d.fs.ReadDir(root)
	if notExist(err) {
		return nil, nil
	}
	var all []uint32
	for _, e := range entries {
		n, perr := strconv.ParseUint(e.Name(), 10, 32)
		if perr == nil && e.IsDir() && strconv.FormatUint(n, 10) == e.Name() {
			all = append(all, uint32(n))
		}
	}
	return all, wrapError("diskfile.PartitionsToAudit", root, err)
}

// AuditPartition iterates over the hash directories of a partition. A partition or suffix
// directory that the file system reports as corrupt is quarantined with its contents, since it
// can be neither read nor written. It is yielded as an error that satisfies [Quarantined].
func (d *Device) AuditPartition(p *policy.Policy, partition uint32) iter.Seq2[*Object, error] {
	return func(yield func(*Object, error) bool) {
		ok := true
		fail := func(dir string, err error) {
			if notExist(err) {
				return
			}
			if errors.Is(err, host.ErrCorrupt) || errors.Is(err, host.ErrNoXattr) {
				err = d.quarantineCorruptDir(p, dir, err)
			}
			ok = yield(nil, wrapError("diskfile.AuditPartition", dir, err))
		}
		part := path.Join(d.Path, p.DataDir(), strconv.FormatUint(uint64(partition), 10))
		d.forEachSubdir(part, fail, func(suffix string) bool {
			if !validSuffix(path.Base(suffix)) {
				return true
			}
			entries, err := d.fs.ReadDir(suffix)
			if err != nil {
				fail(suffix, err)
				return ok
			}
			for _, e := range entries { // a file in place of a directory is corrupt, which Open detects
				if o := d.objectAt(p, path.Join(suffix, e.Name())); o != nil && ok {
					ok = yield(o, nil)
				}
			}
			return ok
		})
	}
}

// quarantineCorruptDir quarantines a corrupt partition or suffix directory.
func (d *Device) quarantineCorruptDir(p *policy.Policy, dir string, reason error) error {
	if _, err := d.fs.ReadDir(dir); err == nil {
		return reason // the error was transient
	}
	part := dir
	if path.Base(path.Dir(dir)) != p.DataDir() {
		part = path.Dir(dir)
		if err := d.invalidateSuffix(part, path.Base(dir)); err != nil {
			return errors.Join(reason, err)
		}
	}
	if n, err := strconv.ParseUint(path.Base(part), 10, 32); err == nil {
		if err := d.recordUnknownLoss(p, uint32(n)); err != nil {
			return errors.Join(reason, err)
		}
	}
	if err := d.moveTo(dir, path.Join(d.Path, quarantineDir, p.DataDir())); err != nil {
		return errors.Join(reason, err)
	}
	d.m.host.Log.LogAttrs(context.Background(), slog.LevelWarn, "quarantined a directory that cannot be listed",
		slog.String("path", dir), slog.Any("reason", reason))
	d.m.events.EmitQuarantine(event.Quarantine{Path: dir, Reason: reason.Error()})
	return fmt.Errorf("%w: %w", &Missing{Quarantined: true}, reason)
}
