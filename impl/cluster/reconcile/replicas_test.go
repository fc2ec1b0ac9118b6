package reconcile

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/cluster"
	"apus/impl/lib/caspaxos"
	"apus/impl/policy"
	"apus/impl/ring/builder"
	"apus/impl/storage/health"
)

// newSingle returns a cluster that has started on one disk, and which further machines have joined.
func newSingle(t *testing.T, joined int) *world {
	w := &world{t: t, now: time.Unix(1_800_000_000, 0), Document: &cluster.Document{}, used: gib}
	var err error
	w.Spec, err = cluster.NewSpec(6, 1, "secret", w.now)
	require.NoError(t, err)
	w.SetStrong()
	w.join(2, 100)
	w.settle()
	for range joined {
		w.join(1, 200)
	}
	return w
}

// requireRings checks the replicas of the account, container and object rings.
func (w *world) requireRings(replicas [3]int) {
	for i, r := range w.Rings {
		built := w.ring(r.Name)
		require.Equal(w.t, replicas[i], built.Replicas())
		for part := uint32(0); i > 0 && int(part) < built.Partitions(); part++ {
			require.Zero(w.t, built.Assigned(0, part).ID, "the sole voter keeps partition %d", part)
		}
	}
}

func TestReplicasAreAddedOneAtATime(t *testing.T) {
	w := newSingle(t, 3)
	require.Zero(t, w.settle())
	require.Len(t, w.ring("object").Devices(), 1)

	require.NoError(t, w.SetReplicas("", 3))
	pending, err := w.Pending()
	require.NoError(t, err)
	require.Contains(t, pending, "apus cluster set-replicas 3 --policy replicated")
	p := w.plan()
	require.Empty(t, p.Risks)
	require.GreaterOrEqual(t, p.Bytes, uint64(2*gib))
	require.Equal(t, Tolerance{Data: 2, Writes: 1}, p.Rings[2].Machines)
	require.Zero(t, p.Rings[2].During.Machines)
	for _, replicas := range [][3]int{{2, 1, 1}, {3, 2, 2}, {3, 3, 3}} {
		_, err := w.step()
		require.NoError(t, err)
		w.requireRings(replicas)
	}
	w.settle()
	require.Len(t, w.ring("object").Devices(), 5)
	require.ErrorContains(t, w.SetReplicas("", 3), "already")
}

func TestFailureDuringGrowth(t *testing.T) {
	for steps := 0; steps <= 3; steps++ {
		for victim, risky := range map[int]bool{0: true, 1: false} {
			w := grownBy(t, steps)
			w.set(w.Nodes[victim].Name, cluster.Failed)
			require.Equal(t, risky, len(w.plan().Risks) > 0, "machine %d fails after %d steps", victim, steps)
			for range 2 {
				_, err := w.step()
				require.NoError(t, err)
				require.NoError(t, (&policy.Policy{Strong: true}).Fits(w.ring("object")), "machine %d fails after %d steps", victim, steps)
			}
			w.settle()
			require.Equal(t, 3, w.ring("object").Replicas())
		}
	}
}

func TestSingleDiskRefusals(t *testing.T) {
	w := newSingle(t, 0)
	require.ErrorContains(t, w.SetReplicas("", 2), "only be raised to 3")
	require.ErrorContains(t, w.SetReplicas("other", 3), "no policy")
	require.ErrorContains(t, w.AddPolicy(cluster.Policy{Name: "p", Replicas: 3}), cluster.RaiseCommand)

	w.set(w.Nodes[0].Name+":d0", cluster.Draining)
	_, err := NewPlan(w.Document, nil, w.now)
	require.ErrorContains(t, err, "cannot move")

	w.set(w.Nodes[0].Name+":d0", cluster.Active)
	require.NoError(t, w.SetReplicas("", 3))
	_, err = NewPlan(w.Document, nil, w.now)
	require.ErrorContains(t, err, "needs 3 disks, and only 2")
}

// grownBy returns a cluster after some steps of its growth.
func grownBy(t *testing.T, steps int) *world {
	w := newSingle(t, 3)
	require.NoError(t, w.SetReplicas("", 3))
	for range steps {
		_, err := w.step()
		require.NoError(t, err)
	}
	return w
}

func TestAdoptionContinuesAGrowth(t *testing.T) {
	w, builders := grownBy(t, 2), map[string]*builder.Builder{}
	for name, b := range w.Builders {
		var err error
		builders[name], err = b.Open(w.now)
		require.NoError(t, err)
	}
	d, _ := cluster.Adopt(cluster.Handover{Files: w.Files, Builders: builders}, w.now) // it lacks the members file
	for _, r := range d.Rings {
		require.Equal(t, 3, r.Replicas, r.Name)
	}
}

func TestForcedStepSparesSoleVoters(t *testing.T) {
	w := grownBy(t, 3)
	sole := caspaxos.Membership{Incarnation: "a", Power: 6, Joined: true, Config: &caspaxos.Config{Epoch: 1, Members: []caspaxos.Member{{Incarnation: "a"}}}}
	w.Forced, w.health = true, func(r *health.Ring) {
		for id, disk := range r.Disks {
			if disk.Voters = map[uint32]caspaxos.Membership{}; id == 0 {
				disk.Voters[0] = sole
			}
			r.Disks[id] = disk
		}
	}
	_, err := w.step()
	require.ErrorContains(t, err, "still the only voter")
}

// Only the voters tell whether the first disk is still needed, and checkRemoval asks them.
func TestSelfRepairIgnoresTheGuessOfAPlan(t *testing.T) {
	w := grownBy(t, 3)
	w.Nodes[0].Disks[0].Out = true
	require.NotEmpty(t, w.plan().Risks)
	require.NoError(t, checkPlan(w.Document, nil, w.observe()))

	w.Nodes[0].Disks[0].Out, w.Nodes[1].Disks[0].Out, w.Nodes[2].Disks[0].Out = false, true, true
	p := w.plan()
	require.Contains(t, p.Risks[0], "without a majority")
	require.Contains(t, p.Remedy(p.Risks[0]), "back")
}

func TestPolicyIsOfferedAfterTheGrowth(t *testing.T) {
	w := grownBy(t, 1)
	require.NoError(t, w.AddPolicy(cluster.Policy{Name: "p", Replicas: 3, PartPower: 4, Eventual: true}))
	for w.ring("container").Replicas() < 3 {
		_, err := w.step()
		require.NoError(t, err)
		require.True(t, w.Rings[3].Pending)
	}
	w.settle()
	require.False(t, w.Rings[3].Pending)
}

func TestAccountsFirst(t *testing.T) {
	ring := func(name string, has float64, wants int) *ringState {
		b, err := builder.New(time.Now, 4, has, 1)
		require.NoError(t, err)
		return &ringState{Ring: cluster.Ring{Name: name, Replicas: wants}, builder: b}
	}
	for name, c := range map[string]struct {
		rings []*ringState
		want  []string
	}{
		"all have one replica": {
			[]*ringState{ring("account", 1, 3), ring("container", 1, 3), ring("object", 1, 3)}, []string{"account"},
		},
		"the account ring has two":   {[]*ringState{ring("account", 2, 3), ring("object", 1, 3)}, []string{"account", "object"}},
		"the account ring keeps one": {[]*ringState{ring("account", 1, 1), ring("object", 1, 3)}, []string{"account", "object"}},
		"the account ring is done":   {[]*ringState{ring("object", 1, 3)}, []string{"object"}},
		"another ring has two":       {[]*ringState{ring("account", 1, 3), ring("object", 2, 3)}, []string{"account", "object"}},
		"another ring keeps one":     {[]*ringState{ring("account", 1, 3), ring("object", 1, 1)}, []string{"account", "object"}},
	} {
		var got []string
		for _, r := range accountsFirst(c.rings) {
			got = append(got, r.Name)
		}
		require.Equal(t, c.want, got, name)
	}
}
