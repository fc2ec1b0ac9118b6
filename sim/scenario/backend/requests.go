package backend

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/ring"
	"apus/impl/swift"
	"apus/sim/cluster"
	"apus/sim/scenario/harness"
	"apus/sim/trace"
)

const requestTimeout = time.Minute

// clientTag ends the transaction IDs of the workload's requests, which message.Noise spares.
const clientTag = "client"

// request is a request to one storage server.
type request struct {
	item   *item // may be nil
	node   int
	ring   string
	method string
	path   swift.Path
	query  string
	header harness.Header
	body   string
	second bool   // it goes to the second worker
	remark string // for the history
}

// response has the status 0 if there was none.
type response struct {
	status int
	header http.Header
	body   string
}

func (resp response) ok() bool { return resp.status/100 == 2 }

// primaries returns the primary nodes of a path, in the order of the ring.
func (r *run) primaries(ringName string, p swift.Path) (nodes []int) {
	partition, _ := harness.Locate(r.cluster, ringName, p)
	for _, d := range r.cluster.Ring(ringName).Primaries(partition) {
		nodes = append(nodes, r.nodeOf(d))
	}
	return nodes
}

func (r *run) nodeOf(d *ring.Device) int {
	return slices.IndexFunc(r.cluster.Nodes(), func(n cluster.Node) bool { return n.IP == d.IP })
}

// do sends a request, and adds it to the history.
func (r *run) do(ctx context.Context, req request) response {
	begun := r.world.Now()
	resp := r.roundTrip(ctx, req)
	server, _, _ := strings.Cut(req.ring, "-")
	role := map[bool]string{true: "primary", false: "handoff"}[slices.Contains(r.primaries(req.ring, req.path), req.node)]
	text := fmt.Sprintf("%s %q %s to the %s server of the %s %s%s → %d after %v",
		req.method, req.path, req.header["X-Timestamp"], server, role, r.name(req.node), req.remark, resp.status, r.world.Now()-begun)
	r.note(req.item, "%s", text)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Requests++
	r.requests = append(r.requests, trace.Request{
		Client: req.node + 1, Path: req.path.String(), Kind: req.method, Status: resp.status, Indefinite: resp.status == 0 || resp.status >= 500,
		Start: begun, End: r.world.Now(), Text: text,
	})
	return resp
}

func (r *run) roundTrip(ctx context.Context, req request) response {
	partition, port := harness.Locate(r.cluster, req.ring, req.path)
	if req.second {
		port += secondPort
	}
	if next := r.cluster.Ring(req.ring).Info().NextPartPower; next != 0 {
		req.header = harness.MergeHeaders(req.header, harness.Header{swift.BackendNextPartPower: strconv.Itoa(next)})
	}
	url := fmt.Sprintf("http://%s:%d/d1/%d%s?%s", r.cluster.Nodes()[req.node].IP, port, partition, swift.QuotePath(req.path.String()), req.query)
	return r.exchange(ctx, req.method, url, req.header, req.body)
}

func (r *run) exchange(ctx context.Context, method, url string, header harness.Header, content string) response {
	out, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(content))
	if err != nil {
		panic(err) // the workload makes up the URL
	}
	for name, value := range header {
		out.Header.Set(name, value)
	}
	out.Header.Set("X-Trans-Id", "tx-"+clientTag)
	resp, err := r.http.Do(out)
	if err != nil {
		return response{}
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return response{}
	}
	return response{resp.StatusCode, resp.Header, string(body)}
}

// now returns a timestamp that is newer than all before it.
func (r *run) now() swift.Timestamp { return r.stamps.Next(r.cluster.Host(0).Clock.Now()) }

// createAccount creates the account on its primaries.
func (r *run) createAccount(ctx context.Context) error {
	return harness.SendToPrimaries(ctx, r.cluster, http.MethodPut, "account", swift.Path{Account: cluster.Account}, harness.Header{"X-Timestamp": r.now().Internal()})
}
