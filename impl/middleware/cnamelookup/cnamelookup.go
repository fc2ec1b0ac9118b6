// Package cnamelookup is the cname_lookup filter. If a request's host is not in
// storage_domain, the filter follows up to lookup_depth CNAME records and rewrites the host to
// the storage domain that they lead to. If they lead to none, it responds with 400. Requests
// by IP address are passed on unchanged.
//
// The filter queries nameservers ("ip[:port]", …), by default those in /etc/resolv.conf. It
// uses UDP, and TCP if the response is truncated. Results are cached as JSON under
// "cname-<domain>" for the record's TTL. A domain without a record is cached as false for a
// minute.
package cnamelookup

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/web"
)

// Resolver looks up CNAME records.
type Resolver interface {
	// CNAME returns the target of a domain's CNAME record, or "" if there is none, and how
	// long the result may be cached. It returns an error if the lookup failed.
	CNAME(ctx context.Context, domain string) (target string, ttl time.Duration, err error)
}

// s3Source is the Source of the sub-requests of s3api.
const s3Source = "S3"

type settings struct {
	domains  []string // each begins with a dot
	depth    int64
	resolver Resolver
}

type filter struct {
	*settings
	next web.Handler
}

var _ middleware.Constructor = New

// New reads storage_domain, lookup_depth and nameservers.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	return With(nil)(env, opts)
}

// With returns a constructor that uses r, or DNS if r is nil.
func With(r Resolver) middleware.Constructor {
	return func(env *middleware.Env, opts *config.Section) (web.Filter, error) {
		s := &settings{depth: opts.Int("lookup_depth", 1, 0, math.MaxInt64), resolver: r}
		for _, d := range opts.List("storage_domain", "example.com") {
			s.domains = append(s.domains, "."+strings.TrimPrefix(d, "."))
		}
		servers, ok := parseServers(opts.List("nameservers"))
		if !ok {
			opts.Fail("nameservers", "must be IPv4 or IPv6 addresses, each with an optional :port")
		}
		if s.resolver == nil {
			if len(servers) == 0 {
				servers = systemServers(env.Host.FS)
			}
			s.resolver = &dns{env.Host.Net, servers}
		}
		env.Info.Register("cname_lookup", map[string]any{"lookup_depth": s.depth})
		return func(next web.Handler) web.Handler { return &filter{s, next} }, nil
	}
}

// Serve rewrites the request's Host to the storage domain.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	domain, port := splitPort(req.Host)
	if len(f.domains) == 0 || domain == "" || isIP(domain) || f.isStorageDomain(domain) || isInternal(req) {
		return f.next.Serve(ctx, req)
	}
	found, problem := f.follow(ctx, req, domain)
	if problem != "" {
		return web.Plain(http.StatusBadRequest, "%s", problem)
	}
	out := *req
	out.Host = found + port
	resp := f.next.Serve(ctx, &out)
	for _, name := range [...]string{"Location", "Content-Location"} {
		if v := resp.Header.Get(name); v != "" {
			resp.Header.Set(name, restoreHost(v, out.Host, req.Host))
		}
	}
	return resp
}

// isInternal reports whether req is a pre-authorized sub-request or one of s3api. Earlier filters
// decide on access with these, so the outcome must not depend on DNS records that the client
// controls. s3api also reads the authorizer that the auth filter sets on the request itself.
func isInternal(req *web.Request) bool {
	return req.AuthorizeOverride && req.Owner || req.Source == s3Source
}

// splitPort splits a Host into the domain and ":port".
func splitPort(host string) (domain, port string) {
	if i := strings.LastIndexByte(host, ':'); i >= 0 && !strings.HasSuffix(host, "]") {
		return host[:i], host[i:]
	}
	return host, ""
}

func isIP(domain string) bool {
	_, err := netip.ParseAddr(strings.Trim(domain, "[]"))
	return err == nil
}

// isStorageDomain reports whether domain is a storage domain or a subdomain of one.
func (s *settings) isStorageDomain(domain string) bool {
	for _, d := range s.domains {
		if strings.HasSuffix("."+domain, d) {
			return true
		}
	}
	return false
}

// follow follows CNAME records to a storage domain. If it reaches none, problem is the message
// for the client.
func (f *filter) follow(ctx context.Context, req *web.Request, domain string) (found, problem string) {
	for range f.depth {
		next := f.lookup(ctx, req, domain)
		switch {
		case next == "" || next == domain:
			return "", "CNAME lookup failed to resolve to a valid domain"
		case f.isStorageDomain(next):
			return next, ""
		}
		domain = next
	}
	return "", fmt.Sprintf("CNAME lookup failed after %d tries", f.depth)
}

// lookup returns the CNAME target from the cache or from DNS, or "" if there is none.
func (f *filter) lookup(ctx context.Context, req *web.Request, domain string) string {
	key := "cname-" + domain
	if req.Meta.Cache != nil {
		if v, ok := req.Meta.Cache.Get(ctx, key); ok {
			var cached any
			if json.Unmarshal(v, &cached) == nil {
				target, _ := cached.(string)
				return target
			}
		}
	}
	target, ttl, err := f.resolver.CNAME(ctx, domain)
	if err != nil {
		req.Meta.Log.Warn("CNAME lookup failed", "domain", domain, "err", err)
		return ""
	}
	if req.Meta.Cache != nil && ttl > 0 {
		var v any = target
		if target == "" {
			v = false
		}
		if text, err := json.Marshal(v); err == nil {
			_ = req.Meta.Cache.Set(ctx, key, text, ttl) // on failure the next request repeats the lookup
		}
	}
	return target
}

// restoreHost replaces the resolved host in a URL with the host that the client requested.
func restoreHost(url, resolved, requested string) string {
	scheme, rest, ok := strings.Cut(url, "://")
	if !ok || scheme != "http" && scheme != "https" {
		return url
	}
	path, ok := strings.CutPrefix(rest, resolved)
	if !ok || path != "" && path[0] != '/' {
		return url
	}
	return scheme + "://" + requested + path
}
