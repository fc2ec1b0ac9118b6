package healthreport_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools"
	"apus/impl/tools/healthreport"
	"apus/impl/tools/layout"
	"apus/sim/trial"
)

// fixture is a cluster that runs all the daemons on which the report depends.
type fixture struct {
	*trial.Cluster
	t     *testing.T
	names []string
	lost  map[*trial.Machine]time.Time // when the node last lost a partition
	// byOldRing holds the times of the writes that the proxy may have made before it loaded new rings.
	byOldRing    map[string]time.Time
	ringsChanged time.Time
}

func withDaemons(t *testing.T, test func(w *fixture)) {
	t.Helper()
	tune := func(c *layout.Cluster) {
		c.PartPower = 3
		c.Default = append(c.Default, "interval = 20", "files_per_second = 1000", "bytes_per_second = 1000000000")
	}
	trial.Run(t, 4, tune, func(t *testing.T, c *trial.Cluster) {
		w := &fixture{Cluster: c, t: t, lost: map[*trial.Machine]time.Time{}, byOldRing: map[string]time.Time{}}
		c.Must("PUT", "/v1/AUTH_a/c", "")
		for i := range 30 {
			w.put(fmt.Sprint("o", i))
		}
		for _, m := range c.Nodes {
			m.Start(daemon.AccountReplicator, daemon.ContainerReplicator, daemon.ObjectReplicator,
				daemon.AccountAuditor, daemon.ContainerAuditor, daemon.ObjectAuditor)
		}
		test(w)
	})
}

func (w *fixture) put(name string) {
	if time.Since(w.ringsChanged) < ring.ReloadInterval {
		w.byOldRing[name] = w.Proxy.Clock.Now()
	}
	w.Must("PUT", "/v1/AUTH_a/c/"+name, strings.Repeat(name, 10))
	w.names = append(w.names, name)
}

// health runs the command on a machine that has only the rings.
func (w *fixture) health(args ...string) (healthy bool, out string) {
	w.t.Helper()
	var b bytes.Buffer
	h := w.Proxy.Host("apus")
	code := healthreport.Run(w.t.Context(), h, append(args, "--json"), tools.Std{Dir: "/", Out: &b, Err: &b})
	require.NotEqual(w.t, 2, code, b.String())
	if code == 0 {
		w.verifyHealthy(b.Bytes())
	}
	return code == 0, b.String()
}

// dir returns the hash directory of an object on a node.
func (w *fixture) dir(m *trial.Machine, name string) string {
	h := w.Swift.Hasher.Hash(swift.Path{Account: "AUTH_a", Container: "c", Object: name})
	return path.Join("/srv/node/d1/objects", fmt.Sprint(w.Rings["object"].Partition(h)), h.Suffix(), h.String())
}

// verifyHealthy checks a healthy report against the disks. A replica may be missing only if it
// was lost, or written by the previous ring, after the report's as_of time.
func (w *fixture) verifyHealthy(out []byte) {
	w.t.Helper()
	var results []struct {
		AsOf int64 `json:"as_of"`
	}
	require.NoError(w.t, json.Unmarshal(out, &results))
	for _, name := range w.names {
		for _, m := range w.primaries(name) {
			entries, err := m.FS().ReadDir(w.dir(m, name))
			if (err != nil || len(entries) != 1) && max(w.lost[m].Unix(), w.byOldRing[name].Unix()) < results[0].AsOf {
				w.t.Fatalf("%s is missing from %s, but at %v the report is\n%s", name, m.Name, time.Now(), out)
			}
		}
	}
}

// primaries returns the nodes to which the ring assigns an object.
func (w *fixture) primaries(name string) (nodes []*trial.Machine) {
	r := w.Rings["object"]
	h := w.Swift.Hasher.Hash(swift.Path{Account: "AUTH_a", Container: "c", Object: name})
	for _, d := range r.Primaries(r.Partition(h)) {
		for _, m := range w.Nodes {
			if m.IP == d.IP {
				nodes = append(nodes, m)
			}
		}
	}
	return nodes
}

// awaitHealthy polls until the cluster is healthy.
func (w *fixture) awaitHealthy(situation string, args ...string) {
	w.t.Helper()
	out := ""
	for range 200 {
		healthy := false
		if healthy, out = w.health(args...); healthy {
			return
		}
		time.Sleep(7 * time.Second)
	}
	w.t.Fatalf("%s: the cluster did not become healthy:\n%s", situation, out)
}

// After disk replacements and ring changes, the report is healthy only when every replica is
// present, and it becomes healthy once the repair is complete.
func TestNeverHealthyWhenUnderReplicated(t *testing.T) {
	withDaemons(t, func(w *fixture) {
		w.awaitHealthy("a new cluster")
		for i, m := range w.Nodes {
			m.ReplaceDisk()
			healthy, out := w.health()
			require.False(t, healthy, out)
			w.put(fmt.Sprint("during", i))
			w.awaitHealthy("disk replaced on " + m.Name)
		}
		w.changeRings()
		healthy, out := w.health()
		require.False(t, healthy, out)
		w.awaitHealthy("ring changed")
	})
}

// changeRings rebuilds the rings with a new seed.
func (w *fixture) changeRings() {
	w.Layout.RingSeed++
	rings, err := w.Layout.Rings()
	require.NoError(w.t, err)
	for i, m := range w.Nodes {
		require.NoError(w.t, w.Layout.WriteNode(m.FS(), w.Layout.Nodes[i], rings))
	}
	require.NoError(w.t, w.Layout.WriteSwiftDir(w.Proxy.FS(), "/etc/swift", rings))
	w.Rings, w.ringsChanged = rings, time.Now()
}

// The next audit finds a truncated file and a flipped bit. A short --since makes the report
// wait for that audit.
func TestDamageIsFound(t *testing.T) {
	withDaemons(t, func(w *fixture) {
		w.awaitHealthy("a new cluster")
		for i, corrupt := range []func(m *trial.Machine, file string){
			func(m *trial.Machine, file string) {
				f, err := m.FS().OpenFile(file, host.ReadWrite, 0)
				require.NoError(t, err)
				info, err := f.Stat()
				require.NoError(t, err)
				require.NoError(t, f.Truncate(info.Size()-1))
				require.NoError(t, f.Close())
			},
			func(m *trial.Machine, file string) {
				require.NoError(t, m.Disk().Corrupt(strings.TrimPrefix(file, "/srv/node/d1"), 3))
			},
		} {
			m := w.primaries(w.names[i])[0]
			entries, err := m.FS().ReadDir(w.dir(m, w.names[i]))
			require.NoError(t, err)
			file := path.Join(w.dir(m, w.names[i]), entries[0].Name())
			corrupt(m, file)
			corruptedAt := time.Now()
			time.Sleep(5 * time.Second)
			sawUnhealthy := false
			for range 200 {
				if healthy, _ := w.health("--since", (time.Since(corruptedAt) - 2*time.Second).Round(time.Second).String()); healthy {
					break
				}
				sawUnhealthy = true
				time.Sleep(5 * time.Second)
			}
			require.True(t, sawUnhealthy)
			quarantined, err := m.FS().ReadDir("/srv/node/d1/quarantined/objects")
			require.NoError(t, err)
			require.NotEmpty(t, quarantined, "reported healthy before the damage was found")
		}
	})
}

// A healthy report is correct under any sequence of faults.
func TestRandomFaults(t *testing.T) {
	seeds := uint64(2)
	if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withDaemons(t, func(w *fixture) { w.injectFaults(rand.New(rand.NewPCG(seed, 1)), 12) })
		})
	}
}

var servers = []daemon.Kind{daemon.AccountServer, daemon.ContainerServer, daemon.ObjectServer}

// injectFaults applies the given number of random faults, polling the report throughout.
func (w *fixture) injectFaults(rng *rand.Rand, events int) {
	w.awaitHealthy("a new cluster")
	for i := range events {
		m := w.Nodes[rng.IntN(len(w.Nodes))]
		switch rng.IntN(4) {
		case 0:
			w.awaitHealthy("before a disk is replaced") // the other nodes must have all data
			m.ReplaceDisk()
		case 1:
			w.changeRings()
		case 2:
			m.Stop(servers...)
			w.pollAndWrite(rng, i)
			m.Start(servers...)
		case 3:
			part := rng.IntN(w.Rings["object"].Partitions())
			w.awaitHealthy("before a partition is lost")
			require.NoError(w.t, m.FS().RemoveAll(fmt.Sprint("/srv/node/d1/objects/", part)))
			w.lost[m] = m.Clock.Now()
		}
		w.pollAndWrite(rng, i)
	}
	w.awaitHealthy("in the end")
}

// pollAndWrite polls the report for a while, with occasional writes.
func (w *fixture) pollAndWrite(rng *rand.Rand, event int) {
	for i := range rng.IntN(20) {
		if rng.IntN(4) == 0 {
			w.put(fmt.Sprintf("e%d-%d-%d", event, i, len(w.names)))
		}
		w.health()
		time.Sleep(time.Duration(rng.IntN(8000)) * time.Millisecond)
	}
}
