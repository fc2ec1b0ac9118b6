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

func TestHooksCanRefuseWhatTheGateAllows(t *testing.T) {
	gate := func(decide Authorizer) Gate {
		return func(ctx context.Context, req *Request, _ any, _ Authorizer) *Response { return decide(ctx, req) }
	}
	review := func(decide Authorizer) func(context.Context, *Request, Authorizer) *Response {
		return func(ctx context.Context, req *Request, _ Authorizer) *Response { return decide(ctx, req) }
	}
	consult := func(ctx context.Context, req *Request, inner Authorizer) *Response { return inner(ctx, req) }
	for name, c := range map[string]struct {
		grant Grant
		want  bool
	}{
		"the gate overrules the auth filter": {Grant{Gate: gate(Allow)}, true},
		"also through a review":              {Grant{Gate: gate(Allow), Review: consult}, true},
		"a review refuses":                   {Grant{Gate: gate(Allow), Review: review(refuse)}, false},
		"a review does not skip the gate":    {Grant{Gate: gate(refuse), Review: review(Allow)}, false},
		"a veto refuses":                     {Grant{Gate: gate(Allow), Veto: refuse}, false},
		"a bar refuses":                      {Grant{Gate: gate(Allow), Bar: refuse}, false},
	} {
		req := NewRequest("GET", "/v1/a/c/o")
		req.Grant = c.grant
		req.Decide(refuse)
		assert.Equal(t, c.want, allowed(req.CheckAccess(t.Context())), name)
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
