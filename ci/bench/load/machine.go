package load

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// CPUTime returns the user and system time of processes. Each counts once, however often it is
// listed, and one that has exited counts as 0.
func CPUTime(pids ...int) (sum time.Duration) {
	for _, pid := range slices.Compact(slices.Sorted(slices.Values(pids))) {
		var t unix.Timespec
		_ = unix.ClockGettime(int32(^pid<<3|2), &t) // the clock of clock_getcpuclockid(3)
		sum += time.Duration(t.Nano())
	}
	return sum
}

// PeakMemory returns the sum of the peak resident set sizes of running processes in bytes.
func PeakMemory(pids ...int) (sum int64, err error) {
	for _, pid := range pids {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		if err != nil {
			return 0, err
		}
		_, rest, _ := strings.Cut(string(text), "VmHWM:")
		var kilobytes int64
		if _, err := fmt.Sscan(rest, &kilobytes); err != nil {
			return 0, fmt.Errorf("peak memory of process %d: %w", pid, err)
		}
		sum += kilobytes << 10
	}
	return sum, nil
}

// TempDir creates a subdirectory of parent and returns its absolute path. remove deletes it
// and, as root, runs fstrim, so that a thinly provisioned disk gets the space back.
func TempDir(parent, prefix string) (dir string, remove func(), err error) {
	if parent, err = filepath.Abs(parent); err != nil {
		return "", nil, err
	}
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return "", nil, err
	}
	dir, err = os.MkdirTemp(parent, prefix)
	return dir, func() {
		err := os.RemoveAll(dir)
		if os.Getuid() == 0 {
			syscall.Sync()
			trim := exec.Command("fstrim", "--quiet-unsupported", parent)
			trim.Stderr = os.Stderr
			err = errors.Join(err, trim.Run())
		}
		if err != nil {
			fmt.Fprintf(os.Stderr, "%s: freeing the space of %s: %v\n", prefix, dir, err)
		}
	}, err
}
