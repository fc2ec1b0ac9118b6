// Package preflight implements "apus preflight". It reads the configuration of a Swift cluster
// and a sample of the data on its devices, and reports what would change if this machine ran
// apus.
//
// The checks use production code: package daemon builds the real daemons from the
// configuration, and files and databases are read by the code that would serve them. Nothing
// is modified: all access goes through a read-only file system (readonly.go), and databases
// are read without locking.
package preflight

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/pflag"

	"apus/impl/host"
	"apus/impl/tools"
)

const help = `Usage: apus preflight [options] [DIR...]

Reports what would change if apus replaced OpenStack Swift on this machine: unsupported
features, options that behave differently, and what to do about each. DIR contains Swift's
configuration (default /etc/swift). The check writes nothing and does not affect running daemons.

The exit status is 0 if nothing prevents the migration, 1 if there are differences to review,
2 if something is not supported, and 3 if the check could not be run.

Options:
  -h, --help            show this help message and exit
  -n N, --sample=N      number of accounts, containers and objects of each policy to read on
                        each device (default 20; 0 reads none)
  -j, --json            print JSON
`

// Exit codes.
const (
	exitReady       = 0
	exitDifferent   = 1
	exitUnsupported = 2
	exitError       = 3
)

const (
	defaultSample = 20
	maxSample     = 100000
)

// Run runs "apus preflight".
func Run(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	f := pflag.NewFlagSet("preflight", pflag.ContinueOnError)
	sample := f.IntP("sample", "n", defaultSample, "")
	asJSON := f.BoolP("json", "j", false, "")
	err := tools.ParseOptions(f, args)
	if errors.Is(err, pflag.ErrHelp) {
		fmt.Fprint(std.Out, help)
		return exitReady
	}
	if err == nil && (*sample < 0 || *sample > maxSample) {
		err = fmt.Errorf("--sample is %d; it must be from 0 to %d", *sample, maxSample)
	}
	dirs := f.Args()
	if len(dirs) == 0 {
		dirs = []string{"/etc/swift"}
	}
	l := newChecker(h, *sample)
	defer l.close()
	for _, dir := range dirs {
		if err == nil {
			err = l.checkConfigDir(std.Abs(dir))
		}
	}
	if err == nil {
		err = l.checkDevices(ctx)
	}
	if err == nil {
		l.checkKeys()
		l.noteMissingRings()
		err = l.report.print(std.Out, *asJSON)
	}
	if err != nil {
		fmt.Fprintf(std.Err, "apus preflight: %s\n", errorText(err))
		return exitError
	}
	return l.report.exitCode()
}
