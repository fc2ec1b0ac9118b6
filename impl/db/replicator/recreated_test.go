package replicator

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/host"
	"apus/impl/policy"
)

// withContainer calls fn with the test's container.
func (n *node) withContainer(fn func(db *store.Container)) {
	n.withPool(func(p *store.Pool) { fn(n.container(p, "c")) })
}

func (n *node) remove(when int64) {
	n.withContainer(func(db *store.Container) {
		require.NoError(n.t, db.Update(bg, func(x *broker.ContainerTx) error { return x.MarkDeleted(at(when)) }))
	})
}

// revive re-creates a deleted container as the container server does.
func (n *node) revive(when int64, policy int) {
	n.withContainer(func(db *store.Container) {
		require.NoError(n.t, db.Update(bg, func(x *broker.ContainerTx) error {
			return errors.Join(x.SetPolicy(policy, at(when)), x.SetPutTimestamp(at(when)), x.SetStatusChangedAt(at(when)))
		}))
	})
}

// converge runs passes, after which all replicas must have policy 1.
func (c *cluster) converge(order ...int) {
	for range 3 {
		for _, i := range order {
			c.nodes[i].pass()
		}
	}
	for i, n := range c.nodes {
		n.withContainer(func(db *store.Container) {
			info, err := db.ReplicationInfo(bg)
			require.NoError(c.t, err)
			if info.Policy != 1 {
				c.t.Errorf("node %d has the policy of the removed container", i)
			}
		})
	}
}

// Node 1 missed the deletion of the container and its re-creation with policy 1. Node 2 had no
// replica until then, so it is unaware of the deletion.
func TestRecreatedPolicyStays(t *testing.T) {
	sim(t, 3, 3, func(t *testing.T, c *cluster) {
		time.Sleep(time.Hour) // now is after all the test's times
		for _, n := range c.nodes[:2] {
			n.withContainer(func(db *store.Container) { n.putTo(db, 1, 0) })
		}
		c.nodes[0].remove(2)
		c.nodes[0].revive(3, 1)
		c.nodes[2].withContainer(func(db *store.Container) { c.nodes[2].putTo(db, 3, 1, "x") })
		c.converge(2, 0, 1)
	})
}

// While node 0 compares a deleted replica, a client re-creates the container with policy 1 on
// nodes 0 and 2.
func TestRecreatedConcurrently(t *testing.T) {
	sim(t, 3, 3, func(t *testing.T, c *cluster) {
		time.Sleep(time.Hour) // now is after all the test's times
		for i, n := range c.nodes {
			n.withContainer(func(db *store.Container) { n.putTo(db, 1, []int{1, 0, 1}[i]) })
			n.remove([]int64{2, 3, 2}[i])
		}
		c.nodes[1].onRequest = sync.OnceFunc(func() {
			c.nodes[0].revive(10, 1)
			c.nodes[2].revive(10, 1)
		})
		c.converge(0, 1, 2)
	})
}

// report marks the container as reported, like the container-updater, and returns whether a report was due.
func (n *node) report() (due bool) {
	n.withContainer(func(db *store.Container) {
		require.NoError(n.t, db.Update(bg, func(x *broker.ContainerTx) error {
			info, err := x.Info()
			if err != nil {
				return err
			}
			due = info.Unreported()
			return x.SetReported(info)
		}))
	})
	return due
}

// Node 3 is a handoff that has missed the deletion of the container and its object. Its report makes
// the account list the container again, and it never corrects that because it is removed.
func TestDeletionIsReportedAgainAfterStaleHandoff(t *testing.T) {
	for name, policies := range map[string]int{"one policy": 1, "two policies": 2} {
		t.Run(name, func(t *testing.T) {
			sim(t, 4, 3, func(t *testing.T, c *cluster) {
				var err error
				c.swift.Policies, err = policy.NewSet([]policy.Policy{{Index: 0, Name: "zero", Default: true}, {Index: 1, Name: "one"}}[:policies])
				require.NoError(t, err)
				time.Sleep(time.Hour) // now is after all the test's times
				primaries, handoff := c.nodes[:3], c.nodes[3]
				handoff.put("c", 1, "o")
				for _, n := range primaries {
					n.put("c", 1)
					n.withContainer(func(db *store.Container) {
						require.NoError(t, db.PutObject(bg, broker.Object{Name: "o", CreatedAt: at(2).Internal(), Deleted: true}))
					})
					n.remove(3)
					require.True(t, n.report())
				}
				primaries[2].stop()
				require.Zero(t, handoff.pass().Remove)
				primaries[2].start()
				for _, n := range c.nodes { // the handoff is the last
					n.report()
				}
				require.EqualValues(t, 1, handoff.pass().Remove)
				for _, n := range primaries {
					require.True(t, n.report(), "node %d", n.id)
				}
				c.passAll()
				for _, n := range primaries {
					require.False(t, n.report(), "node %d, after the replicas agree", n.id)
				}
			})
		})
	}
}

// A database that is restored from a backup keeps its ID, but lacks rows that it has confirmed.
func TestRestoredReplicaGetsRowsAgain(t *testing.T) {
	sim(t, 3, 3, func(t *testing.T, c *cluster) {
		sender, restored := c.nodes[0], c.nodes[1]
		sender.put("c", 1, "a")
		c.passAll()
		var file string
		restored.withContainer(func(db *store.Container) { file = db.File() })
		operator := restored.machine.Process("operator")
		backup, err := host.ReadFile(operator, file, 1<<20)
		require.NoError(t, err)
		sender.put("c", 2, "b")
		sender.pass()
		restored.stop()
		f, err := operator.OpenFile(file, host.ReadWrite, 0)
		require.NoError(t, err)
		_, err = f.WriteAt(backup, 0)
		require.NoError(t, errors.Join(err, f.Close()))
		restored.start()
		require.Equal(t, []string{"a"}, restored.names("c"))
		sender.pass()
		require.Equal(t, []string{"a", "b"}, restored.names("c"))
	})
}
