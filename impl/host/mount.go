package host

import (
	"errors"
	"fmt"
	"io/fs"
)

// ErrUnmounted is returned by WhileMounted. It does not match fs.ErrNotExist.
var ErrUnmounted = errors.New("the file system was unmounted, or the file removed")

// Mounted is an optional interface for a File that stays usable after its file system is unmounted lazily.
type Mounted interface {
	// SameMount reports whether name is on the mount through which the file was opened.
	SameMount(name string) (bool, error)
}

// WhileMounted calls do, and fails unless the file name has stayed in place on a mounted file system
// throughout. Without that, do may have taken an absent disk for an empty one. flag is for OpenFile.
func WhileMounted(fsys FS, name string, flag int, do func() error) error {
	same := false
	f, err := fsys.OpenFile(name, flag, 0o600)
	if err == nil {
		defer f.Close() // nothing was written
		if err := do(); err != nil {
			return err
		}
		same, err = f.Is(name)
	}
	if m, ok := f.(Mounted); ok && same {
		same, err = m.SameMount(name)
	}
	if errors.Is(err, fs.ErrNotExist) || err == nil && !same {
		return fmt.Errorf("%s: %w", name, ErrUnmounted)
	}
	return err
}
