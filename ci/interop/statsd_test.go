package interop

import (
	"fmt"
	"maps"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"apus/ci/interop/peer"
)

// TestStatsdNames sends the same requests to a cluster of each implementation and runs the
// same daemon passes. apus must emit every metric that Python Swift emits, under the same
// name, because operators' dashboards depend on them.
func TestStatsdNames(t *testing.T) {
	skipIfShort(t)
	theirs, ours := statsdNames(t, peer.PythonSwift), statsdNames(t, peer.Apus)
	const enough = 60
	if len(theirs) < enough {
		t.Errorf("captured only %d metrics from Python Swift, so some were missed: %q", len(theirs), theirs)
	}
	// For an account that no write has created yet, Python Swift returns 200; apus returns
	// 204, as for any other account.
	const uncreatedAccount = "proxy-server.account.HEAD.200."
	for _, name := range theirs {
		if !slices.Contains(ours, name) && !strings.HasPrefix(name, uncreatedAccount) {
			t.Errorf("apus does not emit %s", name)
		}
	}
	for _, name := range ours {
		if !slices.Contains(theirs, name) {
			t.Logf("only apus emits %s", name)
		}
	}
}

func statsdNames(t *testing.T, m peer.Implementation) []string {
	b, dir := requireInterop(t)
	received, port := listenStatsd(t)
	c, err := peer.Up(t.Context(), b, peer.Plan{
		Dir: dir, Storage: []peer.Implementation{m, m}, Proxies: []peer.Implementation{m}, Replicas: 2, Tune: peer.WaitForAllReplicas,
		// Disable sampling, so that every metric arrives.
		Default: append(peer.Common(), "log_statsd_host = 127.0.0.1", fmt.Sprint("log_statsd_port = ", port), "log_statsd_sample_rate_factor = 1000"),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Down()
	useCluster(t, c.Auth[0])
	for _, n := range c.Layout.Nodes {
		one := &node{t: t, bin: b, dir: dir, lay: c.Layout}
		one.lay.Nodes = one.lay.Nodes[:0:0]
		one.lay.Nodes = append(one.lay.Nodes, n)
		for _, name := range []string{
			"account-replicator", "container-replicator", "object-replicator", "account-auditor", "container-auditor", "object-auditor",
			"container-updater", "object-updater",
		} {
			kind, _, _ := strings.Cut(name, "-")
			if !strings.HasSuffix(name, "updater") { // the updaters already have a section
				one.configure(kind, "\n["+name+"]\nrecon_cache_path = "+filepath.Join(dir, "log")+"\n")
			}
			one.runOnce(m, name, kind)
		}
	}
	time.Sleep(time.Second) // wait for datagrams in flight
	return received()
}

// listenStatsd collects the names of metrics.
func listenStatsd(t *testing.T) (received func() []string, port int) {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	var mu sync.Mutex
	names := map[string]bool{}
	go func() {
		buf := make([]byte, 64<<10)
		for {
			n, _, err := conn.ReadFrom(buf)
			if err != nil {
				return
			}
			name, _, _ := strings.Cut(string(buf[:n]), ":")
			mu.Lock()
			names[name] = true
			mu.Unlock()
		}
	}()
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Sorted(maps.Keys(names))
	}, conn.LocalAddr().(*net.UDPAddr).Port
}

// useCluster sends a sample of all kinds of client requests, including failing ones.
func useCluster(t *testing.T, auth string) {
	t.Helper()
	do := func(method, url, body string, header ...string) *http.Response {
		req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		for i := 0; i < len(header); i += 2 {
			req.Header.Set(header[i], header[i+1])
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		if err := resp.Body.Close(); err != nil {
			t.Fatal(err)
		}
		return resp
	}
	do("GET", auth, "", "X-Auth-User", "test:tester", "X-Auth-Key", "wrong")
	in := do("GET", auth, "", "X-Auth-User", "test:tester", "X-Auth-Key", "testing")
	token, account := in.Header.Get("X-Auth-Token"), in.Header.Get("X-Storage-Url")
	if token == "" {
		t.Fatalf("no token: %s", in.Status)
	}
	do("GET", account, "", "X-Auth-Token", "AUTH_tk0123")
	do("GET", account, "")
	for _, step := range []string{
		"POST ", "HEAD ", "GET ", "HEAD /c", "PUT /c", "PUT /c", "POST /c", "HEAD /c", "GET /c", "OPTIONS /c",
		"GET /c/o", "PUT /c/o", "GET /c/o", "HEAD /c/o", "POST /c/o", "DELETE /c", "PUT /c/kept", "DELETE /c/o", "DELETE /c/o",
		"PUT /none/o", "PUT /d", "DELETE /d", "DELETE /d", "PATCH /c",
	} {
		method, path, _ := strings.Cut(step, " ")
		body := ""
		if method == "PUT" && strings.Count(path, "/") == 2 {
			body = "body"
		}
		do(method, account+path, body, "X-Auth-Token", token)
	}
}
