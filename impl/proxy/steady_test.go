package proxy_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/lib/quorum"
	"apus/impl/swift"
	"apus/impl/web"
)

// writeFinal sends a PUT or DELETE as the step of a write to a versioned key, and returns its requests to object servers.
func (a *aio) writeFinal(t *testing.T, method, path string, status int) []string {
	t.Helper()
	requests := a.backendRequests(func() {
		stamp := swift.TimestampOf(time.Now().Add(time.Second)).Internal()
		require.Equal(t, status, a.do(t, method, path, nil, "X-Timestamp", stamp, swift.BackendPrechecked, "true").status)
	})
	return slices.DeleteFunc(requests, func(r string) bool { return !strings.HasPrefix(r, "object") })
}

func TestFirstPhaseIsOmittedOnlyIfThePrimariesAreKnownToVote(t *testing.T) {
	a := strongScheme.start(t)
	a.assign(t, "object", 1, 0, 1, 2)
	require.Equal(t, 201, a.do(t, "PUT", "/c", nil).status)
	asksFirst := func(requests []string) bool { return strings.HasSuffix(requests[0], "HEAD") }
	require.True(t, asksFirst(a.writeFinal(t, "PUT", "/c/o", 201)), "there are no voters yet")
	require.ElementsMatch(t, []string{"object0 PUT", "object1 PUT", "object2 PUT"}, a.writeFinal(t, "PUT", "/c/o", 201))

	a.assign(t, "object", 2, 0, 1, 3)
	for range 2 {
		requests := a.writeFinal(t, "PUT", "/c/o", 201)
		require.True(t, asksFirst(requests), "a replica is moving")
		require.Contains(t, requests, "object2 PUT", "the incumbent still votes")
	}
}

func TestFinalWriteNeedsOnlyTheSoleVoter(t *testing.T) {
	a := startGrowing(t, "object")
	a.assign(t, "object", 2, 0, 1, 2)
	a.failServers("object1", "object2", "object3")
	stamp := swift.TimestampOf(time.Now().Add(time.Second)).Internal()
	require.Equal(t, 201, a.do(t, "PUT", "/c/old", nil, "X-Timestamp", stamp, swift.BackendPrechecked, "true").status)
}

// The results of a write lack a quorum, here because two servers cast no vote on it.
func TestWriteWithoutFirstPhaseFindsItsQuorumAfterwards(t *testing.T) {
	a := strongScheme.start(t)
	a.assign(t, "object", 1, 0, 1, 2)
	require.Equal(t, 201, a.do(t, "PUT", "/c", nil).status)
	require.Equal(t, 201, a.do(t, "PUT", "/c/o", nil).status)
	a.intercept.Store(new(func(server string, req *web.Request) *web.Response {
		if (server == "object1" || server == "object2") && (req.Method == "PUT" || req.Method == "DELETE") {
			req.Header.Del(quorum.Header)
		}
		return nil
	}))
	for i, c := range []struct {
		method        string
		status, after int
	}{{"DELETE", 204, 404}, {"PUT", 201, 200}} {
		stamp := swift.TimestampOf(time.Now().Add(time.Duration(i+1) * time.Second)).Internal()
		require.Equal(t, c.status, a.do(t, c.method, "/c/o", nil, "X-Timestamp", stamp, swift.BackendPrechecked, "true").status)
		require.Equal(t, c.after, a.do(t, "GET", "/c/o", nil).status)
	}
}
