package diskfile

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"uuid"

	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/rare"
	"apus/impl/storage/devices"
	"apus/impl/storage/label"
)

const quarantineDir = "quarantined"

// Quarantine quarantines the object for a reason that the caller has found, unless the file
// has been replaced.
func (f *File) Quarantine(reason error) error {
	return wrapError("diskfile.Quarantine", f.obj.Dir, f.quarantine(reason))
}

// errTransientRead means that a file stays in place, because it could be read after all.
var errTransientRead = errors.New("the disk failed a read, which succeeded when it was repeated")

// quarantine quarantines the object because its open .data file is corrupt. It returns
// errChanged if the path now refers to another file, which may be intact: a newer one, or the
// same one after a remount of the device.
func (f *File) quarantine(reason error) error {
	o := f.obj
	if label.IsReadError(reason) && label.ReadThrough(f.file) == nil {
		return cmp.Or(o.dev.checkReadError(), errTransientRead)
	}
	defer o.lock()()
	same, err := f.file.Is(path.Join(o.Dir, f.name))
	if notExist(err) || err == nil && !same {
		return errChanged
	}
	var files []string
	if err == nil {
		files, err = o.list()
		files = o.visible(files)
	}
	if err == nil {
		if have := o.classify(files); !have.isLive(f.name) {
			return errChanged
		}
		if errors.Is(reason, errBadBody) {
			err = o.checkNotLogged(f.name)
		}
	}
	if err == nil {
		err = o.moveToQuarantine(reason, files)
	}
	if err != nil && devices.RefusalOf(err) == nil {
		o.dev.m.host.Log.LogAttrs(context.Background(), slog.LevelError, "cannot quarantine a corrupt object",
			slog.String("path", o.Dir), slog.Any("reason", reason), slog.Any("error", err))
	}
	return err
}

// errUnlistable is wrapped in the quarantine reason when the hash directory cannot be listed.
var errUnlistable = errors.New("the directory cannot be listed")

// moveToQuarantine moves the hash directory to <device>/quarantined. An unlistable directory
// may be unmovable too, because of bad sectors; its entire suffix is then moved. The caller
// holds the object's lock, which excludes only the writers in this process, so files that
// other processes have written since corrupt was listed are moved back. If corrupt is empty,
// nothing is moved back.
func (o *Object) moveToQuarantine(reason error, corrupt []string) error {
	if label.IsReadError(reason) {
		if err := o.dev.checkReadError(); err != nil {
			return err
		}
	}
	if o.CheckQuarantine != nil {
		if err := o.CheckQuarantine(); err != nil {
			return err
		}
	}
	if errors.Is(reason, host.ErrNotDir) && o.dev.isFile(o.suffixDir()) {
		return o.dev.quarantineSuffixFile(o.Policy, o.suffixDir())
	}
	if err := errors.Join(o.invalidate(), o.recordLoss(corrupt)); err != nil {
		return err
	}
	return o.moveAside(reason, corrupt)
}

// checkReadError returns a refusal if the disk is at fault for a read error, and not only the sectors of one file.
func (d *Device) checkReadError() error {
	m := d.m
	dev := label.Device{FS: d.fs, Dir: d.Path, Data: LabelData(d.fs, m.hasher, false), Hasher: m.hasher}
	return m.readErrors.Check(dev, m.host.Clock.Now())
}

// moveAside is the part of moveToQuarantine that moves the files. The caller has invalidated the suffix.
func (o *Object) moveAside(reason error, corrupt []string) error {
	o.assertLocked()
	if err := o.unlinkElsewhere(corrupt); err != nil {
		return err
	}
	d, dir, moved := o.dev, path.Join(o.dev.Path, quarantineDir, o.Policy.DataDir()), o.Dir
	to, err := d.renameInto(moved, dir)
	if err != nil && errors.Is(reason, errUnlistable) && !errors.Is(reason, host.ErrNotDir) {
		moved, corrupt = o.suffixDir(), nil // putBack applies only to a hash directory
		if err = d.recordUnknownLoss(o.Policy, o.partition()); err == nil {
			to, err = d.renameInto(moved, dir)
		}
	}
	if err != nil {
		return err
	}
	if err := errors.Join(o.putBack(to, corrupt), d.syncDirs(dir)); err != nil {
		return err
	}
	d.m.host.Log.LogAttrs(context.Background(), slog.LevelWarn, "quarantined an object",
		slog.String("path", moved), slog.Any("reason", reason))
	d.m.events.EmitQuarantine(event.Quarantine{Path: moved, Reason: reason.Error()})
	rare.ObjectQuarantined.Hit()
	return nil
}

// putBack moves the files in from that are not listed in discarded back to the object's
// directory. It does nothing if discarded is empty or from is corrupt. If the listing fails for
// another reason, it moves the entire directory back and returns the error.
func (o *Object) putBack(from string, discarded []string) error {
	if len(discarded) == 0 {
		return nil
	}
	entries, err := o.dev.fs.ReadDir(from)
	if unlistable(err) {
		return nil
	}
	if err != nil {
		return errors.Join(err, o.restoreDir(from))
	}
	back := slices.DeleteFunc(fileNames(entries), func(name string) bool {
		_, ok := ParseName(name)
		return !ok || slices.Contains(discarded, name)
	})
	if len(back) == 0 {
		return nil
	}
	rare.QuarantineUndone.Hit()
	if _, err := o.dev.makeDir(o.Dir); err != nil {
		return err
	}
	for _, name := range back {
		if err := o.dev.fs.Rename(path.Join(from, name), path.Join(o.Dir, name)); err != nil {
			return err
		}
	}
	return errors.Join(o.dev.syncDirs(o.Dir), o.invalidate())
}

// restoreDir durably renames from to the object's directory. It fails if a writer has created files there.
func (o *Object) restoreDir(from string) error {
	if _, err := o.dev.makeDir(o.suffixDir()); err != nil { // a rehash may have removed it
		return err
	}
	if err := o.dev.fs.Rename(from, o.Dir); err != nil {
		return err
	}
	return errors.Join(o.dev.syncDirs(o.suffixDir()), o.invalidate())
}

// moveTo durably renames a file or directory into dir, under another name if its own is taken.
// A power cut must not restore data that was reported to other replicas as missing.
func (d *Device) moveTo(from, dir string) error {
	if _, err := d.renameInto(from, dir); err != nil {
		return err
	}
	return d.syncDirs(dir)
}

// renameInto is moveTo without the sync. It returns the new path.
func (d *Device) renameInto(from, dir string) (to string, err error) {
	if err := d.ensureDir(dir); err != nil {
		return "", err
	}
	to = path.Join(dir, path.Base(from))
	if _, err := d.fs.Stat(to); err == nil {
		to += "-" + hexUUID()
	}
	err = d.fs.Rename(from, to)
	if errors.Is(err, host.ErrNotEmpty) || errors.Is(err, fs.ErrExist) {
		to = path.Join(dir, path.Base(from)) + "-" + hexUUID()
		err = d.fs.Rename(from, to)
	}
	return to, err
}

func hexUUID() string {
	id := uuid.New()
	const digits = "0123456789abcdef"
	out := make([]byte, 0, 32)
	for _, b := range id {
		out = append(out, digits[b>>4], digits[b&15])
	}
	return string(out)
}

// ensureDir is makeDir for directories that usually exist.
func (d *Device) ensureDir(dir string) error {
	if _, err := d.fs.Stat(dir); !notExist(err) {
		return err
	}
	_, err := d.makeDir(dir)
	return err
}
