package proxy_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/info"
	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/web"
)

// assign replaces a ring by one that assigns all partitions to the primaries.
func (a *aio) assign(t testing.TB, name string, version int64, primaries ...uint16) {
	old, err := a.rings.Ring(name)
	require.NoError(t, err)
	var rows [][]uint16
	for _, id := range primaries {
		rows = append(rows, slices.Repeat([]uint16{id}, old.Partitions()))
	}
	a.rings.set(name, ring.New(old.Devices(), uint(old.PartPower()), rows).WithInfo(ring.Info{Version: version}))
}

func (a *aio) putIfAbsent(t testing.TB, path, body string) int {
	return a.do(t, "PUT", path, strings.NewReader(body), swift.BackendIfNoneMatch, "*").status
}

func TestMovingAllReplicasHidesNothing(t *testing.T) {
	for name, path := range map[string]string{"object": "/c/o", "container": "/c"} {
		a := scheme{3, 2, 1, "strong"}.start(t)
		a.assign(t, name, 7, 0, 1, 2)
		require.Equal(t, 201, a.do(t, "PUT", "/c", nil).status)
		require.Equal(t, 201, a.putIfAbsent(t, "/c/o", "first"))

		a.assign(t, name, 10, 3, 4, 5)
		require.Equal(t, 503, a.do(t, "GET", path, nil).status, name)
		require.Equal(t, 503, a.do(t, "PUT", path, nil).status, name)
		require.NotEqual(t, 201, a.putIfAbsent(t, "/c/o", "second"), name)
		a.failServers(name+"0", name+"1", name+"2")
		require.Equal(t, 503, a.do(t, "GET", path, nil).status, "%s: the former primaries are down", name)
		a.failServers()

		a.assign(t, name, 11, 0, 1, 2)
		require.Equal(t, "first", a.do(t, "GET", "/c/o", nil).body, "%s: the change is undone", name)
	}
}

// The partition is empty when it moves, so it gets new voters at once. The old ring lacks their devices.
func TestOldRingCannotUseFormerPrimaries(t *testing.T) {
	for name, path := range map[string]string{"object": "/c/o", "container": "/c"} {
		a := scheme{3, 2, 1, "strong"}.start(t)
		a.assign(t, name, 7, 0, 1, 2)
		full, _ := a.rings.Ring(name)
		rows := [][]uint16{{0, 0, 0, 0}, {1, 1, 1, 1}, {2, 2, 2, 2}}
		if name == "object" {
			require.Equal(t, 201, a.do(t, "PUT", "/c", nil).status)
		}
		require.Equal(t, 404, a.do(t, "GET", path, nil).status, name)

		a.assign(t, name, 10, 3, 4, 5)
		require.Equal(t, 201, a.do(t, "PUT", path, nil).status, name)

		a.rings.set(name, ring.New(full.Devices()[:3], 2, rows).WithInfo(full.Info()))
		require.Equal(t, 503, a.do(t, "GET", path, nil).status, name)
		require.Equal(t, 503, a.putIfAbsent(t, "/c/o", "second"), name)
	}
}

// A server of an earlier release takes a survey for a query.
func TestSurveyOfEarlierRelease(t *testing.T) {
	a := scheme{3, 2, 1, "strong"}.start(t)
	earlier := func(_ string, req *web.Request) *web.Response {
		if req.Method == caspaxos.MethodVote {
			var vote caspaxos.Request
			_ = json.NewDecoder(req.Body).Decode(&vote)
			vote.Survey, vote.Ring = false, 0
			text, _ := json.Marshal(vote)
			req.Body, req.ContentLength = strings.NewReader(string(text)), int64(len(text))
		}
		return nil
	}
	a.intercept.Store(&earlier)
	a.assign(t, "object", 7, 0, 1, 2)
	require.Equal(t, 201, a.do(t, "PUT", "/c", nil).status)
	require.Equal(t, 201, a.putIfAbsent(t, "/c/o", "first"))
	a.assign(t, "object", 10, 3, 4, 5)
	require.Equal(t, 503, a.do(t, "GET", "/c/o", nil).status)
}

func TestAdjacentRingsBothWork(t *testing.T) {
	for _, c := range []struct {
		consistency, policy, ring string
		old, next                 []uint16
	}{
		{"strong", "Policy-0", "object", []uint16{0, 1, 2}, []uint16{0, 1, 4}},
		{"strong", "Policy-0", "container", []uint16{0, 1, 2}, []uint16{0, 1, 4}},
		{"strong", "coded", "object-1", []uint16{0, 1, 2, 3}, []uint16{0, 1, 2, 4}},
		{"eventual", "Policy-0", "object", []uint16{0, 1, 2}, []uint16{0, 1, 4}},
	} {
		a := scheme{2, 2, 1, c.consistency}.start(t)
		a.assign(t, c.ring, 1, c.old...)
		require.Equal(t, 201, a.do(t, "PUT", "/c", nil, "X-Storage-Policy", c.policy).status)
		require.Equal(t, 201, a.putIfAbsent(t, "/c/o", "0"))
		for i := range 4 {
			a.assign(t, c.ring, int64(2-i%2), [][]uint16{c.next, c.old}[i%2]...)
			before, after := fmt.Sprint(i), fmt.Sprint(i+1)
			require.Equal(t, 201, a.do(t, "PUT", "/c/o", strings.NewReader(after), swift.BackendIfMatch, md5Of(before)).status, "%v, write %d", c, i)
			require.Equal(t, 412, a.putIfAbsent(t, "/c/o", "again"), "%v, write %d", c, i)
			require.Equal(t, after, a.do(t, "GET", "/c/o", nil, "X-Newest", "true").body, "%v, write %d", c, i)
		}
	}
}

// promiseRival makes the last of the primaries 0, 1 and 2 promise another proxy's ballot for /c/o.
func (a *aio) promiseRival(t testing.TB) {
	text, _ := json.Marshal(caspaxos.Request{
		Op: caspaxos.OpPromise, Device: 2, Power: 2, Ballot: swift.TimestampOf(time.Now().Add(time.Minute)), By: "rival", Acceptors: []int{0, 1, 2},
	})
	a.replicas(t, "/c/o")[2].send(t, "VOTE", "", string(text))
}

// A frozen disk responds to queries, but makes no promise and takes no write. A rival's write reaches one of the others
// between the query and the promise of a write, which therefore gives up.
func TestLostRaceBesideAFrozenDiskLeavesObjectReadable(t *testing.T) {
	a := scheme{2, 1, 1, "strong"}.start(t)
	a.assign(t, "object", 1, 0, 1, 2)
	require.Equal(t, 201, a.do(t, "PUT", "/c", nil).status)
	require.Equal(t, 201, a.putIfAbsent(t, "/c/o", "old"))
	rival, at := a.replicas(t, "/c/o")[1], swift.TimestampOf(time.Now().Add(time.Millisecond))
	time.Sleep(2 * time.Millisecond)
	var raced atomic.Bool
	f := func(server string, req *web.Request) *web.Response {
		promises := false
		if req.Method == caspaxos.MethodVote {
			text, _ := io.ReadAll(req.Body)
			req.Body, promises = bytes.NewReader(text), bytes.Contains(text, []byte(`"promise"`))
		}
		if server == "object2" && (promises || req.Method == "IMPORT") {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		if server == rival.server && promises && !raced.Swap(true) {
			rival.send(t, "PUT", "", "rival", "X-Timestamp", at.Internal(), "Content-Type", "text/plain")
		}
		return nil
	}
	a.intercept.Store(&f)
	require.Equal(t, 409, a.do(t, "PUT", "/c/o", strings.NewReader("loser"), swift.BackendIfMatch, md5Of("old")).status)
	got := a.do(t, "GET", "/c/o", nil)
	require.Equal(t, 200, got.status)
	require.Contains(t, []string{"old", "rival"}, got.body)
	a.failServers("object2")
	require.Equal(t, "rival", a.do(t, "GET", "/c/o", nil).body)
}

func TestFinishedRaceNeedsOnlyAQuorum(t *testing.T) {
	for _, settler := range []string{"write", "read"} {
		a := scheme{2, 1, 1, "strong"}.start(t)
		a.assign(t, "object", 1, 0, 1, 2)
		require.Equal(t, 201, a.do(t, "PUT", "/c", nil).status)
		race := sync.OnceFunc(func() { a.promiseRival(t) })
		var accepting sync.Map
		f := func(server string, req *web.Request) *web.Response {
			if req.Method == caspaxos.MethodAccept {
				req.Body = &heldBody{req.Body, caspaxos.HeaderBy, func() { race(); accepting.Store(server, true) }}
			}
			if _, late := accepting.Load(server); late && req.Method == caspaxos.MethodVote && settler == "read" {
				return web.NewResponse(http.StatusServiceUnavailable)
			}
			return nil
		}
		a.intercept.Store(&f)
		require.Equal(t, 201, a.putIfAbsent(t, "/c/o", "winner"))
		if a.failServers(); settler == "read" {
			require.Equal(t, 200, a.do(t, "HEAD", "/c/o", nil, info.MajorityHeader, "true").status)
		}
		for _, down := range []string{"object0", "object1", "object2"} {
			a.failServers(down)
			require.Equal(t, "winner", a.do(t, "GET", "/c/o", nil).body, "settled by the %s, %s is down", settler, down)
			require.Equal(t, 412, a.putIfAbsent(t, "/c/o", "late"), "settled by the %s, %s is down", settler, down)
		}
	}
}
