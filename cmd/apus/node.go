//go:build linux && !portable

package main

import (
	"cmp"
	"errors"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"apus/impl/cluster/agent"
	"apus/impl/group"
)

func nodeCommand() *cobra.Command {
	var o daemonOptions
	var follows bool
	cmd := &cobra.Command{
		Use:   "node [DIR…]",
		Short: "Run all daemons configured in a directory in one process",
		Long: "Run every daemon that is configured in DIR (default /etc/swift) in one process: the\n" +
			"account, container, object and proxy servers, each background daemon that has a section in\n" +
			"their files, and the daemons of object-expirer.conf and container-reconciler.conf. The\n" +
			"updaters run even without a section. Files are found as by swift-init, which includes\n" +
			"object-server/1.conf and object-server.conf.d. Anything that is skipped is logged.\n\n" +
			"Each additional DIR is another node, with its own addresses, in the same process.\n" +
			"SIGTERM, SIGHUP and SIGUSR1 act on all daemons as they do on a single server. If one\n" +
			"daemon fails, the others stop too.",
		Example: "  apus node\n  apus node /etc/swift/node1 /etc/swift/node2",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				args = []string{"/etc/swift"}
			}
			build := func(g *group.Group) error { return addNodes(g, args) }
			if follows && !o.testConfig {
				dir, err := filepath.Abs(args[0])
				if err != nil || len(args) > 1 {
					return usageError{cmp.Or(err, errors.New("--follow takes one directory"))}
				}
				build = func(g *group.Group) error { return g.Follow(cmd.Context(), g.Host(hostName(), ""), agent.Dir(dir)) }
			}
			if o.testConfig {
				return testConfig(cmd.Context(), build)
			}
			return serve(cmd.Context(), o.verbose, build)
		},
	}
	cmd.Flags().BoolVarP(&o.verbose, "verbose", "v", false, "also log to standard error, including debug messages")
	cmd.Flags().BoolVarP(&o.testConfig, "test-config", "t", false, "check the configuration and exit")
	cmd.Flags().BoolVar(&follows, "follow", false, "in a managed cluster: wait for the agent's files, and reload when they change")
	return cmd
}

func addNodes(g *group.Group, dirs []string) error {
	for i, tag := range logTags(dirs) {
		dir, err := filepath.Abs(dirs[i])
		if err != nil {
			return err
		}
		if err := g.AddNode(g.Host(hostName(), tag), dir); err != nil {
			return err
		}
	}
	return nil
}

// logTags returns a tag for each directory, to distinguish nodes in logs, since all have the
// same host name. It uses the base names if they are unique.
func logTags(dirs []string) []string {
	if len(dirs) == 1 {
		return []string{""}
	}
	var short []string
	for _, dir := range dirs {
		short = append(short, filepath.Base(dir))
	}
	if len(slices.Compact(slices.Sorted(slices.Values(short)))) < len(dirs) {
		return dirs
	}
	return short
}
