package main

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"apus/impl/config"
	"apus/impl/daemon"
	"apus/impl/host"
)

func nodeCommand() *cobra.Command {
	var o daemonOptions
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
			build := func(g *group) error { return g.addNodes(args) }
			if o.testConfig {
				return testConfig(cmd.Context(), build)
			}
			return serve(cmd.Context(), o.verbose, build)
		},
	}
	cmd.Flags().BoolVarP(&o.verbose, "verbose", "v", false, "also log to standard error, including debug messages")
	cmd.Flags().BoolVarP(&o.testConfig, "test-config", "t", false, "check the configuration and exit")
	return cmd
}

func (g *group) addNodes(dirs []string) error {
	for i, tag := range logTags(dirs) {
		dir, err := filepath.Abs(dirs[i])
		if err != nil {
			return err
		}
		if err := g.addNode(g.host(hostName(), tag), dir); err != nil {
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

// addNode adds the daemons that are configured in dir.
func (g *group) addNode(h *host.Host, dir string) error {
	before := len(g.daemons)
	var skipped []string
	for _, server := range daemon.Kinds() {
		if !server.IsServer() {
			continue
		}
		unknown, err := g.addServers(h, dir, server)
		if errors.Is(err, fs.ErrNotExist) {
			return usageError{err}
		}
		if err != nil {
			return err
		}
		skipped = append(skipped, unknown...)
	}
	if len(g.daemons) == before {
		return usageError{fmt.Errorf("%s has no server configuration: expected account-server, container-server, object-server or proxy-server, "+
			"each as a file NAME.conf or a directory NAME or NAME.conf.d", dir)}
	}
	if err := g.addStandalone(h, dir); err != nil {
		return err
	}
	if slices.Sort(skipped); len(skipped) > 0 {
		h.Log.Warn("skipping daemons that apus does not implement; they are not Swift's, so start them separately", "daemons", strings.Join(slices.Compact(skipped), " "))
	}
	return nil
}

// addServers adds the servers of one kind that dir configures, and the background daemons in
// their files. It returns the names of configured third-party daemons.
func (g *group) addServers(h *host.Host, dir string, server daemon.Kind) (skipped []string, err error) {
	confs, err := daemon.Files(h.FS, dir, server)
	if err != nil {
		return nil, err
	}
	guests, err := daemon.Guests(h.FS, dir, server)
	if err != nil {
		return nil, err
	}
	for _, conf := range guests {
		h.Log.Info("not starting a server from a file that configures something else", "server", string(server), "conf", conf)
	}
	files := map[string]*config.File{}
	taken := map[string]string{} // configuration file by listen address
	var kept []string
	for _, conf := range confs {
		if files[conf], err = config.Load(h.FS, conf); err != nil {
			return nil, err
		}
		skipped = append(skipped, daemon.ThirdParty(files[conf])...)
		d, err := g.add(h, server, conf)
		if err != nil {
			return nil, err
		}
		if other := taken[d.Address()]; other != "" && d.Address() != "" {
			g.daemons = g.daemons[:len(g.daemons)-1]
			h.Log.Warn("skipping server: another server has the same address", "conf", conf, "addr", d.Address(), "other", other)
			continue
		}
		taken[d.Address()] = conf
		kept = append(kept, conf)
	}
	for _, kind := range daemon.Kinds() {
		if kind.IsServer() || kind.Home() != server {
			continue
		}
		for _, conf := range configsFor(kept, files, kind) {
			if _, err := g.add(h, kind, conf); err != nil {
				return nil, err
			}
		}
	}
	return skipped, nil
}

// addStandalone adds the background daemons that have their own configuration files in dir.
func (g *group) addStandalone(h *host.Host, dir string) error {
	for _, kind := range daemon.OwnFiles() {
		if slices.ContainsFunc(g.daemons, func(d member) bool { return d.kind == kind && d.host == h }) {
			continue // a server's file has a section for it
		}
		files, err := daemon.Files(h.FS, dir, kind)
		if err != nil {
			return err
		}
		for _, conf := range files {
			if _, err := g.add(h, kind, conf); err != nil {
				return err
			}
		}
	}
	return nil
}

// configsFor returns the files with which a background daemon runs: those that have a section
// for it, or the first file if none does and the daemon needs no section.
func configsFor(confs []string, files map[string]*config.File, kind daemon.Kind) []string {
	var with []string
	for _, conf := range confs {
		if files[conf].Has(string(kind)) {
			with = append(with, conf)
		}
	}
	if len(with) == 0 && len(confs) > 0 && !kind.NeedsSection() {
		return confs[:1]
	}
	return with
}
