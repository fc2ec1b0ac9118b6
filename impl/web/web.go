// Package web is the HTTP layer of apus: a [Handler] takes a [Request] and returns one
// [Response], a [Filter] wraps a Handler, and [Server] serves the outermost Handler to
// clients.
//
// # Body ownership
//
// Every Response has one owner at a time. The owner does exactly one of three things with it:
//
//   - returns it;
//   - wraps its Body and returns it; closing the wrapper closes the inner body once;
//   - finishes it with [Response.Discard] or [Response.ReadAll].
//
// On the success path only Server closes the body. It also does so when a handler panics, when
// the client disconnects, and for HEAD, 304 and 412. In tests every body is tracked (see
// [TrackBodies]): closing twice panics, and a leak shows the stack that created the body.
//
// The request's Body belongs to the Server; handlers read it and do not close it.
package web

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/event"
	"apus/impl/swift"
	"apus/impl/swift/effect"
)

// MethodRewrite is the method of a sub-request that has the versioned_writes filter store an object again
// with other sysmeta. The filters before that one must treat it as a write.
const MethodRewrite = "REWRITE"

// Handler responds to a request. Neither the response nor its Body is ever nil. ctx is
// canceled when the client disconnects or the response has been sent; it outlives the call,
// until the body is closed.
type Handler interface {
	Serve(ctx context.Context, req *Request) *Response
}

// HandlerFunc adapts a function to the Handler interface.
type HandlerFunc func(ctx context.Context, req *Request) *Response

// Serve calls f.
func (f HandlerFunc) Serve(ctx context.Context, req *Request) *Response { return f(ctx, req) }

// Filter wraps a Handler.
type Filter func(next Handler) Handler

// Request is an HTTP request from a client, or a sub-request that a filter derives from one.
type Request struct {
	Method string
	// Path is percent-decoded and starts with a slash. It is not necessarily valid UTF-8.
	Path string
	// RawPath is Path as the client sent it (still encoded), for logs and
	// signatures. Sub-requests leave it empty.
	RawPath string
	// RawQuery is the query string without "?".
	RawQuery string
	Header   http.Header
	// Sent is the header with the client's original field names, for filters that must
	// distinguish "a_b" from "a-b", such as those that verify signatures. If the request
	// target names another host, Sent also keeps the original Host. Otherwise it is nil when
	// no name has an underscore, and Header applies.
	Sent http.Header
	// Body is never nil. Read returns an error of kind swift.ClientGone after the client
	// disconnects, and of kind swift.Timeout after the deadline.
	Body Reader
	// ContentLength is -1 when unknown (chunked).
	ContentLength int64
	// Phases is nil unless the request came with a body over a connection.
	Phases Phases
	// Footers, if set on an object PUT, is called once after Body has been read to its end, and
	// before anything is committed. It adds metadata that depends on the body to footers, which
	// take precedence over Header. An error aborts the PUT. A filter that sets Footers must call
	// the previous value, if any, from its own. Sub-requests do not inherit it.
	Footers func(footers http.Header) error
	// BeforeWrite, if set, is called by the proxy app before each authorized write of an object, and for a PUT not before the
	// end of its body. An error aborts the write. Sub-requests inherit it.
	BeforeWrite func(context.Context) error
	// AfterOrder, if set on a write in a strong policy, is called once the proxy app has read the writes that this one will
	// follow. An error aborts it. Sub-requests do not inherit it.
	AfterOrder func() error
	RemoteAddr string
	Host       string
	Proto      string // "HTTP/1.1"
	TLS        bool   // the connection is encrypted
	// TLSVersion is that of the connection, such as tls.VersionTLS13. It is 0 if a load balancer has terminated TLS.
	TLSVersion uint16

	// Meta travels with the request through the pipeline and is shared with
	// its sub-requests.
	Meta *Meta
	// Source names the filter that made this sub-request in logs ("SLO",
	// "TA", …); empty for the client's own request.
	Source string
	// Logged is set when the request has, or will have, its own line in the access log. A copy
	// of the request keeps the flag; a sub-request does not, and is logged separately.
	Logged bool
	// Unmetered marks a sub-request that has no Source because it must be validated like a
	// client's own, such as the PUT of a server-side copy.
	Unmetered bool
	// AccountPlaceholder marks a request whose path has Proof.AccessKey in place of an account that
	// is not known yet. Sub-requests do not inherit it.
	AccountPlaceholder bool
	Grant

	query url.Values
	claim *s3Claim
}

// Reader is a request body. It is io.Reader under a local name so that
// documentation can point at its errors.
type Reader interface {
	Read(p []byte) (int, error)
}

// Meta is the state that filters share while serving one client request.
type Meta struct {
	TxnID string
	Log   *slog.Logger
	Start time.Time // wall clock at arrival
	// User is the authenticated identity for logs: groups joined by commas.
	User string
	// UserID is the unique name of that identity: "account:user".
	UserID string
	// WithinLimit is set if the user is limited to some buckets. A filter consults it before it uses
	// its own rights in a container that does not belong to the request's bucket.
	WithinLimit func(account, container string) bool
	// Permit holds what the client has been authorized to do so far.
	Permit effect.Permit
	// LogPath is set by a filter that rewrites the path of the client's request. The access
	// log then shows LogPath.
	LogPath string
	// BackendPath is the path in the Swift API that the client's request addresses, if a filter
	// has derived it from an S3 request or from the host name. It is "/v1" for an S3 request whose
	// account is unknown.
	BackendPath string
	// Mu guards Subject, Info and LogInfo, as sub-requests may run at the same time. A filter that
	// sets another field while it may be serving a sub-request also holds Mu, and does not
	// rewrite an unchanged value that later filters read without the lock.
	Mu sync.Mutex
	// Subject is the resource that the client's request addresses, as far as filters have
	// determined it.
	Subject event.Subject
	// Info is the per-request state of package info. No other package accesses it.
	Info any
	// LogInfo holds entries that filters add to the request's access log line. The line of a
	// sub-request shows those added while it ran. A line shows only the latest 16.
	LogInfo []string
	// StrictContainers gives containers the semantics of S3 buckets: a DELETE needs a majority of the
	// primaries, and neither an object PUT nor a container POST brings a deleted container back.
	StrictContainers bool
	// AwaitSlowNodes makes a read that finds nothing wait until every node has responded or timed out. Daemons
	// set it, because they delete what a missing object or container no longer needs.
	AwaitSlowNodes bool
	// RelativeLocation leaves a Location header without scheme and host.
	RelativeLocation bool
	// AlwaysContinue sends "100 Continue" before the response to a request that
	// expects it and has no body. Without it botocore stalls on the connection's next request.
	AlwaysContinue bool
	// S3Versioning makes the versioned_writes filter behave as Amazon S3 does. Set by s3api.
	S3Versioning bool
	// Import is the source from which the request fills a closed bucket; see package imports. Set by s3api, once it has authorized that.
	Import string
	// Replica reports that the request is that of another cluster's replication; see package replication. Set by s3api likewise.
	Replica bool
	// ForeignLink is set once the request stores or has reached what may be a foreign link; see [Request.MarkForeignLink].
	ForeignLink atomic.Bool
	// Failures records what has failed while the request was served.
	Failures Failures
	// APIVersions lists the API versions that are served; nil means the defaults.
	APIVersions []string
	// Events receives the request's events; nil discards them. Set by catch_errors.
	Events *event.Sink
	// ManifestReplaced, if set, is called by the proxy app after a write has replaced the manifest
	// of an S3 multipart upload. Sub-requests may call it concurrently.
	ManifestReplaced func(ctx context.Context, object swift.Path, uploadID string)
	// Watched means that someone will read the Explanation, so that an expensive one is worth its cost.
	Watched bool
	// Stopping is closed when the server begins to shut down. A response that has no end of its own must then end.
	Stopping <-chan struct{}
	// Cache is set by the cache filter; nil without one.
	Cache Cache

	refusal atomic.Pointer[string]
}

// AddLogInfo appends an entry to LogInfo. It is safe for concurrent use.
func (m *Meta) AddLogInfo(entry string) {
	m.Mu.Lock()
	defer m.Mu.Unlock()
	m.LogInfo = append(m.LogInfo, entry)
}

// Explain records why a request or sub-request is refused. It is safe for concurrent use.
func (m *Meta) Explain(reason string) {
	if reason == "" {
		m.refusal.Store(nil)
	} else {
		m.refusal.Store(new(reason))
	}
}

// Explanation returns the last reason that Explain has recorded, which the client must not see.
func (m *Meta) Explanation() string { return *cmp.Or(m.refusal.Load(), new(string)) }

// NewRequest returns a standalone request, for internal clients and tests. Header and Meta are
// new, and the body is empty.
func NewRequest(method, path string) *Request {
	return &Request{
		Method: method, Path: path, Header: http.Header{}, Body: http.NoBody,
		Proto: "HTTP/1.1", Meta: &Meta{Log: slog.New(slog.DiscardHandler)},
	}
}

// Sub returns a sub-request with the same identity. It keeps Meta, RemoteAddr and the fields
// set by auth filters. The body is empty, and the header has only User-Agent and Referer,
// which referrer ACLs depend on.
func (r *Request) Sub(method, path, source string) *Request {
	s := &Request{
		Method: method, Path: path, Header: http.Header{}, Body: http.NoBody,
		RemoteAddr: r.RemoteAddr, Host: r.Host, Proto: r.Proto, TLS: r.TLS, TLSVersion: r.TLSVersion,
		Meta: r.Meta, Source: source, Grant: r.inherited(), BeforeWrite: r.BeforeWrite,
	}
	for _, name := range [...]string{"User-Agent", "Referer"} {
		if v := r.Header.Get(name); v != "" {
			s.Header.Set(name, v)
		}
	}
	return s
}

// PreAuthorized is like Sub, but the sub-request bypasses authorization, as when a filter
// reads its own settings. Any auth filter later in the pipeline lets it through. To act for the client, use [Request.Permitted].
func (r *Request) PreAuthorized(method, path, source string) *Request {
	s := r.Sub(method, path, source)
	s.Authorize, s.Gate = nil, nil
	s.AuthorizeOverride, s.Owner = true, true
	return s
}

// IsPreAuthorized reports whether a filter makes the request for itself, for example to read the
// settings of a container. Unlike a TempURL, it gives a client no access.
func (r *Request) IsPreAuthorized() bool { return r.AuthorizeOverride && r.Authorize == nil && r.Owner }

// Metered reports whether the request counts toward its client's usage. Sub-requests do not.
func (r *Request) Metered() bool { return r.Source == "" && !r.Unmetered }

// Query returns RawQuery parsed by [ParseQuery]. If a parameter is repeated, only the last
// value is kept, as in Swift. Do not modify the result; after changing RawQuery, call
// SetQuery.
func (r *Request) Query() url.Values {
	if r.query == nil {
		params := ParseQuery(r.RawQuery)
		r.query = make(url.Values, len(params))
		for _, p := range params {
			r.query[p.Name] = []string{p.Value}
		}
	}
	return r.query
}

// SetQuery replaces the query.
func (r *Request) SetQuery(q url.Values) {
	r.RawQuery, r.query = q.Encode(), nil
}

// HostURL returns the scheme and host that the client used, for absolute links.
func (r *Request) HostURL() string {
	if r.TLS {
		return "https://" + strings.TrimSuffix(r.Host, ":443")
	}
	return "http://" + strings.TrimSuffix(r.Host, ":80")
}

// Swift splits Path into version and the account, container and object.
// ok is false when there is no version or no account.
func (r *Request) Swift() (version string, p swift.Path, ok bool) {
	version, rest, found := strings.Cut(strings.TrimPrefix(r.Path, "/"), "/")
	if !found || version == "" || rest == "" {
		return version, swift.Path{}, false
	}
	p, err := swift.ParsePath(r.Path[len(r.Path)-len(rest)-1:])
	return version, p, err == nil
}

// API is like Swift, for requests to the client API: ok is also false if the API version is
// not served, or if s3api has claimed the path as a key.
func (r *Request) API() (p swift.Path, ok bool) {
	version, p, ok := r.Swift()
	return p, ok && r.ValidVersion(version) && !r.claimed()
}

var defaultAPIVersions = swift.DefaultLimits().ValidAPIVersions

// ValidVersion reports whether a version of the API is served.
func (r *Request) ValidVersion(version string) bool {
	valid := r.Meta.APIVersions
	if valid == nil {
		valid = defaultAPIVersions
	}
	return slices.Contains(valid, version)
}

// PolicyIndex returns the storage policy index of a request, for logs and metrics. It is taken
// from the response header, or else from the request header, and is empty if neither has it.
func PolicyIndex(req *Request, resp *Response) string {
	const name = swift.BackendStoragePolicyIndex
	return cmp.Or(resp.Header.Get(name), req.Header.Get(name))
}

// SetSwift sets Path from version and p.
func (r *Request) SetSwift(version string, p swift.Path) {
	r.Path, r.RawPath = "/"+version+p.String(), ""
}
