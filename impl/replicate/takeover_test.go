package replicate_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/journal/journaltest"
	"apus/impl/s3/replication"
	simnet "apus/sim/net"
)

func TestLeasePassesToAProxyThatReachesTheDestination(t *testing.T) {
	for _, kind := range []simnet.Kind{simnet.Refuse, simnet.Blackhole} {
		t.Run(string(kind), func(t *testing.T) {
			journaltest.Simulate(t, true, func(w *journaltest.World) {
				prepareSite(w)
				putRules(w, 200, "data", copyRule("copy", everything))
				time.Sleep(time.Minute) // both proxies learn of the target
				w.CutOffFirstProxy(kind, w.Cluster.ProxyAddrs()[1])
				w.S3(200, "PUT", "/data/a", "1")
				time.Sleep(journaltest.Soon)
				require.Equal(t, replication.Pending, statusOf(w, "/data/a"))
				time.Sleep(30 * time.Second)
				require.Equal(t, replication.Completed, statusOf(w, "/data/a"))
			})
		})
	}
}
