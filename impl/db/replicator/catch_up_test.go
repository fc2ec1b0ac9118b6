package replicator

import (
	"io/fs"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"apus/impl/db/voters"
	"apus/impl/host"
	"apus/impl/policy"
	"apus/sim/disk"
)

// newStrongCluster returns a cluster of three replicas whose only policy is strongly consistent.
func newStrongCluster(t *testing.T) *cluster { return newStrongClusterOf(t, 3) }

func newStrongClusterOf(t *testing.T, nodes int) *cluster {
	c := newCluster(t, containers, nodes, 3)
	c.close()
	policies, err := policy.NewSet([]policy.Policy{{Name: "zero", Default: true, Strong: true}})
	require.NoError(t, err)
	c.swift.Policies = policies
	for _, n := range c.nodes {
		n.start()
	}
	return c
}

// absentForListings is a file system whose device is unmounted during each directory listing.
type absentForListings struct {
	host.FS
	node *node
}

func (f absentForListings) ReadDir(string) ([]fs.DirEntry, error) {
	f.node.machine.DropOut("/srv/"+f.node.device(), disk.KeepAll)
	return nil, fs.ErrNotExist
}

// maintainVoters updates the voters of the partition of container c. It calls before between
// the vote and the catch-ups.
func (n *node) maintainVoters(before func(*pass)) {
	r := n.replicator()
	pool := r.NewPool()
	defer pool.Close()
	p, err := r.newPass(pool)
	require.NoError(n.t, err)
	defer p.client.Close()
	number, err := strconv.Atoi(n.partition("c"))
	require.NoError(n.t, err)
	catchUps := p.advance(bg, p.ring.Slots()[n.id], uint32(number), map[string]bool{})
	before(p)
	for _, catchUp := range catchUps {
		catchUp()
	}
}

func (n *node) voters() voters.Device {
	return voters.Device{FS: n.machine.Process("test"), Path: "/srv/" + n.device()}
}

func (n *node) isVoter() bool {
	m, err := n.voters().Read(n.partition("c"))
	require.NoError(n.t, err)
	return m.Joined
}

// catchUpDespite checks that a new voter votes only once it has the row that a single
// other voter holds, although fault disturbs the first catch-up from that holder.
func catchUpDespite(t *testing.T, fault func(holder *node, p *pass)) {
	c := newStrongCluster(t)
	defer c.close()
	holder, stale, emptied := c.nodes[0], c.nodes[1], c.nodes[2]
	maintain := func(nodes ...*node) {
		for _, n := range nodes {
			n.maintainVoters(func(*pass) {})
		}
	}
	maintain(holder, stale, emptied, holder, stale, emptied)
	require.True(t, emptied.isVoter())
	holder.put("c", 1, "row")
	require.NoError(t, emptied.voters().Discard(""))

	maintain(stale)
	holder.maintainVoters(func(p *pass) { fault(holder, p) })
	maintain(stale)
	if !emptied.isVoter() {
		holder.reboot(disk.KeepAll)
		maintain(holder, stale)
	}
	require.True(t, emptied.isVoter())
	require.Equal(t, []string{"row"}, emptied.names("c"))
}

func TestCatchUpFromAbsentDevice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		catchUpDespite(t, func(holder *node, p *pass) { p.host.FS = absentForListings{p.host.FS, holder} })
	})
}

func TestCatchUpFailsAnywhere(t *testing.T) {
	i := int64(1)
	for reached := true; reached; i++ {
		synctest.Test(t, func(t *testing.T) {
			var d *disk.Disk
			var failing int64
			catchUpDespite(t, func(holder *node, _ *pass) {
				d, failing = holder.disk, holder.disk.Ops()+i
				d.FailAt(failing, host.ErrIO)
			})
			reached = d.Ops() >= failing
		})
		require.False(t, t.Failed(), "operation %d", i)
	}
	require.Greater(t, i, int64(10), "disk operations of a catch-up")
}

func TestHandoffsOnlyMaintainsVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newStrongCluster(t)
		defer c.close()
		n := c.nodes[0]
		n.options = "handoffs_only = yes"
		require.NoError(t, n.replicator().runOnce(bg))
		require.True(t, n.isVoter())
	})
}
