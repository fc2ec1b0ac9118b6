package versioning

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"strconv"

	"apus/impl/web"
)

// firstPage is the size of the first page of a listing that is usually read only at its start.
const firstPage = 10

// rowIterator reads a container listing page by page. A missing container is treated as empty.
type rowIterator struct {
	next    web.Handler
	request *web.Request // repeated for each page, with a marker and a limit
	marker  string
	limit   int // of the next page; doubles up to maxLimit
	// maxLimit is the largest limit that the proxy accepts.
	maxLimit int

	page    []entry
	done    bool
	errResp *web.Response // ends the listing; the caller must check it after peek has returned nil
}

func (f *filter) newRowIterator(request *web.Request, marker string, limit int) *rowIterator {
	maxLimit := f.limits.ContainerListingLimit
	return &rowIterator{next: f.next, request: request, marker: marker, limit: min(limit, maxLimit), maxLimit: maxLimit}
}

// peek returns the next row without consuming it, or nil at the end.
func (r *rowIterator) peek(ctx context.Context) entry {
	if len(r.page) == 0 && !r.done {
		r.fetch(ctx)
	}
	if len(r.page) == 0 {
		return nil
	}
	return r.page[0]
}

// pop consumes the row that peek returned.
func (r *rowIterator) pop() { r.page = r.page[1:] }

func (r *rowIterator) fetch(ctx context.Context) {
	req, query := *r.request, url.Values{}
	req.Header = req.Header.Clone()
	maps.Copy(query, req.Query())
	query.Set("marker", r.marker)
	query.Set("limit", strconv.Itoa(r.limit))
	req.SetQuery(query)
	resp := r.next.Serve(ctx, &req)
	text, err := resp.ReadAll(maxListing)
	page, ok := decodeListing(text)
	switch {
	case resp.Status == http.StatusNotFound, resp.Status == http.StatusNoContent:
		r.done = true
	case !resp.OK() || err != nil || !ok:
		r.done, r.errResp = true, web.NewResponse(http.StatusServiceUnavailable)
	default:
		r.accept(page)
	}
}

// accept buffers the page that follows the marker.
func (r *rowIterator) accept(page []entry) {
	r.page, r.done = page, len(page) < r.limit || len(page) == 0
	if len(page) > 0 {
		r.marker = page[len(page)-1].key()
	}
	r.limit = min(2*r.limit, r.maxLimit)
}

// seek makes the next page begin after marker, unless rows are buffered or it is past that already.
func (r *rowIterator) seek(marker string) {
	if len(r.page) == 0 && marker > r.marker {
		r.marker, r.limit = marker, min(firstPage, r.maxLimit)
	}
}
