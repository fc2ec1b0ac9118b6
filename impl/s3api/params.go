package s3api

import (
	"encoding/base64"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"apus/impl/s3/s3err"
	"apus/impl/swift"
)

// validName reports whether Swift can store or list a name: it is UTF-8 without NUL.
func validName(name string) bool { return utf8.ValidString(name) && !strings.Contains(name, "\x00") }

// nameParams are the query parameters that hold a name or an ID.
var nameParams = []string{
	"prefix", "delimiter", "marker", "start-after", "key-marker", "version-id-marker", "upload-id-marker", "versionId", "uploadId",
}

// checkNames validates the key, the nameParams and the lists of ETags in conditions. It rejects those that are not
// properly encoded, or too long to be passed on to storage nodes.
func (c *call) checkNames() error {
	if err := c.checkKey(c.key); err != nil {
		return err
	}
	for param := range strings.SplitSeq(c.client.RawQuery, "&") {
		name, raw, _ := strings.Cut(param, "=")
		if name = swift.Unquote(name); !slices.Contains(nameParams, name) {
			continue
		}
		switch value, err := url.QueryUnescape(raw); {
		case err != nil || !validName(value):
			return s3err.Argument(name, raw, "The parameter must be URL-encoded UTF-8 without NUL.")
		case len(value) > c.limits.MaxObjectNameLength:
			return s3err.Argument(name, raw, "The parameter cannot be longer than %d bytes.", c.limits.MaxObjectNameLength)
		}
	}
	for _, name := range [...]string{"If-Match", "If-None-Match", copySource + "-If-Match", copySource + "-If-None-Match"} {
		const nameBytes = 64 // of the header that carries the list to storage nodes
		if v := c.header.Get(name); v != "" && len(expandEtags(v)) > c.limits.MaxHeaderSize-nameBytes {
			return s3err.Argument(strings.ToLower(name), v, "The list of ETags is too long.")
		}
	}
	return nil
}

// checkKey validates a key from the path, a form or a document.
func (c *call) checkKey(key string) error {
	switch {
	case len(key) > c.limits.MaxObjectNameLength:
		return keyTooLong(key, c.limits.MaxObjectNameLength)
	case !validName(key):
		return s3err.Argument("key", swift.QuotePath(key), "The key must be UTF-8 without NUL.")
	}
	return nil
}

func keyTooLong(key string, limit int) *s3err.Error {
	return s3err.KeyTooLong.New("Size", strconv.Itoa(len(key)), "MaxSizeAllowed", strconv.Itoa(limit))
}

// continuationMarker decodes the continuation token of a listing: the last name of the previous page.
func (h *listingHandler) continuationMarker() (string, error) {
	token := h.call.query.Get("continuation-token")
	raw, err := base64.StdEncoding.DecodeString(token)
	marker := string(raw)
	if err != nil || !validName(marker) || len(marker) > h.call.limits.MaxObjectNameLength {
		return "", s3err.Argument("continuation-token", swift.Quote(token, ""), "The continuation token provided is incorrect")
	}
	return marker, nil
}

// responseOverrides returns the response headers that the parameters of a GET or HEAD replace.
// They require a signature: otherwise anyone could have a public object served as HTML.
func (h *objectHandler) responseOverrides() (overrides http.Header, err error) {
	for _, o := range [...]struct{ param, header string }{
		{"response-cache-control", "Cache-Control"}, {"response-content-disposition", "Content-Disposition"},
		{"response-content-encoding", "Content-Encoding"}, {"response-content-language", "Content-Language"},
		{"response-content-type", "Content-Type"}, {"response-expires", "Expires"},
	} {
		v, given := h.call.query[o.param]
		switch {
		case !given:
			continue
		case h.call.unsignedAccount != "":
			return nil, s3err.InvalidRequest.WithMessage("Response headers can only be overridden by a signed request.")
		case hasControl(v[0]):
			return nil, s3err.Argument(o.param, swift.Quote(v[0], ""), "A header cannot contain control characters.")
		case overrides == nil:
			overrides = http.Header{}
		}
		overrides[o.header] = v
	}
	return overrides, nil
}

// hasControl reports whether text has characters that a header value cannot have.
func hasControl(text string) bool {
	return strings.ContainsFunc(text, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f })
}
