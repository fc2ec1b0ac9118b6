package replicator

import (
	"path"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/db/store"
	"apus/impl/host"
)

// A new voter gets the rows that are only in the server's log, because the server is waiting
// for the lock of another container.
func TestSyncFullyIncludesLoggedRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, containers, 2, 2)
		defer c.close()
		n := c.nodes[0]
		n.put("c", 1)
		n.put("locked", 1)
		n.withPool(func(server *store.Pool) {
			locked := n.container(server, "locked")
			lock, err := n.machine.Process("other").OpenFile(path.Join(path.Dir(locked.File()), ".lock"), host.ReadWrite|host.Create, 0o644)
			require.NoError(t, err)
			defer lock.Close()
			n.putTo(locked, 2, 0, "first")
			require.NoError(t, lock.TryLock(host.Exclusively))
			time.Sleep(store.VisibilityDelay)
			n.putTo(n.container(server, "c"), 2, 0, "late")
			time.Sleep(store.VisibilityDelay)

			r := n.replicator()
			pool := r.NewPool()
			defer pool.Close()
			p, err := r.newPass(pool)
			require.NoError(t, err)
			defer p.client.Close()
			number, err := strconv.Atoi(c.partition("c"))
			require.NoError(t, err)
			require.NoError(t, p.syncFully(bg, p.ring.Slots()[0], uint32(number), p.ring.Slots()[1]))
			require.Equal(t, []string{"late"}, c.nodes[1].names("c"))
		})
	})
}
