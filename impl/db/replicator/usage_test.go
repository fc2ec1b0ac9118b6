package replicator_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/sim/trial"
)

func TestPartlyDeliveredUsageIsReportedAgain(t *testing.T) {
	trial.Run(t, 3, nil, func(t *testing.T, c *trial.Cluster) {
		const container, quiet = "/v1/AUTH_test/c", "log_level = CRITICAL"
		c.Must("PUT", container, "")
		for i := range 4 {
			c.Must("PUT", fmt.Sprint(container, "/o", i), "")
		}
		for range 5 {
			c.Pass(trial.Split, daemon.ContainerSharder)
		}
		count := func(m *trial.Machine) string {
			return c.Direct(m, "container", "HEAD", swift.Path{Account: "AUTH_test", Container: "c"}).Header.Get("X-Container-Object-Count")
		}
		c.Must("PUT", container+"/o9", "")
		for _, m := range c.Nodes[1:] {
			m.Stop(daemon.ContainerServer)
		}
		first := c.Nodes[0]
		first.Once(t.Context(), daemon.ContainerReplicator, fmt.Sprintf("[container-replicator]\nbind_ip = %s\n%s", first.IP, quiet), nil)
		require.Equal(t, "5", count(first))
		for _, m := range c.Nodes[1:] {
			m.Start(daemon.ContainerServer)
		}
		c.Must("DELETE", container+"/o9", "")
		c.Pass(quiet, daemon.ContainerReplicator, daemon.ContainerReplicator)
		for _, m := range c.Nodes {
			require.Equal(t, "4", count(m))
		}
	})
}
