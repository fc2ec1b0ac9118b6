package aio

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/web"
)

// Devices that fill up during an upload give the same response as those that refuse its length.
func TestDevicesFillDuringUpload(t *testing.T) {
	t.Parallel()
	for _, coding := range []string{"", "2+2"} {
		c, err := Start(t.Context(), Config{
			MemoryLimit: minMemory, ErasureCoding: coding, Buckets: []Bucket{{Name: "bucket", Anonymous: AccessPublic}}, Log: t.Output(),
		})
		require.NoError(t, err)
		defer c.Close()
		for _, length := range []int64{minMemory, -1} {
			req := web.NewRequest("PUT", "/bucket/large")
			req.Body, req.ContentLength = strings.NewReader(strings.Repeat("x", minMemory)), length
			if length < 0 {
				req.Header.Set("Transfer-Encoding", "chunked")
			}
			req.Meta.Log = c.log
			resp := c.front.proxy.Serve(t.Context(), req) // behind the memory limit, as with disks
			resp.Discard()
			require.Equal(t, 503, resp.Status)
			require.Contains(t, resp.Header.Get(web.CauseHeader), "no-space", "%q, length %d", coding, length)
		}
	}
}
