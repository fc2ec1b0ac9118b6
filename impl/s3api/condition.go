package s3api

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// linkEtag holds the ETag of a symlink's target. The current version of a versioned object is
// a symlink.
const linkEtag = "X-Object-Sysmeta-Symlink-Target-Etag"

// sloEtag holds the ETag of a static large object, as opposed to that of its manifest.
const sloEtag = "X-Object-Sysmeta-Slo-Etag"

// Additional conditions of DeleteObject.
const (
	ifSize     = "X-Amz-If-Match-Size"
	ifModified = "X-Amz-If-Match-Last-Modified-Time"
)

// parseConditionDate parses a date in HTTP header or XML (RFC 3339) format.
func parseConditionDate(text string) (time.Time, bool) {
	if at, err := time.Parse(time.RFC3339, strings.TrimSpace(text)); err == nil {
		return at, true
	}
	return web.ParseDate(text)
}

// setWriteConditions forwards the client's conditions to the write r. The proxy ensures that
// they hold when the write takes effect, or rejects it.
func (c *call) setWriteConditions(r *web.Request) error {
	return c.translateWriteConditions(r, c.header)
}

// translateWriteConditions is like setWriteConditions, but takes the conditions from any header. DeleteObjects builds one
// for each key.
func (c *call) translateWriteConditions(r *web.Request, client http.Header) error {
	if v := client.Get(ifSize); v != "" {
		r.Header.Set(swift.BackendIfSize, strings.TrimSpace(v))
	}
	if v := client.Get(ifModified); v != "" {
		at, ok := parseConditionDate(v)
		if !ok {
			return s3err.Argument(strings.ToLower(ifModified), v, "The value is not a valid date.")
		}
		r.Header.Set(swift.BackendIfLastModified, strconv.FormatInt(at.Add(c.dates.offset()).Unix(), 10))
	}
	hasETagCondition := false
	for _, name := range [...]string{"If-Match", "If-None-Match"} {
		if v := client.Get(name); v != "" {
			hasETagCondition = true
			r.Header.Set(swift.BackendPrefix+name, expandEtags(v))
		}
	}
	// The ETag that S3 clients see is in sysmeta for a multipart object, the link to a version and a static large object.
	if hasETagCondition {
		for _, name := range [...]string{etagSysmeta, oldEtagSysmeta, linkEtag, sloEtag} {
			web.AddEtagIsAt(r, name)
		}
	}
	return nil
}

// expandEtags appends "abc" to a list of ETags for each "abc-N" in it. S3 clients see the ETag of a large object that is
// no multipart upload with the literal suffix -N, but it is stored without.
func expandEtags(list string) string {
	var out strings.Builder
	out.WriteString(list)
	for etag := range strings.SplitSeq(list, ",") {
		if plain, ok := strings.CutSuffix(web.BareETag(strings.TrimSpace(etag)), "-N"); ok {
			out.WriteString(`, "` + plain + `"`)
		}
	}
	return out.String()
}
