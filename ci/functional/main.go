// Command functional runs OpenStack Swift's functional tests from a Swift checkout against a
// running cluster. They are an independent check, written for another implementation.
//
//	make functional UPSTREAM=~/src/swift
//
// The checkout is never modified. The tests get the cluster's auth URL and the six users of
// "apus aio" from a test.conf in a temporary directory. pytest runs them, and a plugin reports
// the results, one line per test.
//
// With --keystone it instead starts Debian's Keystone and a cluster that uses it, and creates the
// users there.
//
// The last line is a summary: "847 passed, 0 failed, 17 skipped". The exit code is 1 if a test
// failed or none ran, and 2 if the tests cannot be run. Tests that expect a feature that apus
// implements to be rejected, or a bug of Swift, are listed and counted separately.
package main

import (
	"bufio"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
)

//go:embed plugin.py
var plugin string

//go:embed anycrc.py
var anycrc string

type options struct {
	upstream, auth, suite, python, junit string
	keystone, aioOptions                 string
	limit                                time.Duration
	verbose                              bool
	tests                                []string
}

// suites returns the pytest arguments that select each suite.
func suites() map[string][]string {
	return map[string][]string{
		"core":       {"test/functional", "--ignore=test/functional/s3api"},
		"functional": {"test/functional"},
		"s3":         {"test/functional/s3api"},
		"boto3":      {"test/s3api"},
	}
}

// errFailed means that the tests ran and not all of them passed.
var errFailed = errors.New("tests failed")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	err := command().ExecuteContext(ctx)
	switch {
	case err == nil:
	case errors.Is(err, errFailed):
		os.Exit(1)
	default:
		fmt.Fprintln(os.Stderr, "functional:", err)
		os.Exit(2)
	}
}

func command() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use: "functional --upstream DIR --auth URL [TEST…]", Short: "Run OpenStack Swift's functional tests against a cluster",
		Example: "  functional --upstream ~/src/swift --auth http://127.0.0.1:8080/auth/v1.0\n" +
			"  functional --upstream ~/src/swift --auth URL test/functional/test_slo.py::TestSlo",
		SilenceUsage: true, SilenceErrors: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.tests = args
			return run(cmd.Context(), o)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.upstream, "upstream", "", "checkout of openstack/swift; its test/ is run and its swift/ imported by the tests")
	f.StringVar(&o.auth, "auth", "", "auth URL of the cluster, as apus aio prints it")
	f.StringVar(&o.keystone, "keystone", "", "instead of --auth: path of the apus executable with which to start a cluster that uses Keystone")
	f.StringVar(&o.aioOptions, "aio-options", "", "with --keystone: further flags for apus aio")
	f.StringVar(&o.suite, "suite", "core", "tests to run: core (all but the S3 API), functional, s3, boto3")
	f.StringVar(&o.python, "python", "/usr/bin/python3", "Python interpreter that has pytest and the tests' dependencies")
	f.StringVar(&o.junit, "junit", "", "write a JUnit report to this file")
	f.DurationVar(&o.limit, "limit", 5*time.Minute, "timeout for each test")
	f.BoolVarP(&o.verbose, "verbose", "v", false, "show pytest's own output")
	return cmd
}

func run(ctx context.Context, o options) error {
	if o.upstream == "" {
		return errors.New("--upstream is required: pass a checkout of openstack/swift, as in make functional UPSTREAM=~/src/swift")
	}
	if _, err := os.Stat(filepath.Join(o.upstream, "test", "functional", "tests.py")); err != nil {
		return fmt.Errorf("--upstream %s is not a checkout of openstack/swift: %w", o.upstream, err)
	}
	selected, ok := suites()[o.suite]
	if !ok {
		return fmt.Errorf("--suite %s: must be core, functional, s3 or boto3", o.suite)
	}
	if len(o.tests) > 0 {
		selected = o.tests
	}
	dir, err := os.MkdirTemp("", "functional-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	conf, stop := "", func() {}
	if o.keystone != "" {
		conf, stop, err = startKeystoneCluster(ctx, o)
	} else {
		conf, err = tempauthConf(ctx, o.auth)
	}
	defer stop()
	if err == nil {
		err = prepare(dir, conf)
	}
	if err != nil {
		return err
	}
	results, err := pytest(ctx, dir, o, selected)
	if err != nil {
		return err
	}
	return report(results)
}

// prepare writes the tests' configuration files.
func prepare(dir, conf string) error {
	for name, content := range map[string]string{
		"test.conf":                      conf,
		"site/apus_functional_plugin.py": plugin,
		"site/fallback/anycrc.py":        anycrc,
		// The swift library looks up its own version.
		"site/swift.egg-info/PKG-INFO": "Metadata-Version: 1.1\nName: swift\nVersion: 99.0.0\n",
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// result is the outcome of one test.
type result struct{ outcome, id, reason string }

// pytest runs the tests and reports results as they arrive.
func pytest(ctx context.Context, dir string, o options, selected []string) ([]result, error) {
	args := append([]string{
		"-m", "pytest", "-p", "apus_functional_plugin", "-p", "no:cacheprovider", "-o", "addopts=",
		"-o", "python_files=test*.py", "-q", "--tb=short", "--continue-on-collection-errors",
	}, selected...)
	if o.junit != "" {
		path, err := filepath.Abs(o.junit)
		if err != nil {
			return nil, err
		}
		args = append(args, "--junitxml="+path)
	}
	upstream, err := filepath.Abs(o.upstream)
	if err != nil {
		return nil, err
	}
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	cmd := exec.CommandContext(ctx, o.python, args...)
	cmd.Dir, cmd.Env, cmd.ExtraFiles = upstream, environment(dir, upstream, o.limit), []*os.File{w}
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 10 * time.Second
	var stderr strings.Builder
	cmd.Stderr = &stderr
	if o.verbose {
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("cannot run %s: %w", o.python, err)
	}
	_ = w.Close() // the child has its own copy
	results := readResults(r)
	err = cmd.Wait()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if code := cmd.ProcessState.ExitCode(); code != 0 && code != 1 {
		return nil, fmt.Errorf("pytest: %w\n%s(--verbose shows its output; ci/functional/install installs the dependencies)", err, stderr.String())
	}
	return results, nil
}

// environment returns the tests' environment: that of this process, without variables that
// would affect them. PYTHONPATH is kept, so that it can supply newer libraries than the
// system's.
func environment(dir, upstream string, limit time.Duration) []string {
	env := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "SWIFT_TEST") || strings.HasPrefix(v, "PYTHON")
	})
	paths := append([]string{upstream, filepath.Join(dir, "site")}, filepath.SplitList(os.Getenv("PYTHONPATH"))...)
	return append(env,
		"PYTHONPATH="+strings.Join(paths, string(os.PathListSeparator)), "PYTHONDONTWRITEBYTECODE=1",
		"SWIFT_TEST_CONFIG_FILE="+filepath.Join(dir, "test.conf"), "SWIFT_TEST_IN_PROCESS=0",
		"NO_PROXY=*", "no_proxy=*",
		"APUS_RESULTS_FD=3", fmt.Sprintf("APUS_TEST_LIMIT=%g", limit.Seconds()),
	)
}

// progressEvery is the number of tests between two progress lines.
const progressEvery = 100

// readResults parses the plugin's lines: outcome, ID and reason, separated by tabs.
func readResults(r *os.File) []result {
	var results []result
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		parts := strings.SplitN(lines.Text(), "\t", 3)
		if len(parts) != 3 {
			continue
		}
		r := classify(result{parts[0], parts[1], parts[2]})
		if results = append(results, r); r.outcome == "failed" || r.outcome == differs {
			fmt.Printf("%s %s: %s\n", strings.ToUpper(r.outcome), r.id, r.reason)
		}
		if len(results)%progressEvery == 0 {
			fmt.Fprintf(os.Stderr, "functional: %d tests\n", len(results))
		}
	}
	return results
}

// report prints the failed tests by name and the counts.
func report(results []result) error {
	count := map[string]int{}
	var bad []string
	for _, r := range results {
		count[r.outcome]++
		if r.outcome == "failed" {
			bad = append(bad, r.id)
		}
	}
	slices.Sort(bad)
	for _, id := range bad {
		fmt.Println("failed:", id)
	}
	fmt.Printf("%d passed, %d failed, %d skipped", count["passed"], count["failed"], count["skipped"])
	if n := count[differs]; n > 0 {
		fmt.Printf(", %d differ on purpose", n)
	}
	fmt.Println()
	if len(bad) > 0 || count["passed"] == 0 {
		return errFailed
	}
	return nil
}
