package load

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"apus/ci/interop/peer"
)

// A Benchmark declares its flags and requirements on r, and returns the function that measures.
type Benchmark func(r *Run) (measure func(context.Context) error)

// Run is one run of a benchmark. It owns the flags, the temporary directory and the cleanup.
type Run struct {
	Flags *pflag.FlagSet
	// Binary is the absolute path of the apus binary to measure. It needs BinaryFlag.
	Binary string
	// Rounds and Length are the number and the duration of the rounds. They need RoundFlags.
	Rounds int
	Length time.Duration
	// Dir is the absolute path of a new directory, which is removed after the run unless Keep is set.
	Dir  string
	Keep bool

	name         string
	requirements []func() error
	cleanups     []func()
	missed       []string
	programs     *peer.Binaries
	logs         map[string]func() string // by file or directory; each returns the lines that may explain a failure
}

// Main runs a benchmark until it ends or a signal arrives, and exits with status 1 if it fails.
// It returns false if it has only printed the help.
func Main(name string, b Benchmark, args []string) bool {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	defer stop()
	err := Execute(ctx, name, b, args)
	if err != nil && !errors.Is(err, pflag.ErrHelp) {
		fmt.Fprintf(os.Stderr, "bench-%s: %v\n", name, err)
		os.Exit(1)
	}
	return err == nil
}

// Execute parses the flags, checks the requirements, runs the benchmark and cleans up. A missed target is an error.
func Execute(ctx context.Context, name string, b Benchmark, args []string) (err error) {
	r := &Run{name: name, logs: map[string]func() string{}}
	r.Flags = pflag.NewFlagSet("go run ./ci/bench "+name, pflag.ContinueOnError)
	parent := r.Flags.String("dir", "out", "directory on the disk to measure; a temporary subdirectory is created and removed")
	measure := b(r)
	if err := r.Flags.Parse(args); err != nil {
		return err
	} else if r.Flags.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q; --help lists the flags", r.Flags.Arg(0))
	}
	for _, check := range r.requirements {
		if err := check(); err != nil {
			return err
		}
	}
	if *parent, err = filepath.Abs(*parent); err != nil {
		return err
	}
	if err := os.MkdirAll(*parent, 0o755); err != nil {
		return err
	}
	if r.Dir, err = os.MkdirTemp(*parent, "bench-"+name); err != nil {
		return err
	}
	defer r.cleanUp()
	if err = measure(ctx); err != nil && ctx.Err() == nil {
		for _, log := range slices.Sorted(maps.Keys(r.logs)) {
			if text := r.logs[log](); text != "" {
				r.Logf("from %s:\n%s", log, text)
			}
		}
	}
	if len(r.missed) > 0 {
		err = errors.Join(err, errors.New("target missed: "+strings.Join(r.missed, "; ")))
	}
	return err
}

// cleanUp calls the deferred functions and removes the directory. As root it then runs fstrim,
// so that a thinly provisioned disk gets the space back.
func (r *Run) cleanUp() {
	for _, do := range slices.Backward(r.cleanups) {
		do()
	}
	if r.Keep {
		return
	}
	err := os.RemoveAll(r.Dir)
	if os.Getuid() == 0 {
		syscall.Sync()
		trim := exec.Command("fstrim", "--quiet-unsupported", filepath.Dir(r.Dir))
		trim.Stderr = os.Stderr
		err = errors.Join(err, trim.Run())
	}
	if err != nil {
		r.Logf("freeing the space of %s: %v", r.Dir, err)
	}
}

// Require adds a check that runs after the flags are parsed, and before anything is created.
func (r *Run) Require(check func() error) { r.requirements = append(r.requirements, check) }

// Defer adds a function that runs when the benchmark ends, before those that were added earlier.
func (r *Run) Defer(do func()) { r.cleanups = append(r.cleanups, do) }

// Logf reports progress on standard error.
func (r *Run) Logf(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "bench-%s: %s\n", r.name, fmt.Sprintf(format, args...))
}

// Target returns Verdict(met). If the named target is not met, the run continues but fails at its end.
func (r *Run) Target(name string, met bool) string {
	if !met {
		r.missed = append(r.missed, name)
	}
	return Verdict(met)
}

// IntFlag declares a flag whose value must be at least minimum.
func (r *Run) IntFlag(p *int, name string, value, minimum int, usage string) {
	r.Flags.IntVar(p, name, value, usage)
	r.Require(func() error { return Unless(*p >= minimum, "--%s %d: must be at least %d", name, *p, minimum) })
}

// DurationFlag declares a flag whose value must be positive.
func (r *Run) DurationFlag(p *time.Duration, name string, value time.Duration, usage string) {
	r.Flags.DurationVar(p, name, value, usage)
	r.Require(func() error { return Unless(*p > 0, "--%s %v: must be positive", name, *p) })
}

// ProgramFlag declares a flag that names an executable file, or is empty. The path is made absolute.
func (r *Run) ProgramFlag(p *string, name, value, usage string) {
	r.Flags.StringVar(p, name, value, usage)
	r.Require(func() (err error) {
		if *p == "" {
			return Unless(value == "", "--%s must not be empty", name)
		}
		if found, err := exec.LookPath(*p); err == nil {
			*p = found // otherwise starting the program reports the error; a run may not need it
		}
		*p, err = filepath.Abs(*p)
		return err
	})
}

// BinaryFlag declares --binary.
func (r *Run) BinaryFlag() {
	r.ProgramFlag(&r.Binary, "binary", "bin/apus", `apus binary to measure; "make build" builds the default`)
}

// RoundFlags declares --rounds and --length with these defaults.
func (r *Run) RoundFlags(rounds int, length time.Duration) {
	r.IntFlag(&r.Rounds, "rounds", rounds, 1, "rounds per row and contender")
	r.DurationFlag(&r.Length, "length", length, "duration of each round")
}

// Unless returns nil if ok is true, and otherwise the formatted error.
func Unless(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// CheckNames returns an error if a value of a flag is not among the known ones.
func CheckNames(flag string, names, known []string) error {
	for _, name := range names {
		if !slices.Contains(known, name) {
			return fmt.Errorf("%s %s: choose from %s", flag, name, strings.Join(known, ", "))
		}
	}
	return nil
}
