package proxy

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/web"
)

func TestForeignLinksAreMarked(t *testing.T) {
	const symlink, manifest = "X-Object-Sysmeta-Foreign-Link", "X-Object-Transient-Sysmeta-Foreign-Manifest"
	for _, write := range []struct {
		method, header, mark string
		status               int
	}{
		{"PUT", "X-Object-Sysmeta-Symlink-Target", symlink, 201},
		{"PUT", "X-Static-Large-Object", symlink, 201},
		{"PUT", "X-Object-Manifest", manifest, 201},
		{"POST", "X-Object-Manifest", manifest, 202},
		{"PUT", "X-Object-Meta-Color", "", 201},
	} {
		for _, foreign := range []bool{true, false} {
			run(t, "", func(t *testing.T, c *cluster) {
				c.scriptExisting("X-Container-Write", "guest")
				c.on("object "+write.method, write.status)
				req := c.request(write.method, "/v1/a/c/o", "", write.header, "c/target", "Content-Length", "0")
				req.Authorize = func(_ context.Context, r *web.Request) *web.Response {
					if r.ACL == "" {
						return web.NewResponse(403)
					}
					r.Meta.ForeignLink.Store(foreign)
					return nil
				}
				require.Equal(t, write.status, c.serve(t, req).status)
				sent := c.requestsTo("object", write.method)[0].header
				for _, mark := range []string{symlink, manifest} {
					require.Equal(t, foreign && mark == write.mark, sent[mark] != nil, "%s with %s", mark, write.header)
				}
			})
		}
	}
}
