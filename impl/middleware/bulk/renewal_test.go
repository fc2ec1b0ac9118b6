package bulk

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/client/info"
	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// revoking is a proxy that removes the container's write ACL after the first write of an object.
type revoking struct{ writes int }

func (r *revoking) Serve(ctx context.Context, req *web.Request) *web.Response {
	switch {
	case strings.Count(req.Path, "/") > 3:
		if info.Container(ctx, r, req, "a", "c").WriteACL == "" {
			return web.NewResponse(http.StatusForbidden)
		}
		r.writes++
	case r.writes == 0:
		return filtertest.Response(http.StatusNoContent, "", "X-Container-Write", "guest")
	}
	return web.NewResponse(http.StatusNoContent)
}

func TestEachWriteLooksUpItsContainer(t *testing.T) {
	for _, req := range []*web.Request{
		upload("/v1/a/c", "tar", archiveOf(t, entry{name: "first"}, entry{name: "second"})),
		deleteRequest("POST", "c/first\nc/second\n"),
	} {
		next := &revoking{}
		f, _ := filtertest.Filter(t, New, nil, "delete_concurrency = 1", nil)
		got := filtertest.Do(f(next), req)
		require.Equal(t, 1, next.writes, got.Body)
		require.Contains(t, got.Body, "403 Forbidden")
	}
}
