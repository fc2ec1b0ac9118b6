package proxy_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/web"
)

// startGrowing returns a cluster with the object /c/old, in which device 0 is the sole voter of one ring's three primaries.
func startGrowing(t *testing.T, name string) *aio {
	a := scheme{2, 1, 1, "strong"}.start(t)
	full, _ := a.rings.Ring(name)
	a.rings.set(name, ring.New(full.Devices()[:1], 2, [][]uint16{{0, 0, 0, 0}}).WithInfo(ring.Info{Version: 1}))
	require.Equal(t, 201, a.do(t, "PUT", "/c", nil).status)
	require.Equal(t, 201, a.do(t, "PUT", "/c/old", strings.NewReader("old")).status)
	a.rings.set(name, full)
	a.assign(t, name, 2, 0, 1, 2)
	require.Equal(t, "old", a.do(t, "GET", "/c/old", nil).body)
	require.Equal(t, 200, a.do(t, "GET", "/c", nil).status) // the proxy learns of the sole voter
	return a
}

// grow does the work of the sole voter's replicator for the partition of a path.
func (a *aio) grow(t *testing.T, path string, copy func(from, to replica)) {
	replicas := a.replicas(t, path)
	m := caspaxos.Maintainer{IDs: []int{0, 1, 2}, Ring: 2, Send: func(id int, req *caspaxos.Request) (resp caspaxos.Response, ok bool) {
		req.Device, req.Power = id, 2
		text, _ := json.Marshal(req)
		got := replicas[id].send(t, caspaxos.MethodVote, "", string(text))
		return resp, json.Unmarshal([]byte(got.body), &resp) == nil
	}}
	_, err := m.Advance(func(id int, _ bool) error { copy(replicas[0], replicas[id]); return nil })
	assert.NoError(t, err)
	assert.Len(t, m.Poll().Latest().Members, 3)
}

// A write that only the former sole voter has must not be acknowledged.
func TestGrowthAtEachStepOfAWrite(t *testing.T) {
	copyObject := func(from, to replica) {
		if got := from.send(t, "GET", "", ""); got.status == http.StatusOK {
			to.send(t, "PUT", "", got.body, "X-Timestamp", got.header.Get(swift.BackendTimestamp), "Content-Type", "a/b")
		} else {
			to.send(t, "DELETE", "", "", "X-Timestamp", got.header.Get(swift.BackendTimestamp))
		}
	}
	copyRows := func(from, to replica) {
		to.write(t, "PUT", "", 0)
		for name := range strings.FieldsSeq(from.send(t, "GET", "", "").body) {
			to.write(t, "PUT", "/"+name, 1)
		}
	}
	row := fmt.Sprintf(`[{"name":"row","created_at":%q,"size":0,"content_type":"a/b","etag":"e","deleted":0,"storage_policy_index":0}]`, stamp(1))
	for _, c := range []struct {
		ring, method, path, body string
		copy                     func(from, to replica)
		want                     string // in the response to a GET
	}{
		{"object", "PUT", "/c/old", "new", copyObject, "new"},
		{"object", "DELETE", "/c/old", "", copyObject, "Not Found"},
		{"container", "UPDATE", "/c", row, copyRows, "row"},
	} {
		for step, reached := int64(1), true; reached; step++ {
			a := startGrowing(t, c.ring)
			var requests atomic.Int64
			a.intercept.Store(new(func(server string, _ *web.Request) *web.Response {
				if server == c.ring+"0" && requests.Add(1) == step {
					a.grow(t, c.path, c.copy)
				}
				return nil
			}))
			header := slices.Concat(majority, []string{swift.BackendAllowPrivateMethods, "true", swift.BackendStoragePolicyIndex, "0"})
			require.Less(t, a.do(t, c.method, c.path, strings.NewReader(c.body), header...).status, 300, "%s, step %d", c.method, step)
			if reached = requests.Load() >= step; reached {
				a.failServers(c.ring + "0")
				require.Contains(t, a.do(t, "GET", c.path, nil).body, c.want, "%s, step %d", c.method, step)
			}
		}
	}
}
