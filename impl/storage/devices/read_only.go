package devices

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"sync"
	"time"

	"apus/impl/host"
)

// ErrOutdated means that a device has been read-only for so long that it may hold deleted data.
var ErrOutdated = errors.New("it may hold deleted data and must be replaced")

// ReadOnlyCheck finds devices that have been read-only for half of reclaim_age. They have missed tombstones that
// the other devices will soon reclaim, after which copying anything from them would bring deleted data back.
//
// The modification time of a device's tmp directory tells when it was last writable. Regular checks keep it recent.
type ReadOnlyCheck struct {
	Host       *host.Host
	ReclaimAge time.Duration

	written sync.Map // the last modification time that was seen, by device directory
}

// Check returns ErrOutdated or nil for the mounted device dir. Most calls do not access the disk.
func (c *ReadOnlyCheck) Check(dir string) error {
	now, refresh := c.Host.Clock.Now(), c.ReclaimAge/8
	if at, ok := c.written.Load(dir); ok && now.Sub(at.(time.Time)) < refresh {
		return nil
	}
	info, err := c.Host.FS.Stat(path.Join(dir, tmpDir))
	if errors.Is(err, fs.ErrNotExist) {
		info, err = c.Host.FS.Stat(dir)
	}
	if err != nil {
		return nil // the caller's own operations report the error
	}
	at := info.ModTime()
	if c.written.Store(dir, at); now.Sub(at) < refresh {
		return nil
	}
	if err := touch(c.Host.FS, dir, false); errors.Is(err, host.ErrReadOnly) && now.Sub(at) >= c.ReclaimAge/2 {
		return fmt.Errorf("the device is read-only and was last written at %s, so %w", at.UTC().Format(time.RFC3339), ErrOutdated)
	}
	return nil
}

const tmpDir = "tmp"

// touch creates and removes an empty file in the tmp directory of the device dir.
func touch(fsys host.FS, dir string, sync bool) error {
	if err := fsys.MkdirAll(path.Join(dir, tmpDir), 0o755); err != nil {
		return err
	}
	name := path.Join(dir, tmpDir, "probe-"+rand.Text())
	f, err := fsys.OpenFile(name, host.ReadWrite|host.Create|host.Exclusive, 0o600)
	if err != nil {
		return err
	}
	if sync {
		err = f.Sync()
	}
	return errors.Join(err, f.Close(), fsys.Remove(name))
}
