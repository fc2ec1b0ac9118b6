// Package rows keeps a durable queue in the rows of a container, without objects. The container servers of an internal
// account create the container with its first row, and replicate it like any other.
//
// A row's name gives its place in the queue. Of two writes to one name the later timestamp wins, so every write can be
// repeated. A removed row can return from a stale replica, and a consumer must therefore tolerate repeats.
package rows

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/impl/web"
)

// maxPage limits the size of a page of rows, in bytes.
const maxPage = 64 << 20

// Row is an item of a queue.
type Row struct {
	Name string
	// At orders the writes to the name. A listing omits its offset.
	At swift.Timestamp
	// Value is stored as the content type. It must not contain a semicolon, which begins Swift's parameters.
	Value   string
	Deleted bool
}

// Tombstone returns the row that removes r. A row that is two ticks after r survives it.
func (r Row) Tombstone(now time.Time) Row {
	return Row{Name: r.Name, At: swift.TombstoneAfter(r.At, now), Value: "application/deleted", Deleted: true}
}

// Queue is one container. Its errors mean that the outcome is unknown.
type Queue struct {
	Proxy web.Handler
	// NewRequest returns a pre-authorized request.
	NewRequest func(method string, p swift.Path) *web.Request
	Path       swift.Path
	// Majority writes to a majority of the primaries, never to handoffs, and reads from a majority. A listing
	// then has every row that was stored before it began.
	Majority bool
}

func (q Queue) do(ctx context.Context, req *web.Request) *web.Response {
	if q.Majority {
		info.RequireMajority(req)
	}
	return q.Proxy.Serve(ctx, req)
}

// StatusError is an unexpected response. Repeating the operation may succeed.
type StatusError struct {
	Method string
	Path   string
	Status int
}

func (e *StatusError) Error() string {
	return fmt.Sprintf("%s %q: status %d", e.Method, e.Path, e.Status)
}

// Unexpected returns the error for a response that its request must not get.
func Unexpected(req *web.Request, resp *web.Response) error {
	return &StatusError{req.Method, req.Path, resp.Status}
}

// stored is a row as the container server merges it.
type stored struct {
	Name        string `json:"name"`
	CreatedAt   string `json:"created_at"`
	Size        int    `json:"size"`
	ContentType string `json:"content_type"`
	ETag        string `json:"etag"`
	Deleted     int    `json:"deleted"`
	Policy      int    `json:"storage_policy_index"`
}

// Store writes rows to a quorum. After an error, any of them may have been stored.
func (q Queue) Store(ctx context.Context, rows ...Row) error {
	if len(rows) == 0 {
		return nil
	}
	list := make([]stored, len(rows))
	for i, r := range rows {
		if list[i] = (stored{Name: r.Name, CreatedAt: r.At.Internal(), ContentType: r.Value, ETag: swift.EmptyMD5}); r.Deleted {
			list[i].Deleted = 1
		}
	}
	body, err := json.Marshal(list)
	if err != nil {
		return err
	}
	req := q.NewRequest("UPDATE", q.Path)
	req.Body, req.ContentLength = bytes.NewReader(body), int64(len(body))
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set(swift.BackendStoragePolicyIndex, "0")
	req.Header.Set(swift.BackendAllowPrivateMethods, "true")
	if !slices.ContainsFunc(rows, func(r Row) bool { return !r.Deleted }) { // a queue that has filled its device can be emptied
		swift.UseReserve(req.Header, swift.CommittedReserve)
	}
	resp := q.do(ctx, req)
	if resp.Discard(); !resp.OK() {
		return Unexpected(req, resp)
	}
	return nil
}

// Remove removes rows, unless they have been replaced since they were read.
func (q Queue) Remove(ctx context.Context, now time.Time, rows ...Row) error {
	tombstones := make([]Row, len(rows))
	for i, r := range rows {
		tombstones[i] = r.Tombstone(now)
	}
	return q.Store(ctx, tombstones...)
}

// Range selects rows by name. Empty fields select all, and the default Limit is that of listings.
type Range struct {
	Prefix, After, Before string
	Limit                 int
}

// Page is the result of a listing.
type Page struct {
	Rows []Row
	// Total is the number of rows in the whole queue, according to one replica.
	Total int64
}

// List returns the first rows in a range. If the queue's Path is an account, the rows are the names of its containers.
func (q Queue) List(ctx context.Context, r Range) (page Page, err error) {
	query := url.Values{"format": {"json"}}
	for name, value := range map[string]string{"prefix": r.Prefix, "marker": r.After, "end_marker": r.Before} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if r.Limit > 0 {
		query.Set("limit", strconv.Itoa(r.Limit))
	}
	req := q.NewRequest(http.MethodGet, q.Path)
	req.SetQuery(query)
	resp := q.do(ctx, req)
	body, err := resp.ReadAll(maxPage)
	switch {
	case resp.Status == http.StatusNotFound, resp.Status == http.StatusNoContent:
		return page, nil
	case resp.Status == http.StatusPreconditionFailed && r.Limit > 0:
		return q.listInPages(ctx, r)
	case !resp.OK():
		return page, Unexpected(req, resp)
	case err != nil:
		return page, err
	}
	var entries []struct {
		Name     string
		Value    string `json:"content_type"`
		Modified string `json:"last_modified"`
	}
	if err := json.Unmarshal(body, &entries); err != nil {
		return page, fmt.Errorf("decoding the listing of %s: %w", q.Path, err)
	}
	for _, e := range entries {
		at, err := time.Parse("2006-01-02T15:04:05.999999", e.Modified)
		if err != nil && !q.Path.IsAccount() {
			return Page{}, fmt.Errorf("decoding the row %q of %s: %w", e.Name, q.Path, err)
		}
		page.Rows = append(page.Rows, Row{Name: e.Name, At: swift.TimestampOf(at), Value: e.Value})
	}
	page.Total, _ = strconv.ParseInt(resp.Header.Get("X-Container-Object-Count"), 10, 64) // an account has none
	return page, nil
}

// listInPages is List for a Limit above the cluster's container_listing_limit.
func (q Queue) listInPages(ctx context.Context, r Range) (all Page, err error) {
	limit := r.Limit
	for r.Limit = 0; len(all.Rows) < limit; r.After = all.Rows[len(all.Rows)-1].Name {
		page, err := q.List(ctx, r)
		if err != nil {
			return Page{}, err
		} else if len(page.Rows) == 0 {
			return all, nil
		}
		all = Page{append(all.Rows, page.Rows...), page.Total}
	}
	all.Rows = all.Rows[:limit]
	return all, nil
}

// Drain passes the rows in a range to consume, a page at a time, and removes those that it returns, also with an error. An
// error ends the pass. Drain keeps no position between passes, so a row that arrives behind it is found by the next.
func (q Queue) Drain(ctx context.Context, r Range, now func() time.Time, consume func(Page) ([]Row, error)) error {
	for {
		page, err := q.List(ctx, r)
		if err != nil || len(page.Rows) == 0 {
			return err
		}
		r.After = page.Rows[len(page.Rows)-1].Name
		isLast := len(page.Rows) < r.Limit
		done, err := consume(page)
		if failed := q.Remove(ctx, now(), done...); failed != nil {
			return failed
		} else if err != nil || isLast {
			return err
		}
	}
}
