package rows_test

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/queue/rows"
	"apus/impl/swift"
	"apus/impl/web"
)

// A cluster's container_listing_limit can be lower than the page that a consumer asks for.
func TestListAboveListingLimit(t *testing.T) {
	const listingLimit = 2
	names := []string{"a", "b", "c", "d", "e"}
	proxy := web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
		if limit, _ := strconv.Atoi(req.Query().Get("limit")); limit > listingLimit {
			return web.NewResponse(http.StatusPreconditionFailed)
		}
		var entries []string
		for _, name := range names {
			if name > req.Query().Get("marker") && len(entries) < listingLimit {
				entries = append(entries, `{"name": "`+name+`", "last_modified": "2026-01-01T00:00:00.000000"}`)
			}
		}
		return web.Plain(http.StatusOK, "[%s]", strings.Join(entries, ","))
	})
	q := rows.Queue{Proxy: proxy, Path: swift.Path{Account: swift.EventsAccount, Container: "queue"}, NewRequest: func(method string, p swift.Path) *web.Request {
		return web.NewRequest(method, "/v1"+p.String())
	}}
	for _, limit := range []int{3, 5, 1000} {
		page, err := q.List(t.Context(), rows.Range{Limit: limit})
		require.NoError(t, err)
		require.True(t, slices.EqualFunc(page.Rows, names[:min(limit, len(names))], func(r rows.Row, name string) bool { return r.Name == name }), page)
	}
}
