package load

import (
	"context"
	"os/exec"
	"slices"
	"strings"
	"time"

	"apus/ci/harness"
	"apus/impl/host"
)

// Start starts cmd and appends its output to log. The process and its descendants are killed when the run ends.
func (r *Run) Start(cmd *exec.Cmd, log string) (*harness.Process, error) {
	p, err := harness.StartLogged(cmd, log)
	if err != nil {
		return nil, err
	}
	r.adopt(log, p)
	return p, nil
}

// StartAIO runs "apus aio" on dir with additional flags, and waits until it serves. It is killed when the run ends.
func (r *Run) StartAIO(binary, dir string, flags ...string) (*harness.AIO, error) {
	cmd := exec.Command(binary, append([]string{"aio", dir, "--port", "0", "--json"}, flags...)...)
	aio, err := harness.StartAIO(cmd, time.Minute)
	if err != nil {
		return nil, err
	}
	r.adopt(dir, aio.Process)
	return aio, nil
}

// adopt kills p when the run ends. If the run fails, it shows the problems in the output under the given name.
func (r *Run) adopt(name string, p *harness.Process) {
	r.logs[name] = func() string { return lastProblems(p.Output()) }
	r.Defer(p.Kill) // its data is of no further use
}

// ProcessCPU returns the CPU time that a process and its running descendants have used.
func ProcessCPU(p *harness.Process) time.Duration { return CPUTime(p.PIDs()...) }

// lastProblems returns the last lines of a log that are not at the level INFO.
func lastProblems(log string) string {
	lines := slices.DeleteFunc(slices.Collect(strings.Lines(log)), func(line string) bool { return strings.Contains(line, " INFO ") })
	return strings.Join(lines[max(0, len(lines)-20):], "")
}

// Await repeats try until it succeeds, and returns its last error after the timeout.
// Slow tries get longer pauses, since they burden the servers.
func Await(ctx context.Context, pause, timeout time.Duration, try func() error) error {
	for begun := time.Now(); ; {
		tried := time.Now()
		if err := try(); err == nil || time.Since(begun) > timeout {
			return err
		}
		if err := host.Sleep(ctx, max(pause, time.Since(tried))); err != nil {
			return err
		}
	}
}
