package reconcile

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/cluster"
	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
	"apus/impl/storage/health"
	"apus/impl/storage/voterindex"
)

// site is a world with failures, and a leader that watches it.
type site struct {
	*world
	watch Watch
	// dead holds the names of machines and disks, and silent those of machines of which only the agent is down.
	// The disks in readOnly serve reads.
	dead, silent, readOnly []string
	witness                string
}

func newSite(t *testing.T, machines, disks int) *site {
	s := &site{world: newWorld(t, 4, machines, disks)}
	s.reports = func(all map[string]Report) {
		for _, sel := range s.Disks() {
			if name := sel.Node.Name; slices.Contains(s.dead, name) || slices.Contains(s.silent, name) {
				delete(all, name)
			} else if slices.Contains(s.dead, sel.String()) {
				all[name].Disks[sel.Disk.Name] = DiskReport{Problem: "unmounted"}
			} else if slices.Contains(s.readOnly, sel.String()) {
				all[name].Disks[sel.Disk.Name] = DiskReport{Problem: "read-only", Broken: true}
			}
		}
	}
	s.health = func(r *health.Ring) {
		for _, d := range r.Ring.Devices() {
			if n, _, _ := s.Split(d.IP); slices.Contains(s.dead, n.Name) || slices.Contains(s.dead, n.Name+":"+d.Device) {
				r.Disks[d.ID] = health.DeviceStatus{Unusable: "no response"}
			}
		}
	}
	return s
}

// pass runs the leader for a time, and returns why self-repair waits at the end.
func (s *site) pass(d time.Duration) (why error) {
	for end := s.now.Add(d); s.now.Before(end); s.now = s.now.Add(30 * time.Second) {
		o := s.observe()
		o.Witness = func(*cluster.Node) string { return s.witness }
		s.watch.Observe(&s.Spec, o.Reports, time.Duration(s.now.UnixNano()))
		var next *cluster.Document
		if next, _, why = Repair(s.Document, o, &s.watch); next != nil {
			s.Document = next
		} else if idle, _ := Idle(s.Document); !idle {
			_, _ = s.step() // the tests check the rings
		}
	}
	return why
}

// outside returns the disks that are in no ring.
func (s *site) outside() (all []string) {
	rings, err := openRings(s.Document, s.now)
	require.NoError(s.t, err)
	for _, sel := range s.Disks() {
		if !devicesOf(rings)[keyOfDisk(sel)] {
			all = append(all, sel.String())
		}
	}
	return all
}

func (s *site) requireSettled() {
	idle, err := Idle(s.Document)
	require.NoError(s.t, err)
	require.True(s.t, idle)
	for _, r := range s.plan().Rings {
		require.Equal(s.t, Tolerance{Data: 2, Writes: 1}, r.Machines, r.Name)
	}
}

func TestWhatSelfRepairTakesOut(t *testing.T) {
	inTwoZones := func(s *site) {
		for i := range s.Nodes {
			s.Nodes[i].Zone = i / 2
		}
		s.settle()
	}
	for name, c := range map[string]struct {
		machines, disks int
		dead            []string
		prepare         func(*site)
		out             []string
		why             string
	}{
		"a machine":             {4, 2, []string{"s1"}, nil, []string{"s1:d0", "s1:d1"}, ""},
		"a disk":                {3, 2, []string{"s2:d1"}, nil, []string{"s2:d1"}, ""},
		"a read-only disk":      {3, 2, nil, func(s *site) { s.readOnly = []string{"s2:d1"} }, []string{"s2:d1"}, ""},
		"a read-only voter":     {4, 1, nil, func(s *site) { s.readOnly = []string{"s2:d0"}; s.leaveVoters(2) }, nil, "no quorum without"},
		"a machine that drains": {4, 1, []string{"s2"}, func(s *site) { s.set("s2", cluster.Draining) }, []string{"s2:d0"}, ""},
		"no other machine":      {3, 2, []string{"s2"}, nil, nil, "would survive the loss of fewer machines"},
		"no other disk":         {3, 1, []string{"s2:d0"}, nil, nil, "needs 3 disks"},
		"no room":               {4, 1, []string{"s2"}, func(s *site) { s.used = 80 * gib }, nil, "would not fit"},
		"no majority":           {8, 1, []string{"s1", "s2"}, func(s *site) { s.shareAPartition() }, nil, "without a majority"},
		"too many disks":        {7, 1, []string{"s1", "s2"}, nil, nil, "the limit is a quarter"},
		"a whole zone":          {8, 1, []string{"s1", "s2"}, inTwoZones, nil, "all of zone r1z0 is down"},
		"another reaches it":    {4, 1, []string{"s2"}, func(s *site) { s.witness = "s3" }, nil, "s3 reaches s2"},
		"only its agent":        {4, 1, nil, func(s *site) { s.silent = []string{"s2"} }, nil, "s2:d0 still serves"},
		"no other quorum":       {4, 1, []string{"s2"}, func(s *site) { s.leaveVoters(1) }, nil, "no quorum without"},
		"maintenance":           {4, 2, []string{"s2:d0"}, func(s *site) { s.Nodes[1].Maintenance = true }, nil, "s2 is in maintenance"},
		"paused":                {4, 1, []string{"s2"}, func(s *site) { s.Paused = true }, nil, "paused"},
		"off":                   {4, 1, []string{"s2"}, func(s *site) { s.RepairAfter = cluster.NoRepair }, nil, "it is off"},
		"an adopted cluster":    {4, 1, []string{"s2"}, func(s *site) { s.RepairAfter = 0 }, []string{"s2:d0"}, ""},
		"format 1":              {4, 1, []string{"s2"}, func(s *site) { s.Format = 1 }, nil, "is not finished"},
		"an unjoined proxy":     {4, 1, []string{"proxy"}, (*site).adoptProxy, nil, "may still serve"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, c.machines, c.disks)
			if c.prepare != nil {
				c.prepare(s)
			}
			s.dead = append(s.dead, c.dead...)
			require.ErrorAs(t, s.pass(cluster.DefaultRepairAfter), new(Wait))
			require.Empty(t, s.outside())
			why := s.pass(5 * time.Minute)
			if assert.Equal(t, c.out, s.outside()); c.why != "" {
				require.ErrorContains(t, why, c.why)
				return
			}
			require.NoError(t, why)
			s.requireSettled()
		})
	}
}

func (s *site) adoptProxy() {
	s.Nodes = append(s.Nodes, cluster.Node{Name: "proxy", IP: "10.9.9.9", Key: "k", State: cluster.Active})
	others := s.reports
	s.reports = func(all map[string]Report) {
		others(all)
		delete(all, "proxy")
	}
}

// keepVoters makes the primaries of the present rings the voters, whatever the later rings say, until the result is called.
func (s *site) keepVoters() (follow func()) {
	rings, down := map[string]*ring.Ring{}, s.health
	for _, r := range s.Rings {
		rings[r.Name] = s.ring(r.Name)
	}
	s.health = func(r *health.Ring) {
		old := rings[r.Name]
		for id, disk := range r.Disks {
			disk.Voters = map[uint32]caspaxos.Membership{}
			r.Disks[id] = disk
		}
		for p := range uint32(old.Partitions()) {
			config := &caspaxos.Config{Epoch: 1, Ring: old.Info().Version}
			for _, id := range voterindex.PrimaryIDs(old, p) {
				config.Members = append(config.Members, caspaxos.Member{ID: id, Incarnation: "i"})
			}
			for _, m := range config.Members {
				if disk, inRing := r.Disks[m.ID]; inRing {
					disk.Voters[p] = caspaxos.Membership{Incarnation: "i", Joined: true, Config: config, Power: old.PartPower()}
				}
			}
		}
		down(r)
	}
	return func() { s.health = down }
}

// holdOf returns the meta field of the first disk of s2 in a ring, or "gone".
func (s *site) holdOf(name string) string {
	for _, d := range s.ring(name).Devices() {
		if d.IP == s.Nodes[1].IP && d.Device == "d0" {
			require.Equal(s.t, d.Meta != "", len(s.ring(name).PartitionsOf(d)) == 0)
			return d.Meta
		}
	}
	return "gone"
}

func TestFailedDeviceStaysWhileVotersDependOnIt(t *testing.T) {
	const gone, away, givenUp = "gone", caspaxos.MetaAway, caspaxos.MetaGivenUp
	held := [][2]string{{away, away}, {gone, givenUp}}
	for name, c := range map[string]struct {
		fail func(*site)
		// steps has the holds in the account ring, and in those with voters.
		steps [][2]string
	}{
		"out":                 {func(s *site) { s.dead, s.Nodes[1].Disks[0].Out = []string{"s2:d0"}, true }, held},
		"failed, but working": {func(s *site) { s.set("s2:d0", cluster.Failed) }, held},
		"failed":              {func(s *site) { s.dead = []string{"s2:d0"}; s.set("s2:d0", cluster.Failed) }, [][2]string{{gone, gone}}},
		"a failed machine":    {func(s *site) { s.set("s2", cluster.Failed) }, [][2]string{{gone, gone}}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, 4, 2)
			follow := s.keepVoters()
			c.fail(s)
			for _, want := range c.steps {
				_, err := s.step()
				require.NoError(t, err)
				require.Equal(t, []string{want[0], want[1], want[1]}, []string{s.holdOf("account"), s.holdOf("container"), s.holdOf("object")})
			}
			if s.holdOf("object") == gone {
				return
			}
			_, err := s.step()
			require.ErrorContains(t, err, "do not vote yet")
			follow()
			s.settle()
			require.Equal(t, gone, s.holdOf("object"))
		})
	}
}

func TestHeldDeviceIsTakenBack(t *testing.T) {
	s := newSite(t, 4, 1)
	follow := s.keepVoters()
	s.dead = []string{"s2"}
	require.NoError(t, s.pass(time.Hour))
	require.Equal(t, caspaxos.MetaGivenUp, s.holdOf("object"))
	require.False(t, s.Nodes[1].Fenced)
	s.dead = nil
	follow()
	require.NoError(t, s.pass(10*time.Minute))
	require.Empty(t, s.holdOf("object"))
	s.requireSettled()
}

// leaveVoters makes only the first primaries of each partition vote, as if the others were still being caught up.
func (s *site) leaveVoters(n int) {
	down := s.health
	s.health = func(r *health.Ring) {
		for id, disk := range r.Disks {
			disk.Voters = map[uint32]caspaxos.Membership{}
			r.Disks[id] = disk
		}
		for p := range uint32(r.Ring.Partitions()) {
			config := &caspaxos.Config{Epoch: 1}
			for _, d := range r.Ring.Primaries(p) {
				config.Members = append(config.Members, caspaxos.Member{ID: d.ID, Incarnation: "i"})
			}
			for _, m := range config.Members[:n] {
				r.Disks[m.ID].Voters[p] = caspaxos.Membership{Incarnation: "i", Joined: true, Config: config, Power: r.Ring.PartPower()}
			}
		}
		down(r)
	}
}

// shareAPartition gives the names s1 and s2 to two machines that have replicas of one partition.
func (s *site) shareAPartition() {
	for i, d := range s.ring("object").Primaries(0)[:2] {
		n, _, _ := s.Split(d.IP)
		other, _, _ := s.Split([]string{"s1", "s2"}[i])
		n.Name, other.Name = other.Name, n.Name
	}
}

func TestFlappingMachineStaysInTheRings(t *testing.T) {
	s := newSite(t, 4, 1)
	version := s.Version
	for range 5 {
		s.dead = []string{"s2"}
		require.Error(t, s.pass(9*time.Minute))
		s.dead = nil
		require.NoError(t, s.pass(30*time.Second))
	}
	require.Equal(t, version, s.Version)
}

// Whenever the machine returns, the rings get all its disks again, and none leaves a ring while it works.
func TestMachineReturnsAtAnyStep(t *testing.T) {
	for steps := range 4 {
		s := newSite(t, 7, 2)
		require.NoError(t, s.AddPolicy(cluster.Policy{Name: "coded", Data: 6, Parity: 4, PartPower: 4}))
		s.settle()
		s.dead = []string{"s1"}
		_ = s.pass(cluster.DefaultRepairAfter + time.Duration(steps+1)*30*time.Second)
		require.True(t, s.Nodes[0].Out)
		s.dead = nil
		for range 30 {
			before := len(s.ring("object-1").Devices())
			_ = s.pass(30 * time.Second)
			require.GreaterOrEqual(t, len(s.ring("object-1").Devices()), before)
		}
		require.False(t, s.Nodes[0].Out)
		for _, r := range s.Rings {
			require.Len(t, s.ring(r.Name).Devices(), 14, "%s ring, after %d steps", r.Name, steps)
		}
	}
}

func TestWhatIsOutBlocksNoChange(t *testing.T) {
	s := newSite(t, 3, 1)
	s.dead = []string{"s2"}
	require.ErrorContains(t, s.pass(time.Hour), "add disks")
	s.join(1, 100)
	require.NoError(t, s.pass(10*time.Minute))
	require.Equal(t, []string{"s2:d0"}, s.outside())
	s.join(1, 100)
	require.NoError(t, s.pass(10*time.Minute))
	require.Equal(t, []string{"s2:d0"}, s.outside())
	s.requireSettled()

	s.set("s2", cluster.Failed)
	require.NoError(t, s.pass(time.Minute))
	require.Len(t, s.Nodes, 4)
}

func TestDrainedDiskThatStaysOutBlocksNoRepair(t *testing.T) {
	s := newSite(t, 5, 1)
	s.set("s1", cluster.Draining)
	s.settle()
	s.dead = []string{"s1"}
	require.NoError(t, s.pass(time.Hour))
	s.dead = nil
	require.NoError(t, s.pass(time.Hour))
	require.True(t, s.Nodes[0].Disks[0].Out)
	s.dead = []string{"s2"}
	require.NoError(t, s.pass(time.Hour))
	require.Equal(t, []string{"s1:d0", "s2:d0"}, s.outside())
}

func TestReturnedMachineMakesRoomForTheNextRepair(t *testing.T) {
	s := newSite(t, 4, 1)
	s.dead = []string{"s1"}
	require.NoError(t, s.pass(time.Hour))
	require.NotZero(t, s.Nodes[0].Disks[0].Left)
	require.True(t, s.Nodes[0].Fenced)
	s.dead = []string{"s1", "s2"}
	require.Error(t, s.pass(time.Hour))
	s.dead = []string{"s2"}
	require.NoError(t, s.pass(time.Hour))
	require.Equal(t, []string{"s2:d0"}, s.outside())
	require.Zero(t, s.Nodes[0].Disks[0].Left)
	require.False(t, s.Nodes[0].Fenced)
	s.requireSettled()
}
