package s3api

import (
	"net/http"
	"strings"
)

// absoluteURL returns the URL under which the client reaches an escaped path. It trusts the
// forwarding headers of a TLS proxy: a client that forges them changes only its own response.
func (c *call) absoluteURL(path string) string {
	outer := *c.client
	outer.TLS = outer.TLS || strings.EqualFold(forwardedScheme(outer.Header), "https")
	return outer.HostURL() + path
}

// forwardedScheme returns the scheme of the request to the first reverse proxy, or "".
func forwardedScheme(h http.Header) string {
	first, _, _ := strings.Cut(h.Get("Forwarded"), ",")
	for pair := range strings.SplitSeq(first, ";") {
		if name, value, _ := strings.Cut(strings.TrimSpace(pair), "="); strings.EqualFold(name, "proto") {
			return strings.Trim(value, `"`)
		}
	}
	first, _, _ = strings.Cut(h.Get("X-Forwarded-Proto"), ",")
	return strings.TrimSpace(first)
}
