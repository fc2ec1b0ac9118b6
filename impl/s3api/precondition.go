package s3api

import (
	"net/http"
	"slices"
	"strings"

	"apus/impl/web"
)

// The S3 API evaluates preconditions in the order of RFC 9110, section 13.2.2: a
// date applies only without the corresponding ETag condition, and 412 precedes 304.
// Swift's API evaluates all four headers, in another order.

// preconditions returns the conditional headers in client that S3 evaluates: it drops a date condition if the
// corresponding ETag condition is present. prefix is "X-Amz-Copy-Source-" for the conditions on the source of a copy, and
// otherwise empty. The names in the result have no prefix.
func preconditions(client http.Header, prefix string) http.Header {
	h := http.Header{}
	for _, pair := range [...][2]string{{"If-Match", "If-Unmodified-Since"}, {"If-None-Match", "If-Modified-Since"}} {
		for _, name := range pair {
			if v := client.Get(prefix + name); v != "" {
				h.Set(name, v)
				break
			}
		}
	}
	if strings.TrimSpace(h.Get("If-Match")) == "*" {
		h.Del("If-Match") // true for every object; a missing key is 404, not 412
	}
	if v := h.Get("If-None-Match"); v != "" {
		h.Set("If-None-Match", strings.ReplaceAll(v, `W/"`, `"`)) // weak comparison
	}
	return h
}

// evaluatePreconditions evaluates the client's conditions against an object's header. It returns 200, or else 304 or 412
// and the name of the condition that does not hold. prefix is as for preconditions.
func (c *call) evaluatePreconditions(prefix string, object http.Header) (status int, condition string) {
	h := preconditions(c.header, prefix)
	c.dates.toSwift(h)
	etag := clientEtag(object)
	etags := []string{etag, strings.TrimSuffix(etag, "-N")}
	modified, known := web.ParseDate(object.Get("Last-Modified"))
	if list := h.Get("If-Match"); list != "" && !web.MatchesAny(list, etags) {
		return http.StatusPreconditionFailed, "If-Match"
	}
	if t, ok := web.ParseDate(h.Get("If-Unmodified-Since")); ok && known && modified.After(t) {
		return http.StatusPreconditionFailed, "If-Unmodified-Since"
	}
	if web.MatchesAny(h.Get("If-None-Match"), etags) {
		return http.StatusNotModified, "If-None-Match"
	}
	if t, ok := web.ParseDate(h.Get("If-Modified-Since")); ok && known && !modified.After(t) {
		return http.StatusNotModified, "If-Modified-Since"
	}
	return http.StatusOK, ""
}

// failedCondition returns the Condition for the error document after Swift has reported that a condition does not hold.
// Swift does not say which, so it returns the first that the client has sent of those that can fail the request.
func (c *call) failedCondition() string {
	names := []string{"If-Match", "If-None-Match", strings.ToLower(ifSize), strings.ToLower(ifModified)}
	sent := c.header
	if isRead(c.client.Method) {
		names, sent = []string{"If-Match", "If-Unmodified-Since"}, preconditions(c.header, "")
	}
	return names[max(0, slices.IndexFunc(names, func(name string) bool { return sent.Get(name) != "" }))]
}
