package web

import (
	"context"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"

	asserts "apus/impl/assert"
)

func refuse(context.Context, *Request) *Response { return NewResponse(http.StatusForbidden) }

func allowed(denial *Response) bool {
	if denial != nil {
		denial.Discard()
	}
	return denial == nil
}

func TestGateHasTheLastWord(t *testing.T) {
	overruling := func(decide Authorizer) Gate {
		return func(ctx context.Context, req *Request, _ any, _ Authorizer) *Response { return decide(ctx, req) }
	}
	for name, c := range map[string]struct {
		authFilter Authorizer
		gate       Gate
		want       bool
	}{
		"the auth filter allows alone":  {Allow, nil, true},
		"the auth filter refuses alone": {refuse, nil, false},
		"the gate agrees to allow":      {Allow, agree, true},
		"the gate agrees to refuse":     {refuse, agree, false},
		"the gate overrules a refusal":  {refuse, overruling(Allow), true},
		"the gate refuses":              {Allow, overruling(refuse), false},
	} {
		req := NewRequest("GET", "/v1/a/c/o")
		req.Gate = c.gate
		req.Decide(c.authFilter)
		assert.Equal(t, c.want, allowed(req.CheckAccess(t.Context())), name)

		sub := req.Sub("GET", "/v1/a/c/other", "X")
		assert.Equal(t, c.want, allowed(sub.CheckAccess(t.Context())), "sub-request: %s", name)
		sub.Decide(c.authFilter)
		assert.Equal(t, c.want, allowed(sub.CheckAccess(t.Context())), "decided again: %s", name)

		own := req.PreAuthorized("GET", "/v1/a/c/other", "X")
		assert.Nil(t, own.Gate, name)
		assert.True(t, allowed(own.CheckAccess(t.Context())), "pre-authorized: %s", name)
	}
}

// agree is a Gate that returns the decision of the auth filter.
func agree(ctx context.Context, req *Request, _ any, authorize Authorizer) *Response {
	return authorize(ctx, req)
}

func TestGateSeesOnlyTheOwnerThatTheAuthFilterFinds(t *testing.T) {
	for name, c := range map[string]struct {
		before                Grant
		found                 bool
		wantInGate, wantAfter bool
	}{
		"owner":                    {Grant{}, true, true, true},
		"another user":             {Grant{}, false, false, false},
		"owner of another account": {Grant{Owner: true}, false, false, false},
		"TempURL":                  {Grant{AuthorizeOverride: true}, false, false, false},
		"owner by override":        {Grant{Owner: true, AuthorizeOverride: true}, false, false, true},
	} {
		req := NewRequest("GET", "/v1/a/c/o")
		req.Grant = c.before
		req.Gate = func(ctx context.Context, req *Request, sender any, authorize Authorizer) *Response {
			denial := authorize(ctx, req)
			assert.Equal(t, "sender", sender, name)
			assert.Equal(t, c.wantInGate, req.Owner, name)
			assert.Equal(t, c.wantAfter, req.ActsAsOwner(), name)
			return denial
		}
		req.DecideFor("sender", func(_ context.Context, req *Request) *Response {
			req.Owner = req.Owner || c.found
			return nil
		})
		assert.True(t, allowed(req.CheckAccess(t.Context())), name)
		assert.Equal(t, c.wantAfter, req.Owner, name)
	}
}

func TestPermittedNeedsAnEarlierDecision(t *testing.T) {
	failures := 0
	defer asserts.Handle(func(*asserts.Failure) { failures++ })()
	req := NewRequest("PUT", "/v1/a/c/o")
	const version = "/v1/a/\x00versions\x00c/\x00o\x001"
	assert.True(t, allowed(req.Permitted("PUT", version, "X").CheckPermit()), "a daemon needs no permit")

	req.Authorize = Allow
	assert.False(t, allowed(req.Permitted("PUT", version, "X").CheckPermit()))
	assert.True(t, allowed(req.CheckAccess(t.Context())))
	assert.True(t, allowed(req.Permitted("PUT", version, "X").CheckPermit()))
	assert.False(t, allowed(req.Permitted("PUT", "/v1/a/c/other", "X").CheckPermit()))
	assert.True(t, allowed(req.PreAuthorized("PUT", "/v1/a/log/1", "X").CheckPermit()), "a filter's own data needs none either")
	assert.Equal(t, 2, failures)
}

func TestNoAuthorizerBypassesTheGate(t *testing.T) {
	for name, install := range map[string]func(*Request){
		"Decide":     func(r *Request) { r.Decide(Allow) },
		"assignment": func(r *Request) { r.Authorize = Allow },
		"assignment after another filter": func(r *Request) {
			r.Decide(refuse)
			r.Authorize = Allow
		},
		"second chance after another filter": func(r *Request) {
			r.Decide(refuse)
			earlier := r.Authorize
			r.Authorize = func(ctx context.Context, req *Request) *Response {
				earlier(ctx, req).Discard()
				return nil
			}
		},
	} {
		for _, open := range []bool{false, true} {
			req := &Request{}
			req.Gate = func(ctx context.Context, req *Request, _ any, authorize Authorizer) *Response {
				if denial := authorize(ctx, req); denial != nil || open {
					return denial
				}
				return refuse(ctx, req)
			}
			install(req)
			assert.Equal(t, open, req.Denial(t.Context()) == nil, name)
			assert.Equal(t, open, req.DenialOf(t.Context(), &Request{}) == nil, name)
			assert.Equal(t, open, req.Except(func(*Request) bool { return false })(t.Context(), &Request{}) == nil, name)
		}
	}
}
