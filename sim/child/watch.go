// Package child supervises the processes in which simulations run. It limits their running
// time and how much of their output is kept.
package child

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

const (
	pollInterval = time.Second      // between checks of a process that may hang
	dumpTimeout  = 10 * time.Second // time allowed for printing a goroutine dump
)

// Attributes returns process attributes that let [Watch] kill a process together with its
// descendants. The process does not receive interrupts from the terminal, and is killed when
// this process exits.
func Attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// Watch waits until exited is closed. It kills the process earlier if ctx is done or if the
// process has run for longer than limit (0 means no limit), and reports whether the limit was
// exceeded. In that case it first requests a goroutine dump. Time spent waiting for a CPU is
// not counted, so a busy machine causes no timeouts.
func Watch(ctx context.Context, process *os.Process, limit time.Duration, exited <-chan struct{}) (hung bool) {
	begun := time.Now()
	poll := time.NewTicker(min(pollInterval, max(limit, time.Millisecond)))
	defer poll.Stop()
	for limit <= 0 || ActiveTime(time.Since(begun), process.Pid) < limit {
		select {
		case <-exited:
			return false
		case <-ctx.Done():
			Kill(process)
			return false
		case <-poll.C:
		}
	}
	_ = process.Signal(syscall.SIGQUIT) // fails only if the process has exited
	select {
	case <-exited:
	case <-ctx.Done():
	case <-time.After(dumpTimeout):
	}
	Kill(process)
	return true
}

// Kill kills a process that was started with [Attributes], and its descendants.
func Kill(process *os.Process) {
	_ = syscall.Kill(-process.Pid, syscall.SIGKILL) // fails only if all have exited
}

// ActiveTime returns the elapsed time since a process started, minus the time it waited for a
// CPU. Several threads may wait at once, so the result is never less than their total run
// time. Both values come from schedstat (Documentation/scheduler/sched-stats.rst), in
// nanoseconds. If the kernel does not provide them, all of the elapsed time counts.
func ActiveTime(since time.Duration, pid int) time.Duration {
	stats, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid)) // the pattern is valid
	var ran, waited time.Duration
	for _, name := range stats {
		text, err := os.ReadFile(name)
		if err != nil {
			continue // the thread has exited
		}
		var r, w int64
		if _, err := fmt.Sscan(string(text), &r, &w); err == nil {
			ran, waited = ran+time.Duration(r), waited+time.Duration(w)
		}
	}
	return max(ran, since-waited)
}
