package diskfile

import (
	"errors"
	"fmt"
	"path"
	"time"

	"apus/impl/host"
	"apus/impl/policy"
)

// Probe creates, syncs and removes an empty file in the policy's tmp directory, which a cache cannot do
// in place of the disk.
func (d *Device) Probe(p *policy.Policy) error {
	f, name, err := d.createTemp(path.Join(d.Path, p.TmpDir()))
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close(), d.fs.Remove(name))
}

// CheckReadOnlyAge returns an error if the device is read-only and may have been for half of reclaim_age. It has
// then missed tombstones that the other devices will soon reclaim, after which its objects would return if it sent them.
//
// The modification time of the tmp directory tells when the device was last writable. Regular calls keep it recent.
func (d *Device) CheckReadOnlyAge(p *policy.Policy) error {
	info, err := d.fs.Stat(path.Join(d.Path, p.TmpDir()))
	if notExist(err) {
		info, err = d.fs.Stat(path.Join(d.Path, p.DataDir()))
	}
	if err != nil {
		return nil // there are no objects, or listing them reports the error
	}
	age := d.m.host.Clock.Now().Sub(info.ModTime())
	if age < d.m.cfg.ReclaimAge/8 {
		return nil
	}
	if err := d.Probe(p); errors.Is(err, host.ErrReadOnly) && age >= d.m.cfg.ReclaimAge/2 {
		return fmt.Errorf("the device has not been writable since %s and may hold deleted objects; replace it: %w", info.ModTime().UTC().Format(time.RFC3339), err)
	}
	return nil
}
