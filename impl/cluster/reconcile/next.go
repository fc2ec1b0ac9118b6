package reconcile

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"apus/impl/cluster"
	"apus/impl/ring"
	"apus/impl/ring/builder"
	"apus/impl/storage/health"
)

// Report is what an agent says about its node.
type Report struct {
	// Version is that of the document whose files the node has.
	Version uint64 `json:"version"`
	// RingsAge is how long the agent has had the rings of that document.
	RingsAge time.Duration `json:"rings_age"`
	// Problem says why the node's servers do not run with those files, if so.
	Problem string `json:"problem,omitempty"`
	// Reloading means that the Problem is a reload in progress, and Stopped that no servers run.
	Reloading bool                  `json:"reloading,omitempty"`
	Stopped   bool                  `json:"stopped,omitempty"`
	Disks     map[string]DiskReport `json:"disks"`
	// KnowsDefaults is set by every agent whose release has [AddDefaults].
	KnowsDefaults bool `json:"knows_defaults,omitempty"`
}

// DiskReport describes a disk. Used is 0 for a directory that may share its file system.
type DiskReport struct {
	Size    uint64 `json:"size"`
	Used    uint64 `json:"used"`
	Problem string `json:"problem,omitempty"`
	// Broken means that the disk with the Problem is mounted, so that its servers may still read it.
	Broken bool `json:"broken,omitempty"`
	// Relinked has the rings for which the document of the Report orders the relinker, by name.
	Relinked map[string]RelinkProgress `json:"relinked,omitempty"`
}

// Observation is what the reconciler knows of the cluster.
type Observation struct {
	Now time.Time
	// Reports has the nodes that have responded, by name.
	Reports map[string]Report
	// Voters holds the IDs of the agents that vote on the document.
	Voters []uint64
	// Health returns the status of the document's rings. That is costly, so Next calls it only when nothing else keeps it waiting.
	Health func() (*health.Cluster, error)
	// Witness returns the name of a member whose agent reaches that of a node, or "". Only Repair calls it.
	Witness func(*cluster.Node) string
}

// ringState is a ring of the document, with its wanted devices.
type ringState struct {
	cluster.Ring
	builder *builder.Builder
	targets []Target
	// pending means that it needs another step, or has to settle after its last.
	pending bool
	// converging is that of its cluster.Builder, and strong reports that strongly consistent requests depend on its voters.
	converging, strong bool
}

func openRings(d *cluster.Document, now time.Time) ([]*ringState, error) {
	var all []*ringState
	for _, r := range d.Rings {
		s, stored := &ringState{Ring: r, strong: d.IsStrong(r), targets: targets(&d.Spec, r)}, d.Builders[r.Name]
		var err error
		if stored.File == nil {
			s.builder, err = newBuilder(r, now)
		} else {
			s.builder, err = stored.Open(now)
		}
		if err != nil {
			return nil, fmt.Errorf("the %s ring: %w", r.Name, err)
		}
		s.pending, s.converging = stored.Converging || Differs(s.builder, s.targets) || s.lacksReplicas(s.builder), stored.Converging
		all = append(all, s)
	}
	return all, nil
}

// newBuilder returns a builder whose overload puts the dispersion of replicas before the weights.
func newBuilder(r cluster.Ring, now time.Time) (*builder.Builder, error) {
	b, err := builder.New(func() time.Time { return now }, r.PartPower, float64(r.Replicas), 1)
	if err != nil {
		return nil, err
	}
	return b, b.SetOverload(1000)
}

// targets returns the devices that a spec wants in a ring.
func targets(s *cluster.Spec, r cluster.Ring) (all []Target) {
	kind, _ := r.Server()
	port := s.Port(string(kind))
	for _, n := range s.Nodes {
		for _, d := range n.Disks {
			weight, used := d.Weights[r.Name]
			failed := d.State == cluster.Failed || d.Out
			if !used || d.State == cluster.Removing && !failed {
				continue
			} else if d.State != cluster.Active || failed || slices.Contains(d.Missed, r.Name) {
				weight = 0
			}
			all = append(all, Target{Failed: failed, Device: ring.Device{
				Region: n.Region, Zone: n.Zone, IP: n.IP, Port: port, ReplicationIP: n.IP, ReplicationPort: port, Device: d.Name, Weight: weight,
			}})
		}
	}
	return all
}

// Idle reports whether Next has nothing to do, whatever it observes.
func Idle(d *cluster.Document) (bool, error) {
	if d.Released {
		return true, nil
	}
	rings, err := openRings(d, time.Time{})
	unfinished := slices.ContainsFunc(rings, func(r *ringState) bool { return r.pending || r.Pending || r.raising() })
	leaving := slices.ContainsFunc(d.Nodes, func(n cluster.Node) bool {
		return leaves(n.State) || slices.ContainsFunc(n.Disks, func(d cluster.Disk) bool { return leaves(d.State) })
	})
	configured := d.Built() && len(d.Outdated()) == 0
	return configured && !unfinished && !leaving && !d.Forced, err
}

func leaves(s cluster.State) bool { return s == cluster.Removing || s == cluster.Failed }

// Next returns the successor of a document that is not Idle, and what it changes. The error is a Wait if that must come later.
func Next(d *cluster.Document, o Observation) (next *cluster.Document, what string, err error) {
	rings, err := openRings(d, o.Now)
	if err != nil {
		return nil, "", err
	}
	next = d.Successor()
	if len(d.Builders) == 0 { // no ring holds up what is leaving
		if what = forget(next, rings, o.Voters); what != "" {
			return next, what, nil
		}
	}
	if !d.Built() {
		what, err = build(next, rings)
		return next, what, err
	}
	if len(d.Outdated()) > 0 {
		what, err = reloadZone(next, o.Reports)
		return next, what, err
	}
	age, err := installed(d, o.Reports)
	if err != nil {
		return nil, "", err
	}
	if i := slices.IndexFunc(next.Rings, func(r cluster.Ring) bool { return r.Pending }); i >= 0 && !slices.ContainsFunc(rings, (*ringState).mayHaveSoleVoter) {
		next.Offer(&next.Rings[i])
		next.Revision++
		return next, "offer the policy of the " + next.Rings[i].Name + " ring to clients", nil
	}
	if d.Paused {
		return nil, "", errPaused
	} else if left := stepInterval(d) - age; left > 0 {
		return nil, "", waitf("the last step is too recent; %v remain", left.Round(time.Second))
	}
	if what = forget(next, rings, o.Voters); what != "" {
		return next, what, nil
	}
	what, err = stepPowerOrRings(next, rings, o, Cutoff(o.Now.Add(-age), o.Now))
	return next, what, err
}

// minStepInterval lets every daemon notice a ring.
const minStepInterval = ring.ReloadInterval + 5*time.Second

func stepInterval(d *cluster.Document) time.Duration { return max(d.StepInterval, minStepInterval) }

const errPaused = Wait(`the reconciler is paused; "apus cluster resume" continues`)

// build creates the rings that do not exist yet. They hold no data, and so take all their steps at once.
func build(next *cluster.Document, rings []*ringState) (what string, err error) {
	stores := len(slices.DeleteFunc(slices.Clone(next.Nodes), func(n cluster.Node) bool { return !n.Stores() }))
	if len(next.Builders) == 0 && stores < next.MinNodes {
		return "", waitf("%d of %d machines with disks have joined", stores, next.MinNodes)
	}
	var names []string
	for _, r := range rings {
		if next.Builders[r.Name].File != nil {
			continue
		}
		if len(r.targets) < r.Replicas {
			return "", waitf("the %s ring needs %d disks, and the cluster has %d; add disks or machines", r.Name, r.Replicas, len(r.targets))
		}
		if _, _, err := converge(r); err != nil {
			return "", err
		}
		if err := store(next, r, false); err != nil {
			return "", err
		}
		names = append(names, r.Name)
	}
	next.RingsVersion = next.Version
	return "build the rings " + strings.Join(names, ", "), nil
}

func store(next *cluster.Document, r *ringState, converging bool) error {
	file, err := r.builder.Encode()
	if next.Builders == nil {
		next.Builders = map[string]cluster.Builder{}
	}
	next.Builders[r.Name] = cluster.Builder{File: file, Converging: converging}
	return err
}

// installed returns a Wait unless every node that is not out serves with the files of the document, and otherwise for how long all have had its rings.
func installed(d *cluster.Document, reports map[string]Report) (age time.Duration, err error) {
	age = maxReplicationAge + d.StepInterval
	for _, n := range d.Nodes {
		switch r, responds := reports[n.Name]; {
		case n.State == cluster.Failed, n.Out:
		case n.ID == 0:
			return 0, waitf(`%s has not joined, or is locked out; run the command from "apus cluster token" on it`, n.IP)
		case !responds:
			return 0, waitf("%s does not respond", n.Name)
		case r.Problem != "":
			return 0, waitf("%s: %s", n.Name, r.Problem)
		case r.Version != d.Version:
			return 0, waitf("%s has version %d of the files instead of %d", n.Name, r.Version, d.Version)
		default:
			age = min(age, r.RingsAge)
		}
	}
	return age, nil
}

// forget takes the disks and nodes that are leaving out of the spec, once no ring has them.
func forget(next *cluster.Document, rings []*ringState, voters []uint64) (what string) {
	inRings := devicesOf(rings)
	var gone []string
	for i := range next.Nodes {
		n := &next.Nodes[i]
		n.Disks = slices.DeleteFunc(n.Disks, func(d cluster.Disk) bool {
			done := leaves(d.State) && !inRings[deviceKey{n.IP, d.Name}]
			if done {
				gone = append(gone, n.Name+":"+d.Name)
			}
			return done
		})
	}
	next.Nodes = slices.DeleteFunc(next.Nodes, func(n cluster.Node) bool {
		done := leaves(n.State) && len(n.Disks) == 0 && !slices.Contains(voters, n.ID) // a voter that is locked out would be missed
		if done {
			gone = append(slices.DeleteFunc(gone, func(name string) bool { return strings.HasPrefix(name, n.Name+":") }), n.Name)
		}
		return done
	})
	if len(gone) == 0 {
		return ""
	}
	next.Revision++
	return "take " + strings.Join(gone, ", ") + " out of the cluster"
}

// stepRings takes the next step in each ring that needs one, provided that it is safe in all of them.
func stepRings(next *cluster.Document, rings []*ringState, o Observation, since health.UnixTime) (what string, err error) {
	rings = slices.DeleteFunc(rings, func(r *ringState) bool { return !r.pending })
	if len(rings) == 0 && !next.Forced {
		return "", Wait("a machine that is leaving still votes on the cluster's document")
	}
	status, err := o.Health()
	if err != nil {
		return "", err
	}
	g := gate{status, &next.Spec, o.Reports, since}
	if err := g.check(rings); err != nil {
		return "", err
	}
	moved, left := 0, 0
	var waiting error
	for _, r := range rings {
		if err := g.holdFailed(r); err != nil {
			waiting = err
			continue
		}
		now, later, err := stepRing(next, r, g)
		if err != nil {
			return "", err
		}
		moved, left = moved+now, left+later
	}
	if waiting != nil && next.RingsVersion != next.Version {
		return "", waiting
	}
	return recordStep(next, moved, left, o.Now), noteAbsences(next, o.Now)
}

// stepRing takes the next step of one ring, if it has one. It returns how many replicas move in this step, and in the later ones.
func stepRing(next *cluster.Document, r *ringState, g gate) (moved, left int, err error) {
	// A forced step has no evidence that the data is in place. So no drained device leaves, and no ring counts as converged.
	if next.Forced {
		r.keepDevices()
	}
	change, err := r.step(r.builder)
	if err != nil {
		return 0, 0, fmt.Errorf("the %s ring: %w", r.Name, err)
	}
	if change.Empty() {
		next.Builders[r.Name] = cluster.Builder{File: next.Builders[r.Name].File, Converging: next.Forced}
		return 0, 0, nil
	}
	if err := errors.Join(g.checkChange(r, change), store(next, r, true)); err != nil {
		return 0, 0, err
	}
	next.RingsVersion = next.Version
	r.dropHolds()
	_, left, _ = converge(r) // only an estimate; the step that fails reports it
	return change.Moved, left, nil
}

// recordStep updates the progress of the rebalance after all rings have had their step, and describes the step for the history.
func recordStep(next *cluster.Document, moved, left int, now time.Time) (what string) {
	ringsChanged, forced := next.RingsVersion == next.Version, next.Forced
	next.Forced = false // it applies to one step
	switch {
	case ringsChanged:
		if next.Progress.Begun.IsZero() {
			next.Progress.Begun = now.UTC()
		}
		next.Progress.Reassigned += moved
		next.Progress.Left = left
		return fmt.Sprintf("change the rings, and reassign %d replicas of partitions", moved)
	case forced:
		return "find no step to force"
	}
	next.Progress = cluster.Progress{}
	return "finish the rebalance"
}

// keepDevices makes the devices that are leaving the ring targets without weight.
func (r *ringState) keepDevices() {
	wanted := map[deviceKey]bool{}
	for _, t := range r.targets {
		wanted[keyOf(&t.Device)] = true
	}
	for _, d := range r.builder.Devices() {
		if d.Weight = 0; !wanted[keyOf(&d.Device)] {
			r.targets = append(r.targets, Target{Device: d.Device})
		}
	}
}

// maxSteps exceeds the steps of any change, which are about as many as the replicas, or as the failed disks.
const maxSteps = 500

// converge takes all steps of a ring. It returns their number and the replicas that they move. It calls each
// function in visit after every step.
func converge(r *ringState, visit ...func()) (steps, moved int, err error) {
	for ; steps < maxSteps; steps++ {
		trial := r.builder.Clone()
		c, err := r.step(trial)
		if err != nil {
			return steps, moved, fmt.Errorf("the %s ring: %w", r.Name, err)
		} else if c.Empty() {
			return steps, moved, nil
		}
		r.builder, moved = trial, moved+c.Moved
		for _, f := range visit {
			f()
		}
	}
	return steps, moved, fmt.Errorf("the %s ring is not balanced after %d steps", r.Name, maxSteps)
}
