package harness

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"apus/faults/budget"
	"apus/impl/swift"
	"apus/impl/tools/layout"
	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/model"
	"apus/sim/workload"
)

// Timing of the heal scenario.
const (
	repairInterval = 20 * time.Second // between passes of each daemon
	// healTime is how long repair may take while clients are active. A replicator restores the
	// data that an auditor quarantined in one of its next passes.
	healTime = 90 * time.Second
	// HealTimeout is how long the cluster may take to converge once faults and clients have
	// stopped.
	HealTimeout       = 5 * time.Minute
	healCheckInterval = 30 * time.Second // between checks for convergence
	// HealReclaimAge is longer than any run.
	HealReclaimAge = 7 * 24 * time.Hour
)

// Heal runs all daemons. While clients are active, short faults of all kinds alternate with
// permanent damage in one zone after another: disks replaced by empty ones, corrupted or
// misdirected data, ring changes and long node outages (package budget defines what the
// cluster must survive). Then the faults and the clients stop. By a deadline in virtual time,
// every replica must be intact and on its primary device without intervention, and all
// statistics and queues must be correct.
//
// An account is deleted at the start, and none of its data may remain at the end.
//
// The options are those of [Random].
func Heal(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return simulate(ctx, w, HealSpec())
}

// HealSpec returns the specification of [Heal].
func HealSpec() Spec {
	rules := budget.DefaultRules()
	rules.Heal = healTime
	return Spec{cluster: withKeystone(healCluster), workload: healWorkload, rules: rules, faults: healPlan, length: damageRounds * roundLength, shardingOdds: 4}
}

func healCluster(w *engine.World) cluster.Config {
	cfg := ClusterConfig(w)
	cfg.Nodes, cfg.PartPower = 4, 3 // keep daemon passes cheap
	cfg.Repair = cluster.Repair{Interval: repairInterval, ReclaimAge: HealReclaimAge, Options: DaemonOptionVariants(w)}
	tuned := cfg.Tune
	cfg.Tune = func(l *layout.Cluster) {
		tuned(l)
		SetReclaimAge(l, HealReclaimAge)
		l.Proxy = append(l.Proxy, "allow_account_management = true")
	}
	return cfg
}

// SetReclaimAge changes the reclaim_age of servers that were configured by [Tune].
func SetReclaimAge(l *layout.Cluster, age time.Duration) {
	line := ReclaimAgeOption(age)
	l.Object[slices.Index(l.Object, ReclaimAgeOption(ReclaimAge))] = line
	l.Account, l.Container = append(l.Account, line), append(l.Container, line)
}

// healWorkload configures few clients and few expiring objects, because each expiring object
// has its own queue container and the cost of repair grows with the number of databases. For
// the same reason, the seed enables only one of the features that need extra containers.
// Clients do not read expired objects, which may or may not exist while an expirer runs.
func healWorkload(w *engine.World) (workload.Config, string) {
	cfg := workload.FullConfig()
	cfg.Policies = PolicyNames(policies(w))
	cfg.Clients, cfg.Think, cfg.Expiring, cfg.Opened = 4, 2*time.Second, 0.03, 0
	leaveOut := []func(){
		func() { cfg.Versioned, cfg.Mix[model.VersionGet] = 0, 0 },
		func() { cfg.Archived = 0 },
		func() { cfg.Links, cfg.Dynamic = 0, 0 },
		func() { cfg.Fleeting, cfg.Mix[model.ContainerDelete] = 0, 0 },
	}
	kept := w.Stream("features").IntN(len(leaveOut))
	for _, feature := range slices.Delete(leaveOut, kept, kept+1) {
		feature()
	}
	return cfg, ""
}

// recreateContainers repeats the PUT of every container that clients have both deleted and
// uploaded to. A client may have uploaded an object while another deleted the container. By
// Swift's design, such an object is not listed until the container exists again.
func (s *simulation) recreateContainers(ctx context.Context) error {
	deleted, filled := map[model.Name]bool{}, map[model.Name]bool{}
	for _, o := range s.history.Ops {
		deleted[o.Container] = deleted[o.Container] || o.Kind == model.ContainerDelete
		filled[o.Container] = filled[o.Container] || o.Kind.PutsObject()
	}
	var steps []workload.Step
	for _, c := range slices.Sorted(maps.Keys(deleted)) {
		if deleted[c] && filled[c] {
			steps = append(steps, workload.Step{N: len(steps), Kind: model.ContainerPut, Container: c})
		}
	}
	if steps == nil {
		return nil
	}
	return s.runScript(ctx, &workload.Script{Seed: s.world.Seed, Timeout: ResponseTimeout, Clients: [][]workload.Step{steps}}, recreateClients)
}

// repairEnabled reports whether the cluster runs repair daemons.
func (s *simulation) repairEnabled() bool { return s.spec.rules.Heal > 0 }

// awaitConvergence waits until the disks have converged, for at most HealTimeout. Remaining
// problems are reported by the final check, after the cluster has stopped.
func (s *simulation) awaitConvergence(ctx context.Context) error {
	if !s.repairEnabled() {
		return nil
	}
	for begun := time.Now(); time.Since(begun) < HealTimeout; {
		time.Sleep(healCheckInterval)
		seen, err := ScanDisks(ctx, s.world, s.cluster, s.cluster.Snapshot())
		if err != nil {
			return fmt.Errorf("scanning snapshots of the disks: %w", err)
		}
		if len(check.Healed(s.healingState(seen, s.world.Elapsed()))) == 0 {
			s.world.Mark(fmt.Sprintf("healed within %v", time.Since(begun).Round(healCheckInterval)))
			break
		}
	}
	time.Sleep(2 * repairInterval) // the state must remain stable
	return ctx.Err()
}

// healingState returns the disk scan in the form that the convergence checker takes.
func (s *simulation) healingState(seen *check.Seen, elapsed time.Duration) *check.Healing {
	return &check.Healing{
		Seen: seen, Place: Placement(s.cluster), Hasher: s.cluster.Hasher(),
		Now: engine.Epoch.Add(elapsed), ReclaimAge: HealReclaimAge, Late: 2 * healTime, Threshold: s.threshold(),
	}
}

// checkConvergence adds a violation for each way in which the disks differ from those of a
// repaired cluster.
func (s *simulation) checkConvergence(r *engine.Report) {
	now := swift.TimestampOf(engine.Epoch.Add(r.VirtualTime))
	r.Checks += int64(len(s.seen.Records) + len(s.seen.Rows) + len(s.seen.Databases))
	s.addViolations(check.CompetingRanges(s.seen))
	s.addViolations(check.Healed(s.healingState(s.seen, r.VirtualTime)))
	s.addViolations(check.Deletions(s.history, s.seen.Records, s.cluster.Hasher(), now))
}

// corruptedObjects returns the objects in the history of which a fault has corrupted a
// replica, or a replica of one of their versions.
func (s *simulation) corruptedObjects() (names []string) {
	paths, _ := s.history.ByObject()
	for _, p := range paths {
		hash := s.cluster.Hasher().Hash(p).String()
		if slices.ContainsFunc(s.cluster.Damaged(), func(d cluster.Damaged) bool { return d.Hash == hash || check.VersionOf(d.Name) == p }) {
			names = append(names, p.String())
		}
	}
	return names
}
