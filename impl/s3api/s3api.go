package s3api

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"

	"apus/impl/access"
	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/middleware"
	storagepolicy "apus/impl/policy"
	"apus/impl/swift"
	"apus/impl/web"
)

const source = "S3" // identifies sub-requests in logs

type filter struct {
	*settings
	next       web.Handler
	clock      host.Clock
	events     *event.Sink
	limits     *swift.Limits
	policyName func(index int) string // names of storage policies
	policies   *storagepolicy.Set
	// capabilities returns the sections of GET /info, which show the other filters in the
	// pipeline.
	capabilities func() map[string]any
	// services is empty until Connect is called.
	services Services
	// encrypts is set if a later filter encrypts all new data.
	encrypts bool
	// activeSecretID returns the ID of the root secret with which it does so.
	activeSecretID func() string
	// authenticators take the place of the TEST sub-request, unless there are none.
	authenticators []middleware.Authenticator
	// gate decides about requests of the Swift API, and about the targets of links.
	gate *access.Gate
	// parsed caches the rules of buckets.
	parsed *parsedSettings
	// largeDeletes bounds the memory of concurrent DeleteObjects requests.
	largeDeletes admission
	// refusals spaces out the responses to writers that compete for a key.
	refusals *pacer
}

var (
	_ middleware.Constructor = New
	_ Filter                 = (*filter)(nil)
)

// New constructs the filter from its options.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	s := readSettings(opts)
	if len(env.After) > 0 && !slices.Contains(env.After, "slo") { // the manifest would become the object's data
		s.allowMultipart = false
	}
	s.immutableParts = readImmutableParts(env, opts)
	s.publish(env.Info)
	policies := env.Swift.Policies
	f := filter{
		settings: s, clock: env.Host.Clock, events: env.Events, limits: &env.Swift.Limits, policies: policies, encrypts: env.Info.Encrypts(),
		capabilities: sync.OnceValue(env.Info.Public), parsed: &parsedSettings{}, largeDeletes: make(admission, documentSlots), refusals: &pacer{},
		activeSecretID: func() string { // a keymaster may be built after this filter
			keys, _ := env.Info.Admin()[middleware.KeymasterSection].(middleware.Keymaster)
			return keys.Active
		},
		policyName: func(index int) string {
			if p := policies.ByIndex(index); p != nil {
				return p.Name
			}
			return ""
		},
	}
	return func(next web.Handler) web.Handler {
		one := f
		one.next, one.authenticators = &listingRewriter{next}, authenticatorsOf(next, env.After)
		one.gate = &access.Gate{Next: one.next, Clock: one.clock, ObeysAllows: s.policiesInSwift}
		if env.WrapServer != nil {
			env.WrapServer(one.claim)
		}
		return &one
	}, nil
}

// Serve handles S3 requests, including anonymous ones, their CORS preflights, and requests to IAM and STS. It passes the
// rest to serveNative.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	if resp := f.preflight(ctx, req); resp != nil {
		return resp
	}
	if resp := f.refuseOtherAPIs(req); resp != nil {
		return resp
	}
	c := &call{filter: f, ctx: ctx, client: req, header: req.Header}
	if req.Path == "/" && usesQueryProtocol(req) && f.hostBucket(req.Host) == "" {
		return c.serveQueryProtocol()
	}
	h := newHandlers(c)
	req.Gate = h.auth.gate
	resp, err := h.dispatch()
	if errors.Is(err, errNotS3) {
		return f.serveNative(ctx, req)
	}
	req.Meta.Mu.Lock() // the sub-requests of a bulk delete can be anonymous S3 requests
	req.Meta.AlwaysContinue, req.Meta.BackendPath = true, c.backendPath()
	req.Meta.Mu.Unlock()
	if err != nil {
		resp = h.responder.errorResponse(h.auth.maskNotFound(err))
	}
	c.addRegionHeader(resp)
	c.translateHeaders(resp)
	c.dates.toClient(resp.Header)
	h.corsHandler.addCORSHeaders(resp)
	return resp
}

// backendPath returns the web.Meta.BackendPath of the call. It has no account unless the client
// was authenticated or is anonymous, because anyone can send any access key.
func (c *call) backendPath() string {
	if p := c.client.Proof; c.unsignedAccount == "" && (p == nil || p.Account == "") {
		return "/v1"
	}
	return "/v1" + swift.Path{Account: c.account(), Container: c.bucket, Object: c.key}.String()
}

// errNotS3 indicates a request without an S3 signature.
var errNotS3 = errors.New("not signed")

// hasChecksum reports whether the client has sent a checksum of the body or announced one in a
// trailer.
func hasChecksum(h http.Header) bool {
	if h.Get("Content-Md5") != "" || h.Get("X-Amz-Trailer") != "" {
		return true
	}
	for name := range h {
		if strings.HasPrefix(name, "X-Amz-Checksum-") {
			return true
		}
	}
	return false
}
