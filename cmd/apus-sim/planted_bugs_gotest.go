package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"apus/sim/engine"
	"apus/sim/engine/overlay"
	"apus/sim/mutant"
	"apus/sim/mutate/argument"
	"apus/sim/scenario/harness"
)

// buildTests compiles the Go tests that must find some of the bugs, with the combined bugs.
func (l *bugSuite) buildTests(ctx context.Context, mutants []mutant.Mutant) (err error) {
	l.testBinaries = map[string]string{}
	for _, m := range mutants {
		if m.Test != "" && l.testBinaries[m.Package] == "" {
			if l.testBinaries[m.Package], err = l.buildTest(ctx, sharedBuild, m.Package, l.combined.Write); err != nil {
				return err
			}
		}
	}
	return nil
}

// buildTest is like build, for the tests of a package.
func (l *bugSuite) buildTest(ctx context.Context, name, pkg string, write func(dir string) (map[string]string, error)) (string, error) {
	json, dir, err := l.writeOverlay(ctx, name, write)
	if err != nil {
		return "", err
	}
	binary := filepath.Join(dir, path.Base(pkg)+".test")
	args := append([]string{"test", "-c", "-vet=off", "-o", binary}, overlay.Flags(json)...)
	cmd := exec.CommandContext(ctx, "go", append(args, "./"+pkg)...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("compiling the tests of %s with the planted bug: %w\n%s", pkg, err, out)
	}
	return binary, nil
}

// searchWithTest is like run, for a bug that a Go test must find.
func (h *bugSearch) searchWithTest(ctx context.Context) (err error) {
	shared := h.l.testBinaries[h.m.Package]
	binary := shared
	number, joined := h.l.combined.Numbers[h.m.Name]
	if !joined {
		h.l.display.show(h.m.Name + ": compiling")
		if binary, err = h.l.buildTest(ctx, h.m.Name, h.m.Package, h.write); err != nil {
			return err
		}
		defer os.Remove(binary)
	}
	for begun := time.Now(); h.l.permits(h.seeds+1, begun); {
		h.seeds++
		h.l.display.show(fmt.Sprintf("%s: %d seeds", h.m.Name, h.seeds))
		r, err := h.runTest(ctx, binary, number)
		if err != nil {
			return err
		}
		if h.shows(r) {
			baseline, err := h.runTest(ctx, shared, 0)
			if err != nil {
				return err
			}
			if baseline.Report != nil && !h.shows(baseline) {
				h.caught = r
				return saveArtifacts(filepath.Join(h.l.dir, h.m.Name), "", r)
			}
		}
		if r.Failed() && h.otherFailure == nil {
			h.otherFailure = r
		}
	}
	return nil
}

// runTest runs the bug's test with the current seed, and with the bug of that number enabled.
func (h *bugSearch) runTest(ctx context.Context, binary string, number uint32) (*engine.Result, error) {
	only := "^" + strings.ReplaceAll(h.m.Test, "/", "$/^") + "$"
	cmd := exec.CommandContext(ctx, binary, "-test.run", only, "-test.timeout", h.l.limit.String(), argument.On(number))
	cmd.Dir = h.m.Package
	cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%d-%[2]d", harness.SeedsVariable, h.l.skipped+h.seeds))
	out, err := cmd.CombinedOutput()
	if ctx.Err() != nil || err != nil && !errors.As(err, new(*exec.ExitError)) {
		return nil, errors.Join(ctx.Err(), err)
	}
	if strings.Contains(string(out), "no tests to run") {
		return nil, fmt.Errorf("%s has no test %s", h.m.Package, h.m.Test)
	}
	r := parseTestOutput(string(out), err != nil)
	r.Scenario, r.Seed = h.m.Test, h.l.skipped+h.seeds
	return r, nil
}

// violationLine matches a violation as [engine.RunTest] prints it.
var violationLine = regexp.MustCompile(`seed \d+ \([^)]+ engine\): ([^:\n]+): (.*)`)

// parseTestOutput converts the output of a Go test to a result. As with a scenario, a run that
// fails without a violation has no report.
func parseTestOutput(out string, failed bool) *engine.Result {
	report := &engine.Report{Artifacts: map[string][]byte{"output.txt": []byte(out)}}
	for _, found := range violationLine.FindAllStringSubmatch(out, -1) {
		report.Violations = append(report.Violations, engine.Violation{Check: found[1], Message: found[2]})
	}
	if failed && len(report.Violations) == 0 {
		return &engine.Result{Error: "the test failed: " + strings.Join(strings.Fields(out), " ")}
	}
	return &engine.Result{Report: report}
}
