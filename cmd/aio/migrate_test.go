package aio

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/group"
	"apus/impl/host/real"
	"apus/impl/telemetry/logs"
)

// A new cluster runs every kind of daemon on each node, except those of which it needs only
// one.
func TestAllDaemons(t *testing.T) {
	dir := newDir(t)
	var out bytes.Buffer
	g := group.New((&logs.Outputs{Console: &out}).Logger("apus"), new(real.Machine))
	for _, node := range []string{"node1", "node2", "node3"} {
		if err := g.AddNode(g.Host(node, node), filepath.Join(dir, "etc", node)); err != nil {
			t.Fatal(err)
		}
	}
	count := map[daemon.Kind]int{}
	for _, d := range g.Daemons {
		count[d.Kind]++
	}
	for _, kind := range daemon.Kinds() {
		want := 3
		if slices.Contains(daemon.OwnFiles(), kind) {
			want = 1
		}
		if kind != daemon.ProxyServer && count[kind] != want {
			t.Errorf("%d of %s, want %d", count[kind], kind, want)
		}
	}
	if out.Len() > 0 {
		t.Errorf("unexpected log output:\n%s", out.String())
	}
}

// A cluster that had only updaters gets the sections of all daemons exactly once, and keeps
// the user's own sections.
func TestAddRepairSections(t *testing.T) {
	dir, s := newDir(t), state{Bind: loopback, Port: 8080, Nodes: 3, Repairs: true}
	name := func(parts ...string) string { return filepath.Join(append([]string{dir, "etc"}, parts...)...) }
	read := func(name string) string {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	servers := []string{"account-server.conf", "container-server.conf", "object-server.conf"}
	want := map[string]string{}
	for _, node := range []string{"node1", "node2", "node3"} {
		for _, conf := range servers {
			want[name(node, conf)] = read(name(node, conf))
			early, _, _ := strings.Cut(want[name(node, conf)], "\n["+strings.TrimSuffix(conf, "-server.conf")+"-replicator]")
			if err := os.WriteFile(name(node, conf), []byte(early), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, alone := range []string{name("node1", "container-reconciler.conf"), name("internal-client.conf")} {
		want[alone] = read(alone)
		if err := os.Remove(alone); err != nil {
			t.Fatal(err)
		}
	}
	own := "\n[object-auditor]\ninterval = 5\n"
	mine := name("node2", "object-server.conf")
	if err := os.WriteFile(mine, []byte(read(mine)+own), 0o600); err != nil {
		t.Fatal(err)
	}
	want[mine] = strings.Replace(want[mine], "\n[object-auditor]\ninterval = 1800\nlog_level = NOTICE\n", "", 1)
	want[mine] = strings.Replace(want[mine], "\n[object-replicator]", own+"\n[object-replicator]", 1)
	if err := os.WriteFile(filepath.Join(dir, "aio.json"), []byte(`{"bind":"127.0.0.1","port":8080,"nodes":3}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		require.NoError(t, (&Config{Dir: dir}).openDir())
		got, err := readState(dir)
		if err != nil || got != s {
			t.Fatalf("%+v, %v; want %+v", got, err, s)
		}
		for name, text := range want {
			if got := read(name); got != text {
				t.Errorf("%s: %q, want %q", name, got, text)
			}
		}
	}
}
