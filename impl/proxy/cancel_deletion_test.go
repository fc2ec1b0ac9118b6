package proxy_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/db/merge"
	"apus/impl/swift"
	"apus/impl/web"
)

// failDeletes makes the container servers of rs fail every DELETE, and every cancellation if that is set.
func (a *aio) failDeletes(cancellation bool, rs ...replica) {
	f := func(server string, req *web.Request) *web.Response {
		for _, r := range rs {
			if server == r.server && (req.Method == "DELETE" || cancellation && req.Header.Get(merge.CancelDeletion) != "") {
				return web.NewResponse(500)
			}
		}
		return nil
	}
	a.intercept.Store(&f)
}

// lateObject is like failDeletes, but an object reaches the replicas before the DELETE fails.
func (a *aio) lateObject(t testing.TB, cancellation bool, rs ...replica) {
	a.failDeletes(cancellation, rs...)
	fail := *a.intercept.Load()
	f := func(server string, req *web.Request) *web.Response {
		for _, r := range rs {
			if server == r.server && req.Method == "DELETE" {
				r.send(t, "HEAD", "", "", merge.Release, req.Header.Get(merge.Release))
				r.write(t, "PUT", "/late", 5)
			}
		}
		return fail(server, req)
	}
	a.intercept.Store(&f)
}

func TestFailedDeleteIsCanceled(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c", owner, "alice")
	a.lateObject(t, false, rs[1], rs[2])
	got := a.do(t, "DELETE", "/c", nil, strict...)
	require.Equal(t, 503, got.status)
	assert.Empty(t, got.header.Get(merge.DeletionPending))
	a.setDown()
	for _, r := range rs[:3] {
		r.write(t, "DELETE", "/late", 6)
	}
	assert.Equal(t, []string{"alice", "alice", "alice"}, owners(t, rs))
	assert.Equal(t, 204, a.do(t, "HEAD", "/c", nil, strict...).status)
	assert.Equal(t, 204, a.do(t, "DELETE", "/c", nil, strict...).status)
	assert.Equal(t, []string{"404", "404", "404"}, owners(t, rs))
}

func TestFailedDeleteThatIsNotCanceledIsMarked(t *testing.T) {
	for name, fail := range map[string]func(*aio, []replica){
		"it has taken effect":    func(a *aio, rs []replica) { a.failDeletes(false, rs[1], rs[2]) },
		"the cancellation fails": func(a *aio, rs []replica) { a.lateObject(t, true, rs[1], rs[2]) },
	} {
		a := start(t)
		fail(a, a.container(t, "/c", owner, "alice"))
		got := a.do(t, "DELETE", "/c", nil, strict...)
		assert.Equal(t, 503, got.status, name)
		assert.NotEmpty(t, got.header.Get(merge.DeletionPending), name)
	}
}

func TestCancelPendingDeletion(t *testing.T) {
	for _, c := range []struct {
		name, value           string
		deleted, object, down bool // the first replica has deleted the container, the others have an object, the first is down
		want                  int
		owners                []string // once the object is deleted
	}{
		{"no deletion", "true", false, true, false, 204, []string{"alice", "alice", "alice"}},
		{"pending", "true", true, true, false, 204, []string{"alice", "alice", "alice"}},
		{"in effect", "true", true, false, false, 404, []string{"404", "alice", "alice"}},
		{"a replica is down", "true", false, false, true, 204, []string{"alice", "alice", "alice"}},
		{"a replica may hide it", merge.AskAllPrimaries, true, true, true, 503, []string{"404", "alice", "alice"}},
	} {
		a := start(t)
		rs := a.container(t, "/c", owner, "alice")
		if c.deleted {
			rs[0].write(t, "DELETE", "", 2)
		}
		if c.object {
			rs[1].write(t, "PUT", "/o", 3)
			rs[2].write(t, "PUT", "/o", 3)
		}
		if c.down {
			a.setDown(rs[0])
		}
		assert.Equal(t, c.want, a.do(t, "POST", "/c", nil, strictHeader, "true", merge.CancelDeletion, c.value).status, c.name)
		a.setDown()
		rs[1].write(t, "DELETE", "/o", 4)
		rs[2].write(t, "DELETE", "/o", 4)
		assert.Equal(t, c.owners, owners(t, rs), c.name)
	}
}

// The first replica has saved the current owner, the second has missed it, and the third is down.
func TestCancellationOnStaleReplicaKeepsSavedSettings(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c", owner, "former")
	rs[0].write(t, "POST", "", 2, owner, "current", swift.BackendNoTimestampUpdate, "true")
	rs[0].write(t, "DELETE", "", 3)
	rs[1].write(t, "PUT", "/o", 4)
	a.setDown(rs[2])
	require.Equal(t, 204, a.do(t, "POST", "/c", nil, strictHeader, "true", merge.CancelDeletion, "true").status)
	a.setDown()
	assert.Equal(t, []string{"current", "current"}, owners(t, rs)[:2])
}

func TestCancellationOnOneReplicaIsCompleted(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c", owner, "alice")
	rs[0].write(t, "DELETE", "", 2)
	rs[1].write(t, "POST", "", 2, merge.CancelDeletion, "true")
	require.Equal(t, 204, a.do(t, "POST", "/c", nil, strictHeader, "true", merge.CancelDeletion, "true").status)
	assert.Equal(t, []string{"alice", "alice", "alice"}, owners(t, rs))
}

func TestCancellationKeepsTheOrderOfSettings(t *testing.T) {
	a := start(t)
	r := a.container(t, "/c", owner, "first")[0]
	r.write(t, "POST", "", 5, merge.CancelDeletion, "true")
	for _, c := range []struct {
		at         int
		sent, want string
	}{{3, "third", "third"}, {2, "second", "third"}, {6, "sixth", "sixth"}, {4, "fourth", "sixth"}} {
		r.write(t, "POST", "", c.at, owner, c.sent, swift.BackendNoTimestampUpdate, "true")
		assert.Equal(t, c.want, r.send(t, "HEAD", "", "").header.Get(owner))
	}
}

func TestDelayedPutFollowsCancellation(t *testing.T) {
	a := start(t)
	r := a.container(t, "/c", owner, "first")[0]
	r.write(t, "POST", "", 5, merge.CancelDeletion, "true")
	r.write(t, "PUT", "", 3, owner, "second")
	assert.Equal(t, "second", r.send(t, "HEAD", "", "").header.Get(owner))
}

// The timestamps of a strongly consistent container have an offset, as that of a cancellation does.
func TestDelayedPostLosesToPutWithNonce(t *testing.T) {
	a := start(t)
	r := a.container(t, "/c", owner, "first")[0]
	r.write(t, "PUT", "", 3, owner, "third", "X-Timestamp", stamp(3)+"_5c00000000010000")
	r.write(t, "POST", "", 2, owner, "second")
	assert.Equal(t, "third", r.send(t, "HEAD", "", "").header.Get(owner))
}

// Between the failed DELETE and its cancellation, a request gives the container a newer put timestamp.
func TestCancellationAfterNewerPutTimestamp(t *testing.T) {
	for _, c := range []struct {
		name    string
		between []string
		want    string
	}{{"POST", []string{"POST"}, "alice"}, {"creation", []string{"DELETE", "PUT"}, ""}} {
		a := start(t)
		rs := a.container(t, "/c", owner, "alice")
		f := func(server string, req *web.Request) *web.Response {
			if req.Method != "DELETE" || server == rs[0].server {
				return nil
			}
			if n := slices.IndexFunc(rs[:3], func(r replica) bool { return r.server == server }); n > 0 {
				rs[n].send(t, "HEAD", "", "", merge.Release, req.Header.Get(merge.Release))
				for i, method := range c.between {
					rs[n].write(t, method, "", 7200+i)
				}
			}
			return web.NewResponse(500)
		}
		a.intercept.Store(&f)
		require.Equal(t, 503, a.do(t, "DELETE", "/c", nil, strict...).status, c.name)
		a.setDown()
		assert.Equal(t, c.want, a.do(t, "HEAD", "/c", nil, strict...).header.Get(owner), c.name)
	}
}

// The third replica has missed the cancellation of an older deletion.
func TestOlderCancellationDoesNotStandInForUnavailableReplica(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c", owner, "alice")
	rs[1].write(t, "POST", "", 2, merge.CancelDeletion, "true")
	a.setDown(rs[0])
	assert.Equal(t, 503, a.do(t, "POST", "/c", nil, strictHeader, "true", merge.CancelDeletion, merge.AskAllPrimaries).status)
}

func TestPythonServersDoNotBlockCancellation(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c", owner, "alice")
	rs[0].write(t, "DELETE", "", 2)
	rs[1].write(t, "PUT", "/o", 3)
	a.emulatePython(true)
	assert.Equal(t, 204, a.do(t, "POST", "/c", nil, strictHeader, "true", merge.CancelDeletion, "true").status)
}

// A DELETE reserves the container, and fails after the rows have timed out. Its repetition would find no object.
func TestPutWhoseRowsAFailedDeleteHeldBackFails(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c")[:3]
	require.Equal(t, 204, a.do(t, "HEAD", "/c", nil, strict...).status)
	responded := make(chan struct{})
	defer close(responded)
	failedDelete := sync.OnceFunc(func() {
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		for _, r := range rs {
			r.send(t, "HEAD", "", "", merge.ReserveToDelete, "token")
			row := web.NewRequest("PUT", r.path+"/o")
			row.Header = http.Header{"X-Timestamp": {stamp(2)}, "X-Size": {"1"}, "X-Etag": {"e"}, "X-Content-Type": {"a/b"}}
			a.servers[r.server].Serve(canceled, row).Discard()
			r.send(t, "HEAD", "", "", merge.Release, "token")
		}
	})
	f := func(server string, req *web.Request) *web.Response {
		if req.Method != "PUT" || req.Header.Get(merge.RequireContainer) == "" || !strings.HasPrefix(server, "container") {
			return nil
		}
		failedDelete()
		<-responded
		return web.NewResponse(500)
	}
	a.intercept.Store(&f)
	assert.Equal(t, 503, a.do(t, "PUT", "/c/o", strings.NewReader("x"), strict...).status)
}
