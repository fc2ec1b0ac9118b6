package recon

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/tools"
	"apus/impl/web"
)

const (
	concurrency     = 128 // maximum concurrent requests
	maxResponseSize = 64 << 20
)

// query is one request to one node, and its result.
type query struct {
	node   node
	url    string
	method string
	path   string

	done         chan struct{} // closed when the fields below are set
	text         []byte        // JSON; the server's name for OPTIONS
	errText      string        // why the request failed, worded like Python's urllib
	began, ended time.Time     // by the local clock
}

// scout sends queries to nodes.
type scout struct {
	client  *backend.Client
	clock   host.Clock
	timeout time.Duration
	queries []*query
}

func newScout(h *host.Host, timeout time.Duration) *scout {
	const none = time.Hour // send enforces the timeout
	return &scout{
		client: backend.New(h.NodeNet(), backend.Config{ConnTimeout: none, NodeTimeout: none}),
		clock:  h.Clock, timeout: timeout,
	}
}

func (s *scout) close() { s.client.Close() }

// add queues queries for start.
func (s *scout) add(queries []*query) []*query {
	s.queries = append(s.queries, queries...)
	return queries
}

// start sends all queued queries in order. When the caller needs no more results, it must
// cancel ctx and call wait.
func (s *scout) start(ctx context.Context) (wait func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		var g errgroup.Group
		g.SetLimit(concurrency)
		for _, q := range s.queries {
			g.Go(func() error {
				defer close(q.done)
				s.send(ctx, q)
				return nil
			})
		}
		_ = g.Wait() // the goroutines return no errors
	}()
	return func() { <-done }
}

func (s *scout) send(ctx context.Context, q *query) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	h := http.Header{}
	h.Set("User-Agent", "swift-recon")
	q.began = s.clock.Now()
	defer func() { q.ended = s.clock.Now() }()
	resp, err := s.client.Do(ctx, &backend.Request{Method: q.method, Addr: q.node.addr(), Path: q.path, Header: h})
	if err != nil {
		q.errText = "<urlopen error " + reason(err) + ">"
		return
	}
	if !resp.OK() {
		resp.Discard()
		q.errText = fmt.Sprintf("HTTP Error %d: %s", resp.Status, web.StatusText(resp.Status))
		return
	}
	if q.method == http.MethodOptions {
		resp.Discard()
		server, _, _ := strings.Cut(resp.Header.Get("Server"), "/")
		q.text = []byte(server)
		return
	}
	q.text, err = resp.ReadAll(maxResponseSize)
	switch {
	case err != nil:
		q.errText = reason(err)
	case !json.Valid(q.text):
		q.errText = "the response is not valid JSON"
	case string(bytes.TrimSpace(q.text)) == "null": // would unmarshal into any type
		q.errText = "the response is null"
	}
}

// reason returns the innermost error, since the wrapping ones only name the request. Common
// errors use Python's wording, by which scripts recognize nodes that are down.
func reason(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return "timed out"
	}
	for inner := errors.Unwrap(err); inner != nil; inner = errors.Unwrap(err) {
		err = inner
	}
	text := err.Error()
	for _, known := range []string{"[Errno 111] Connection refused", "[Errno 113] No route to host", "[Errno 104] Connection reset by peer"} {
		if strings.HasSuffix(strings.ToLower(known), "] "+text) {
			return known
		}
	}
	return text
}

// repr formats JSON as Python prints the decoded value.
func repr(text []byte) string {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	var b strings.Builder
	if err := reprValue(&b, d); err != nil {
		return string(text)
	}
	return b.String()
}

func reprValue(b *strings.Builder, d *json.Decoder) error {
	token, err := d.Token()
	if err != nil {
		return err
	}
	switch v := token.(type) {
	case nil:
		b.WriteString("None")
	case bool:
		b.WriteString(map[bool]string{true: "True", false: "False"}[v])
	case string:
		b.WriteString(tools.Repr(v))
	case json.Delim:
		return reprCollection(b, d, v)
	default: // a number
		fmt.Fprint(b, v)
	}
	return nil
}

func reprCollection(b *strings.Builder, d *json.Decoder, open json.Delim) error {
	b.WriteString(open.String())
	for i := 0; d.More(); i++ {
		if i > 0 {
			b.WriteString(", ")
		}
		if err := reprValue(b, d); err != nil {
			return err
		}
		if open != '{' {
			continue
		}
		b.WriteString(": ")
		if err := reprValue(b, d); err != nil {
			return err
		}
	}
	end, err := d.Token()
	fmt.Fprint(b, end)
	return err
}
