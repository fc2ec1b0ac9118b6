// Package slo is the filter for static large objects. Such an object is stored as a manifest,
// a JSON list of segments, and read as the concatenation of those segments.
//
// # Storage format
//
// The manifest is an ordinary object with X-Static-Large-Object: True. Its body is a JSON list
// in which a segment is either {"data": base64} or {"name": "/container/object", "hash",
// "bytes", "content_type", "last_modified"}, plus "range": "first-last" for a part of an
// object and "sub_slo": true for a nested large object. The sysmeta Slo-Etag and Slo-Size hold
// the large object's ETag and size. That ETag is the MD5 of the concatenated segment hashes,
// each followed by ":range;" if it has a range; inline data contributes its own MD5. For
// listings, the content type carries the parameter swift_bytes, and the container update has
// the ETag "<manifest ETag>; slo_etag=<large object ETag>".
//
// # Reading
//
// The first segment that a request needs is opened before the status is chosen, so the
// response is 409 if that segment is missing or changed, and 503 if it is unreachable. Package
// segments describes how the rest is read. Responses without a body (HEAD, 304, 412, 416) open
// no segment.
//
// Long manifests of ranged and part-number reads are cached in parsed form. Later reads send a
// HEAD, which authorizes the client and validates the entry, in place of the manifest's GET.
//
// # Differences from Swift
//
//   - A static large object manifest must be UTF-8, or UTF-16 with a byte-order mark. Swift also
//     accepts UTF-32, and UTF-16 without the mark.
//   - A manifest's PUT is authorized before the body is read, even with heartbeat=on. An entry
//     without inline data may have 16 KiB. The number of inline segments is limited to 10,000 or
//     twice max_manifest_segments, whichever is greater (413). The list of errors is truncated at 8 KiB.
//     The total size, including nested manifests, must be less than 2^63 - 1 bytes (400).
//   - A static large object ignores X-Object-Manifest. Swift tries to read the segments that the
//     header names as a manifest, and returns 500.
//   - DELETE ?multipart-manifest=delete&async=yes returns 403 if the user may not read the
//     manifest, and 412 if a condition fails. Swift returns 500. The user must be allowed to delete
//     each segment; Swift checks only their container.
package slo

import (
	"context"
	"math"
	"net/http"
	"time"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/segments"
	"apus/impl/queue/expiry"
	"apus/impl/web"
)

const (
	source = "SLO" // identifies sub-requests in logs

	markerHeader = "X-Static-Large-Object"
	etagHeader   = "X-Object-Sysmeta-Slo-Etag"
	sizeHeader   = "X-Object-Sysmeta-Slo-Size"
	// cipherHeader is stored if the manifest and all its segments are encrypted.
	cipherHeader = "X-Object-Sysmeta-Slo-Cipher"
	manifestEtag = "X-Manifest-Etag"
	listingEtag  = "X-Object-Sysmeta-Container-Update-Override-Etag"

	// maxDepth limits the nesting of manifests.
	maxDepth = 10
	// maxStoredManifest limits the size of a manifest that is read into memory, and therefore
	// of the stored form, which is longer than what the client sent. It is not configurable,
	// because a stored manifest must always remain readable.
	maxStoredManifest = 1 << 30
)

// options are the filter's settings.
type options struct {
	maxSegments, maxManifestSize   int64
	rateLimitUnderSize             int64 // segments smaller than this are rate limited
	limits                         segments.Limits
	concurrency, deleteConcurrency int64
	yieldEvery                     time.Duration
	asyncDelete                    bool
	queue                          expiry.Queue
}

func readOptions(s *config.Section) options {
	const maxOption = 1 << 40
	o := options{
		maxSegments:        s.Int("max_manifest_segments", 1000, 1, 1<<31),
		maxManifestSize:    s.Int("max_manifest_size", 8<<20, 1, maxStoredManifest),
		rateLimitUnderSize: s.Int("rate_limit_under_size", 1<<20, 0, maxOption),
		limits:             segments.ReadLimits(s),
		concurrency:        readConcurrency(s, "concurrency", 2),
		yieldEvery:         s.Seconds("yield_frequency", 10*time.Second),
		asyncDelete:        s.Bool("allow_async_delete", true),
		queue:              expiry.ReadQueue(s),
	}
	o.deleteConcurrency = readConcurrency(s, "delete_concurrency", o.concurrency)
	return o
}

// readConcurrency reads a concurrency option, clamped to between 1 and 1000.
func readConcurrency(s *config.Section, key string, def int64) int64 {
	return min(max(s.Int(key, def, math.MinInt64, math.MaxInt64), 1), 1000)
}

// New builds the filter.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	o := readOptions(opts)
	env.Info.Register("slo", map[string]any{
		"max_manifest_segments": o.maxSegments,
		"max_manifest_size":     o.maxManifestSize,
		"yield_frequency":       int64(o.yieldEvery.Seconds()),
		"min_segment_size":      1,
		"allow_async_delete":    o.asyncDelete,
	})
	encrypts := env.Info.Encrypts()
	return func(next web.Handler) web.Handler {
		return &filter{options: o, env: env, next: next, encrypts: encrypts}
	}, nil
}

type filter struct {
	options
	env   *middleware.Env
	next  web.Handler
	cache manifestCache
	// encrypts is set if a later filter encrypts all new data.
	encrypts bool
}

var _ web.Handler = (*filter)(nil)

// Serve handles large object requests and passes all others on.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	_, path, ok := req.Swift()
	if ok && path.IsObject() && req.Verbatim && req.Method == http.MethodPut && config.Truth(req.Header.Get(markerHeader)) {
		return f.putSynced(ctx, req)
	}
	if !ok || path.IsAccount() || req.Verbatim {
		return f.next.Serve(ctx, req)
	}
	if path.IsContainer() {
		if req.Method == http.MethodGet {
			return f.listing(ctx, req)
		}
		return f.next.Serve(ctx, req)
	}
	mode := req.Query().Get("multipart-manifest")
	switch {
	case req.Method == http.MethodPut && mode == "put":
		return f.put(ctx, req)
	case req.Method == http.MethodDelete && mode == "delete":
		if f.asyncDelete && config.Truth(req.Query().Get("async")) {
			return f.deleteAsync(ctx, req)
		}
		return f.delete(ctx, req)
	case req.Method == http.MethodGet || req.Method == http.MethodHead:
		return f.get(ctx, req)
	case req.Header.Get(markerHeader) != "":
		return web.HTML(http.StatusBadRequest, markerHeader+" is a reserved header. To create a static large object "+
			"add query param multipart-manifest=put.")
	}
	return f.next.Serve(ctx, req)
}

// subrequest returns a sub-request on behalf of the client.
func subrequest(req *web.Request, method, path, agent string) *web.Request {
	return segments.Sub(req, method, path, source, agent)
}
