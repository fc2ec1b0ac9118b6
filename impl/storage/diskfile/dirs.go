package diskfile

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
)

// makeDir creates dir and any missing parents, but never the device's own directory. An
// existing dir is not an error; made reports whether it was created.
func (d *Device) makeDir(dir string) (made bool, err error) {
	if len(dir) <= len(d.Path) {
		return false, fs.ErrNotExist
	}
	if path.Dir(dir) == d.Path {
		// Top-level directories are created once in a device's life. If one is missing, the
		// device may have been unmounted since it was checked, and writing would fill the
		// parent file system.
		if err := d.m.cfg.Devices.Present(d.fs, d.Name); err != nil {
			return false, fmt.Errorf("%w: %w", errDeviceGone, err)
		}
	}
	made, err = d.mkdir(dir)
	for i := 0; notExist(err) && i < mkdirAttempts; i++ { // another process may be removing empty directories
		if _, err = d.makeDir(path.Dir(dir)); err == nil {
			made, err = d.mkdir(dir)
		}
	}
	return made, err
}

// mkdir creates dir, whose parent must exist.
func (d *Device) mkdir(dir string) (made bool, err error) {
	if err = d.fs.Mkdir(dir, dirPerm); errors.Is(err, fs.ErrExist) {
		return false, nil
	}
	return err == nil, err
}

const mkdirAttempts = 4

// makeDir creates the hash directory. The suffix directory is usually missing if partitions
// hold few objects, and present if they hold many, so makeDir first assumes the same case as
// for the previous object.
func (o *Object) makeDir() (made bool, err error) {
	d := o.dev
	if d.sparse.Load() {
		missed, err := d.makeDir(o.suffixDir())
		if err != nil {
			return false, err
		}
		d.sparse.Store(missed)
	}
	if made, err = d.mkdir(o.Dir); notExist(err) {
		d.sparse.Store(true)
		made, err = d.makeDir(o.Dir)
	}
	return made, err
}

// errDeviceGone is returned when a device is unmounted during a write.
var errDeviceGone = errors.New("the device was unmounted or remounted")

// removeDir removes a directory if it is empty and reports whether it is gone.
func (d *Device) removeDir(dir string) bool {
	err := d.fs.Remove(dir)
	return err == nil || notExist(err)
}

// syncDirs makes durable the entries of dir and those that lead to it from the device's root. It cannot skip
// any: another process may have created a directory for a write that is durable only in its write-ahead log.
func (d *Device) syncDirs(dir string) error {
	return d.commit(func() error {
		for at := dir; len(at) >= len(d.Path); at = path.Dir(at) {
			if err := d.fs.SyncDir(at); err != nil {
				return err
			}
		}
		return nil
	}, func() error { return nil }) // directory entries are lost all at once, and then every sync fails
}

const (
	dirPerm  = 0o755
	filePerm = 0o600
)
