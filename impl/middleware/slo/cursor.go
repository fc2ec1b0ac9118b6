package slo

import (
	"errors"
	"io"

	"apus/impl/assert"
	"apus/impl/middleware/segments"
	"apus/impl/swift"
	"apus/impl/web"
)

// reader fetches the parts of a large object that one request needs.
type reader struct {
	*segments.Fetcher
	filter *filter
	req    *web.Request
	recent []subManifest
}

// newBody returns the content of a large object.
func (r *reader) newBody(manifest *index) *segments.Body {
	return segments.NewBody(r.Fetcher, manifest.size, func(start, end int64) segments.Source {
		c := &cursor{r: r}
		c.push(manifest.slice(start, end))
		return c
	})
}

// cursor iterates over pieces and descends into nested manifests. Each element of the stack
// holds the remaining pieces of one manifest.
type cursor struct {
	r     *reader
	stack [][]piece
}

var _ segments.Source = (*cursor)(nil)

func (c *cursor) push(pieces []piece) { c.stack = append(c.stack, pieces) }

// Next returns the next piece that is an object or inline data.
func (c *cursor) Next() (segments.Piece, error) {
	for len(c.stack) > 0 {
		top := len(c.stack) - 1
		if len(c.stack[top]) == 0 {
			c.stack = c.stack[:top]
			continue
		}
		p := c.stack[top][0]
		c.stack[top] = c.stack[top][1:]
		if !p.nested {
			return segments.Piece{
				Name: p.name, From: p.from, To: p.to, Size: p.size, Hash: p.hash, Data: p.data,
				Paced: p.size < c.r.filter.rateLimitUnderSize,
			}, nil
		}
		if len(c.stack) >= maxDepth {
			return segments.Piece{}, segments.Conflict(p.name, "manifests are nested more than %d deep", maxDepth)
		}
		inner, err := c.r.subManifest(p)
		if err != nil {
			return segments.Piece{}, err
		}
		if err := assert.Check(p.to <= inner.size, "a piece lies within its nested large object", p.to, inner.size); err != nil {
			return segments.Piece{}, err
		}
		c.push(inner.slice(p.from, p.to))
	}
	return segments.Piece{}, io.EOF
}

// maxRecent is the number of nested manifests kept per request, so that ranges that fall in
// the same one do not fetch it again.
const maxRecent = 2 * maxDepth

type subManifest struct {
	name  string
	index *index
}

// subManifest returns the manifest of a nested large object. It fails unless that still
// matches its entry in the outer manifest.
func (r *reader) subManifest(p piece) (*index, error) {
	for i, k := range r.recent {
		if k.name == p.name {
			r.recent = append(append(r.recent[:i:i], r.recent[i+1:]...), k) // most recently used last
			return k.index, verify(p, k.index)
		}
	}
	resp, err := r.Get(p.name)
	if err != nil {
		return nil, err
	}
	if !isLarge(resp) {
		resp.Discard()
		return nil, segments.Conflict(p.name, "segment is no longer a large object")
	}
	r.req.InheritLink(resp.Header)
	version, path, _ := r.req.Swift()
	inner, err := r.filter.cache.load(cacheKey{path: "/" + version + "/" + path.Account + p.name}, resp, readsPart(r.req))
	switch {
	case errors.Is(err, errManifest):
		return nil, swift.E("slo.segment", p.name, swift.Conflict, err)
	case err != nil:
		return nil, err
	}
	if r.recent = append(r.recent, subManifest{p.name, inner}); len(r.recent) > maxRecent {
		r.recent = r.recent[1:]
	}
	return inner, verify(p, inner)
}

func verify(p piece, x *index) error {
	if x.size != p.size || x.etag != p.hash {
		return segments.Conflict(p.name, "nested large object has %d bytes and ETag %q, but the manifest has %d and %q", x.size, x.etag, p.size, p.hash)
	}
	return nil
}
