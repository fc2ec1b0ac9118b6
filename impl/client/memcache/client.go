package memcache

import (
	"context"
	"crypto/md5"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"net"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/event"
	"apus/impl/host"
)

const (
	defaultPort   = "11211"
	pointsPerNode = 50
	pickleFlag    = 1 // values written by old Swift releases; never decoded
	jsonFlag      = 2
	// maxRelative is the longest expiry that memcached interprets as a duration.
	maxRelative = 30 * 24 * time.Hour
	maxValue    = 64 << 20
)

// ClientConfig configures a Client. Zero fields have Swift's defaults.
type ClientConfig struct {
	Servers []string // "host[:port]"
	// PythonMemcached selects the conventions of the library python-memcached, which
	// keystonemiddleware uses, instead of Swift's: keys are sent as they are, and must be valid in
	// memcached's protocol; a key's CRC-32 selects the server; and values have no flags.
	PythonMemcached bool
	// ConnectTimeout defaults to 0.3 s, IOTimeout (per exchange) to 2 s, and PoolTimeout
	// (waiting for a free connection) to 1 s.
	ConnectTimeout, IOTimeout, PoolTimeout time.Duration
	MaxConns                               int // per server; default 2
	Tries                                  int // servers tried per key; default 3
	// A server with more than ErrorLimit errors (default 10; negative: none) within
	// ErrorInterval (default 60 s) is error-limited for that interval, or until it responds
	// to a probe. A negative interval disables error limiting.
	ErrorLimit    int
	ErrorInterval time.Duration
	// TLS, if not nil, enables TLS. Each server's certificate must match its configured name
	// or address.
	TLS *tls.Config
	// LargeValue is the value size from which a warning is logged; zero disables the warning.
	LargeValue int
	Log        *slog.Logger
	// Events receives the duration of every operation, and an additional timing for each
	// failure.
	Events *event.Sink
}

func (c ClientConfig) withDefaults() ClientConfig {
	for _, d := range []struct {
		p   *time.Duration
		def time.Duration
	}{
		{&c.ConnectTimeout, 300 * time.Millisecond}, {&c.IOTimeout, 2 * time.Second},
		{&c.PoolTimeout, time.Second}, {&c.ErrorInterval, time.Minute},
	} {
		if *d.p == 0 {
			*d.p = d.def
		}
	}
	for _, n := range []struct {
		p   *int
		def int
	}{{&c.MaxConns, 2}, {&c.Tries, 3}, {&c.ErrorLimit, 10}} {
		if *n.p == 0 {
			*n.p = n.def
		}
	}
	c.ErrorLimit = max(c.ErrorLimit, 0)
	c.Tries = min(c.Tries, len(c.Servers))
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}

// Client implements memcached's text protocol for a consistent-hash ring of servers. Servers
// are placed on the ring at the MD5 of "<server>-<0…49>", keys are sent as their MD5, and
// values carry the JSON flag. A Client therefore shares entries with Python Swift if the
// values are JSON.
type Client struct {
	cfg    ClientConfig
	net    host.Net
	clock  host.Clock
	points []point // by hash
	watch  host.Stopwatch
	nodes  map[string]*node
	probes sync.WaitGroup
}

type point struct {
	hash string
	node *node
}

// node is one server. Its slots channel is the connection pool; a nil slot stands for a
// connection that has yet to be dialed.
type node struct {
	name, addr string
	slots      chan *conn
	reading    chan struct{} // semaphore for in-flight get batches
	failures   atomic.Int64  // of connections; each makes the older ones suspect
	mu         struct {
		sync.Mutex
		errors       []time.Duration // times of recent errors, relative to the client's start
		limitedUntil time.Duration
		probe        *probe // in progress, or nil
		open         *batch // gets that have not been sent yet
	}
}

// NewClient returns a Client that connects on first use.
func NewClient(n host.Net, clock host.Clock, cfg ClientConfig) (*Client, error) {
	cfg = cfg.withDefaults()
	if len(cfg.Servers) == 0 {
		return nil, errors.New("memcache: no servers")
	}
	c := &Client{cfg: cfg, net: n, clock: clock, watch: host.StartStopwatch(), nodes: map[string]*node{}}
	for _, name := range cfg.Servers {
		if c.nodes[name] != nil {
			continue
		}
		nd := &node{
			name: name, addr: withPort(name), slots: make(chan *conn, cfg.MaxConns), reading: make(chan struct{}, maxBatchesInFlight),
		}
		for range cfg.MaxConns {
			nd.slots <- nil
		}
		for range maxBatchesInFlight {
			nd.reading <- struct{}{}
		}
		c.nodes[name] = nd
		for i := range pointsPerNode {
			c.points = append(c.points, point{hashKey(fmt.Sprintf("%s-%d", name, i)), nd})
		}
	}
	sort.Slice(c.points, func(i, j int) bool { return c.points[i].hash < c.points[j].hash })
	return c, nil
}

func withPort(server string) string {
	if _, _, err := net.SplitHostPort(server); err == nil {
		return server
	}
	return net.JoinHostPort(strings.Trim(server, "[]"), defaultPort)
}

// keyPrefix returns key without its last path element.
func keyPrefix(key string) string { return key[:max(strings.LastIndexByte(key, '/'), 0)] }

func hashKey(key string) string {
	sum := md5.Sum([]byte(key))
	return hex.EncodeToString(sum[:])
}

// wireKey returns a key as it is sent to the servers.
func (c *Client) wireKey(key string) string {
	if c.cfg.PythonMemcached {
		return key
	}
	return hashKey(key)
}

// order returns the servers to try for a key. Like Swift, it starts at the second point after
// the key's hash and continues around the ring. With PythonMemcached, it returns one server.
func (c *Client) order(hash string) []*node {
	if c.cfg.PythonMemcached {
		n := max(int(crc32.ChecksumIEEE([]byte(hash))>>16&0x7fff), 1)
		return []*node{c.nodes[c.cfg.Servers[n%len(c.cfg.Servers)]]}
	}
	at := sort.Search(len(c.points), func(i int) bool { return c.points[i].hash > hash })
	out := make([]*node, 0, min(c.cfg.Tries, len(c.nodes)))
	for i := 0; len(out) < cap(out); i++ {
		if n := c.points[(at+1+i)%len(c.points)].node; !slices.Contains(out, n) {
			out = append(out, n)
		}
	}
	return out
}

// StatsD sample rates of the timing metrics, as in Swift.
const (
	rateSet, rateDelete = 0.1, 0.1
	rateGet             = 0.01
	rateIncr            = 0.001
)

// emitTiming reports the time since watch was started as an operation's duration.
func (c *Client) emitTiming(verb string, rate float64, watch host.Stopwatch) {
	c.cfg.Events.EmitTiming(event.Timing{Name: "memcached." + verb + ".timing", Duration: watch.Elapsed(), Rate: rate})
}

// Set stores the value on the first server that responds.
func (c *Client) Set(ctx context.Context, key string, value []byte, ttl time.Duration) error {
	defer c.emitTiming("set", rateSet, host.StartStopwatch())
	hash := c.wireKey(key)
	if c.cfg.LargeValue > 0 && len(value) >= c.cfg.LargeValue {
		c.cfg.Log.Warn("large value stored in memcached", "key_prefix", keyPrefix(key), "bytes", len(value))
	}
	flags := jsonFlag
	if c.cfg.PythonMemcached {
		flags = 0
	}
	tooLarge := false
	err := c.do(ctx, "set", hash, func(cn *conn) error {
		line, err := cn.roundTrip(fmt.Appendf(nil, "set %s %d %d %d\r\n%s\r\n", hash, flags, c.expiry(ttl), len(value), value))
		// That refusal is no failure of the server, which other keys still need.
		if tooLarge = line == "SERVER_ERROR object too large for cache"; err == nil && line != "STORED" && !tooLarge {
			err = fmt.Errorf("unexpected response to set: %q", line)
		}
		return err
	})
	if tooLarge {
		c.cfg.Log.Warn("value is too large for memcached", "key_prefix", keyPrefix(key), "bytes", len(value))
		return fmt.Errorf("a value of %d bytes is too large for memcached", len(value))
	}
	return err
}

// Delete removes the key from the first server that responds.
func (c *Client) Delete(ctx context.Context, key string) {
	defer c.emitTiming("delete", rateDelete, host.StartStopwatch())
	hash := c.wireKey(key)
	_ = c.do(ctx, "delete", hash, func(cn *conn) error {
		_, err := cn.roundTrip([]byte("delete " + hash + "\r\n"))
		return err
	})
}

// Incr adds delta to a counter, which starts at zero and does not fall below,
// and returns its new value.
func (c *Client) Incr(ctx context.Context, key string, delta int64, ttl time.Duration) (int64, error) {
	verb := "incr"
	if delta < 0 {
		verb = "decr"
	}
	defer c.emitTiming(verb, rateIncr, host.StartStopwatch())
	var value int64
	hash := c.wireKey(key)
	err := c.do(ctx, verbIncr, hash, func(cn *conn) (err error) {
		value, err = incr(cn, hash, delta, c.expiry(ttl))
		return err
	})
	return value, err
}

// expiry returns memcached's expiry value: seconds from now, or a Unix time for a long TTL.
// Seconds are rounded up, because 0 means that the entry never expires.
func (c *Client) expiry(ttl time.Duration) int64 {
	if ttl > maxRelative {
		return c.clock.Now().Add(ttl).Unix()
	}
	if ttl > 0 {
		ttl += time.Second - 1
	}
	return int64(ttl / time.Second)
}

// Close waits for probes, and closes the idle connections.
func (c *Client) Close() {
	c.probes.Wait()
	for _, n := range c.nodes {
		for range c.cfg.MaxConns {
			select {
			case cn := <-n.slots:
				if cn != nil {
					_ = cn.Close()
				}
				n.slots <- nil
			default:
			}
		}
	}
}

// verbIncr names the only operation that must not be repeated.
const verbIncr = "incr"

var errPool = errors.New("timed out waiting for a free connection")

var errNoServer = errors.New("no memcached server responded")

// do runs an exchange on each of the key's servers in turn until it succeeds.
func (c *Client) do(ctx context.Context, verb, hash string, exchange func(*conn) error) error {
	for _, n := range c.order(hash) {
		if c.limited(n) {
			continue
		}
		err := c.trackErrors(ctx, n, verb, func() error { return c.exchange(ctx, n, verb != verbIncr, exchange) })
		if err == nil || ctx.Err() != nil {
			return err
		}
	}
	return errNoServer
}

// trackErrors runs exchange, and logs and counts its failure against the server.
func (c *Client) trackErrors(ctx context.Context, n *node, verb string, exchange func() error) error {
	watch := host.StartStopwatch()
	err := exchange()
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	c.cfg.Log.Error("memcached failed", "server", n.name, "verb", verb, "err", err)
	c.cfg.Events.EmitTiming(event.Timing{Name: "memcached." + verb + "." + errorKind(err) + ".timing", Duration: watch.Elapsed()})
	if !errors.Is(err, errStale) {
		n.recordError(c.watch.Elapsed(), c.cfg.ErrorLimit, c.cfg.ErrorInterval)
	}
	return err
}

// errorKind returns the name of a failure in metrics.
func errorKind(err error) string {
	if timedOut(err) || errors.Is(err, errPool) {
		return "timeout"
	}
	return "conn_err"
}

// acquire takes a slot, waiting up to timeout for one to become free.
func acquire[T any](ctx context.Context, slots <-chan T, timeout time.Duration) (slot T, err error) {
	select {
	case slot = <-slots:
		return slot, nil
	default:
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case slot = <-slots:
		return slot, nil
	case <-timer.C:
		return slot, errPool
	case <-ctx.Done():
		return slot, ctx.Err()
	}
}

// roundTrip sends a command and reads the first line of the response.
func (cn *conn) roundTrip(command []byte) (string, error) {
	if _, err := cn.Write(command); err != nil {
		return "", err
	}
	return cn.line()
}

func (cn *conn) line() (string, error) {
	line, err := cn.rd.ReadSlice('\n')
	if err != nil {
		return "", err
	}
	return strings.TrimRight(string(line), "\r\n"), nil
}

// incr increments the counter, or adds it if it is missing. Another client may add it between
// the two commands.
func incr(cn *conn, hash string, delta, expiry int64) (int64, error) {
	verb, step := "incr", delta
	if delta < 0 {
		verb, step = "decr", -delta
	}
	count := func() (int64, bool, error) {
		line, err := cn.roundTrip(fmt.Appendf(nil, "%s %s %d\r\n", verb, hash, step))
		if err != nil || line == "NOT_FOUND" {
			return 0, false, err
		}
		n, err := strconv.ParseInt(strings.TrimSpace(line), 10, 64)
		return n, true, err
	}
	n, ok, err := count()
	if ok || err != nil {
		return n, err
	}
	start := max(delta, 0)
	text := strconv.FormatInt(start, 10)
	line, err := cn.roundTrip(fmt.Appendf(nil, "add %s 0 %d %d\r\n%s\r\n", hash, expiry, len(text), text))
	if err != nil || line == "STORED" {
		return start, err
	}
	n, ok, err = count()
	if err == nil && !ok {
		err = errors.New("counter disappeared during the increment")
	}
	return n, err
}
