// Package samplestest gives every daemon the options of Swift's sample files. It is separate from the
// tests of impl/config, for which go test would otherwise compile all daemons a second time.
package samplestest

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/middleware/filtertest"
	"apus/sim/disk"
)

// option is a row of ../testdata/options.tsv: an option from OpenStack Swift's sample files, with
// a valid value and whether apus reads it, or one of apus's own options.
type option struct{ file, section, name, read, value string }

func options(t *testing.T) []option {
	t.Helper()
	text, err := os.ReadFile("../testdata/options.tsv")
	require.NoError(t, err)
	var out []option
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n")[1:] {
		f := append(strings.Split(line, "\t"), "")
		out = append(out, option{f[0], f[1], f[2], f[3], f[4]})
	}
	require.Greater(t, len(out), 300)
	return out
}

// Each option that the table marks as read is known to the daemon of its section. Every other
// one causes a warning if the manual says so.
func TestOptionsOfSwift(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/reference/options.md")
	require.NoError(t, err)
	_, withoutEffect, _ := strings.Cut(string(manual), "\n## Options without effect\n")
	warns := func(name string) bool {
		return regexp.MustCompile("(?m)^\\|[^|]*`" + name + "`.*\\| yes \\|$").MatchString(withoutEffect)
	}
	rows := options(t)
	for _, server := range []daemon.Kind{daemon.ProxyServer, daemon.AccountServer, daemon.ContainerServer, daemon.ObjectServer, daemon.ContainerReconciler} {
		text, kinds := serverFile(server, rows)
		for _, kind := range kinds {
			t.Run(string(kind), func(t *testing.T) {
				log := build(t, kind, text)
				for line := range strings.Lines(log) {
					if strings.Contains(line, "not known") || strings.Contains(line, "is treated as") {
						t.Error(line)
					}
				}
				for _, o := range rows {
					if o.section != "app:"+string(kind) && o.section != string(kind) || o.read != "no" {
						continue
					}
					if got := strings.Contains(log, o.name+" has no effect here"); got != warns(o.name) {
						t.Errorf("[%s] %s: a warning is %v", o.section, o.name, got)
					}
				}
			})
		}
	}
}

// serverFile returns a server's file with every option set, and the daemons in it.
func serverFile(server daemon.Kind, rows []option) (text string, kinds []daemon.Kind) {
	sections, order := map[string]string{}, []string{}
	for _, o := range rows {
		if o.file != string(server) || o.value == "-" { // needs a file, or applies only together with other options
			continue
		}
		if sections[o.section] == "" {
			order = append(order, o.section)
		}
		value := o.value
		if o.read == "no" {
			value = "1" // differs from the default
			if o.value == "on" {
				value = "off"
			}
		}
		sections[o.section] += o.name + " = " + value + "\n"
	}
	var b, pipeline strings.Builder
	kinds = []daemon.Kind{server}
	for _, section := range order {
		fmt.Fprintf(&b, "[%s]\n", section)
		if filter, ok := strings.CutPrefix(section, "filter:"); ok {
			fmt.Fprintf(&b, "use = egg:swift#%s\n", entry(filter))
			pipeline.WriteString(filter + " ")
		} else if strings.HasPrefix(section, "app:") {
			fmt.Fprintf(&b, "use = egg:swift#%s\n", strings.TrimSuffix(string(server), "-server"))
		} else if kind := daemon.Kind(section); kind != server && slices.Contains(daemon.Kinds(), kind) {
			kinds = append(kinds, daemon.Kind(section))
		}
		b.WriteString(sections[section])
	}
	if server.IsServer() {
		fmt.Fprintf(&b, "[pipeline:main]\npipeline = %s%s\n", pipeline.String(), server)
	}
	return b.String(), kinds
}

// entry returns the paste name of a filter, given its section name in the samples.
func entry(filter string) string {
	if filter == "cache" {
		return "memcache"
	}
	return strings.ReplaceAll(filter, "-", "_")
}

// build builds a daemon from a configuration and returns its log.
func build(t *testing.T, kind daemon.Kind, text string) string {
	t.Helper()
	clock := filtertest.NewClock(1_800_000_000)
	m := disk.NewMachine(clock)
	m.Mount("/", disk.New("d", rand.New(rand.NewPCG(1, 1)), disk.Config{}))
	p := m.Process("server")
	ring, err := os.ReadFile("../../tools/locations/testdata/swift/account.ring.gz")
	require.NoError(t, err)
	for name, text := range map[string]string{
		"/etc/swift/account.ring.gz": string(ring), "/etc/swift/container.ring.gz": string(ring), "/etc/swift/object.ring.gz": string(ring),
		"/etc/swift/swift.conf": "[swift-hash]\nswift_hash_path_suffix = x\n",
		"/etc/swift/test.conf":  text,
	} {
		require.NoError(t, p.MkdirAll(path.Dir(name), 0o755))
		f, err := p.OpenFile(name, host.ReadWrite|host.Create, 0o600)
		require.NoError(t, err)
		_, err = io.WriteString(f, text)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
	log := &bytes.Buffer{}
	h := &host.Host{Name: "n", FS: p, Clock: clock, Log: slog.New(slog.NewTextHandler(log, nil))}
	_, err = daemon.New(h, kind, "/etc/swift/test.conf", nil)
	require.NoError(t, err)
	return log.String()
}
