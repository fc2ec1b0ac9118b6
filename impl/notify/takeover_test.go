package notify_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/journal/journaltest"
	simnet "apus/sim/net"
)

func TestLeasePassesToAProxyThatReachesTheWebhook(t *testing.T) {
	for _, kind := range []simnet.Kind{simnet.Refuse, simnet.Blackhole} {
		t.Run(string(kind), func(t *testing.T) {
			journaltest.Simulate(t, true, func(w *journaltest.World) {
				w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
				time.Sleep(time.Minute) // both proxies learn of the target
				w.CutOffFirstProxy(kind, strings.TrimPrefix(w.Hook.URL, "http://"))
				for i := range 16 {
					w.S3(200, "PUT", fmt.Sprint("/data/k", i), "")
				}
				require.Empty(t, w.Hook.Take(journaltest.Soon))
				require.Len(t, w.Hook.Take(25*time.Second), 16)
				w.S3(200, "PUT", "/data/next", "")
				w.Expect(journaltest.Soon, "ObjectCreated:Put next")
			})
		})
	}
}
