package workload

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"apus/impl/host"
	"apus/sim/model"
)

// World is the environment in which a script runs.
type World struct {
	// Net returns the network stack of a client machine, by client number.
	Net func(client int) host.Net
	// Proxies are "ip:port" addresses, which clients use round-robin.
	Proxies []string
	// User and Key are sent to /auth/v1.0 once by each client.
	User, Key string
	// Identity, unless nil, issues the tokens instead.
	Identity Identity
	// Start is virtual time zero, and Epoch is the true wall-clock time at that instant.
	Start, Epoch time.Time
	// Known are values that were written before; may be nil.
	Known map[model.ValueID]model.Value
}

// Run executes a script and returns the sorted history of the clients, without Facts. It
// returns when every client is done, or soon after ctx is done, and leaves no goroutines or
// connections behind. An error means that the setup failed; the history shows how far it got.
func Run(ctx context.Context, s *Script, w World) (*model.History, error) {
	h := &model.History{Seed: s.Seed, Values: map[model.ValueID]model.Value{}}
	maps.Copy(h.Values, w.Known)
	values := newRegistry(h.Values)
	clients := make([]*client, max(1, len(s.Clients)))
	for i := range clients {
		clients[i] = newClient(i, s, w, values)
	}
	err := clients[0].setUp(ctx, s.Setup)
	if err == nil {
		var wg sync.WaitGroup
		for i, steps := range s.Clients {
			wg.Go(func() { clients[i].run(ctx, steps) })
		}
		wg.Wait()
	}
	for _, c := range clients {
		c.transport.CloseIdleConnections()
		h.Ops = append(h.Ops, c.ops...)
		h.Probes = append(h.Probes, c.probes...)
	}
	h.Sort()
	return h, err
}

// registry holds the values written so far, so that clients can look up each other's values.
type registry struct {
	mu struct {
		sync.Mutex
		byID  map[model.ValueID]model.Value
		bySum map[string]model.ValueID // of the values that are not copies
	}
}

func newRegistry(byID map[model.ValueID]model.Value) *registry {
	r := &registry{}
	r.mu.byID, r.mu.bySum = byID, model.BySum(byID)
	return r
}

func (r *registry) add(v model.Value) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.byID[v.ID] = v
	if !v.Copy {
		r.mu.bySum[v.Sum()] = v.ID
	}
}

// get returns the value with the given ID, or an empty one if none was written. For a copy,
// etag identifies the source value.
func (r *registry) get(id model.ValueID, etag string) model.Value {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := r.mu.byID[id]
	if !v.Copy {
		return v
	}
	return r.mu.byID[r.mu.bySum[strings.Trim(etag, `"`)]].As(id)
}

// client is one client; it belongs to one goroutine.
type client struct {
	id        int
	seed      uint64
	timeout   time.Duration
	w         World
	values    *registry
	transport *http.Transport
	nextProxy int // next proxy
	token     string
	account   string
	ops       []*model.Op
	seen      map[string]seen // by decoded path
	versions  map[string][]string
	held      credentials
	probes    []*model.Probe
}

// seen holds the validators that a client last received for a name.
type seen struct{ etag, modified string }

func newClient(id int, s *Script, w World, values *registry) *client {
	return &client{
		id: id, seed: s.Seed, timeout: s.Timeout, w: w, values: values, nextProxy: id,
		seen: map[string]seen{}, versions: map[string][]string{}, transport: newTransport(w.Net(id)),
	}
}

// setUp runs the steps, retrying each until it succeeds.
func (c *client) setUp(ctx context.Context, steps []Step) error {
	const tries = 20
	for _, st := range steps {
		for try := 0; ; try++ {
			op := c.step(ctx, st)
			if op != nil && op.Resp.Success() {
				break
			}
			if try == tries || host.Sleep(ctx, time.Second) != nil {
				return fmt.Errorf("workload: setup failed: %v", op)
			}
		}
	}
	return nil
}

func (c *client) run(ctx context.Context, steps []Step) {
	for _, st := range steps {
		if host.Sleep(ctx, st.Think) != nil {
			return
		}
		c.step(ctx, st)
	}
}

// step runs one step, authenticating first if necessary. It returns the operation, or nil if
// the step was not carried out.
func (c *client) step(ctx context.Context, st Step) *model.Op {
	if c.token == "" && !c.authenticate(ctx) {
		return nil
	}
	var op *model.Op
	switch st.Kind {
	case model.AccessProbe:
		c.probe(ctx, st)
	case model.ObjectPut:
		op = c.putObject(ctx, st)
	case model.ManifestPut:
		op = c.putLarge(ctx, st)
	case model.ObjectGet, model.ObjectHead, model.VersionGet:
		op = c.getObject(ctx, st)
	case model.ObjectCopy:
		op = c.copyObject(ctx, st)
	case model.BulkDelete:
		op = c.bulkDelete(ctx, st)
	default:
		if st.Paged {
			op = c.listPages(ctx, st)
		} else {
			op = c.simple(ctx, st)
		}
	}
	if op != nil && op.Resp.Status == http.StatusUnauthorized && !op.Req.Signed {
		c.token = ""
	}
	return op
}

// authenticate fetches a token and the account, trying every proxy once.
func (c *client) authenticate(ctx context.Context) bool {
	if id := c.w.Identity; id != nil {
		c.token, c.account = id.IssueToken(Owner, longLifetime), id.Account()
		return true
	}
	for range c.w.Proxies {
		op := &model.Op{Client: c.id, Kind: model.Auth}
		ex := c.begin(ctx, op, Step{}, http.MethodGet, "")
		ex.req.URL.Path, ex.req.URL.RawPath = "/auth/v1.0", ""
		ex.req.Header.Set("X-Auth-User", c.w.User)
		ex.req.Header.Set("X-Auth-Key", c.w.Key)
		resp := ex.send()
		if resp == nil {
			continue
		}
		token, storage := resp.Header.Get("X-Auth-Token"), resp.Header.Get("X-Storage-Url")
		ex.finish(resp)
		if account, ok := accountOf(storage); ok && op.Resp.Success() && token != "" {
			c.token, c.account = token, account
			return true
		}
	}
	return false
}
