package diskfile

import (
	"errors"
	"fmt"
	"io/fs"

	"apus/impl/host"
	"apus/impl/storage/ballast"
	"apus/impl/swift"
)

// Missing describes why there is no object to read. Errors of kind swift.NotFound wrap it.
type Missing struct {
	// Timestamp of the tombstone or of the expired object; zero when nothing
	// is known.
	Timestamp swift.Timestamp
	// Posted is the timestamp of metadata that is newer than the tombstone, or zero. A PUT with an earlier timestamp would get it.
	Posted swift.Timestamp
	// Expired is set, with Metadata, for an object that is past its
	// X-Delete-At.
	Expired  bool
	Metadata Metadata
	// Quarantined is set if the object was found to be corrupt.
	Quarantined bool
}

// Newest returns the timestamp that a write must exceed to replace all that the device has.
func (m *Missing) Newest() swift.Timestamp {
	if m.Posted.After(m.Timestamp) {
		return m.Posted
	}
	return m.Timestamp
}

func (m *Missing) Error() string {
	switch {
	case m.Quarantined:
		return "was corrupt and has been quarantined"
	case m.Expired:
		return "has expired"
	case m.Timestamp.IsZero():
		return "does not exist"
	}
	return "was deleted at " + m.Timestamp.Internal()
}

// StaleError is wrapped by Commit's errors of kind swift.Conflict: a file on disk is at least
// as new as the write.
type StaleError struct{ Timestamp swift.Timestamp }

func (s *StaleError) Error() string {
	return "conflicts with an existing write at " + s.Timestamp.Internal()
}

// wrapError wraps a file system error. A full or read-only device yields kind swift.NoDevice,
// so that the caller uses another one; other errors say nothing about the next request.
func wrapError(op, name string, err error) error {
	if err == nil {
		return nil
	}
	kind := swift.Other
	switch {
	case errors.Is(err, host.ErrXattrSize):
		err = fmt.Errorf("the device is full, or its extended attributes are too small even for the location of the metadata (use XFS): %w", err)
		kind = swift.NoDevice
	case errors.Is(err, host.ErrNoSpace), errors.Is(err, host.ErrReadOnly), errors.Is(err, host.ErrUnsupported), errors.Is(err, errDeviceGone):
		kind = swift.NoDevice
	}
	return swift.E(op, name, kind, err)
}

// asRefusal makes a lack of space match ballast.ErrFull. It is for the steps of a write that store nothing.
func asRefusal(err error) error {
	if errors.Is(err, host.ErrNoSpace) && !errors.Is(err, ballast.ErrFull) {
		return fmt.Errorf("%w (%w)", ballast.ErrFull, err)
	}
	return err
}

func notExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// unlistable reports whether an error from ReadDir means that the directory itself is corrupt.
func unlistable(err error) bool {
	return errors.Is(err, host.ErrNotDir) || errors.Is(err, host.ErrNoXattr) || errors.Is(err, host.ErrCorrupt)
}
