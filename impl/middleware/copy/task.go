package copy

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"

	"apus/impl/assert"
	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/swift"
	"apus/impl/swift/effect"
	"apus/impl/web"
)

// task is a single copy operation.
type task struct {
	*filter
	client   *web.Request
	version  string // of the API
	from, to swift.Path
}

// copy serves a copy request.
func (f *filter) copy(ctx context.Context, t *task) *web.Response {
	src := t.open(ctx)
	switch {
	case src.Status >= http.StatusMultipleChoices:
		return src
	case src.ContentLength < 0, src.ContentLength > f.maxSize:
		// The length is unknown only for a large object with very many segments.
		src.Abandon()
		return web.NewResponse(http.StatusRequestEntityTooLarge)
	}
	put := t.put(src)
	copyHeaders := t.responseHeaders(src, put.Header)
	if config.Truth(t.client.Query().Get("heartbeat")) {
		return t.heartbeat(ctx, src, put, copyHeaders)
	}
	resp := f.write(ctx, src, put)
	if resp.OK() {
		maps.Copy(resp.Header, copyHeaders)
	}
	return resp
}

// write sends the PUT and closes the source.
func (f *filter) write(ctx context.Context, src *web.Response, put *web.Request) *web.Response {
	assert.That(put.ContentLength == src.ContentLength && src.ContentLength >= 0, "a copy announces the length of its source, so a truncated one is not stored")
	body := &sourceBody{body: src.Body, name: put.Path, left: src.ContentLength}
	put.Body = body
	defer func() {
		if body.left == 0 {
			src.Discard() // read to EOF so that the connection can be reused
		} else {
			src.Abandon()
		}
	}()
	return f.next.Serve(ctx, put)
}

// open requests the source.
func (t *task) open(ctx context.Context) *web.Response {
	get := t.client.Sub(http.MethodGet, "", source)
	get.Logged = t.client.Logged // log one line per copy
	get.SetSwift(t.version, t.from)
	get.Header = t.header()
	get.Header.Del(swift.BackendStoragePolicyIndex) // of the destination
	get.Header.Del("Content-Type")
	get.Header.Set("X-Newest", "true")
	if t.from == t.to { // a stale source would replace the current object
		info.RequireMajority(get)
	}
	assert.That(t.client.Authorize == nil || get.Authorize != nil, "the source of a copy is read with the client's rights")
	get.RawQuery = t.client.RawQuery
	if query := t.query(); query.Get("multipart-manifest") == "get" {
		query.Set("format", "raw") // the format that a manifest PUT accepts
		get.SetQuery(query)
	}
	return t.next.Serve(ctx, get)
}

// header returns the client's headers without the copy and body framing headers.
func (t *task) header() http.Header {
	h := t.client.Header.Clone()
	for _, name := range [...]string{
		"X-Copy-From", "X-Copy-From-Account", "Destination", "Destination-Account",
		"Content-Length", "Transfer-Encoding", "Expect",
	} {
		h.Del(name)
	}
	return h
}

// query returns a modifiable copy of the client's query.
func (t *task) query() url.Values {
	q := url.Values{}
	for name, values := range t.client.Query() {
		q[name] = append([]string(nil), values...)
	}
	return q
}

// put returns the PUT request for src, without its body.
func (t *task) put(src *web.Response) *web.Request {
	p := *t.client
	p.Method, p.Phases, p.ContentLength = http.MethodPut, nil, src.ContentLength
	p.Unmetered = true
	p.SetSwift(t.version, t.to)
	p.Header = mergeHeaders(src.Header, t.header(), config.Truth(t.client.Header.Get("X-Fresh-Metadata")))
	p.Header.Set("Content-Length", strconv.FormatInt(src.ContentLength, 10))
	query := t.query()
	if from := effect.TargetOf(t.from); from.Key != "" { // the caller of Put has authorized its source
		from.Version = cmp.Or(from.Version, query.Get("version-id"))
		p.CopyOf = web.CopySources(from, src.Header)
	}
	_, static := src.Header["X-Static-Large-Object"]
	_, dynamic := src.Header["X-Object-Manifest"]
	dynamic = dynamic && !static
	asStored := query.Get("multipart-manifest") == "get"
	if asStored && static {
		query.Set("multipart-manifest", "put")
	}
	if asStored && dynamic {
		query.Del("multipart-manifest")
		p.Header["X-Object-Manifest"] = src.Header["X-Object-Manifest"]
		p.InheritLink(src.Header)
	}
	query.Del("version-id")
	p.SetQuery(query)
	if src.Status == http.StatusOK && !static && (!dynamic || asStored) {
		// Have the object server verify the data against the source's ETag.
		p.Header.Set("Etag", web.BareETag(src.Header.Get("Etag")))
	} else {
		dropOverrides(p.Header, t.client.Header)
	}
	if !static || !asStored || t.from != t.to { // the id gives readers of the key access to the upload's parts
		p.Header.Del(sysmetaPrefix + "S3api-Upload-Id")
	}
	if static && p.Header.Get(overridePrefix+"Etag") == "" {
		dropMultipartETag(p.Header)
	}
	if static && !asStored {
		dropManifest(p.Header)
	}
	if dynamic && !asStored { // the checksum describes the manifest's own body
		p.Header.Del(sysmetaPrefix + "S3api-Checksum")
	}
	return &p
}

// responseHeaders returns the response headers that describe a copy: its source and the
// metadata that was written.
func (t *task) responseHeaders(src *web.Response, written http.Header) http.Header {
	h := http.Header{}
	for name, v := range written {
		if isMeta(name) || name == "X-Delete-At" {
			h[name] = v
		}
	}
	h.Set("X-Copied-From-Account", swift.QuotePath(t.from.Account))
	h.Set("X-Copied-From", swift.QuotePath(t.from.Container+"/"+t.from.Object))
	if v := src.Header.Get("Last-Modified"); v != "" {
		h.Set("X-Copied-From-Last-Modified", v)
	}
	if v := src.Header.Get("X-Object-Version-Id"); v != "" {
		h.Set("X-Copied-From-Version-Id", v)
	}
	return h
}

// sourceBody adapts the source's body for the PUT. If the source is truncated, the error must
// look like neither a complete copy nor a client disconnect.
type sourceBody struct {
	body io.Reader
	name string // path of the destination
	left int64
}

var errShort = errors.New("copy source is shorter than its Content-Length")

func (b *sourceBody) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, io.EOF
	}
	n, err := b.body.Read(p[:min(int64(len(p)), b.left)])
	b.left -= int64(n)
	switch {
	case err == nil, err == io.EOF && b.left == 0:
		return n, nil
	case err == io.EOF:
		err = errShort
	}
	return n, swift.E("copy.Read", b.name, swift.Unavailable, err)
}
