package slo

import (
	"container/list"
	"net/http"
	"sort"
	"sync"

	"apus/impl/assert"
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
	mu      sync.Mutex
	entries map[cacheKey]*list.Element
	recent  list.List // of *cacheEntry, most recently used first
	bytes   int
}

type cacheEntry struct {
	key       cacheKey
	validator string
	index     *index
	bytes     int
}

// validator identifies the stored manifest that a response describes.
func validator(h http.Header) string {
	return web.BareETag(h.Get("Etag")) + " " + h.Get(swift.BackendDataTimestamp)
}

// has reports whether there is an entry for key, current or not.
func (c *manifestCache) has(key cacheKey) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entries[key] != nil
}

// get returns the manifest that resp describes, or nil. It drops an outdated entry.
func (c *manifestCache) get(key cacheKey, resp *web.Response) *index {
	if resp.Status != http.StatusOK {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e == nil {
		return nil
	}
	entry := e.Value.(*cacheEntry)
	if !isLarge(resp) || entry.validator != validator(resp.Header) {
		c.removeLocked(e)
		return nil
	}
	c.recent.MoveToFront(e)
	return entry.index
}

func (c *manifestCache) add(entry *cacheEntry) {
	if entry.bytes > cacheBytes {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		c.entries = map[cacheKey]*list.Element{}
	}
	if old := c.entries[entry.key]; old != nil {
		c.removeLocked(old)
	}
	c.entries[entry.key] = c.recent.PushFront(entry)
	for c.bytes += entry.bytes; c.bytes > cacheBytes; {
		c.removeLocked(c.recent.Back())
	}
	assert.That(len(c.entries) == c.recent.Len() && c.bytes >= entry.bytes, "the manifest cache accounts for each entry once")
}

func (c *manifestCache) removeLocked(e *list.Element) {
	entry := c.recent.Remove(e).(*cacheEntry)
	delete(c.entries, entry.key)
	c.bytes -= entry.bytes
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
		c.add(&cacheEntry{key, validator(resp.Header), x, len(text) + len(segments)*segmentOverhead})
	}
	return x, nil
}

func keyOf(req *web.Request) cacheKey { return cacheKey{req.Path, req.Query().Get("version-id")} }

// readsPart reports whether a request is for a byte range or a part.
func readsPart(req *web.Request) bool {
	return req.Header.Get("Range") != "" || req.Query().Has("part-number")
}
