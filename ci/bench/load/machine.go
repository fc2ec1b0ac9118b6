package load

import (
	"fmt"
	"os"
	"slices"
	"strings"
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
func PeakMemory(pids ...int) (int64, error) { return memory("VmHWM:", pids) }

// ResidentMemory returns the sum of the resident set sizes of running processes in bytes.
func ResidentMemory(pids ...int) (int64, error) { return memory("VmRSS:", pids) }

func memory(field string, pids []int) (sum int64, err error) {
	for _, pid := range pids {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		if err != nil {
			return 0, err
		}
		_, rest, _ := strings.Cut(string(text), field)
		var kilobytes int64
		if _, err := fmt.Sscan(rest, &kilobytes); err != nil {
			return 0, fmt.Errorf("memory of process %d: %w", pid, err)
		}
		sum += kilobytes << 10
	}
	return sum, nil
}
