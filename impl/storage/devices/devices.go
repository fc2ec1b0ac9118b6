// Package devices implements Swift's rules for the disks of a node: where they are, which are
// usable, and how much of each must stay free. All servers and daemons use it.
//
// A device is a subdirectory of the directory named by the devices option. With mount_check it
// must be the root of a mounted file system, so that writes to a missing disk do not fill the
// parent file system. A regular file named .ismount marks a device as mounted where the system
// cannot detect mounts, as in some containers.
package devices

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/swift"
)

// Config holds the device options of a node.
type Config struct {
	Root       string // parent of the devices
	MountCheck bool   // refuse devices that are not mounted
	Reserve    Reserve
}

// DefaultConfig returns OpenStack Swift's defaults.
func DefaultConfig() Config {
	return Config{Root: "/srv/node", MountCheck: true, Reserve: Reserve{1, true}}
}

// ReadRoot reads only the devices option, for callers that need nothing else.
func ReadRoot(s *config.Section) string { return s.String("devices", DefaultConfig().Root) }

// ReadConfig reads devices, mount_check and fallocate_reserve.
func ReadConfig(s *config.Section) Config {
	c := DefaultConfig()
	c.Root = ReadRoot(s)
	c.MountCheck = s.Bool("mount_check", c.MountCheck)
	text := strings.TrimSpace(s.String("fallocate_reserve", "1%"))
	r, ok := parseReserve(text)
	if !ok {
		s.Fail("fallocate_reserve", "must be a number of bytes, or a percentage such as 1%")
		return c
	}
	c.Reserve = r
	return c
}

// Reasons why a device cannot be used.
var (
	ErrName       = errors.New("is not a valid device name")
	ErrNotMounted = errors.New("is not mounted")
)

// Refusal is the error of host.Host.Admit: why a mounted device is out of service, and what the
// operator can do about it.
type Refusal struct {
	Dir    string `json:"path"`
	Cause  string `json:"cause"` // a word for programs
	Reason string `json:"reason"`
	Remedy string `json:"remedy"`
}

// Error implements error.
func (r *Refusal) Error() string { return r.Dir + " is out of service: " + r.Reason + ". " + r.Remedy }

// RefusalOf returns the Refusal that err wraps, or nil.
func RefusalOf(err error) *Refusal {
	r, _ := errors.AsType[*Refusal](err)
	return r
}

// IsAbsent reports whether an error from Check means that the device is missing, unmounted or out
// of service. Servers need not log it: every request for the device appears in the access log with
// status 507, and replicators warn once per pass.
func IsAbsent(err error) bool {
	return errors.Is(err, ErrNotMounted) || RefusalOf(err) != nil || errors.Is(err, fs.ErrNotExist)
}

// Check returns nil if the device is currently usable: it is present, and the host admits it.
func (c Config) Check(h *host.Host, name string) error {
	if err := c.Present(h.FS, name); err != nil || h.Admit == nil {
		return err
	}
	return h.Admit(c.Dir(name))
}

// Dir returns the directory of a device. Unlike path.Join, it allocates once.
func (c Config) Dir(name string) string { return path.Clean(cmp.Or(c.Root, ".") + "/" + name) }

// Present returns nil if the device exists and, with mount_check, is mounted.
func (c Config) Present(fsys host.FS, name string) error {
	if !validName(name) {
		return fmt.Errorf("%q %w", name, ErrName)
	}
	dir := c.Dir(name)
	if c.MountCheck {
		mounted, err := Mounted(fsys, dir)
		if err == nil && !mounted {
			err = ErrNotMounted
		}
		return err
	}
	info, err := fsys.Stat(dir)
	if err == nil && !info.IsDir() {
		err = host.ErrNotDir
	}
	return err
}

// validName reports whether Swift accepts name for a device: it must need no URL escaping.
func validName(name string) bool {
	return name != "" && name != "." && name != ".." && swift.Quote(name, "") == name
}

// Usable returns the names of the currently usable devices, sorted.
func (c Config) Usable(h *host.Host) ([]string, error) {
	return c.usable(h, func(string, error) {})
}

// UsableOrWarn is like Usable, but logs a warning for each device that it skips.
func (c Config) UsableOrWarn(h *host.Host) ([]string, error) {
	return c.usable(h, func(name string, err error) {
		h.Log.Warn("Device cannot be used", "device", name, "error", err.Error())
	})
}

func (c Config) usable(h *host.Host, skipped func(name string, err error)) ([]string, error) {
	entries, err := h.FS.ReadDir(c.Root)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if err := c.Check(h, e.Name()); err != nil {
			skipped(e.Name(), err)
			continue
		}
		names = append(names, e.Name())
	}
	return names, nil
}

// Mounted reports whether dir is a mount point or contains an .ismount file.
func Mounted(fsys host.FS, dir string) (bool, error) {
	mounted, err := fsys.IsMount(dir)
	if err != nil || mounted {
		return mounted, err
	}
	info, err := fsys.Stat(path.Join(dir, ".ismount"))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, host.ErrNotDir) {
		return false, nil
	}
	return err == nil && info.Mode().IsRegular(), err
}

// Reserve is the space that must stay free on a device.
type Reserve struct {
	Value   float64 // bytes, or percent of the device's size
	Percent bool
}

func parseReserve(text string) (Reserve, bool) {
	number, percent := strings.CutSuffix(text, "%")
	v, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	return Reserve{v, percent}, err == nil && v >= 0 && (!percent || v <= 100)
}

// Bytes returns the size of the reserve on a device.
func (r Reserve) Bytes(st host.StatFS) int64 {
	if r.Percent {
		return int64(r.Value / 100 * float64(st.Total))
	}
	return int64(min(r.Value, float64(st.Total)))
}

// Left reports whether the reserve would still be free after writing size more bytes. With
// size 0 it checks the current state, and exactly the reserve is enough. A write must leave
// more than the reserve, as in Swift.
func (r Reserve) Left(st host.StatFS, size int64) bool {
	free := float64(st.Avail) - float64(size)
	if r.Percent {
		free = free / float64(max(st.Total, 1)) * 100
	}
	if size > 0 && r.Value > 0 {
		return free > r.Value
	}
	return free >= r.Value
}
