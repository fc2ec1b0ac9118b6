package proxy_test

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/container"
	"apus/impl/db/broker"
	"apus/impl/db/merge"
	"apus/impl/db/store"
	"apus/impl/swift"
	"apus/impl/web"
)

// rangeOf returns a shard range for a container below the test account.
func rangeOf(path, lower, upper string, state int) broker.ShardRange {
	r := broker.ShardRange{
		Name: "AUTH_test" + path, Lower: lower, Upper: upper, State: state, Timestamp: stamp(3), MetaTimestamp: stamp(3), StateTimestamp: stamp(3), Epoch: new(stamp(3)),
	}
	if state >= broker.ShardSharded && path != "/root" {
		r.Deleted, r.Timestamp = 1, stamp(3500)
	}
	return r
}

// replicaSet is some replicas of one container.
type replicaSet []replica

func (r replica) db() *store.Container {
	parts := strings.SplitN(r.path, "/", 5)
	return r.a.servers[r.server].(*container.Server).Pool.Container(parts[1], parts[2], parts[3], parts[4])
}

func (s replicaSet) learn(t testing.TB, ranges ...broker.ShardRange) replicaSet {
	for _, r := range s {
		require.NoError(t, r.db().MergeShardRanges(t.Context(), ranges))
	}
	return s
}

// write updates the rows of the space-separated names.
func (s replicaSet) write(t testing.TB, method string, at int, names string) replicaSet {
	for _, r := range s {
		for name := range strings.FieldsSeq(names) {
			r.write(t, method, "/"+name, at)
		}
	}
	return s
}

func (s replicaSet) begin(t testing.TB) replicaSet {
	for _, r := range s {
		require.NoError(t, r.db().BeginSharding(t.Context()))
	}
	return s
}

// finish removes the retiring files.
func (s replicaSet) finish(t testing.TB) replicaSet {
	for _, r := range s {
		file, err := r.db().RetiringFile()
		require.NoError(t, err)
		var info *broker.ReplicationInfo
		require.NoError(t, r.db().ViewFile(t.Context(), file, func(x *broker.ContainerTx) (err error) { info, err = x.Tx().ReplicationInfo(); return err }))
		require.NoError(t, r.db().FinishSharding(t.Context(), info.ID, info.MaxRow))
	}
	return s
}

func listedNames(t *testing.T, r reply) string {
	require.Equal(t, 200, r.status)
	var entries []struct{ Name, Subdir string }
	require.NoError(t, json.Unmarshal([]byte(r.body), &entries), r.body)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name+e.Subdir)
	}
	return strings.Join(names, " ")
}

// beforePage calls fn once, before the first request for a page of a container is served.
func (a *aio) beforePage(path string, fn func()) {
	var once sync.Once
	f := func(_ string, req *web.Request) *web.Response {
		if req.Header.Get(merge.PageHeader) != "" && strings.HasSuffix(req.Path, path) {
			once.Do(fn)
		}
		return nil
	}
	a.intercept.Store(&f)
}

// stages is a root and two other containers, which each case brings into a state that lists "a b y z".
type stages struct {
	*aio
	root, left, right replicaSet
}

func shardingStages() map[string]func(*testing.T, stages) {
	sharding, sharded := rangeOf("/root", "", "", broker.ShardSharding), rangeOf("/root", "", "", broker.ShardSharded)
	left := func(state int) broker.ShardRange { return rangeOf("/left", "", "m", state) }
	right := func(state int) broker.ShardRange { return rangeOf("/right", "m", "", state) }
	whole := func(path string, state int) broker.ShardRange { return rangeOf(path, "", "", state) }
	return map[string]func(*testing.T, stages){
		"one replica of each shard lacks the rows": func(t *testing.T, s stages) {
			s.root.learn(t, sharded, left(broker.ShardActive), right(broker.ShardActive)).begin(t).finish(t)
			s.left[1:].write(t, "PUT", 2, "a b")
			s.right[:2].write(t, "PUT", 2, "y z")
		},
		"updates in a shard that is not cleaved, and in the fresh file": func(t *testing.T, s stages) {
			s.root.write(t, "PUT", 2, "a c d").learn(t, sharding, left(broker.ShardCreated)).begin(t).write(t, "PUT", 4, "y z").write(t, "DELETE", 4, "d")
			s.left.write(t, "PUT", 4, "b").write(t, "DELETE", 4, "c")
		},
		"a new primary has only the fresh file": func(t *testing.T, s stages) {
			s.root.write(t, "PUT", 2, "a b y z").learn(t, sharding, left(broker.ShardFound)).begin(t)[:1].finish(t)
		},
		"one replica of the root knows of no shards": func(t *testing.T, s stages) {
			s.root.write(t, "PUT", 2, "a c y")[1:].learn(t, sharding, left(broker.ShardCreated), right(broker.ShardCreated))
			s.left.write(t, "PUT", 4, "b").write(t, "DELETE", 4, "c")
			s.right.write(t, "PUT", 4, "z")
		},
		"the root names a shard that has been split": func(t *testing.T, s stages) {
			s.root.learn(t, sharded, whole("/left", broker.ShardActive)).begin(t).finish(t)
			s.left.write(t, "PUT", 2, "a b").learn(t, whole("/left", broker.ShardSharding), right(broker.ShardCleaved))
			s.right.write(t, "PUT", 2, "y z")
		},
		"stale namespaces send updates to a shrunk donor": func(t *testing.T, s stages) {
			s.root.learn(t, sharded, left(broker.ShardShrunk), whole("/right", broker.ShardActive)).begin(t).finish(t)
			s.right.write(t, "PUT", 2, "a c y z")
			s.left.learn(t, left(broker.ShardShrunk), whole("/right", broker.ShardActive)).begin(t).finish(t).write(t, "PUT", 4, "b").write(t, "DELETE", 4, "c")
		},
		"the root has collapsed": func(t *testing.T, s stages) {
			s.root.learn(t, whole("/root", broker.ShardActive), whole("/left", broker.ShardShrunk))[1:].write(t, "PUT", 2, "a b y")
			s.left.write(t, "PUT", 4, "z")
		},
		"the last donor shrinks into the root during the listing": func(t *testing.T, s stages) {
			s.root.learn(t, whole("/root", broker.ShardActive), whole("/left", broker.ShardShrinking))
			s.left.write(t, "PUT", 2, "a b y z").learn(t, whole("/root", broker.ShardActive), whole("/left", broker.ShardShrinking)).begin(t)
			s.beforePage("/left", func() {
				s.root[1:].write(t, "PUT", 2, "a b y z")
				s.left.finish(t)
			})
		},
		"the root finishes sharding during the listing": func(t *testing.T, s stages) {
			s.root.write(t, "PUT", 2, "a b y z").learn(t, sharding, left(broker.ShardCleaved)).begin(t)
			s.left.write(t, "PUT", 2, "a b")
			s.beforePage("/left", func() {
				s.right[1:].write(t, "PUT", 2, "y z")
				s.root.learn(t, sharded, right(broker.ShardActive)).finish(t)
			})
		},
	}
}

func startStages(t testing.TB, proxyOptions ...string) stages {
	a := start(t, proxyOptions...)
	return stages{a, a.container(t, "/root")[:3], a.container(t, "/left")[:3], a.container(t, "/right")[:3]}
}

func TestListingAtEachStageOfSharding(t *testing.T) {
	for name, prepare := range shardingStages() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startStages(t)
			prepare(t, s)
			got := s.do(t, "GET", "/root", nil)
			require.Equal(t, "a b y z", listedNames(t, got))
			require.Equal(t, "4", got.header.Get("X-Container-Object-Count"))
			require.Empty(t, got.header.Get("X-Backend-Record-Type"))
			for _, down := range s.replicas(t, "/root") {
				s.setDown(down)
				require.Equal(t, "a b y z", listedNames(t, s.do(t, "GET", "/root", nil, majority...)), down.server)
				require.Equal(t, "y b", listedNames(t, s.do(t, "GET", "/root?reverse=on&marker=z&limit=2", nil)), down.server)
				require.Equal(t, 409, s.do(t, "DELETE", "/root", nil).status, down.server)
			}
		})
	}
}

// The row is on a primary that is down, and on a former primary. The new primary has only the fresh file.
func TestListingAfterRingChangeDuringSharding(t *testing.T) {
	for state, want := range map[int]string{broker.ShardCreated: "a", broker.ShardCleaved: ""} {
		s, all := startStages(t), []broker.ShardRange{rangeOf("/root", "", "", broker.ShardSharding), rangeOf("/left", "", "", state)}
		former := replicaSet(s.replicas(t, "/root")[3:])
		former[0].write(t, "PUT", "", 1)
		replicaSet{s.root[2], former[0]}.write(t, "PUT", 2, "a")
		former.learn(t, all...).begin(t)
		s.root.learn(t, all...).begin(t)[:1].finish(t)
		s.setDown(s.root[2])
		require.Equal(t, want, listedNames(t, s.do(t, "GET", "/root", nil)), "handoffs are read only until the range is cleaved")
		require.Equal(t, want, listedNames(t, s.do(t, "GET", "/root", nil, majority...)))
		f := func(server string, req *web.Request) *web.Response {
			if strings.HasSuffix(req.Path, "/root") && (server == s.root[2].server || server == former[0].server) {
				return web.NewResponse(http.StatusServiceUnavailable)
			}
			return nil
		}
		s.intercept.Store(&f)
		require.Empty(t, listedNames(t, s.do(t, "GET", "/root", nil, majority...)), "the listing does not depend on the handoff")
	}
}

func TestShardedListingWithoutMajority(t *testing.T) {
	s := startStages(t)
	s.root.learn(t, rangeOf("/root", "", "", broker.ShardSharded), rangeOf("/left", "", "m", broker.ShardActive), rangeOf("/gone", "m", "", broker.ShardActive))
	s.left.write(t, "PUT", 2, "a")
	require.Equal(t, 503, s.do(t, "GET", "/root", nil).status, "a missing shard is not an empty one")
	f := func(server string, req *web.Request) *web.Response {
		if strings.HasSuffix(req.Path, "/left") && server != s.left[0].server {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		return nil
	}
	s.intercept.Store(&f)
	require.Equal(t, "a", listedNames(t, s.do(t, "GET", "/root?end_marker=m", nil)))
	require.Equal(t, 503, s.do(t, "GET", "/root?end_marker=m", nil, majority...).status)
	require.Equal(t, 503, s.do(t, "DELETE", "/root", nil).status)
}

// One replica of the root has the deletion, one has missed it and the shards' last report, and one is down.
func TestDeletedRootWithStaleCounts(t *testing.T) {
	for names, want := range map[string]int{"": 404, "a": 204} {
		s, shard := startStages(t), rangeOf("/left", "", "", broker.ShardActive)
		s.root.learn(t, rangeOf("/root", "", "", broker.ShardSharded), shard).begin(t).finish(t)
		s.left.write(t, "PUT", 2, names)
		shard.ObjectCount, shard.MetaTimestamp = 1, stamp(4)
		s.root[:1].learn(t, shard)
		s.root[1].write(t, "DELETE", "", 5)
		s.setDown(s.root[2])
		require.Equal(t, want, s.do(t, "HEAD", "/root", nil).status, "with objects %q", names)
	}
}

// The only live replica of a deleted root has missed the sharding, and so the tombstones of its rows.
func TestDeletedRootWithUnshardedReplica(t *testing.T) {
	s := startStages(t)
	s.root.write(t, "PUT", 2, "a")[1:].learn(t, rangeOf("/root", "", "", broker.ShardSharded), rangeOf("/left", "", "", broker.ShardActive)).begin(t).finish(t)
	s.left.write(t, "DELETE", 4, "a")
	s.root[1].write(t, "DELETE", "", 5)
	s.setDown(s.root[2])
	require.Equal(t, 404, s.do(t, "HEAD", "/root", nil).status)
}

// The row of the upload goes to a shard, which knows nothing of the deletion.
func TestPutThatOutlastsItsShardedContainerFails(t *testing.T) {
	s := startStages(t)
	s.root.learn(t, rangeOf("/root", "", "", broker.ShardSharded), rangeOf("/left", "", "", broker.ShardActive)).begin(t).finish(t)
	require.Equal(t, 204, s.do(t, "POST", "/root", nil).status) // clears the proxy's cache
	require.Equal(t, 201, s.do(t, "PUT", "/root/first", nil, strictHeader, "true").status)
	require.Equal(t, 204, s.do(t, "DELETE", "/root/first", nil).status)
	deleteRoot := sync.OnceFunc(func() { assert.Equal(t, 204, s.do(t, "DELETE", "/root", nil, strictHeader, "true").status) })
	f := func(server string, _ *web.Request) *web.Response {
		if strings.HasPrefix(server, "object") {
			deleteRoot()
		}
		return nil
	}
	s.intercept.Store(&f)
	require.Equal(t, 404, s.do(t, "PUT", "/root/late", nil, strictHeader, "true").status)
	require.Empty(t, listedNames(t, s.do(t, "GET", "/left", nil, majority...)))
}

// A DELETE of the container does not see the newer object before its row arrives.
func TestSupersededPutSendsOwnRow(t *testing.T) {
	for _, sharded := range []bool{false, true} {
		t.Run(fmt.Sprint("sharded=", sharded), func(t *testing.T) {
			t.Parallel()
			s := startStages(t)
			rows := s.root
			if sharded {
				s.root.learn(t, rangeOf("/root", "", "", broker.ShardSharded), rangeOf("/left", "", "", broker.ShardActive)).begin(t).finish(t)
				rows = s.left
			}
			const later = 7200
			for _, r := range s.replicas(t, "/root/o")[:3] {
				r.write(t, "PUT", "", later, "Content-Type", "a/b")
			}
			require.Equal(t, 202, s.do(t, "PUT", "/root/o", nil).status)
			require.Empty(t, listedNames(t, s.do(t, "GET", "/root", nil, majority...)), "the Swift API sends no row")

			for _, r := range rows { // a POST to an older object, whose deletion is not listed yet
				r.write(t, "PUT", "/o", -60, "X-Meta-Timestamp", stamp(later+1))
			}
			s.setDown(rows[:2]...)
			require.Equal(t, 503, s.do(t, "PUT", "/root/o", nil, strict...).status)
			s.setDown(rows[2])
			header := append([]string{"X-Object-Sysmeta-Container-Update-Override-Etag", "listed"}, strict...)
			require.Equal(t, 202, s.do(t, "PUT", "/root/o", strings.NewReader("body"), header...).status)
			s.setDown()
			rows.write(t, "DELETE", 2, "o")
			listing := string(s.do(t, "GET", "/root?format=json", nil, majority...).body)
			require.Regexp(t, `"hash": ?"listed"`, listing)
			require.Regexp(t, `"bytes": ?4`, listing)
			require.Equal(t, 409, s.do(t, "DELETE", "/root", nil, strict...).status)
		})
	}
}

// The container is deleted and created again, and a PUT that has lost to that deletion is undone.
func TestSupersededPutInRecreatedContainerFails(t *testing.T) {
	a := start(t)
	a.container(t, "/c")
	body, client := io.Pipe()
	status := make(chan int)
	go func() { status <- a.do(t, "PUT", "/c/o", body, strict...).status }()
	_, err := client.Write(make([]byte, 16<<20)) // more than the buffers hold: the PUT has begun
	require.NoError(t, err)
	require.Equal(t, 404, a.do(t, "DELETE", "/c/o", nil, strict...).status)
	require.Equal(t, 204, a.do(t, "DELETE", "/c", nil, strict...).status)
	require.Equal(t, 201, a.do(t, "PUT", "/c", nil, strict...).status)
	require.NoError(t, client.Close())
	require.Equal(t, 503, <-status)
}

// Only a majority that has the deletion undoes an upload. A primary without the database proves nothing.
func TestStrictPutWithoutReplicasOfRoot(t *testing.T) {
	for _, tc := range []struct {
		statuses []int // of the root's primaries; 0 is a live replica
		want     int
	}{{[]int{404, 404, 503}, 201}, {[]int{0, 404, 503}, 201}, {[]int{0, 503, 503}, 503}} {
		s := startStages(t)
		s.root.learn(t, rangeOf("/root", "", "", broker.ShardSharded), rangeOf("/left", "", "", broker.ShardActive)).begin(t).finish(t)
		require.Equal(t, 201, s.do(t, "PUT", "/root/o", nil).status)
		f := func(server string, req *web.Request) *web.Response {
			i := slices.IndexFunc(s.root, func(r replica) bool { return r.server == server })
			if i < 0 || tc.statuses[i] == 0 || !strings.HasSuffix(req.Path, "/root") {
				return nil
			}
			return web.NewResponse(tc.statuses[i])
		}
		s.intercept.Store(&f)
		require.Equal(t, tc.want, s.do(t, "PUT", "/root/o", nil, strictHeader, "true").status, tc.statuses)
		require.Equal(t, 200, s.do(t, "GET", "/root/o", nil, "X-Newest", "true").status, tc.statuses)
	}
}

// While a donor shrinks into the root, its node has a new replica of the root with only the donor's rows.
func TestNewestListingBesideDonorsCopyOfRoot(t *testing.T) {
	s := startStages(t)
	s.root.learn(t, rangeOf("/root", "", "", broker.ShardActive), rangeOf("/left", "", "m", broker.ShardShrunk)).write(t, "PUT", 2, "a z")
	handoff, at := s.replicas(t, "/root")[3:], swift.TimestampOf(time.Now())
	require.NoError(t, handoff[0].db().CreateAt(t.Context(), stamp(3), broker.ContainerInit{PutTimestamp: at, Limits: swift.DefaultLimits()}))
	replicaSet(handoff).write(t, "PUT", 2, "a")
	require.NotEmpty(t, handoff[0].send(t, "GET", "", "").header.Get(merge.KnowsShardsHeader), "a proxy without a cache has no other sign of shards")
	require.Equal(t, "a z", listedNames(t, s.do(t, "GET", "/root", nil, "X-Newest", "true")))
}

func TestWithoutStrictSharding(t *testing.T) {
	s := startStages(t, "strict_sharding = false")
	s.root.learn(t, rangeOf("/root", "", "", broker.ShardSharding), rangeOf("/left", "", "m", broker.ShardCleaved), rangeOf("/right", "m", "", broker.ShardCreated)).begin(t)
	s.left.write(t, "PUT", 4, "a")
	s.right.write(t, "PUT", 4, "z")
	require.Equal(t, "a", listedNames(t, s.do(t, "GET", "/root", nil)))
	require.Equal(t, "a z", listedNames(t, s.do(t, "GET", "/root", nil, majority...)))
	require.Equal(t, "a z", listedNames(t, s.do(t, "GET", "/root", nil, strictHeader, "true")))
	require.Equal(t, 409, s.do(t, "DELETE", "/root", nil, strictHeader, "true").status)
	require.Equal(t, 204, s.do(t, "DELETE", "/root", nil).status)
}

// The retiring file still has the row "b", whose tombstone the shard has reclaimed or cannot report.
func TestFrozenRowsOfCleavedRange(t *testing.T) {
	prepare := func(began int) stages {
		s, own := startStages(t), rangeOf("/root", "", "", broker.ShardSharding)
		own.StateTimestamp = stamp(began)
		s.root.write(t, "PUT", 2, "a b z").learn(t, own, rangeOf("/left", "", "m", broker.ShardCleaved)).begin(t)
		s.left.write(t, "PUT", 2, "a")
		return s
	}
	s := prepare(3)
	require.Equal(t, "a b z", listedNames(t, s.do(t, "GET", "/root", nil)), "the row may have arrived after another replica cleaved")
	s.emulatePython(true)
	require.Equal(t, "a z", listedNames(t, s.do(t, "GET", "/root", nil)), "Python servers")
	s.setDown()
	for _, r := range s.root {
		require.NoError(t, r.db().Update(t.Context(), func(x *broker.ContainerTx) error {
			return x.ViewSource(func(old *broker.ContainerTx) error {
				id, err := old.Tx().ID()
				require.NoError(t, err)
				return x.SetShardingSysmeta("Context-"+id, `{"cursor": "m"}`)
			})
		}))
	}
	require.Equal(t, "a z", listedNames(t, s.do(t, "GET", "/root", nil, majority...)), "all replicas have cleaved the range")

	s = prepare(-2 * 24 * 60 * 60)
	require.Equal(t, "a z", listedNames(t, s.do(t, "GET", "/root", nil)), "sharding has stalled")
	require.Equal(t, "a b z", listedNames(t, s.do(t, "GET", "/root", nil, majority...)))
}

// A repair makes donors of ranges that have never been cleaved.
func TestShrinkingRangeBesideRetiringFile(t *testing.T) {
	prepare := func(ownState int, options []string, ranges ...broker.ShardRange) stages {
		s, own := startStages(t, options...), rangeOf("/root", "", "", ownState)
		own.StateTimestamp = stamp(-2 * 24 * 60 * 60)
		s.root.write(t, "PUT", 2, "a b").learn(t, append(ranges, own, rangeOf("/left", "", "", broker.ShardShrinking))...).begin(t)
		s.left.write(t, "PUT", 4, "c")
		return s
	}
	check := func(s stages, want, when string) {
		assert.Equal(t, want, listedNames(t, s.do(t, "GET", "/root", nil)), when)
		s.emulatePython(true)
		assert.Equal(t, want, listedNames(t, s.do(t, "GET", "/root", nil)), "%s, with Python servers", when)
	}
	created, cleaved := rangeOf("/right", "", "", broker.ShardCreated), rangeOf("/right", "", "", broker.ShardCleaved)
	check(prepare(broker.ShardSharding, nil, created), "a b c", "the acceptor is not cleaved")
	check(prepare(broker.ShardSharding, []string{"strict_sharding = false"}, created), "a b c", "without strict_sharding")
	// In these the shards have reclaimed the tombstones of a and b.
	check(prepare(broker.ShardSharding, nil, cleaved), "c", "the acceptor is cleaved")
	check(prepare(broker.ShardSharded, nil), "c", "another replica has finished, and the acceptor is not known")
}

// A page costs requests to the root and the shards that it lists, however many others, tombstones or objects
// in subdirectories there are.
func TestRequestsOfShardedPage(t *testing.T) {
	s := startStages(t)
	ranges := []broker.ShardRange{rangeOf("/root", "", "", broker.ShardSharded), rangeOf("/left", "", "m", broker.ShardActive)}
	var rows []broker.Object
	for i := range 2000 {
		if i < 100 {
			ranges = append(ranges, rangeOf("/missing"+strconv.Itoa(i), "m"+strconv.Itoa(100+i), "m"+strconv.Itoa(101+i), broker.ShardActive))
		}
		rows = append(rows, broker.Object{Name: "a" + strconv.Itoa(i), CreatedAt: stamp(2), Deleted: true},
			broker.Object{Name: "b" + strconv.Itoa(i%5) + "/" + strconv.Itoa(i), CreatedAt: stamp(2)})
	}
	s.root.learn(t, ranges...)
	for _, r := range s.left {
		require.NoError(t, r.db().Update(t.Context(), func(x *broker.ContainerTx) error { return x.MergeObjects(rows) }))
	}
	var pages atomic.Int32
	f := func(_ string, req *web.Request) *web.Response {
		if req.Header.Get(merge.PageHeader) != "" {
			pages.Add(1)
		}
		return nil
	}
	s.intercept.Store(&f)
	require.Equal(t, "b0/ b1/ b2/ b3/", listedNames(t, s.do(t, "GET", "/root?delimiter=/&limit=4", nil)))
	require.EqualValues(t, 6, pages.Load())
}

// Rows are scattered over the replicas of the root and of the shards. The listing must be that of one database
// with all of them.
func TestShardedListingEqualsUnsharded(t *testing.T) {
	for _, python := range []bool{false, true} {
		a, rnd := start(t), rand.New(rand.NewPCG(1, 2))
		root, whole := replicaSet(a.container(t, "/root")[:3]), replicaSet(a.container(t, "/whole")[:3])
		bounds := []string{"", "-é", "/", "a/", "a/b", "b", "é/", ""}
		var shards []replicaSet
		for i := range len(bounds) - 1 {
			path := "/shard" + strconv.Itoa(i)
			shards = append(shards, a.container(t, path)[:3])
			root.learn(t, rangeOf(path, bounds[i], bounds[i+1], broker.ShardCreated+10*(i%2)))
		}
		rows := map[replica][]broker.Object{}
		for i := range 1500 {
			o := broker.Object{Name: randomName(rnd, 4) + []string{"a", "/"}[rnd.IntN(2)], CreatedAt: stamp(5 + i), Size: int64(i), ContentType: "a/b", ETag: "e"}
			o.Deleted = !python && (rnd.IntN(2) == 0 || i > 700 && strings.HasPrefix(o.Name, "b"))
			at, _ := slices.BinarySearch(bounds[1:len(bounds)-1], o.Name)
			for _, r := range append(replicaSet{[]replicaSet{root, shards[at]}[rnd.IntN(2)][rnd.IntN(3)]}, whole...) {
				rows[r] = append(rows[r], o)
			}
		}
		for r, objects := range rows {
			require.NoError(t, r.db().Update(t.Context(), func(x *broker.ContainerTx) error { return x.MergeObjects(objects) }))
		}
		a.emulatePython(python)
		for range 100 {
			q := randomQuery(rnd)
			require.Equal(t, a.do(t, "GET", "/whole?"+q, nil).body, a.do(t, "GET", "/root?"+q, nil).body, "python=%v %s", python, q)
		}
	}
}

// Bounds and prefix are percent-encoded, and together longer than a request line may be.
func TestShardedListingOfLongNames(t *testing.T) {
	for _, python := range []bool{false, true} {
		a, prefix := start(t), strings.Repeat("語", 340)
		root, bounds := replicaSet(a.container(t, "/root")[:3]), []string{"", prefix + "a", prefix + "b", ""}
		for i, last := range []string{"a", "b", "c"} {
			path := "/shard" + last
			root.learn(t, rangeOf(path, bounds[i], bounds[i+1], broker.ShardActive))
			for _, r := range replicaSet(a.container(t, path)[:3]) {
				require.NoError(t, r.db().PutObject(t.Context(), broker.Object{Name: prefix + last, CreatedAt: stamp(5), ContentType: "a/b", ETag: "e"}))
			}
		}
		a.emulatePython(python)
		got := a.do(t, "GET", "/root?prefix="+url.QueryEscape(prefix), nil)
		require.Equal(t, 3, strings.Count(got.body, `"name"`), "python=%v: %.100s", python, got.body)
	}
}

// The deletion of a staged version needs no container, but it sends a row.
func TestUnlistedDeleteUpdatesShard(t *testing.T) {
	s := startStages(t)
	s.root.learn(t, rangeOf("/root", "", "", broker.ShardSharded), rangeOf("/left", "", "", broker.ShardActive)).begin(t).finish(t)
	require.Equal(t, 204, s.do(t, "POST", "/root", nil).status) // clears the proxy's cache
	var updated sync.Map
	f := func(server string, req *web.Request) *web.Response {
		if strings.HasPrefix(server, "container") && req.Method == http.MethodDelete {
			updated.Store(strings.SplitN(req.Path, "/", 5)[4], true)
		}
		return nil
	}
	s.intercept.Store(&f)
	unlisted := []string{swift.BackendUnlisted, "true", swift.BackendStoragePolicyIndex, "0"}
	for _, name := range []string{"root", "missing"} {
		require.Equal(t, 201, s.do(t, "PUT", "/"+name+"/o", nil, unlisted...).status)
		require.Equal(t, 204, s.do(t, "DELETE", "/"+name+"/o", nil, unlisted...).status)
	}
	for row, want := range map[string]bool{"left/o": true, "root/o": false, "missing/o": true} {
		_, got := updated.Load(row)
		require.Equal(t, want, got, row)
	}
}
