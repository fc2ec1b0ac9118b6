package info

import (
	"context"
	"net/http"

	"apus/impl/swift"
	"apus/impl/web"
)

const (
	// ProbeMethodHeader on a TEST request has the read_only filter refuse it if it would refuse
	// the method that the header names.
	ProbeMethodHeader = "X-Backend-Probe-Method"
	// IncidentalListingHeader marks a listing that a filter needs to serve an object request. The ratelimit
	// filter does not count it.
	IncidentalListingHeader = "X-Backend-Incidental-Listing"
	// ReadOnlyHeader marks the read_only filter's refusal of a write: a 405, or a 503 if the
	// account's setting is unknown.
	ReadOnlyHeader = "X-Backend-Read-Only"
)

// AuthorizeWrite authorizes a write as the proxy would, so that a filter after the auth filter
// can deny it before reading the body. It returns the denial, or nil. The container's ACL is
// looked up only for an object, and only if the client is denied without it.
func AuthorizeWrite(ctx context.Context, next web.Handler, req *web.Request) *web.Response {
	if req.Authorize == nil {
		return nil
	}
	check := *req
	check.ACL = ""
	denial := check.CheckAccess(ctx)
	_, path, ok := req.Swift()
	if denial == nil || !ok || !path.IsObject() {
		return denial
	}
	denial.Discard()
	container := Container(ctx, next, req, path.Account, path.Container)
	if container.Status >= http.StatusInternalServerError {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	check.ACL = container.WriteACL
	if req.Header.Get("X-Timestamp") != "" { // container sync
		check.SyncKey = container.SyncKey
	}
	return check.CheckAccess(ctx)
}

// ProbeWrite is like AuthorizeWrite, for a filter that may precede the auth filter. It sends
// the client's credentials to that filter in a TEST request, which reaches no storage node.
func ProbeWrite(ctx context.Context, next web.Handler, req *web.Request) *web.Response {
	probe := req.Sub("TEST", req.Path, req.Source)
	probe.Logged = true
	probe.Header = req.Header.Clone() // with tokens, or with the identity that authtoken derived from them
	if version, path, ok := req.Swift(); ok {
		probe.SetSwift(version, swift.Path{Account: path.Account})
	}
	resp := next.Serve(ctx, probe)
	if probe.Authorize == nil && resp.Status >= http.StatusBadRequest && resp.Status != http.StatusMethodNotAllowed {
		return resp // a filter such as authtoken has refused the probe before an authorizer was set
	}
	resp.Discard()
	check := *req
	check.Authorize = probe.Authorize
	return AuthorizeWrite(ctx, next, &check)
}
