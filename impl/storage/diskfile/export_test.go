package diskfile

import (
	"apus/impl/host"
	"apus/impl/policy"
)

// WriteXattrs stores metadata as a Writer does, for a body of size bytes.
func WriteXattrs(f host.File, m Metadata, size int64) error {
	_, err := writeMetadata(f, m, size, 0)
	return err
}

// MaxFailedDirs exports maxFailedDirs for tests.
const MaxFailedDirs = maxFailedDirs

// FailedWrites returns the number of hidden files of failed writes on the device.
func (d *Device) FailedWrites() (n int) {
	d.names.mu.Lock()
	defer d.names.mu.Unlock()
	for _, files := range d.names.mu.hidden {
		n += len(filterFailed(files))
	}
	return n
}

// MakeLogDir creates the directory of the write-ahead log, as the log does.
func (d *Device) MakeLogDir() error { return (*logDevice)(d).MakeLogDir() }

// RecordUnknownLoss exports recordUnknownLoss for tests.
func (d *Device) RecordUnknownLoss(p *policy.Policy, partition uint32) error {
	return d.recordUnknownLoss(p, partition)
}
