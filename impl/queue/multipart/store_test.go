package multipart

import (
	"context"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
	"apus/impl/web"
)

// An error here would make the collector keep the parts of the replaced object for good.
func TestHeadReadsASymlinkThatCannotBeFollowed(t *testing.T) {
	s := &Store{NewRequest: func(method string, p swift.Path) *web.Request { return web.NewRequest(method, "/v1"+p.String()) }}
	s.Proxy = web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
		if req.Query().Get("symlink") != "get" {
			return web.NewResponse(http.StatusConflict)
		}
		return web.NewResponse(http.StatusOK)
	})
	_, exists, err := s.Head(t.Context(), swift.Path{Account: "a", Container: "b", Object: "k"})
	require.NoError(t, err)
	require.True(t, exists)
}
