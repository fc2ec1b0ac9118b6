package proxy_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/web"
)

// Replication spreads a tombstone from any one server, and updates no container.
func TestEveryTombstoneHasContainerUpdate(t *testing.T) {
	a := scheme{3, 2, 1, "eventual"}.start(t)
	require.Equal(t, 201, a.do(t, "PUT", "/c", nil, "X-Storage-Policy", "coded").status)
	var senders atomic.Int32
	count := func(_ string, req *web.Request) *web.Response {
		if req.Method == "DELETE" && req.Header.Get("X-Container-Host") != "" {
			senders.Add(1)
		}
		return nil
	}
	a.intercept.Store(&count)
	require.Equal(t, 404, a.do(t, "DELETE", "/c/o", nil).status)
	require.Eventually(t, func() bool { return senders.Load() == 5 }, 10*time.Second, time.Millisecond)
}
