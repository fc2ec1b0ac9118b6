package interop

import (
	"encoding/json"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/ci/interop/peer"
	"apus/ci/tenants"
	"apus/impl/db/broker"
	"apus/impl/swift"
)

var mixedSharders = flag.Bool("mixed-sharders", false, "run TestMixedSharders")

// TestMixedSharders lets one implementation's sharder begin to shard a container, and later to shrink
// a shard, and the other's finish. The container servers are of both implementations, so each sharder
// talks to both. The batches are so small that shards are built in bulk.
func TestMixedSharders(t *testing.T) {
	if !*mixedSharders {
		t.Skip("run by make interop")
	}
	for i, first := range implementations {
		second := implementations[1-i]
		t.Run(fmt.Sprintf("%s then %s", first, second), func(t *testing.T) {
			x := &handover{first: first, second: second}
			// The first sharder needs a server of the other implementation for a quorum.
			x.shardedCluster = newShardedCluster(t, []peer.Implementation{first, second, second}, "cleave_row_batch_size = 3")
			x.shard()
			x.shrink()
		})
	}
}

// handover is a container that two sharders work on in turn.
type handover struct {
	*shardedCluster
	first, second peer.Implementation
	names         []string
}

func (x *handover) shard() {
	x.do("PUT", "/c", 201)
	for i := range 20 {
		x.put(fmt.Sprintf("o%02d", i))
	}
	x.pass(peer.Apus, "container-replicator") // the third replica may be slower than the response
	x.manage("find_and_replace", "4", "--enable", "--force")
	x.passOn(0, x.first, "container-sharder")
	x.passOn(1, x.first, "container-sharder") // the third replica has not begun
	require.Equal(x.t, "sharding", x.replicas()[0].dbState)
	require.Equal(x.t, "cleaved cleaved cleaved created created", x.replicas()[0].ranges)
	for _, m := range implementations {
		x.expectListing(m, "/c", x.names)
	}

	x.put("a", "o05.1")
	x.remove("o01")
	x.expectListing(peer.Apus, "/c", x.names)
	x.put("o17.1", "z") // Swift's servers list such rows only once their range is cleaved
	x.remove("o18")
	x.finish("active active active active active")
}

func (x *handover) shrink() {
	x.remove("o04", "o05", "o06")
	x.finish("active active active active active")
	// Tombstones count as rows, so the third shard is the first with fewer than five.
	x.manage("compact", "--shrink-threshold", "5", "--expansion-limit", "10", "--max-expanding", "1", "--yes")
	require.Equal(x.t, "active active shrinking active active", x.replicas()[0].ranges)
	x.passOn(0, peer.Apus, "container-replicator")
	x.passOn(0, x.first, "container-sharder") // shrinks one replica of the donor
	x.put("o09.1")
	x.remove("o10")
	x.finish("active active active active")
}

func (x *handover) put(names ...string) {
	for _, name := range names {
		x.do("PUT", "/c/"+name, 201)
	}
	x.names = slices.Sorted(slices.Values(append(x.names, names...)))
}

func (x *handover) remove(names ...string) {
	for _, name := range names {
		x.do("DELETE", "/c/"+name, 204)
	}
	x.names = slices.DeleteFunc(x.names, func(name string) bool { return slices.Contains(names, name) })
}

// manage runs the first implementation's swift-manage-shard-ranges on the first node's root.
func (x *handover) manage(args ...string) {
	hash := x.hasher.Hash(swift.Path{Account: "AUTH_test", Container: "c"}).String()
	found, err := filepath.Glob(filepath.Join(x.Layout.Nodes[0].DeviceDir, "*/containers/*/*", hash, "*.db"))
	require.NoError(x.t, err)
	require.Len(x.t, found, 1)
	x.run(x.first, "manage-shard-ranges", append(found, args...)...)
}

// rootState is what a replica of the root reports.
type rootState struct{ dbState, ranges, objects string }

// replicas returns the state of the root on each node.
func (x *handover) replicas() (all []rootState) {
	rings, err := x.Layout.Rings()
	require.NoError(x.t, err)
	urls := tenants.ReplicaURLs(rings["container"], x.hasher, x.sessions[peer.Apus], "/c")
	slices.Sort(urls) // by the address of the node
	for _, url := range urls {
		status, h, body, err := (&tenants.Session{Storage: url}).Try("GET", "?format=json", "X-Backend-Record-Type: shard", "")
		require.NoError(x.t, err)
		require.Equal(x.t, 200, status, body)
		var ranges []struct{ State int }
		require.NoError(x.t, json.Unmarshal([]byte(body), &ranges))
		var states []string
		for _, r := range ranges {
			states = append(states, broker.ShardStateName(r.State))
		}
		all = append(all, rootState{h.Get("X-Backend-Sharding-State"), strings.Join(states, " "), h.Get("X-Container-Object-Count")})
	}
	return all
}

// finish runs the second implementation's sharders until every replica of the root has the given
// ranges and the exact count, and no retiring file is left.
func (x *handover) finish(ranges string) {
	x.t.Helper()
	want := slices.Repeat([]rootState{{"sharded", ranges, strconv.Itoa(len(x.names))}}, len(x.Layout.Nodes))
	// A replica needs two passes to cleave, and one to move misplaced rows; then the shards report.
	for range 4 {
		if x.pass(x.second, "container-sharder"); slices.Equal(want, x.replicas()) && len(x.retiring()) == 0 {
			break
		}
	}
	require.Equal(x.t, want, x.replicas())
	require.Empty(x.t, x.retiring())
	for _, m := range implementations {
		_, _, body, err := x.sessions[m].Try("GET", "/c", "X-Newest: true", "") // bypasses cached shard ranges
		require.NoError(x.t, err)
		require.Equal(x.t, x.names, strings.Fields(body), "through the proxy of %s", m)
	}
}

// retiring returns the database files that have a successor.
func (x *handover) retiring() (old []string) {
	all, err := filepath.Glob(filepath.Join(x.Dir, "srv/*/*/containers/*/*/*/*.db"))
	require.NoError(x.t, err)
	for i := 1; i < len(all); i++ {
		if filepath.Dir(all[i-1]) == filepath.Dir(all[i]) {
			old = append(old, all[i-1])
		}
	}
	return old
}
