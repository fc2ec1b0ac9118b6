package daemon

import (
	"path"
	"slices"
	"strings"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/swift"
)

const (
	fileSuffix = ".conf"
	dirSuffix  = ".conf.d"
)

// Files returns the sorted configurations of a server, or of a daemon in [OwnFiles], in a
// directory such as /etc/swift: files matching object-server*.conf, the directory
// object-server.conf.d (one configuration in several files), and both kinds anywhere under
// object-server/. Guests are not returned for the server, but for the daemon that has a section
// in them; see [IsGuest].
func Files(fsys host.FS, dir string, kind Kind) ([]string, error) {
	own, err := search(fsys, dir, kind)
	if err != nil {
		return nil, err
	}
	if kind.IsServer() {
		return slices.DeleteFunc(own, func(conf string) bool { return IsGuest(fsys, dir, conf, kind) }), nil
	}
	guests, err := Guests(fsys, dir, kind.Server())
	guests = slices.DeleteFunc(guests, func(conf string) bool {
		file, err := config.Load(fsys, conf)
		return err != nil || !file.Has(string(kind))
	})
	// Swift looks for the expirer among the object server's files first.
	if len(own) == 0 || kind == ObjectExpirer && len(guests) > 0 {
		return guests, err
	}
	return own, nil
}

// Guests returns the guests among a server's files in dir; see [IsGuest].
func Guests(fsys host.FS, dir string, server Kind) ([]string, error) {
	found, err := search(fsys, dir, server)
	return slices.DeleteFunc(found, func(conf string) bool { return !IsGuest(fsys, dir, conf, server) }), err
}

// IsGuest reports whether conf lies in a server's directory under dir, but configures
// something else. OpenStack-Ansible, for example, keeps container-reconciler.conf and
// internal-client.conf in container-server/. A file that cannot be parsed is no guest, so that
// the server reports the error.
func IsGuest(fsys host.FS, dir, conf string, server Kind) bool {
	if path.Dir(conf) == path.Clean(dir) {
		return false
	}
	file, err := config.Load(fsys, conf)
	if err != nil {
		return false
	}
	if !file.Has(mainPipeline) {
		return len(file.Sections()) > 0 && !slices.ContainsFunc(file.Sections(), func(section string) bool {
			ofServer := Kind(section).Server() == server && !slices.Contains(OwnFiles(), Kind(section))
			return ofServer || strings.HasPrefix(section, "app:") || strings.HasPrefix(section, "filter:")
		})
	}
	if server == ProxyServer { // an internal client's pipeline looks like a proxy's
		return strings.HasPrefix(path.Base(conf), "internal-client") ||
			slices.ContainsFunc(OwnFiles(), func(k Kind) bool { return file.Has(string(k)) })
	}
	new(DryRunResult).prune(file)
	_, app, err := file.Pipeline()
	return err == nil && app.Use == "proxy"
}

// search returns the configurations that Swift's commands find by a daemon's name.
func search(fsys host.FS, dir string, server Kind) ([]string, error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, swift.E("daemon.Files", dir, swift.Other, err)
	}
	s := confSearch{fs: fsys}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), string(server)) {
			continue
		}
		name := path.Join(dir, e.Name())
		info, err := fsys.Stat(name) // follows symlinks
		switch {
		case err != nil:
			return nil, swift.E("daemon.Files", name, swift.Other, err)
		case info.IsDir():
			s.done = false
			err = s.walk(name)
		case strings.HasSuffix(name, fileSuffix):
			s.found = append(s.found, name)
		}
		if err != nil {
			return nil, err
		}
	}
	slices.Sort(s.found)
	return s.found, nil
}

// confSearch walks directories, and stops descending once it finds a conf.d directory.
type confSearch struct {
	fs    host.FS
	found []string
	done  bool
}

func (s *confSearch) walk(dir string) error {
	if strings.HasSuffix(dir, dirSuffix) {
		s.found, s.done = append(s.found, dir), true
		return nil
	}
	entries, err := s.fs.ReadDir(dir)
	if err != nil {
		return swift.E("daemon.Files", dir, swift.Other, err)
	}
	var dirs []string
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		switch {
		case e.IsDir() && strings.HasSuffix(name, dirSuffix):
			s.found, s.done = append(s.found, name), true
		case e.IsDir():
			dirs = append(dirs, name)
		case strings.HasSuffix(name, fileSuffix):
			s.found = append(s.found, name)
		}
	}
	for _, d := range dirs {
		if s.done {
			break
		}
		if err := s.walk(d); err != nil {
			return err
		}
	}
	return nil
}

// OwnFiles returns the background daemons that have configuration files named after them. The
// object-expirer's file is used only if no object server's file has a section for it.
func OwnFiles() []Kind { return []Kind{ObjectExpirer, ContainerReconciler} }

// NeedsSection reports whether a node runs the daemon only if a file has a section for it.
// Updaters run on every node, because listings depend on them.
func (k Kind) NeedsSection() bool { return !strings.HasSuffix(string(k), "-updater") }

// Optional reports whether swift-init and the systemd units also require the daemon's section. Operators omit
// these sections on purpose, and what the daemons do cannot be undone.
func (k Kind) Optional() bool { return k == AccountReaper || k == ContainerSharder }

// DisabledBy reports whether file switches an optional daemon off by having no section for it.
func (k Kind) DisabledBy(file *config.File) bool { return k.Optional() && !file.Has(string(k)) }

// ThirdParty returns the sections of a configuration that are named like those of daemons, such as
// object-indexer, but belong to none of Swift's.
func ThirdParty(file *config.File) (names []string) {
	for _, section := range file.Sections() {
		server, task, ok := strings.Cut(section, "-")
		if !ok || strings.ContainsAny(task, ":-") || task == "server" || task == "relinker" { // the relinker is a command
			continue
		}
		storage := server == "account" || server == "container" || server == "object"
		if storage && !slices.Contains(Kinds(), Kind(section)) {
			names = append(names, section)
		}
	}
	return names
}
