package aio

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"

	"apus/impl/daemon"
	"apus/impl/s3/cors"
	"apus/impl/s3/s3err"
	"apus/impl/tools/layout"
	"apus/impl/web"
)

// browserGuard keeps web pages from using the built-in keys. Every page can know them, and a
// browser connects it to loopback and to private networks. A nil guard admits everything.
type browserGuard struct {
	// origins are those of this machine, and those that the user has named.
	origins cors.Default
	// domains are the names, with all names below them, that cannot be an attacker's.
	domains []string
	// onLoopback is set if the server listens only there. Elsewhere it has names that only its clients know.
	onLoopback bool
}

// limitDefaultOrigins replaces "any origin" by those of this machine in a proxy's configuration that has built-in
// keys, unless the user has asked for any. Buckets can still have CORS rules for other origins.
func (c *Config) limitDefaultOrigins(conf string) string {
	const section = "[filter:s3api]"
	lines := sectionLines(conf, section)
	if !usesBuiltInKeys(conf) || len(c.CORSOrigins) > 0 || !slices.Contains(lines, "default_cors_origins = *") {
		return conf
	}
	edit := sectionEdit{section: section, set: []string{"default_cors_origins = " + cors.Loopback}}
	if !slices.ContainsFunc(lines, func(line string) bool { return layout.OptionName(line) == "cors_preflight_allow_origin" }) {
		edit.set = append(edit.set, "cors_preflight_allow_origin = *") // or PutBucketCors would refuse the others
	}
	conf, _ = edit.apply(conf) // the section exists
	return conf
}

// newBrowserGuard returns the guard for a proxy with the given settings, or nil if it needs none.
func (c *Config) newBrowserGuard(p proxySettings) *browserGuard {
	if !p.hasBuiltInKeys {
		return nil
	}
	named := slices.DeleteFunc(slices.Clone(p.origins), func(origin string) bool { return origin == "*" })
	machine, _ := os.Hostname() // without one, the other names remain
	return &browserGuard{
		origins:    slices.Concat([]string{cors.Loopback}, c.CORSOrigins, named),
		domains:    slices.Concat([]string{"localhost", "localhost.localdomain", "internal", machine}, c.Domains, p.domains),
		onLoopback: !isPublic(c.Bind),
	}
}

// serve passes a request to the proxy, unless it comes from a page that must not use the cluster.
func (g *browserGuard) serve(ctx context.Context, req *web.Request, proxy web.Handler) *web.Response {
	if g == nil || needsToken(req) {
		return proxy.Serve(ctx, req)
	}
	if g.mayBeRebound(req) {
		return refuseHost(req)
	}
	if !g.isForeign(req) {
		return proxy.Serve(ctx, req)
	}
	if evadesBucketRules(req) {
		return refuseOrigin(req)
	}
	resp := proxy.Serve(ctx, req)
	// A CORS rule for any origin relies on secret keys.
	if req.SignedForS3() && resp.Header.Get("Access-Control-Allow-Origin") == "*" {
		resp.Header.Del("Access-Control-Allow-Origin")
	}
	return resp
}

// needsToken reports whether a request is for the Swift API. The guard keeps pages from logging in, and so from getting a token.
func needsToken(req *web.Request) bool {
	_, isSwift := req.API()
	return isSwift && !req.SignedForS3()
}

// isForeign reports whether a request comes from a page whose origin is neither trusted nor the proxy's own.
func (g *browserGuard) isForeign(req *web.Request) bool {
	origin := req.Header.Get("Origin")
	if origin == "" || g.origins.Includes(origin) {
		return false
	}
	u, err := url.Parse(origin)
	return err != nil || u.Host == "" || u.Host != req.Host
}

// evadesBucketRules reports whether a page could change data without a CORS rule of a bucket that admits it.
// Browsers send a POST without a preflight, and the preflight of a request with a signature in its header
// names no account.
func evadesBucketRules(req *web.Request) bool {
	announced := strings.ToLower(strings.Join(req.Header.Values("Access-Control-Request-Headers"), ","))
	isSignedPreflight := req.Method == http.MethodOptions && strings.Contains(announced, "authorization")
	isAction := req.Path == "/" && req.Query().Has("Action") // IAM accepts these in a GET
	return req.Method == http.MethodPost || isSignedPreflight || isAction
}

// mayBeRebound reports whether a request may come from a page whose name an attacker has pointed at this machine (DNS rebinding).
func (g *browserGuard) mayBeRebound(req *web.Request) bool {
	if g.knowsHost(req.Host) {
		return false
	}
	if g.onLoopback {
		return true
	}
	origin := req.Header.Get("Origin")
	isTrustedPage := origin != "" && g.origins.Includes(origin)
	return !isTrustedPage && isFromBrowser(req.Header)
}

// isFromBrowser reports whether a request has a header that browsers send and SDKs do not.
//
// A page can omit Origin from a GET, and in some browsers replace User-Agent. It can change Accept-Language,
// but not remove it. The fetch of Node.js sends that too, but with Sec-Fetch-Mode, which a page cannot set and
// a browser does not send to a foreign name over HTTP. Referer shows nothing, because Hadoop's S3 client sends it.
func isFromBrowser(h http.Header) bool {
	if h["Origin"] != nil || strings.HasPrefix(h.Get("User-Agent"), "Mozilla/") {
		return true
	}
	return h["Accept-Language"] != nil && h["Sec-Fetch-Mode"] == nil
}

// knowsHost reports whether the Host of a request cannot be an attacker's name.
func (g *browserGuard) knowsHost(hostPort string) bool {
	name, _, _ := strings.Cut(hostPort, ":") // boto 2 sends the port twice, and an IPv6 address leaves no dot
	name = strings.TrimSuffix(strings.ToLower(name), ".")
	if _, err := netip.ParseAddr(name); err == nil || !strings.Contains(name, ".") {
		return true
	}
	return slices.ContainsFunc(g.domains, func(domain string) bool {
		return strings.HasSuffix("."+name, "."+strings.ToLower(strings.TrimPrefix(domain, ".")))
	})
}

func refuseHost(req *web.Request) *web.Response {
	return refuseBrowser(req, fmt.Sprintf("it does not respond to the name %.100q. "+
		"Set your own keys with --user or MINIO_ROOT_USER, or add the name with --domain or MINIO_DOMAIN.", req.Host))
}

func refuseOrigin(req *web.Request) *web.Response {
	return refuseBrowser(req, fmt.Sprintf("pages from %.100q cannot use it. Set your own keys with --user or MINIO_ROOT_USER, "+
		"or add the origin with --cors-origin or MINIO_API_CORS_ALLOW_ORIGIN.", req.Header.Get("Origin")))
}

func refuseBrowser(req *web.Request, consequence string) *web.Response {
	why := "This cluster has the default keys, which anyone can know, so " + consequence
	if req.SignedForS3() {
		return s3err.AccessDenied.WithMessage("%s", why).Response(req.Meta.TxnID)
	}
	return web.Plain(http.StatusForbidden, "%s", why)
}

// guardedConsole is a console with built-in keys. The console itself refuses requests from other origins.
type guardedConsole struct {
	daemon.Console
	guard *browserGuard
}

// Serve implements web.Handler.
func (c guardedConsole) Serve(ctx context.Context, req *web.Request) *web.Response {
	if c.guard.mayBeRebound(req) {
		return refuseHost(req)
	}
	return c.Console.Serve(ctx, req)
}

// guardConsole protects a console against DNS rebinding, if it needs that.
func (c *Cluster) guardConsole(console daemon.Console) daemon.Console {
	ip, _, err := net.SplitHostPort(c.config.Console)
	if err != nil { // the address is in the proxy's file
		ip = c.config.Bind
	}
	if c.front.browsers == nil {
		return console
	}
	guard := *c.front.browsers
	guard.onLoopback = !isPublic(ip)
	return guardedConsole{console, &guard}
}
