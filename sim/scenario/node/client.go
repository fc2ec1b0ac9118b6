package node

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"time"

	"apus/impl/host"
	"apus/impl/swift"
	"apus/sim/model"
	"apus/sim/scenario/harness"
)

// subject is the kind of item that a client writes and reads.
type subject int

const (
	ofObjects    subject = iota // of an object server
	ofRows                      // of one container of a container server
	ofContainers                // of a container server
	ofAccounts                  // of an account server
)

// The names that the clients use.
const (
	nodeAccount   = "AUTH_node"
	nodeContainer = "c"
)

// serverClient sends requests to one server of a storage node, each over a new connection.
type serverClient struct {
	subject subject
	net     host.Net
	addr    string // "ip:port"
	device  string
	// partition returns the partition of a path. The servers do not check it, but it must be the same for all requests
	// for one object.
	partition func(swift.Path) uint32
	// header adds headers to a write, such as the destination of its container update.
	header func(http.Header, *model.NodeOp)
	start  time.Time // virtual time zero
}

// dialError indicates that a request never got a connection.
type dialError struct{ error }

func (c *serverClient) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	conn, err := c.net.Dial(ctx, addr)
	if err != nil {
		return nil, dialError{err}
	}
	return conn, nil
}

// send sends the request that o describes, and records the response in o. It may be called concurrently.
func (c *serverClient) send(ctx context.Context, o *model.NodeOp) {
	ctx, cancel := context.WithTimeout(ctx, harness.ResponseTimeout)
	defer cancel()
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { o.Sent = time.Since(c.start) },
	})
	o.Start = time.Since(c.start)
	defer func() { o.End = time.Since(c.start) }()
	transport := &http.Transport{DialContext: c.dial, DisableCompression: true, DisableKeepAlives: true}
	resp, err := transport.RoundTrip(c.request(ctx, o))
	if err != nil {
		o.NoDial, o.Err = errors.As(err, new(dialError)), err.Error()
		return
	}
	defer func() { _ = resp.Body.Close() }()
	if err := readResponse(o, resp); err != nil {
		// A read is meaningless without its body, but the status alone is the result of a write.
		o.Err = err.Error()
		if o.Kind.Reads() {
			return
		}
	}
	o.Status = resp.StatusCode
}
