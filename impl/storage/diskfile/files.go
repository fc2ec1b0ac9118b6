package diskfile

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"time"

	"apus/impl/host"
	"apus/impl/rare"
)

// list returns the files in the hash directory, or nil if it does not exist.
func (o *Object) list() ([]string, error) {
	entries, err := o.dev.fs.ReadDir(o.Dir)
	if notExist(err) {
		return nil, nil
	}
	return fileNames(entries), err
}

func fileNames(entries []fs.DirEntry) []string {
	names := make([]string, 0, len(entries)+1)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// cleanup removes obsolete and reclaimable files and returns the remaining state. Files that
// cannot be removed are harmless and left for the next call. A failed write makes nothing
// obsolete, even if its file exists. The caller holds the object's lock.
func (o *Object) cleanup(files []string) OnDisk {
	d := o.dev
	visible := o.visible(files)
	have := o.classify(visible)
	gone := have.Obsolete
	for _, f := range files {
		if !slices.Contains(visible, f) && o.obsolete(append(slices.Clip(visible), f), f) {
			n, _ := ParseName(f) // obsolete files have valid names
			gone = append(gone, n)
		}
	}
	awaitsReplay := d.log.ReplayPending() // the log may hold the .data file or the commit that these files wait for
	for _, n := range have.Reclaimable {
		if !awaitsReplay && d.isPastReclaimAge(n.Timestamp) && !o.mayBeNeeded(n) {
			gone = append(gone, n)
			have.dropFragment(n)
		}
	}
	if have.checkSpares(gone) != nil {
		return have
	}
	left := len(files)
	for _, n := range gone {
		if o.removeFile(n.File) {
			left--
		}
	}
	if have.Tombstone != nil && o.release(have.Tombstone, len(files)-left == len(gone)) {
		rare.TombstoneReclaimed.Hit()
		removed := o.removeFile(have.Tombstone.File)
		if removed {
			left--
		}
		if removed || d.expired(have.Tombstone.Timestamp) { // the next rehash retries one that is packed
			have.Tombstone = nil
		}
	}
	if left == 0 {
		d.removeDir(o.Dir)
	}
	return have
}

// release removes what a tombstone still hides, and reports whether its file may then be removed.
func (o *Object) release(tombstone *Name, obsoleteFilesGone bool) bool {
	switch {
	case !o.dev.expired(tombstone.Timestamp) && !o.isPacked(tombstone):
		return false
	case !o.clearOtherPowers(tombstone):
		return false
	case o.guardsLog(tombstone):
		return false
	case !obsoleteFilesGone || o.dev.fs.SyncDir(o.Dir) != nil: // a power cut would restore even those that an earlier call has removed
		return false
	}
	return o.dropLoss(tombstone)
}

// inCommitWindow reports whether n is an unconfirmed fragment that was written so recently
// that it may still be confirmed, regardless of its timestamp. One whose age is unknown counts as recent.
func (o *Object) inCommitWindow(n Name) bool { return o.unconfirmedWithin(n, o.dev.m.cfg.CommitWindow) }

// mayBeNeeded reports whether n is an unconfirmed fragment that must outlast its timestamp's reclaim age. A strong policy
// decodes a half-committed write from such fragments, and an import dates its writes years back.
func (o *Object) mayBeNeeded(n Name) bool {
	if o.Policy.Strong {
		return o.unconfirmedWithin(n, max(o.dev.m.cfg.ReclaimAge, o.dev.m.cfg.CommitWindow))
	}
	return o.inCommitWindow(n)
}

func (o *Object) unconfirmedWithin(n Name, age time.Duration) bool {
	if !n.EC || n.Durable {
		return false
	}
	info, err := o.dev.fs.Stat(path.Join(o.Dir, n.File))
	if err != nil {
		return !notExist(err)
	}
	return !o.dev.m.host.ConfirmsAge(info.ModTime(), age)
}

// removeFile removes an obsolete file and reports whether it is gone. A failure is harmless;
// the next cleanup retries.
func (o *Object) removeFile(file string) bool {
	err := o.dev.fs.Remove(path.Join(o.Dir, file))
	if err == nil || notExist(err) {
		o.dev.names.removed(o.Dir, file)
		return true
	}
	o.dev.m.host.Log.LogAttrs(context.Background(), slog.LevelWarn, "cannot remove an obsolete file",
		slog.String("path", path.Join(o.Dir, file)), slog.Any("error", err))
	return false
}

// syncAndCleanup is cleanup for callers that do not know whether the files in the directory
// are durable, since another process or rsync may have written the superseding one. If a sync fails,
// nothing is removed.
func (o *Object) syncAndCleanup(files []string) (OnDisk, error) {
	o.assertLocked()
	if have := o.classify(o.visible(files)); len(have.Obsolete) > 0 {
		if err := o.syncCurrent(&have); err != nil {
			return have, err
		}
	}
	return o.cleanup(files), nil
}

// syncCurrent makes the files durable that supersede the obsolete ones.
func (o *Object) syncCurrent(have *OnDisk) error {
	if _, failed := o.dev.failedBodies.Load(o.Dir); failed {
		return host.ErrIO // until auditFailedBody has read them
	}
	for _, n := range [...]*Name{have.Data, have.Tombstone, have.Meta, have.ContentType} {
		if n == nil {
			continue
		}
		if err := o.syncFile(n.File); err != nil && !notExist(err) {
			if errors.Is(err, host.ErrIO) {
				o.dev.failedBodies.Store(o.Dir, true)
			}
			return err
		}
	}
	return o.dev.syncDirs(o.Dir)
}
