package diskfile

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/rare"
	"apus/impl/storage/redolog"
)

const (
	redoDir = "redo_log"
	// maxLogged is the size of the largest body that is written to the log. For a larger one,
	// writing it twice costs more than its own fsync.
	maxLogged = 64 << 10
)

func (d *Device) logDir() string { return path.Join(d.Path, redoDir) }

// logDevice adapts a Device to the redolog.Device interface.
type logDevice Device

var _ redolog.Device = (*logDevice)(nil)

// MakeLogDir implements redolog.Device.
func (l *logDevice) MakeLogDir() error {
	d := (*Device)(l)
	made, err := d.makeDir(d.logDir())
	if err != nil || !made && !d.logDirUnsynced.Load() {
		return err
	}
	err = d.fs.SyncDir(d.Path)
	d.logDirUnsynced.Store(err != nil)
	return err
}

// Key implements redolog.Keyer.
func (l *logDevice) Key(record []byte) string { return hashDirOf(record) }

// CheckpointFailed implements redolog.Device.
func (l *logDevice) CheckpointFailed(err error) {
	l.m.host.Log.LogAttrs(context.Background(), slog.LevelError, "write-ahead log checkpoint failed; its records must be replayed",
		slog.String("path", (*Device)(l).logDir()), slog.Any("error", err))
}

// useLog reports whether the file should go through the write-ahead log. During a partition
// power increase no file does, because the log does not record its second link.
func (w *Writer) useLog() bool {
	return !w.obj.dev.log.Disabled() && w.obj.NextPartPower == 0 && (w.buffering || w.sum == nil) && len(w.pickle) <= maxLogged
}

// record returns the log record for the file, as a list of buffers.
func (w *Writer) record(file string) [][]byte {
	o := w.obj
	r := logRecord{policy: o.Policy.Index, file: strings.TrimPrefix(path.Join(o.Dir, file), o.dev.Path+"/"), metadata: w.pickle, body: w.body}
	return [][]byte{r.head(o.dev.m.host.Clock.Now()), r.metadata, r.body}
}

// logRecord is a record of the write-ahead log. It describes one file of a hash directory.
type logRecord struct {
	policy   int
	file     string // relative to the device
	metadata []byte // the pickle
	body     []byte
}

// recordVersion is the version of the record format. The common header is followed by the
// policy index and the lengths of the name and the metadata, as little-endian uint32 values,
// and then by the name, metadata and body.
const (
	recordVersion   = 1
	recordFixedSize = 3 * 4
)

// head encodes the record up to, but excluding, the metadata and body.
func (r *logRecord) head(at time.Time) []byte {
	b := redolog.AppendHead(make([]byte, 0, 64+len(r.file)), recordVersion, at)
	for _, n := range [...]int{r.policy, len(r.file), len(r.metadata)} {
		b = binary.LittleEndian.AppendUint32(b, uint32(n))
	}
	return append(b, r.file...)
}

func parseRecord(record []byte) (r logRecord, err error) {
	b, err := redolog.CutHead(record, recordVersion, recordFixedSize)
	if err != nil {
		return r, err
	}
	var n [3]int64
	for i := range n {
		n[i] = int64(binary.LittleEndian.Uint32(b[4*i:]))
	}
	b = b[recordFixedSize:]
	if n[0] > math.MaxInt32 || n[1]+n[2] > int64(len(b)) {
		return r, fmt.Errorf("%w: truncated", redolog.ErrRecord)
	}
	r.policy, r.file = int(n[0]), string(b[:n[1]])
	r.metadata, r.body = b[n[1]:n[1]+n[2]], b[n[1]+n[2]:]
	return r, nil
}

// Replay implements redolog.Device. It replays a logged write unless a newer one supersedes
// it.
func (l *logDevice) Replay(record []byte, durably bool) (file string, err error) {
	d := (*Device)(l)
	if slot, err := redolog.CutHead(record, slotRecordVersion, 4); err == nil {
		return "", d.replaySlot(slot, durably)
	}
	r, err := parseRecord(record)
	if err != nil {
		return "", err
	}
	target := path.Join(d.Path, r.file)
	o := d.objectAt(&policy.Policy{Index: r.policy}, path.Dir(target))
	name, ok := ParseName(path.Base(target))
	if o == nil || !ok || !strings.HasPrefix(target, d.Path+"/") {
		return "", fmt.Errorf("%w: %q is not the path of an object file", redolog.ErrRecord, r.file)
	}
	defer o.lock()()
	files, err := o.list()
	if unlistable(err) {
		files, err = nil, o.moveToQuarantine(fmt.Errorf("%w: %w", errUnlistable, err), nil)
	}
	if err != nil {
		return r.file, err
	}
	o.dev.mayHaveTables() // the record does not say whether its policy is strong
	if deleted, err := o.packed(); err != nil {
		return r.file, err
	} else if deleted.After(name.Timestamp) { // the tombstone itself is restored, because it may hide files
		return "", nil
	}
	// The record does not include the policy type, but fragments can be recognized by name.
	o.isEC = slices.ContainsFunc(append(slices.Clip(files), name.File), func(f string) bool { n, ok := ParseName(f); return ok && n.EC })
	if confirmed := currentName(files, name); confirmed != name { // the fragment has been confirmed since
		if o.differs(confirmed.File, r.metadata) {
			return "", nil // another write with the same timestamp was confirmed
		}
		name, target = confirmed, path.Join(o.Dir, confirmed.File)
		r.file = path.Join(path.Dir(r.file), name.File)
	}
	if !slices.Contains(files, name.File) {
		files = append(files, name.File)
	}
	if o.obsolete(o.visible(files), name.File) { // failed writes supersede nothing
		rare.RecordOvertaken.Hit()
		return "", nil
	}
	intact, err := o.rewrite(&r, target, durably)
	if !intact {
		rare.RecordRestored.Hit()
		err = o.restore(&r, target, durably)
	}
	if err != nil {
		if intact { // the file is readable, though not durable
			r.file = ""
		}
		return r.file, err
	}
	o.removeReplaced(name.File, files)
	return r.file, nil
}

// differs reports whether a file has readable metadata that differs from the given pickle.
func (o *Object) differs(file string, metadata []byte) bool {
	f, err := o.dev.fs.OpenFile(path.Join(o.Dir, file), host.ReadOnly, 0)
	if err != nil {
		return false
	}
	defer f.Close() // only read from
	raw, _, err := readPickle(f)
	return err == nil && !bytes.Equal(raw, metadata)
}

// removeReplaced removes only the files that the replayed file itself supersedes, because the
// names of other files may not be durable yet. Files past reclaim_age stay until the suffix is
// hashed, because they supersede older records that may be replayed later.
func (o *Object) removeReplaced(by string, files []string) {
	for _, f := range files {
		if f != by && o.obsolete([]string{f, by}, f) {
			o.removeFile(f)
		}
	}
}

// rewrite overwrites a logged file with its own content, if the file is intact. This needs no
// free space and forces writeback of pages that the disk may have missed.
func (o *Object) rewrite(r *logRecord, target string, durably bool) (intact bool, err error) {
	f, err := o.dev.fs.OpenFile(target, host.ReadWrite, 0)
	unwritable := err
	if err != nil {
		if f, err = o.dev.fs.OpenFile(target, host.ReadOnly, 0); err != nil {
			return false, nil
		}
	}
	defer f.Close() // synced where required
	raw, s, err := readPickle(f)
	if err != nil || !bytes.Equal(raw, r.metadata) {
		return false, nil
	}
	content := make([]byte, int64(len(r.body))+s.tail.length)
	if info, err := f.Stat(); err != nil || info.Size() != int64(len(content)) {
		return false, nil
	}
	if n, _ := f.ReadAt(content, 0); n != len(content) || !bytes.Equal(content[:len(r.body)], r.body) {
		return false, nil
	}
	if unwritable != nil {
		return true, unwritable
	}
	_, err = f.WriteAt(content, 0)
	if err == nil {
		err = o.finishReplay(f, durably)
	}
	return true, err
}

// restore recreates a file from its log record. The caller holds the object's lock.
func (o *Object) restore(r *logRecord, target string, durably bool) error {
	w := &Writer{obj: o}
	defer w.Close()
	var err error
	if w.file, w.tmp, err = o.dev.createTemp(path.Join(o.dev.Path, o.Policy.TmpDir())); err != nil {
		w.done = true
		return err
	}
	if _, err = w.file.Write(r.body); err != nil {
		return err
	}
	if err = writePickle(w.file, r.metadata, int64(len(r.body)), xattrChunk); err != nil {
		return err
	}
	if _, err = o.dev.makeDir(o.Dir); err != nil {
		return err
	}
	if err = o.dev.fs.Rename(w.tmp, target); err != nil {
		return err
	}
	w.done = true
	return errors.Join(o.finishReplay(w.file, durably), w.file.Close())
}

// finishReplay invalidates the suffix of a replayed file, since a power cut may have lost the
// invalidation. If durably is set, it also syncs the file.
func (o *Object) finishReplay(f host.File, durably bool) error {
	o.assertLocked()
	l := o.newInvalidation()
	defer l.close()
	if err := l.write(); err != nil || !durably {
		return err
	}
	if err := errors.Join(f.Sync(), l.sync()); err != nil {
		return err
	}
	return o.dev.syncDirs(o.Dir)
}
