package slo

import (
	"net/http"
	"sort"

	"apus/impl/assert"
	"apus/impl/lib/lru"
	"apus/impl/swift"
	"apus/impl/web"
)

// Limits of the manifest cache.
const (
	cacheBytes = 32 << 20
	// minCachedSegments leaves out manifests that are as cheap to fetch as to validate.
	minCachedSegments = 64
	// segmentOverhead is the memory for one segment beyond its text.
	segmentOverhead = 128
)

// index is a parsed manifest in which a byte offset is found by binary search.
// It is immutable, so requests share it.
type index struct {
	segments []segment
	ends     []int64 // offset of the end of each segment
	size     int64
	etag     string
}

func newIndex(segments []segment) *index {
	x := &index{segments: segments, ends: make([]int64, len(segments))}
	x.size, x.etag = sizeAndETag(segments)
	var end int64
	for i := range segments {
		end += segments[i].length()
		x.ends[i] = end
	}
	assert.That(end == x.size && end >= 0, "the segments end at the size of their large object", end, x.size)
	return x
}

// partRange returns the byte range of the n-th segment, counting from 1.
func (x *index) partRange(n int) web.Range {
	return web.Range{Start: x.ends[n-1] - x.segments[n-1].length(), End: x.ends[n-1]}
}

// slice returns the pieces for the bytes from start to end (exclusive).
func (x *index) slice(start, end int64) []piece {
	first := sort.Search(len(x.ends), func(i int) bool { return x.ends[i] >= start })
	if first == len(x.ends) {
		return nil
	}
	skipped := x.partRange(first + 1).Start
	pieces, missing := slice(x.segments[first:], start-skipped, end-skipped), min(end, x.size)-start
	for _, p := range pieces {
		missing -= p.to - p.from
	}
	assert.That(missing == 0, "the pieces of a range add up to its length")
	return pieces
}

// cacheKey identifies a manifest by the request that reads it.
type cacheKey struct{ path, versionID string }

// manifestCache holds the most recently used manifests of ranged reads. An entry
// is returned only for the headers of a response that the client's own request
// has just received, so the cache bypasses neither authorization nor an overwrite.
type manifestCache struct {
	entries lru.Cache[cacheKey, cacheEntry]
}

type cacheEntry struct {
	validator string
	index     *index
}

// validator identifies the stored manifest that a response describes.
func validator(h http.Header) string {
	return web.BareETag(h.Get("Etag")) + " " + h.Get(swift.BackendDataTimestamp)
}

// has reports whether there is an entry for key, current or not.
func (c *manifestCache) has(key cacheKey) bool {
	_, ok := c.entries.Get(key)
	return ok
}

// get returns the manifest that resp describes, or nil. It drops an outdated entry.
func (c *manifestCache) get(key cacheKey, resp *web.Response) *index {
	if resp.Status != http.StatusOK {
		return nil
	}
	entry, ok := c.entries.Get(key)
	if !ok {
		return nil
	}
	if !isLarge(resp) || entry.validator != validator(resp.Header) {
		c.entries.Delete(key)
		return nil
	}
	return entry.index
}

// add caches x as the manifest that resp describes. size is its memory in bytes.
func (c *manifestCache) add(key cacheKey, resp *web.Response, x *index, size int) {
	c.entries.Put(key, cacheEntry{validator(resp.Header), x}, size, cacheBytes)
}

// load returns the manifest in the body of resp and closes that body. With keep,
// it caches a long manifest. An error wraps errManifest if the manifest is damaged.
func (c *manifestCache) load(key cacheKey, resp *web.Response, keep bool) (*index, error) {
	if x := c.get(key, resp); x != nil {
		resp.Abandon()
		return x, nil
	}
	text, err := resp.ReadAll(maxStoredManifest)
	if err != nil {
		return nil, swift.E("slo.get", key.path, swift.Unavailable, err)
	}
	segments, err := decodeManifest(text)
	if err != nil {
		return nil, err
	}
	x := newIndex(segments)
	if keep && len(segments) >= minCachedSegments {
		c.add(key, resp, x, len(text)+len(segments)*segmentOverhead)
	}
	return x, nil
}

func keyOf(req *web.Request) cacheKey { return cacheKey{req.Path, req.Query().Get("version-id")} }

// readsPart reports whether a request is for a byte range or a part.
func readsPart(req *web.Request) bool {
	return req.Header.Get("Range") != "" || req.Query().Has("part-number")
}
