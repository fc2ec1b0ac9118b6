package nodetls_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/backend"
	"apus/impl/client/nodetls"
	"apus/impl/client/nodetls/nodetlstest"
	"apus/impl/client/tlsconfig"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/host/memory"
	"apus/impl/middleware/filtertest"
	"apus/impl/web"
	simnet "apus/sim/net"
)

const (
	now           = 1_800_000_000
	addr          = "10.0.0.1:6200"
	nodeTimeout   = 7 * time.Second
	clientTimeout = 20 * time.Second
	idleTimeout   = time.Hour
)

var tomorrow, yesterday = time.Unix(now+86400, 0), time.Unix(now-86400, 0)

// world has two nodes with certificates of one CA. Neither uses them before serve or connect is called.
type world struct {
	t              *testing.T
	net            *simnet.Network
	ca             *nodetlstest.Certificate
	server, client *node
	requests       atomic.Int64 // that have reached the server's handler
}

type node struct {
	*host.Host
	t    *testing.T
	cert *nodetlstest.Certificate
	cfg  config.NodeTLS
	log  strings.Builder
}

func bubble(t *testing.T, name string, test func(t *testing.T, w *world)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := &world{t: t, net: simnet.New(rand.New(rand.NewPCG(1, 2)), simnet.Config{}), ca: nodetlstest.NewCA()}
			w.server, w.client = w.node("10.0.0.1"), w.node("10.0.0.2")
			test(t, w)
		})
	})
}

func (w *world) node(ip string) *node {
	clock := filtertest.NewClock(now)
	n := &node{t: w.t, cfg: config.NodeTLS{CA: "/ca.pem", Cert: "/node.pem", Key: "/node.pem"}}
	n.Host = &host.Host{FS: memory.New(1<<20, clock), Net: w.net.Process("node", ip), Clock: clock, Log: slog.New(slog.NewTextHandler(&n.log, nil))}
	n.write("/ca.pem", w.ca.CertPEM)
	n.install(w.ca.Issue(tomorrow))
	return n
}

func (n *node) write(name, text string) {
	require.NoError(n.t, host.ReplaceFile(n.FS, name, []byte(text)))
}

func (n *node) install(c *nodetlstest.Certificate) {
	n.cert = c
	n.write("/node.pem", c.PEM())
}

// admit writes the members file.
func (n *node) admit(members ...*node) {
	text := "# the nodes\n\n"
	for _, m := range members {
		text += strings.ToUpper(nodetls.Fingerprint(m.cert.Leaf.RawSubjectPublicKeyInfo)) + " a comment\n"
	}
	n.cfg.Members = "/members"
	n.write("/members", text)
}

func (n *node) attach(mode config.TLSMode) *nodetls.Identity {
	n.cfg.Mode = mode
	id, err := nodetls.Attach(n.Host, n.cfg)
	require.NoError(n.t, err)
	return id
}

// serve starts a server that responds with the request's body. It returns a function that stops it.
func (w *world) serve(mode config.TLSMode) (stop func()) {
	cfg := web.ServerConfig{Clock: w.server.Clock, Log: w.server.Log, ClientTimeout: clientTimeout, IdleTimeout: idleTimeout}
	if id := w.server.attach(mode); id != nil {
		cfg.TLS = &web.TLSHooks{Listener: func(ln net.Listener) net.Listener { return id.Listener(ln, mode < config.TLSRequire) }}
	}
	echo := web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
		w.requests.Add(1)
		body, err := io.ReadAll(req.Body)
		if err != nil {
			return web.NewResponse(http.StatusBadRequest)
		}
		return filtertest.Response(http.StatusOK, string(body))
	})
	ln, err := w.server.Net.Listen(addr)
	require.NoError(w.t, err)
	ctx, cancel := context.WithCancel(w.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := web.NewServer(echo, cfg).Serve(ctx, ln); err != nil {
			w.t.Error(err)
		}
	}()
	stop = func() { cancel(); <-done }
	w.t.Cleanup(stop)
	return stop
}

func (w *world) connect(mode config.TLSMode) *backend.Client {
	w.client.attach(mode)
	c := backend.New(w.client.NodeNet(), backend.Config{NodeTimeout: nodeTimeout, IdleTimeout: idleTimeout})
	w.t.Cleanup(c.Close)
	return c
}

// echo sends a body of several TLS records. The client cannot repeat such a request on another connection.
func (w *world) echo(c *backend.Client) error {
	body := strings.Repeat("0123456789", 10_000)
	resp, err := c.Do(w.t.Context(), &backend.Request{
		Method: http.MethodPut, Addr: addr, Path: "/", Header: http.Header{}, Body: io.MultiReader(strings.NewReader(body)), ContentLength: -1,
	})
	if err != nil {
		return err
	}
	got, err := resp.ReadAll(1 << 20)
	if err == nil && string(got) != body {
		err = fmt.Errorf("status %d with %d wrong bytes", resp.Status, len(got))
	}
	return err
}

func (w *world) dial(n host.Net) net.Conn {
	c, err := n.Dial(w.t.Context(), addr)
	require.NoError(w.t, err)
	w.t.Cleanup(func() { c.Close() })
	return c
}

const request = "GET / HTTP/1.1\r\nHost: h\r\n\r\n"

// get sends a request on a connection and returns what one read yields.
func get(c net.Conn) (string, error) {
	if _, err := io.WriteString(c, request); err != nil {
		return "", err
	}
	response := make([]byte, 4096)
	n, err := c.Read(response)
	return string(response[:n]), err
}

func TestPairsOfModes(t *testing.T) {
	for server := range config.TLSRequire + 1 {
		for client := range config.TLSRequire + 1 {
			bubble(t, fmt.Sprint(client, " to ", server), func(t *testing.T, w *world) {
				w.serve(server)
				err := w.echo(w.connect(client))
				if server == config.TLSOff && client >= config.TLSConnect || server == config.TLSRequire && client < config.TLSConnect {
					require.Error(t, err)
					require.Zero(t, w.requests.Load())
					require.Greater(t, max(server-client, client-server), config.TLSMode(1), "adjacent modes must work")
				} else {
					require.NoError(t, err)
				}
			})
		}
	}
}

// A process may dial an address that a client has named, so only its connections to nodes are exempt.
func TestOwnProcessNeedsNoTLS(t *testing.T) {
	bubble(t, "", func(t *testing.T, w *world) {
		w.server.install(w.ca.Issue(yesterday)) // any handshake fails
		w.serve(config.TLSRequire)
		neighbor := w.node("10.0.0.1")
		neighbor.attach(config.TLSRequire)
		for _, n := range []host.Net{w.server.Net, neighbor.Net, neighbor.NodeNet()} {
			_, err := get(w.dial(n))
			require.Error(t, err)
		}
		require.Zero(t, w.requests.Load())
		response, err := get(w.dial(w.server.NodeNet()))
		require.NoError(t, err)
		require.Contains(t, response, "200 OK")
	})
}

func TestLockedOutNodeRefusesItself(t *testing.T) {
	bubble(t, "", func(t *testing.T, w *world) {
		other := w.client
		w.client = w.server
		w.server.admit(w.server, other)
		w.serve(config.TLSRequire)
		c := w.connect(config.TLSRequire)
		require.NoError(t, w.echo(c))
		w.server.admit(other)
		time.Sleep(time.Minute)
		require.Error(t, w.echo(c))
	})
}

// Each flaw is refused by a server in its client, and by a client in its server.
func TestStrangersGetNothing(t *testing.T) {
	for reason, spoil := range map[string]func(w *world, stranger, other *node){
		"unknown authority": func(_ *world, n, _ *node) { n.install(nodetlstest.NewCA().Issue(tomorrow)) },
		"has expired":       func(w *world, n, _ *node) { n.install(w.ca.Issue(yesterday)) },
		"not a member":      func(_ *world, _, other *node) { other.admit(other) },
	} {
		bubble(t, "client: "+reason, func(t *testing.T, w *world) {
			spoil(w, w.client, w.server)
			stop := w.serve(config.TLSRequire)
			w.client.attach(config.TLSRequire)
			response, err := get(w.dial(w.client.NodeNet()))
			require.True(t, nodetls.IsRefusal(err), err)
			require.Empty(t, response)
			stop()
			require.Zero(t, w.requests.Load())
			require.Contains(t, w.server.log.String(), reason)
		})
		bubble(t, "server: "+reason, func(t *testing.T, w *world) {
			spoil(w, w.server, w.client)
			w.serve(config.TLSRequire)
			require.ErrorContains(t, w.echo(w.connect(config.TLSRequire)), reason)
			require.Zero(t, w.requests.Load())
		})
	}
	bubble(t, "no certificate", func(t *testing.T, w *world) {
		stop := w.serve(config.TLSRequire)
		for _, c := range []net.Conn{tls.Client(w.dial(w.client.Net), &tls.Config{InsecureSkipVerify: true}), w.dial(w.client.Net)} {
			response, err := get(c)
			require.Error(t, err)
			require.Empty(t, response)
		}
		stop()
		require.Zero(t, w.requests.Load())
		require.Equal(t, 1, strings.Count(w.server.log.String(), "refusing a connection"), "strangers must not flood the log")
	})
}

func TestConnectionEndsWithMembership(t *testing.T) {
	for _, end := range []string{"server", "client"} {
		bubble(t, "at the "+end, func(t *testing.T, w *world) {
			n := map[string]*node{"server": w.server, "client": w.client}[end]
			n.admit(w.server, w.client)
			w.serve(config.TLSRequire)
			w.client.attach(config.TLSRequire)
			c := w.dial(w.client.NodeNet())
			response, err := get(c)
			require.NoError(t, err)
			require.Contains(t, response, "200 OK")

			for _, members := range [][]*node{{n}, {w.server, w.client}} { // it stays closed if the key returns
				n.admit(members...)
				time.Sleep(tlsconfig.ReloadInterval)
				response, err = get(c)
				require.Error(t, err)
				require.Empty(t, response)
			}
			require.EqualValues(t, 1, w.requests.Load())
			require.NoError(t, w.echo(w.connect(config.TLSRequire)))
		})
	}
}

func TestNewMemberIsAcceptedAtOnce(t *testing.T) {
	for _, end := range []string{"server", "client"} {
		bubble(t, "at the "+end, func(t *testing.T, w *world) {
			n := map[string]*node{"server": w.server, "client": w.client}[end]
			n.admit(n)
			w.serve(config.TLSRequire)
			c := w.connect(config.TLSRequire)
			require.Error(t, w.echo(c))
			n.admit(w.server, w.client)
			require.NoError(t, w.echo(c))
		})
	}
}

func TestRenewal(t *testing.T) {
	bubble(t, "new CA", func(t *testing.T, w *world) {
		w.serve(config.TLSRequire)
		c, ca := w.connect(config.TLSRequire), nodetlstest.NewCA()
		renew := func(n *node) {
			n.write("/ca.pem", ca.CertPEM)
			n.install(ca.Issue(tomorrow))
			time.Sleep(tlsconfig.ReloadInterval)
		}
		renew(w.server)
		require.ErrorContains(t, w.echo(c), "unknown authority")
		renew(w.client)
		require.NoError(t, w.echo(c))
	})
}

// A damaged file prevents a start, but a running node keeps what it has read before.
func TestDamagedFiles(t *testing.T) {
	for name, damage := range map[string]func(n *node){
		"truncated key":     func(n *node) { n.write("/node.pem", n.cert.PEM()[:len(n.cert.PEM())-40]) },
		"wrong key":         func(n *node) { n.write("/node.pem", n.cert.CertPEM+nodetlstest.NewCA().KeyPEM) },
		"empty CA":          func(n *node) { n.write("/ca.pem", "") },
		"empty members":     func(n *node) { n.write("/members", "") },
		"truncated members": func(n *node) { n.write("/members", strings.Repeat("ab", 32)+"\nabcd") },
		"missing members":   func(n *node) { require.NoError(n.t, n.FS.Remove("/members")) },
	} {
		bubble(t, name, func(t *testing.T, w *world) {
			w.server.admit(w.client)
			stop := w.serve(config.TLSRequire)
			damage(w.server)
			for range 2 {
				time.Sleep(tlsconfig.ReloadInterval)
				require.NoError(t, w.echo(w.connect(config.TLSRequire)))
			}
			stop()
			require.Equal(t, 1, strings.Count(w.server.log.String(), "keeping the old one"))
			_, err := nodetls.Load(w.server.Host, w.server.cfg)
			require.ErrorContains(t, err, "[node-tls] in swift.conf")
		})
	}
}

func TestHangingHandshake(t *testing.T) {
	for name, send := range map[string]func(w *world, c *backend.Client) error{
		"Do": (*world).echo,
		"Put": func(w *world, c *backend.Client) error {
			_, _, err := c.StartPut(w.t.Context(), &backend.Request{Method: http.MethodPut, Addr: addr, Path: "/", Header: http.Header{}, ContentLength: -1})
			return err
		},
	} {
		bubble(t, "server hangs in "+name, func(t *testing.T, w *world) {
			ln, err := w.server.Net.Listen(addr)
			require.NoError(t, err)
			defer ln.Close()
			c, begun := w.connect(config.TLSRequire), time.Now()
			err = send(w, c)
			require.True(t, backend.TimedOut(err), err)
			require.InDelta(t, nodeTimeout.Seconds(), time.Since(begun).Seconds(), 0.1)
			require.True(t, c.IsHung(t.Context(), addr, time.Second))
		})
	}
	for name, sent := range map[string]string{"before": "", "within": "\x16\x03\x01\x02"} {
		bubble(t, "client hangs "+name+" its hello", func(t *testing.T, w *world) {
			w.serve(config.TLSRequire)
			c, begun := w.dial(w.client.Net), time.Now()
			_, err := io.WriteString(c, sent)
			require.NoError(t, err)
			require.NoError(t, w.echo(w.connect(config.TLSRequire)), "others are served meanwhile")
			response, err := io.ReadAll(c)
			require.NoError(t, err)
			require.Empty(t, response)
			require.InDelta(t, clientTimeout.Seconds(), time.Since(begun).Seconds(), 0.1)
		})
	}
}

// countingNet counts the connections that a process opens.
type countingNet struct {
	*simnet.Process
	dials int
}

func (n *countingNet) Dial(ctx context.Context, addr string) (net.Conn, error) {
	n.dials++
	return n.Process.Dial(ctx, addr)
}

func TestPooledConnectionsAreProbed(t *testing.T) {
	bubble(t, "restart", func(t *testing.T, w *world) {
		counter := &countingNet{Process: w.client.Net.(*simnet.Process)}
		w.client.Net = counter
		c := w.connect(config.TLSRequire)
		for starts := 1; starts <= 2; starts++ {
			stop := w.serve(config.TLSRequire)
			for range 3 {
				require.NoError(t, w.echo(c))
				time.Sleep(time.Second)
			}
			require.Equal(t, starts, counter.dials)
			idle := w.dial(w.client.NodeNet())
			counter.dials--
			_, err := get(idle)
			require.NoError(t, err)
			quiet := w.client.NodeNet().(host.Prober).Probe(idle)
			require.True(t, quiet())
			stop()
			time.Sleep(time.Second)
			require.False(t, quiet())
		}
	})
}

func TestAttachDir(t *testing.T) {
	bubble(t, "modes", func(t *testing.T, w *world) {
		w.serve(config.TLSRequire)
		n := w.client
		n.write("/swift.conf", "[node-tls]\nmode = connect\nca_file = ca.pem\ncert_file = node.pem\n")
		require.NoError(t, nodetls.AttachDir(n.Host, "/"))
		response, err := get(w.dial(n.NodeNet()))
		require.NoError(t, err)
		require.Contains(t, response, "200 OK")

		require.NoError(t, nodetls.AttachDir(n.Host, "/only-rings"))
		require.Nil(t, n.Nodes)
		for options, want := range map[string]string{"mode = on": "must be off, accept, connect or require", "mode = accept": "/tls/node.pem"} {
			n.write("/swift.conf", "[node-tls]\n"+options)
			require.ErrorContains(t, nodetls.AttachDir(n.Host, "/"), want)
		}
	})
}
