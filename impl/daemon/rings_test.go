package daemon_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/ring"
	"apus/impl/tools/layout"
	"apus/sim/trial"
)

// A ring without a replica for each fragment prevents a proxy from starting, and a running
// proxy keeps the old ring.
func TestRingWithWrongReplicaCount(t *testing.T) {
	withEC := func(c *layout.Cluster) {
		c.Policies = []layout.Policy{{Name: "coded", Replicas: 4, EC: &layout.EC{Type: "isa_l_rs_vand", Data: 2, Parity: 2, Segment: 1000}}}
	}
	trial.Run(t, 4, withEC, func(t *testing.T, c *trial.Cluster) {
		var log strings.Builder
		proxy := func() (*daemon.Daemon, error) {
			h := c.Proxy.Host("proxy")
			h.Log = slog.New(slog.NewTextHandler(&log, nil))
			return daemon.New(h, daemon.ProxyServer, "/etc/swift/proxy-server.conf", nil)
		}
		c.Proxy.Stop(daemon.ProxyServer)
		d, err := proxy()
		require.NoError(t, err)
		stop := start(t, d)
		c.Must("PUT", "/v1/AUTH_a/c", "")
		c.Must("PUT", "/v1/AUTH_a/c/o", "body")
		wrong := ring.New(c.Rings["object"].Devices(), 1, [][]uint16{{0, 1}, {1, 2}, {2, 3}})
		require.NoError(t, wrong.Save(c.Proxy.FS(), "/etc/swift/object.ring.gz"))
		time.Sleep(time.Minute)
		c.Must("GET", "/v1/AUTH_a/c/o", "")
		stop()
		const why = "ring has 3 replicas, but policy coded needs exactly 4"
		require.Contains(t, log.String(), why)
		_, err = proxy()
		require.ErrorContains(t, err, why)
	})
}

// With a strongly consistent policy, only the account daemons start if the object or container
// ring has too few replicas.
func TestStrongPolicyWithTooFewReplicas(t *testing.T) {
	strong := func(c *layout.Cluster) {
		c.Policies = []layout.Policy{{Name: "gold", Replicas: 3, Strong: true}}
	}
	trial.Run(t, 4, strong, func(t *testing.T, c *trial.Cluster) {
		node := c.Nodes[0]
		build := func(kind daemon.Kind) error {
			machine := node
			if kind == daemon.ProxyServer {
				machine = c.Proxy
			}
			_, err := daemon.New(machine.Host("test"), kind, "/etc/swift/"+string(kind.Server())+".conf", nil)
			return err
		}
		for _, name := range []string{"object", "container"} {
			save := func(r *ring.Ring) {
				require.NoError(t, r.Save(c.Proxy.FS(), "/etc/swift/"+name+".ring.gz"))
				require.NoError(t, r.Save(node.FS(), "/etc/swift/"+name+".ring.gz"))
			}
			for replicas, table := range map[string][][]uint16{"2": {{0, 1}, {1, 2}}, "2.5": {{0, 1}, {1, 2}, {2}}} {
				save(ring.New(c.Rings[name].Devices(), 1, table))
				for _, kind := range []daemon.Kind{daemon.ProxyServer, daemon.ObjectServer, daemon.ContainerServer, daemon.ObjectUpdater} {
					require.ErrorContains(t, build(kind), "ring has "+replicas+" replicas, but the strong consistency of policy gold", "%s, %s ring", kind, name)
				}
				require.NoError(t, build(daemon.AccountServer))
			}
			save(c.Rings[name])
		}
		require.NoError(t, node.FS().Remove("/etc/swift/object.ring.gz"))
		require.NoError(t, build(daemon.ObjectServer), "a storage server may start before its ring arrives")
	})
}
