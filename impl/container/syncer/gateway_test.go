package syncer_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"apus/impl/client/backend"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/web"
	"apus/sim/trial"
)

// fault is a failure injected into one request between the clusters.
type fault int

const (
	refused      fault = iota // the request does not arrive
	responseLost              // the request arrives, but the response is lost
	denied                    // the remote has a different key
	moved                     // the response is a redirect
	faults
)

// gateway sits in front of the remote cluster. It forwards all requests, and injects a fault
// into one.
type gateway struct {
	client  *backend.Client
	slow    time.Duration          // delay added to each request
	empty   bool                   // respond 404 to every HEAD
	rejects func(path string) bool // selects requests that get 413; may be nil
	mu      struct {
		sync.Mutex
		seen  []string
		at    int // number of the request that gets the fault, from 1
		fault fault
	}
}

const (
	gatewayAddr   = "10.0.1.1:9090"
	untrustedAddr = "10.0.1.1:9191"
	proxyAddr     = "10.0.1.1:8080"
)

// withGateway serves a gateway while do runs.
func (r *fixture) withGateway(addr string, do func(*gateway)) {
	r.t.Helper()
	h := r.Proxy.Host("gateway " + addr)
	g := &gateway{client: backend.New(h.Net, backend.Config{})}
	defer g.client.Close()
	ln, err := h.Net.Listen(addr)
	if err != nil {
		r.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- web.NewServer(g, web.ServerConfig{Clock: host.Clock(r.Proxy.Clock)}).Serve(ctx, ln) }()
	defer func() {
		stop()
		if err := <-done; err != nil {
			r.t.Error(err)
		}
	}()
	do(g)
}

func (g *gateway) Serve(ctx context.Context, req *web.Request) *web.Response {
	g.mu.Lock()
	g.mu.seen = append(g.mu.seen, req.Method+" "+req.Path)
	hit, kind := len(g.mu.seen) == g.mu.at, g.mu.fault
	g.mu.Unlock()
	time.Sleep(g.slow)
	switch {
	case g.empty && req.Method == http.MethodHead:
		return web.NewResponse(http.StatusNotFound)
	case g.rejects != nil && g.rejects(req.Path):
		return web.NewResponse(http.StatusRequestEntityTooLarge)
	case hit && kind == refused:
		return web.NewResponse(http.StatusServiceUnavailable)
	case hit && kind == denied:
		return web.NewResponse(http.StatusUnauthorized)
	case hit && kind == moved:
		resp := web.NewResponse(http.StatusTemporaryRedirect)
		resp.Header.Set("Location", "http://"+untrustedAddr+req.Path)
		return resp
	}
	out := &backend.Request{Method: req.Method, Addr: proxyAddr, Path: req.Path, Header: req.Header, ContentLength: req.ContentLength}
	if req.ContentLength != 0 {
		out.Body = req.Body
	}
	resp, err := g.client.Do(ctx, out)
	if err != nil {
		return web.NewResponse(http.StatusBadGateway)
	}
	if hit {
		resp.Discard()
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return resp
}

func (g *gateway) requests() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.mu.seen)
}

const (
	byRealm = "//us/far/AUTH_test/to%20%C3%A9"
	byURL   = "http://" + gatewayAddr + "/v1/AUTH_test/to%20%C3%A9"
)

// No row is skipped, whichever request fails. After the next passes the containers match and
// no more requests are sent.
func TestOneRequestFails(t *testing.T) {
	for kind := range faults {
		step := []int{refused: 1, responseLost: 2, denied: 5, moved: 5}[kind] // most requests fail the same way as the first
		if testing.Short() {
			step *= 3
		}
		for at, over := 1, false; !over; at += step {
			where := []string{byRealm, byURL}[at/step%2]
			withCluster(t, where, func(r *fixture) {
				r.Must("PUT", from+"/1", "content")
				r.Must("PUT", from+"/2", "content")
				r.withGateway(untrustedAddr, func(untrusted *gateway) {
					r.withGateway(gatewayAddr, func(g *gateway) {
						g.mu.at, g.mu.fault = at, kind
						r.pass(nil)
						r.Must("DELETE", from+"/1", "")
						r.Must("PUT", from+"/2", "anew")
						for range 3 {
							r.pass(nil)
						}
						over = g.requests() < at
						r.checkSynced(1)
						before := g.requests()
						r.pass(nil)
						if g.requests() != before {
							r.t.Errorf("%d, request %d: everything is in sync, but the nodes sent %q", kind, at, g.mu.seen[before:])
						}
					})
					if untrusted.requests() != 0 {
						r.t.Errorf("a redirection was followed: %q", untrusted.mu.seen)
					}
				})
			})
		}
	}
}

// A user's destination is used only if the operator's current configuration allows it.
func TestHostsNotAllowed(t *testing.T) {
	withCluster(t, byURL, func(r *fixture) {
		r.Must("PUT", from+"/o", "content")
		r.withGateway(gatewayAddr, func(g *gateway) {
			r.pass(map[string]string{"allowed_sync_hosts": "127.0.0.1, 10.0.1.2"})
			r.pass(map[string]string{"allowed_sync_hosts": ""})
			if g.requests() != 0 {
				r.t.Errorf("a host that is not allowed received requests: %q", g.mu.seen)
			}
			r.pass(nil)
			r.checkSynced(1)
		})
	})
	withCluster(t, byRealm, func(r *fixture) {
		r.Must("PUT", from+"/o", "content")
		r.withGateway(gatewayAddr, func(g *gateway) {
			for _, m := range r.Nodes {
				m.Write("/etc/swift/container-sync-realms.conf", "[US]\nkey = realm\n")
			}
			r.pass(nil)
			if g.requests() != 0 {
				r.t.Errorf("a cluster that is no longer configured received requests: %q", g.mu.seen)
			}
		})
	})
}

// A configured proxy receives every request, with an absolute URL.
func TestProxy(t *testing.T) {
	withCluster(t, "http://10.0.1.1:1/v1/AUTH_test/to%20%C3%A9", func(r *fixture) {
		r.Must("PUT", from+"/o", "content")
		r.withGateway(gatewayAddr, func(g *gateway) {
			r.pass(map[string]string{"sync_proxy": "http://" + gatewayAddr})
			if g.requests() == 0 || !strings.Contains(g.mu.seen[0], "/v1/AUTH_test/to é/o") {
				r.t.Errorf("the proxy saw %q", g.mu.seen)
			}
		})
	})
}

// After a change of destination, the entire container is sent again, even if the change
// happens during a pass.
func TestOtherTarget(t *testing.T) {
	withCluster(t, byRealm, func(r *fixture) {
		for i := range 5 {
			r.Must("PUT", fmt.Sprint(from, "/", i), "content")
		}
		r.Must("PUT", account+"/second", "", "X-Container-Sync-Key", "user")
		r.withGateway(gatewayAddr, func(*gateway) {
			changed := make(chan trial.Response)
			go func() {
				time.Sleep(1105 * time.Millisecond)
				changed <- r.Do("POST", from, "", "X-Container-Sync-To", "//us/far/AUTH_test/second", "X-Auth-Token", r.token)
			}()
			r.pass(nil)
			if a := <-changed; a.Status != 204 {
				r.t.Errorf("%+v", a)
			}
			r.pass(nil)
			r.pass(nil)
		})
		if here, there := r.list(from), r.list(account+"/second"); here != there {
			r.t.Errorf("source:\n%s\ndestination:\n%s", here, there)
		}
	})
}

// Canceled at any moment, the daemon stops within a second, and no row is lost.
func TestCancelAnywhere(t *testing.T) {
	withCluster(t, byRealm, func(r *fixture) {
		r.withGateway(gatewayAddr, func(g *gateway) {
			for i := range 30 {
				r.Must("PUT", fmt.Sprint(from, "/", i), fmt.Sprint("content ", i))
				limit := 1100*time.Millisecond + time.Duration(i)*time.Millisecond
				ctx, cancel := context.WithTimeout(r.t.Context(), limit)
				start := time.Now()
				r.once(ctx, r.Nodes[i%3], nil)
				cancel()
				if late := time.Since(start) - limit; late > time.Second {
					r.t.Errorf("it kept running for %v", late)
				}
			}
			if g.requests() < 30 {
				r.t.Errorf("only %d requests were sent", g.requests())
			}
			for range 3 {
				r.pass(nil)
			}
			// Some listings may still lack an object whose upload was interrupted.
			for _, kind := range []daemon.Kind{daemon.ObjectUpdater, daemon.ContainerReplicator} {
				for _, m := range r.Nodes {
					m.Once(r.t.Context(), kind, "["+string(kind)+"]\nbind_ip = "+m.IP+"\n", nil)
				}
			}
			r.checkSynced(30)
		})
	})
}

// A slow container does not delay the others, and makes progress in each pass.
func TestContainerTime(t *testing.T) {
	withCluster(t, byRealm, func(r *fixture) {
		for i := range 20 {
			r.Must("PUT", fmt.Sprint(from, "/", i), "content")
		}
		r.withGateway(gatewayAddr, func(g *gateway) {
			g.slow = time.Second
			for passes := 0; r.list(to) != r.list(from); passes++ {
				start := time.Now()
				r.pass(map[string]string{"container_time": "3", "sync_row_concurrency": "2"})
				if took := time.Since(start); took > 3*8*time.Second {
					r.t.Errorf("a pass of three nodes took %v", took)
				}
				if passes > 20 {
					r.t.Fatalf("after %d passes there is\n%s", passes, r.list(to))
				}
			}
		})
	})
}
