package proxy

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"unicode/utf8"

	"apus/impl/web"
)

// checkMetadata checks the request's metadata against the limits for kind, which is "account",
// "container" or "object". It returns an error response or nil.
func (c *call) checkMetadata(kind string) *web.Response {
	if err := c.swift.Limits.CheckMetadata(kind, c.req.Header); err != nil {
		return web.Plain(http.StatusBadRequest, "%v", err)
	}
	return nil
}

// checkObject checks an object PUT against the cluster's limits.
func (c *call) checkObject() *web.Response {
	req, l := c.req, &c.swift.Limits
	switch {
	case req.ContentLength > l.MaxFileSize:
		return web.Plain(http.StatusRequestEntityTooLarge, "Your request is too large.")
	case req.ContentLength == 0 && req.Source == "" && req.Header.Get("Content-Length") == "":
		return web.Plain(http.StatusLengthRequired, "Missing Content-Length header.")
	case utf8.RuneCountInString(c.path.Object) > l.MaxObjectNameLength && !c.prechecked(): // that of a version is longer than its key
		return web.Plain(http.StatusBadRequest, "Object name length of %d longer than %d",
			utf8.RuneCountInString(c.path.Object), l.MaxObjectNameLength)
	}
	if errResp := c.checkExpiry(); errResp != nil {
		return errResp
	}
	if !utf8.ValidString(req.Header.Get("Content-Type")) {
		return web.Plain(http.StatusBadRequest, "Invalid Content-Type")
	}
	return c.checkMetadata("object")
}

// checkListing validates the query parameters of a listing. NUL is allowed, because clients
// append it to a name to resume after that name.
func (c *call) checkListing(limit int) *web.Response {
	q := c.req.Query()
	if name := notUTF8(q, "marker", "end_marker", "prefix", "delimiter", "path", "format", "reverse", "states", "includes"); name != "" {
		return web.Plain(http.StatusBadRequest, "%q parameter not valid UTF-8", name)
	}
	if n, err := strconv.ParseUint(q.Get("limit"), 10, 63); err == nil && n > uint64(limit) {
		return web.HTML(http.StatusPreconditionFailed, fmt.Sprintf("Maximum limit is %d", limit))
	}
	return nil
}

// checkAccountListing validates the query parameters as an account server would. That server's
// errors reach clients as HTML.
func (c *call) checkAccountListing() *web.Response {
	if name := notUTF8(c.req.Query(), "prefix", "delimiter", "reverse", "limit", "marker", "end_marker"); name != "" {
		return web.Escaped(http.StatusBadRequest, fmt.Sprintf("%q parameter not valid UTF-8", name))
	}
	return c.checkListing(c.swift.Limits.AccountListingLimit)
}

// notUTF8 returns the first named parameter whose value is not valid UTF-8, or "".
func notUTF8(q url.Values, names ...string) string {
	for _, name := range names {
		if !utf8.ValidString(q.Get(name)) {
			return name
		}
	}
	return ""
}
