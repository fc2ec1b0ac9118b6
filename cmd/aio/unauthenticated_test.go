package aio

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/group"
	"apus/impl/host/real"
	"apus/impl/telemetry/logs"
)

// resourceUsage counts the resources that this process retains: memory mappings, file
// descriptors, goroutines and heap bytes.
type resourceUsage struct{ maps, descriptors, goroutines, bytes int }

func measureUsage(t *testing.T) resourceUsage {
	t.Helper()
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		t.Fatal(err)
	}
	files, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return resourceUsage{bytes.Count(maps, []byte("\n")), len(files), runtime.NumGoroutine(), int(m.HeapAlloc)}
}

// expectNoGrowth waits until the proxy at addr has released the resources of 1,000 requests. The wait is
// shorter than the timeouts that would end a leaked connection.
func expectNoGrowth(t *testing.T, addr string, before resourceUsage) {
	t.Helper()
	c, err := net.Dial("tcp", addr) // once this is served, all earlier connections have been accepted
	require.NoError(t, err)
	defer c.Close()
	_, err = io.WriteString(c, "GET /healthcheck HTTP/1.0\r\n\r\n")
	require.NoError(t, err)
	_, err = io.Copy(io.Discard, c)
	require.NoError(t, err)
	const each = 8 << 10 // missing resources are remembered for a while, in a bounded cache
	for begun := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		after := measureUsage(t)
		if after.maps <= before.maps+20 && after.descriptors <= before.descriptors+20 &&
			after.goroutines <= before.goroutines+40 && after.bytes <= before.bytes+1000*each {
			return
		}
		require.Less(t, time.Since(begun), 5*time.Second, "%+v became %+v", before, after)
	}
}

// Unauthenticated requests for missing resources, failed logins and aborted requests leak no
// resources in the proxy or the storage servers.
func TestUnauthenticatedRequestsDoNotLeak(t *testing.T) {
	c := Config{Dir: t.TempDir(), Nodes: 3}
	err := c.openDir()
	require.NoError(t, err)
	g := group.New((&logs.Outputs{Console: io.Discard}).Logger("apus"), new(real.Machine))
	for i := range c.Nodes {
		name := fmt.Sprintf("node%d", i+1)
		for _, kind := range []daemon.Kind{daemon.AccountServer, daemon.ContainerServer, daemon.ObjectServer} {
			if _, err := g.Add(g.Host(name, name), kind, filepath.Join(c.Dir, "etc", name, string(kind)+".conf")); err != nil {
				t.Fatal(err)
			}
		}
	}
	if _, err := g.Add(g.Host("proxy", "proxy"), daemon.ProxyServer, filepath.Join(c.Dir, "etc", "proxy-server.conf")); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	g.Start(ctx)
	if !g.AwaitReady() {
		t.Fatal(g.Wait())
	}
	at := c.proxyAddress()
	for _, tt := range []struct {
		name, request string // %[1]d is unique for each request
		want          int    // 0 if the client disconnects without reading a response
	}{
		{"missing account", "GET /v1/AUTH_x%[1]d HTTP/1.1\r\nHost: h\r\n\r\n", 401},
		{"missing object", "HEAD /v1/AUTH_test/c%[1]d/o HTTP/1.1\r\nHost: h\r\n\r\n", 401},
		{"temporary URL", "GET /v1/AUTH_y%[1]d/c/o?temp_url_sig=%040[1]x&temp_url_expires=9999999999 HTTP/1.1\r\nHost: h\r\n\r\n", 401},
		{"preflight", "OPTIONS /v1/AUTH_z%[1]d/c HTTP/1.1\r\nHost: h\r\nOrigin: http://o%[1]d\r\nAccess-Control-Request-Method: GET\r\n\r\n", 401},
		{"wrong login", "GET /auth/v1.0 HTTP/1.1\r\nHost: h\r\nX-Auth-User: test:u%[1]d\r\nX-Auth-Key: k\r\n\r\n", 401},
		{"wrong token", "GET /v1/AUTH_test HTTP/1.1\r\nHost: h\r\nX-Auth-Token: AUTH_tk%032[1]x\r\n\r\n", 401},
		{"broken upload", "PUT /v1/AUTH_test/c/o%[1]d HTTP/1.1\r\nHost: h\r\nContent-Length: 1000\r\n\r\nabc", 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, r := net.Conn(nil), bufio.NewReader(nil)
			sent := 0
			send := func(times int) {
				for range times {
					if sent++; c == nil {
						if c, err = net.Dial("tcp", at); err != nil {
							t.Fatal(err)
						}
						r.Reset(c)
					}
					if _, err := io.WriteString(c, fmt.Sprintf(tt.request, sent)); err != nil {
						t.Fatal(err)
					}
					if tt.want == 0 {
						_ = c.Close()
						c = nil
						continue
					}
					method, _, _ := strings.Cut(tt.request, " ")
					resp, err := http.ReadResponse(r, &http.Request{Method: method})
					if err != nil {
						t.Fatal(err)
					}
					_, _ = io.Copy(io.Discard, resp.Body)
					if resp.StatusCode != tt.want {
						t.Fatalf("status %d", resp.StatusCode)
					}
					if resp.Close {
						_ = c.Close()
						c = nil
					}
				}
			}
			send(200)
			time.Sleep(100 * time.Millisecond) // let aborted requests finish
			before := measureUsage(t)
			send(1000)
			expectNoGrowth(t, at, before)
			if c != nil {
				_ = c.Close()
			}
		})
	}
	stop()
	if err := g.Wait(); err != nil {
		t.Error(err)
	}
}
