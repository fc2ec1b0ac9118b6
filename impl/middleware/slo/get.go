package slo

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"strconv"

	"apus/impl/config"
	"apus/impl/lib/atrest"
	"apus/impl/middleware/segments"
	"apus/impl/swift"
	"apus/impl/web"
)

// get serves GET and HEAD of an object that may be a manifest.
func (f *filter) get(ctx context.Context, client *web.Request) *web.Response {
	query := client.Query()
	if query.Get("multipart-manifest") == "get" {
		own := *client // the proxy modifies the request
		return f.getManifest(ctx, &own, query.Get("format") == "raw")
	}
	// Have the object server always send the entire manifest, and evaluate conditions against
	// the large object's ETag, if it is stored.
	req := client.IgnoringRangeFor(markerHeader)
	if h := req.Header; h["If-Match"] != nil || h["If-None-Match"] != nil || h["If-Range"] != nil {
		req.Header = maps.Clone(h)
		web.AddEtagIsAt(req, etagHeader)
	}
	resp, cached := f.open(ctx, req)
	if !isLarge(resp) {
		return resp
	}
	req.Header = maps.Clone(req.Header) // the response changes it, and reads it while the body is sent
	part, errResp := partNumber(req)
	if errResp != nil {
		resp.Abandon()
		return errResp
	}
	if cached != nil {
		resp.Abandon()
		return f.respond(ctx, req, resp, cached, part)
	}
	return f.serveLarge(ctx, req, resp, part)
}

// open requests the object. If the response describes a cached manifest, open
// returns that too, and the response may lack its body.
func (f *filter) open(ctx context.Context, req *web.Request) (*web.Response, *index) {
	key := keyOf(req)
	if !readsPart(req) || !f.cache.has(key) {
		return f.next.Serve(ctx, req), nil
	}
	// An auth filter behind this one might allow a HEAD where it refuses the GET.
	if req.Method == http.MethodGet && (req.Authorize != nil || req.AuthorizeOverride) {
		head := *req
		head.Method, head.Header = http.MethodHead, req.Header.Clone()
		resp := f.next.Serve(ctx, &head)
		if cached := f.cache.get(key, resp); cached != nil {
			return resp, cached
		}
		resp.Abandon()
	}
	resp := f.next.Serve(ctx, req)
	return resp, f.cache.get(key, resp)
}

func isLarge(resp *web.Response) bool { return config.Truth(resp.Header.Get(markerHeader)) }

// serveLarge turns the manifest's response into the large object's.
func (f *filter) serveLarge(ctx context.Context, req *web.Request, resp *web.Response, part int) *web.Response {
	known, size := storedSize(resp)
	// The manifest's body is needed only if the response depends on the segments.
	failed := resp.Status/100 == 3 || resp.Status == http.StatusPreconditionFailed
	needed := !known || req.Method == http.MethodGet && !failed || req.Method == http.MethodHead && part > 0
	if !needed {
		return withoutBody(req, resp, size)
	}
	if req.Method == http.MethodHead || resp.Status != http.StatusOK {
		var done bool
		if resp, done = f.refetch(ctx, req, resp); done {
			return resp
		}
	}
	manifest, err := f.cache.load(keyOf(req), resp, readsPart(req))
	switch {
	case errors.Is(err, errManifest):
		req.Meta.Log.Error("cannot read SLO manifest", "path", req.Path, "err", err)
		return web.NewResponse(http.StatusInternalServerError)
	case err != nil:
		return web.FromError(err)
	}
	return f.respond(ctx, req, resp, manifest, part)
}

// storedSize returns the large object's size from the manifest's sysmeta. Old manifests lack
// it.
func storedSize(resp *web.Response) (known bool, size int64) {
	size, err := strconv.ParseInt(resp.Header.Get(sizeHeader), 10, 64)
	return err == nil && size >= 0 && resp.Header.Get(etagHeader) != "", size
}

// withoutBody builds the response to a HEAD, or a 304 or 412, from the headers alone.
func withoutBody(req *web.Request, resp *web.Response, size int64) *web.Response {
	resp.Abandon()
	resp.Body = http.NoBody
	setLargeObjectHeaders(resp, size, resp.Header.Get(etagHeader))
	if !resp.OK() {
		resp.SetLength(0)
		return resp
	}
	return web.Conditional(req, resp, web.ConditionalOptions{})
}

// setLargeObjectHeaders replaces the manifest's ETag and length with the large object's.
func setLargeObjectHeaders(resp *web.Response, size int64, etag string) {
	h := resp.Header
	h.Set(manifestEtag, web.BareETag(h.Get("Etag")))
	h.Set("Etag", `"`+etag+`"`)
	h.Del("Content-Range")
	if h.Get(cipherHeader) == "" { // an encrypted manifest does not imply encrypted segments
		h.Del(atrest.CipherHeader)
	}
	resp.SetLength(size)
}

// refetch gets the entire manifest if the first response did not contain it. If done is true,
// resp is the final response for the client.
func (f *filter) refetch(ctx context.Context, req *web.Request, first *web.Response) (resp *web.Response, done bool) {
	first.Abandon()
	get := subrequest(req, http.MethodGet, req.Path, "MultipartGET")
	get.RawQuery = req.RawQuery
	resp = f.next.Serve(ctx, get)
	if isLarge(resp) && resp.Status == http.StatusOK {
		return resp, false
	}
	if isLarge(resp) || timestamp(resp).Before(timestamp(first)) {
		// An error, or a replica older than the first response.
		resp.Discard()
		return web.NewResponse(http.StatusServiceUnavailable), true
	}
	if req.Method == http.MethodHead {
		resp.Abandon()
		resp.Body = http.NoBody
	}
	if resp.Status == http.StatusOK {
		resp = web.Conditional(req, resp, web.ConditionalOptions{})
	}
	return resp, true
}

func timestamp(resp *web.Response) swift.Timestamp {
	t, _ := swift.ParseTimestamp(resp.Header.Get(swift.BackendTimestamp)) // zero if absent
	return t
}

// respond turns resp, the manifest's response, into the large object's response.
func (f *filter) respond(ctx context.Context, req *web.Request, resp *web.Response, manifest *index, part int) *web.Response {
	list, size := manifest.segments, manifest.size
	setLargeObjectHeaders(resp, size, manifest.etag)
	resp.Status, resp.Body = http.StatusOK, http.NoBody
	if part > 0 {
		resp.Header.Set("X-Parts-Count", strconv.Itoa(len(list)))
		if part > len(list) || list[part-1].length() == 0 && req.Header.Get(swift.BackendSloAllowEmptyPart) == "" {
			return noSuchPart(req, resp, size)
		}
		resp.Header.Set(swift.BackendSloPartPath, swift.QuotePath(list[part-1].name))
		resp.Header.Set(swift.BackendSloPartEtag, list[part-1].hash)
		r := manifest.partRange(part)
		if r.Len() == 0 { // Content-Range cannot describe an empty range
			resp.SetLength(0)
			return web.Conditional(req, resp, web.ConditionalOptions{})
		}
		if req.Method == http.MethodHead {
			return partHead(req, resp, http.StatusPartialContent, web.ContentRange(r, size), r.Len())
		}
		req.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", r.Start, r.End-1))
		req.Header.Del("If-Range") // it would apply only to a Range from the client
	}
	if req.Method == http.MethodHead {
		return web.Conditional(req, resp, web.ConditionalOptions{})
	}
	req.InheritLink(resp.Header)
	body := (&reader{Fetcher: segments.NewFetcher(ctx, f.next, req, source, f.limits), filter: f, req: req}).newBody(manifest)
	return body.Serve(req, resp, web.ConditionalOptions{})
}

const badPart = "The requested part number is not satisfiable"

// noSuchPart returns the response for a part number that does not exist.
func noSuchPart(req *web.Request, resp *web.Response, size int64) *web.Response {
	const status = http.StatusRequestedRangeNotSatisfiable
	resp = partHead(req, resp, status, "bytes */"+strconv.FormatInt(size, 10), 0)
	if req.Method != http.MethodHead && resp.Status == status {
		resp.Body = web.Bytes(badPart)
		resp.SetLength(int64(len(badPart)))
	}
	return resp
}

// partHead sets a part's status, range and length on resp, unless a condition fails.
func partHead(req *web.Request, resp *web.Response, status int, contentRange string, length int64) *web.Response {
	resp.Header.Set("Content-Range", contentRange)
	if resp = web.Conditional(req, resp, web.ConditionalOptions{}); resp.Status == http.StatusOK {
		resp.Status = status
		resp.SetLength(length)
	}
	return resp
}

// partNumber returns the requested part number, or 0 if there is none.
func partNumber(req *web.Request) (int, *web.Response) {
	values, ok := req.Query()["part-number"]
	if !ok {
		return 0, nil
	}
	n, err := strconv.Atoi(values[0])
	if err != nil || n <= 0 {
		return 0, web.HTML(http.StatusBadRequest, "Part number must be an integer greater than 0")
	}
	if _, verdict := web.ParseRange(req.Header.Get("Range"), math.MaxInt64); verdict != web.RangeIgnored {
		return 0, web.HTML(http.StatusBadRequest, "Range requests are not supported with part number queries")
	}
	return n, nil
}

// getManifest serves the manifest itself, as stored or, if raw is set, in the format of a PUT.
func (f *filter) getManifest(ctx context.Context, req *web.Request, raw bool) *web.Response {
	if raw = raw && req.Method == http.MethodGet; raw {
		req = req.IgnoringRangeFor(markerHeader)
	}
	resp := f.next.Serve(ctx, req)
	if raw && isLarge(resp) && resp.Status != http.StatusOK {
		// The object server evaluated a condition against the stored form, but it applies to
		// the raw form. So does a range, which old object servers apply to the stored form.
		resp.Abandon()
		plain := *req
		plain.Header = req.Header.Clone()
		plain.Header.Del("Range")
		for _, name := range web.ConditionHeaders {
			plain.Header.Del(name)
		}
		resp = f.next.Serve(ctx, &plain)
		if !isLarge(resp) && resp.OK() {
			return web.Conditional(req, resp, web.ConditionalOptions{}) // the object was replaced in the meantime
		}
	}
	if !isLarge(resp) {
		return resp
	}
	switch {
	case !raw: // even if a condition failed and the body is not JSON
		resp.Header.Set("Content-Type", "application/json; charset=utf-8")
		return resp
	case !resp.OK():
		return resp
	}
	text, err := resp.ReadAll(maxStoredManifest)
	if err == nil {
		text, err = rawManifest(text)
	}
	if err != nil {
		req.Meta.Log.Error("cannot read SLO manifest", "path", req.Path, "err", err)
		return web.NewResponse(http.StatusInternalServerError)
	}
	resp.Header.Set("Etag", md5Hex(text))
	resp.Body = web.Bytes(string(text))
	resp.SetLength(int64(len(text)))
	return web.Conditional(req, resp, web.ConditionalOptions{Etags: []string{md5Hex(text)}})
}
