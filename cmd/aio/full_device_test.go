package aio

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host/memory"
	"apus/impl/host/real"
	"apus/impl/web"
)

// Devices that fill up during an upload give the same response as those that refuse its length.
func TestDevicesFillDuringUpload(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		consistency Consistency
		coding      string
		status      int
		cause       string // of a 503
	}{{Eventual, "", 503, "no-space"}, {Eventual, "2+2", 503, "no-space"}, {Strong, "", 507, ""}, {Strong, "2+2", 507, ""}} {
		c, err := Start(t.Context(), Config{
			MemoryLimit: minMemory, Consistency: tt.consistency, ErasureCoding: tt.coding, Buckets: []Bucket{{Name: "bucket", Anonymous: AccessPublic}}, Log: t.Output(),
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
			require.Equal(t, tt.status, resp.Status, "%+v, length %d", tt, length)
			require.Contains(t, resp.Header.Get(web.CauseHeader), tt.cause, "%+v, length %d", tt, length)
		}
	}
}

// The nodes may not have stored anything yet when the proxy has read more than fits.
func TestBodyInFlightCountsAgainstMemory(t *testing.T) {
	t.Parallel()
	f := &front{memory: memory.New(minMemory, real.Clock{}), storedSize: func(length uint64) uint64 { return 2 * length }}
	buffer := f.rejectWhenFull(web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
		if _, err := io.Copy(io.Discard, req.Body); err != nil {
			return web.NewResponse(499)
		}
		return web.NewResponse(201)
	}))
	for length, want := range map[int]int{minMemory / 4: 201, minMemory / 2: 507} {
		req := web.NewRequest("PUT", "/bucket/key")
		req.Body, req.ContentLength = strings.NewReader(strings.Repeat("x", length)), -1
		resp := buffer.Serve(t.Context(), req)
		resp.Discard()
		require.Equal(t, want, resp.Status, "%d bytes", length)
	}
}
