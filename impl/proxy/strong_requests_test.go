package proxy_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/swift"
	"apus/impl/web"
)

// backendRequests returns the requests that the storage servers get during f. It leaves out the renewals of leases, which depend on time.
func (a *aio) backendRequests(f func()) (requests []string) {
	var mu sync.Mutex
	a.intercept.Store(new(func(server string, req *web.Request) *web.Response {
		mu.Lock()
		defer mu.Unlock()
		if strings.HasPrefix(server, "object") || req.Method != "HEAD" {
			requests = append(requests, server+" "+req.Method)
		}
		return nil
	}))
	defer a.intercept.Store(nil)
	f()
	return requests
}

// startWarm returns a cluster with the bucket /plain and the versioned bucket /v, in which all partitions have voters.
func startWarm(t *testing.T) (*aio, versioningProxy) {
	a := strongScheme.start(t)
	do := a.versioningProxy(t, nil)
	require.Equal(t, 201, do("PUT", "/plain", ""))
	require.Equal(t, 201, do("PUT", "/v", "", "X-Versions-Enabled", "true"))
	for i := range 16 {
		require.Equal(t, 201, do("PUT", fmt.Sprint("/v/warm", i), ""))
	}
	return a, do
}

// The number of backend requests decides the cost of a small request. Unlike a rate, it is repeatable.
func TestBackendRequestsOfStrongOperations(t *testing.T) {
	a, do := startWarm(t)
	const older, newer = "1700000001.00000", "1700000002.00000"
	for _, id := range []string{older, newer} {
		require.Equal(t, 201, do("PUT", "/v/two", "", "X-Timestamp", id))
	}
	for _, c := range []struct {
		method, path string
		header       []string
		status, most int
	}{
		{"PUT", "/plain/o", nil, 201, 8},
		{"GET", "/plain/o", nil, 200, 2},
		{"POST", "/plain/o", nil, 202, 12},
		{"DELETE", "/plain/o", nil, 204, 8},
		{"PUT", "/v/o", nil, 201, 26},
		{"PUT", "/v/o", nil, 201, 26},
		{"PUT", "/v/o", []string{swift.BackendIfMatch, md5Of("")}, 201, 26},
		{"PUT", "/v/o", []string{swift.BackendIfMatch, md5Of("other")}, 412, 6},
		{"GET", "/v/o", nil, 200, 4},
		{"DELETE", "/v/o", nil, 204, 25},
		{"DELETE", "/v/two?version-id=" + older, nil, 204, 23},
		{"DELETE", "/v/two?version-id=" + newer, nil, 204, 33},
	} {
		requests := a.backendRequests(func() { require.Equal(t, c.status, do(c.method, c.path, "", c.header...)) })
		assert.LessOrEqual(t, len(requests), c.most, "%s %s %v: %v", c.method, c.path, c.header, requests)
	}
}
