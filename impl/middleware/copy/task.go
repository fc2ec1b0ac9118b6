package copy

import (
	"context"
	"maps"
	"net/http"
	"strings"

	"apus/impl/assert"
	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/impl/web/objectcopy"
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
	put := objectcopy.PutWithoutBody(t.client, t.from, t.to, src)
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
	body := objectcopy.NewBody(src, put.Path)
	put.Body = body
	defer func() {
		if body.Complete() {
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
	get.Header = objectcopy.ClientHeader(t.client)
	get.Header.Del(swift.BackendStoragePolicyIndex) // of the destination
	get.Header.Del("Content-Type")
	get.Header.Set("X-Newest", "true")
	if t.from == t.to { // a stale source would replace the current object
		info.RequireMajority(get)
	}
	assert.That(t.client.Authorize == nil || get.Authorize != nil, "the source of a copy is read with the client's rights")
	get.RawQuery = t.client.RawQuery
	if query := t.client.Query().Clone(); query.Get("multipart-manifest") == "get" {
		query.Set("format", "raw") // the format that a manifest PUT accepts
		get.SetQuery(query)
	}
	return t.next.Serve(ctx, get)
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

// isMeta reports whether a header is user metadata or sysmeta.
func isMeta(name string) bool {
	return strings.HasPrefix(name, "X-Object-Meta-") || strings.HasPrefix(name, "X-Object-Sysmeta-") ||
		strings.HasPrefix(name, "X-Object-Transient-Sysmeta-")
}
