package web

import (
	"net/http"
	"net/url"
	"strings"
)

// secretParams, secretHeaders and keyHeaders hold credentials that must not appear in logs.
// Tokens and signatures keep a prefix so that they can be correlated. Keys, which are
// user-chosen and long-lived, are hidden entirely.
var (
	secretParams  = [...]string{"temp_url_sig", "Signature", "X-Amz-Signature", "X-Amz-Security-Token", "x-amz-security-token", "SecurityToken", "WebIdentityToken", "SecretAccessKey", "swiftinfo_sig"}
	secretHeaders = [...]string{"X-Auth-Token", "X-Storage-Token", "X-Service-Token", "X-Amz-Security-Token", "Authorization", "Cookie"}
	keyHeaders    = [...]string{
		"X-Auth-Key", "X-Storage-Pass", "X-Container-Sync-Key",
		"X-Account-Meta-Temp-Url-Key", "X-Account-Meta-Temp-Url-Key-2",
		"X-Container-Meta-Temp-Url-Key", "X-Container-Meta-Temp-Url-Key-2",
	}
)

// Secrets truncates tokens and signatures in data that is logged, or is sent to a service that
// logs it. Its value is the number of bytes to reveal.
type Secrets int

// DefaultSecrets is the number of bytes revealed by default.
const DefaultSecrets Secrets = 16

const ellipsis = "..."

// Cut returns the part of a secret that may be revealed.
func (s Secrets) Cut(v string) string {
	if len(v) <= int(s) {
		return v
	}
	return v[:s] + ellipsis
}

// Header truncates the secrets in h, in place.
func (s Secrets) Header(h http.Header) {
	for _, name := range secretHeaders {
		if v := h.Get(name); v != "" {
			h.Set(name, s.Cut(v))
		}
	}
	for _, name := range keyHeaders {
		if h.Get(name) != "" {
			h.Set(name, ellipsis)
		}
	}
	if v := h.Get("Referer"); v != "" {
		h.Set("Referer", s.URL(v))
	}
}

// URL truncates the signature in a TempURL or presigned URL, which may be preceded by other
// text.
func (s Secrets) URL(u string) string {
	front, query, ok := strings.Cut(u, "?")
	if !ok {
		return u
	}
	return front + "?" + s.Query(query)
}

// Query truncates the signatures in a query string and leaves the rest unchanged.
func (s Secrets) Query(raw string) string {
	var out []string // the parts, once one of them has changed
	at := 0
	for part := range strings.SplitSeq(raw, "&") {
		name, value, _ := strings.Cut(part, "=")
		if isSecretParam(name) {
			if out == nil {
				out = strings.Split(raw, "&")
			}
			out[at] = name + "=" + url.QueryEscape(s.Cut(unescapeParam(value)))
		}
		at++
	}
	if out == nil {
		return raw
	}
	return strings.Join(out, "&")
}

func isSecretParam(name string) bool {
	name = unescapeParam(name)
	for _, secret := range secretParams {
		if name == secret {
			return true
		}
	}
	return false
}
