package journal_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/s3/replication"
	simnet "apus/sim/net"
)

// cutOffFirstProxy lets the first proxy's connections to an address fail. That proxy gets the writes, and so the lease.
func (w *world) cutOffFirstProxy(kind simnet.Kind, addr string) {
	from, to := netip.MustParseAddrPort(w.cluster.ProxyAddrs()[0]), netip.MustParseAddrPort(addr)
	w.cluster.Network().SetRule("cut", simnet.Rule{Kind: kind, From: from.Addr().String(), To: to.Addr().String(), Port: int(to.Port())})
}

func TestLeasePassesToAProxyThatReachesTheWebhook(t *testing.T) {
	for _, kind := range []simnet.Kind{simnet.Refuse, simnet.Blackhole} {
		t.Run(string(kind), func(t *testing.T) {
			simulate(t, true, func(w *world) {
				w.subscribe(200, rule(hookARN, allEvents))
				time.Sleep(time.Minute) // both proxies learn of the target
				w.cutOffFirstProxy(kind, strings.TrimPrefix(w.hook.url, "http://"))
				for i := range 16 {
					w.s3(200, "PUT", fmt.Sprint("/data/k", i), "")
				}
				require.Empty(t, w.hook.take(soon))
				require.Len(t, w.hook.take(25*time.Second), 16)
				w.s3(200, "PUT", "/data/next", "")
				w.expect(soon, "ObjectCreated:Put next")
			})
		})
	}
}

func TestLeasePassesToAProxyThatReachesTheDestination(t *testing.T) {
	for _, kind := range []simnet.Kind{simnet.Refuse, simnet.Blackhole} {
		t.Run(string(kind), func(t *testing.T) {
			simulate(t, true, func(w *world) {
				w.prepareSite()
				w.replicate(200, "data", copyRule("copy", everything))
				time.Sleep(time.Minute) // both proxies learn of the target
				w.cutOffFirstProxy(kind, w.cluster.ProxyAddrs()[1])
				w.s3(200, "PUT", "/data/a", "1")
				time.Sleep(soon)
				require.Equal(t, replication.Pending, w.status("/data/a"))
				time.Sleep(30 * time.Second)
				require.Equal(t, replication.Completed, w.status("/data/a"))
			})
		})
	}
}
