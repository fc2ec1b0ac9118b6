package s3api

import (
	"slices"

	"apus/impl/event"
	"apus/impl/middleware"
	"apus/impl/web"
)

// ignoreAuthentication lists the filters that need not see the TEST sub-request that authenticates a client.
var ignoreAuthentication = []string{
	"account_quotas", "bulk", "container_quotas", "copy", "dlo", "encryption", "keymaster", "kmip_keymaster", "kms_keymaster",
	"proxy_logging", "ratelimit", "read_only", "slo", "staticweb", "symlink", "versioned_writes",
}

// authenticatorsOf returns the auth filters with which next, the rest of the pipeline, begins. names are the names of its
// filters. A call can then authenticate a client by calling these filters directly, without a sub-request through the
// whole pipeline. The result is nil if any other filter may take part in authentication.
func authenticatorsOf(next web.Handler, names []string) (all []middleware.Authenticator) {
	for _, name := range names {
		if a, ok := next.(middleware.Authenticator); ok {
			all, next = append(all, a), a.Next()
		} else if !slices.Contains(ignoreAuthentication, name) {
			return nil
		}
	}
	return all
}

// authenticate has the auth filters authenticate the client. r is a sub-request with the method TEST, which reaches no
// storage node. authenticate returns the status of the response, or 0 if it has called the filters directly.
func (c *call) authenticate(r *web.Request) (status int) {
	if c.authenticators == nil {
		resp := c.next.Serve(c.ctx, r)
		resp.Discard()
		return resp.Status
	}
	for _, a := range c.authenticators {
		a.Authenticate(c.ctx, r)
	}
	r.Meta.Mu.Lock()
	defer r.Meta.Mu.Unlock()
	r.Meta.Subject = r.Meta.Subject.Or(event.SubjectOf(r.Path)) // as proxy_logging would, for the labels of metrics
	return 0
}
