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

func TestOnlyOwnerRemovesOwnerHeaders(t *testing.T) {
	settings := []string{"Read", "Write", "Sync-Key", "Sync-To", "Meta-Temp-Url-Key", "Meta-Temp-Url-Key-2"}
	for _, method := range []string{"PUT", "POST"} {
		for _, owner := range []bool{true, false} {
			run(t, "", func(t *testing.T, c *cluster) {
				c.scriptExisting()
				c.on("container "+method, 202)
				req := c.request(method, "/v1/a/c", "", "X-Remove-Container-Meta-Color", "x", acl.IgnoredReadHeader, "", acl.HadWritersHeader, "true")
				for _, name := range settings {
					req.Header.Set("X-Remove-Container-"+name, "x")
				}
				req.Owner = owner
				require.Equal(t, 202, c.serve(t, req).status)
				sent := c.requestsTo("container", method)[0].header
				for _, name := range settings {
					require.Equal(t, owner, sent["X-Container-"+name] != nil, name)
				}
				require.Equal(t, owner, sent[acl.IgnoredReadHeader] != nil)
				require.Equal(t, owner, sent[acl.HadWritersHeader] != nil)
				require.Contains(t, sent, "X-Container-Meta-Color")
			})
		}
	}
}
