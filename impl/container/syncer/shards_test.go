package syncer_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/sim/trial"
)

// shardingState returns the state of the source container on the first node.
func (r *fixture) shardingState() string {
	return r.Direct(r.Nodes[0], "container", "HEAD", swift.Path{Account: "AUTH_test", Container: "from"}).Header.Get(swift.BackendShardingState)
}

// withSharding runs test on a container with eight objects that is half cleaved and not synced yet.
func withSharding(t *testing.T, test func(*fixture)) {
	withCluster(t, "//us/here/AUTH_test/to%20%C3%A9", func(r *fixture) {
		for i := range 8 {
			r.Must("PUT", fmt.Sprint(from, "/o", i), "content")
		}
		r.Pass(trial.Split+"cleave_batch_size = 1", daemon.ContainerSharder, daemon.ContainerSharder)
		require.Equal(r.t, "sharding", r.shardingState())
		test(r)
	})
}

func TestSyncAtEachStageOfSharding(t *testing.T) {
	withSharding(t, func(r *fixture) {
		names := 8
		change := func(stage string, i int) {
			r.Must("DELETE", fmt.Sprint(from, "/o", i), "")
			r.Must("PUT", fmt.Sprint(from, "/o", i, stage, 1), stage)
			r.Must("PUT", fmt.Sprint(from, "/o", i, stage, 2), stage)
			names++
		}
		sync := func() {
			r.pass(nil)
			r.pass(nil) // a shard may be visited before its root
			r.checkSynced(names)
		}
		sync() // from the retiring file
		change("sharding", 7)
		sync()
		change("unsent", 6) // these rows are moved before they are sent
		r.Pass(trial.Split, daemon.ContainerSharder, daemon.ContainerSharder, daemon.ContainerSharder)
		require.Equal(r.t, "sharded", r.shardingState())
		change("sharded", 0)
		sync()
		change("donor", 3)
		for i := 0; r.shardingState() != "collapsed"; i++ {
			require.Less(r.t, i, 10)
			r.Pass(trial.Collapse, daemon.ContainerSharder)
		}
		change("collapsed", 4)
		sync()
	})
}

// The shards and the retiring file follow the destination and the key of the root.
func TestShardsFollowSettingsOfRoot(t *testing.T) {
	withSharding(t, func(r *fixture) {
		r.Must("PUT", from+"/o9", "only in a shard")
		r.pass(nil)
		r.pass(nil)
		r.checkSynced(9)

		other := account + "/other"
		r.Must("PUT", other, "", "X-Container-Sync-Key", "second")
		r.Must("POST", from, "", "X-Container-Sync-Key", "second", "X-Container-Sync-To", "//us/here/AUTH_test/other")
		r.pass(nil)
		r.pass(nil)
		require.Equal(r.t, r.list(from), r.list(other))

		mirrored := r.list(other)
		r.Must("POST", from, "", "X-Container-Sync-To", "")
		r.Must("DELETE", from+"/o9", "")
		r.pass(nil)
		require.Equal(r.t, mirrored, r.list(other))
		for _, m := range r.Nodes {
			listed, err := m.FS().ReadDir("/srv/node/d1/sync_containers")
			require.NoError(r.t, err)
			require.Empty(r.t, listed)
		}
	})
}

func TestUnsentDeletionSurvivesSharding(t *testing.T) {
	withCluster(t, "//us/here/AUTH_test/to%20%C3%A9", func(r *fixture) {
		for i := range 8 {
			r.Must("PUT", fmt.Sprint(from, "/o", i), "content")
		}
		r.pass(nil)
		r.checkSynced(8)
		r.Must("DELETE", from+"/o3", "")
		time.Sleep(time.Hour)
		const reclaimAge = "reclaim_age = 600\n"
		r.Pass(reclaimAge+trial.Split, daemon.ContainerSharder, daemon.ContainerSharder, daemon.ContainerSharder, daemon.ContainerSharder)
		r.Pass(reclaimAge, daemon.ContainerReplicator)
		require.Equal(r.t, "sharded", r.shardingState())
		r.pass(nil)
		r.pass(nil)
		r.checkSynced(7)
	})
}
