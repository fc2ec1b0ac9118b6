package backend_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/backend"
	"apus/impl/client/backend/backendtest"
)

func TestDoUnlessHung(t *testing.T) {
	for name, c := range map[string]struct {
		probe, request, took time.Duration
		status               int
	}{
		"quick": {status: 200},
		"slow":  {request: 2 * time.Second, took: 2 * time.Second, status: 200},
		"hung":  {probe: time.Minute, request: time.Minute, took: 500 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := backendtest.New()
				defer time.Sleep(time.Hour) // for the handlers
				defer n.Serve("10.0.0.1:6202", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
					time.Sleep(map[string]time.Duration{"OPTIONS": c.probe, "PUT": c.request}[r.Method])
				}))()
				client := backend.New(n, backend.Config{NodeTimeout: 3 * time.Second})
				start := time.Now()
				status, err := client.DoUnlessHung(t.Context(), &backend.Request{Method: "PUT", Addr: "10.0.0.1:6202", Path: "/d/0/a/c"})
				require.Equal(t, c.status, status)
				require.Equal(t, c.status == 0, err != nil, err)
				require.Equal(t, c.took, time.Since(start))
				client.Close()
				require.Empty(t, n.Open())
			})
		})
	}
}
