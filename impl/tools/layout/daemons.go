package layout

import (
	"path"
	"slices"
	"strings"

	"apus/impl/config/defaults"
	"apus/impl/host"
	"apus/impl/swift/daemons"
)

// backgroundDaemons returns the daemons that have a section in a storage server's file.
func backgroundDaemons(server string) []string {
	names := daemons.Names(func(d daemons.Daemon) bool { return d.IsBackground() && d.Home == server+"-server" })
	// Generated files have the auditor's section before the updater's.
	if u, a := slices.Index(names, server+"-updater"), slices.Index(names, server+"-auditor"); 0 <= u && u < a {
		names[u], names[a] = names[a], names[u]
	}
	return names
}

// The daemons of which a cluster needs only one. The reconciler has its own file.
const (
	expirer    = "object-expirer"
	reconciler = "container-reconciler"
)

// DaemonSections returns the sections of a node's background daemons for a server's file,
// except those named in has.
func (c *Cluster) DaemonSections(n Node, server string, has []string) string {
	var b iniBuilder
	for _, name := range backgroundDaemons(server) {
		updater := strings.HasSuffix(name, "-updater")
		if slices.Contains(has, name) || name == expirer && !n.Singletons || c.Daemons == nil && !updater {
			continue
		}
		b.section(name)
		if updater {
			b.lines(c.Updater)
		}
		if name == "object-updater" {
			b.lines(c.ObjectUpdater)
		}
		b.lines(c.Daemons[name])
	}
	if b.Len() == 0 {
		return ""
	}
	return "\n" + b.String()
}

// internalPipeline writes the pipeline of the internal client, with a local cache and the
// extra filters. The reconciler has no extra filters, because it must move symlinks without
// following them.
func internalPipeline(b *iniBuilder, extra ...filter) {
	pipeline := "pipeline = catch_errors proxy-logging cache "
	for _, f := range extra {
		pipeline += f.name + " "
	}
	b.section("pipeline:main", pipeline+"proxy-server")
	b.section("app:proxy-server", "use = egg:swift#proxy", "account_autocreate = true", "allow_account_management = true")
	b.section("filter:catch_errors", "use = egg:swift#catch_errors")
	b.section("filter:proxy-logging", "use = egg:swift#proxy_logging")
	b.section("filter:cache", "use = egg:swift#memcache", "memcache_backend = local")
	for _, f := range extra {
		b.section("filter:"+f.name, "use = "+defaults.Use(f.name))
		b.lines(f.options)
	}
}

// WriteInternal writes internal-client.conf and, on the node that runs the reconciler,
// container-reconciler.conf. Existing files are kept.
func (c *Cluster) WriteInternal(hfs host.FS, n Node) error {
	if c.Daemons == nil {
		return nil
	}
	var client, reconcilerConf iniBuilder
	client.section("DEFAULT", "swift_dir = "+c.dir(n.SwiftDir, n.SwiftDir))
	client.lines(c.Default)
	internalPipeline(&client, append([]filter{{"symlink", nil}}, c.encryptionFilters(n.SwiftDir, n.SwiftDir)...)...)
	if err := writeIfAbsent(hfs, path.Join(n.SwiftDir, "internal-client.conf"), client.String()); err != nil || !n.Singletons {
		return err
	}
	reconcilerConf.section("DEFAULT", "swift_dir = "+c.dir(n.ConfDir, n.SwiftDir))
	reconcilerConf.lines(c.Default)
	reconcilerConf.section(reconciler, c.Daemons[reconciler]...)
	internalPipeline(&reconcilerConf)
	return writeIfAbsent(hfs, path.Join(n.ConfDir, reconciler+".conf"), reconcilerConf.String())
}

func writeIfAbsent(hfs host.FS, name, text string) error {
	if exists, err := Exists(hfs, name); err != nil || exists {
		return err
	}
	return writeFile(hfs, name, text)
}
