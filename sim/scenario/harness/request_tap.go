package harness

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/impl/host"
)

// Tap records the requests that selected daemons send to storage nodes, and injects faults
// into them.
type Tap struct {
	Kinds  []string // of daemons, such as "object-expirer"
	Now    func() time.Duration
	Before func(TappedRequest) // called before each request is sent; may be nil
	Mu     struct {
		sync.Mutex
		faults []RequestFault
		choose func(TappedRequest) (how string) // overrides faults; may be nil
		Seen   []TappedRequest
		count  map[string]int // by kind of daemon
	}
}

// RequestFault is a fault that applies to Count consecutive requests.
type RequestFault struct {
	Kind   string // of daemon
	First  int    // index of the first request, from 0
	Count  int
	Effect string
}

// Effects of a fault on a request.
const (
	ConnectionRefused = "is refused" // it never arrives
	Delayed           = "arrives late"
	Respond503        = "is answered 503"
)

// RequestDelay is the delay of a [Delayed] request. It is shorter than the daemons' timeouts
// and longer than most other requests take.
const RequestDelay = 4 * time.Second

// TappedRequest is a request that a Tap has recorded.
type TappedRequest struct {
	At           time.Duration
	Kind         string // of daemon
	Process      string
	Addr         string
	Method, Path string // as in the request line
	Policy       string
	Timestamp    string
	Effect       string // the injected fault, if any
}

// IsWrite reports whether the method is neither GET nor HEAD.
func (t TappedRequest) IsWrite() bool {
	return t.Method != http.MethodGet && t.Method != http.MethodHead
}

// Object returns the path without device, partition and query.
func (t TappedRequest) Object() string {
	path, _, _ := strings.Cut(t.Path, "?")
	if parts := strings.SplitN(path, "/", 4); len(parts) == 4 {
		return "/" + parts[3]
	}
	return path
}

// WrapNet taps the network of a process if it is one of the selected daemons. It is meant for
// [cluster.Config].
func (t *Tap) WrapNet(process string, n host.Net) host.Net {
	i := slices.IndexFunc(t.Kinds, func(kind string) bool { return strings.Contains(process, "/"+kind+"#") })
	if i < 0 {
		return n
	}
	return &TapNet{Net: n, Tap: t, Kind: t.Kinds[i], Process: process}
}

// SetFaults replaces the faults and restarts the numbering of requests.
func (t *Tap) SetFaults(faults []RequestFault) {
	t.Mu.Lock()
	defer t.Mu.Unlock()
	t.Mu.faults, t.Mu.count = faults, map[string]int{}
}

// InjectFaults lets choose pick the effect on each request until repair is called. Calls of
// choose do not overlap.
func (t *Tap) InjectFaults(choose func(TappedRequest) (how string)) (repair func()) {
	t.Mu.Lock()
	defer t.Mu.Unlock()
	t.Mu.choose = choose
	return func() { t.InjectFaults(nil) }
}

// Requests returns the requests recorded at or after since.
func (t *Tap) Requests(since time.Duration) []TappedRequest {
	t.Mu.Lock()
	defer t.Mu.Unlock()
	var out []TappedRequest
	for _, r := range t.Mu.Seen {
		if r.At >= since {
			out = append(out, r)
		}
	}
	return out
}

// record stores a request and returns the effect to apply to it.
func (t *Tap) record(r TappedRequest) (effect string) {
	t.Mu.Lock()
	defer t.Mu.Unlock()
	if t.Mu.count == nil {
		t.Mu.count = map[string]int{}
	}
	n := t.Mu.count[r.Kind]
	t.Mu.count[r.Kind]++
	for _, f := range t.Mu.faults {
		if f.Kind == r.Kind && n >= f.First && n < f.First+f.Count {
			r.Effect = f.Effect
		}
	}
	if t.Mu.choose != nil {
		r.Effect = t.Mu.choose(r)
	}
	r.At = t.Now()
	t.Mu.Seen = append(t.Mu.Seen, r)
	return r.Effect
}

// TapNet is a network whose requests pass through a Tap.
type TapNet struct {
	host.Net
	Tap           *Tap
	Kind, Process string
}

// Dial implements host.Net.
func (n *TapNet) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := n.Net.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return &tapConn{Conn: c, net: n, addr: addr}, nil
}

// tapConn is a connection to a storage node. It treats every write that starts with a request
// line as a new request: daemons write a request's header in one call, and the bodies in these
// tests do not look like one.
type tapConn struct {
	net.Conn
	net  *TapNet
	addr string
	mu   struct {
		sync.Mutex
		effect   string // of the fault on the current request
		response []byte // injected in place of the server's
	}
}

var errTapped = errors.New("connection reset by the test")

// Write implements net.Conn.
func (c *tapConn) Write(p []byte) (int, error) {
	r, begins := parseHead(p)
	if before := c.net.Tap.Before; begins && before != nil {
		before(r)
	}
	c.mu.Lock()
	if begins {
		r.Kind, r.Process, r.Addr = c.net.Kind, c.net.Process, c.addr
		c.mu.effect = c.net.Tap.record(r)
		if c.mu.effect == Respond503 {
			c.mu.response = []byte("HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
		}
	}
	how := c.mu.effect
	c.mu.Unlock()
	switch how {
	case ConnectionRefused:
		return 0, errors.Join(errTapped, c.Close())
	case Respond503:
		return len(p), nil
	case Delayed:
		if begins {
			time.Sleep(RequestDelay)
		}
	}
	return c.Conn.Write(p)
}

// Read implements net.Conn.
func (c *tapConn) Read(p []byte) (int, error) {
	c.mu.Lock()
	if c.mu.effect == Respond503 {
		defer c.mu.Unlock()
		n := copy(p, c.mu.response)
		if c.mu.response = c.mu.response[n:]; n == 0 {
			return 0, errTapped
		}
		return n, nil
	}
	c.mu.Unlock()
	return c.Conn.Read(p)
}

// parseHead parses the request line and headers at the start of p.
func parseHead(p []byte) (r TappedRequest, ok bool) {
	line, rest, ok := bytes.Cut(p, []byte("\r\n"))
	words := strings.Split(string(line), " ")
	if !ok || len(words) != 3 || words[2] != "HTTP/1.1" {
		return r, false
	}
	r.Method, r.Path = words[0], words[1]
	for line := range strings.SplitSeq(string(rest), "\r\n") {
		name, value, ok := strings.Cut(line, ":")
		if !ok {
			break
		}
		switch value = strings.TrimSpace(value); http.CanonicalHeaderKey(name) {
		case "X-Backend-Storage-Policy-Index":
			r.Policy = value
		case "X-Timestamp":
			r.Timestamp = value
		}
	}
	return r, true
}
