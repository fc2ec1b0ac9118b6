package healthreport_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/backend"
	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/impl/tools/healthreport"
	"apus/sim/trial"
)

// restartWithLog replaces a server with one whose log is returned by stop.
func (c *strongCluster) restartWithLog(m *trial.Machine, kind daemon.Kind) (stop func() string) {
	m.Stop(kind)
	var log strings.Builder
	h := m.Host(string(kind))
	h.Log = slog.New(slog.NewTextHandler(&log, nil))
	d, err := daemon.New(h, kind, "/etc/swift/"+string(kind)+".conf", nil)
	require.NoError(c.t, err)
	ctx, cancel := context.WithCancel(c.t.Context())
	ended := make(chan error, 1)
	go func() { ended <- d.Run(ctx) }()
	<-d.Ready()
	return func() string {
		cancel()
		require.NoError(c.t, <-ended)
		m.Start(kind)
		return log.String()
	}
}

func TestProxyWithAnotherHashIsRefused(t *testing.T) {
	for _, wrong := range []string{`= "trial"`, "= trial\nswift_hash_path_prefix = p"} {
		withStrongPolicy(t, 3, threeReplicas, func(t *testing.T, c *strongCluster) {
			const file = "/etc/swift/swift.conf"
			right := c.Proxy.Read(file)
			c.Proxy.Write(file, strings.Replace(right, "= trial", wrong, 1))
			stopNode, stopProxy := c.restartWithLog(c.Nodes[0], daemon.AccountServer), c.restartWithLog(c.Proxy, daemon.ProxyServer)
			for range 5 { // until the nodes are error-limited
				for _, target := range []string{"/v1/AUTH_a/c/o1", "/v1/AUTH_a/c", "/v1/AUTH_a"} {
					for _, method := range []string{"GET", "HEAD", "PUT", "POST", "DELETE"} {
						resp := c.Do(method, target, "")
						require.Equal(t, http.StatusServiceUnavailable, resp.Status, "%s %s", method, target)
						require.Empty(t, resp.Header.Get(swift.BackendHash))
					}
				}
			}
			c.expect(healthreport.Run, "", 1, "NOT WHOLE. Storage servers refuse the proxy 10.0.1.1:8080", "10.0.0.3:6200", "Copy the cluster's swift.conf")
			direct := c.Direct(c.Nodes[0], "object", "GET", swift.Path{Account: "AUTH_a", Container: "c", Object: "o1"})
			require.Equal(t, "body1", direct.Body, "a request without a fingerprint is served")
			require.Equal(t, 1, strings.Count(stopNode(), swift.HashMismatch))
			time.Sleep(6 * time.Minute)
			c.expect(healthreport.Run, "", 0, "warning: storage servers refuse")
			c.Proxy.Write(file, right)
			require.Contains(t, stopProxy(), swift.HashMismatch)

			c.requireReads(http.StatusOK)
			_, out := c.runOn(t.Context(), c.Proxy.Host("apus"), healthreport.Run)
			require.NotContains(t, out, "refuse")
		})
	}
}

// All three storage servers compare fingerprints, and a proxy ignores that of a client.
func TestWhoComparesFingerprints(t *testing.T) {
	trial.Run(t, 1, nil, func(t *testing.T, c *trial.Cluster) {
		client := backend.New(c.Proxy.Host("client").Net, backend.Config{Fingerprint: "other"})
		defer client.Close()
		put := func(addr, path string) int {
			resp, err := client.Do(t.Context(), &backend.Request{Method: "PUT", Addr: addr, Path: path})
			require.NoError(t, err)
			resp.Discard()
			return resp.Status
		}
		for addr, path := range map[string]string{"10.0.0.1:6200": "/d1/0/a/c/o", "10.0.0.1:6201": "/d1/0/a/c", "10.0.0.1:6202": "/d1/0/a"} {
			require.Equal(t, http.StatusServiceUnavailable, put(addr, path), addr)
		}
		require.Equal(t, http.StatusCreated, put("10.0.1.1:8080", "/v1/a/c"))
	})
}

// A node that accepts connections and never responds is reported quickly. One that responds to probes may take longer.
func TestHungAndSlowNodes(t *testing.T) {
	withStrongPolicy(t, 3, threeReplicas, func(t *testing.T, c *strongCluster) {
		m := c.Nodes[2]
		m.Stop(servers...)
		for _, hung := range []bool{true, false} {
			var wg sync.WaitGroup
			server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if hung {
					<-r.Context().Done()
				} else if strings.HasPrefix(r.URL.Path, "/recon/") {
					time.Sleep(20 * time.Second)
					_, _ = io.WriteString(w, "{}")
				}
			})}
			for port := 6200; port <= 6202; port++ {
				ln, err := m.Host("mock").Net.Listen(fmt.Sprint(m.IP, ":", port))
				require.NoError(t, err)
				wg.Go(func() { _ = server.Serve(ln) })
			}
			start := time.Now()
			_, out := c.runOn(t.Context(), c.Proxy.Host("apus"), healthreport.Run)
			took := time.Since(start)
			require.NoError(t, server.Close())
			wg.Wait()
			if hung {
				require.Contains(t, out, "the node does not respond")
				require.Less(t, took, 10*time.Second)
			} else {
				require.Contains(t, out, "the node has no such device")
			}
		}
	})
}
