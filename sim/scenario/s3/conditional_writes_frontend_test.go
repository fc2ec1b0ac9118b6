package s3

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"apus/impl/client/internalclient"
	"apus/impl/event"
	"apus/impl/lib/caspaxos"
	"apus/impl/proxy/fanout"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// frontend receives the requests of the clients in TestConditionalWrites. It is either a proxy or only
// the part of one that sends requests to object servers.
type frontend interface {
	send(ctx context.Context, q counterRequest) (counterResponse, error)
	Close(ctx context.Context) error
}

// counterRequest is a client request. A conditional write takes effect only if the object's
// ETag is expect.
type counterRequest struct {
	method, name, body string
	conditional        bool
	expect             string // an ETag, or "" for no object
	newest             bool   // query all nodes
	expires            bool   // set an expiry long after the end of the run
}

// header returns the object headers of a write.
func (q counterRequest) header() http.Header {
	h := http.Header{"X-Backend-Clean-Expiring-Object-Queue": {"f"}}
	if q.method == http.MethodPut {
		h.Set("Content-Type", "text/plain")
	}
	if q.expires {
		h.Set("X-Delete-At", strconv.FormatInt(engine.Epoch.Add(counterExpiry).Unix(), 10))
	}
	return h
}

func (q counterRequest) String() string {
	out := fmt.Sprintf("%s %s %.30q", q.method, q.name, q.body)
	if q.conditional {
		out += fmt.Sprintf(" if %q", q.expect)
	}
	if q.newest {
		out += " newest"
	}
	return out
}

// counterResponse is the response to a client, with status 0 if there was none. The fields
// after body are known only without a proxy.
type counterResponse struct {
	status     int
	header     http.Header
	body       string
	at         swift.Timestamp // of the write
	notWritten bool            // regardless of the status, nothing was or will be written
	holders    []string        // ip:port/device of the devices that stored the write
}

func (a counterResponse) String() string {
	return fmt.Sprintf("%d %.30q %s %s", a.status, a.body, a.header.Get("Etag"), a.at.Internal())
}

func (a *counterResponse) readFrom(resp *web.Response) error {
	a.status, a.header = resp.Status, resp.Header
	text, err := io.ReadAll(resp.Body)
	a.body = string(text)
	if cerr := resp.Body.Close(); err == nil {
		err = cerr
	}
	return err
}

func counterPath(name string) swift.Path {
	return swift.Path{Account: cluster.Account, Container: counterContainer, Object: name}
}

// proxyFrontend is a complete proxy.
type proxyFrontend struct{ *cluster.Inner }

func (p proxyFrontend) send(ctx context.Context, q counterRequest) (a counterResponse, err error) {
	req := internalclient.Request(q.method, counterPath(q.name))
	if q.method == http.MethodPut {
		req.Body, req.ContentLength = web.Bytes(q.body), int64(len(q.body))
		maps.Copy(req.Header, q.header())
	}
	switch {
	case q.newest:
		req.Header.Set("X-Newest", "true")
	case q.conditional && q.expect == "":
		req.Header.Set("X-Backend-If-None-Match", "*")
	case q.conditional:
		req.Header.Set("X-Backend-If-Match", `"`+q.expect+`"`)
	}
	resp, err := p.Do(ctx, req, func(int) bool { return true })
	if err != nil {
		return a, err
	}
	return a, a.readFrom(resp)
}

// fanoutFrontend sends requests to object servers as a proxy does.
type fanoutFrontend struct {
	*cluster.Fan
	hasher swift.Hasher
	stamps swift.Stamps
	mu     struct {
		sync.Mutex
		requests int
		done     map[string][]string // by transaction ID: the devices that stored the write
	}
}

// newFanoutFrontend returns a frontend with the timeouts that harness.Tune gives to proxies.
func newFanoutFrontend(c *cluster.Cluster, i int) *fanoutFrontend {
	f := &fanoutFrontend{hasher: c.Hasher()}
	f.mu.done = map[string][]string{}
	f.Fan = c.Fan(i, fanout.Config{
		NodeTimeout: 5 * time.Second, RecoverableNodeTimeout: harness.NodeTimeout, SuppressionInterval: 5 * time.Second, InlinePut: 16 << 10,
	}, f.onBackendResponse)
	return f
}

func (f *fanoutFrontend) onBackendResponse(e event.Backend) {
	f.mu.Lock()
	defer f.mu.Unlock()
	has := e.Method == http.MethodPut && e.Status == http.StatusCreated ||
		e.Method == http.MethodDelete && (e.Status == http.StatusNoContent || e.Status == http.StatusNotFound) // both leave a tombstone
	if done, ok := f.mu.done[e.TxnID]; ok && has {
		f.mu.done[e.TxnID] = append(done, e.Node)
	}
}

// begin assigns a transaction ID to a request, and records its backend responses until end is
// called.
func (f *fanoutFrontend) begin() (txn string, end func() []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.requests++
	txn = fmt.Sprint("tx", f.mu.requests)
	f.mu.done[txn] = nil
	return txn, func() []string {
		f.mu.Lock()
		defer f.mu.Unlock()
		defer delete(f.mu.done, txn)
		return f.mu.done[txn]
	}
}

func (f *fanoutFrontend) now() swift.Timestamp { return f.stamps.Next(f.Clock.Now()) }

func (f *fanoutFrontend) send(ctx context.Context, q counterRequest) (a counterResponse, err error) {
	r, err := f.Rings.Ring("object")
	if err != nil {
		return a, err
	}
	txn, end := f.begin()
	defer func() { a.holders = end() }()
	path, at := counterPath(q.name), f.now()
	part := r.Partition(f.hasher.Hash(path))
	headers := make([]http.Header, r.Replicas())
	for i := range headers {
		headers[i] = http.Header{"X-Timestamp": {at.Internal()}, "X-Trans-Id": {txn}, "X-Backend-Storage-Policy-Index": {"0"}}
		maps.Copy(headers[i], swift.WithNextPartPower(q.header(), r.Info().NextPartPower))
	}
	if q.conditional {
		return f.conditional(ctx, q, headers, r, part, txn)
	}
	nodes := f.Nodes(r, part)
	nodes.Server = fanout.ServerObject
	switch a.at = at; q.method {
	case http.MethodPut:
		result, err := f.Put(ctx, fanout.PutRequest{
			Entity: path.String(), Headers: headers, Nodes: nodes, Body: strings.NewReader(q.body), Length: int64(len(q.body)),
			MaxSize: 1 << 30, TxnID: txn,
		})
		a.status, a.header = result.Status, result.Header
		return a, err
	case http.MethodDelete:
		results := f.Each(ctx, fanout.EachRequest{Method: q.method, Entity: path.String(), Headers: headers, Nodes: nodes, TxnID: txn})
		a.status = fanout.Best(results, swift.WriteQuorum(len(results)), nil).Status
		return a, nil
	}
	return a, a.readFrom(f.Get(ctx, fanout.GetRequest{
		Method: q.method, Entity: path.String(), Header: headers[0], Nodes: nodes, Server: fanout.ServerObject, Newest: q.newest, TxnID: txn,
	}))
}

func (f *fanoutFrontend) conditional(
	ctx context.Context, q counterRequest, headers []http.Header, r *ring.Ring, part uint32, txn string,
) (a counterResponse, err error) {
	result, at, err := f.Conditional(ctx, fanout.ConditionalRequest{
		Method: q.method, Entity: counterPath(q.name).String(), Headers: headers, Ring: r, Partition: part,
		Holds: func(s caspaxos.State) bool { return s.Exists == (q.expect != "") && s.ETag == q.expect },
		Now:   f.now, Body: strings.NewReader(q.body), Length: int64(len(q.body)), MaxSize: 1 << 30, TxnID: txn,
	})
	return counterResponse{status: result.Status, header: result.Header, at: at, notWritten: err == nil && at.IsZero()}, err
}
