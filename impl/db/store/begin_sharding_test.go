package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/swift"
)

// enabled returns the container of seed, with shard ranges and an epoch.
func enabled(t *testing.T, p *Pool) *Container {
	c := seed(t, p)
	require.NoError(t, c.MergeSyncs(bg, []broker.SyncPoint{{RemoteID: "peer", SyncPoint: 7}}, true))
	require.NoError(t, c.MergeShardRanges(bg, []broker.ShardRange{
		epoch(shard("AUTH_test/c", "", "", broker.ShardSharding), 50), shard(".shards_AUTH_test/1", "", "", broker.ShardFound),
	}))
	return c
}

func sourceOf(t *testing.T, c *Container) (info *broker.ReplicationInfo, rows []broker.Item) {
	require.NoError(t, c.View(bg, func(x *broker.ContainerTx) error {
		return x.ViewSource(func(source *broker.ContainerTx) (err error) {
			if info, err = source.Tx().ReplicationInfo(); err == nil {
				rows, err = source.Tx().ItemsSince(-1, 100)
			}
			return err
		})
	}))
	return info, rows
}

func TestBeginShardingAnywhere(t *testing.T) {
	cutEverywhere(t,
		func(fs host.FS) { onDisk(t, fs, func(p *Pool) { enabled(t, p) }) },
		func(p *Pool) error { return container(p).BeginSharding(bg) },
		func(p *Pool, done bool) {
			c := container(p)
			if info(t, c).DBState != broker.DBSharding {
				require.False(t, done)
				require.NoError(t, c.BeginSharding(bg))
			}
			require.True(t, swift.Is(c.BeginSharding(bg), swift.Conflict))
			old, rows := sourceOf(t, c)
			require.Len(t, rows, 3)
			require.Equal(t, "old", meta(t, c, "K"))

			require.NoError(t, c.PutObject(bg, object("new", 60)))
			fresh, err := c.ItemsSince(bg, -1, 100)
			require.NoError(t, err)
			require.Len(t, fresh, 1)
			require.Equal(t, old.MaxRow+1, fresh[0].RowID)
			require.NotEqual(t, old.ID, info(t, c).ID)
			point, err := c.Sync(bg, "peer", true)
			require.NoError(t, err)
			require.EqualValues(t, 7, point)
		})
}

func TestFinishShardingAnywhere(t *testing.T) {
	var old *broker.ReplicationInfo
	cutEverywhere(t,
		func(fs host.FS) {
			onDisk(t, fs, func(p *Pool) {
				c := enabled(t, p)
				require.NoError(t, c.BeginSharding(bg))
				require.NoError(t, c.PutObject(bg, object("new", 60)))
				old, _ = sourceOf(t, c)
			})
		},
		func(p *Pool) error { return container(p).FinishSharding(bg, old.ID, old.MaxRow) },
		func(p *Pool, done bool) {
			c := container(p)
			if info(t, c).DBState != broker.DBSharded {
				require.False(t, done)
				require.True(t, swift.Is(c.FinishSharding(bg, old.ID, old.MaxRow-1), swift.Conflict))
				require.True(t, swift.Is(c.FinishSharding(bg, "other", old.MaxRow), swift.Conflict))
				_, rows := sourceOf(t, c)
				require.Len(t, rows, 3)
			}
			require.Equal(t, []string{"new"}, names(t, c, broker.ListOptions{}))
		})
}

// A reader must not take the removal of the retiring file for that of the container.
func TestReadWhileShardingFinishes(t *testing.T) {
	p := newPool(t, nil)
	c := enabled(t, p)
	require.NoError(t, c.BeginSharding(bg))
	file, err := c.RetiringFile()
	require.NoError(t, err)
	calls := 0
	require.NoError(t, c.ViewStale(bg, func(x *broker.ContainerTx) error {
		if calls++; calls == 1 {
			require.NoError(t, p.host.FS.Remove(file))
		}
		_, err := x.Info()
		return err
	}))
	require.Equal(t, 2, calls)
}

func TestRowsInRange(t *testing.T) {
	c := seed(t, newPool(t, nil))
	other := object("a", 4)
	other.Policy = 1
	require.NoError(t, c.View(bg, func(*broker.ContainerTx) error { return nil })) // the next row gets the last ROWID
	require.NoError(t, c.PutObject(bg, other))
	for _, k := range []struct {
		name string
		rows broker.RowRange
		want string
	}{
		{"all objects", broker.RowRange{Since: -1, Limit: 9}, "aab"},
		{"tombstones", broker.RowRange{Deleted: true, Since: -1, Limit: 9}, "x"},
		{"a page ends after all rows of a name", broker.RowRange{Since: -1, Limit: 1}, "aa"},
		{"lower is exclusive", broker.RowRange{Lower: "a", Since: -1, Limit: 9}, "b"},
		{"upper is inclusive", broker.RowRange{Upper: "a", Since: -1, Limit: 9}, "aa"},
		{"since", broker.RowRange{Since: 3, Limit: 9}, "a"},
	} {
		got := ""
		require.NoError(t, c.View(bg, func(x *broker.ContainerTx) error {
			items, err := x.RowsInRange(k.rows)
			for _, item := range items {
				got += item.Object().Name
			}
			return err
		}))
		require.Equal(t, k.want, got, k.name)
	}
}
