//go:build linux && !portable

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"apus/impl/daemon"
	"apus/impl/group"
)

// daemonOptions are the flags of a daemon. The first three may also be given as positional
// arguments.
type daemonOptions struct {
	verbose, once, testConfig bool
	scope                     *scopeOptions
}

func daemonCommand(kind daemon.Kind) *cobra.Command {
	var o daemonOptions
	long := "Run the " + strings.ReplaceAll(string(kind), "-", " ") + ". SIGTERM or SIGINT shuts it down gracefully."
	if kind.IsServer() {
		long += "\nSIGHUP stops it once the requests in progress have finished. SIGUSR1 reloads the binary\n" +
			"and the configuration without refusing or dropping connections."
	}
	conf := "/etc/swift/" + string(kind.Home()) + ".conf"
	cmd := &cobra.Command{
		Use:     string(kind) + " CONF [once] [verbose] [test_config]",
		Short:   "Run the " + strings.ReplaceAll(string(kind), "-", " "),
		Long:    long,
		Example: fmt.Sprintf("  apus %s %s\n  apus %s %s --test-config", kind, conf, kind, conf),
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usageError{fmt.Errorf("%s needs the path of its configuration file, for example %s", kind, conf)}
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.parseKeywords(args[1:]); err != nil {
				return err
			}
			for _, name := range o.scope.ignored(o.once) {
				cmd.PrintErrf("%s: ignoring %s, which requires --once; every pass will process everything\n", kind, name)
			}
			return runDaemon(cmd.Context(), kind, args[0], o)
		},
	}
	cmd.Flags().BoolVarP(&o.verbose, "verbose", "v", false, "also log to standard error, including debug messages")
	cmd.Flags().BoolVarP(&o.once, "once", "o", false, "run a single pass and exit (background daemons only)")
	cmd.Flags().BoolVarP(&o.testConfig, "test-config", "t", false, "check the configuration and exit")
	o.scope = addScopeFlags(cmd.Flags(), kind)
	return cmd
}

func (o *daemonOptions) parseKeywords(args []string) error {
	for _, word := range args {
		switch word {
		case "once":
			o.once = true
		case "verbose":
			o.verbose = true
		case "test_config":
			o.testConfig = true
		default:
			return usageError{fmt.Errorf("unknown argument %q: expected once, verbose or test_config", word)}
		}
	}
	return nil
}

func runDaemon(ctx context.Context, kind daemon.Kind, conf string, o daemonOptions) error {
	conf, err := filepath.Abs(conf)
	if err != nil {
		return err
	}
	build := func(g *group.Group) error {
		g.Shared.Options = o.scope.options(o.once)
		return addDaemon(g, kind, conf)
	}
	switch {
	case o.testConfig:
		return testConfig(ctx, build)
	case o.once:
		return runOnce(ctx, o.verbose, build)
	case kind.IsServer():
		return serve(ctx, o.verbose, build)
	}
	return run(ctx, nil, o.verbose, build)
}

// addDaemon adds a daemon that was invoked directly. It runs even without a section.
func addDaemon(g *group.Group, kind daemon.Kind, conf string) error {
	d, err := g.Add(g.Host(hostName(), ""), kind, conf)
	if err == nil && d.LacksSection() {
		d.Log().Warn("the configuration has no section ["+string(kind)+"]; the daemon runs anyway, whereas Swift's would exit", "conf", conf)
	}
	return err
}

// hostName returns the machine's host name, for logs and headers.
func hostName() string {
	name, err := os.Hostname()
	if err != nil {
		return "localhost"
	}
	return name
}
