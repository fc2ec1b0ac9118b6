package proxy_test

import (
	"crypto/md5"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/client/metaupdate"
	"apus/impl/db/merge"
	"apus/impl/lib/quorum"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	owner = "X-Container-Sysmeta-Owner"
	// strictHeader makes the test cluster set Meta.StrictContainers.
	strictHeader = "X-Test-Strict"
)

var strict = []string{strictHeader, "true"}

func (a *aio) create(t testing.TB, path, user string) int {
	return a.do(t, "PUT", path, nil, strictHeader, "true", merge.CreateOnly, "true", owner, user, "X-Container-Meta-Of-"+user, "x").status
}

// owners returns the owner that each primary shows, or its status.
func owners(t testing.TB, rs []replica) (out []string) {
	for _, r := range rs[:3] {
		got := r.send(t, "HEAD", "", "")
		if got.status != 204 {
			got.header.Set(owner, fmt.Sprint(got.status))
		}
		out = append(out, got.header.Get(owner))
	}
	return out
}

// One replica has deleted the container, one has an object, and the third has never had the container.
func TestContainerThatRowsKeepAliveHasItsSettings(t *testing.T) {
	a := start(t)
	require.Equal(t, 201, a.do(t, "PUT", "/other", nil).status) // it creates the account
	rs := a.replicas(t, "/c")
	for _, r := range rs[:2] {
		r.write(t, "PUT", "", 1, owner, "alice")
	}
	rs[0].write(t, "DELETE", "", 2)
	rs[1].write(t, "PUT", "/o", 3)
	got := a.do(t, "HEAD", "/c", nil, strict...)
	assert.Equal(t, 204, got.status)
	assert.Equal(t, "alice", got.header.Get(owner))
}

// staleContainer returns the replicas of a container whose first replica has missed a change of the owner,
// and the removal of a grant.
func (a *aio) staleContainer(t testing.TB) []replica {
	rs := a.container(t, "/c", owner, "former", "X-Container-Read", "guest")
	for _, r := range rs[1:3] {
		r.write(t, "POST", "", 2, owner, "current", "X-Container-Read", "")
	}
	return rs
}

func TestStaleReplicaSavesCurrentSettingsWhenDeleted(t *testing.T) {
	for _, header := range [][]string{strict, nil} {
		a := start(t)
		rs := a.staleContainer(t)
		require.Equal(t, 204, a.do(t, "DELETE", "/c", nil, header...).status)
		for _, r := range rs[:3] {
			r.write(t, "PUT", "/o", 3) // a late row brings the container back
		}
		assert.Equal(t, []string{"current", "current", "current"}, owners(t, rs))
	}
}

func TestBucketStaysIfItsSettingsCannotBeSpread(t *testing.T) {
	a := start(t)
	rs := a.staleContainer(t)
	refuse := func(_ string, req *web.Request) *web.Response {
		if req.Method == quorum.MethodImport {
			return web.NewResponse(507)
		}
		return nil
	}
	a.intercept.Store(&refuse)
	assert.Equal(t, 503, a.do(t, "DELETE", "/c", nil, strict...).status)
	assert.Equal(t, []string{"former", "current", "current"}, owners(t, rs))
	assert.Equal(t, 204, a.do(t, "DELETE", "/c", nil).status)
}

func TestPythonReplicasNeedNoSettingsWhenDeleted(t *testing.T) {
	a := start(t)
	a.staleContainer(t)
	a.emulatePython(true)
	python := *a.intercept.Load()
	refuse := func(server string, req *web.Request) *web.Response {
		if req.Method == quorum.MethodImport || req.Method == quorum.MethodExport {
			return web.NewResponse(405)
		}
		return python(server, req)
	}
	a.intercept.Store(&refuse)
	assert.Equal(t, 204, a.do(t, "DELETE", "/c", nil, strict...).status)
}

// The stale replica responds too late to be sent the settings, but gets the DELETE.
func TestCurrentSavedSettingsWinAgainstStaleOnes(t *testing.T) {
	a := start(t)
	rs := a.staleContainer(t)
	for _, r := range rs[:3] {
		r.write(t, "POST", "", 3, "X-Container-Meta-Later", "on all replicas")
		r.write(t, "DELETE", "", 4)
		r.write(t, "PUT", "/o", 5)
	}
	a.setDown(rs[2])
	for range 10 { // the order of the responses varies
		got := a.do(t, "HEAD", "/c", nil, strict...)
		assert.Equal(t, 204, got.status)
		assert.Equal(t, "current", got.header.Get(owner))
		assert.Empty(t, got.header.Get("X-Container-Read"))
	}
}

func TestReclaimingRestoresNoSavedSetting(t *testing.T) {
	a := start(t)
	r := a.container(t, "/c", owner, "alice", "X-Container-Read", "guest")[0]
	r.write(t, "DELETE", "", 2)
	r.write(t, "PUT", "/o", 3)
	r.write(t, "POST", "", 4, "X-Container-Read", "", "X-Backend-No-Timestamp-Update", "true")
	_, err := r.db().Reclaim(t.Context(), swift.TimestampOf(time.Now()), swift.TimestampOf(time.Now()))
	require.NoError(t, err)
	got := r.send(t, "HEAD", "", "")
	assert.Equal(t, "alice", got.header.Get(owner))
	assert.Empty(t, got.header.Get("X-Container-Read"))
}

func TestRefusedDeleteChangesNothing(t *testing.T) {
	a := start(t)
	for i, c := range []struct {
		name         string
		python       bool
		object, down []int // replicas
		want         int
	}{
		{"one replica has missed the object", false, []int{0, 1}, nil, 409},
		{"one replica has missed the object and another is down", false, []int{0, 1}, []int{0}, 409},
		{"only one replica has the object so far", false, []int{0}, nil, 409},
		{"two are down", false, []int{0, 1}, []int{0, 1}, 503},
		{"Python servers", true, []int{0, 1}, nil, 409},
		{"Python servers that cannot decide", true, []int{0, 1}, []int{0}, 503},
	} {
		for _, header := range [][]string{nil, strict} {
			path := fmt.Sprint("/c", i, len(header))
			rs := a.container(t, path, owner, "alice")
			var down []replica
			for _, at := range c.object {
				rs[at].write(t, "PUT", "/o", 2)
			}
			for _, at := range c.down {
				down = append(down, rs[at])
			}
			a.emulatePython(c.python, down...)
			require.Equal(t, c.want, a.do(t, "DELETE", path, nil, header...).status, c.name)
			require.Equal(t, []string{"alice", "alice", "alice"}, owners(t, rs), c.name)
			a.setDown()
		}
	}
}

// Container servers forget their reservations when they restart, and another creation can then come first.
func TestCreationThatLostItsReservationChangesNothing(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c", owner, "alice")
	f := func(server string, req *web.Request) *web.Response {
		if req.Header.Get(merge.ReserveToCreate) == "" {
			return nil
		}
		resp := web.NewResponse(404) // the response from before the restart
		resp.Header.Set(merge.Reservation, merge.Granted)
		return resp
	}
	a.intercept.Store(&f)
	require.Equal(t, 503, a.create(t, "/c", "bob"))
	a.intercept.Store(nil)
	require.Equal(t, []string{"alice", "alice", "alice"}, owners(t, rs))
	require.Equal(t, 202, a.create(t, "/c", "bob"))
}

// createOn sends the PUT of a creation to the primaries, and returns their statuses.
func createOn(t testing.TB, rs []replica, user string, at int) (statuses []int) {
	for _, r := range rs[:3] {
		statuses = append(statuses, r.send(t, "PUT", "", "", "X-Timestamp", stamp(at), merge.CreateOnly, "true", merge.Release, user, owner, user).status)
	}
	return statuses
}

// Bob's reservation has been lost, and Alice has reserved the container and found it missing.
func TestCreationThatLostItsReservationYieldsToTheHolder(t *testing.T) {
	rs := start(t).replicas(t, "/c")
	for _, r := range rs[:3] {
		require.Equal(t, merge.Granted, r.send(t, "HEAD", "", "", merge.ReserveToCreate, "alice").header.Get(merge.Reservation))
	}
	require.Equal(t, []int{412, 412, 412}, createOn(t, rs, "bob", 1))
	require.Equal(t, []int{201, 201, 201}, createOn(t, rs, "alice", 2))
	require.Equal(t, []string{"alice", "alice", "alice"}, owners(t, rs))
}

// Proxies whose clocks are behind the last deletion choose the same timestamp.
func TestCreationWithTheSameTimestampIsNoRepetition(t *testing.T) {
	rs := start(t).replicas(t, "/c")
	require.Equal(t, []int{201, 201, 201}, createOn(t, rs, "alice", 1))
	for range 2 {
		require.Equal(t, []int{412, 412, 412}, createOn(t, rs, "bob", 1))
	}
	require.Equal(t, []int{202, 202, 202}, createOn(t, rs, "alice", 1))
	require.Equal(t, []string{"alice", "alice", "alice"}, owners(t, rs))
}

func TestOutdatedDeleteChangesNothing(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c", owner, "alice")
	rs[0].write(t, "POST", "", 5)
	require.Equal(t, 409, rs[0].send(t, "DELETE", "", "", "X-Timestamp", stamp(3), merge.Release, "token").status)
	require.Equal(t, 409, a.do(t, "DELETE", "/c", nil, "X-Timestamp", stamp(3)).status)
	require.Equal(t, []string{"alice", "alice", "alice"}, owners(t, rs))
}

// A container server responds with 404 if its account server lacks the account, as after a disk replacement.
func TestDeleteThatAccountServersAnswerWith404(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c", owner, "alice")
	f := func(server string, req *web.Request) *web.Response {
		if strings.HasPrefix(server, "account") && req.Method == "PUT" {
			return web.NewResponse(404)
		}
		return nil
	}
	a.intercept.Store(&f)
	require.Equal(t, 204, a.do(t, "DELETE", "/c", nil, strict...).status)
	require.Equal(t, []string{"404", "404", "404"}, owners(t, rs))
	require.Equal(t, 404, a.do(t, "DELETE", "/c", nil, strict...).status)
}

// The replica that accepts the DELETE of an empty container passes it on, so the client must not get 409.
func TestDeleteThatOneReplicaAcceptsIsNotRefused(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c", owner, "alice")
	rs[0].write(t, "PUT", "/o", 2) // it has missed the deletion
	rs[1].write(t, "DELETE", "/o", 3)
	rs[2].write(t, "DELETE", "/o", 3)
	f := func(server string, req *web.Request) *web.Response {
		if server == rs[1].server && req.Method == "DELETE" {
			return web.NewResponse(409)
		}
		return nil
	}
	a.intercept.Store(&f)
	require.Equal(t, 503, a.do(t, "DELETE", "/c", nil, strict...).status)
}

func TestPostThatOneReplicaAcceptsIsNotRefused(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c")
	for _, r := range rs[1:3] {
		r.write(t, "DELETE", "", 3)
	}
	require.Equal(t, 404, a.do(t, "POST", "/c", nil, strict...).status, "the replica is stale")
	rs[0].write(t, "PUT", "", 5)
	require.Equal(t, 503, a.do(t, "POST", "/c", nil, strict...).status, "the replica has a new container")
}

func TestPostSparesStaleReplicaThatFailsItsHead(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c")
	for _, r := range rs[1:3] {
		r.write(t, "DELETE", "", 3)
	}
	f := func(server string, req *web.Request) *web.Response {
		if server == rs[0].server && req.Method == "HEAD" {
			return web.NewResponse(503)
		}
		return nil
	}
	a.intercept.Store(&f)
	require.Equal(t, 404, a.do(t, "POST", "/c", nil).status)
	require.Equal(t, stamp(1), rs[0].send(t, "HEAD", "", "").header.Get("X-Backend-Put-Timestamp"))
}

func TestCreateAfterDeleteThatAReplicaMissed(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c", owner, "alice", "X-Container-Sysmeta-Policy", "of alice")
	rs[0].write(t, "PUT", "/o", 2)
	for _, r := range rs[1:3] {
		r.write(t, "DELETE", "/o", 3)
	}
	require.Equal(t, 204, a.do(t, "DELETE", "/c", nil, strict...).status)
	require.Equal(t, []string{"alice", "404", "404"}, owners(t, rs))

	// A newer put timestamp on the stale replica would resurrect the container everywhere,
	// without its owner.
	for _, header := range [][]string{nil, strict} {
		require.Equal(t, 404, a.do(t, "POST", "/c", nil, header...).status)
		require.Equal(t, stamp(1), rs[0].send(t, "HEAD", "", "").header.Get("X-Backend-Put-Timestamp"))
	}
	require.Equal(t, 201, a.create(t, "/c", "bob"))
	require.Equal(t, []string{"bob", "bob", "bob"}, owners(t, rs))
	require.Empty(t, rs[0].send(t, "HEAD", "", "").header.Get("X-Container-Sysmeta-Policy"))
}

func TestOneOfConcurrentCreationsWins(t *testing.T) {
	a := start(t)
	require.Equal(t, 204, a.do(t, "POST", "", nil).status)
	for round := range 10 {
		path, users := fmt.Sprint("/c", round), []string{"A", "B", "C"}
		statuses := make([]int, len(users))
		var wg sync.WaitGroup
		for i, user := range users {
			wg.Go(func() { statuses[i] = a.create(t, path, user) })
		}
		wg.Wait()
		require.ElementsMatch(t, []int{201, 202, 202}, statuses)
		h := a.do(t, "HEAD", path, nil).header
		for i, user := range users {
			require.Equal(t, statuses[i] == 201, h.Get(owner) == user)
			require.Equal(t, statuses[i] == 201, h.Get("X-Container-Meta-Of-"+user) != "")
		}
	}
}

func TestDeleteOrConcurrentPutFails(t *testing.T) {
	a := start(t)
	for round := range 20 {
		path := fmt.Sprint("/c", round)
		a.container(t, path, owner, "alice")
		require.Equal(t, 204, a.do(t, "HEAD", path, nil).status)
		var put int
		var wg sync.WaitGroup
		wg.Go(func() { put = a.do(t, "PUT", path+"/o", strings.NewReader("x"), strict...).status })
		deleted := a.do(t, "DELETE", path, nil, strict...).status
		wg.Wait()
		head := a.do(t, "HEAD", path, nil)
		require.Contains(t, []string{"201 409 204 alice", "404 204 404 "}, fmt.Sprint(put, deleted, head.status, " ", head.header.Get(owner)))
	}
}

// The rows wait for the deletion for longer than the object servers wait for the rows.
func TestPutDuringASlowDeleteFails(t *testing.T) {
	a := start(t)
	a.container(t, "/c", owner, "alice")
	require.Equal(t, 204, a.do(t, "HEAD", "/c", nil).status)
	var once sync.Once
	var stored atomic.Bool
	put, proceed := make(chan int, 1), make(chan struct{})
	release := sync.OnceFunc(func() { close(proceed) })
	slow := func(server string, req *web.Request) *web.Response {
		switch {
		case strings.HasPrefix(server, "object") && req.Method == "PUT":
			stored.Store(true)
		case strings.HasPrefix(server, "container") && req.Method == "HEAD" && stored.Load(): // the proxy checks the container
			release()
		case req.Header.Get(merge.Release) != "" && req.Method == "DELETE":
			once.Do(func() {
				go func() {
					defer release()
					put <- a.do(t, "PUT", "/c/o", strings.NewReader("x"), strict...).status
				}()
			})
			<-proceed
		}
		return nil
	}
	a.intercept.Store(&slow)
	require.Equal(t, 204, a.do(t, "DELETE", "/c", nil, strict...).status)
	require.Equal(t, 404, <-put)
}

func TestPutThatOutlastsItsContainerFails(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c", owner, "alice")
	body, client := io.Pipe()
	status := make(chan int)
	go func() { status <- a.do(t, "PUT", "/c/o", body, strict...).status }()
	_, err := client.Write(make([]byte, 16<<20)) // more than the buffers hold: the PUT has begun
	require.NoError(t, err)
	require.Equal(t, 204, a.do(t, "DELETE", "/c", nil, strict...).status)
	require.NoError(t, client.Close())
	require.Equal(t, 404, <-status)
	require.Equal(t, []string{"404", "404", "404"}, owners(t, rs))
	require.Equal(t, 201, a.create(t, "/c", "bob"))
	require.Equal(t, 404, a.do(t, "GET", "/c/o", nil, majority...).status)
}

func TestPutWhoseRowWasRefusedFails(t *testing.T) {
	for refusing, want := range map[int]int{1: 201, 3: 503} {
		a := start(t)
		rs := a.container(t, "/c")
		f := func(server string, req *web.Request) *web.Response {
			if req.Method != "PUT" || req.Header.Get(merge.RequireContainer) == "" || req.Header.Get("X-Size") == "" ||
				!slices.ContainsFunc(rs[:refusing], func(r replica) bool { return r.server == server }) {
				return nil
			}
			resp := web.NewResponse(404)
			resp.Header.Set(merge.ContainerDeleted, "true")
			return resp
		}
		a.intercept.Store(&f)
		require.Equal(t, want, a.do(t, "PUT", "/c/o", strings.NewReader("x"), strict...).status, "%d replicas have refused", refusing)
	}
}

// The container servers refuse the rows only after the object servers have stopped waiting for them.
func TestPutWithPendingRowInRecreatedContainerFails(t *testing.T) {
	for _, c := range []struct {
		name     string
		overlaps bool // otherwise the container is recreated before the PUT
		late     int  // replicas
		want     int
	}{
		{"no replica has the row", true, 3, 503},
		{"two replicas have the row", true, 1, 201},
		{"the container was recreated earlier", false, 3, 201},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := start(t)
			rs := a.container(t, "/c")
			recreate := sync.OnceFunc(func() {
				assert.Equal(t, 204, a.do(t, "DELETE", "/c", nil, strict...).status)
				assert.Equal(t, 201, a.create(t, "/c", "alice"))
			})
			if !c.overlaps {
				recreate()
			}
			responded := make(chan struct{})
			defer close(responded)
			f := func(server string, req *web.Request) *web.Response {
				if req.Method != "PUT" || req.Header.Get(merge.RequireContainer) == "" {
					return nil
				}
				if recreate(); !slices.ContainsFunc(rs[:c.late], func(r replica) bool { return r.server == server }) {
					return nil
				}
				<-responded
				return web.NewResponse(404)
			}
			a.intercept.Store(&f)
			require.Equal(t, c.want, a.do(t, "PUT", "/c/o", strings.NewReader("x"), strict...).status)
		})
	}
}

func TestStrictPostNeedsMostPrimaries(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c")
	rs[3].write(t, "PUT", "", 1)
	f := func(server string, req *web.Request) *web.Response {
		if (server == rs[0].server || server == rs[1].server) && req.Method == "POST" {
			return web.NewResponse(503)
		}
		return nil
	}
	a.intercept.Store(&f)
	require.Equal(t, 204, a.do(t, "POST", "/c", nil).status)
	require.Equal(t, 503, a.do(t, "POST", "/c", nil, strict...).status)
}

// A concurrent creation can be dated after the POST that finds it.
func TestStrictPostFollowsTheCreation(t *testing.T) {
	a := start(t)
	ahead := swift.TimestampOf(time.Now().Add(time.Minute)).Internal()
	require.Equal(t, 201, a.do(t, "PUT", "/c", nil, "X-Timestamp", ahead, "X-Container-Meta-K", "created").status)
	require.Equal(t, 204, a.do(t, "POST", "/c", nil, strictHeader, "true", "X-Container-Meta-K", "posted").status)
	assert.Equal(t, "posted", a.do(t, "HEAD", "/c", nil, strict...).header.Get("X-Container-Meta-K"))
}

func TestSupersededPutThatOutlastsItsContainerFails(t *testing.T) {
	a := start(t)
	a.container(t, "/c", owner, "alice")
	for _, c := range []struct {
		deleted []string
		want    int
	}{{[]string{"/c/o"}, 202}, {[]string{"/c/o", "/c"}, 404}} {
		body, client := io.Pipe()
		data := make([]byte, 16<<20) // more than the buffers hold: the PUT has begun
		done := make(chan struct{})
		go func() {
			defer close(done)
			resp := a.do(t, "PUT", "/c/o", body, strict...)
			assert.Equal(t, c.want, resp.status)
			if c.want == 202 {
				assert.Contains(t, resp.header.Get("Etag"), fmt.Sprintf("%x", md5.Sum(data)))
			}
		}()
		_, err := client.Write(data)
		require.NoError(t, err)
		for _, path := range c.deleted {
			require.Contains(t, []int{204, 404}, a.do(t, "DELETE", path, nil, strict...).status)
		}
		require.NoError(t, client.Close())
		<-done
	}
}

func TestLateRowRestoresSettings(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c", owner, "alice")
	require.Equal(t, 204, a.do(t, "DELETE", "/c", nil).status)
	require.Equal(t, 404, a.do(t, "DELETE", "/c", nil).status)
	rs[0].write(t, "PUT", "/o", 2) // from async_pending
	rs[1].write(t, "PUT", "/o", 2)
	require.Equal(t, []string{"alice", "alice", "404"}, owners(t, rs))
	a.setDown(rs[0])
	require.Equal(t, "alice", a.do(t, "HEAD", "/c", nil).header.Get(owner))
	a.setDown()
	require.Equal(t, 204, a.do(t, "POST", "/c", nil).status)
	require.Equal(t, []string{"alice", "alice", "404"}, owners(t, rs))

	// A new container with the same name inherits nothing.
	require.Equal(t, 201, rs[2].send(t, "PUT", "", "", "X-Timestamp", stamp(7200)).status)
	require.Equal(t, "", owners(t, rs)[2])
}

// A replica that has missed the deletion would pass the setting on to a container that is being created.
func TestRefusedSettingIsNotStored(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c")[:3]
	for _, r := range rs[:2] {
		r.write(t, "DELETE", "", 3)
	}
	a.before("container", "POST", func() { t.Error("a replica gets the POST") })
	require.Equal(t, 404, a.do(t, "POST", "/c", nil, append(slices.Clone(strict), "X-Container-Meta-A", "1")...).status)
}

// The container is deleted during a POST, before any row of the object has arrived.
func TestPostDoesNotReviveDeletedContainer(t *testing.T) {
	for _, atomically := range []bool{false, true} {
		a := start(t)
		rs := a.container(t, "/c")[:3]
		for _, r := range a.replicas(t, "/c/o")[:3] {
			r.write(t, "PUT", "", 2, "Content-Type", "a/b")
		}
		a.before("object", "POST", func() {
			for _, r := range rs {
				r.write(t, "DELETE", "", 3)
			}
		})
		h, header := http.Header{}, slices.Clone(strict)
		if atomically {
			metaupdate.Keep(h, "X-Object-Meta-")
		}
		for name := range h {
			header = append(header, name, h.Get(name))
		}
		require.Equal(t, 202, a.do(t, "POST", "/c/o", nil, header...).status)
		assert.Equal(t, []string{"404", "404", "404"}, owners(t, rs), "atomically: %t", atomically)
	}
}
