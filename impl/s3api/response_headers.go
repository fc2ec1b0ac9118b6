package s3api

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/config"
	"apus/impl/swift"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// translateHeaders replaces Swift's response headers with their S3 equivalents.
func (c *call) translateHeaders(resp *web.Response) {
	h := http.Header{}
	for name, values := range resp.Header {
		if to, v := translateHeader(name, values[0]); to != "" && v == values[0] {
			h[to] = values[:1:1]
		} else if to != "" {
			h[to] = []string{v}
		}
	}
	if v := resp.Header.Get(swift.BackendStoragePolicyIndex); v != "" {
		h.Set(swift.BackendStoragePolicyIndex, v) // for the access log
	}
	if etag := clientEtag(resp.Header); etag != "" {
		h["ETag"] = []string{`"` + etag + `"`} // some clients look for this spelling
	}
	switch {
	case resp.Status == http.StatusNotModified:
		h.Set("Content-Length", "0")
	case h.Get("Content-Type") == "":
		h.Set("Content-Type", "text/html; charset=UTF-8") // Swift's default for empty responses
	}
	if id := c.client.Meta.TxnID; id != "" {
		h["x-amz-id-2"], h["x-amz-request-id"] = []string{id}, []string{id}
	}
	resp.Header = h
}

// clientEtag returns the ETag that S3 clients see. For a multipart object it is the S3 ETag;
// for other large objects it has the suffix "-N", so that clients do not treat it as an MD5.
func clientEtag(h http.Header) string {
	for _, name := range [...]string{etagSysmeta, oldEtagSysmeta} {
		if v := h.Get(name); v != "" {
			return v
		}
	}
	etag := web.BareETag(h.Get("Etag"))
	if etag != "" && config.Truth(h.Get(largeObject)) {
		return etag + "-N"
	}
	return etag
}

// passthroughHeaders have the same meaning in both APIs.
var passthroughHeaders = append([]string{
	"Accept-Ranges", "Content-Length", "Content-Range", "Last-Modified", "Location", "Connection", "Allow", "Vary", "Retry-After", web.CauseHeader,
}, contentHeaders...)

// renamedHeaders have a different name in S3.
var renamedHeaders = map[string]string{
	"X-Object-Version-Id":      "x-amz-version-id",
	storageClassSysmeta:        "x-amz-storage-class",
	"X-Parts-Count":            "x-amz-mp-parts-count",
	"X-Copied-From-Version-Id": "x-amz-copy-source-version-id",
}

// translateHeader returns the S3 form of a Swift header. The name is "" if S3 has none.
func translateHeader(name, value string) (to, v string) {
	const amz = "x-amz-"
	switch {
	case strings.HasPrefix(name, objectMeta):
		return userMetaName(swift.Lower(name)), value
	case len(name) >= len(amz) && strings.EqualFold(name[:len(amz)], amz):
		return swift.Lower(name), value
	case slices.Contains(passthroughHeaders, name):
		return name, value
	case renamedHeaders[name] != "":
		return renamedHeaders[name], value
	case name == swift.BackendContentType && value == archive.DeleteMarker:
		return "x-amz-delete-marker", "true"
	case name == "X-Delete-At":
		return expirationHeader(value)
	case name == "Access-Control-Expose-Headers":
		names := strings.Split(value, ", ")
		for i, n := range names {
			if strings.HasPrefix(strings.ToLower(n), strings.ToLower(objectMeta)) {
				names[i] = userMetaName(swift.Lower(n))
			}
		}
		return name, strings.Join(append(names, "x-amz-request-id", "x-amz-id-2"), ", ")
	case name == "Access-Control-Allow-Methods":
		return name, strings.ReplaceAll(value, ", COPY", "")
	case strings.HasPrefix(name, "Access-Control-"):
		return name, value
	}
	return "", ""
}

// userMetaName returns the S3 name of a user metadata header, given Swift's name in lower case. Underscores are stored as
// "=5f", so "x-object-meta-a=5fb" becomes x-amz-meta-a_b.
func userMetaName(lower string) string {
	return strings.ToLower(amzMeta) + strings.ReplaceAll(lower[len(objectMeta):], "=5f", "_")
}

// expirationHeader converts X-Delete-At to x-amz-expiration.
func expirationHeader(deleteAt string) (name, v string) {
	n, err := strconv.ParseInt(deleteAt, 10, 64)
	if err != nil {
		return "", ""
	}
	return "x-amz-expiration", fmt.Sprintf(`expiry-date="%s", rule-id="swift-object-expiration"`, web.FormatDate(time.Unix(n, 0)))
}
