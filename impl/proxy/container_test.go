package proxy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/swift/acl"
)

func TestOnlyOwnerChangesIgnoredACL(t *testing.T) {
	for _, owner := range []bool{true, false} {
		run(t, "", func(t *testing.T, c *cluster) {
			c.scriptExisting()
			c.on("container POST", 204)
			req := c.request("POST", "/v1/a/c", "", "X-Container-Read", "", acl.IgnoredReadHeader, ".r:*")
			req.Owner = owner
			require.Equal(t, 204, c.serve(t, req).status)
			require.Equal(t, owner, c.requestsTo("container", "POST")[0].header.Get(acl.IgnoredReadHeader) != "")
		})
	}
}
