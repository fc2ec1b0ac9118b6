package reconcile

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/cluster"
	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
	"apus/impl/ring/builder"
	"apus/impl/storage/health"
)

const gib = 1 << 30

// world is a cluster whose agents and data follow every document at once, unless a test says otherwise.
type world struct {
	t   testing.TB
	now time.Time
	*cluster.Document
	used    uint64 // on each disk
	reports func(map[string]Report)
	health  func(*health.Ring)
	voters  []uint64
}

func newWorld(t testing.TB, power, machines, disks int) *world {
	w := &world{t: t, now: time.Unix(1_800_000_000, 0), Document: &cluster.Document{}}
	var err error
	w.Spec, err = cluster.NewSpec(power, 3, "secret", w.now)
	require.NoError(t, err)
	for range machines {
		w.join(disks, 100)
	}
	w.settle()
	return w
}

func (w *world) join(disks int, size uint64) {
	i := int(w.Version)*1000 + len(w.Nodes) + 1
	a := cluster.Applicant{Node: cluster.Node{Name: fmt.Sprint("s", i), IP: fmt.Sprintf("10.0.%d.%d", i/250, i%250), ID: uint64(i), Region: -1, Zone: -1}}
	for d := range disks {
		a.Volumes = append(a.Volumes, cluster.Volume{Path: fmt.Sprint("/srv/node/d", d), Size: size * gib})
	}
	require.NoError(w.t, w.Join(a))
}

func (w *world) set(what string, to cluster.State) {
	sel, err := w.Select(what)
	require.NoError(w.t, err)
	require.NoError(w.t, sel.SetState(to))
}

func (w *world) observe() Observation {
	o := Observation{Now: w.now, Reports: map[string]Report{}, Voters: w.voters, Health: w.status}
	for _, n := range w.Nodes {
		r := Report{Version: w.Version, RingsAge: time.Hour, Disks: map[string]DiskReport{}}
		for _, d := range n.Disks {
			r.Disks[d.Name] = DiskReport{Size: d.Size, Used: w.used}
		}
		if n.State != cluster.Failed {
			o.Reports[n.Name] = r
		}
	}
	if w.reports != nil {
		w.reports(o.Reports)
	}
	return o
}

// status describes empty disks that the daemons have just examined.
func (w *world) status() (*health.Cluster, error) {
	sw, err := w.Swift()
	require.NoError(w.t, err)
	c, at := &health.Cluster{Policies: sw.Policies}, health.UnixTimeOf(w.now)
	for _, spec := range w.Rings {
		r := health.Ring{Name: spec.Name, Ring: w.ring(spec.Name), Disks: map[int]health.DeviceStatus{}}
		r.Kind, r.Policy = spec.Server()
		for _, d := range r.Ring.Devices() {
			r.Disks[d.ID] = health.DeviceStatus{
				Compared: &health.Record{SavedAt: at}, Audited: &health.Record{SavedAt: at}, Voters: soundVoters(r.Ring, d),
			}
		}
		if w.health != nil {
			w.health(&r)
		}
		c.Rings = append(c.Rings, r)
	}
	return c, nil
}

// soundVoters returns the memberships of a device if all primaries of its partitions vote.
func soundVoters(r *ring.Ring, d *ring.Device) map[uint32]caspaxos.Membership {
	voters := map[uint32]caspaxos.Membership{}
	for p := range uint32(r.Partitions()) {
		primaries := r.Primaries(p)
		if !slices.Contains(primaries, d) {
			continue
		}
		config := &caspaxos.Config{Epoch: 1, Ring: r.Info().Version}
		for _, primary := range primaries {
			config.Members = append(config.Members, caspaxos.Member{ID: primary.ID, Incarnation: "a"})
		}
		slices.SortFunc(config.Members, func(a, b caspaxos.Member) int { return a.ID - b.ID })
		voters[p] = caspaxos.Membership{Incarnation: "a", Power: r.PartPower(), Config: config, Joined: true}
	}
	return voters
}

func (w *world) ring(name string) *ring.Ring {
	r, err := w.Builders[name].Ring()
	require.NoError(w.t, err)
	return r
}

// step takes one step, and checks that it moves at most one replica of each partition.
func (w *world) step() (moved int, err error) {
	next, _, err := Next(w.Document, w.observe())
	if err != nil {
		return 0, err
	}
	before := *w
	w.Document = next
	for name := range before.Builders {
		was, is := before.ring(name), w.ring(name)
		for part := range uint32(was.Partitions()) {
			n := 0
			for i, d := range was.Primaries(part) {
				if keyOf(d) != keyOf(is.Primaries(part)[i]) {
					n++
				}
			}
			require.LessOrEqual(w.t, n, 1, "partition %d of the %s ring", part, name)
			moved += n
		}
	}
	return moved, nil
}

func (w *world) settle() (moved int) {
	for range 100 {
		idle, err := Idle(w.Document)
		if require.NoError(w.t, err); idle {
			return moved
		}
		n, err := w.step()
		require.NoError(w.t, err)
		moved += n
	}
	require.Fail(w.t, "the reconciler does not come to an end")
	return 0
}

func (w *world) plan() *Plan {
	p, err := NewPlan(w.Document, w.observe().Reports, w.now)
	require.NoError(w.t, err)
	return p
}

// Whatever the operator asks for, and however often in the middle of a change, the rings end up as the spec says.
func TestRandomChangesConverge(t *testing.T) {
	for seed := range uint64(25) {
		rng := rand.New(rand.NewPCG(seed, 0))
		w := newWorld(t, 5, 6, 2)
		require.NoError(t, w.AddPolicy(cluster.Policy{Name: "coded", Data: 4, Parity: 2, PartPower: 5}))
		w.settle()
		for range 6 {
			n := &w.Nodes[rng.IntN(len(w.Nodes))]
			sel := cluster.Selection{Node: n}
			if len(n.Disks) > 0 && rng.IntN(2) == 0 {
				sel.Disk = &n.Disks[rng.IntN(len(n.Disks))]
			}
			states, before := []cluster.State{cluster.Active, cluster.Draining, cluster.Removing, cluster.Failed}, w.Spec.Clone()
			if rng.IntN(3) == 0 {
				w.join(1+rng.IntN(3), 50+rng.Uint64N(400))
			} else if sel.SetState(states[rng.IntN(len(states))]) != nil {
				continue
			}
			if _, err := NewPlan(w.Document, nil, w.now); err != nil {
				require.ErrorContains(t, err, "add disks first")
				w.Spec = before
			}
			if idle, _ := Idle(w.Document); !idle && rng.IntN(2) == 0 {
				_, err := w.step()
				require.NoError(t, err, "seed %d", seed)
			}
		}
		planned := w.plan()
		require.LessOrEqual(t, planned.Moved, w.settle(), "seed %d", seed)
		require.Zero(t, w.Progress)
		for _, r := range w.Rings {
			b, err := w.Builders[r.Name].Open(w.now)
			require.NoError(t, err)
			require.False(t, Differs(b, targets(&w.Spec, r)), "seed %d", seed)
			require.False(t, slices.ContainsFunc(b.Devices(), func(d builder.Device) bool { return d.Weight == 0 && d.Parts > 0 }), "seed %d", seed)
		}
		require.False(t, slices.ContainsFunc(w.Nodes, func(n cluster.Node) bool { return leaves(n.State) }), "seed %d", seed)
	}
}

func TestWhatAStepWaitsFor(t *testing.T) {
	edit := func(name string, change func(*Report)) func(*world) {
		return func(w *world) {
			w.reports = func(all map[string]Report) { r := all[name]; change(&r); all[name] = r }
		}
	}
	onDisk := func(change func(*health.DeviceStatus)) func(*world) {
		return func(w *world) {
			w.health = func(r *health.Ring) { d := r.Disks[0]; change(&d); r.Disks[0] = d }
		}
	}
	for name, c := range map[string]struct {
		cause  func(*world)
		want   string
		forced bool // the step can be forced
	}{
		"paused":          {func(w *world) { w.Paused = true }, "paused", false},
		"machine down":    {func(w *world) { w.reports = func(all map[string]Report) { delete(all, "s2") } }, "s2 does not respond", false},
		"old files":       {edit("s2", func(r *Report) { r.Version-- }), "s2 has version", false},
		"servers stopped": {edit("s2", func(r *Report) { r.Problem = "stopped" }), "s2: stopped", false},
		"recent ring":     {edit("s3", func(r *Report) { r.RingsAge = time.Minute }), "1m0s remain", false},
		"new disk broken": {edit("s1004", func(r *Report) { r.Disks["d0"] = DiskReport{Problem: "unmounted"} }), "s1004:d0 cannot be used", false},
		"disk failed":     {onDisk(func(d *health.DeviceStatus) { *d = health.DeviceStatus{Unusable: "I/O error"} }), "I/O error", true},
		"not replicated":  {onDisk(func(d *health.DeviceStatus) { d.Compared.SavedAt = 1 }), "not healthy", true},
	} {
		w := newWorld(t, 4, 3, 1)
		w.join(1, 100)
		c.cause(w)
		_, err := w.step()
		assert.ErrorAs(t, err, new(Wait), name)
		assert.ErrorContains(t, err, c.want, name)

		w.Forced = true
		_, err = w.step()
		assert.Equal(t, c.forced, err == nil, "%s, forced: %v", name, err)
		assert.Equal(t, c.forced, !w.Forced, "%s: it forces one step", name)
	}
}

func TestWhichPartitionsOccupyADevice(t *testing.T) {
	const since = 100
	for name, c := range map[string]struct {
		kind  health.Kind
		entry health.Entry
		want  int
	}{
		"only leftovers":  {health.Containers, health.Entry{At: since, Fingerprint: 1}, 0},
		"a database":      {health.Containers, health.Entry{At: since, Fingerprint: 1, Items: 1}, 1},
		"unreadable":      {health.Containers, health.Entry{At: since, Fingerprint: 1, Unknown: []int{2}}, 1},
		"read too early":  {health.Containers, health.Entry{At: since - 1, Fingerprint: 1}, 1},
		"never read":      {health.Accounts, health.Entry{At: since, Fresh: true}, 1},
		"only tombstones": {health.Objects, health.Entry{At: since, Fingerprint: 1}, 1},
	} {
		assert.Equal(t, c.want, occupied(c.kind, &health.Record{Entries: map[uint32]health.Entry{7: c.entry}}, since), name)
	}
}

func TestZonesReloadInTurn(t *testing.T) {
	w := newWorld(t, 4, 4, 1)
	w.Nodes[3].Zone = 1
	w.settle()
	set := func(value string) { require.NoError(t, w.Set("proxy-server.conf", "DEFAULT", "log_name", value)) }
	outdated := func() (names []string) {
		_, _ = w.step() // the names show whether it has waited
		for _, n := range w.Outdated() {
			names = append(names, n.Name)
		}
		return names
	}
	set("broken")
	require.Equal(t, []string{"s2", "s3"}, outdated())
	w.reports = func(all map[string]Report) { all["s4"] = Report{Version: w.Version, Reloading: true} }
	require.Equal(t, []string{"s2", "s3"}, outdated(), "it stops where a configuration does not load")
	set("corrected")
	require.Equal(t, []string{"s1", "s2", "s3"}, outdated(), "the correction reaches that machine")
	require.Equal(t, []string{"s2", "s3"}, outdated(), "and its zone")
	require.Equal(t, w.Digest(&w.Nodes[3]), w.Nodes[3].Config)
	w.reports = func(all map[string]Report) { all["s4"] = Report{Version: w.Version, Stopped: true} }
	require.Equal(t, []string{"s2", "s3"}, outdated(), "it stops where a configuration has ended the servers")
	w.reports = func(all map[string]Report) { delete(all, "s2") }
	require.Equal(t, []string{"s3"}, outdated())
	require.Empty(t, outdated(), "a machine that is down holds up no other")

	w.reports = func(all map[string]Report) {
		all["s2"], all["s3"] = Report{Version: w.Version, Reloading: true}, Report{Version: w.Version, Reloading: true}
	}
	set("corrected again")
	outdated()
	require.Equal(t, []string{"s1", "s4"}, outdated(), "a correction reaches two zones that cannot load their files")
}

func TestFirstRingsWaitForMachines(t *testing.T) {
	w := &world{t: t, Document: &cluster.Document{}}
	w.Spec, _ = cluster.NewSpec(4, 3, "secret", w.now)
	w.join(3, 100)
	w.join(0, 0)
	_, err := w.step()
	require.EqualError(t, err, "1 of 3 machines with disks have joined")
	w.Nodes[1].State = cluster.Failed
	_, err = w.step()
	require.NoError(t, err)
	require.Len(t, w.Nodes, 1, "a machine can leave before there are rings")
	w.join(1, 100)
	w.join(1, 10)
	w.settle()
	require.Equal(t, Tolerance{Data: 2, Writes: 1}, w.plan().Rings[2].Machines, "dispersion comes before the weights")
}

func TestMachineLeavesLast(t *testing.T) {
	w := newWorld(t, 4, 4, 1)
	w.set("s2", cluster.Removing)
	_, err := w.step()
	require.NoError(t, err)

	w.Forced, w.health = true, func(r *health.Ring) {
		r.Disks[1].Compared.Entries = map[uint32]health.Entry{3: {At: health.UnixTimeOf(w.now), Handoff: true, Items: 1}}
	}
	_, err = w.step()
	require.NoError(t, err)
	require.Len(t, w.ring("object").Devices(), 4, "not even a forced step removes a device with data")
	_, err = w.step()
	require.ErrorAs(t, err, new(Wait))

	w.health = func(r *health.Ring) { r.Disks[1].Compared.SavedAt = 1 }
	_, err = w.step()
	require.ErrorContains(t, err, "check that its replicator runs", "it may have received data since it was found empty")

	w.health, w.voters = nil, []uint64{1, 2, 3}
	for err = nil; err == nil; {
		_, err = w.step()
	}
	require.ErrorContains(t, err, "still votes")
	require.Len(t, w.ring("object").Devices(), 3)
	w.voters = []uint64{1, 3, 4}
	w.settle()
	require.Len(t, w.Nodes, 3)
}

// Full disks keep a drain from finishing. A forced step adds new ones, and does not take the drain for finished.
func TestForcedStep(t *testing.T) {
	for _, state := range []cluster.State{cluster.Draining, cluster.Removing} {
		w := newWorld(t, 5, 4, 1)
		w.set("s2", state)
		for w.ring("object").Devices()[1].Weight > 0 {
			_, err := w.step()
			require.NoError(t, err)
		}
		w.health = func(r *health.Ring) {
			r.Disks[1].Compared.Entries = map[uint32]health.Entry{3: {At: health.UnixTimeOf(w.now), Handoff: true, Items: 1}}
		}
		for _, devices := range []int{4, 5} {
			w.Forced = true
			_, err := w.step()
			require.NoError(t, err)
			require.Len(t, w.ring("object").Devices(), devices)
			idle, _ := Idle(w.Document)
			require.False(t, idle)
			w.join(1, 100)
		}
	}
}

func TestRebuildsComeOneAtATime(t *testing.T) {
	w := newWorld(t, 5, 5, 1)
	w.set("s2:d0", cluster.Failed)
	w.set("s3:d0", cluster.Failed)
	for len(w.Nodes[1].Disks) > 0 {
		_, err := w.step()
		require.NoError(t, err)
	}
	for lacking, waits := range []bool{0: true, 1: false, 2: false} { // the IDs of s1, s2 and s3
		w.health = func(r *health.Ring) {
			r.Disks[4].Compared.Entries = map[uint32]health.Entry{0: {At: health.UnixTimeOf(w.now), Missing: 1, Lacking: []int{lacking}}}
		}
		_, _, err := Next(w.Document, w.observe())
		require.Equal(t, waits, err != nil, "%d: %v", lacking, err)
	}
}

func TestOnlyTheOperatorMarksADiskAsFailed(t *testing.T) {
	w := newWorld(t, 5, 5, 1)
	w.join(1, 100)
	w.health = func(r *health.Ring) {
		for _, d := range r.Ring.Devices() {
			if d.IP == "10.0.0.2" {
				r.Disks[d.ID] = health.DeviceStatus{Unusable: "I/O error"}
			}
		}
	}
	_, err := w.step()
	require.ErrorAs(t, err, new(Wait))

	lost := 0
	for _, r := range w.Rings {
		lost += len(w.ring(r.Name).PartitionsOf(w.ring(r.Name).Devices()[1]))
	}
	w.set("s2:d0", cluster.Failed)
	moved, err := w.step()
	require.NoError(t, err)
	require.Equal(t, lost, moved, "only its replicas move, although another machine has joined")
	w.settle()
}

func TestPlan(t *testing.T) {
	for name, c := range map[string]struct {
		machines    int
		used        uint64
		change      func(*world)
		risk, error string
	}{
		"grow":               {machines: 3, used: 95, change: func(w *world) { w.used = 0; w.join(2, 100) }},
		"drain one of four":  {machines: 4, used: 60, change: func(w *world) { w.set("s1", cluster.Draining) }},
		"drain does not fit": {machines: 4, used: 70, change: func(w *world) { w.set("s1", cluster.Draining) }, risk: "would not fit"},
		"drain one of three": {machines: 3, change: func(w *world) { w.set("s1", cluster.Removing) }, risk: "fewer machines: 1 instead of 2"},
		"one zone":           {machines: 3, change: func(w *world) { w.Nodes[1].Zone, w.Nodes[2].Zone = 1, 1 }, risk: "fewer zones"},
		"too few disks":      {machines: 3, change: func(w *world) { w.set("s1", cluster.Failed); w.set("s2", cluster.Failed) }, error: "needs 3 disks"},
		"two failed":         {machines: 6, change: func(w *world) { w.set("s1", cluster.Failed); w.set("s2", cluster.Failed) }, risk: "without a majority"},
		"policy of one copy": {machines: 3, change: func(w *world) { _ = w.AddPolicy(cluster.Policy{Name: "p", Replicas: 1, PartPower: 4, Eventual: true}) }, risk: "single machine"},
		"too many fragments": {machines: 3, change: func(w *world) { _ = w.AddPolicy(cluster.Policy{Name: "p", Data: 8, Parity: 3, PartPower: 4}) }, error: "needs 11 disks"},
	} {
		w := newWorld(t, 8, c.machines, 2)
		w.used = c.used * gib
		c.change(w)
		p, err := NewPlan(w.Document, w.observe().Reports, w.now)
		switch {
		case c.error != "":
			assert.ErrorContains(t, err, c.error, name)
		case !assert.NoError(t, err, name):
		case c.risk != "":
			assert.Contains(t, fmt.Sprint(p.Risks), c.risk, name)
		default:
			assert.Empty(t, p.Risks, name)
			assert.Equal(t, w.settle(), p.Moved, name)
		}
	}
}

func TestPlanEstimatesBytes(t *testing.T) {
	w := newWorld(t, 8, 4, 2)
	w.used = 60 * gib
	w.set("s1", cluster.Draining)
	p := w.plan()
	assert.InEpsilon(t, 120*gib, float64(p.Bytes), 0.01)
	assert.InDelta(t, 80, p.FullestPercent, 1)
	want := Tolerances{Tolerance{2, 1}, Tolerance{2, 1}, Tolerance{2, 1}}
	assert.Equal(t, RingPlan{"object", "replicated", want, want}, p.Rings[2])
}

// Rings that were set up by hand stay as they are, however badly they are balanced.
func TestAdoptionMovesNothing(t *testing.T) {
	w := newWorld(t, 6, 3, 2)
	builders := map[string]*builder.Builder{}
	for i, r := range w.Rings {
		b, err := w.Builders[r.Name].Open(w.now)
		require.NoError(t, err)
		_, err = b.AddDevice(ring.Device{Region: 1, Zone: 9, IP: "10.0.9.9", Port: 6000 + i, Device: r.Name, Weight: 500})
		require.NoError(t, err)
		b.PretendAllMoved()
		_, err = b.Rebalance(builder.SeedNumber(1))
		require.NoError(t, err)
		builders[r.Name] = b
	}
	_, err := cluster.Adopt(cluster.Handover{Files: w.Files, Builders: builders, Members: strings.Repeat("0", 64)}, w.now)
	require.ErrorIs(t, err, cluster.ErrForeignTLS, "the first agent would lock the other machines out")
	_, err = cluster.Adopt(cluster.Handover{Files: w.Files, Builders: builders, Members: strings.Repeat("0", 64) + " s1 " + w.Nodes[0].IP}, w.now)
	require.NoError(t, err, "the other machines have been locked out")
	w.Files[cluster.SwiftConf] = strings.Replace(w.Files[cluster.SwiftConf], "mode = require", "", 1)
	d, err := cluster.Adopt(cluster.Handover{Files: w.Files, Builders: builders}, w.now)
	require.NoError(t, err)
	idle, err := Idle(d)
	require.NoError(t, err)
	require.True(t, idle)
	require.Len(t, d.Nodes[3].Disks, 3)

	require.NoError(t, builders["object"].SetWeight(0, 1))
	_, err = cluster.Adopt(cluster.Handover{Files: w.Files, Builders: builders}, w.now)
	require.ErrorContains(t, err, "object.builder: it has changes that are not in its ring")
}

// BenchmarkPlan plans the drain of a machine in a cluster of 1,000 disks, with a replicated and an erasure-coded policy.
func BenchmarkPlan(b *testing.B) {
	w := newWorld(b, 17, 50, 20)
	require.NoError(b, w.AddPolicy(cluster.Policy{Name: "coded", Data: 8, Parity: 4, PartPower: 17}))
	w.Offer(&w.Rings[3])
	for i := range w.Nodes { // instead of 50 reloads
		w.Nodes[i].Config = w.Digest(&w.Nodes[i])
	}
	w.settle()
	w.set("s1", cluster.Removing)
	for b.Loop() {
		require.NotZero(b, w.plan().Moved)
	}
	b.ReportMetric(float64(len(w.Encode()))/(1<<20), "MiB/document")
}

// No step places the replicas of a partition worse than they are before and after the change.
func TestStepsKeepTheTolerance(t *testing.T) {
	for seed := range uint64(24) {
		rng := rand.New(rand.NewPCG(seed, 1))
		w := newWorld(t, 5, 3+rng.IntN(4), 1+rng.IntN(3))
		if parity := 1 + rng.IntN(2); seed%2 == 0 && len(w.Nodes) >= 2+parity {
			require.NoError(t, w.AddPolicy(cluster.Policy{Name: "coded", Data: 2, Parity: parity, PartPower: 5}))
			w.settle()
		}
		for range 4 {
			before, spec := w.plan(), w.Spec.Clone()
			switch n := w.Nodes[rng.IntN(len(w.Nodes))]; {
			case rng.IntN(2) == 0:
				w.join(1+rng.IntN(3), 50+rng.Uint64N(400))
			case rng.IntN(2) == 0 && len(n.Disks) > 0:
				w.set(n.Name+":"+n.Disks[0].Name, cluster.Removing)
			default:
				w.set(n.Name, cluster.Removing)
			}
			p, err := NewPlan(w.Document, nil, w.now)
			if err != nil {
				w.Spec = spec
				continue
			}
			for i, r := range p.Rings {
				assert.Equal(t, r.Tolerances.min(before.Rings[i].Tolerances), r.During, "seed %d, the %s ring", seed, r.Name)
			}
			w.settle()
		}
	}
}

func TestPlanCountsFailedMachinesDuringTheChange(t *testing.T) {
	w := newWorld(t, 5, 4, 1)
	w.set(w.Nodes[0].Name, cluster.Failed)
	r := w.plan().Rings[0]
	require.Equal(t, []Tolerance{{Data: 1, Writes: 0}, {Data: 2, Writes: 1}}, []Tolerance{r.During.Machines, r.Machines})
}
