package reconcile

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/cluster"
	"apus/impl/lib/caspaxos"
	"apus/impl/storage/health"
)

// relinkingSite is a site at the partition power 4, whose disks carry out their orders at once unless they are slow.
type relinkingSite struct {
	*site
	slow []string
}

func newRelinkingSite(t *testing.T, machines, target int) *relinkingSite {
	s := &relinkingSite{site: newSite(t, machines, 1)}
	failures := s.reports
	s.reports = func(all map[string]Report) {
		for _, sel := range s.Disks() {
			present, missed := s.Relinking(sel.Node, "object")
			if report := all[sel.Node.Name]; report.Disks != nil && slices.Contains(append(present, missed...), sel.Disk.Name) {
				p := RelinkProgress{Done: 1, Total: 4, Finished: !slices.Contains(s.slow, sel.Node.Name)}
				report.Disks[sel.Disk.Name] = DiskReport{Relinked: map[string]RelinkProgress{"object": p}}
			}
		}
		failures(all)
	}
	s.target(target)
	return s
}

func (s *relinkingSite) target(power int) {
	_, _, err := s.SetPartPower("", power)
	require.NoError(s.t, err)
}

// stage returns the partition power and the next one, and whether the relinkers may run.
func (s *relinkingSite) stage() string {
	r := s.ring("object")
	return fmt.Sprint(r.PartPower(), r.Info().NextPartPower, s.Builders["object"].Relink)
}

// take takes some steps, and returns the stage after each.
func (s *relinkingSite) take(steps int) (stages []string) {
	for range steps {
		next, _, err := Next(s.Document, s.observe())
		require.NoError(s.t, err)
		s.Document = next
		stages = append(stages, s.stage())
	}
	return stages
}

// run is like pass, for steps that change the number of partitions.
func (s *relinkingSite) run(d time.Duration) {
	for end := s.now.Add(d); s.now.Before(end); s.now = s.now.Add(30 * time.Second) {
		o := s.observe()
		o.Witness = func(*cluster.Node) string { return "" }
		s.watch.Observe(&s.Spec, o.Reports, time.Duration(s.now.UnixNano()))
		next, _, _ := Repair(s.Document, o, &s.watch) // the tests check the rings
		if idle, _ := Idle(s.Document); next == nil && !idle {
			next, _, _ = Next(s.Document, o)
		}
		if next != nil {
			s.Document = next
		}
	}
}

func TestIncreasesFollowEachOther(t *testing.T) {
	s := newRelinkingSite(t, 3, 6)
	p := s.plan()
	assert.Equal(t, []int{0, 3 * (16 + 16 + 64)}, []int{p.Moved, p.Replicas})
	for _, want := range []string{
		"4 5 false", "4 5 true", "5 5 false", "5 5 true", "5 0 false", "5 0 false", "5 6 false", "5 6 true", "6 6 false", "6 6 true", "6 0 false",
	} {
		pending, err := s.Pending()
		require.NoError(t, err)
		require.Equal(t, []string{"apus cluster set-partition-power 6 --policy replicated"}, pending)
		require.Equal(t, []string{want}, s.take(1))
	}
	s.take(1)
	s.requireSettled()
	pending, err := s.Pending()
	require.NoError(t, err)
	assert.Empty(t, pending)
	assert.Equal(t, 4, s.ring("container").PartPower())
}

func TestWhatAnIncreaseWaitsFor(t *testing.T) {
	unhealthy := func(s *relinkingSite) { s.health = func(r *health.Ring) { r.Disks[0].Compared.SavedAt = 1 } }
	report := func(change func(*Report)) func(*relinkingSite) {
		return func(s *relinkingSite) {
			others := s.reports
			s.reports = func(all map[string]Report) { others(all); r := all["s2"]; change(&r); all["s2"] = r }
		}
	}
	all := []int{0, 1, 2, 3, 4}
	for name, c := range map[string]struct {
		cause func(*relinkingSite)
		want  string
		steps []int // that wait
	}{
		"paused":       {func(s *relinkingSite) { s.Paused = true }, "paused", all},
		"machine down": {func(s *relinkingSite) { s.silent = []string{"s2"} }, "s2 does not respond", all},
		"old files":    {report(func(r *Report) { r.Version-- }), "s2 has version", all},
		"recent ring":  {report(func(r *Report) { r.RingsAge = time.Minute }), "too recent", all},
		"relinker":     {func(s *relinkingSite) { s.slow = []string{"s2"} }, "3 of 4 partitions", []int{2, 4}},
		"forced":       {func(s *relinkingSite) { s.slow, s.Forced = []string{"s2"}, true }, "", []int{2, 4}},
		"no relinker":  {report(func(r *Report) { r.Disks = nil }), "s2:d0 has yet to", []int{2, 4}},
		"unhealthy":    {unhealthy, "not healthy", []int{0, 2, 4}},
	} {
		for _, step := range all {
			s := newRelinkingSite(t, 3, 5)
			s.take(step)
			c.cause(s)
			before := s.stage()
			next, _, err := Next(s.Document, s.observe())
			if err == nil {
				s.Document = next
			}
			if waits := slices.Contains(c.steps, step); assert.Equal(t, waits, s.stage() == before, "%s, step %d", name, step) && waits && c.want != "" {
				assert.ErrorContains(t, err, c.want, "%s, step %d", name, step)
			}
		}
	}
}

func TestPreparedIncreaseIsCanceled(t *testing.T) {
	loseVoters := func(s *relinkingSite) {
		s.health = func(r *health.Ring) {
			for id, disk := range r.Disks { // no device votes, although they have seen a later ring
				disk.Voters, disk.NewestRing = map[uint32]caspaxos.Membership{}, 1000
				r.Disks[id] = disk
			}
		}
	}
	for name, cause := range map[string]func(*relinkingSite){"lower target": func(s *relinkingSite) { s.target(4) }, "lost voters": loseVoters} {
		s := newRelinkingSite(t, 3, 6)
		s.take(2)
		cause(s)
		assert.Equal(t, []string{"4 4 false", "4 4 true", "4 0 false"}, s.take(3), name)
	}
}

func TestOnlyTheIncreasingRingWaitsWithOtherChanges(t *testing.T) {
	s := newRelinkingSite(t, 3, 5)
	s.slow = []string{"s1"}
	s.take(2)
	s.join(1, 100)
	s.run(10 * time.Minute)
	assert.Equal(t, []int{4, 3}, []int{len(s.ring("container").Devices()), len(s.ring("object").Devices())})
	assert.Equal(t, "4 5 true", s.stage())
	all, err := Increases(s.Document, s.observe())
	require.NoError(t, err)
	assert.Equal(t, []Increase{{Ring: "object", Power: 4, Target: 5, Step: "relink", Finished: 2, Disks: 3, Percent: 75}}, all)
	s.slow = nil
	s.run(10 * time.Minute)
	assert.Len(t, s.ring("object").Devices(), 4)
	s.requireSettled()
}

// Whenever the machine dies, it is rebuilt without waiting for the relinkers, and returns only after it has caught up.
func TestMachineDiesAtAnyStepOfAnIncrease(t *testing.T) {
	for steps := range 5 {
		s := newRelinkingSite(t, 4, 6)
		s.take(steps)
		s.dead, s.slow = []string{"s1"}, []string{"s1", "s2"}
		s.run(cluster.DefaultRepairAfter + 3*time.Minute)
		require.Equal(t, []string{"s1:d0"}, s.outside(), "after %d steps", steps)

		s.slow = []string{"s1"}
		s.run(time.Hour)
		require.Equal(t, "6 0 false", s.stage())
		s.dead = nil
		s.run(time.Hour)
		require.Equal(t, []string{"object"}, s.Nodes[0].Disks[0].Missed)
		require.Equal(t, []string{"s1:d0"}, s.outside())
		s.set("s1", cluster.Active) // as by "undrain"
		s.run(time.Hour)
		require.Len(t, s.ring("object").Devices(), 3)

		s.slow = nil
		s.run(time.Hour)
		require.Empty(t, s.Nodes[0].Disks[0].Missed)
		require.Len(t, s.ring("object").Devices(), 4)
		s.requireSettled()
	}
}

func TestLinksOfTheNextPowerDoNotHoldUpARebuild(t *testing.T) {
	s := newRelinkingSite(t, 4, 5)
	s.take(2)
	s.health = func(r *health.Ring) {
		if r.Kind == health.Objects {
			r.Disks[1].Compared.Entries = map[uint32]health.Entry{20: {}}
		}
	}
	s.set("s3", cluster.Failed)
	assert.Equal(t, []string{"4 5 false"}, s.take(1))
	assert.Len(t, s.ring("object").Devices(), 3)
}

func TestSilentProxyIsFencedByAnIncrease(t *testing.T) {
	s := newRelinkingSite(t, 3, 5)
	s.join(0, 0)
	s.Nodes[3].Out = true
	others := s.reports
	s.reports = func(all map[string]Report) { others(all); delete(all, s.Nodes[3].Name) }
	s.run(10 * time.Minute)
	assert.Equal(t, "5 0 false", s.stage())
	assert.True(t, s.Nodes[3].Fenced)
}
