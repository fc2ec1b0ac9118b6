package group

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"apus/impl/config"
	"apus/impl/daemon"
	"apus/impl/host"
)

// NotConfiguredError reports a directory that is missing or configures no server.
type NotConfiguredError struct{ error }

// AddNode adds the daemons that are configured in dir.
func (g *Group) AddNode(h *host.Host, dir string) error {
	before := len(g.Daemons)
	var skipped []string
	for _, server := range daemon.Kinds() {
		if !server.IsServer() {
			continue
		}
		unknown, err := g.addServers(h, dir, server)
		if errors.Is(err, fs.ErrNotExist) {
			return NotConfiguredError{err}
		}
		if err != nil {
			return err
		}
		skipped = append(skipped, unknown...)
	}
	if len(g.Daemons) == before {
		return NotConfiguredError{fmt.Errorf("%s has no server configuration: expected account-server, container-server, object-server or proxy-server, "+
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
func (g *Group) addServers(h *host.Host, dir string, server daemon.Kind) (skipped []string, err error) {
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
		d, err := g.Add(h, server, conf)
		if err != nil {
			return nil, err
		}
		if other := taken[d.Address()]; other != "" && d.Address() != "" {
			g.Daemons = g.Daemons[:len(g.Daemons)-1]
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
			if _, err := g.Add(h, kind, conf); err != nil {
				return nil, err
			}
		}
	}
	return skipped, nil
}

// addStandalone adds the background daemons that have their own configuration files in dir.
func (g *Group) addStandalone(h *host.Host, dir string) error {
	for _, kind := range daemon.OwnFiles() {
		if slices.ContainsFunc(g.Daemons, func(d Member) bool { return d.Kind == kind && d.host == h }) {
			continue // a server's file has a section for it
		}
		files, err := daemon.Files(h.FS, dir, kind)
		if err != nil {
			return err
		}
		for _, conf := range files {
			if _, err := g.Add(h, kind, conf); err != nil {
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
