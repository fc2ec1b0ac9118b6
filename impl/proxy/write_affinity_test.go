package proxy_test

import (
	"fmt"
	"io"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// startWithAffinity returns a cluster with a replicated and an erasure-coded container, in which the zones 0 and 3 are local.
func startWithAffinity(t *testing.T, options ...string) *aio {
	a := start(t, append(options, "write_affinity = r1z0, r1z3")...)
	require.Equal(t, 201, a.do(t, "PUT", "/c", nil).status)
	require.Equal(t, 201, a.do(t, "PUT", "/ec", nil, "X-Storage-Policy", "coded").status)
	return a
}

// keyWithLocalHandoff returns an object whose first primary and handoff are local.
func (a *aio) keyWithLocalHandoff(t *testing.T, container string) (key string, replicas []replica) {
	for i := 0; ; i++ {
		key = fmt.Sprint(container, "/key", i)
		if replicas = a.replicas(t, key); replicas[0].server == "object0" {
			return key, replicas
		}
	}
}

// stored returns the timestamp of what the node has committed, data or a tombstone.
func (r replica) stored(t *testing.T, container string) string {
	policy := map[string]string{"/c": "0", "/ec": "1"}[container]
	return r.send(t, "HEAD", "", "", "X-Backend-Storage-Policy-Index", policy).header.Get("X-Backend-Timestamp")
}

func TestWriteAffinityDoesNotBypassNewLock(t *testing.T) {
	a := startWithAffinity(t, "write_affinity_handoff_delete_count = 1")
	for _, container := range []string{"/c", "/ec"} {
		key, replicas := a.keyWithLocalHandoff(t, container)
		require.Equal(t, 201, a.internal(t, "PUT", key, nil).status)
		handoff := replicas[3]
		require.NotEmpty(t, handoff.stored(t, container), "write affinity has chosen the handoff")
		require.Equal(t, 204, a.internal(t, "POST", container, nil, objectlock.BucketHeader, "{}").status)
		require.Equal(t, 201, a.internal(t, "PUT", key, nil).status) // to all primaries
		require.Equal(t, 204, a.internal(t, "POST", container, nil, objectlock.BucketHeader, "").status)

		body, client := io.Pipe()
		status := make(chan int)
		go func() { status <- a.do(t, "PUT", key, body).status }()
		_, err := client.Write(make([]byte, 16<<20)) // more than the buffers hold: the PUT has begun
		require.NoError(t, err)
		require.Equal(t, 202, a.patch(t, key, objectlock.HoldHeader, "ON"))
		before := handoff.stored(t, container)
		require.NoError(t, client.Close())
		require.Contains(t, []int{403, 503}, <-status, key) // an erasure-coded write only counts its nodes
		require.Equal(t, before, handoff.stored(t, container), "%s: after a PUT that was in progress", key)

		for _, size := range []int{1, 1 << 17} {
			require.Equal(t, 403, a.do(t, "PUT", key, strings.NewReader(strings.Repeat("x", size))).status, key)
		}
		require.Equal(t, 403, a.do(t, "DELETE", key, nil).status, key)
		require.Equal(t, before, handoff.stored(t, container), key)
	}
}

func TestWriteAffinityReplacesLastPrimaryByPrimary(t *testing.T) {
	a := scheme{3, 2, 1, "eventual"}.start(t, "write_affinity = r1z0, r1z3, r1z4, r1z5")
	require.Equal(t, 201, a.do(t, "PUT", "/c", nil).status)
	key, replicas := a.keyWithLocalHandoff(t, "/c")
	a.stops["object0"]()
	require.Equal(t, 201, a.internal(t, "PUT", key, nil).status)
	require.NotEmpty(t, replicas[1].stored(t, "/c")+replicas[2].stored(t, "/c"))
}

func TestVersionsIgnoreWriteAffinity(t *testing.T) {
	a := startWithAffinity(t)
	require.Equal(t, 201, a.internal(t, "PUT", versions, nil).status)
	require.Equal(t, 201, a.internal(t, "PUT", "/b", nil, "X-Container-Sysmeta-Versions-Container", versions[1:]).status)
	for range 20 { // for some of them a local handoff would replace a primary
		path, err := url.PathUnescape(a.putVersion(t))
		require.NoError(t, err)
		require.Equal(t, 404, a.replicas(t, path)[3].send(t, "HEAD", "", "", "X-Backend-Allow-Reserved-Names", "true").status)
	}
}

func TestHandoffsDoNotReplaceMostPrimariesOfAVersionedBucket(t *testing.T) {
	a := start(t, "post_quorum_timeout = 0.1")
	require.Equal(t, 201, a.internal(t, "PUT", "/b", nil, "X-Container-Sysmeta-Versions-Container", versions[1:]).status)
	replicas := a.replicas(t, "/b/key")
	delay := func(server string, req *web.Request) *web.Response {
		if req.Method == "PUT" && (server == replicas[0].server || server == replicas[1].server) {
			time.Sleep(time.Second)
		}
		return nil
	}
	a.intercept.Store(&delay)
	body := strings.Repeat("x", 20_000) // more than inline_put_size, but it fits into a slow node's queue
	require.Equal(t, 201, a.do(t, "PUT", "/b/key", strings.NewReader(body)).status)
	require.NotEmpty(t, replicas[0].stored(t, "/c")+replicas[1].stored(t, "/c"))
}
