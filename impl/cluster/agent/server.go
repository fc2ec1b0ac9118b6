package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path"
	"strconv"
	"time"

	"apus/impl/cluster"
	"apus/impl/cluster/consensus"
	"apus/impl/cluster/reconcile"
	"apus/impl/host"
	"apus/impl/web"
)

// Status is what an agent says about itself.
type Status struct {
	reconcile.Report
	ID      uint64    `json:"id"`
	Release string    `json:"release"`
	Clock   time.Time `json:"clock"`
	// Skew is how far Clock is at least ahead of the client's clock, or behind it.
	Skew   time.Duration `json:"-"`
	Leader uint64        `json:"leader"`
	Voters []uint64      `json:"voters"`
	// Waiting is why the reconciler takes no step, if the node runs it.
	Waiting string `json:"waiting,omitempty"`
	// Repair is likewise why self-repair leaves something that is down in the rings, or that is back outside them.
	Repair string `json:"repair,omitempty"`
	// Abstains means that the agent takes no part in the consensus. Problem says why.
	Abstains bool `json:"abstains,omitempty"`
	// Format is the latest format of documents that it can read, and AgentKey the fingerprint of its own key.
	Format   int    `json:"format"`
	AgentKey string `json:"agent_key"`
}

// Reports returns the part of some statuses that the reconciler needs.
func Reports(statuses map[string]Status) map[string]reconcile.Report {
	reports := map[string]reconcile.Report{}
	for name, s := range statuses {
		reports[name] = s.Report
	}
	return reports
}

func address(ip string, port int) string { return net.JoinHostPort(ip, strconv.Itoa(port)) }

func (a *Agent) serve(ctx context.Context, port int, handler web.HandlerFunc, cfg web.ServerConfig) error {
	ln, err := a.host.Net.Listen(address(a.self.IP, port))
	if err != nil {
		return explainListen(a.self.IP, err)
	}
	cfg.Clock, cfg.Log, cfg.DrainTimeout, cfg.NewConnGrace = a.host.Clock, a.host.Log, time.Second, 100*time.Millisecond
	err = web.NewServer(web.HandlerFunc(func(request context.Context, req *web.Request) *web.Response {
		request, cancel := context.WithCancel(request)
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()
		return handler(request, req)
	}), cfg).Serve(ctx, ln)
	if ctx.Err() != nil { // an unfinished request is no failure of the agent
		return nil
	}
	return err
}

func (a *Agent) serveMembers(ctx context.Context) error {
	onlyMembers := func(ln net.Listener) net.Listener { return a.peers.tls.Listener(ln, false) }
	return a.serve(ctx, Port, a.route, web.ServerConfig{TLS: &web.TLSHooks{Listener: onlyMembers}})
}

func (a *Agent) route(ctx context.Context, req *web.Request) *web.Response {
	body, err := readBody(req, maxDocument)
	if err != nil {
		return respond(nil, err)
	}
	doc := a.document()
	if req.Header.Get(lineageHeader) != doc.Stamp() {
		return respond(nil, errOtherLineage)
	}
	number := func(name string) uint64 {
		n, _ := strconv.ParseUint(req.Query().Get(name), 10, 64) // 0 if there is none
		return n
	}
	switch req.Method + " " + req.Path {
	case "GET /status":
		return respond(a.status(ctx), nil)
	case "GET /peer":
		n, _, err := doc.Split(req.Query().Get("name"))
		if err != nil {
			return respond(nil, err)
		}
		return respond(a.peers.status(ctx, n))
	case "GET /document":
		if doc.Version > number("after") {
			return respond(json.RawMessage(doc.Encode()), nil)
		}
		return web.NewResponse(http.StatusNotModified)
	case "GET /log":
		log, err := a.consensus.Log(ctx)
		return respond(log.Committed, err)
	case "GET /read":
		return respond(a.serveRead(ctx, Freshness(number("want"))), nil)
	case "GET /builder":
		file, err := a.builders.read(req.Query().Get("hash"))
		if err != nil {
			return respond(nil, err)
		}
		return web.Text(http.StatusOK, string(file), "application/octet-stream")
	case "PUT /document":
		next, err := cluster.Decode(body)
		if err == nil {
			err = a.swap(ctx, next, number("fence"))
		}
		return respond(nil, err)
	case "POST /disks":
		return respond(a.inspect(body))
	case "POST /check":
		return respond(nil, a.serveCheck(ctx, body))
	case "POST /raft":
		a.peers.locate(ctx, number("from"), req.Query().Get("at"))
		return respond(nil, a.consensus.Receive(ctx, consensus.Message{Raft: body, Floor: number("floor")}))
	}
	return web.NewResponse(http.StatusNotFound)
}

// readResult is the response to GET /read.
type readResult struct {
	Document  json.RawMessage `json:"document"`
	Fence     uint64          `json:"fence"`
	Freshness Freshness       `json:"freshness"`
	// Abstains tells the client to ask another agent: this one takes no part in the consensus, or the others refuse it.
	Abstains bool `json:"abstains"`
}

func (a *Agent) serveRead(ctx context.Context, want Freshness) readResult {
	s, got, abstains := a.state(), Stale, a.abstains()
	if !abstains {
		s, got = a.read(ctx, want)
	}
	return readResult{s.doc.Encode(), s.fence, got, abstains || got == Stale && a.isRefused()}
}

func readBody(req *web.Request, limit int64) ([]byte, error) {
	if req.ContentLength < 0 || req.ContentLength > limit {
		return nil, fmt.Errorf("the request needs a Content-Length of at most %d", limit)
	}
	return io.ReadAll(req.Body)
}

// outcome is an error that a client must be able to tell from the others.
type outcome struct {
	status int
	err    error
}

func outcomes() []outcome {
	return []outcome{
		{http.StatusConflict, ErrConflict}, {http.StatusServiceUnavailable, ErrNoQuorum}, {http.StatusGatewayTimeout, ErrInDoubt},
		{http.StatusMisdirectedRequest, errOtherLineage}, {http.StatusNotFound, errNoRoute},
	}
}

// respond returns a result in JSON, or the text of an error.
func respond(result any, err error) *web.Response {
	var text []byte
	if err == nil {
		text, err = json.Marshal(result)
	}
	if err == nil {
		return web.Text(http.StatusOK, string(text), "application/json")
	}
	for _, o := range outcomes() {
		if errors.Is(err, o.err) {
			return web.Plain(o.status, "%v", err)
		}
	}
	return web.Plain(http.StatusBadRequest, "%v", err)
}

func (a *Agent) inspect(body []byte) ([]cluster.Volume, error) {
	var paths []string
	n := a.document().Member(a.self.ID)
	if n == nil {
		return nil, errRemoved
	} else if err := json.Unmarshal(body, &paths); err != nil {
		return nil, err
	}
	return InspectAll(a.host.FS, paths, n.Directories)
}

// InspectAll calls Inspect for some absolute paths.
func InspectAll(fsys host.FS, paths []string, mayBeDirectories bool) (volumes []cluster.Volume, err error) {
	for _, dir := range paths {
		if !path.IsAbs(dir) {
			return nil, fmt.Errorf("%q is not an absolute path", dir)
		}
		v, err := Inspect(fsys, path.Clean(dir), mayBeDirectories)
		if err != nil {
			return nil, err
		}
		volumes = append(volumes, v)
	}
	return volumes, nil
}

func (a *Agent) status(ctx context.Context) Status {
	group := a.consensus.Status()
	s := Status{ID: a.self.ID, Release: a.cfg.Release, Leader: group.Leader, Voters: group.Voters}
	s.KnowsDefaults = true
	s.Format, s.AgentKey = cluster.Format, cluster.Fingerprint(a.peers.keys.Load().Agent)
	a.mu.Lock()
	doc, installed, problem := a.mu.doc, a.mu.installed, cmp.Or(a.mu.abstains, a.mu.standing, errors.Join(a.mu.unreadable, a.mu.failure))
	s.Abstains = a.mu.abstains != nil
	orders := a.mu.orders
	if s.Waiting, s.Repair = a.mu.waiting, a.mu.repair; installed != nil {
		s.Version, s.RingsAge = installed.Version, a.mu.ringsAge.Elapsed()
	}
	a.mu.Unlock()
	if n := doc.Member(a.self.ID); n != nil {
		s.Disks = a.measureDisks(ctx, &doc.Spec, n, orders)
		if problem == nil && installed != nil && installed.Built() {
			problem = a.checkServers(ctx, installed, n)
			s.Reloading, s.Stopped = errors.Is(problem, errReloading), errors.Is(problem, errStopped)
		}
	}
	if s.Clock = a.host.Clock.Now(); problem != nil {
		s.Problem = problem.Error()
	}
	return s
}

// checkServers returns an error unless the node's servers run with the installed configuration.
func (a *Agent) checkServers(ctx context.Context, doc *cluster.Document, n *cluster.Node) error {
	if doc.Released {
		return nil
	} else if n.OwnConfig {
		return a.cfg.Dir.CheckOwnTLS(a.host.FS)
	}
	switch loaded := a.cfg.Dir.text(a.host.FS, loadedFile); {
	case n.Root != "" && !a.listens(ctx, address(n.IP, doc.Port("object"))):
		return errStopped
	case a.cfg.Dir.Wanted(a.host.FS) != loaded:
		return errReloading
	case n.Root == "" && loaded == doc.Digest(n) && !a.listens(ctx, doc.ProxyAddr(n)): // an older configuration may have another port
		return errStopped
	}
	return nil
}

var (
	errStopped   = errors.New("its servers are not running; see the log of apus-node")
	errReloading = errors.New("its servers are loading a new configuration; if that lasts, see the log of apus-node")
)

func (a *Agent) listens(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := a.host.Net.Dial(ctx, addr)
	return err == nil && conn.Close() == nil
}
