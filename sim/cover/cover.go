// Package cover measures which basic blocks of the implementation a simulation executes. It
// compiles a simulator with Go's coverage instrumentation, reads the counters that each worker
// process writes when it exits, and reports the code that no run reached.
package cover

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"apus/sim/engine/overlay"
)

const (
	module    = "apus/"
	measured  = module + "impl/"
	simulator = "./cmd/apus-sim"
)

// ErrUnavailable means that the source tree or a suitable Go toolchain is missing.
var ErrUnavailable = errors.New("cannot measure code coverage")

// Simulator is an instrumented build of apus-sim.
type Simulator struct {
	Binary   string   // absolute path
	Packages []string // all packages of the implementation, including those that Binary does not link
	Profile  Profile  // the sum of the runs passed to Read

	covdata string // path of the go tool that decodes coverage data
}

// Build compiles the source tree in the current directory, and writes its output to dir.
func Build(ctx context.Context, dir string) (*Simulator, error) {
	if _, err := os.Stat(filepath.Join(simulator, "main.go")); err != nil {
		return nil, fmt.Errorf("%w: the current directory is not the root of the apus source tree", ErrUnavailable)
	}
	if _, err := exec.LookPath("go"); err != nil {
		return nil, fmt.Errorf("%w: the go command is not installed", ErrUnavailable)
	}
	json, err := overlay.WriteInstalled(ctx, filepath.Join(dir, "overlay"), nil)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	s := &Simulator{}
	if s.Binary, err = filepath.Abs(filepath.Join(dir, "apus-sim")); err != nil {
		return nil, err
	}
	// A program writes no coverage data unless its main package is instrumented too.
	if _, err := output(overlay.CompileWith(ctx, json, s.Binary, simulator, "-covermode=set", "-coverpkg="+measured+"...,"+simulator)); err != nil {
		return nil, err
	}
	packages, err := output(exec.CommandContext(ctx, "go", "list", measured+"..."))
	if err != nil {
		return nil, err
	}
	s.Packages = strings.Fields(strings.ReplaceAll(packages, module+"impl", "impl"))
	s.covdata, err = output(exec.CommandContext(ctx, "go", "tool", "-n", "covdata"))
	return s, err
}

// Read adds the run whose coverage data is in dir to the profile, and returns the blocks that
// it covered. It is safe for concurrent use.
func (s *Simulator) Read(ctx context.Context, dir string) ([]string, error) {
	file := filepath.Join(dir, "profile")
	if _, err := output(exec.CommandContext(ctx, s.covdata, "textfmt", "-i", dir, "-o", file)); err != nil {
		return nil, err
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	covered, err := s.Profile.Add(string(text))
	if err == nil && len(covered) == 0 { // every run at least initializes some packages
		err = errors.New("an instrumented worker wrote no coverage data")
	}
	return covered, err
}

// output runs a command and returns its standard output.
func output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}
