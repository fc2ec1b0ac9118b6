// Package accountquotas is the account_quotas filter. It limits the bytes and objects in an
// account, in total and per storage policy. Only resellers can set quotas, and they are exempt
// from them.
//
// Clients send X-Account-Quota-Bytes and X-Account-Quota-Count, optionally with the suffix
// -Policy-<name>. An X-Remove- prefix or an empty value removes a quota. Quotas are stored as
// X-Account-Sysmeta-Quota-Bytes and so on, with the policy's index instead of its name.
// X-Account-Meta-Quota-Bytes is the legacy form, used by old clients and old accounts.
package accountquotas

import (
	"context"
	"math"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/policy"
	"apus/impl/swift"
	"apus/impl/web"
)

type filter struct {
	next     web.Handler
	policies *policy.Set
	headers  []quotaHeader
}

var _ middleware.Constructor = New

// New builds the filter, which has no options.
func New(env *middleware.Env, _ *config.Section) (web.Filter, error) {
	env.Info.Register("account_quotas", map[string]any{})
	headers := quotaHeaders(env.Swift.Policies)
	return func(next web.Handler) web.Handler { return &filter{next, env.Swift.Policies, headers} }, nil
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
		case value != "" && !isDigits(value):
			return http.StatusBadRequest
		default:
			h.Set(s.stored, value)
		}
	}
	return 0
}

func (f *filter) serveObjectPut(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	a := info.Account(ctx, f.next, req, path.Account)
	size := max(0, req.ContentLength)
	bytes, ok := a.Sysmeta["quota-bytes"]
	if !ok {
		bytes = a.Meta["quota-bytes"]
	}
	if exceeds(bytes, a.Bytes, size) || exceeds(a.Sysmeta["quota-count"], a.ObjectCount, 1) {
		return f.reject(ctx, req, "Upload exceeds quota.")
	}
	if !hasPolicyQuota(a.Sysmeta) {
		return f.next.Serve(ctx, req)
	}
	index := info.Container(ctx, f.next, req, path.Account, path.Container).PolicyIndex
	used, suffix := a.Policies[index], "-policy-"+strconv.Itoa(index)
	if exceeds(a.Sysmeta["quota-bytes"+suffix], used.Bytes, size) || exceeds(a.Sysmeta["quota-count"+suffix], used.Objects, 1) {
		return f.reject(ctx, req, "Upload exceeds policy quota.")
	}
	return f.next.Serve(ctx, req)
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

// reject responds with 413, but only to a client that is authorized to write. That depends on
// the container's ACL, so the rejection is deferred to the proxy's Authorize call.
func (f *filter) reject(ctx context.Context, req *web.Request, message string) *web.Response {
	if req.Authorize == nil {
		return web.HTML(http.StatusRequestEntityTooLarge, message)
	}
	out, authorize := *req, req.Authorize
	out.Authorize = func(ctx context.Context, r *web.Request) *web.Response {
		if denial := authorize(ctx, r); denial != nil {
			return denial
		}
		return web.HTML(http.StatusRequestEntityTooLarge, message)
	}
	return f.next.Serve(ctx, &out)
}

// exceeds reports whether used+more is over a stored quota. A non-numeric quota imposes no
// limit.
func exceeds(quota string, used, more int64) bool {
	if quota = strings.TrimSpace(quota); !isDigits(quota) {
		return false
	}
	limit, err := strconv.ParseInt(quota, 10, 64)
	if err != nil {
		limit = math.MaxInt64 // overflows int64
	}
	return more > limit-used
}

func isDigits(v string) bool { return v != "" && strings.Trim(v, "0123456789") == "" }
