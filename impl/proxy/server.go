// Package proxy is the proxy-server app at the end of the pipeline. It translates client
// requests (/v1/account/container/object) into requests to the account, container and object
// servers in the rings, and combines their responses.
//
// Each request is represented by a call; account.go, container.go and object.go hold the
// method handlers. Package fanout sends requests to multiple nodes.
//
// # Bucket reservations
//
// To create or delete a bucket, the proxy reserves the container on a majority of its primaries
// with a HEAD, decides by their responses, and then sends the PUT or DELETE or releases the
// reservation. A server grants one reservation at a time. One for a deletion also holds back new
// rows, so that the bucket stays empty. Reservations are kept in memory for 5 seconds, so a restart
// loses them.
package proxy

import (
	"context"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"apus/impl/client/backend"
	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/keylock"
	"apus/impl/lib/quorum"
	"apus/impl/policy"
	"apus/impl/proxy/fanout"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// Rings finds rings by name: "account", "container", "object", "object-1", ….
type Rings interface {
	Ring(name string) (*ring.Ring, error)
}

// Capabilities holds the sections of /info. Each filter registers its own section. Public
// returns a copy.
type Capabilities interface {
	Register(section string, value any)
	Public() map[string]any
	Admin() map[string]any
}

// Server is the proxy-server app.
type Server struct {
	host   *host.Host
	swift  *config.Swift
	rings  Rings
	opts   options
	caps   Capabilities
	client *backend.Client
	fan    *fanout.Fanout
	// engines holds the engines of erasure-coded policies, by policy index. Replicated
	// policies use fan.
	engines map[int]engine
	stamps  swift.Stamps
	updates keylock.Map // keeps this proxy's metadata updates of one object from competing
	types   mimeTypes
	events  *event.Sink
	agent   string // User-Agent of requests to storage nodes
	// Method handlers for each resource type.
	onAccount, onContainer, onObject map[string]verb
}

var _ web.Handler = (*Server)(nil)

// New returns a Server configured from opts, the app's config section, and registers the
// cluster's capabilities in caps.
func New(h *host.Host, sw *config.Swift, rings Rings, opts *config.Section, caps Capabilities, ev *event.Sink) (*Server, error) {
	o := readOptions(opts, sw.Policies)
	if err := opts.Err(); err != nil {
		return nil, err
	}
	ev = event.Tee(ev, nodeErrorLogger(h.Log, o.fanout.SuppressionInterval))
	s := &Server{host: h, swift: sw, rings: rings, opts: o, caps: caps, events: ev, agent: defaultAgent}
	if h.FS != nil {
		var err error
		if s.types, err = readMimeTypes(h.FS, opts.SwiftDir()); err != nil {
			return nil, err
		}
	}
	o.backend.Log = h.Log
	o.backend.Fingerprint = sw.Hasher.Fingerprint()
	s.client = backend.New(h.NodeNet(), o.backend)
	o.fanout.Log = h.Log
	o.fanout.Machine, _ = h.Net.(host.AddressLister)
	s.fan = fanout.New(s.client, o.fanout, ev)
	var err error
	if s.engines, err = s.newECEngines(); err != nil {
		return nil, err
	}
	s.onAccount, s.onContainer, s.onObject = accountVerbs(o.allowAccountManagement), containerVerbs(), objectVerbs()
	caps.Register("swift", s.capabilities())
	return s, nil
}

// SetUserAgent sets the User-Agent of requests to storage nodes, for a daemon that embeds its
// own proxy. Call it before the first request.
func (s *Server) SetUserAgent(agent string) { s.agent = agent }

// Announce is backend.Client.Announce for the requests to storage nodes.
func (s *Server) Announce(header string, value func() string) { s.client.Announce(header, value) }

// Close waits for backend requests that outlived their client request, then closes idle
// connections. It cancels the remaining requests when ctx ends.
func (s *Server) Close(ctx context.Context) error {
	err := s.fan.Close(ctx)
	s.client.Close()
	return err
}

// Prepare wraps the outermost filter. It attaches the app settings that filters need to look
// up account and container info.
func (s *Server) Prepare(next web.Handler) web.Handler {
	common := &info.Common{SkipAccount: s.opts.skipAccountCache, SkipContainer: s.opts.skipContainerCache, SkipNamespaces: s.opts.skipNamespaceCache}
	common.Policies = s.swift.Policies
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		info.Begin(req, common)
		req.Meta.APIVersions = s.swift.Limits.ValidAPIVersions
		return next.Serve(ctx, req)
	})
}

// call holds the state of one client request.
type call struct {
	*Server
	ctx   context.Context
	req   *web.Request
	path  swift.Path
	stamp swift.Timestamp // timestamp of this request
	// stamped is set if the request arrived with an X-Timestamp.
	stamped bool
	// allowed is set if the client is authorized regardless of the container's ACL.
	allowed bool
	// policy of the object and its ring, once they are known.
	policy     *policy.Policy
	objectRing *ring.Ring
	footers    footers       // of an object PUT
	voters     []int         // the devices that have responded in the first phase of a strongly consistent write
	laterVotes []quorum.Vote // see votesOnWrite
	// firstPhase holds the votes on which the timestamp of a strongly consistent object write is based. It is nil
	// if the write is conditional, or has omitted that phase.
	firstPhase []quorum.Vote
	refusals   fanout.Refusals
	undoes     bool // it is the DELETE of undoPut
	overtaken  bool // a quorum has refused the PUT for the metadata of a later POST
}

// verb handles one HTTP method for one resource type.
type verb struct {
	serve func(*call) *web.Response
	// delayDenial is set if the container's ACL must be checked before the client is denied.
	delayDenial bool
}

// Serve implements web.Handler.
func (s *Server) Serve(ctx context.Context, req *web.Request) *web.Response {
	if req.Path == "/info" {
		return s.serveInfo(req)
	}
	version, p, ok := req.Swift()
	if errResp := checkPath(req, version, ok); errResp != nil {
		s.events.Tick("", "errors")
		return errResp
	}
	if s.opts.hostDenied(req.Host) {
		return web.HTML(http.StatusForbidden, "Invalid host header")
	}
	c := &call{Server: s, ctx: ctx, req: req, path: p}
	if errResp := c.stampRequest(); errResp != nil {
		return errResp
	}
	verbs := s.verbs(p)
	v, ok := verbs[req.Method]
	switch {
	case ok:
	case mayUpdate(req, p):
		v = verb{serve: updateContainer}
	case req.Method == quorum.MethodSendRow && p.IsObject() && c.prechecked():
		v = verb{serve: listObject}
	default:
		return methodNotAllowed(verbs)
	}
	if err := p.CheckReserved(false); err != nil {
		return web.Escaped(http.StatusBadRequest, err.Error())
	}
	if req.Confined() && !c.prechecked() { // any request may finish a write that a record has committed
		if denial := req.CheckPermit(); denial != nil {
			return denial
		}
	}
	switch denial := req.CheckAccess(ctx); {
	case denial == nil:
		c.allowed = true
	case !v.delayDenial:
		return denial
	default:
		denial.Discard()
	}
	resp := c.serveCORS(v)
	if id := resp.Header.Get(swift.BackendReplacedUploadID); id != "" && req.Meta.ManifestReplaced != nil && !c.unlisted() {
		req.Meta.ManifestReplaced(ctx, p, id)
	}
	if c.policy != nil && resp.Status != http.StatusUnauthorized {
		// Report the policy for logs and metrics; unauthenticated requests have none. The
		// request header cannot carry it, because a filter may reuse the request for a
		// container with another policy.
		resp.Header.Set(swift.BackendStoragePolicyIndex, strconv.Itoa(c.policy.Index))
	}
	return resp
}

// checkPath returns an error response if the path is not a valid API path. ok reports whether
// the path names an account.
func checkPath(req *web.Request, version string, ok bool) *web.Response {
	switch {
	case !validName(req.Path, allowReserved(req)):
		return web.HTML(http.StatusPreconditionFailed, "Invalid UTF8 or contains NULL")
	case !ok && version != "" && (req.Path == "/"+version || req.Path == "/"+version+"/"):
		return web.HTML(http.StatusPreconditionFailed, "Bad URL")
	case !ok || hasEmptyNames(req.Path):
		return web.NewResponse(http.StatusNotFound)
	case !req.ValidVersion(version):
		return web.NewResponse(http.StatusBadRequest)
	}
	return nil
}

// hasEmptyNames reports whether the path has empty container and object names, as in
// "/v1/a//".
func hasEmptyNames(path string) bool {
	return strings.HasSuffix(path, "//") && strings.Count(path, "/") == 4
}

func (s *Server) verbs(p swift.Path) map[string]verb {
	switch {
	case p.IsObject():
		return s.onObject
	case p.IsContainer():
		return s.onContainer
	}
	return s.onAccount
}

func methodNotAllowed(verbs map[string]verb) *web.Response {
	resp := web.NewResponse(http.StatusMethodNotAllowed)
	resp.Header.Set("Allow", allowList(verbs))
	return resp
}

func allowList(verbs map[string]verb) string {
	return strings.Join(slices.Sorted(maps.Keys(verbs)), ", ")
}

// authorize checks the request against acl. It returns a denial, or nil if the client is
// authorized.
func (c *call) authorize(acl string) *web.Response {
	c.req.ACL = acl
	if c.allowed {
		return nil
	}
	return c.req.CheckAccess(c.ctx)
}

// ring returns the named ring, or an error response if it cannot be loaded.
func (c *call) ring(name string) (*ring.Ring, *web.Response) {
	r, err := c.rings.Ring(name)
	if err != nil {
		c.log().Error("cannot load ring", "ring", name, "err", err)
		c.req.Meta.Failures.Add(web.NoRing)
		return nil, web.NewResponse(http.StatusServiceUnavailable)
	}
	return r, nil
}

// nodes returns the node iterator for an account or container.
func (c *call) nodes(r *ring.Ring, p swift.Path) *fanout.Nodes {
	return c.nodesFor(r, p, &c.opts.preferences.common, fanout.Reading)
}

// objectNodes returns the node iterator for the request's object.
func (c *call) objectNodes(t target, purpose fanout.Purpose) *fanout.Nodes {
	prefs := c.opts.preferences.forPolicy(t.policy.Index)
	if prefs != nil && len(prefs.WriteAffinity) > 0 && c.needsPrimaries(t, purpose) {
		plain := *prefs
		plain.WriteAffinity, prefs = nil, &plain
	}
	return c.nodesFor(t.ring, c.path, prefs, purpose)
}

// needsPrimaries reports whether a request must ignore write affinity and wait for slow primaries, because strong policies
// and object lock count only primaries, and versioning passes over a version that a majority of them lacks.
func (c *call) needsPrimaries(t target, purpose fanout.Purpose) bool {
	bucket, role := objectlock.BucketOf(c.path.Container)
	return t.policy.Strong || purpose == fanout.Writing && (role == objectlock.Versions || t.container.VersionsContainer() != "" || c.hasObjectLock(t, bucket))
}

// isStrongFor is fanout.NodeOptions.Strong for the call's requests about a path.
func (c *call) isStrongFor(p swift.Path) bool {
	switch {
	case p.IsObject():
		return c.policy != nil && c.policy.Strong
	case c.req.Method != updateVerb:
		return false
	case p.Account == swift.RecordsAccount: // only the expirer reads these rows, minutes later
		return true
	}
	return info.RequiresMajority(c.req) && c.swift.Policies.HasStrong()
}

func (c *call) nodesFor(r *ring.Ring, p swift.Path, prefs *fanout.Preferences, purpose fanout.Purpose) *fanout.Nodes {
	o := fanout.NodeOptions{
		Preferences: prefs, Purpose: purpose, Voters: c.voters, Failures: &c.req.Meta.Failures, Refusals: &c.refusals, AwaitSlow: c.req.Meta.AwaitSlowNodes,
		Replication: isTrue(c.req.Header.Get(swift.BackendUseReplicationNetwork)),
		Strong:      c.isStrongFor(p),
	}
	if c.opts.logHandoffs {
		o.Log = c.log()
	}
	n := c.fan.NodesFor(r, r.Partition(c.swift.Hasher.Hash(p)), o)
	switch {
	case p.IsObject():
		n.Server = fanout.ServerObject
	case p.IsContainer():
		n.Server = fanout.ServerContainer
	default:
		n.Server = fanout.ServerAccount
	}
	return n
}

func (c *call) log() *slog.Logger {
	if c.req.Meta.Log != nil {
		return c.req.Meta.Log
	}
	return slog.New(slog.DiscardHandler)
}

// allowReserved reports whether names may contain NUL, which marks names reserved for filters.
func allowReserved(req *web.Request) bool {
	return config.Truth(req.Header.Get(swift.BackendAllowReservedNames))
}

func validName(s string, reserved bool) bool {
	return utf8.ValidString(s) && (reserved || !strings.Contains(s, swift.Reserved))
}

// nextStamp returns the timestamp for a write that starts now.
func (s *Server) nextStamp() swift.Timestamp { return s.stamps.Next(s.host.Clock.Now()) }

// stampRequest assigns a timestamp to the request, unless a filter has already set one.
func (c *call) stampRequest() *web.Response {
	if v := c.req.Header.Get("X-Timestamp"); v != "" {
		t, err := swift.ParseTimestamp(v)
		if err != nil {
			return web.Plain(http.StatusBadRequest, "X-Timestamp should be a UNIX timestamp float value; was %q", v)
		}
		c.stamp, c.stamped = t, true
		return nil
	}
	c.stamp = c.nextStamp()
	if m := c.req.Method; !c.path.IsObject() || m != http.MethodGet && m != http.MethodHead { // filters do not copy the header of a read
		c.req.Header.Set("X-Timestamp", c.stamp.Internal())
	}
	return nil
}
