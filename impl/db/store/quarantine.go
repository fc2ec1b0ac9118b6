package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"uuid"

	"apus/impl/db/broker"
	"apus/impl/db/voters"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/rare"
	"apus/impl/storage/label"
	"apus/impl/swift"
)

// confirmDamage quarantines the database if read, which has failed with reason, finds damage again
// under .lock. Without that lock, a replicator may have replaced the damaged file since.
func (d *db) confirmDamage(ctx context.Context, reason error, read func(*broker.Tx) error) error {
	return d.withAllLocks(ctx, func() error {
		if err := d.transact(ctx, false, read); err != nil {
			return d.quarantineIfDamaged(err)
		}
		return broker.Unavailable(d.file, errors.New("the database was replaced, or a read failed only once: "+reason.Error()))
	})
}

// quarantine moves the database directory to quarantine and returns an error of kind Corrupt.
// The caller holds d.files and .lock.
func (d *db) quarantine(reason error) error {
	if d.pool.cfg.KeepDamaged {
		return swift.E("broker", d.file, swift.Corrupt, reason)
	}
	if broker.IsUnreadable(reason) {
		if err := d.checkReadError(reason); err != nil {
			return broker.Unavailable(d.file, err)
		}
	}
	fsys, device := d.pool.host.FS, broker.DeviceOf(d.file)
	target := path.Join(device, "quarantined", d.kind.Datadir, path.Base(d.dir))
	if err := fsys.MkdirAll(path.Dir(target), 0o755); err != nil {
		return err
	}
	if err := discardVoter(fsys, device, d.kind.Datadir, d.dir); err != nil {
		return err
	}
	if _, err := fsys.Stat(target); err == nil {
		target += "-" + uuid.New().String()
	}
	err := fsys.Rename(d.dir, target)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	d.forgetEntries()
	if err == nil {
		d.pool.host.Log.Error("Quarantined database", "from", d.dir, "to", target, "reason", reason.Error())
		d.pool.events.EmitQuarantine(event.Quarantine{Path: d.dir, Reason: reason.Error()})
		rare.DatabaseQuarantined.Hit()
	}
	return swift.E("broker.quarantine", d.file, swift.Corrupt, fmt.Errorf("quarantined to %s: %w", target, reason))
}

// checkReadError returns nil if the cause of a read error is in the sectors of the database. The device may instead
// have dropped out briefly, or fail reads of any file.
func (d *db) checkReadError(reason error) error {
	p, isLost := d.pool, d.unreadable()
	dev := label.Device{FS: p.host.FS, Dir: broker.DeviceOf(d.file), Data: LabelData(p.host, p.hasher, d.kind), Hasher: p.hasher}
	if err := p.readErrors.Check(dev, p.host.Clock.Now()); err != nil {
		return err
	}
	if !isLost {
		return errors.New("transient read error: " + reason.Error())
	}
	return nil
}

// unreadable reports whether an existing file of the database cannot be read.
func (d *db) unreadable() bool {
	fsys := d.pool.host.FS
	entries, err := fsys.ReadDir(d.dir)
	if err != nil {
		return false // the device may be offline or unmounted, and back before the rename
	}
	for _, e := range entries {
		if e.IsDir() {
			continue
		}
		f, err := fsys.OpenFile(path.Join(d.dir, e.Name()), host.ReadOnly, 0)
		if err != nil {
			continue // the file or the device is gone
		}
		err = label.ReadThrough(f)
		same, ierr := f.Is(f.Name())
		_ = f.Close() // opened read-only
		if err != nil && same && ierr == nil {
			return true
		}
	}
	return false
}

// discardVoter ends the device's voter membership in the partition that contains dir, which is about to be lost.
func discardVoter(fsys host.FS, device, datadir, dir string) error {
	if datadir != broker.ContainersDir {
		return nil
	}
	below := strings.TrimPrefix(strings.TrimPrefix(dir, path.Join(device, datadir)), "/")
	partition, _, _ := strings.Cut(below, "/")
	return voters.Device{FS: fsys, Path: device}.Discard(partition)
}
