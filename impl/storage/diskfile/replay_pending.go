package diskfile

import (
	"cmp"
	"errors"
	"path"
	"slices"
	"strings"

	"apus/impl/host"
	"apus/impl/rare"
	"apus/impl/swift"
)

// ReplayPendingError is wrapped by Open's errors of kind swift.NoDevice: a write of the object
// is in the write-ahead log and cannot be replayed yet, because the device is full, read-only
// or failing. Other objects can be read, and this one can be written unless the
// request has If-None-Match.
type ReplayPendingError struct {
	Timestamp swift.Timestamp // of the data
	File      string          // has the current metadata; it may not be the one that awaits replay
}

func (a *ReplayPendingError) Error() string {
	return "the write at " + a.Timestamp.Internal() + " is in the write-ahead log and cannot be replayed yet"
}

// ReplayPending reports whether the write-ahead log has records that it cannot replay yet.
func (d *Device) ReplayPending() bool { return d.log.ReplayPending() }

// withPendingReplay adds to a hash directory's listing the files that are still to be replayed
// from the write-ahead log. New writes are ordered against them; replay skips those that have
// been superseded.
func (o *Object) withPendingReplay(files []string) []string {
	for _, f := range o.dev.log.PendingFiles(o.Dir) {
		if !slices.Contains(files, f) {
			files = append(files, f)
		}
	}
	return files
}

// checkPendingReplay handles an object with a current file that is still to be replayed. For a
// tombstone it returns Missing, and for any other file an error. It returns nil, nil if no
// current file is pending.
func (o *Object) checkPendingReplay(have *OnDisk) (*Missing, error) {
	waiting := o.dev.log.PendingFiles(o.Dir)
	for _, n := range []*Name{have.Data, have.Meta, have.ContentType} {
		if n != nil && slices.Contains(waiting, n.File) {
			rare.ObjectAwaited.Hit()
			return nil, swift.E("diskfile.Open", o.Dir, swift.NoDevice, &ReplayPendingError{have.Data.Timestamp, cmp.Or(have.Meta, have.Data).File})
		}
	}
	if have.Tombstone != nil && slices.Contains(waiting, have.Tombstone.File) {
		return &Missing{Timestamp: have.Tombstone.Timestamp}, nil
	}
	return nil, nil
}

// recoverFromLog tries to repair an object that appears corrupt: writeback may have failed
// while the write-ahead log still holds the data. It reports whether the log was checkpointed
// or replayed, in which case the caller should read the object again. The caller must not hold
// the object's lock.
func (o *Object) recoverFromLog() bool {
	if others, _ := o.dev.log.HasOtherWriter(); !others && !o.dev.log.HasRecords() { // a daemon may need the server's records
		return false
	}
	_ = o.dev.log.Checkpoint()        // after an error, the next call replays the records
	return o.dev.log.Recover() == nil // Ready may not have noticed a remount yet
}

// MetadataOf returns the metadata of one of the object's files, from the write-ahead log if that awaits replay.
func (o *Object) MetadataOf(file string) (md Metadata, err error) {
	if slices.Contains(o.dev.log.PendingFiles(o.Dir), file) {
		findErr := o.eachLogged([]string{file}, func(r logRecord) { md, err = DecodeMetadata(r.metadata) })
		if md != nil || err != nil || findErr != nil { // otherwise another process has replayed it
			return md, cmp.Or(findErr, err)
		}
	}
	f, err := o.dev.fs.OpenFile(path.Join(o.Dir, file), host.ReadOnly, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close() // only read from
	stored, err := readStoredMetadata(f)
	return stored.metadata, err
}

// eachLogged calls do for the records of some of the object's files, in the logs of all processes.
func (o *Object) eachLogged(files []string, do func(logRecord)) error {
	return o.dev.logIndex.Find(strings.TrimPrefix(o.Dir, o.dev.Path+"/"), func(_ string, record []byte) {
		r, _ := parseRecord(record) // it has a key
		if n, _ := ParseName(path.Base(r.file)); slices.Contains(files, currentName(files, n).File) {
			do(r)
		}
	})
}

var errLoggedElsewhere = errors.New("the write-ahead log of another process may yet restore the file")

// checkNotLogged returns an error if another process may have logged one of the object's files and not yet checkpointed it.
// Only that process learns that the writeback has failed, and it then replays its records.
func (o *Object) checkNotLogged(files ...string) error {
	logged := false
	others, err := o.dev.log.HasOtherWriter()
	if err == nil && others {
		err = o.eachLogged(files, func(logRecord) { logged = true })
	}
	switch {
	case logged:
		return errLoggedElsewhere
	case errors.Is(err, host.ErrIO), errors.Is(err, host.ErrCorrupt): // such a log restores nothing
		return nil
	}
	return err
}
