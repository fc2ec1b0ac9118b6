// Package objectrelinker implements swift-object-relinker, the command line of package
// impl/object/relinker.
package objectrelinker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strconv"

	"github.com/spf13/pflag"

	"apus/impl/config"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/object/relinker"
	"apus/impl/storage/devices"
	"apus/impl/telemetry/logs"
	"apus/impl/tools"
)

const help = `Usage: swift-object-relinker [options] relink|cleanup [CONF_FILE]

Performs this node's part of a partition power increase. relink links each object into its
partition at the next power. cleanup removes the links that the ring no longer uses after the
increase or its cancellation. Both can be interrupted and run again. "apus partition-power"
reports when to run them. CONF_FILE is the object server's configuration file. The options
override its [object-relinker] section.

The exit status is 0 on success, 1 after any error, and 2 if no ring calls for the step.

Options:
  -h, --help              show this help message and exit
  --swift-dir=DIR         directory with swift.conf and the rings (default /etc/swift)
  --devices=DIR           directory with the devices (default /srv/node)
  --policy=POLICY         only this policy, by name or index; may be repeated
  --device=NAME           only this device; may be repeated
  -p N, --partition=N     only this partition; may be repeated
  --user=USER             run as this user (default: the owner of the data)
  --skip-mount-check      also use devices that are not mount points
  --files-per-second=N    objects per second for each worker (default 0: no limit)
  --stats-interval=N      seconds between updates of the recon cache (default 300)
  --workers=N|auto        devices to process in parallel (default auto: all)
  --logfile=FILE          log to this file; ignored with CONF_FILE
  --debug                 log debug messages
  --clobber-hardlink-collisions
                          if the two locations hold different objects with one file name, keep
                          the one that the ring uses now instead of reporting an error
`

const name = "swift-object-relinker"

// SwitchUser switches the process to a user or, if that is empty, to the owner of the data in a
// devices directory.
type SwitchUser func(user, devices string) error

// arguments is the command line.
type arguments struct {
	flags                     *pflag.FlagSet
	job                       relinker.Job
	conf, user, logFile       string
	policies, partitions      []string
	debug, skipMount, clobber bool
}

// overrides lists the flags that replace an option of the configuration file.
var overrides = [][2]string{
	{"swift-dir", "swift_dir"}, {"devices", "devices"}, {"files-per-second", "files_per_second"},
	{"stats-interval", "stats_interval"}, {"workers", "workers"},
}

// Command returns swift-object-relinker.
func Command(switchUser SwitchUser) tools.Tool {
	return func(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
		a := newArguments()
		if code, done := tools.Options(a.flags, args, help, std); done {
			return code
		}
		err := a.parse()
		if err == nil {
			err = a.run(ctx, *h, switchUser, std)
		}
		if errors.As(err, new(usageError)) {
			fmt.Fprintf(std.Err, "%s: error: %v\n", name, err)
			return tools.ExitUsage
		}
		if err != nil {
			fmt.Fprintf(std.Err, "%s: %v\n", name, err)
		}
		return relinker.ExitCode(err)
	}
}

// usageError is a mistake on the command line.
type usageError struct{ error }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

func newArguments() *arguments {
	f := pflag.NewFlagSet(name, pflag.ContinueOnError)
	a := &arguments{flags: f}
	for _, o := range overrides {
		f.String(o[0], "", "")
	}
	f.StringArrayVar(&a.policies, "policy", nil, "")
	f.StringArrayVar(&a.job.Devices, "device", nil, "")
	f.StringArrayVarP(&a.partitions, "partition", "p", nil, "")
	f.StringVar(&a.user, "user", "", "")
	f.StringVar(&a.logFile, "logfile", "", "")
	f.BoolVar(&a.debug, "debug", false, "")
	f.BoolVar(&a.skipMount, "skip-mount-check", false, "")
	f.BoolVar(&a.clobber, "clobber-hardlink-collisions", false, "")
	return a
}

func (a *arguments) parse() error {
	a.job.Step, a.conf = relinker.Step(a.flags.Arg(0)), a.flags.Arg(1)
	if a.job.Step != relinker.Relink && a.job.Step != relinker.Cleanup || a.flags.NArg() > 2 {
		return usagef("the arguments are %q; give relink or cleanup, and optionally a configuration file", a.flags.Args())
	}
	for _, text := range a.partitions {
		n, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return usagef("--partition is %q; it must be a partition number", text)
		}
		a.job.Partitions = append(a.job.Partitions, uint32(n))
	}
	return nil
}

// options returns the relinker's section with the flags applied.
func (a *arguments) options(h *host.Host, std tools.Std) (*config.Section, error) {
	file, err := config.Parse("["+relinker.Section+"]\n", "the command line")
	if err != nil {
		return nil, err
	}
	a.apply(file.Section(relinker.Section), std)
	if _, err := relinker.New(h, nil, file.Section(relinker.Section), nil); err != nil { // it only reads the options
		return nil, usageError{err}
	}
	if a.conf != "" {
		if file, err = config.Load(h.FS, std.Abs(a.conf)); err != nil {
			return nil, err
		}
	}
	for _, section := range []string{relinker.Section, "app:object-server"} {
		if file.Has(section) {
			opts := file.Section(section)
			a.apply(opts, std)
			return opts, nil
		}
	}
	return nil, fmt.Errorf("%s has no section [%s]; give the object server's configuration file", a.conf, relinker.Section)
}

func (a *arguments) apply(opts *config.Section, std tools.Std) {
	for _, o := range overrides {
		switch f := a.flags.Lookup(o[0]); {
		case !f.Changed:
		case o[1] == "swift_dir" || o[1] == "devices":
			opts.Set(o[1], std.Abs(f.Value.String()))
		default:
			opts.Set(o[1], f.Value.String())
		}
	}
	if a.skipMount {
		opts.Set("mount_check", "false")
	}
	if a.clobber {
		opts.Set("clobber_hardlink_collisions", "true")
	}
	if a.debug {
		opts.Set("log_level", "DEBUG")
	}
}

func (a *arguments) run(ctx context.Context, h host.Host, switchUser SwitchUser, std tools.Std) error {
	opts, err := a.options(&h, std)
	if err != nil {
		return err
	}
	file, err := config.Load(h.FS, path.Join(opts.SwiftDir(), "swift.conf"))
	if err != nil {
		return err
	}
	sw, err := config.ReadSwift(file)
	if err != nil {
		return err
	}
	if a.job.Policies, err = tools.Policies(sw.Policies, a.policies); err != nil {
		return usageError{err}
	}
	if err := switchUser(a.user, devices.ReadRoot(opts)); err != nil { // before the log file is created
		return err
	}
	if a.conf == "" {
		var console io.Writer = std.Err
		if a.logFile != "" {
			f, err := h.FS.OpenFile(std.Abs(a.logFile), host.ReadWrite|host.Create|host.Append, 0o644)
			if err != nil {
				return err
			}
			defer f.Close() // as with any log, a lost line is not an error
			console = f
		}
		out := &logs.Outputs{Console: console}
		defer out.Close()
		h.Log = out.Logger(relinker.Section)
	}
	h.Log = logs.Configured(h.Log, logs.ReadOptions(opts, "", relinker.Section))
	daemon.Guard(daemon.ObjectServer, sw, opts, &h)
	r, err := relinker.New(&h, sw, opts, nil)
	if err != nil {
		return err
	}
	_, err = r.Run(ctx, a.job)
	return err
}
