package s3api

import (
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/impl/s3/payload"
	"apus/impl/s3/s3err"
	"apus/impl/web"
)

const (
	copySource      = "X-Amz-Copy-Source"
	copyRange       = "X-Amz-Copy-Source-Range"
	metaDirective   = "X-Amz-Metadata-Directive"
	amzMeta         = "X-Amz-Meta-"
	objectMeta      = "X-Object-Meta-"
	objectSysmeta   = "X-Object-Sysmeta-S3api-"
	oldSysmeta      = "X-Object-Sysmeta-Swift3-"
	etagSysmeta     = objectSysmeta + "Etag"
	oldEtagSysmeta  = oldSysmeta + "Etag"
	listingOverride = "X-Object-Sysmeta-Container-Update-Override-Etag"
	largeObject     = "X-Static-Large-Object"
)

// checkHeader rejects invalid values of headers before the operation runs. It also parses x-amz-copy-source into
// c.source.
func (c *call) checkHeader() error {
	h := c.header
	if err := checkStorageClass(h.Get(storageClassHeader)); err != nil {
		return err
	}
	if v := h.Get(metaDirective); v != "" && v != "COPY" && v != "REPLACE" {
		return s3err.Argument("x-amz-metadata-directive", v, "Unknown metadata directive.")
	}
	if err := c.checkEncryptionHeaders(); err != nil {
		return err
	}
	var err error
	c.source, err = c.parseCopySource()
	return err
}

// contentHeaders are the headers that an object has in both APIs.
var contentHeaders = []string{
	"Cache-Control", "Content-Disposition", "Content-Encoding", "Content-Language", "Content-Type", "Expires", "X-Robots-Tag",
}

// expiryHeaders are the Swift headers that schedule the deletion of an object.
var expiryHeaders = []string{"X-Delete-At", "X-Delete-After"}

// requestsExpiry reports whether the client has sent one of the expiryHeaders.
func (c *call) requestsExpiry() bool {
	return slices.ContainsFunc(expiryHeaders, func(name string) bool { return c.header[name] != nil })
}

// setExpiry copies the client's expiryHeaders to the write r.
func (c *call) setExpiry(r *web.Request) {
	for _, name := range expiryHeaders {
		if v, ok := c.header[name]; ok {
			r.Header[name] = v
		}
	}
}

// setObjectHeaders copies the client's object metadata to the write r. Only S3's headers and
// the expiry headers are copied: other Swift headers could turn the object into a link or
// manifest.
func (c *call) setObjectHeaders(r *web.Request) {
	c.setExpiry(r)
	for _, name := range append(contentHeaders, "Etag") {
		if v, ok := c.header[name]; ok {
			r.Header[name] = v
		}
	}
	// An empty body has no aws-chunked framing to decode.
	if v := r.Header.Get("Content-Encoding"); c.client.ContentLength == 0 && strings.Contains(v, "aws-chunked") {
		if r.Header.Del("Content-Encoding"); payload.Codings(v) != "" {
			r.Header.Set("Content-Encoding", payload.Codings(v))
		}
	}
	c.setUserMetadata(r)
}

// setUserMetadata copies the client's x-amz-meta-* headers to the write r.
func (c *call) setUserMetadata(r *web.Request) {
	// Swift treats "a_b" and "a-b" as the same name; S3 does not. So the names are taken as the client has sent them, and
	// "_" is stored as "=5F".
	sent := c.client.Sent
	if sent == nil {
		sent = c.header
	}
	for name, v := range sent {
		if len(name) > len(amzMeta) && strings.EqualFold(name[:len(amzMeta)], amzMeta) {
			setUserMeta(r.Header, strings.ReplaceAll(name[len(amzMeta):], "_", "=5F"), strings.Join(v, ","))
		}
	}
}

// setDefaultContentType keeps Swift from guessing the content type from the key.
func setDefaultContentType(r *web.Request) {
	if r.Header.Get("Content-Type") == "" {
		r.Header.Set("Content-Type", "binary/octet-stream")
	}
}

// setUserMeta adds a user metadata header. It ignores the names that Amazon ignores.
func setUserMeta(h http.Header, key, value string) {
	if key == "" || strings.ContainsAny(strings.ReplaceAll(key, "=5F", ""), " \"),/;<=>?@[\\]{}") {
		return
	}
	h.Set(objectMeta+key, encodeMetaValue(value))
}

// encodeMetaValue MIME-encodes s if it is not printable ASCII, which is how S3 returns such
// values.
func encodeMetaValue(s string) string {
	if !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' && r != '\t' || r > '~' }) {
		return s
	}
	q, b := mime.QEncoding.Encode("UTF-8", s), mime.BEncoding.Encode("UTF-8", s)
	q, b = strings.ReplaceAll(q, "=?UTF-8?q?", "=?UTF-8?Q?"), strings.ReplaceAll(b, "=?UTF-8?b?", "=?UTF-8?B?")
	if len(b) < len(q) {
		return b
	}
	return q
}

// partNumber returns the partNumber parameter, or 0 if it is absent. count is the number of
// parts, if known. If mustExist is set, a number beyond the last part is an error.
func (c *call) partNumber(count string, mustExist bool) (int64, error) {
	values, given := c.query["partNumber"]
	if !given {
		return 0, nil
	}
	if c.header.Get("Range") != "" {
		return 0, s3err.InvalidRequest.WithMessage("Cannot specify both Range header and partNumber query parameter")
	}
	parts, err := strconv.ParseInt(count, 10, 64)
	if err != nil {
		parts = c.maxParts
	}
	limit := max(c.maxParts, parts)
	n, err := strconv.ParseInt(values[0], 10, 64)
	switch {
	case err != nil || n < 1 || mustExist && n > limit:
		return 0, s3err.PartArgument(values[0], limit)
	case mustExist && n > parts:
		return 0, s3err.InvalidPartNumber.New("PartNumberRequested", values[0], "ActualPartCount", strconv.FormatInt(parts, 10))
	}
	return n, nil
}

// intParam returns a non-negative integer parameter, capped at limit, or def if it is absent.
func (c *call) intParam(name string, def, limit int64) (int64, error) {
	values, given := c.query[name]
	if !given {
		return def, nil
	}
	const maxValue = 1<<31 - 1
	n, err := strconv.ParseInt(values[0], 10, 64)
	switch {
	case err != nil || n > maxValue:
		return 0, s3err.Argument(name, values[0], "Provided %s not an integer or within integer range", name)
	case n < 0:
		return 0, s3err.Argument(name, values[0], "Argument %s must be an integer between 0 and %d", name, maxValue)
	}
	return min(n, limit), nil
}
