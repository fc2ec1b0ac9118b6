package store

import (
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/swift"
)

func shard(name, lower, upper string, state int) broker.ShardRange {
	return broker.ShardRange{
		Name: name, Timestamp: at(1).Normal(), Lower: lower, Upper: upper, State: state, ObjectCount: 10, BytesUsed: 100,
		MetaTimestamp: at(1).Normal(), StateTimestamp: at(1).Normal(), Tombstones: -1,
	}
}

func epoch(r broker.ShardRange, seconds int64) broker.ShardRange {
	e := at(seconds).Normal()
	r.Epoch = &e
	return r
}

func shardNames(ranges []broker.ShardRange) string {
	var names []string
	for _, r := range ranges {
		names = append(names, path.Base(r.Name)+"("+r.Lower+","+r.Upper+"]")
	}
	return strings.Join(names, " ")
}

func TestShardRangesAreChosen(t *testing.T) {
	c := newContainer(t, newPool(t, nil), "c")
	gone := shard(".shards_a/gone", "b", "c", broker.ShardActive)
	gone.Deleted = 1
	require.NoError(t, c.MergeShardRanges(bg, []broker.ShardRange{
		shard(".shards_a/3", "m", "t", broker.ShardCreated), shard(".shards_a/2", "d", "m", broker.ShardActive),
		shard(".shards_a/1", "", "d", broker.ShardCleaved), gone, shard("AUTH_test/c", "", "", broker.ShardSharding),
	}))
	const own = "c(,]"
	for _, k := range []struct {
		name   string
		filter broker.ShardFilter
		want   string
	}{
		{"all", broker.ShardFilter{}, "1(,d] 2(d,m] 3(m,t]"},
		{"own", broker.ShardFilter{IncludeOwn: true}, "1(,d] 2(d,m] 3(m,t] " + own},
		{"own only", broker.ShardFilter{IncludeOwn: true, ExcludeOthers: true}, own},
		{"nothing", broker.ShardFilter{ExcludeOthers: true}, ""},
		{"deleted", broker.ShardFilter{IncludeDeleted: true}, "gone(b,c] 1(,d] 2(d,m] 3(m,t]"},
		{"states", broker.ShardFilter{States: []int{broker.ShardActive, broker.ShardCleaved}}, "1(,d] 2(d,m]"},
		{"marker is in no range that ends there", broker.ShardFilter{Marker: "d"}, "2(d,m] 3(m,t]"},
		{"end marker", broker.ShardFilter{EndMarker: "d"}, "1(,d]"},
		{"markers", broker.ShardFilter{Marker: "c", EndMarker: "e"}, "1(,d] 2(d,m]"},
		{"markers in the wrong order", broker.ShardFilter{Marker: "e", EndMarker: "c"}, ""},
		{"reverse", broker.ShardFilter{Marker: "e", EndMarker: "c", Reverse: true}, "2(d,m] 1(,d]"},
		{"includes", broker.ShardFilter{Includes: "d"}, "1(,d]"},
		{"includes past all", broker.ShardFilter{Includes: "z"}, ""},
		{"fill gaps", broker.ShardFilter{FillGaps: true}, "1(,d] 2(d,m] 3(m,t] c(t,]"},
		{"fill gaps to the end marker", broker.ShardFilter{FillGaps: true, Marker: "e", EndMarker: "v"}, "2(d,m] 3(m,t] c(t,v]"},
		{"fill gaps, no gap", broker.ShardFilter{FillGaps: true, EndMarker: "p"}, "1(,d] 2(d,m] 3(m,t]"},
		{"fill gaps, nothing in that state", broker.ShardFilter{FillGaps: true, States: []int{broker.ShardShrunk}}, "c(,]"},
		{"none", broker.ShardFilter{None: true}, ""},
		{"none, fill gaps", broker.ShardFilter{None: true, FillGaps: true, EndMarker: "k"}, "c(,k]"},
		{"fill gaps, none found", broker.ShardFilter{FillGaps: true, Marker: "u"}, "c(u,]"},
	} {
		t.Run(k.name, func(t *testing.T) {
			got, err := c.ShardRanges(bg, k.filter)
			require.NoError(t, err)
			require.Equal(t, k.want, shardNames(got))
		})
	}
}

// simulateSharder moves c to a later sharding state, as the sharder does: it adds a file with
// an epoch and, if retire is set, removes the old one.
func simulateSharder(t *testing.T, p *Pool, c *Container, retire bool, ranges ...broker.ShardRange) {
	fresh := p.Container("sda", "8", "AUTH_test", "c")
	require.NoError(t, fresh.Create(bg, broker.ContainerInit{PutTimestamp: at(0)}))
	require.NoError(t, fresh.MergeShardRanges(bg, ranges))
	hash := strings.TrimSuffix(path.Base(c.File()), ".db")
	require.NoError(t, p.host.FS.Rename(fresh.File(), path.Join(path.Dir(c.File()), hash+"_"+at(50).Normal()+".db")))
	if retire {
		require.NoError(t, p.host.FS.Remove(c.File()))
	}
}

func TestDBStates(t *testing.T) {
	own := shard("AUTH_test/c", "", "", broker.ShardSharded)
	for _, k := range []struct {
		name   string
		retire bool
		ranges []broker.ShardRange
		want   broker.DBState
		count  int64
		listed []string
	}{
		{"sharding", false, []broker.ShardRange{epoch(own, 50), shard(".shards_a/1", "", "", broker.ShardFound)}, broker.DBSharding, 1, []string{"new"}},
		{"sharded", true, []broker.ShardRange{epoch(own, 50), shard(".shards_a/1", "", "m", broker.ShardActive), shard(".shards_a/2", "m", "", broker.ShardFound)}, broker.DBSharded, 10, []string{"new"}},
		{"collapsed", true, []broker.ShardRange{epoch(own, 50)}, broker.DBCollapsed, 1, []string{"new"}},
		{"epoch of another sharding", true, []broker.ShardRange{epoch(own, 40)}, broker.DBUnsharded, 1, []string{"new"}},
		{"own range lost its epoch", true, []broker.ShardRange{own}, broker.DBUnsharded, 1, []string{"new"}},
	} {
		t.Run(k.name, func(t *testing.T) {
			p := newPool(t, nil)
			c := p.Container("sda", "7", "AUTH_test", "c")
			state, err := c.DBState(bg)
			require.NoError(t, err)
			require.Equal(t, broker.DBNotFound, state)
			require.NoError(t, c.Create(bg, broker.ContainerInit{PutTimestamp: at(0)}))
			state, err = c.DBState(bg)
			require.NoError(t, err)
			require.Equal(t, broker.DBUnsharded, state)
			require.NoError(t, c.PutObject(bg, object("old", 1)))
			require.Equal(t, []string{"old"}, names(t, c, broker.ListOptions{}))
			require.NoError(t, c.PutObject(bg, object("new", 2)), "pending when the files change")
			simulateSharder(t, p, c, k.retire, k.ranges...)
			state, err = c.DBState(bg)
			require.NoError(t, err)
			require.Equal(t, k.want, state)
			require.Equal(t, k.listed, names(t, c, broker.ListOptions{}), "pending rows belong to the newest file")
			i := info(t, c)
			require.Equal(t, k.count, i.ObjectCount)
			require.Equal(t, k.want, i.DBState)
			found := p.ContainerFile(path.Join(path.Dir(c.File()), strings.TrimSuffix(path.Base(c.File()), ".db")+"_"+at(50).Normal()+".db"))
			require.Equal(t, c.File(), found.File())
			require.True(t, swift.Is(c.Create(bg, broker.ContainerInit{}), swift.Conflict))
			begun, err := c.ShardingInitiated(bg)
			require.NoError(t, err)
			require.Equal(t, len(k.ranges) > 1, begun)
			require.NoError(t, c.Remove(bg))
			state, err = c.DBState(bg)
			require.NoError(t, err)
			require.Equal(t, broker.DBNotFound, state)
		})
	}
}

func TestRemoteRangeWithoutEpochIsIgnored(t *testing.T) {
	c := newContainer(t, newPool(t, nil), "c")
	own := epoch(shard("AUTH_test/c", "", "", broker.ShardSharded), 50)
	require.NoError(t, c.MergeShardRanges(bg, []broker.ShardRange{own}))
	remote := shard("AUTH_test/c", "", "", broker.ShardActive)
	remote.Timestamp, remote.StateTimestamp = at(90).Normal(), at(90).Normal()
	require.NoError(t, c.MergeRemoteShardRanges(bg, []broker.ShardRange{remote, shard(".shards_a/1", "", "", broker.ShardActive)}, "test"))
	var got *broker.ShardRange
	readOwn := func(x *broker.ContainerTx) (err error) { got, err = x.OwnShardRange(true); return err }
	require.NoError(t, c.View(bg, readOwn))
	require.Equal(t, own, *got)
	ranges, err := c.ShardRanges(bg, broker.ShardFilter{})
	require.NoError(t, err)
	require.Len(t, ranges, 1, "the other ranges are merged")
	remote = epoch(remote, 80)
	require.NoError(t, c.MergeRemoteShardRanges(bg, []broker.ShardRange{remote}, "test"))
	require.NoError(t, c.View(bg, readOwn))
	require.Equal(t, at(80).Normal(), *got.Epoch)
}

func TestRootsAndShards(t *testing.T) {
	p := newPool(t, nil)
	for _, k := range []struct {
		name, key, value string
		own              *broker.ShardRange
		root             bool
		path             string
	}{
		{"never sharded", "", "", nil, true, ""},
		{"quoted", "Quoted-Root", "AUTH_test/r%20t", nil, false, "AUTH_test/r t"},
		{"plain", "Root", "AUTH_test/plain", nil, true, "AUTH_test/plain"},
		{"legacy deleted shard", "", "", &broker.ShardRange{Deleted: 1}, false, ""},
	} {
		t.Run(k.name, func(t *testing.T) {
			c := newContainer(t, p, k.name)
			if k.key != "" {
				m := broker.Metadata{}
				m.Set("X-Container-Sysmeta-Shard-"+k.key, k.value, at(1))
				require.NoError(t, c.UpdateMetadata(bg, m, nil))
			}
			if k.own != nil {
				own := shard("AUTH_test/"+k.name, "", "", broker.ShardShrunk)
				own.Deleted = 1
				require.NoError(t, c.MergeShardRanges(bg, []broker.ShardRange{own}))
			}
			require.NoError(t, c.View(bg, func(x *broker.ContainerTx) error {
				root, err := x.IsRoot()
				require.NoError(t, err)
				require.Equal(t, k.root, root)
				path, err := x.RootPath()
				require.Equal(t, k.path, path)
				return err
			}))
		})
	}
}

func TestPoliciesOfAContainer(t *testing.T) {
	c := newContainer(t, newPool(t, nil), "c")
	many := func() bool { yes, err := c.HasMultiplePolicies(bg); require.NoError(t, err); return yes }
	require.NoError(t, c.PutObject(bg, object("a", 1)))
	require.False(t, many())
	moved := object("b", 2)
	moved.Policy = 1
	require.NoError(t, c.PutObject(bg, moved))
	require.True(t, many())
	rows, err := c.MisplacedSince(bg, -1, 10)
	require.NoError(t, err)
	require.Len(t, rows, 1)
	require.Equal(t, "b", rows[0].Name)
	require.NoError(t, c.SetReconcilerSync(bg, rows[0].RowID))
	point, err := c.ReconcilerSync(bg)
	require.NoError(t, err)
	require.Equal(t, rows[0].RowID, point)
	require.NoError(t, c.Update(bg, func(x *broker.ContainerTx) error { return x.SetPolicy(1, at(9)) }))
	rows, err = c.MisplacedSince(bg, -1, 10)
	require.NoError(t, err)
	require.Equal(t, "a", rows[0].Name)
	two := int64(2)
	require.NoError(t, c.SetContainerSyncPoints(bg, nil, &two))
	i := info(t, c)
	require.Equal(t, []int64{-1, 2}, []int64{i.SyncPoint1, i.SyncPoint2})
}

func TestComparePolicy(t *testing.T) {
	ts := func(n int64) string {
		if n == 0 {
			return "0"
		}
		return at(n).Normal()
	}
	state := func(put, del, status, count int64) broker.PolicyState {
		return broker.PolicyState{PutTimestamp: ts(put), DeleteTimestamp: ts(del), StatusChangedAt: ts(status), Count: count}
	}
	for _, k := range []struct {
		name string
		a, b broker.PolicyState
		want int
	}{
		{"the oldest", state(1, 0, 1, 0), state(2, 0, 2, 0), -1},
		{"equal", state(1, 0, 1, 0), state(1, 0, 1, 0), 0},
		{"deleted loses", state(1, 3, 3, 0), state(2, 0, 2, 0), 1},
		{"of two deleted the newest", state(1, 3, 3, 0), state(1, 4, 4, 0), 1},
		{"deleted with objects is not", state(1, 3, 1, 5), state(2, 0, 2, 0), -1},
		{"recreated wins", state(1, 0, 1, 0), state(5, 4, 5, 0), 1},
		{"recreated before the last removal loses", state(3, 2, 3, 0), state(6, 5, 6, 0), 1},
		{"both recreated since, the oldest", state(6, 2, 6, 0), state(7, 5, 7, 0), -1},
	} {
		t.Run(k.name, func(t *testing.T) {
			require.Equal(t, k.want, broker.ComparePolicy(k.a, k.b))
			require.Equal(t, -k.want, broker.ComparePolicy(k.b, k.a))
		})
	}
}
