// Package fanout turns one proxy request into requests to several storage nodes. [Fanout.Put]
// streams a body to several nodes at once, [Fanout.Get] reads from one node and resumes on
// another if it fails, and [Fanout.Each] sends small requests to all replicas.
//
// Pure functions (quorum.go, selector.go) choose the nodes, the quorum and the response for
// the client. The rest of the package performs the I/O.
//
// # Failure detection
//
// A node with too many errors is error-limited (limiter.go), and requests avoid it. That changes
// the order of the nodes (nodes.go) but excludes none that is needed. A read asks an avoided
// primary after the others and before any handoff. A write passes over it only while the other
// primaries are a quorum, and recalls it as soon as another node fails or is slow. One request
// per second treats the node as healthy, and any success ends the limit.
//
// No phase of a request waits longer than PostQuorumTimeout once enough nodes have responded
// (wait.go, and uploads.go for bodies). Until then, a node that takes that long is hedged: the
// next node gets the request too. Being slow is no error. The request goes on as a straggler,
// and counts against its node only if it exceeds the node timeout. The exception is a daemon's
// read that finds nothing; see [NodeOptions.AwaitSlow].
//
// # Slow devices
//
// A device that responds within the timeouts is never error-limited, but would still delay every request that
// it takes part in. So the proxy compares its response times with those of the partition's other primaries, for
// each kind of request (pace.go). If all are slow, none is.
//
// A read asks a slow primary last. A few reads per second are repeated on it in the background, which shows when
// it has recovered. A read also asks a primary last whose disk has just been too slow for a write in a strong policy.
//
// A write is still sent to a slow device. In a strong policy, however, a phase that has enough responses waits
// for it only as long again as the others have taken (slow.go), and an upload gives it up once its queue is
// full. In other policies it gets the whole PostQuorumTimeout, because the client's next read may ask that replica alone.
//
// # Ownership
//
// A fan-out finishes everything it started before it returns, with two exceptions. A returned
// response belongs to the caller, and closing its body releases the connection. Requests still
// pending when a quorum has responded may finish in the background: the Fanout owns these
// stragglers, the node timeout bounds each of them, and Close waits for them.
//
// # What each byte of an upload meets
//
// For a replicated object whose length is declared and above Config.HashAbove:
//
//	where          pass                      protects
//	s3api          SHA-256 or S3 checksum    from client to proxy, if the client sends one
//	proxy          MD5                       the ETag; from client to proxy, if the client sends one
//	proxy          CRC32C                    from proxy to object server
//	other machine  TLS, at both ends         against other hosts, if configured
//	object server  CRC32C                    the same as the proxy's, and as block checksums the disk
//
// Each object server computes the MD5 of other bodies itself. Python Swift does so for all.
//
// # Slow primaries
//
// A handoff replaces a primary that is slow to accept an upload, with two exceptions. In a strong
// policy, a primary that has voted on the write stays in the upload, and is awaited if the quorum
// needs it. In a bucket with versioning or object lock, handoffs replace slow primaries only while
// a majority of the primaries remains.
package fanout

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"apus/impl/client/backend"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/keylock"
	"apus/impl/swift"
	"apus/impl/web"
)

// Config holds the tunables of a Fanout. Zero values mean the defaults.
type Config struct {
	NodeTimeout            time.Duration // default 10 s
	RecoverableNodeTimeout time.Duration // for reads that can resume on another node; default NodeTimeout
	PostQuorumTimeout      time.Duration // how long to wait for stragglers after a quorum; default 0.5 s
	ClientChunkSize        int           // of a PUT's body; default 64 KiB
	InlinePut              int           // PUT bodies up to this size are sent with the headers; default none
	HashAbove              int64         // the proxy computes the MD5 of larger PUT bodies for the nodes; default none
	SuppressionLimit       int           // errors tolerated before a node is error-limited; default 10, negative: none
	SuppressionInterval    time.Duration // how long a node stays error-limited at most; default 60 s
	// Timed is set if any Preferences sort by timing.
	Timed        bool
	TimingExpiry time.Duration // how long a measured response time is valid; default 300 s
	// RequestNodes returns how many nodes a request may try, given the number of primaries.
	// The default is twice that number.
	RequestNodes func(primaries int) int
	// Machine, if not nil, tells which nodes are nearest.
	Machine host.AddressLister
	// Log receives the panics of requests to nodes, and warnings about slow devices.
	Log *slog.Logger
}

func (c Config) withDefaults() Config {
	def := func(d *time.Duration, v time.Duration) {
		if *d == 0 {
			*d = v
		}
	}
	def(&c.NodeTimeout, 10*time.Second)
	def(&c.RecoverableNodeTimeout, c.NodeTimeout)
	def(&c.PostQuorumTimeout, 500*time.Millisecond)
	def(&c.SuppressionInterval, time.Minute)
	def(&c.TimingExpiry, 5*time.Minute)
	if c.ClientChunkSize <= 0 {
		c.ClientChunkSize = 64 << 10
	}
	switch {
	case c.SuppressionLimit == 0:
		c.SuppressionLimit = 10
	case c.SuppressionLimit < 0:
		c.SuppressionLimit = 0
	}
	if c.RequestNodes == nil {
		c.RequestNodes = func(n int) int { return 2 * n }
	}
	return c
}

// Fanout sends requests to storage nodes.
type Fanout struct {
	cfg         Config
	client      *backend.Client
	limiter     *limiter
	paces       *paces
	timings     timings
	loads       loads
	locator     locator
	substitutes substitutes
	writeLocks  keylock.Map // serializes conditional writes per object
	writeBacks  singleflight.Group
	events      *event.Sink
	chunks      *backend.Chunks
	largeChunks *backend.Chunks
	baseCtx     context.Context // canceled by Close
	cancel      context.CancelFunc
	background  sync.WaitGroup
}

// New returns a Fanout that uses client. The caller remains responsible for closing client.
func New(client *backend.Client, cfg Config, ev *event.Sink) *Fanout {
	cfg = cfg.withDefaults()
	f := &Fanout{
		cfg: cfg, client: client, events: ev, paces: newPaces(cfg.Log),
		limiter: newLimiter(cfg.SuppressionLimit, cfg.SuppressionInterval, ev),
		chunks:  backend.NewChunks(cfg.ClientChunkSize),
	}
	f.largeChunks = backend.NewChunks(max(cfg.ClientChunkSize, largeChunk))
	f.timings.expiry, f.locator.machine = cfg.TimingExpiry, cfg.Machine
	f.baseCtx, f.cancel = context.WithCancel(context.Background())
	return f
}

// Close waits for stragglers, and cancels them when ctx ends.
func (f *Fanout) Close(ctx context.Context) error {
	stop := context.AfterFunc(ctx, f.cancel)
	f.background.Wait()
	stop()
	f.cancel()
	return ctx.Err()
}

// detach returns a context for backend requests that may outlive the client request. It is
// canceled with req until keep is called, and always when the Fanout closes.
func (f *Fanout) detach(req context.Context) (ctx context.Context, keep func(), cancel context.CancelFunc) {
	ctx, cancel = context.WithCancel(f.baseCtx)
	stop := context.AfterFunc(req, cancel)
	return ctx, func() { stop() }, cancel
}

// Result is a node's response with its small body fully read.
type Result struct {
	Status int
	Header http.Header
	Body   []byte
	Node   *Node // nil in placeholders for missing responses
}

// get returns a header value. It tolerates a nil Header.
func (a *Result) get(name string) string {
	if a.Header == nil {
		return ""
	}
	return a.Header.Get(name)
}

// startRequest notes that a request to a node starts, and returns its stopwatch.
func (f *Fanout) startRequest(node *Node, method string) host.Stopwatch {
	f.limiter.recordRequest(node, method)
	return host.StartStopwatch()
}

// recordTiming records a node's response time if nodes are sorted by timing.
func (f *Fanout) recordTiming(node *Node, sw host.Stopwatch) {
	if f.cfg.Timed {
		f.timings.record(node, sw.Elapsed())
	}
}

// recordFailure records a request that received no response.
func (f *Fanout) recordFailure(node *Node, method, path, txn string, sw host.Stopwatch, err error) {
	node.noteOutcome(method, nil)
	f.events.EmitBackend(event.Backend{
		Node: node.key, Method: method, Path: path, TxnID: txn, Err: err, Duration: sw.Elapsed(),
	})
	if !errors.Is(err, context.Canceled) && swift.KindOf(err) == swift.Unavailable {
		node.failures.Add(web.NodeDown)
		f.limiter.recordError(event.NodeError{Node: node.key, Method: method, Path: path, TxnID: txn, Reason: err.Error()}, sw, sw.Elapsed() < minHedgeDelay)
	}
}

// recordResponse records a response and updates the error limiter. It reports whether the
// response is about the requested resource, as opposed to a failure of the node.
func (f *Fanout) recordResponse(node *Node, method, path, txn string, sw host.Stopwatch, resp *web.Response) bool {
	f.emitResponse(node, method, path, txn, sw, resp)
	node.noteOutcome(method, resp)
	if node.of != nil {
		node.of.learnVoters(resp.Header)
	}
	switch status := resp.Status; {
	case status == http.StatusInsufficientStorage:
		node.failures.Add(web.NoSpace)
		f.limiter.noStorage(node, method)
		return false
	case status == statusTooManyBackendRequests:
		node.failures.Add(web.NodeBusy)
		return false
	case status >= 500:
		node.failures.Add(web.NodeError)
		reason := strconv.Itoa(status) + " " + http.StatusText(status)
		if resp.Header.Get(swift.BackendHash) != "" {
			reason += ": " + swift.HashMismatch
		}
		f.limiter.recordError(event.NodeError{Node: node.key, Method: method, Path: path, TxnID: txn, Reason: reason}, sw, false)
		return false
	}
	f.limiter.recordSuccess(node, method)
	return true
}

// emitResponse emits the event for a backend response.
func (f *Fanout) emitResponse(node *Node, method, path, txn string, sw host.Stopwatch, resp *web.Response) {
	f.events.EmitBackend(event.Backend{
		Node: node.key, Method: method, Path: path, TxnID: txn, Status: resp.Status, Header: resp.Header, Duration: sw.Elapsed(),
	})
}

// A rate-limited node responds with this status. It does not count as a node error.
const statusTooManyBackendRequests = 529
