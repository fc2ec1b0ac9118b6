package backend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/impl/event"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/disk"
	simnet "apus/sim/net"
	"apus/sim/scenario/harness"
)

// The storage policies.
const (
	replicated = iota
	coded
	otherPolicy = coded // is replicated too where the reconciler runs
)

const (
	partPower   = 2
	segmentSize = 3000
)

// settings are the parts of the cluster's configuration on which the workload depends.
type settings struct {
	replicas       int  // of the replicated policy
	logsObjects    bool // the object servers have a write-ahead log
	verifiesReads  bool // they notice a corrupt body while they send it
	concurrentGets bool
	handoffCopies  int // the primaries that must have an object before a handoff removes it
	limitsXattrs   bool
	ssyncSlots     int // replication_concurrency
}

func (r *run) clusterConfig() cluster.Config {
	w, rng := r.world, r.world.Stream("backend cluster")
	code := pick(rng, layout.EC{Data: 2, Parity: 2, Duplication: 1}, layout.EC{Data: 3, Parity: 1, Duplication: 1}, layout.EC{Data: 2, Parity: 2, Duplication: 1}, layout.EC{Data: 2, Parity: 1, Duplication: 2})
	if r.subject.policy != coded { // four nodes are enough
		code = layout.EC{Data: 2, Parity: 1, Duplication: 1}
	}
	code.Type, code.Segment = "isa_l_rs_vand", segmentSize
	fragments := (code.Data + code.Parity) * code.Duplication
	cfg := cluster.Config{
		Nodes: fragments + 1 + rng.IntN(2), Clients: 1, PartPower: partPower, UpdaterInterval: harness.Century, Group: r.scheduler.Install,
		Files:  map[string]string{"container-sync-realms.conf": realms},
		Net:    simnet.Config{Buffer: 16 << 10},
		Disk:   disk.Config{NoUnnamed: rng.IntN(4) == 0, NoPreallocate: rng.IntN(4) == 0, Latency: harness.SSDLatency},
		Repair: cluster.Repair{Interval: harness.Century, OnDemand: true, Options: harness.DaemonOptionVariants(w)},
		Events: func(machine string) *event.Sink {
			return &event.Sink{Quarantine: func(e event.Quarantine) { r.checkQuarantine(machine, e) }}
		},
		Tune: func(l *layout.Cluster) {
			if l.Policies = []layout.Policy{{Name: "gold", Replicas: r.replicas}}; r.subject.reconciles() {
				l.Policies = append(l.Policies, layout.Policy{Name: "silver", Replicas: r.replicas})
			} else if len(l.Nodes) > fragments {
				l.Policies = append(l.Policies, layout.Policy{Name: "coded", Replicas: fragments, EC: &code})
			}
			r.tune(l)
		},
	}
	if r.replicas = 3; r.subject.name == "objects" && rng.IntN(map[bool]int{true: 2, false: 6}[r.rings == conflictingRings]) == 0 {
		r.replicas, cfg.Replicas, cfg.Nodes = 1, 1, 2 // a handoff is then the only other place for a copy
	}
	if r.handoffCopies = r.replicas; slices.Contains(cfg.Repair.Options[daemon.ObjectReplicator], "handoff_delete = 2") {
		r.handoffCopies = min(r.replicas, 2)
	}
	if r.limitsXattrs = rng.IntN(5) == 0; r.limitsXattrs {
		cfg.Disk.XattrLimit = 150 + rng.IntN(300)
	}
	for _, kind := range []daemon.Kind{daemon.AccountReplicator, daemon.ContainerReplicator} {
		options := slices.DeleteFunc(cfg.Repair.Options[kind], func(line string) bool { return strings.Contains(line, "_diff") })
		cfg.Repair.Options[kind] = append(options, fmt.Sprint("per_diff = ", pick(rng, 1, 2, 5, 1000)))
	}
	const parallel = "concurrency = 2"
	if options := cfg.Repair.Options[daemon.ObjectAuditor]; w.Stratified("parallel audits", 2) == 0 && !slices.Contains(options, parallel) {
		cfg.Repair.Options[daemon.ObjectAuditor] = append(options, parallel)
	}
	cfg.Repair.Options[daemon.ContainerSharder] = harness.SharderOptions(w)
	return cfg
}

func (r *run) tune(l *layout.Cluster) {
	rng := r.world.Stream("backend layout")
	harness.Tune(l)
	harness.SetReclaimAge(l, harness.HealReclaimAge)
	harness.VaryOptions(r.world, l)
	r.concurrentGets = slices.Contains(l.Proxy, "concurrent_gets = true")
	// An update that outlasts its request is lost in a crash, as in Swift.
	l.Object = slices.DeleteFunc(l.Object, func(line string) bool {
		return strings.HasPrefix(line, "container_update_timeout") || strings.HasPrefix(line, "replication_concurrency")
	})
	r.ssyncSlots = pick(rng, 1, 2, 4)
	l.Object = append(l.Object, fmt.Sprint("container_update_timeout = ", 2*requestTimeout.Seconds()),
		"replication_lock_timeout = 1", fmt.Sprint("replication_concurrency = ", r.ssyncSlots))
	if r.logsObjects = rng.IntN(3) > 0; !r.logsObjects {
		harness.DisableRedoLog(l)
	}
	if r.verifiesReads = rng.IntN(5) > 1; !r.verifiesReads { // a daemon that reads a corrupt copy must notice that itself
		l.Object = append(l.Object, "etag_validate_pct = 0")
	}
	if (!r.verifiesReads || rng.IntN(2) == 0) && !slices.Contains(l.Object, harness.NoBlockChecksums) {
		l.Object = append(l.Object, harness.NoBlockChecksums)
	}
	if rng.IntN(4) == 0 {
		l.Container = append(l.Container, "redo_log_mb = 0")
	}
	if rng.IntN(4) == 0 {
		l.Container = append(l.Container, "open_databases = 2")
	}
	if rng.IntN(4) == 0 {
		l.Proxy = append(l.Proxy, "sorting_method = timing")
	}
}

// setThreshold lets the containers be sharded. In half of the runs the shards shrink in the last phase.
func (r *run) setThreshold(phase int) {
	if r.threshold = 20; r.subject.syncs() { // its rounds are fewer
		r.threshold = 10
	}
	if phase == phases {
		r.threshold = pick(r.world.Stream("shrinking"), 30, 1000)
	}
}

// changeRings gives some nodes other rings for a phase. After finish all nodes have the same.
func (r *run) changeRings(ctx context.Context, phase int) (finish func(context.Context) error, err error) {
	if r.rings == sameRings || r.rings != conflictingRings && phase < phases || !r.world.Part(fmt.Sprintf("phase %d: the rings are %s", phase, r.rings)) {
		return func(context.Context) error { return nil }, nil
	}
	rng := r.world.Stream(fmt.Sprint("rings in phase ", phase))
	if r.rings == increasedRings {
		r.note(nil, "a partition power increase begins")
		r.increase = harness.NewIncreaseOf(ctx, r.world, r.cluster, r.cluster.Policies().ByIndex(r.subject.policy), time.Minute, rng.IntN(4) == 0)
		return func(context.Context) error {
			increase := r.increase
			r.increase = nil
			return errors.Join(increase.Await(r.report), increase.CheckLeftovers(r.report))
		}, nil
	}
	nodes := rng.Perm(len(r.cluster.Nodes()))
	if r.rings == changedRings {
		e := plan.Event{Kind: "ring-change", Target: r.name(nodes[0]) + "/d1", For: time.Second, Args: map[string]string{"weight": pick(rng, "0", "30", "300")}}
		r.note(nil, "%v", e)
		return r.cluster.Apply(ctx, e)
	}
	r.note(nil, "%s and %s get rings in which they have no partitions", r.name(nodes[0]), r.name(nodes[1]))
	return func(context.Context) error { return r.cluster.RestoreRings() }, errors.Join(r.cluster.DivergeRings(nodes[0]), r.cluster.DivergeRings(nodes[1]))
}
