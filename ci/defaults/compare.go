// Package defaults compares the configuration of each deployment with apus/impl/config/defaults, and with the
// differences that the manual explains. Its tests also generate the copies of that definition which are not Go:
//
//	go test ./ci/defaults -run TestCopies -rewrite
//
// The chart is compared in ci/kubernetes, which has Helm.
package defaults

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"apus/impl/config"
	"apus/impl/config/defaults"
)

// Deployment is the configuration with which a new store runs.
type Deployment struct {
	// Account is that of the first user.
	Account string
	// Files holds swift.conf, and the files of the proxy, a storage node and the expirer, by name.
	Files map[string]string
}

// isSpecific matches the options that name addresses, paths, users and secrets, which no two stores share.
var isSpecific = regexp.MustCompile(`^(use|pipeline|name|default|location|devices|mount_check|secrets|access_key_account|active_fernet_key_id|` +
	`swift_dir|recon_cache_path|members_file|storage_url_scheme|(bind|user|fernet_key|swift_hash_path)_.*|.*_file)$`)

// Differences returns the names of the options and filters in which a deployment differs from the definition, sorted.
func (d Deployment) Differences() ([]string, error) {
	type key struct{ section, name string }
	wanted := map[key]string{}
	for _, o := range defaults.For(d.Account) {
		wanted[key{o.Section, o.Name}] = o.Value
	}
	missing := maps.Clone(wanted)
	var names []string
	for name, text := range d.Files {
		file, err := config.Parse(text, name)
		if err != nil {
			return nil, err
		}
		for _, section := range file.Sections() {
			for _, option := range file.Section(section).Keys() {
				k := key{section, option}
				delete(missing, k)
				value, isDefault := wanted[k]
				if !isSpecific.MatchString(option) && (!isDefault || value != file.Section(section).String(option, "")) {
					names = append(names, describe(option, file.Section(section).String(option, "")))
				}
			}
		}
	}
	for k := range missing {
		names = append(names, k.name)
	}
	filters, err := pipelineDifferences(d.Files["proxy-server.conf"])
	return slices.Compact(slices.Sorted(slices.Values(append(names, filters...)))), err
}

// describe returns an option as the manual must name it: with its value, if another would be unsafe or need a server.
func describe(option, value string) string {
	if option == "mode" || option == "memcache_backend" {
		return option + " = " + value
	}
	return option
}

// pipelineDifferences returns the filters that a proxy has in addition to the default ones, and those that it lacks.
func pipelineDifferences(text string) (names []string, err error) {
	file, err := config.Parse(text, "proxy-server.conf")
	if err != nil {
		return nil, err
	}
	filters, _, err := file.Pipeline()
	if err != nil {
		return nil, err
	}
	var have, want []string
	for _, f := range filters {
		have = append(have, f.Use)
	}
	for _, name := range defaults.Pipeline() {
		want = append(want, strings.TrimPrefix(defaults.Use(name), "egg:swift#"))
	}
	for _, name := range slices.Concat(have, want) {
		if slices.Contains(have, name) != slices.Contains(want, name) {
			names = append(names, name)
		}
	}
	differs := func(name string) bool { return slices.Contains(names, name) }
	if have, want = slices.DeleteFunc(have, differs), slices.DeleteFunc(want, differs); !slices.Equal(have, want) {
		return nil, fmt.Errorf("the filters have the order %q instead of %q", have, want)
	}
	return names, nil
}

var codeSpan = regexp.MustCompile("`([\\w =]+)`")

// Explained returns the names that the manual's table of differences has for a deployment, sorted.
// Its first column lists deployments, and its second has the names as code.
func Explained(page, deployment string) (names []string) {
	_, table, _ := strings.Cut(page, "## Differences")
	for row := range strings.Lines(table) {
		cells := strings.Split(row, " | ")
		if len(cells) < 3 || !slices.Contains(strings.Split(strings.TrimPrefix(cells[0], "| "), ", "), deployment) {
			continue
		}
		for _, m := range codeSpan.FindAllStringSubmatch(cells[1], -1) {
			names = append(names, m[1])
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}
