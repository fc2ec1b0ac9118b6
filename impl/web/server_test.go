package web_test

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"math/big"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"apus/impl/event"
	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// withServer runs h behind a Server with cfg in a synctest bubble.
func withServer(t *testing.T, cfg web.ServerConfig, h web.HandlerFunc, fn func(t *testing.T, dial func() net.Conn)) {
	t.Helper()
	filtertest.TrackBodies(t)
	synctest.Test(t, func(t *testing.T) {
		ln := filtertest.NewPipe()
		run, stop := context.WithCancel(context.Background())
		cfg.Clock, cfg.ClientTimeout = filtertest.NewClock(1_800_000_000), 10*time.Second
		done := make(chan error, 1)
		go func() { done <- web.NewServer(h, cfg).Serve(run, ln) }()
		var conns []net.Conn
		fn(t, func() net.Conn {
			c, err := ln.Dial(run)
			if err != nil {
				t.Fatal(err)
			}
			conns = append(conns, c)
			return c
		})
		for _, c := range conns {
			_ = c.Close()
		}
		stop()
		if err := <-done; err != nil {
			t.Errorf("Serve: %v", err)
		}
		synctest.Wait()
	})
}

// A client that stops reading is counted as a timeout; one that disconnects is not.
func TestStalledClient(t *testing.T) {
	var mu sync.Mutex
	var counted []string
	sink := &event.Sink{Count: func(e event.Count) {
		mu.Lock()
		defer mu.Unlock()
		counted = append(counted, e.Name)
	}}
	h := func(_ context.Context, req *web.Request) *web.Response {
		req.Meta.Events = sink
		return web.Text(200, "body", "text/plain")
	}
	withServer(t, web.ServerConfig{}, h, func(t *testing.T, dial func() net.Conn) {
		for i, path := range []string{"/v1/a/c/o", "/v1/a/c", "/info", "/v1/a"} {
			c := dial()
			if _, err := io.WriteString(c, "GET "+path+" HTTP/1.1\r\nHost: h\r\n\r\n"); err != nil {
				t.Fatal(err)
			}
			if i == 3 {
				_ = c.Close()
			}
			time.Sleep(time.Minute)
		}
	})
	if want := []string{"object.client_timeouts", "container.client_timeouts"}; !slices.Equal(counted, want) {
		t.Errorf("counted %q, want %q", counted, want)
	}
}

// With MaxClients 2, a third client waits until another disconnects.
func TestMaxClients(t *testing.T) {
	served := 0
	h := func(ctx, *web.Request) *web.Response {
		served++
		return filtertest.Response(200, "")
	}
	withServer(t, web.ServerConfig{MaxClients: 2}, h, func(t *testing.T, dial func() net.Conn) {
		get := func(c net.Conn) {
			send(t, c, "GET / HTTP/1.1", "Host: h", "", "")
			if resp, _, err := receive(t, c, "GET"); err != nil || resp.StatusCode != 200 {
				t.Fatal(resp, err)
			}
		}
		first, second := dial(), dial()
		get(first)
		get(second)
		third := make(chan net.Conn)
		go func() { third <- dial() }()
		synctest.Wait()
		select {
		case <-third:
			t.Fatal("a third client was accepted")
		default:
		}
		_ = first.Close()
		get(<-third)
		if served != 3 {
			t.Errorf("%d responses", served)
		}
	})
}

// Idle connections are evicted, so they cannot lock out other clients for long. Active
// connections are kept.
func TestEvictsIdleConnections(t *testing.T) {
	var proceed chan struct{} // must be created inside the bubble
	h := func(_ ctx, req *web.Request) *web.Response {
		if req.Path == "/slow" {
			<-proceed
		}
		return filtertest.Response(200, "")
	}
	withServer(t, web.ServerConfig{Crowd: 6}, h, func(t *testing.T, dial func() net.Conn) {
		succeeded := func(c net.Conn) bool {
			resp, _, err := receive(t, c, "GET")
			return err == nil && resp.StatusCode == 200
		}
		get := func(c net.Conn, path string) { send(t, c, "GET "+path+" HTTP/1.1", "Host: h", "", "") }
		proceed = make(chan struct{})
		slow, regular, once := dial(), dial(), dial()
		get(slow, "/slow")
		get(once, "/")
		if !succeeded(once) {
			t.Fatal("no response")
		}
		silent := []net.Conn{dial(), dial()}
		if _, err := io.WriteString(silent[1], "GET / HT"); err != nil {
			t.Fatal(err)
		}
		for range 8 {
			time.Sleep(time.Second)
			get(regular, "/")
			if !succeeded(regular) {
				t.Fatal("an active connection was closed")
			}
			get(dial(), "/") // its response is never read
		}
		for _, c := range append(silent, once) {
			if _, err := c.Read(make([]byte, 1)); err != io.EOF {
				t.Errorf("a connection without a request is open: %v", err)
			}
		}
		close(proceed)
		if !succeeded(slow) {
			t.Error("a running request was aborted")
		}
	})
}

func TestNoKeepAlive(t *testing.T) {
	h := func(ctx, *web.Request) *web.Response { return filtertest.Response(200, "x") }
	withServer(t, web.ServerConfig{IdleTimeout: -1}, h, func(t *testing.T, dial func() net.Conn) {
		c := dial()
		send(t, c, "GET / HTTP/1.1", "Host: h", "", "")
		resp, _, err := receive(t, c, "GET")
		if err != nil || !resp.Close {
			t.Fatal(resp, err)
		}
		if n, err := c.Read(make([]byte, 1)); err == nil {
			t.Errorf("the connection is open and gave %d bytes", n)
		}
	})
}

func TestTLS(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Unix(1_900_000_000, 0), DNSNames: []string{"h"}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	cert := &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
	var url, sub string
	h := func(_ ctx, req *web.Request) *web.Response {
		url, sub = req.HostURL(), req.Sub("GET", "/", "X").HostURL()
		return filtertest.Response(200, "secret")
	}
	withServer(t, web.ServerConfig{Certificate: cert}, h, func(t *testing.T, dial func() net.Conn) {
		raw := dial()
		c := tls.Client(raw, &tls.Config{InsecureSkipVerify: true})
		send(t, c, "GET / HTTP/1.1", "Host: h:443", "", "")
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil || resp.StatusCode != 200 {
			t.Fatal(resp, err)
		}
		_ = resp.Body.Close()
	})
	if url != "https://h" || sub != url {
		t.Errorf("host URL %q, %q", url, sub)
	}
}

func TestConnectionHeader(t *testing.T) {
	h := func(ctx, *web.Request) *web.Response { return filtertest.Response(200, "x") }
	for _, tt := range []struct{ request, want string }{
		{"GET / HTTP/1.1\r\nHost: h\r\n\r\n", ""},
		{"GET / HTTP/1.1\r\nHost: h\r\nConnection: Keep-Alive\r\n\r\n", "keep-alive"},
		{"GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n", "close"},
		{"GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", "keep-alive"},
		{"GET / HTTP/1.0\r\n\r\n", ""},
	} {
		t.Run(tt.request, func(t *testing.T) {
			withServerConn(t, h, func(t *testing.T, c net.Conn) {
				send(t, c, tt.request)
				b := make([]byte, 4096)
				n, err := c.Read(b)
				if err != nil {
					t.Fatal(err)
				}
				found := strings.Contains(string(b[:n]), "\r\nConnection: "+tt.want+"\r\n")
				if found != (tt.want != "") || strings.Count(string(b[:n]), "Connection:") > 1 {
					t.Errorf("%q", b[:n])
				}
			})
		})
	}
}

// An HTTP/1.0 client may omit the Host header.
func TestHostOfOldClients(t *testing.T) {
	var host string
	h := func(_ ctx, req *web.Request) *web.Response {
		host = req.Host
		return filtertest.Response(200, "")
	}
	withServerConn(t, h, func(t *testing.T, c net.Conn) {
		send(t, c, "GET / HTTP/1.0", "", "")
		if resp, _, err := receive(t, c, "GET"); err != nil || resp.StatusCode != 200 {
			t.Fatal(resp, err)
		}
	})
	if host == "" {
		t.Error("no host")
	}
}
