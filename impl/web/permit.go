package web

import (
	"context"
	"net/http"

	"apus/impl/assert"
	"apus/impl/swift"
	"apus/impl/swift/effect"
)

// Effects returns what a request of the Swift API does.
func (r *Request) Effects() []effect.Effect {
	_, path, _ := r.Swift()
	described := effect.Request{Method: r.Method, Path: path, Header: r.Header, Declared: r.Declared, CopyOf: r.CopyOf}
	if path.IsContainer() && r.RawQuery != "" {
		described.Query = r.Query()
	}
	return described.Effects()
}

// Target returns the key, bucket or account to which the request's path belongs.
func (r *Request) Target() effect.Target {
	_, path, _ := r.Swift()
	return effect.TargetOf(path)
}

// CheckAccess calls Authorize, if it is set, and returns its denial. Otherwise it adds the request's effects to Meta.Permit.
func (r *Request) CheckAccess(ctx context.Context) *Response {
	if r.Authorize == nil {
		return nil
	}
	if denial := r.Denial(ctx); denial != nil {
		return denial
	}
	if on := r.Target(); !effect.Applies(r.Declared, r.Method, on) {
		r.Meta.Permit.Add(on, effect.Writes(r.Method))
		return nil
	}
	for _, e := range r.Declared {
		if e.Kind != effect.Refer {
			r.Meta.Permit.Add(e.On, e.Kind.Changes())
		}
	}
	return nil
}

// Permitted is like PreAuthorized, for a step of what the client has been authorized to do. The proxy app
// refuses the sub-request unless it is inside Meta.Permit.
func (r *Request) Permitted(method, path, source string) *Request {
	s := r.PreAuthorized(method, path, source)
	s.confined = r.NeedsPermit()
	return s
}

// NeedsPermit reports whether the request acts for a client who must be authorized.
func (r *Request) NeedsPermit() bool { return r.Authorize != nil || r.confined }

// Confined reports whether Permitted has made the request for such a client.
func (r *Request) Confined() bool { return r.confined }

// CheckPermit returns an error response if the request is about to act for a client outside its permit, which is a bug of a filter.
func (r *Request) CheckPermit() *Response {
	if !r.NeedsPermit() || r.Meta.Permit.Covers(r.Target(), effect.Writes(r.Method)) {
		return nil
	}
	assert.That(false, "a sub-request stays inside the permit of its request", r.Method, r.Path, r.Source)
	return NewResponse(http.StatusForbidden)
}

// CopySources returns the source of a copy and, if the response to its read has come through a symlink, that link's target.
func CopySources(named effect.Target, response http.Header) []effect.Target {
	reached := (&Request{Path: swift.Unquote(response.Get(swift.BackendLinkTarget))}).Target()
	if reached.Key == "" || reached.SameKey(named) {
		return []effect.Target{named}
	} else if !reached.Part { // a symlink leads to the current version
		reached = reached.Current()
	}
	return []effect.Target{named, reached}
}
