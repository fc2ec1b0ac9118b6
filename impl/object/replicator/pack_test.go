package replicator_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
	"apus/sim/disk"
)

const deletions = 200 // their names take several reads

func deletedName(i int) string { return fmt.Sprint("o\n\"é", i) }

// afterDeletions runs a test on three primaries with the same tombstones, and a spare node. The first is short of inodes.
func afterDeletions(t *testing.T, test func(t *testing.T, c *cluster, short *node)) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 4, ringOf(4, 0, 1, 2))
		defer c.close()
		c.sw.Policies.Default().Strong = true
		primaries := &cluster{t: t, ring: c.ring, nodes: c.nodes[:3]}
		for part := range uint32(1 << power) {
			primaries.makeVoters(part)
		}
		for _, n := range c.nodes[:3] {
			for i := range deletions {
				require.Equal(t, 404, n.do("DELETE", deletedName(i), 2, "", replicated...))
			}
		}
		time.Sleep(time.Minute)
		c.nodes[0].machine.Disk("/srv/node/d1").Occupy(disk.Space{Bytes: 1 << 30, Inodes: 10_000}, disk.Space{Bytes: 1 << 30, Inodes: 50})
		test(t, c, c.nodes[0])
	})
}

var replicated = []string{"X-Backend-Replication", "True"}

func (n *node) packAll() {
	n.pass()
	require.Empty(n.c.t, n.files(), n.takeWarnings())
}

func TestPackedTombstonesHashLikeFiles(t *testing.T) {
	afterDeletions(t, func(t *testing.T, c *cluster, short *node) {
		short.packAll()
		require.Equal(t, 409, short.do("PUT", deletedName(0), 1, "late", replicated...), "the running server sees the table")
		require.True(t, short.vote(0, caspaxos.Request{Op: caspaxos.OpQuery, Survey: true}).HasData)
		must(t, short.proc.Remove("/srv/node/d1/objects/1/hashes.pkl"))
		for range 10 {
			for _, n := range c.nodes[:3] {
				require.EqualValues(t, 2<<power, n.pass().Hashmatch)
			}
		}
		require.Len(t, c.nodes[1].files(), deletions)
	})
}

func TestPackedTombstonesReachPeers(t *testing.T) {
	for name, primaries := range map[string][]int{"primary": {0, 1, 3}, "handoff": {1, 2, 3}} {
		for _, increase := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " increase=", increase), func(t *testing.T) {
				afterDeletions(t, func(t *testing.T, c *cluster, short *node) {
					short.packAll()
					want := c.nodes[1].files()
					if c.ring = ringOf(4, primaries...); increase {
						_, _, c.ring = stages(c.ring)
					}
					c.ring = c.ring.WithInfo(ring.Info{Version: 5}) // voters follow only a higher version
					for i := range deletions / 2 {                  // it is stale for these, and empty for the rest
						require.Equal(t, 201, c.nodes[3].do("PUT", deletedName(i), 1, "stale", replicated...))
					}
					c.nodes[3].stop()
					short.pass()
					c.nodes[3].serve()
					short.pass("concurrency = 1")
					time.Sleep(time.Second)
					require.Equal(t, want, c.nodes[3].files())
					require.Equal(t, name == "handoff", short.partitions() == 0)
				})
			})
		}
	}
}

func TestTombstonesThatStayFiles(t *testing.T) {
	afterDeletions(t, func(t *testing.T, c *cluster, short *node) {
		short.rsync = func(context.Context, ...string) (int, []byte, error) { return 0, nil, nil }
		short.pass("sync_method = rsync")
		require.Len(t, short.files(), deletions)

		c.nodes[1].stop()
		short.pass("sync_method = ssync")
		c.nodes[1].serve()
		require.Len(t, short.files(), deletions, "a primary is down")

		c.nodes[1].machine.Disk("/srv/node/d1").SetSize(1)
		short.do("DELETE", "only here", 2, "", replicated...)
		short.pass("sync_method = ssync")
		require.Len(t, short.files(), 1, "a primary lacks it")
	})
}

func TestPeersRestoreDamagedPackedName(t *testing.T) {
	afterDeletions(t, func(t *testing.T, c *cluster, short *node) {
		short.packAll()
		const file = "/srv/node/d1/tombstones/objects.names"
		names, err := host.ReadFile(short.proc, file, 1<<20)
		must(t, err)
		names[20] ^= 1
		must(t, host.ReplaceFile(short.proc, file, names))
		short.pass()
		require.Contains(t, fmt.Sprint(short.takeWarnings()), "names are damaged")
		c.nodes[1].pass()
		time.Sleep(time.Minute)
		require.Len(t, short.files(), 1)
		short.packAll()
	})
}

func TestNoPackingWhileVotersAreNotThePrimaries(t *testing.T) {
	afterDeletions(t, func(t *testing.T, c *cluster, short *node) {
		for part := range uint32(1 << power) {
			voters := *short.vote(part, caspaxos.Request{Op: caspaxos.OpQuery}).Config
			voters.Epoch++
			voters.Ring++
			voters.Members = append(voters.Members, caspaxos.Member{ID: 3})
			require.True(t, short.vote(part, caspaxos.Request{Op: caspaxos.OpJoin, Config: &voters}).Done)
		}
		short.pass()
		require.Len(t, short.files(), deletions)
	})
}
