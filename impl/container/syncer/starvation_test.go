package syncer_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
)

// New rows are sent even if resending the rows of earlier passes takes all of container_time.
func TestOldRowsDoNotStarveNewRows(t *testing.T) {
	withCluster(t, byRealm, func(r *fixture) {
		for i := range 10 {
			r.Must("PUT", fmt.Sprint(from, "/", i), "content")
		}
		r.withGateway(gatewayAddr, func(g *gateway) {
			r.pass(nil)
			r.Must("PUT", from+"/new", "content")
			g.slow = 4 * time.Second
			r.pass(map[string]string{"container_time": "3"})
		})
		r.checkSynced(11)
	})
}

// Without new rows, resending may use all of container_time.
func TestOldRowsUseRemainingTime(t *testing.T) {
	withCluster(t, byRealm, func(r *fixture) {
		for i := range 10 {
			r.Must("PUT", fmt.Sprint(from, "/", i), "content")
		}
		r.withGateway(gatewayAddr, func(g *gateway) {
			r.pass(nil)
			before := g.requests()
			g.slow = time.Second
			r.pass(map[string]string{"container_time": "12"})
			first := g.requests() - before
			r.pass(nil)
			if both := g.requests() - before; first != 30 || both != first {
				t.Errorf("%d requests in the first pass and %d in both, want 30", first, both)
			}
		})
	})
}

// A row that always fails, and takes all of container_time for that, holds back the sync point. Rows far
// behind it are resent all the same.
func TestResendingContinuesInNextPass(t *testing.T) {
	withCluster(t, byRealm, func(r *fixture) {
		for i := range 10 {
			r.Must("PUT", fmt.Sprint(from, "/", i), "content")
		}
		r.withGateway(gatewayAddr, func(g *gateway) {
			g.rejects = func(string) bool { return true }
			r.pass(nil)
			var retries atomic.Int64
			g.slow, g.rejects = time.Second, func(path string) bool {
				if !strings.HasSuffix(path, "/0") {
					return false
				}
				retries.Add(1)
				time.Sleep(5 * time.Second)
				return true
			}
			m, name := r.Nodes[0], "/etc/swift/service.conf"
			m.Write(name, "[container-sync]\nbind_ip = "+m.IP+"\ninterval = 10\ncontainer_time = 5\n"+internalConf)
			d, err := daemon.New(m.Host("service"), daemon.ContainerSync, name, nil)
			require.NoError(r.t, err)
			ctx, cancel := context.WithTimeout(r.t.Context(), 2*time.Minute)
			defer cancel()
			require.NoError(r.t, d.Run(ctx))
			require.Greater(r.t, retries.Load(), int64(3), "every pass must retry the failing row")
		})
		r.Must("HEAD", to+"/9", "")
	})
}
