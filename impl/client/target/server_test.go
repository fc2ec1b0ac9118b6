package target

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"go.uber.org/goleak"

	"apus/impl/host"
	"apus/impl/host/real"
	"apus/sim/rabbitmq"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	// Every secret of these tests begins with "secret".
	password = "secret:/?#@,%word"
	// maxBody is the servers' limit on a message.
	maxBody = 100_000
)

func login(password string) string { return url.UserPassword("apus", password).String() + "@" }

func realHost() *host.Host { return real.New("test", slog.New(slog.DiscardHandler)) }

// port is a listener on loopback that can fail in front of any server.
type port struct {
	net.Listener
	hung atomic.Bool // the server reads nothing more
	mu   sync.Mutex
	all  []net.Conn
}

func listen(t *testing.T) *port {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	p := &port{Listener: l}
	t.Cleanup(func() { _ = l.Close(); p.disconnect() })
	return p
}

func (p *port) Accept() (net.Conn, error) {
	c, err := p.Listener.Accept()
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = append(p.all, c)
	return &serverConn{c, p}, nil
}

func (p *port) disconnect() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.all {
		_ = c.Close()
	}
}

type serverConn struct {
	net.Conn
	port *port
}

func (c *serverConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.port.hung.Load() {
		_, _ = io.Copy(io.Discard, c.Conn)
		return 0, io.EOF
	}
	return n, err
}

type portNet struct {
	host.Net
	port *port
}

func (n portNet) Listen(string) (net.Listener, error) { return n.port, nil }

// clientNet counts the sender's open connections. While it is down, new ones are refused.
type clientNet struct {
	host.Net
	open atomic.Int64
	down atomic.Bool
}

func (n *clientNet) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if n.down.Load() {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	}
	c, err := n.Net.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	n.open.Add(1)
	return &clientConn{c, sync.OnceFunc(func() { n.open.Add(-1) })}, nil
}

type clientConn struct {
	net.Conn
	closed func()
}

func (c *clientConn) Close() error { c.closed(); return c.Conn.Close() }

// server is a running target.
type server struct {
	*port
	config func(password string) Config
	// received returns the messages so far. Only Kafka knows their keys.
	received func() []Message
}

// start starts a server. settings is nil without TLS.
type start func(t *testing.T, settings *tls.Config) server

func startWebhook(t *testing.T, settings *tls.Config) server {
	var mu sync.Mutex
	var got []Message
	p := listen(t)
	s := &httptest.Server{Listener: p, TLS: settings, Config: &http.Server{ErrorLog: log.New(io.Discard, "", 0)}}
	s.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		switch body, err := io.ReadAll(r.Body); {
		case err != nil || r.Header.Get("Authorization") != "Bearer "+password || r.RequestURI != "/secret-path?key=secret-query":
			http.Error(w, r.RequestURI+r.Header.Get("Authorization"), http.StatusUnauthorized)
		case len(body) > maxBody:
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		default:
			got = append(got, Message{Body: body})
		}
	})
	if t.Cleanup(s.Close); settings != nil {
		s.StartTLS()
	} else {
		s.Start()
	}
	return server{
		p, func(password string) Config {
			return Config{URL: s.URL + "/secret-path?key=secret-query", Token: password}
		},
		func() []Message { mu.Lock(); defer mu.Unlock(); return got },
	}
}

func startRabbitMQ(t *testing.T, settings *tls.Config) (*rabbitmq.Server, *port) {
	p := listen(t)
	s := rabbitmq.New(portNet{port: p}, "", rabbitmq.Config{Username: "apus", Password: password, VirtualHost: "/", TLS: settings, MaxMessageSize: maxBody})
	stop, err := s.Start()
	require.NoError(t, err)
	t.Cleanup(stop)
	return s, p
}

func startAMQP(t *testing.T, settings *tls.Config) server {
	s, p := startRabbitMQ(t, settings)
	scheme := map[bool]string{false: "amqp://", true: "amqps://"}[settings != nil]
	var got []Message
	return server{
		p, func(password string) Config {
			return Config{URL: scheme + login(password) + p.Addr().String() + "?exchange=x&queue=q"}
		},
		func() []Message {
			for _, body := range s.Take("q") {
				got = append(got, Message{Body: body})
			}
			return got
		},
	}
}

func startKfake(t *testing.T, options ...kfake.Opt) (*kfake.Cluster, *port) {
	p := listen(t)
	c, err := kfake.NewCluster(append(options, kfake.NumBrokers(1), kfake.ListenFn(func(_, _ string) (net.Listener, error) { return p, nil }))...)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c, p
}

func startKafka(t *testing.T, settings *tls.Config) server {
	options := []kfake.Opt{
		kfake.AllowAutoTopicCreation(), kfake.DefaultNumPartitions(3), kfake.EnableSASL(), kfake.Superuser("PLAIN", "apus", password),
		kfake.BrokerConfigs(map[string]string{"message.max.bytes": strconv.Itoa(maxBody)}),
	}
	query, consume := "", []kgo.Opt{kgo.ConsumeTopics("events"), kgo.SASL(plain.Auth{User: "apus", Pass: password}.AsMechanism())}
	if settings != nil {
		options, query, consume = append(options, kfake.TLS(settings)), "?tls=true", append(consume, kgo.DialTLSConfig(&tls.Config{RootCAs: settings.RootCAs}))
	}
	c, p := startKfake(t, options...)
	return server{
		p, func(password string) Config {
			return Config{URL: "kafka://" + login(password) + p.Addr().String() + "/events" + query}
		},
		func() (got []Message) {
			total := 0
			for _, partition := range c.PartitionInfos("events") {
				total += int(partition.HighWatermark)
			}
			consumer, err := kgo.NewClient(append(consume, kgo.SeedBrokers(p.Addr().String()), kgo.DisableClientMetrics(), kgo.FetchMaxWait(10*time.Millisecond))...)
			require.NoError(t, err)
			defer consumer.Close()
			for len(got) < total {
				fetches := consumer.PollFetches(t.Context())
				require.NoError(t, fetches.Err())
				fetches.EachRecord(func(r *kgo.Record) { got = append(got, Message{string(r.Key), r.Value}) })
			}
			return got
		},
	}
}
