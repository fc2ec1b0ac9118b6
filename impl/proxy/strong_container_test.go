package proxy_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/client/info"
	"apus/impl/db/broker"
	"apus/impl/db/merge"
	"apus/impl/lib/quorum"
	"apus/impl/swift"
	"apus/impl/web"
)

// mixed has an eventually consistent default policy, and the strong policy "coded".
var mixed = scheme{2, 1, 1, "eventual,strong"}

func (r replica) policy(t testing.TB) string {
	return r.send(t, "HEAD", "", "").header.Get(swift.BackendStoragePolicyIndex)
}

// missingContainer creates the account and the voters of /c, and returns its replicas.
func (a *aio) missingContainer(t testing.TB) []replica {
	require.Equal(t, 204, a.do(t, "POST", "", nil).status)
	require.Equal(t, 404, a.do(t, "HEAD", "/c", nil).status)
	return a.replicas(t, "/c")
}

func TestRepeatedPutKeepsStrongPolicy(t *testing.T) {
	for requested, want := range map[string]int{"": 202, "coded": 202, "Policy-0": 409} {
		a := mixed.start(t)
		rs := a.missingContainer(t)
		a.setDown(rs[2:]...)
		require.Equal(t, 201, a.do(t, "PUT", "/c", nil, "X-Storage-Policy", "coded").status)
		for _, down := range rs[2:] {
			a.setDown(down)
			assert.Equal(t, want, a.do(t, "PUT", "/c", nil, "X-Storage-Policy", requested).status, requested)
		}
		for _, r := range rs {
			if r.send(t, "HEAD", "", "").status == 204 {
				assert.Equal(t, "1", r.policy(t), "%s after a PUT with %q", r.server, requested)
			}
		}
	}
}

func TestReadChoosesPolicyAsReplicationDoes(t *testing.T) {
	a := mixed.start(t)
	rs := a.missingContainer(t)
	for _, r := range rs[:2] {
		r.write(t, "PUT", "", 1, swift.BackendStoragePolicyIndex, "1")
	}
	rs[2].write(t, "PUT", "", 2)
	a.setDown(rs[0])
	require.Equal(t, "coded", a.do(t, "HEAD", "/c", nil).header.Get("X-Storage-Policy"))
}

func TestHandoffInOtherPolicyDoesNotReviveStrongContainer(t *testing.T) {
	a := mixed.start(t)
	rs := a.container(t, "/c", swift.BackendStoragePolicyIndex, "1")
	require.Equal(t, 204, a.do(t, "HEAD", "/c", nil).status) // creates the voters, which a handoff would prevent
	rs[3].write(t, "PUT", "", 2)
	require.Equal(t, 204, a.do(t, "DELETE", "/c", nil).status)
	require.Equal(t, 404, a.do(t, "PUT", "/c/o", strings.NewReader("x")).status)
}

// before calls f ahead of the first request with the method to a type of server. Requests that f causes pass,
// and the others with the method wait for it.
func (a *aio) before(server, method string, f func()) {
	var once sync.Once
	var txn atomic.Value
	intercept := func(name string, req *web.Request) *web.Response {
		if strings.HasPrefix(name, server) && req.Method == method {
			id := req.Header.Get("X-Timestamp")
			if txn.CompareAndSwap(nil, id); txn.Load() == id {
				once.Do(f)
			}
		}
		return nil
	}
	a.intercept.Store(&intercept)
}

// shardInto shards the container /c into the single shard /shard.
func (a *aio) shardInto(t testing.TB, root replicaSet, objects ...string) {
	replicaSet(a.container(t, "/shard")[:3]).write(t, "PUT", 2, strings.Join(objects, " "))
	own, shard := rangeOf("/c", "", "", broker.ShardSharding), rangeOf("/shard", "", "", broker.ShardActive)
	shard.ObjectCount = int64(len(objects))
	root.learn(t, own, shard).begin(t).finish(t)
	time.Sleep(info.LeaseExpiry)
}

func TestSwiftPutThatOutlastsStrongContainerFails(t *testing.T) {
	for _, sharded := range []bool{false, true} {
		a, primaries := strongContainer(t)
		if sharded {
			a.shardInto(t, primaries)
		}
		a.before("object", "PUT", func() { assert.Equal(t, 204, a.do(t, "DELETE", "/c", nil).status) })
		assert.Equal(t, 404, a.do(t, "PUT", "/c/o", strings.NewReader("x")).status, "sharded: %t", sharded)
		assert.Equal(t, 404, a.do(t, "HEAD", "/c", nil).status, "sharded: %t", sharded)
	}
}

// Only a shard accepts the row of an object whose container has been deleted.
func TestSwiftPutChecksStrongContainerOnlyIfSharded(t *testing.T) {
	for _, sharded := range []bool{false, true} {
		a, primaries := strongContainer(t)
		if sharded {
			a.shardInto(t, primaries, "first")
		}
		var checks atomic.Int32
		f := func(server string, req *web.Request) *web.Response {
			if req.Method == "HEAD" && strings.HasPrefix(server, "container") && info.RequiresMajority(req) {
				checks.Add(1)
			}
			return nil
		}
		a.intercept.Store(&f)
		require.Equal(t, 201, a.do(t, "PUT", "/c/o", strings.NewReader("x")).status)
		require.Equal(t, sharded, checks.Load() > 0)
	}
}

func TestLostAccountHidesNoStrongContainer(t *testing.T) {
	a := mixed.start(t)
	for _, r := range a.replicas(t, "/c")[:3] {
		r.write(t, "PUT", "", 1, swift.BackendStoragePolicyIndex, "1")
	}
	for path, want := range map[string]int{"/c": 503, "/c/o": 503, "/other": 404, "/other/o": 404} {
		assert.Equal(t, want, a.do(t, "GET", path, nil).status, path)
	}
	assert.Equal(t, 503, a.do(t, "DELETE", "/c", nil).status)
}

func TestAccountAppearsDuringLookupOfStrongContainer(t *testing.T) {
	a := mixed.start(t)
	a.container(t, "/c", swift.BackendStoragePolicyIndex, "1")
	f := func(server string, _ *web.Request) *web.Response {
		if strings.HasPrefix(server, "account") {
			return web.NewResponse(404)
		}
		a.intercept.Store(nil)
		return nil
	}
	a.intercept.Store(&f)
	assert.Equal(t, 204, a.do(t, "HEAD", "/c", nil).status)
}

func TestStrongWriteIgnoresLowRequestNodeCount(t *testing.T) {
	a := scheme{2, 1, 1, "strong"}.start(t, "request_node_count = 1")
	require.Equal(t, 201, a.do(t, "PUT", "/c", nil).status)
	require.Equal(t, 201, a.do(t, "PUT", "/c/o", strings.NewReader("x")).status)
	for _, r := range a.replicas(t, "/c/o")[:3] {
		assert.Equal(t, 200, r.send(t, "HEAD", "", "").status, r.server)
	}
}

func TestRefusedPostLeavesStrongContainerDeleted(t *testing.T) {
	a := mixed.start(t)
	rs := a.container(t, "/c", swift.BackendStoragePolicyIndex, "1")
	a.before("container", "POST", func() {
		rs[0].write(t, "DELETE", "", 2)
		rs[1].write(t, "DELETE", "", 2)
	})
	require.Equal(t, 404, a.do(t, "POST", "/c", nil, "X-Container-Meta-A", "b").status)
	a.setDown(rs[0])
	require.Equal(t, 404, a.do(t, "HEAD", "/c", nil).status)
}

func TestPostChangesLastModifiedOfStrongContainer(t *testing.T) {
	a := mixed.start(t)
	a.container(t, "/c", swift.BackendStoragePolicyIndex, "1")
	old := a.do(t, "HEAD", "/c", nil).header.Get("Last-Modified")
	require.Equal(t, 204, a.do(t, "POST", "/c", nil, "X-Container-Meta-A", "b").status)
	modified := a.do(t, "HEAD", "/c", nil).header.Get("Last-Modified")
	require.NotEqual(t, old, modified)
	require.Equal(t, modified, a.do(t, "GET", "/c", nil).header.Get("Last-Modified"))
}

func TestRowThatKeepsStrongContainerAliveIsWrittenBack(t *testing.T) {
	a := scheme{2, 1, 1, "strong"}.start(t)
	rs := a.container(t, "/c")
	require.Equal(t, 204, a.do(t, "HEAD", "/c", nil).status)
	rs[0].write(t, "DELETE", "", 2)
	rs[1].write(t, "PUT", "/o", 3)
	for _, down := range []int{2, 1, 0} {
		a.setDown(rs[down])
		require.Equal(t, 204, a.do(t, "HEAD", "/c", nil).status, "without replica %d", down)
	}
}

func TestImportOfDeletionNeverShowsContainer(t *testing.T) {
	a := mixed.start(t)
	for i := range 10 {
		rs := a.replicas(t, fmt.Sprint("/c", i))
		rs[0].write(t, "PUT", "", 1)
		rs[0].write(t, "DELETE", "", 2)
		state := rs[0].send(t, quorum.MethodExport, "", "null").body
		var done atomic.Bool
		go func() {
			defer done.Store(true)
			assert.Equal(t, 200, rs[1].send(t, quorum.MethodImport, "", state).status)
		}()
		shown := false
		for !done.Load() {
			shown = rs[1].send(t, "HEAD", "", "").status == 204 || shown
		}
		require.False(t, shown)
		require.Equal(t, stamp(2), rs[1].send(t, "HEAD", "", "").header.Get(swift.BackendDeleteTimestamp))
	}
}

func TestChangeThatOverlapsCreationWaitsForLeases(t *testing.T) {
	for _, c := range []struct{ method, policy string }{{"PUT", "coded"}, {"PUT", ""}, {"POST", ""}} {
		a := mixed.start(t)
		require.Equal(t, 201, a.do(t, "PUT", "/other", nil).status)
		var created atomic.Pointer[time.Time]
		a.before("container", c.method, func() {
			for _, r := range a.replicas(t, "/c")[:3] {
				r.write(t, "PUT", "", 1, swift.BackendStoragePolicyIndex, "1")
			}
			now := time.Now()
			created.Store(&now)
		})
		require.Contains(t, []int{202, 204}, a.do(t, c.method, "/c", nil, "X-Storage-Policy", c.policy, "X-Container-Read", "guest").status, c)
		assert.GreaterOrEqual(t, time.Since(*created.Load()), info.LeaseExpiry, c)
	}
}

func TestSwiftPutWithPendingRowsFailsIfContainerIsDeleted(t *testing.T) {
	a, primaries := strongContainer(t)
	a.before("object", "PUT", func() {
		for _, r := range primaries {
			assert.Equal(t, merge.Granted, r.send(t, "HEAD", "", "", merge.ReserveToDelete, "token").header.Get(merge.Reservation))
		}
		var once sync.Once
		deleteAfterPut := func(_ string, req *web.Request) *web.Response {
			if req.Method == quorum.MethodSendRow || req.Method == "HEAD" && info.RequiresMajority(req) {
				once.Do(func() {
					for _, r := range primaries {
						r.write(t, "DELETE", "", 7200, merge.Release, "token")
					}
				})
			}
			return nil
		}
		a.intercept.Store(&deleteAfterPut)
	})
	require.Equal(t, 404, a.do(t, "PUT", "/c/o", strings.NewReader("x")).status)
}

func TestRecreatedStrongContainerLacksMetadataOfRefusedPost(t *testing.T) {
	for _, concurrent := range []bool{false, true} {
		a := mixed.start(t)
		rs := replicaSet(a.container(t, "/c", swift.BackendStoragePolicyIndex, "1")[:3])
		for _, r := range rs { // as after replication
			r.write(t, "POST", "", 4, "X-Container-Read", ".r:*", swift.BackendNoTimestampUpdate, "true")
			r.write(t, "DELETE", "", 2)
		}
		want := ""
		if concurrent { // another PUT creates the container between the two phases
			want = "kept"
			a.before("container", "PUT", func() {
				for _, r := range rs {
					r.write(t, "PUT", "", 3, "X-Container-Meta-A", want, swift.BackendStoragePolicyIndex, "1")
				}
			})
		}
		require.Less(t, a.do(t, "PUT", "/c", nil, "X-Storage-Policy", "coded").status, 300)
		got := a.do(t, "HEAD", "/c", nil).header
		require.Equal(t, want, got.Get("X-Container-Meta-A"))
		require.True(t, concurrent || got.Get("X-Container-Read") == "")
	}
}

// A container server responds with 404 to a DELETE that it has applied if its account server has no database.
func TestStaleRowAndMissingAccountDoNotChangeStatusOfStrongDelete(t *testing.T) {
	for _, staleRow := range []bool{false, true} {
		for _, accountIsMissing := range []bool{false, true} {
			a, primaries := strongContainer(t)
			if staleRow {
				primaries[2].write(t, "PUT", "/o", 1)
				primaries[0].write(t, "DELETE", "/o", 2)
				primaries[1].write(t, "DELETE", "/o", 2)
			}
			f := func(server string, req *web.Request) *web.Response {
				if accountIsMissing && strings.HasPrefix(server, "account") && req.Method == "PUT" {
					return web.NewResponse(404)
				}
				return nil
			}
			a.intercept.Store(&f)
			var got []int
			for _, method := range []string{"DELETE", "HEAD", "DELETE"} {
				got = append(got, a.do(t, method, "/c", nil).status)
			}
			assert.Equal(t, []int{204, 404, 404}, got, "stale row: %t, missing account: %t", staleRow, accountIsMissing)
		}
	}
}

func TestQueuedRowLeavesContainerDeleted(t *testing.T) {
	a := mixed.start(t)
	r := a.replicas(t, "/c")[0]
	queued := func(name string, at int) int {
		return r.send(t, "PUT", "/"+name, "", "X-Timestamp", stamp(at), "X-Size", "1", "X-Etag", "e", "X-Content-Type", "a/b", merge.RequireContainer, merge.Queued).status
	}
	require.Equal(t, 404, queued("o", 3), "no database")
	r.write(t, "PUT", "", 1)
	r.write(t, "DELETE", "/undone", 4)
	r.write(t, "PUT", "/undone", 3, "X-Meta-Timestamp", stamp(5)) // a POST has overlapped the DELETE
	r.write(t, "DELETE", "", 2)
	require.Equal(t, 404, queued("o", 3))
	require.Equal(t, 404, queued("undone", 5))
	require.Equal(t, 201, queued("undone", 3), "the updater could never remove a row that a tombstone hides")
	require.Equal(t, 404, r.send(t, "HEAD", "", "").status)
	r.write(t, "PUT", "", 6)
	require.Equal(t, 201, queued("o", 3), "the object is on disk, so the new container must list it")
}

// One container server fails, so the write needs the one whose account server has lost the account.
func TestMissingAccountReplicaDoesNotFailStrongContainerWrite(t *testing.T) {
	a, _ := strongContainer(t)
	rs := a.replicas(t, "/c")
	for _, c := range []struct {
		method string
		want   int
	}{{"PUT", 202}, {"DELETE", 204}, {"PUT", 201}} {
		var updates atomic.Int32
		f := func(server string, req *web.Request) *web.Response {
			switch {
			case server == rs[0].server && req.Method == c.method:
				return web.NewResponse(503)
			case strings.HasPrefix(server, "account") && req.Method == "PUT" && updates.Add(1) == 1:
				return web.NewResponse(404)
			}
			return nil
		}
		a.intercept.Store(&f)
		assert.Equal(t, c.want, a.do(t, c.method, "/c", nil).status, c.method)
	}
}

// The first two responses differ, one of those replicas fails in the write-back, and the third has been slow.
func TestSlowReplicaReplacesOneThatFailsWriteBack(t *testing.T) {
	for _, missed := range []string{"POST", "DELETE"} {
		for _, failing := range []string{quorum.MethodExport, quorum.MethodImport} {
			t.Run(missed+", "+failing, func(t *testing.T) { testFailedWriteBack(t, missed, failing) })
		}
	}
}

// The first replica misses a write, and fails all requests from the first one with the given method.
func testFailedWriteBack(t *testing.T, missed, failing string) {
	a := scheme{2, 1, 1, "strong"}.start(t, "post_quorum_timeout = 0.5")
	rs := a.replicas(t, "/c")
	require.Eventually(t, func() bool { // with that timeout, a PUT can leave a replica behind
		return a.do(t, "PUT", "/c", nil).status < 300 && !slices.ContainsFunc(rs[:3], func(r replica) bool { return r.send(t, "HEAD", "", "").status != 204 })
	}, time.Minute, time.Millisecond)
	now := swift.TimestampOf(time.Now()).Internal()
	for _, r := range rs[1:3] {
		require.Equal(t, 204, r.send(t, missed, "", "", "X-Timestamp", now, "X-Container-Meta-A", "b").status)
	}
	var heads atomic.Int32
	var down atomic.Bool
	responded := make(chan struct{})
	defer close(responded)
	f := func(server string, req *web.Request) *web.Response {
		switch {
		case server == rs[0].server && (req.Method == failing || down.Load()):
			down.Store(true)
			return web.NewResponse(503)
		case server == rs[2].server && req.Method == "HEAD" && heads.Add(1) == 1:
			<-responded
		}
		return nil
	}
	a.intercept.Store(&f)
	got := a.do(t, "HEAD", "/c", nil)
	if missed == "DELETE" {
		assert.Equal(t, 404, got.status)
		return
	}
	assert.Equal(t, 204, got.status)
	assert.Equal(t, "b", got.header.Get("X-Container-Meta-A"))
}

func TestLeaseRenewalsRarelyMergeRows(t *testing.T) {
	for policy, lags := range map[string]bool{"0": false, "1": true} {
		r := mixed.start(t).container(t, "/c", swift.BackendStoragePolicyIndex, policy)[0]
		putAndCount := func(name string, header ...string) string {
			r.write(t, "PUT", name, 2, swift.BackendStoragePolicyIndex, policy, "X-Size", "0", "X-Etag", "e", "X-Content-Type", "t")
			return r.send(t, "HEAD", "", "", header...).header.Get("X-Container-Object-Count")
		}
		begun := time.Now()
		require.Equal(t, "1", putAndCount("/a", quorum.SettingsHeader, "true"))
		if count := putAndCount("/b", quorum.SettingsHeader, "true"); time.Since(begun) < time.Second {
			require.Equal(t, lags, count == "1")
		}
		require.Equal(t, "3", putAndCount("/c"))
	}
}
