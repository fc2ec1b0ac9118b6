// Package orphans implements swift-orphans, which lists, and optionally signals, Swift daemons
// that swift-init does not track.
//
// swift-init tracks the processes whose IDs are in NAME.pid files under its run directory, and
// their descendants.
//
// Unlike Swift's tool, it counts no descendant of a daemon with a PID file as an orphan, and sends
// no signals if a PID file is unreadable.
package orphans

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/host"
	"apus/impl/tools"
	"apus/impl/tools/processes"
)

const help = `Usage: swift-orphans [options]

Lists, and optionally signals, Swift daemons that are not in any of swift-init's .pid
files. Daemons running a single pass ("once") are ignored. Daemons started by systemd
have no .pid files either, so do not use --kill on machines where systemd runs them.

Options:
  -h, --help            show this help message and exit
  -a AGE, --age=AGE     minimum age in hours, or such as 15m or 2h30m (default 24)
  -k SIGNAL, --kill=SIGNAL
                        send this signal, for example TERM or 15
  -w, --wide            do not cut lines at 80 characters
  -r DIR, --run-dir=DIR
                        directory of the .pid files (default /var/run/swift)

Example: swift-orphans -a 2 -k TERM
`

// Run runs swift-orphans. It prints nothing if there are no orphans.
func Run(_ context.Context, h *host.Host, args []string, std tools.Std) int {
	f := pflag.NewFlagSet("swift-orphans", pflag.ContinueOnError)
	age := 24 * time.Hour
	f.FuncP("age", "a", "", func(text string) (err error) {
		age, err = parseAge(text)
		return err
	})
	signal := f.StringP("kill", "k", "", "")
	wide := f.BoolP("wide", "w", false, "")
	dir := f.StringP("run-dir", "r", processes.RunDir, "")
	if code, done := tools.Options(f, args, help, std); done {
		return code
	}
	list, err := find(h.FS, std.Abs(*dir), age)
	if err == nil && len(list) > 0 {
		processes.Print(std.Out, list, *wide)
		if *signal != "" {
			err = send(h.Operator, list, *signal, std.Out)
		}
	}
	if err != nil {
		fmt.Fprintf(std.Err, "swift-orphans: %v\n", err)
		return tools.ExitError
	}
	return tools.ExitOK
}

// parseAge parses a duration, whose default unit is the hour.
func parseAge(text string) (time.Duration, error) {
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		text += "h"
	}
	age, err := time.ParseDuration(text)
	if err != nil {
		return 0, errors.New("use a number of hours, or a duration such as 15m or 2h30m")
	}
	return age, nil
}

// find lists the orphans that have at least the given age.
func find(hfs host.FS, dir string, age time.Duration) ([]processes.Process, error) {
	known, err := pids(hfs, dir)
	if err != nil {
		return nil, err
	}
	all, err := processes.List(hfs)
	if err != nil {
		return nil, err
	}
	parents := map[int]int{}
	for _, p := range all {
		parents[p.PID] = p.Parent
	}
	var orphans []processes.Process
	for _, p := range all {
		words := strings.Fields(p.Command())
		if len(words) == 0 || p.Age < age || slices.ContainsFunc(words, isOnceArg) {
			continue
		}
		if words[0] == processes.Node || words[0] == "orphans" { // swift-init starts neither; the latter is Python's swift-orphans
			continue
		}
		if !isTracked(p.PID, parents, known) {
			orphans = append(orphans, p)
		}
	}
	return orphans, nil
}

func isOnceArg(word string) bool { return word == "once" || word == "--once" || word == "-o" }

// isTracked reports whether the process or one of its ancestors is known.
func isTracked(pid int, parents map[int]int, known map[int]bool) bool {
	for range len(parents) { // bounded: the parents were not read atomically and may form a cycle
		if known[pid] {
			return true
		}
		pid = parents[pid]
	}
	return false
}

// pids returns the process IDs in the .pid files under dir.
func pids(hfs host.FS, dir string) (map[int]bool, error) {
	files, err := processes.Files(hfs, dir)
	if err != nil {
		return nil, err
	}
	known := map[int]bool{}
	for _, f := range files {
		if f.PID == 0 {
			return nil, fmt.Errorf("%s holds %q, which is not a process ID; delete the file if its daemon is not running", f.Name, f.Text)
		}
		known[f.PID] = true
	}
	return known, nil
}

// send signals all listed processes, ignoring those that have already exited.
func send(operator host.Operator, list []processes.Process, name string, out io.Writer) error {
	signal := signalNumber(name)
	if signal == 0 {
		return fmt.Errorf("%q is not a valid signal; use a name or a number, such as TERM or 15", name)
	}
	if operator == nil {
		return errors.New("signals cannot be sent on this machine")
	}
	fmt.Fprintf(out, "Sending processes %s (%d) signal...", name, signal)
	var errs []error
	for _, p := range list {
		if err := operator.Signal(p.PID, signal); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, fmt.Errorf("process %d: %w", p.PID, err))
		}
	}
	if len(errs) > 0 {
		fmt.Fprintln(out)
		return errors.Join(errs...)
	}
	fmt.Fprintln(out, "Done.")
	return nil
}

// signalNumber parses a signal number or name, with or without "SIG". It returns 0 if that is
// invalid.
func signalNumber(name string) int {
	if n, err := strconv.Atoi(name); err == nil {
		return max(n, 0)
	}
	// Numbered from 1, as on Linux on the supported architectures.
	names := strings.Fields("HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT " +
		"CHLD CONT STOP TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS")
	return slices.Index(names, strings.TrimPrefix(strings.ToUpper(name), "SIG")) + 1
}
