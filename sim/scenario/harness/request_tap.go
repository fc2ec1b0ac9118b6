package harness

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"apus/impl/host"
)

// TappedRequest is a request that a process is about to send.
type TappedRequest struct {
	Addr         string
	Method, Path string // as in the request line
	Timestamp    string
}

// Object returns the path without device, partition and query.
func (t TappedRequest) Object() string {
	path, _, _ := strings.Cut(t.Path, "?")
	if parts := strings.SplitN(path, "/", 4); len(parts) == 4 {
		return "/" + parts[3]
	}
	return path
}

// Tap returns a network on which before is called for each request. If it returns an error, the
// request is not sent and its connection is closed.
//
// Unlike a message.Scheduler, which acts at the servers, a tap sees the requests of a single
// process, and can hold one without making it time out.
func Tap(n host.Net, before func(TappedRequest) error) host.Net { return tapNet{n, before} }

type tapNet struct {
	host.Net
	before func(TappedRequest) error
}

// Dial implements host.Net.
func (n tapNet) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := n.Net.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return &tapConn{c, addr, n.before}, nil
}

// tapConn is a connection to a storage node. It treats every write that starts with a request
// line as a new request: daemons write a request's header in one call, and the bodies in these
// tests do not look like one.
type tapConn struct {
	net.Conn
	addr   string
	before func(TappedRequest) error
}

// Write implements net.Conn.
func (c *tapConn) Write(p []byte) (int, error) {
	if r, begins := parseHead(c.addr, p); begins {
		if err := c.before(r); err != nil {
			return 0, errors.Join(err, c.Close())
		}
	}
	return c.Conn.Write(p)
}

// parseHead parses the request line and headers at the start of p.
func parseHead(addr string, p []byte) (r TappedRequest, ok bool) {
	line, rest, ok := bytes.Cut(p, []byte("\r\n"))
	words := strings.Split(string(line), " ")
	if !ok || len(words) != 3 || words[2] != "HTTP/1.1" {
		return r, false
	}
	r = TappedRequest{Addr: addr, Method: words[0], Path: words[1]}
	for line := range strings.SplitSeq(string(rest), "\r\n") {
		name, value, ok := strings.Cut(line, ":")
		if !ok {
			break
		}
		if strings.EqualFold(name, "X-Timestamp") {
			r.Timestamp = strings.TrimSpace(value)
		}
	}
	return r, true
}

// RequestDelay is how long scenarios hold a request. It is shorter than the daemons' timeouts
// and longer than most other requests take.
const RequestDelay = 4 * time.Second
