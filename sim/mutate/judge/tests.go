package judge

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"
)

// firstTest is the number of the first detector that is a test binary. Seeds have lower
// numbers.
const firstTest = 50000

// writeOverlay writes the JSON file for go test -overlay.
func writeOverlay(name string, replace map[string]string) (string, error) {
	text, err := json.MarshalIndent(map[string]any{"Replace": replace}, "", "\t")
	if err != nil {
		return "", err
	}
	return name, os.WriteFile(name, text, 0o644)
}

// testDetector returns the detector that runs the unit tests of a package.
func (j *Judge) testDetector(path string) (*detector, error) {
	state, err := j.hasher.hashProgram(path + ".test")
	if err != nil {
		return nil, err
	}
	binary := filepath.Join(j.Dir, "tests", strings.ReplaceAll(path, "/", "_"))
	return &detector{
		j: j, name: path, number: firstTest + len(j.tests), state: state,
		extraTime: 30 * time.Second, // wall-clock time, which also passes while the machine is busy
		compile: j.compileOnce("the tests of "+path, func(ctx context.Context) *exec.Cmd {
			return exec.CommandContext(ctx, "go", "test", "-c", "-overlay", j.overlay, "-o", binary, "./"+path)
		}),
		run: func(ctx context.Context, dir string, arguments []string, limit time.Duration, _ int64) (result, error) {
			return j.test(ctx, binary, path, dir, arguments, limit)
		},
	}, nil
}

// test runs a test binary in a sandbox.
func (j *Judge) test(ctx context.Context, binary, path, dir string, arguments []string, limit time.Duration) (result, error) {
	self, err := os.Executable()
	if err != nil {
		return result{}, err
	}
	argv := append([]string{binary, "-test.short", "-test.failfast", "-test.timeout", limit.String()}, arguments...)
	cmd := confined(self, dir, argv...)
	cmd.Dir = filepath.Join(j.Module, path)
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	cmd.WaitDelay = time.Second // for output that its children are still writing
	begun := time.Now()
	if err := cmd.Start(); err != nil {
		return result{}, fmt.Errorf("starting sandboxed tests: %w", err)
	}
	end := func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // fails if all have exited
	defer context.AfterFunc(ctx, end)()
	defer time.AfterFunc(limit+baseLimit, end).Stop()
	err = cmd.Wait()
	end()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) && !errors.Is(err, exec.ErrWaitDelay) {
		return result{}, err
	}
	out := result{CPU: time.Since(begun)} // most tests wait more than they work
	if exit != nil {
		out.Failed = describeFailure(output.String(), exit.String())
	}
	return out, nil
}

// failureLine matches the most informative line of a test binary's output.
var failureLine = regexp.MustCompile(`(?m)^\s*--- FAIL: \S+|^panic: .*|^fatal error: .*`)

// describeFailure returns a one-line reason why a test binary failed.
func describeFailure(output, status string) string {
	if line := failureLine.FindString(output); line != "" {
		return strings.TrimSpace(line)
	}
	output = strings.TrimSpace(output)
	return fmt.Sprintf("%s: %.200s", status, output[strings.LastIndexByte(output, '\n')+1:])
}
