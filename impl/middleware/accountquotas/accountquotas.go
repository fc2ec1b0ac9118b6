// Package accountquotas is the account_quotas filter. It limits the bytes and objects in an
// account, in total and per storage policy. Only resellers can set quotas, and they are exempt
// from them. Package quota describes how they are enforced.
//
// Clients send X-Account-Quota-Bytes and X-Account-Quota-Count, optionally with the suffix
// -Policy-<name>. An X-Remove- prefix or an empty value removes a quota. Quotas are stored as
// X-Account-Sysmeta-Quota-Bytes and so on, with the policy's index instead of its name.
// X-Account-Meta-Quota-Bytes is the legacy form, used by old clients and old accounts.
package accountquotas

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/quota"
	"apus/impl/policy"
	"apus/impl/swift"
	"apus/impl/web"
)

type filter struct {
	next, proxy web.Handler
	swift       *config.Swift
	headers     []quotaHeader
	ledger      quota.Ledger
}

var (
	_ middleware.Constructor = New
	_ quota.Archiver         = (*filter)(nil)
)

// New builds the filter, which has no options.
func New(env *middleware.Env, _ *config.Section) (web.Filter, error) {
	env.Info.Register("account_quotas", map[string]any{})
	headers := quotaHeaders(env.Swift.Policies)
	return func(next web.Handler) web.Handler {
		return &filter{next: next, proxy: cmp.Or(env.Proxy, next), swift: env.Swift, headers: headers}
	}, nil
}

// Serve translates quota headers of account requests and enforces quotas on object PUTs.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	_, path, ok := req.Swift()
	switch {
	case !ok:
	case path.IsAccount():
		return f.serveAccount(ctx, req)
	case path.IsObject() && req.Method == http.MethodPut && !req.Reseller:
		if !f.findsQuotas(ctx, req, path) {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		return f.serveObjectPut(ctx, req, path)
	}
	return f.next.Serve(ctx, req)
}

// findsQuotas reports whether the lookups succeed that an upload's quotas depend on. The request keeps their results.
func (f *filter) findsQuotas(ctx context.Context, req *web.Request, path swift.Path) bool {
	a := info.Account(ctx, f.next, req, path.Account)
	if a.Status >= http.StatusInternalServerError {
		return info.IsInternal(req) // such an account has no quotas
	}
	return !hasPolicyQuota(a.Sysmeta) || info.Container(ctx, f.next, req, path.Account, path.Container).Status < http.StatusInternalServerError
}

// quotaHeader holds the public name of a quota, such as "Account-Quota-Bytes", and the sysmeta
// header that stores it.
type quotaHeader struct{ public, stored string }

func quotaHeaders(policies *policy.Set) []quotaHeader {
	var out []quotaHeader
	for _, kind := range [...]string{"Quota-Bytes", "Quota-Count"} {
		out = append(out, quotaHeader{"Account-" + kind, "X-Account-Sysmeta-" + kind})
		for _, p := range policies.All() {
			out = append(out, quotaHeader{
				"Account-" + kind + "-Policy-" + p.Name,
				"X-Account-Sysmeta-" + kind + "-Policy-" + strconv.Itoa(p.Index),
			})
		}
	}
	return out
}

func (f *filter) serveAccount(ctx context.Context, req *web.Request) *web.Response {
	if req.Method == http.MethodPut || req.Method == http.MethodPost {
		if f.namesUnknownQuota(req.Header) {
			return web.Plain(http.StatusBadRequest, "A header X-Account-Quota-* names no quota. It must end in Bytes or Count, "+
				"or in Bytes-Policy-NAME or Count-Policy-NAME with the name of a storage policy.")
		}
		out := *req
		out.Header = req.Header.Clone()
		if status := f.translate(out.Header, req.Reseller); status != 0 {
			return web.NewResponse(status)
		}
		req = &out
	}
	resp := f.next.Serve(ctx, req)
	for _, s := range f.headers {
		if v := resp.Header[s.stored]; len(v) > 0 && v[0] != "" {
			resp.Header.Set("X-"+s.public, v[0])
		}
	}
	return resp
}

// namesUnknownQuota reports whether a request sets a quota that would never be enforced, such as that of a misspelt policy.
func (f *filter) namesUnknownQuota(h http.Header) bool {
	for name := range h {
		isThis := func(q quotaHeader) bool { return strings.EqualFold(name, "X-"+q.public) }
		if strings.HasPrefix(name, "X-Account-Quota-") && !slices.ContainsFunc(f.headers, isThis) {
			return true
		}
	}
	return false
}

// translate converts the quota headers of a request to sysmeta. It returns an error status if
// the request must be rejected, or zero.
func (f *filter) translate(h http.Header, reseller bool) int {
	if v, ok := h["X-Account-Meta-Quota-Bytes"]; ok && h.Get("X-Account-Quota-Bytes") == "" {
		h["X-Account-Quota-Bytes"] = v
	}
	if _, ok := h["X-Remove-Account-Meta-Quota-Bytes"]; ok { // the proxy removes metadata even if the value is empty
		h.Set("X-Remove-Account-Quota-Bytes", "true")
	}
	for _, s := range f.headers {
		values, present := h[http.CanonicalHeaderKey("X-"+s.public)]
		value := ""
		if len(values) > 0 {
			value = values[0]
		}
		if h.Get("X-Remove-"+s.public) != "" {
			value, present = "", true
		}
		switch {
		case !present:
		case !reseller:
			return http.StatusForbidden
		case !quota.Valid(value):
			return http.StatusBadRequest
		default:
			h.Set(s.stored, value)
		}
	}
	return 0
}

// maxAge is how long an account's usage may be used to allow uploads. Reading it takes a listing and several HEADs.
const maxAge = 10 * time.Second

// serveObjectPut enforces the quotas of the account, and then those of the container's policy.
func (f *filter) serveObjectPut(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	a := info.Account(ctx, f.next, req, path.Account)
	bytes, ok := a.Sysmeta["quota-bytes"]
	if !ok {
		bytes = a.Meta["quota-bytes"]
	}
	next := f.limitedByPolicy(ctx, f.next, req, path)
	return f.limited(next, path, bytes, a.Sysmeta["quota-count"], nil).Serve(ctx, req)
}

// Archive implements [quota.Archiver]. A copy takes the place of what the upload replaces, unless it is in another policy.
func (f *filter) Archive(ctx context.Context, next web.Handler, req *web.Request, from string) *web.Response {
	_, path, _ := req.Swift()
	if req.Reseller {
		return next.Serve(ctx, req)
	}
	if !f.findsQuotas(ctx, req, path) {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	policyOf := func(container string) int {
		return info.Container(ctx, f.next, req, path.Account, container).PolicyIndex
	}
	if hasPolicyQuota(info.Account(ctx, f.next, req, path.Account).Sysmeta) && policyOf(from) != policyOf(path.Container) {
		next = f.limitedByPolicy(ctx, next, req, path)
	}
	return next.Serve(ctx, req)
}

// limitedByPolicy returns next behind the quotas of the policy of a container.
func (f *filter) limitedByPolicy(ctx context.Context, next web.Handler, req *web.Request, path swift.Path) web.Handler {
	a := info.Account(ctx, f.next, req, path.Account)
	if !hasPolicyQuota(a.Sysmeta) {
		return next
	}
	c := info.Container(ctx, f.next, req, path.Account, path.Container)
	p := f.swift.Policies.ByIndex(c.PolicyIndex)
	if !c.OK() || p == nil { // the proxy app refuses the upload
		return next
	}
	suffix := "-policy-" + strconv.Itoa(p.Index)
	return f.limited(next, path, a.Sysmeta["quota-bytes"+suffix], a.Sysmeta["quota-count"+suffix], p)
}

// limited returns next behind the stored quotas of an account. They are those of one policy, unless that is nil.
func (f *filter) limited(next web.Handler, path swift.Path, bytes, count string, p *policy.Policy) web.Handler {
	most := quota.Usage{Bytes: quota.Parse(bytes), Objects: quota.Parse(count)}
	if !most.Limits() {
		return next
	}
	limit := quota.Limit{Key: path.Account, Max: most, Bucket: quota.BucketOf(path.Container), Objects: 1, MaxAge: maxAge, Refusal: "Upload exceeds quota."}
	meter := quota.Meter{Proxy: f.proxy, Account: path.Account, ListingLimit: f.swift.Limits.AccountListingLimit}
	prefix := "X-Account-"
	if p != nil {
		limit.Key, limit.Refusal = path.Account+"/"+p.Name, "Upload exceeds policy quota."
		prefix, meter.OnePolicy = "X-Account-Storage-Policy-"+p.Name+"-", true
	}
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		meter.Client = req
		limit.Measure = func(ctx context.Context, buckets []string) (quota.Usage, error) {
			return meter.Totals(ctx, prefix, buckets)
		}
		return f.ledger.Upload(ctx, next, req, limit)
	})
}

// hasPolicyQuota reports whether any policy has a quota. If none does, the container's policy
// need not be looked up.
func hasPolicyQuota(sysmeta map[string]string) bool {
	for name := range sysmeta {
		if strings.HasPrefix(name, "quota-bytes-policy-") || strings.HasPrefix(name, "quota-count-policy-") {
			return true
		}
	}
	return false
}
