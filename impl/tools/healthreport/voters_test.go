package healthreport_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/storage/health"
	"apus/impl/tools"
	"apus/impl/tools/healthreport"
	"apus/impl/tools/layout"
	simnet "apus/sim/net"
	"apus/sim/trial"
)

const (
	strongPartPower = 1
	strongObjects   = 8
)

// strongCluster has a strongly consistent policy with some objects, whose partitions are on the first nodes.
// Its daemons run only when a test runs them.
type strongCluster struct {
	*trial.Cluster
	t *testing.T
}

func withStrongPolicy(t *testing.T, nodes int, p layout.Policy, test func(*testing.T, *strongCluster)) {
	t.Helper()
	tune := func(c *layout.Cluster) {
		p.Name, p.Strong = "strong", true
		c.PartPower, c.Policies = strongPartPower, []layout.Policy{p}
		c.Default = append(c.Default, "files_per_second = 1000", "bytes_per_second = 1000000000")
	}
	trial.Run(t, nodes, tune, func(t *testing.T, cluster *trial.Cluster) {
		c := &strongCluster{cluster, t}
		c.place("object", []int{0, 1, 2, 3, 4}[:p.Replicas]...)
		c.place("container", 0, 1, 2)
		c.Must("PUT", "/v1/AUTH_a/c", "")
		for i := range strongObjects {
			c.Must("PUT", fmt.Sprint("/v1/AUTH_a/c/o", i), fmt.Sprint("body", i))
		}
		c.replicate(2)
		c.requireHealthy()
		test(t, c)
	})
}

var threeReplicas = layout.Policy{Replicas: 3}

// next returns the next version of a ring, with all partitions on the given devices.
func (c *strongCluster) next(name string, ids ...int) *ring.Ring {
	var rows [][]uint16
	for _, id := range ids {
		rows = append(rows, slices.Repeat([]uint16{uint16(id)}, 1<<strongPartPower))
	}
	return ring.New(c.Rings[name].Slots(), strongPartPower, rows).WithInfo(ring.Info{Version: c.Rings[name].Info().Version + 1})
}

func (c *strongCluster) install(name string, r *ring.Ring, on ...*trial.Machine) {
	c.Rings[name] = r
	time.Sleep(time.Second) // daemons recognize a new file by its time
	for _, m := range on {
		require.NoError(c.t, r.Save(m.FS(), "/etc/swift/"+name+".ring.gz"))
	}
	time.Sleep(2 * ring.ReloadInterval)
}

// place moves all partitions of a ring to the given devices.
func (c *strongCluster) place(name string, ids ...int) {
	c.install(name, c.next(name, ids...), append([]*trial.Machine{c.Proxy}, c.Nodes...)...)
}

func (c *strongCluster) replicate(passes int) {
	for range passes {
		c.Pass("", daemon.AccountReplicator, daemon.ContainerReplicator, daemon.ObjectReplicator, daemon.ObjectReconstructor)
	}
	c.Pass("", daemon.AccountAuditor, daemon.ContainerAuditor, daemon.ObjectAuditor)
}

func (c *strongCluster) runOn(ctx context.Context, h *host.Host, tool tools.Tool, args ...string) (code int, out string) {
	var b bytes.Buffer
	code = tool(ctx, h, args, tools.Std{Dir: "/", Out: &b, Err: &b})
	return code, b.String()
}

// expect runs a tool, and checks its exit code and that its output has the given parts.
func (c *strongCluster) expect(tool tools.Tool, args string, code int, parts ...string) {
	c.t.Helper()
	got, out := c.runOn(c.t.Context(), c.Proxy.Host("apus"), tool, strings.Fields(args)...)
	require.Equal(c.t, code, got, out)
	for _, part := range parts {
		require.Contains(c.t, out, part)
	}
}

func (c *strongCluster) requireHealthy() { c.t.Helper(); c.expect(healthreport.Run, "", 0) }

// findings returns the partitions of each finding, by ring and kind. Each problem must have a remedy.
func (c *strongCluster) findings() map[string][]uint32 {
	_, out := c.runOn(c.t.Context(), c.Proxy.Host("apus"), healthreport.Run, "--json")
	var results []struct {
		Findings []health.Finding
		Rings    []health.Report
	}
	require.NoError(c.t, json.Unmarshal([]byte(out), &results))
	found := map[string][]uint32{}
	for _, f := range results[0].Findings {
		if require.NotEmpty(c.t, f.Remedy); !f.Warning {
			found[f.Ring+" "+string(f.Kind)] = f.Partitions
		}
	}
	for _, r := range results[0].Rings {
		for _, p := range r.Problems {
			require.NotEmpty(c.t, p.Remedy, p.Reason)
		}
	}
	return found
}

// requireReads checks that a GET of each object, and the listing, get a status.
func (c *strongCluster) requireReads(status int) {
	c.t.Helper()
	listing := c.Do("GET", "/v1/AUTH_a/c", "")
	for i := range strongObjects {
		a := c.Do("GET", fmt.Sprint("/v1/AUTH_a/c/o", i), "")
		if require.Equal(c.t, status, a.Status); status == http.StatusOK {
			require.Equal(c.t, fmt.Sprint("body", i), a.Body)
			require.Contains(c.t, listing.Body, fmt.Sprint("o", i))
		}
	}
}

// repair runs the command while the replicators run.
func (c *strongCluster) repair(args string) {
	c.t.Helper()
	kinds := []daemon.Kind{daemon.ContainerReplicator, daemon.ObjectReplicator, daemon.ObjectReconstructor}
	for _, m := range c.Nodes {
		m.Start(kinds...)
	}
	c.expect(healthreport.RepairVoters, args+" --wait 5m", 0, "Repaired.")
	c.requireReads(http.StatusOK)
	for _, m := range c.Nodes {
		m.Stop(kinds...)
	}
	c.requireHealthy()
}

// emptyTwoDisks empties two disks, the second after it has sent its data to the first but before that votes.
func (c *strongCluster) emptyTwoDisks() {
	c.Nodes[0].ReplaceDisk()
	for _, kind := range []daemon.Kind{daemon.AccountReplicator, daemon.ContainerReplicator, daemon.ObjectReplicator} {
		c.Nodes[1].Once(c.t.Context(), kind, fmt.Sprintf("[%s]\nbind_ip = %s\n", kind, c.Nodes[1].IP), nil)
	}
	require.Equal(c.t, map[string][]uint32{"container voters_incomplete": {0, 1}, "object voters_incomplete": {0, 1}}, c.findings())
	c.Nodes[1].ReplaceDisk()
	c.replicate(3)
}

func TestRepairAfterTwoEmptiedDisks(t *testing.T) {
	withStrongPolicy(t, 3, threeReplicas, func(t *testing.T, c *strongCluster) {
		c.expect(healthreport.RepairVoters, "", 0, "No partition needs")
		c.expect(healthreport.RepairVoters, "--all -n", 0, "Strongly consistent requests work in 2 of them, and get 503 during the repair.")
		c.expect(healthreport.Run, "", 0, "strong   3.0 TiB")
		c.emptyTwoDisks()
		c.requireReads(http.StatusServiceUnavailable)
		c.expect(healthreport.Run, "", 1, "NOT WHOLE. In the container ring, the quorum of voters is lost in 2 of 2", "partitions: 0, 1", "Run apus repair-voters")

		c.expect(healthreport.RepairVoters, "--dry-run", 0, "object: would repair 2 partitions: 0, 1", "a write that only they had is gone")
		c.Nodes[2].Stop(daemon.ObjectServer, daemon.ContainerServer)
		c.expect(healthreport.RepairVoters, "--all", 1, "refusing to repair 2 partitions", "10.0.0.3:6200/d1 may hold voters or acknowledged writes")
		c.Nodes[2].Start(daemon.ObjectServer, daemon.ContainerServer)
		require.Equal(t, map[string][]uint32{"container voters_lost": {0, 1}, "object voters_lost": {0, 1}}, c.findings())

		c.repair("")
		c.Must("PUT", "/v1/AUTH_a/c/lock", "", "If-None-Match", "*")
	})
}

// discardVotes ends the memberships of some nodes, which earlier releases do when they hand a partition off.
func (c *strongCluster) discardVotes(nodes ...*trial.Machine) {
	for _, m := range nodes {
		require.NoError(c.t, m.FS().RemoveAll("/srv/node/d1/ballots/objects"))
	}
}

// The former primaries hand their votes over, one after the other.
func TestTwoRingChangesNeedNoRepair(t *testing.T) {
	withStrongPolicy(t, 5, threeReplicas, func(t *testing.T, c *strongCluster) {
		c.place("object", 0, 3, 4)
		c.expect(healthreport.RepairVoters, "", 0, "No partition needs")
		c.requireService("moving")
		c.replicate(3)
		c.requireHealthy()
		c.Nodes[0].Stop(daemon.ObjectServer)
		c.requireService("moved")
	})
}

// The former primaries have lost their votes, and have a write that the remaining one has missed.
func TestRepairAfterTwoRingChanges(t *testing.T) {
	withStrongPolicy(t, 5, threeReplicas, func(t *testing.T, c *strongCluster) {
		c.Nodes[0].Stop(daemon.ObjectServer)
		c.Must("PUT", "/v1/AUTH_a/c/late", "acknowledged")
		c.Nodes[0].Start(daemon.ObjectServer)
		c.discardVotes(c.Nodes[1:3]...)
		c.place("object", 0, 1, 3)
		c.install("object", c.next("object", 0, 3, 4), c.Proxy, c.Nodes[0], c.Nodes[2], c.Nodes[3], c.Nodes[4])
		c.expect(healthreport.RepairVoters, "", 1, "unlike 10.0.0.2:6200 (version")
		c.install("object", c.Rings["object"], c.Nodes[1])
		c.expect(healthreport.RepairVoters, "", 1, "has not been replicated with this ring yet")
		c.Nodes[0].Once(t.Context(), daemon.ObjectReplicator, "[object-replicator]\nbind_ip = 10.0.0.1\n", nil)
		c.expect(healthreport.RepairVoters, "", 1, "10.0.0.2:6200/d1 is not a primary, and may hold acknowledged writes")

		c.replicate(3)
		c.requireReads(http.StatusServiceUnavailable)
		require.Equal(t, map[string][]uint32{"object voters_lost": {0, 1}}, c.findings())
		c.repair("")
		require.Equal(t, "acknowledged", c.Must("GET", "/v1/AUTH_a/c/late", "").Body)
	})
}

func TestRepairWithVotersRemovedFromTheRing(t *testing.T) {
	withStrongPolicy(t, 5, threeReplicas, func(t *testing.T, c *strongCluster) {
		c.Rings["object"].Slots()[1], c.Rings["object"].Slots()[2] = nil, nil
		c.place("object", 0, 3, 4)
		c.replicate(2)
		c.expect(healthreport.RepairVoters, "", 1, "the IDs [1 2] were a quorum")
		c.repair("--removed-are-gone")
	})
}

func TestRepairOfErasureCodedPolicy(t *testing.T) {
	coded := layout.Policy{Replicas: 4, EC: &layout.EC{Type: "liberasurecode_rs_vand", Data: 2, Parity: 2, Segment: 1024}}
	withStrongPolicy(t, 4, coded, func(t *testing.T, c *strongCluster) {
		c.Nodes[0].ReplaceDisk()
		c.Nodes[3].ReplaceDisk()
		c.replicate(3)
		require.Equal(t, map[string][]uint32{"object voters_lost": {0, 1}}, c.findings())
		c.repair("")
	})
}

func TestRepairAfterChangeOfReplicaCountServesReads(t *testing.T) {
	withStrongPolicy(t, 4, threeReplicas, func(t *testing.T, c *strongCluster) {
		for _, ids := range [][]int{{0, 1, 2, 3}, {0, 1, 3}} {
			c.place("object", ids...)
			c.replicate(2)
			require.Equal(t, map[string][]uint32{"object voters_outdated": {0, 1}}, c.findings())
			c.runOn(t.Context(), c.Proxy.Host("apus"), healthreport.RepairVoters, "--wait", "0")
			c.requireReads(http.StatusOK)
			c.replicate(2)
			c.requireHealthy()
		}
	})
}

// The command loses the network at each of its operations in turn. Reads then get the object or 503, and the
// replicators complete whatever it has begun.
func TestInterruptedRepair(t *testing.T) {
	withStrongPolicy(t, 3, threeReplicas, func(t *testing.T, c *strongCluster) {
		interrupted := 0
		for at := int64(0); ; at++ {
			h := c.Proxy.Host("apus")
			breaking := &simnet.Breaking{Net: h.Net, At: at, Rest: true}
			h.Net = breaking
			_, out := c.runOn(t.Context(), h, healthreport.RepairVoters, "--ring=object", "--partitions=0", "--wait=0")
			if len(c.findings()) > 0 {
				interrupted++
				require.Equal(t, map[string][]uint32{"object voters_repairing": {0}}, c.findings(), out)
				c.Pass("", daemon.ObjectReplicator)
				require.Empty(t, c.findings())
			}
			if c.requireReads(http.StatusOK); strings.Contains(out, "object: repairing") {
				break
			}
		}
		require.Greater(t, interrupted, 2)
	})
}

func TestContainerVotersEndWithTheLastStrongPolicy(t *testing.T) {
	withStrongPolicy(t, 3, threeReplicas, func(t *testing.T, c *strongCluster) {
		configure := func(text string) {
			for _, m := range c.Nodes {
				m.Write("/etc/swift/swift.conf", text)
			}
			c.Pass("", daemon.ContainerReplicator)
		}
		strong := c.Nodes[0].Read("/etc/swift/swift.conf")
		configure(strings.Replace(strong, "consistency = strong", "", 1))
		require.Equal(t, map[string][]uint32{"container voters_missing": {0, 1}}, c.findings())
		configure(strong)
		c.requireHealthy()
		c.requireReads(http.StatusOK)
	})
}

func TestRingsThatDiffer(t *testing.T) {
	withStrongPolicy(t, 3, threeReplicas, func(t *testing.T, c *strongCluster) {
		old := c.Rings["account"].Info().Version
		c.install("account", c.Rings["account"].WithInfo(ring.Info{Version: old + 1}), c.Nodes[0], c.Nodes[1])
		fromNode := func() (int, string) { return c.runOn(t.Context(), c.Nodes[0].Host("apus"), healthreport.Run) }
		code, out := fromNode()
		require.Equal(t, 1, code, out)
		require.Contains(t, out, fmt.Sprintf("on: 10.0.0.3:6202 (version %d)", old))

		c.install("account", c.Rings["account"], c.Nodes[2])
		code, out = fromNode()
		require.Equal(t, 0, code, "the proxy has been idle since the change\n%s", out)
		c.requireReads(http.StatusOK)
		code, out = fromNode()
		require.Equal(t, 1, code, out)
		require.Contains(t, out, fmt.Sprintf("on: 10.0.1.1:8080 (version %d", old))

		c.install("account", c.Rings["account"], c.Proxy)
		c.requireReads(http.StatusOK)
		c.requireHealthy()
	})
}

func TestRiskySettingsAreWarnings(t *testing.T) {
	withStrongPolicy(t, 3, threeReplicas, func(t *testing.T, c *strongCluster) {
		c.Pass("reclaim_age = 8", daemon.ContainerReplicator)
		c.expect(healthreport.Run, "", 0,
			"warning: /etc/swift/proxy-server.conf: shunt_inbound_x_timestamp = false breaks strong consistency", "on: 10.0.1.1:8080\n",
			"warning: /etc/swift/container-replicator.conf: reclaim_age = 8 breaks strong consistency: deleted objects return")

		var log bytes.Buffer
		h := c.Nodes[0].Host("object-server")
		h.Log = slog.New(slog.NewTextHandler(&log, nil))
		_, err := (&daemon.Group{Options: map[string]string{"reclaim_age": "8"}}).New(h, daemon.ObjectServer, "/etc/swift/object-server.conf", nil)
		require.NoError(t, err)
		require.Contains(t, log.String(), "reclaim_age = 8 breaks strong consistency")
	})
}

func TestRepairOptions(t *testing.T) {
	withStrongPolicy(t, 3, threeReplicas, func(t *testing.T, c *strongCluster) {
		for args, message := range map[string]string{
			"--ring account":      `--ring "account" is not a ring with voters; those are [container object]`,
			"-r object -p 2":      "the object ring has no partition 2",
			"-r object -p x":      `invalid argument "x"`,
			"-p 1":                "--partitions requires --ring",
			"--all --forget-loss": "--forget-losses requires --partitions",
			"--wait soon":         `--wait "soon" is not a valid duration`,
			"/etc/swift /etc":     `unexpected argument "/etc"`,
			"/nowhere":            "/nowhere/swift.conf",
		} {
			c.expect(healthreport.RepairVoters, args, 2, message)
		}
	})
}

// All replicas move to the next ring, which comes from another builder. No survey can pass.
func TestRepairAfterReplacedBuilder(t *testing.T) {
	for name, tt := range map[string]struct {
		older int64 // by how many versions
		empty bool
	}{"lower version": {1, false}, "same version, without data": {0, true}} {
		t.Run(name, func(t *testing.T) {
			withStrongPolicy(t, 6, threeReplicas, func(t *testing.T, c *strongCluster) {
				if tt.empty { // an empty partition has nothing to hand off, so its voters remain
					for _, m := range c.Nodes {
						require.NoError(t, m.FS().RemoveAll("/srv/node/d1/objects"))
					}
				}
				replaced := c.next("object", 3, 4, 5).WithInfo(ring.Info{Version: c.Rings["object"].Info().Version - tt.older})
				c.install("object", replaced, append([]*trial.Machine{c.Proxy}, c.Nodes...)...)
				c.replicate(3)
				c.requireReads(http.StatusServiceUnavailable)
				require.Equal(t, map[string][]uint32{"object voters_lost": {0, 1}}, c.findings())
				if !tt.empty { // the former primaries take the ring for a late one, until the command ends their votes
					c.expect(healthreport.RepairVoters, "--wait 0", 1, "wait until it has handed them off")
					c.replicate(1)
				}
				c.expect(healthreport.RepairVoters, "--wait 0", 1, "object: repairing 2 partitions")
				c.replicate(2)
				require.Empty(t, c.findings())
				if c.Must("PUT", "/v1/AUTH_a/c/lock", "", "If-None-Match", "*"); !tt.empty {
					c.requireReads(http.StatusOK)
				}
			})
		})
	}
}

func TestFirstVotersNeedADeviceThatIsDown(t *testing.T) {
	withStrongPolicy(t, 7, threeReplicas, func(t *testing.T, c *strongCluster) {
		c.Nodes[6].Stop(daemon.ObjectServer)
		c.discardVotes(c.Nodes[:3]...)
		c.place("object", 3, 4, 5)
		c.replicate(3)
		c.requireReads(http.StatusServiceUnavailable)
		require.Equal(t, map[string][]uint32{"object voters_unreachable": {0, 1}}, c.findings())
		c.expect(healthreport.Run, "", 1, "10.0.0.7:6200")
		c.Nodes[6].Start(daemon.ObjectServer)
		c.requireReads(http.StatusOK)
	})
}

func TestRepairWithoutAnyVoterResponding(t *testing.T) {
	withStrongPolicy(t, 3, threeReplicas, func(t *testing.T, c *strongCluster) {
		c.emptyTwoDisks()
		c.Nodes[2].Stop(daemon.ObjectServer, daemon.ContainerServer)
		c.expect(healthreport.RepairVoters, "", 1, "refusing to repair 2 partitions", "10.0.0.3:6200/d1 may hold voters")
	})
}
