package aio

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"

	"apus/impl/config"
	"apus/impl/tools/layout"
)

// migrate updates a directory that an early version created.
func migrate(dir string) error {
	s, err := readState(dir)
	if err != nil {
		return err
	}
	if err := migrateConfigs(dir, isPublic(s.Bind)); err != nil || s.Repairs {
		return err
	}
	if err := addRepairSections(dir, s.Nodes); err != nil {
		return err
	}
	s.Repairs = true
	return s.write(filepath.Join(dir, stateFile))
}

// addRepairSections adds sections for the repair daemons to the nodes of a cluster created by
// an early version, which had only updaters. Sections that the user wrote are kept.
func addRepairSections(dir string, nodes int) error {
	hfs := disk()
	c := layout.Cluster{Relocatable: true, Daemons: layout.AllInOne{Nodes: nodes}.Daemons()}
	for i := range nodes {
		n := nodeLayout(dir, i)
		for _, kind := range layout.ServerKinds() {
			name := filepath.Join(n.ConfDir, kind+"-server.conf")
			file, err := config.Load(hfs, name)
			if err != nil {
				return err
			}
			text, err := readText(name)
			if err != nil {
				return err
			}
			if err := replaceFile(name, string(text)+c.DaemonSections(n, kind, file.Sections())); err != nil {
				return err
			}
		}
		if err := c.WriteInternal(hfs, n); err != nil {
			return err
		}
	}
	return nil
}

var (
	dirOption    = regexp.MustCompile(`(?m)^(swift_dir|devices|recon_cache_path) = (/.*)$`)
	wildcardBind = regexp.MustCompile(`(?m)^bind_ip = 0\.0\.0\.0$`)
)

// migrateConfigs updates the configuration of a cluster created by an early version. Those
// versions stored absolute paths, so that a copy of the directory used the original's data,
// and exposed more than the proxy to the network.
func migrateConfigs(dir string, public bool) error {
	etc := filepath.Join(dir, "etc")
	proxy, err := readText(filepath.Join(etc, "proxy-server.conf"))
	if err != nil {
		return err
	}
	old := ""
	for _, m := range dirOption.FindAllSubmatch(proxy, -1) {
		if string(m[1]) == "swift_dir" && filepath.Base(string(m[2])) == "etc" {
			old = filepath.Dir(string(m[2]))
		}
	}
	if old == "" {
		return nil // the paths are already relative, or were set by the user
	}
	// The proxy's file, which records the old directory, is rewritten after all other files
	// that refer to it.
	return filepath.WalkDir(etc, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(name, ".conf") {
			return err
		}
		text, err := readText(name)
		if err != nil {
			return err
		}
		moved := relativizePaths(string(text), old, dir, filepath.Dir(name))
		if filepath.Dir(name) == etc {
			moved = migrateProxyConfig(moved, public)
		} else {
			moved = wildcardBind.ReplaceAllString(moved, "bind_ip = "+loopback)
		}
		if moved == string(text) {
			return nil
		}
		return replaceFile(name, moved)
	})
}

// migrateProxyConfig brings the proxy configuration of an early version in line with that of a
// new cluster.
func migrateProxyConfig(text string, public bool) string {
	for _, filter := range []string{"slo", "dlo"} {
		use := "use = egg:swift#" + filter + "\n"
		text = strings.Replace(text, use+"\n", use+layout.NoSegmentRateLimit+"\n\n", 1)
	}
	if public {
		text = strings.Replace(text, " list_endpoints ", " ", 1)
		text = strings.Replace(text, "allow_open_expired = true\n", "", 1)
	}
	return text
}

// relativizePaths rewrites the paths below old in text, a configuration file in home, to be
// relative to home.
func relativizePaths(text, old, dir, home string) string {
	return dirOption.ReplaceAllStringFunc(text, func(line string) string {
		key, value, _ := strings.Cut(line, " = ")
		rest, ok := strings.CutPrefix(value, old+"/")
		if !ok {
			return line
		}
		return key + " = " + layout.FromHere(home, filepath.Join(dir, rest))
	})
}
