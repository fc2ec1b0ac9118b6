package backend

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/sim/cluster"
	"apus/sim/scenario/harness"
)

// pass runs one pass of a daemon.
func (r *run) pass(ctx context.Context, node int, kind daemon.Kind, options map[string]string, tamper func(h *host.Host, kill func())) error {
	if kind == daemon.ContainerSharder {
		options = map[string]string{"shard_container_threshold": strconv.Itoa(r.threshold)}
	}
	if kind == daemon.ContainerSync && !slices.Contains(r.syncers(), node) {
		return nil
	}
	if kind == daemon.ContainerReconciler {
		for _, it := range r.items {
			it.mayHaveMoved = true
		}
		processes := pick(r.world.Stream("reconciler processes"), 1, 1, 2, 3)
		options = map[string]string{"processes": strconv.Itoa(processes), "process": strconv.Itoa(node % processes)}
	}
	err := r.cluster.OnceKillable(ctx, node, kind, options, tamper)
	if errors.Is(err, cluster.ErrOpen) {
		r.violate("no leak", nil, "the %s on %s: %v", kind, r.name(node), err)
	} else if errors.Is(err, cluster.ErrNotConfigured) { // no fault explains that, and the round would test nothing
		r.violate("model/unavailable", nil, "the %s on %s: %v", kind, r.name(node), err)
	}
	return err
}

// runPass runs a pass that a crash of its node ends. It may fail because of the round's fault. hook may be nil.
func (rd *round) runPass(node int, kind daemon.Kind, hook *harness.OperationHook) {
	options := rd.scope(kind)
	if rd.throttled && kind == rd.daemon { // otherwise the sender times out before the receiver
		options["node_timeout"] = "60"
	}
	if limits := passLimits(kind); len(limits) > 0 && rd.oneIn(3) {
		name, value, _ := strings.Cut(pick(rd.rng, limits...), "=")
		options[name] = value
	}
	rd.note(nil, "the %s on %s begins a pass with %v", kind, rd.name(node), options)
	if kind == daemon.ContainerReplicator && kind == rd.daemon && node == rd.node && options["handoff_delete"] == "" {
		defer rd.watchHandoffDatabases()()
	}
	rd.passes.Add(1)
	defer rd.passes.Add(-1)
	err := rd.pass(rd.ctx, node, kind, options, func(h *host.Host, kill func()) {
		if rd.onCrash(node, kill); hook != nil {
			hook.Install(h)
		}
	})
	rd.note(nil, "the %s on %s ends its pass: %.200v", kind, rd.name(node), err)
}

// passLimits returns options with which a pass leaves work undone, or fewer copies. The repair does not use them.
func passLimits(kind daemon.Kind) []string {
	return map[daemon.Kind][]string{
		daemon.ObjectReconstructor: {"max_objects_per_revert=1", "max_objects_per_revert=2", "handoffs_only=true"},
		daemon.ContainerReplicator: {"max_diffs=1", "max_diffs=2", "handoffs_only=true", "handoff_delete=1"},
		daemon.AccountReplicator:   {"max_diffs=1"},
	}[kind]
}

// scope returns the options that limit a replicator to the partition of the round's first item.
func (rd *round) scope(kind daemon.Kind) map[string]string {
	if rd.subject.runsSharder() {
		return map[string]string{}
	}
	it := rd.hot[0]
	ring := map[daemon.Kind]string{daemon.ObjectReplicator: "object", daemon.ObjectReconstructor: "object-1", daemon.ContainerReplicator: "container"}[kind]
	if ring != it.ring() {
		return map[string]string{}
	}
	partition, _ := harness.Locate(rd.cluster, ring, it.path)
	return map[string]string{"override_partitions": fmt.Sprint(partition)}
}

// passKind identifies passes that have similar numbers of operations.
type passKind struct {
	daemon      daemon.Kind
	networkOnly bool
	handoff     bool
}

// interleavePass runs the round's daemon, and acts before one or a few of its operations. These are counted from the first
// on the files of the round's items. The previous pass of the kind tells how many to expect.
func (rd *round) interleavePass() {
	const maxActions = 8
	hook := &harness.OperationHook{NetworkOnly: rd.oneIn(2), Timeout: pick(rd.rng, time.Millisecond, 100*time.Millisecond, 5*time.Second, 20*time.Second)}
	kind := passKind{rd.daemon, hook.NetworkOnly, !slices.Contains(rd.primaries(rd.hot[0].ring(), rd.hot[0].path), rd.node)}
	expected := max(rd.operations[kind], 10)
	first, gap := rd.rng.IntN(expected), 1+rd.rng.IntN(pick(rd.rng, 1, expected/4, expected))
	left, count := pick(rd.rng, 1, 1, 2, maxActions), 0
	touched := rd.daemon == daemon.ContainerReconciler // it has no files
	hook.Touch = func(file string) {
		touched = touched || slices.ContainsFunc(rd.hot, func(it *item) bool { return rd.owns(it, file) })
	}
	unlocked := false // removing a lock file admits other processes, although the daemon still holds the lock
	hook.Removed = func(file string) { unlocked = path.Base(file) == ".lock" && rd.owns(rd.hot[0], file) }
	hook.When = func(int64) bool {
		if !touched {
			return false
		}
		if unlocked && !hook.NetworkOnly {
			unlocked = false
			return true
		}
		n := count - first
		if count++; left == 0 || n < 0 || n%gap != 0 {
			return false
		}
		left--
		return true
	}
	if hook.Do = rd.act; !rd.part("requests and faults during the pass") {
		left, hook.Removed = 0, nil
	}
	if other := rd.anyNode(); other != rd.node && rd.oneIn(3) && rd.part("the same daemon runs on another node") {
		rd.background.Go(func() { rd.runPass(other, rd.daemon, nil) })
	}
	rd.runPass(rd.node, rd.daemon, hook)
	hook.Running.Wait()
	rd.operations[kind] = (expected + count) / 2
}

// owns reports whether a file is in the partition of an item, or is a queued update.
func (rd *round) owns(it *item, file string) bool {
	partition, _ := harness.Locate(rd.cluster, it.ring(), it.path)
	return strings.Contains(file, fmt.Sprint("/", partition, "/")) || strings.Contains(file, "/async_pending") || rd.daemon == daemon.AccountReplicator
}

// act does something between two operations of the daemon.
func (rd *round) act() {
	switch n := rd.rng.IntN(16); {
	case n == 0 && rd.crashes:
		rd.crash(pick(rd.rng, rd.node, rd.anyNode()))
	case n == 1:
		rd.note(nil, "the daemons on %s are killed", rd.name(rd.node))
		rd.countFault("daemon-kill")
		rd.killDaemons(rd.node)
	case n <= 4: // a peer may send the same partition back
		if node := rd.anyNode(); node != rd.node {
			rd.runPass(node, rd.daemon, nil)
		} else if kind := pick(rd.rng, rd.subject.daemons...); kind != rd.daemon && kind != noDaemon {
			rd.runPass(node, kind, nil)
		}
	default:
		rd.writeSome()
		// The servers write what they have only logged, or give up waiting for the daemon.
		time.Sleep(pick(rd.rng, 0, 0, 1500*time.Millisecond, 1500*time.Millisecond, 15*time.Second))
	}
}

// writeSome writes to most of the round's items. A new row or metadata item is better than an overwrite, which can hide a loss.
func (rd *round) writeSome() {
	for i, it := range rd.hot {
		switch {
		case i > 0 && rd.oneIn(3):
		case (it.kind == rowItem || it.kind == metadataItem || it.isObject() && i == 0) && rd.oneIn(2):
			rd.write(rd.newItem(it.kind), false)
		default:
			rd.write(it, false)
		}
		if rd.oneIn(6) {
			rd.read(it)
		}
	}
}
