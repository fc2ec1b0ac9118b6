package proxy

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"unicode/utf8"

	"apus/impl/client/backend"
	"apus/impl/proxy/fanout"
	"apus/impl/swift"
	"apus/impl/web"
)

// defaultAgent is the default User-Agent of requests to storage nodes.
const defaultAgent = "proxy-server apus"

// backendHeader returns the headers common to all requests to storage nodes: identification,
// the timestamp, and the X-Backend-* headers set by filters.
func (c *call) backendHeader() http.Header {
	h := make(http.Header, 16)
	for name, values := range c.req.Header {
		if strings.HasPrefix(name, swift.BackendPrefix) {
			h[name] = values
		}
	}
	c.identify(h)
	return h
}

func (c *call) identify(h http.Header) {
	h["X-Timestamp"] = []string{c.stamp.Internal()}
	if c.req.Meta.TxnID != "" {
		h["X-Trans-Id"] = []string{c.req.Meta.TxnID}
	}
	h["User-Agent"] = []string{c.agent}
	h["Referer"] = []string{c.req.Method + " " + c.requestURL()}
}

// requestURL returns the URL of the client's request, for the storage nodes' logs.
func (c *call) requestURL() string {
	p := c.req.RawPath
	if p == "" {
		p = swift.QuotePath(c.req.Path)
	}
	u := "http://" + c.req.Host + p
	if c.req.RawQuery != "" {
		u += "?" + web.DefaultSecrets.Query(c.req.RawQuery)
	}
	return u
}

// forwardedHeader returns the client's headers to forward to an object server, or with an
// account or container read.
func (c *call) forwardedHeader() http.Header {
	h := backend.Forwarded(c.req.Header)
	c.identify(h)
	return h
}

// transferHeaders copies the metadata of an account or container write: user and
// system metadata, the named other headers, and removals as empty values.
func transferHeaders(from, to http.Header, kind string, others ...string) {
	meta, sysmeta, remove := "X-"+kind+"-Meta-", "X-"+kind+"-Sysmeta-", "X-Remove-"+kind+"-Meta-"
	for name := range from {
		if strings.HasPrefix(name, remove) {
			to.Set("X-"+strings.TrimPrefix(name, "X-Remove-"), "")
		}
	}
	for _, name := range others {
		if _, ok := from["X-Remove-"+strings.TrimPrefix(name, "X-")]; ok {
			to.Set(name, "")
		}
	}
	for name, values := range from {
		if strings.HasPrefix(name, meta) || strings.HasPrefix(name, sysmeta) {
			to[name] = values
		}
	}
	for _, name := range others {
		if values, ok := from[name]; ok {
			to[name] = values
		}
	}
}

// notReturned lists the backend response headers that are not passed on to clients.
var notReturned = [...]string{
	"Date", "Connection", "Keep-Alive", "Transfer-Encoding", "Content-Length", "X-Put-Timestamp", "X-Delete-After",
	"X-Trans-Id", "X-Openstack-Request-Id", "Server",
}

// cleanHeader removes the notReturned headers from a backend response and unquotes its ETag.
func cleanHeader(h http.Header) {
	for _, name := range notReturned {
		delete(h, name)
	}
	if e, ok := h["Etag"]; ok && len(e) > 0 {
		h["Etag"] = []string{strings.ReplaceAll(e[0], `"`, "")}
	}
}

// clientResponse converts the chosen backend response into the response to the client.
func clientResponse(a fanout.Result) *web.Response {
	var resp *web.Response
	deleted := a.Header != nil && a.Header.Get("X-Account-Status") != ""
	switch {
	case deleted && a.Status == http.StatusNotFound:
		resp = web.HTML(a.Status, "") // the header suffices
	case a.Status/100 == 4 && len(a.Body) > 0 && strings.HasPrefix(a.Header.Get("Content-Type"), "text/plain"):
		resp = web.Escaped(a.Status, string(a.Body)) // Swift responds with HTML, regardless of the server's Content-Type
	case a.Status/100 == 4 && len(a.Body) > 0:
		resp = web.HTML(a.Status, string(a.Body))
	case a.Status == http.StatusCreated:
		resp = web.Text(a.Status, "", "text/html; charset=UTF-8")
	default:
		resp = web.NewResponse(a.Status)
	}
	for name, values := range a.Header {
		if !strings.HasPrefix(name, "Content-") {
			resp.Header[name] = values
		}
	}
	cleanHeader(resp.Header)
	return resp
}

// nameLimit returns the maximum name length. The limit is doubled in the internal accounts of
// filters and daemons.
func (c *call) nameLimit(limit int) int {
	if strings.HasPrefix(c.path.Account, ".") {
		return 2 * limit
	}
	return limit
}

// checkNames limits the length, in characters, of the account's or container's
// name.
func (c *call) checkNames() *web.Response {
	kind, name, limit := "Account", c.path.Account, c.swift.Limits.MaxAccountNameLength
	if c.path.Container != "" {
		kind, name, limit = "Container", c.path.Container, c.swift.Limits.MaxContainerNameLength
	}
	if n := utf8.RuneCountInString(name); n > c.nameLimit(limit) {
		return web.HTML(http.StatusBadRequest, fmt.Sprintf("%s name length of %d longer than %d", kind, n, c.nameLimit(limit)))
	}
	return nil
}

// setPolicyName adds the X-Storage-Policy header for the response's policy index.
func (c *call) setPolicyName(resp *web.Response) {
	v := resp.Header.Get(swift.BackendStoragePolicyIndex)
	if v == "" || !resp.OK() {
		return
	}
	if i, err := strconv.Atoi(v); err == nil {
		if p := c.swift.Policies.ByIndex(i); p != nil {
			resp.Header.Set("X-Storage-Policy", p.Name)
		}
	}
}

// dropOwnerHeaders removes the owner-only headers and their X-Remove- forms, unless the client is
// the owner.
func (c *call) dropOwnerHeaders(h http.Header) {
	if c.req.Owner {
		return
	}
	for _, name := range c.opts.ownerHeaders {
		delete(h, name)
		delete(h, "X-Remove-"+strings.TrimPrefix(name, "X-"))
	}
}
