package daemon_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools/layout"
	"apus/sim/disk"
	"apus/sim/trial"
)

// A node that missed writes gets them from the replicators when the rings name all nodes by host name.
func TestRingsWithHostNamesReplicate(t *testing.T) {
	trial.Run(t, 3, nil, func(t *testing.T, c *trial.Cluster) {
		late, servers := c.Nodes[2], []daemon.Kind{daemon.AccountServer, daemon.ContainerServer, daemon.ObjectServer}
		late.Stop(servers...)
		c.Must("PUT", "/v1/a/c", "")
		c.Must("PUT", "/v1/a/c/o", "body")
		late.Start(servers...)

		for name, r := range c.Rings {
			var devs []*ring.Device
			for _, d := range r.Devices() {
				named := *d
				named.IP = c.Nodes[d.Zone-1].Name
				named.ReplicationIP = named.IP
				devs = append(devs, &named)
			}
			rows := make([][]uint16, r.Replicas())
			for part := range uint32(r.Partitions()) {
				for i, d := range r.Primaries(part) {
					rows[i] = append(rows[i], uint16(d.ID))
				}
			}
			require.NoError(t, ring.New(devs, uint(r.PartPower()), rows).Save(c.Nodes[0].FS(), "/etc/swift/"+name+".ring.gz"))
		}
		for server, p := range map[string]swift.Path{
			"account": {Account: "a"}, "container": {Account: "a", Container: "c"}, "object": {Account: "a", Container: "c", Object: "o"},
		} {
			require.Equal(t, http.StatusNotFound, c.Direct(late, server, "GET", p).Status, server)
			kind := server + "-replicator"
			c.Nodes[0].Once(t.Context(), daemon.Kind(kind), "["+kind+"]\nbind_ip = "+c.Nodes[0].IP+"\n", nil)
			require.Equal(t, http.StatusOK, c.Direct(late, server, "GET", p).Status, server)
		}
	})
}

func TestMetadataOverflowCanBeRefused(t *testing.T) {
	refuse := func(l *layout.Cluster) { l.Object = append(l.Object, "allow_metadata_overflow = false") }
	trial.Run(t, 3, refuse, func(t *testing.T, c *trial.Cluster) {
		for _, m := range c.Nodes {
			m.Stop(daemon.AccountServer, daemon.ContainerServer, daemon.ObjectServer)
			m.Reformat(disk.Config{XattrLimit: 4000})
			m.Start(daemon.AccountServer, daemon.ContainerServer, daemon.ObjectServer)
		}
		var big []string
		for _, letter := range "abcdefghijklmnop" {
			big = append(big, "X-Object-Meta-"+string(letter), strings.Repeat("v", 250))
		}
		c.Must("PUT", "/v1/a/c", "")
		c.Must("PUT", "/v1/a/c/o", "old", big[:8]...)
		for _, body := range []string{"new", strings.Repeat("new", 100_000)} {
			require.Equal(t, http.StatusBadRequest, c.Do("PUT", "/v1/a/c/o", body, big...).Status)
		}
		require.Equal(t, http.StatusBadRequest, c.Do("POST", "/v1/a/c/o", "", big...).Status)
		got := c.Must("GET", "/v1/a/c/o", "", "X-Newest", "true")
		require.Equal(t, "old", got.Body)
		require.Empty(t, got.Header.Get("X-Object-Meta-P"))

		replicated := append(big, "X-Backend-Replication", "true", "X-Timestamp", "1700000000.00000", "Content-Type", "text/plain")
		require.Equal(t, http.StatusCreated, c.Direct(c.Nodes[0], "object", "PUT", swift.Path{Account: "a", Container: "c", Object: "p"}, replicated...).Status)
	})
}

func TestUnavailableNamesItsCause(t *testing.T) {
	full := func(l *layout.Cluster) { l.Object = append(l.Object, "fallocate_reserve = 100%") }
	trial.Run(t, 3, full, func(t *testing.T, c *trial.Cluster) {
		c.Must("PUT", "/v1/a/c", "")
		expect := func(method, cause, text string) {
			t.Helper()
			resp := c.Do(method, "/v1/a/c/o", map[string]string{"PUT": "body"}[method])
			require.Equal(t, http.StatusServiceUnavailable, resp.Status)
			require.Equal(t, cause, resp.Header.Get("X-Unavailable-Cause"))
			require.Contains(t, resp.Body, text)
		}
		expect("PUT", "no-space", "Storage devices are full")
		expect("PUT", "no-space", "Storage devices are full") // they are error-limited now
		for _, m := range c.Nodes {
			m.Stop(daemon.ObjectServer)
		}
		expect("GET", "node-down", "Storage nodes did not respond")
	})
}
