package proxy

import (
	"net/http"
	"slices"
	"sort"
	"strings"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/web"
)

// corsOptions are the cluster-wide CORS settings. Container metadata can extend them.
type corsOptions struct {
	origins []string // allowed everywhere
	expose  []string // headers that scripts may always read
	// strict omits the CORS headers from responses to origins that are not allowed.
	strict bool
}

func readCORS(s *config.Section) corsOptions {
	return corsOptions{
		origins: s.List("cors_allow_origin"), expose: s.List("cors_expose_headers"),
		strict: s.Bool("strict_cors_mode", true),
	}
}

// alwaysExposed are the headers that scripts may read everywhere.
var alwaysExposed = [...]string{
	"cache-control", "content-language", "content-type", "expires", "last-modified", "pragma",
	"etag", "x-timestamp", "x-trans-id", "x-openstack-request-id",
}

// allows reports whether origin may access the container.
func (o *corsOptions) allows(c *info.CORS, origin string) bool {
	match := func(a string) bool { return a == origin || a == "*" }
	return slices.ContainsFunc(o.origins, match) || slices.ContainsFunc(strings.Fields(c.AllowOrigin), match)
}

// setAllowOrigin sets Access-Control-Allow-Origin in a response header.
func setAllowOrigin(h http.Header, c *info.CORS, origin string) {
	if strings.TrimSpace(c.AllowOrigin) == "*" {
		h.Set("Access-Control-Allow-Origin", "*")
		return
	}
	h.Set("Access-Control-Allow-Origin", origin)
	vary(h, "Origin")
}

func vary(h http.Header, name string) {
	if old := h.Get("Vary"); old != "" {
		name = old + ", " + name
	}
	h.Set("Vary", name)
}

// exposed returns the Access-Control-Expose-Headers value for a response, without duplicates.
func (o *corsOptions) exposed(h http.Header, c *info.CORS) string {
	names := append(alwaysExposed[:len(alwaysExposed):len(alwaysExposed)], o.expose...)
	for name := range h {
		if strings.HasPrefix(name, "X-Container-Meta") || strings.HasPrefix(name, "X-Object-Meta") {
			names = append(names, strings.ToLower(name))
		}
	}
	names = append(names, strings.Fields(strings.ToLower(c.ExposeHeaders))...)
	sort.Strings(names)
	return strings.Join(slices.Compact(names), ", ")
}

// serveCORS runs the handler and adds CORS headers to its response if the request has an
// Origin.
func (c *call) serveCORS(v verb) *web.Response {
	origin := c.req.Header.Get("Origin")
	if origin == "" || c.path.Container == "" || c.req.Method == http.MethodOptions {
		return c.reportFull(v.serve(c))
	}
	rules := info.Container(c.ctx, c.Server, c.req, c.path.Account, c.path.Container).CORS()
	resp := c.reportFull(v.serve(c))
	o := &c.opts.cors
	if o.strict && !o.allows(&rules, origin) {
		return resp
	}
	if resp.Header.Get("Access-Control-Expose-Headers") == "" {
		resp.Header.Set("Access-Control-Expose-Headers", o.exposed(resp.Header, &rules))
	}
	if resp.Header.Get("Access-Control-Allow-Origin") == "" {
		setAllowOrigin(resp.Header, &rules, origin)
	}
	return resp
}

// serveOptions handles OPTIONS. It responds to a CORS preflight request with the CORS rules,
// and otherwise with the allowed methods.
func serveOptions(c *call) *web.Response {
	verbs := c.verbs(c.path)
	list, origin := allowList(verbs), c.req.Header.Get("Origin")
	resp := web.HTML(http.StatusOK, "")
	resp.Header.Set("Allow", list)
	if origin == "" || c.path.Container == "" {
		return resp
	}
	rules := info.Container(c.ctx, c.Server, c.req, c.path.Account, c.path.Container).CORS()
	_, known := verbs[c.req.Header.Get("Access-Control-Request-Method")]
	if !known || !c.opts.cors.allows(&rules, origin) {
		resp = web.NewResponse(http.StatusUnauthorized)
		resp.Header.Set("Allow", list)
		return resp
	}
	delete(resp.Header, "Content-Type")
	h := resp.Header
	setAllowOrigin(h, &rules, origin)
	if rules.MaxAge != "" {
		h.Set("Access-Control-Max-Age", rules.MaxAge)
	}
	h.Set("Access-Control-Allow-Methods", list)
	// Allow every requested header, since clients can invent arbitrary names.
	if requested := config.SplitList(c.req.Header.Get("Access-Control-Request-Headers")); len(requested) > 0 {
		sort.Strings(requested)
		h.Set("Access-Control-Allow-Headers", strings.Join(slices.Compact(requested), ", "))
		vary(h, "Access-Control-Request-Headers")
	}
	return resp
}
