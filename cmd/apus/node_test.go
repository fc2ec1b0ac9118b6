//go:build linux && !portable

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"apus/impl/group"
	"apus/impl/host/real"
	"apus/impl/telemetry/logs"
)

const (
	serverConf = "[pipeline:main]\npipeline = object-server\n[app:object-server]\nuse = egg:swift#object\n"
	clientConf = "[pipeline:main]\npipeline = proxy-server\n[app:proxy-server]\nuse = egg:swift#proxy\n"
	portA      = "[DEFAULT]\nswift_dir = %(here)s/..\nbind_port = 6210\n"
	upDir      = "[DEFAULT]\nswift_dir = %(here)s/..\n"
	swiftDir   = "[DEFAULT]\nswift_dir = %(here)s\n"
	portB      = "[DEFAULT]\nswift_dir = %(here)s/..\nbind_port = 6220\n"
	rings      = upDir + "servers_per_port = 1\n"
)

// The daemons configured in a directory are created as Swift's commands would start them, and
// skipped ones are logged.
func TestAddNode(t *testing.T) {
	for _, tt := range []struct {
		name    string
		files   map[string]string
		want    []string // daemons
		wantLog []string
	}{
		{"two nodes of one machine", map[string]string{
			"object-server/1.conf": portA + serverConf + "[object-updater]\n", "object-server/2.conf": portB + serverConf + "[object-updater]\n[object-relinker]\n[object-indexer]\n",
		}, []string{"object-server 1.conf", "object-server 2.conf", "object-updater 1.conf", "object-updater 2.conf"}, []string{`daemons=object-indexer`}},
		{"a server for replication only", map[string]string{
			"object-server/1.conf": portA + serverConf + "[object-updater]\n", "object-server/2.conf": portB + serverConf,
		}, []string{"object-server 1.conf", "object-server 2.conf", "object-updater 1.conf"}, nil},
		{"no section for an updater", map[string]string{"object-server/1.conf": portA + serverConf},
			[]string{"object-server 1.conf", "object-updater 1.conf"}, nil},
		{"an old copy", map[string]string{"object-server/1.conf": portA + serverConf, "object-server/old.conf": portA + serverConf + "[object-updater]\n"},
			[]string{"object-server 1.conf", "object-updater 1.conf"}, []string{"skipping server: another server has the same address", "old.conf"}},
		{"two servers on the ports of the rings", map[string]string{
			"object-server/1.conf": rings + "ring_ip = 10.0.0.1\n" + serverConf, "object-server/2.conf": rings + "ring_ip = 10.0.0.2\n" + serverConf,
		}, []string{"object-server 1.conf", "object-server 2.conf", "object-updater 1.conf"}, nil},
		{"the expirer's file", map[string]string{"object-server/1.conf": portA + serverConf, "object-expirer.conf": swiftDir + "[object-expirer]\n"},
			[]string{"object-server 1.conf", "object-updater 1.conf", "object-expirer object-expirer.conf"}, nil},
		{"the expirer's section", map[string]string{
			"object-server/1.conf": portA + serverConf, "object-server/2.conf": portB + serverConf + "[object-expirer]\n", "object-expirer.conf": "",
		}, []string{"object-server 1.conf", "object-server 2.conf", "object-updater 1.conf", "object-expirer 2.conf"}, nil},
		{"other daemons' files in the servers' directories", map[string]string{
			"object-server/1.conf": portA + serverConf, "object-server/object-expirer.conf": upDir + clientConf + "[object-expirer]\n",
			"container-server/container-reconciler.conf": upDir + clientConf + "[container-reconciler]\n", "container-server/internal-client.conf": clientConf,
		}, []string{"object-server 1.conf", "object-updater 1.conf", "object-expirer object-expirer.conf", "container-reconciler container-reconciler.conf"},
			[]string{"internal-client.conf"}},
		{"reconcilers", map[string]string{
			"object-server/1.conf":        portA + serverConf,
			"container-reconciler/1.conf": upDir + "[container-reconciler]\n", "container-reconciler/2.conf": upDir + "[container-reconciler]\n",
		}, []string{"object-server 1.conf", "object-updater 1.conf", "container-reconciler 1.conf", "container-reconciler 2.conf"}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			tt.files["swift.conf"] = "[swift-hash]\nswift_hash_path_suffix = x\n"
			for name, text := range tt.files {
				name = filepath.Join(dir, name)
				if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			var out bytes.Buffer
			g := group.New((&logs.Outputs{Console: &out}).Logger("apus"), new(real.Machine))
			if err := addNodes(g, []string{dir}); err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, d := range g.Daemons {
				kind, conf, _ := strings.Cut(d.Name, " of ")
				got = append(got, kind+" "+filepath.Base(conf))
			}
			if !slices.Equal(got, tt.want) {
				t.Errorf("builds %q, want %q", got, tt.want)
			}
			for _, text := range tt.wantLog {
				if !strings.Contains(out.String(), text) {
					t.Errorf("log does not contain %q:\n%s", text, out.String())
				}
			}
			if tt.wantLog == nil && strings.Contains(out.String(), "skipping") {
				t.Errorf("unexpected log output:\n%s", out.String())
			}
		})
	}
	err := addNodes(group.New((&logs.Outputs{Console: &bytes.Buffer{}}).Logger("apus"), new(real.Machine)), []string{t.TempDir()})
	if err == nil || exitCode(err) != exitUsage || !strings.Contains(err.Error(), "has no server configuration") {
		t.Errorf("an empty directory: %v", err)
	}
}

func TestLogTags(t *testing.T) {
	for _, tt := range []struct{ dirs, want []string }{
		{[]string{"/etc/swift"}, []string{""}},
		{[]string{"/a/node1", "/a/node2"}, []string{"node1", "node2"}},
		{[]string{"/a/x", "/b/x"}, []string{"/a/x", "/b/x"}},
	} {
		if got := logTags(tt.dirs); !slices.Equal(got, tt.want) {
			t.Errorf("%q: %q, want %q", tt.dirs, got, tt.want)
		}
	}
}
