package backend

import (
	"fmt"
	"slices"
	"strings"

	"apus/faults/catalog"
	"apus/impl/daemon"
)

// Options that override what the seed chooses.
const (
	SubjectOption = "subject"
	RingsOption   = "rings"
	// FaultsOption lists, separated by commas, further kinds of fault. They hit one node, in half of the rounds without daemons.
	FaultsOption = "faults"
)

// subject is the part of the storage layer on which a run concentrates. Its repair then needs few daemons.
type subject struct {
	name   string
	kinds  []itemKind
	policy int
	// daemons make the passes of the rounds. noDaemon stands for a round of requests and crashes.
	daemons []daemon.Kind
	// repairers are in an order in which each helps the next.
	repairers []daemon.Kind
	rounds    int // in a phase
}

const noDaemon daemon.Kind = ""

// subjects returns the subjects, each as often as it is to be drawn.
func subjects() []subject {
	const (
		objects, fragments, updater    = daemon.ObjectReplicator, daemon.ObjectReconstructor, daemon.ObjectUpdater
		containers, accounts, reporter = daemon.ContainerReplicator, daemon.AccountReplicator, daemon.ContainerUpdater
		sharder, reconciler, syncer    = daemon.ContainerSharder, daemon.ContainerReconciler, daemon.ContainerSync
	)
	type kinds = []daemon.Kind
	replicas := subject{"objects", []itemKind{objectItem}, replicated, kinds{objects, objects, objects, objects, daemon.ObjectAuditor, noDaemon, noDaemon, noDaemon}, kinds{objects}, 30}
	rows := subject{"rows", []itemKind{rowItem, rowItem, rowItem, metadataItem}, replicated,
		kinds{containers, containers, containers, containers, containers, reporter, daemon.ContainerAuditor, noDaemon, noDaemon, noDaemon}, kinds{containers, accounts, reporter}, 24}
	shards := subject{"shards", []itemKind{rowItem}, replicated,
		kinds{sharder, sharder, sharder, sharder, containers}, kinds{containers, sharder, objects, updater, accounts, reporter}, 20}
	archives := subject{"fragments", []itemKind{objectItem}, coded, kinds{fragments, fragments, fragments, fragments, fragments, daemon.ObjectAuditor, noDaemon, noDaemon}, kinds{fragments}, 20}
	return []subject{
		replicas, replicas, archives, archives, rows, rows, shards, shards,
		{"updates", []itemKind{listedItem}, replicated, kinds{updater, updater, updater, objects, containers, noDaemon}, kinds{objects, containers, updater, accounts, reporter}, 20},
		{"misplaced", []itemKind{quorumItem}, replicated, kinds{reconciler, reconciler, reconciler, containers, objects}, kinds{objects, updater, containers, reporter, accounts, reconciler}, 10},
		{"sync", append(slices.Repeat([]itemKind{quorumItem}, 24), rowItem), replicated, kinds{syncer, syncer, syncer, syncer, containers}, kinds{objects, updater, containers, syncer, reporter, accounts}, 10},
		{"synced-shards", []itemKind{quorumItem}, replicated, kinds{syncer, syncer, sharder, sharder, sharder}, kinds{objects, updater, containers, sharder, syncer, reporter, accounts}, 10},
		{"containers", []itemKind{containerItem, containerItem, metadataItem}, replicated, kinds{containers, containers, containers, reporter, reporter, accounts, accounts, daemon.AccountAuditor}, kinds{containers, accounts, reporter}, 20},
	}
}

// hasDatabases reports whether the run tests accounts and containers.
func (s *subject) hasDatabases() bool { return s.kinds[0] != objectItem }

func (s *subject) runsSharder() bool { return slices.Contains(s.repairers, daemon.ContainerSharder) }

// shards reports whether the run tests the sharder by itself, with rows that have no objects.
func (s *subject) shards() bool { return s.runsSharder() && !s.syncs() }

func (s *subject) reconciles() bool { return slices.Contains(s.repairers, daemon.ContainerReconciler) }

func (s *subject) syncs() bool { return slices.Contains(s.repairers, daemon.ContainerSync) }

// usesQuorums reports whether the run's daemons rely on majorities.
func (s *subject) usesQuorums() bool { return s.kinds[0] == quorumItem }

// The values of RingsOption.
const (
	sameRings        = "same"
	changedRings     = "changed"     // half of the nodes get a rebalanced ring late
	conflictingRings = "conflicting" // each of two nodes takes the other for the primary
	increasedRings   = "increased"   // the partition power of the objects is increased
)

func (r *run) readOptions() error {
	all, names := subjects(), []string{}
	for _, s := range all {
		names = append(names, s.name)
	}
	i, err := r.choose(SubjectOption, names)
	if err != nil {
		return err
	}
	rings := []string{sameRings, sameRings, sameRings, changedRings, conflictingRings, increasedRings}
	j, err := r.choose(RingsOption, rings)
	if err != nil {
		return err
	}
	r.subject, r.rings = &all[i], rings[j]
	if r.subject.shards() && r.rings == conflictingRings && r.world.Options[RingsOption] == "" {
		r.rings = changedRings // sharders decide by conditional writes, which allow one replica to move at a time
	}
	if r.rings == increasedRings && r.subject.hasDatabases() {
		if r.world.Options[RingsOption] != "" {
			return fmt.Errorf("the option %s is %s, which the subject %s rules out; set the option %s to objects or fragments", RingsOption, r.rings, r.subject.name, SubjectOption)
		}
		r.rings = sameRings
	}
	if r.subject.usesQuorums() && r.world.Options[RingsOption] == "" {
		r.rings = sameRings // a majority of one ring need not be one of another
	}
	if list := r.world.Options[FaultsOption]; list != "" {
		r.extraFaults = strings.Split(list, ",")
	}
	for _, kind := range r.extraFaults {
		if _, ok := catalog.Lookup(kind); !ok {
			return fmt.Errorf("the option %s has the unknown kind of fault %q; use some of %s", FaultsOption, kind, strings.Join(catalog.Names(), ", "))
		}
	}
	r.world.Mark("backend subject: " + r.subject.name)
	return nil
}

// choose returns the index of an option's value, which the seed chooses unless it is given.
func (r *run) choose(option string, values []string) (int, error) {
	given, ok := r.world.Options[option]
	if !ok {
		return r.world.Stratified(option, len(values)), nil
	}
	if i := slices.Index(values, given); i >= 0 {
		return i, nil
	}
	return 0, fmt.Errorf("the option %s is %q; use one of %s", option, given, strings.Join(slices.Compact(slices.Clone(values)), ", "))
}
