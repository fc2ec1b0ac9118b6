// Package backend is the HTTP client for requests to a single storage node.
//
// It implements HTTP/1.1 over host.Net (package http1 has the syntax) with Swift's timeouts. A
// node has ConnTimeout to accept a connection and NodeTimeout for each later step: accepting
// the next piece of the request body, sending the response headers, and sending the next piece
// of the response body. Time spent reading the caller's body does not count. If a node is too
// slow, its connection is closed and the caller gets an error of kind swift.Unavailable, as
// for any other node failure.
//
// [Client.Do] runs on the caller's goroutine and starts none. A [Put] uses one goroutine to
// read the node's responses, and a second if the body may not fit in the connection's buffers.
//
// # Connections
//
// Connections are pooled. Reading a response body to EOF returns its connection to the pool;
// closing it earlier closes the connection. Idle connections are closed after IdleTimeout. No
// goroutine reads from an idle connection. If the Net is a host.Prober, a connection is probed
// for closure when it is taken from the pool.
//
// A pooled connection may still turn out to be dead. The request is then retried once on a new
// connection if none of it had been written, or if it is a GET or HEAD and no byte of a
// response had arrived. A [Put] is also retried if a pooled connection fails before any
// response: without the body the node cannot have acted, and a node that did store an inline
// body responds to the retry with 409 for the same timestamp. A DELETE or POST with an
// X-Timestamp and no body is retried too, but only a 2xx to the retry counts. Any other error is
// reported as a node failure, because the node may or may not have acted.
//
// If a node responds before it has the entire body, its response is returned, the rest is not
// sent, and the connection is closed afterwards.
//
// # Additions to Swift's backend protocol
//
// apus adds the following. "Other nodes" are those of Python Swift, which support neither VOTE nor /recon/whole.
// Release 0.5 has every addition except the one that is marked.
//
//   - OPTIONS / with X-Backend-Device-History: 1: Returns, in JSON, when the node was in service and accepted deletions, for
//     device labels. Sent to the replication address of up to 32 peers every reclaim_age/64, and not logged. Other nodes: the
//     response has no body. The node counts towards a majority, but cannot show that a device is stale.
//   - X-Backend-Hash, on every request of a proxy or internal client: Carries a fingerprint of the hash prefix and suffix. A
//     storage server with another one responds with 503. Other nodes: ignored. Requests without it are served.
//   - X-Backend-Proxy-Status, on one request of a proxy per second: Carries the proxy's port, ring versions and risky settings.
//     The recon filter keeps it in memory for an hour, for apus health. Other nodes: ignored.
//   - ring, proxies, risks, and each device's space and voters in /recon/whole/RING: The findings and capacity of apus health.
//   - survey and ring in a VOTE query, newest_ring and has_data in its response: Before a strong partition gets its first voters,
//     checks that no other device has its data or a newer ring.
//   - resign and settle as the errand of a VOTE: End a former primary's membership, and record the winner of a race of
//     conditional writes.
//   - withdraw as the errand of a VOTE (version 15): Ends the doubt about a ballot that its proposer will not use.
//     A node of release 0.5 refuses it, without harm.
//   - reset as the errand of a VOTE: Begins a repair of voters.
//   - retire as the errand of a VOTE, hands_over in its response, and handover and arrival in a roll, also in ballots: Hand a
//     vote over when a replica moves.
//   - recruits in a roll: Let a sole voter catch up new replicas.
//   - X-Backend-Voters, in a response with a vote; X-Backend-Ssync-Urgent: Name the voters to a proxy; exempt the
//     last transfer of a handover from replication_concurrency. Other nodes: ignored.
//   - want_index, digest and batch in a VOTE query; PARTITION/HASH in a versions call: Handle many partitions in one request.
//   - splitting_voters, and with ?voters=packed packed_voters, in /recon/whole/RING: List voters in ballots/*/*.split,
//     and cached ones.
//   - X-Backend-Obj-Checksums, on a replicated PUT above 64 KiB: Announces a footer with the proxy's MD5 and CRC32C.
//     Other nodes: ignored. It computes the MD5.
//   - X-Backend-Follows-Posts, on an object PUT in a strong policy: Refuses the PUT if the object has the metadata of a later
//     POST. Other nodes: ignored. The new object gets that metadata.
//   - X-Backend-Device-Full, on a 507: Says that the server has stored nothing of a write, for lack of space. Other nodes: the
//     client gets 503 instead of 507.
//   - X-Backend-Listing-Filter, on a container GET: Selects the rows that a page of parts or uploads, or the search for a null
//     version, needs. Other nodes: ignored. The proxy skips the other rows itself.
package backend

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/web"
)

// Config holds the tunables of a Client. Zero values mean the defaults.
type Config struct {
	ConnTimeout    time.Duration // to connect; default 0.5 s
	NodeTimeout    time.Duration // for each step of an exchange; default 10 s
	IdleTimeout    time.Duration // how long an idle connection is kept; default 3 s
	MaxIdlePerHost int           // idle connections per node; default 64
	Log            *slog.Logger  // receives the panics of the client's goroutines; default slog.Default()
	// Fingerprint, if set, is sent in every request as swift.BackendHash.
	Fingerprint string
}

func (c Config) withDefaults() Config {
	if c.ConnTimeout <= 0 {
		c.ConnTimeout = 500 * time.Millisecond
	}
	if c.NodeTimeout <= 0 {
		c.NodeTimeout = 10 * time.Second
	}
	if c.IdleTimeout <= 0 {
		c.IdleTimeout = 3 * time.Second
	}
	if c.MaxIdlePerHost <= 0 {
		c.MaxIdlePerHost = 64
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	return c
}

// Request is a request to a storage node.
type Request struct {
	Method   string
	Addr     string // "ip:port"
	Path     string // decoded: "/sda1/123/a/c/o"
	RawQuery string
	// Header is sent as is and not modified. It should include a User-Agent.
	Header http.Header
	// Body may be nil. Do reads it until EOF or ContentLength bytes and does
	// not close it.
	Body io.Reader
	// ContentLength is -1 when unknown (chunked). It is ignored without Body.
	ContentLength int64
	// NodeTimeout overrides the client's when positive.
	NodeTimeout time.Duration
	// Footer is set if the body of a Put is a MIMEBody. A node that does not support footers, and would
	// store the framing as data, causes an error.
	Footer bool
	// TwoPhase makes a Put take effect only when it is confirmed (see Put). A node that does
	// not support this causes an error.
	TwoPhase bool
	// Queue is the number of chunks that a Put may queue for the node; default 8.
	Queue int
	// InFlight, if not nil, is incremented while the request holds a connection.
	InFlight *atomic.Int64
}

// Client is a pool of connections to storage nodes.
type Client struct {
	cfg    Config
	net    host.Net
	pool   pool
	pieces *Chunks
	done   context.Context // canceled by Close
	stop   context.CancelFunc

	announcement *announcement // may be nil
}

// New returns a Client. It connects on demand.
func New(n host.Net, cfg Config) *Client {
	c := &Client{cfg: cfg.withDefaults(), net: n, pieces: NewChunks(pieceSize)}
	c.pool.max, c.pool.ttl = c.cfg.MaxIdlePerHost, c.cfg.IdleTimeout
	c.done, c.stop = context.WithCancel(context.Background())
	return c
}

// Close closes the idle connections. Requests in flight continue, and their connections close
// when they finish.
func (c *Client) Close() {
	c.stop()
	c.pool.close()
}

// Do sends req and returns the node's final response, whatever its status. The caller owns the
// response. Only one goroutine at a time may use its body, and canceling ctx interrupts a
// blocked Read. An error means that there was no response. Its kind is that of a failed
// req.Body, or swift.Unavailable; if ctx ended, it wraps the cause.
func (c *Client) Do(ctx context.Context, req *Request) (*web.Response, error) {
	x := c.newExchange(ctx, c.announcement.addTo(req))
	head, err := x.run()
	if err != nil {
		return nil, req.wrapError(ctx, err)
	}
	return x.response(head), nil
}

// wrapError wraps an error of the exchange for the caller.
func (req *Request) wrapError(ctx context.Context, err error) error {
	kind := swift.KindOf(err)
	if kind == swift.Other {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		if !errors.Is(err, context.Canceled) {
			kind = swift.Unavailable
		}
	}
	return swift.E("backend."+req.Method, req.Addr+req.Path, kind, err)
}
