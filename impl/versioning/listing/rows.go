package listing

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"strconv"

	"apus/impl/web"
)

// FirstPage is the size of the first page of a listing that is usually read only at its start.
const FirstPage = 10

// Rows reads a container listing page by page. A missing container is treated as empty.
type Rows struct {
	// Request is repeated for each page, with a marker and a limit.
	Request *web.Request
	// ErrResp is the response for the client if a page could not be read. It ends the listing, so the caller
	// must check it after Peek has returned nil.
	ErrResp *web.Response

	next   web.Handler
	marker string
	limit  int // of the next page; doubles up to maxLimit
	// maxLimit is the largest limit that the proxy accepts.
	maxLimit int

	page []Entry
	done bool
}

// Rows returns the rows that a container GET lists. limit is the size of the first page.
func (l *Lister) Rows(request *web.Request, limit int) *Rows {
	maxLimit := l.Limits.ContainerListingLimit
	return &Rows{Request: request, next: l.Next, limit: min(limit, maxLimit), maxLimit: maxLimit}
}

// Peek returns the next row without consuming it, or nil at the end.
func (r *Rows) Peek(ctx context.Context) Entry {
	if len(r.page) == 0 && !r.done {
		r.fetch(ctx)
	}
	if len(r.page) == 0 {
		return nil
	}
	return r.page[0]
}

// Pop consumes the row that Peek returned.
func (r *Rows) Pop() { r.page = r.page[1:] }

// fetch reads the next page into the buffer. A failure ends the listing and sets ErrResp.
func (r *Rows) fetch(ctx context.Context) {
	req, query := *r.Request, url.Values{}
	req.Header = req.Header.Clone()
	maps.Copy(query, req.Query())
	query.Set("marker", r.marker)
	query.Set("limit", strconv.Itoa(r.limit))
	req.SetQuery(query)
	resp := r.next.Serve(ctx, &req)
	page, ok := Read(resp)
	switch {
	case resp.Status == http.StatusNotFound, resp.Status == http.StatusNoContent:
		r.done = true
	case !resp.OK() || !ok:
		r.done, r.ErrResp = true, web.NewResponse(http.StatusServiceUnavailable)
	default:
		r.accept(page)
	}
}

// accept buffers a page, advances the marker past it, and doubles the limit for the next page. A short page is the
// last.
func (r *Rows) accept(page []Entry) {
	r.page, r.done = page, len(page) < r.limit || len(page) == 0
	if len(page) > 0 {
		r.marker = page[len(page)-1].Key()
	}
	r.limit = min(2*r.limit, r.maxLimit)
}

// seek makes the next page begin after marker. It does nothing while rows are buffered, or if the listing has passed
// marker.
func (r *Rows) seek(marker string) {
	if len(r.page) == 0 && marker > r.marker {
		r.marker, r.limit = marker, min(FirstPage, r.maxLimit)
	}
}
