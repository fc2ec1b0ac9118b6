package backend

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"syscall"
	"time"

	"apus/faults/catalog"
	"apus/faults/nemesis"
	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/sim/disk"
	"apus/sim/message"
	"apus/sim/scenario/harness"
)

// beginFault begins a fault in one of so many rounds. None destroys durable data.
func (rd *round) beginFault(oneIn int) (end func()) {
	nodes := []int{rd.node}
	if rd.daemon != noDaemon {
		nodes = pick(rd.rng, nodes, nodes, rd.allNodes()[:2], rd.allNodes())
	}
	diskErrors := func() func() { return rd.setRule(nodes, rd.drawDiskErrors()) }
	slowDisks := func() func() { // they change the order of concurrent requests in the servers
		return rd.setRule(nodes, disk.Rule{Prob: pick(rd.rng, 0.05, 0.3), Tail: pick(rd.rng, 2*time.Millisecond, 30*time.Millisecond)})
	}
	faults := []func() func(){diskErrors, diskErrors, diskErrors, slowDisks}
	if rd.crashes {
		faults = append(faults, func() func() { return rd.crashInServer(nodes[0]) })
	}
	if rd.crashes && rd.daemon == noDaemon && rd.logsObjects && rd.hot[0].isObject() {
		faults = append(faults, rd.failReplays)
	}
	if rd.daemon == noDaemon && rd.hot[0].kind == objectItem && !rd.hot[0].isCoded() {
		faults = append(faults, rd.exhaustInodes)
	}
	switch network := func() func() { return rd.disturbNetwork(nodes[0]) }; {
	case rd.daemon == noDaemon:
		faults = append(faults, rd.requestsInServer, rd.requestsInServer, rd.failWriteback)
	case rd.daemon == daemon.ContainerReconciler:
		faults = append(faults, network, rd.failRequests, rd.failRequests, rd.failRequests, rd.failRequests, rd.failRequests, rd.hideMajority, rd.hideMajority)
	case rd.daemon == daemon.ContainerSharder, rd.daemon == daemon.ContainerSync:
		faults = append(append(faults, network), slices.Repeat([]func() func(){rd.failRequests}, 6)...)
	case rd.transfers():
		faults = append(faults, rd.failRequests, network, network, rd.throttleTransfer, rd.lockDevices)
	default:
		faults = append(faults, rd.failRequests, network)
	}
	begin := pick(rd.rng, faults...)
	if rd.extraFaults != nil && rd.daemon == noDaemon && rd.secondWorker == nil && rd.oneIn(2) { // another process could wait forever for a paused one
		begin = rd.extraFault
	}
	if !rd.oneIn(oneIn) || !rd.part("a fault") {
		return func() {}
	}
	undo := begin()
	return func() {
		undo()
		rd.note(nil, "the fault ends")
	}
}

// extraFault begins a fault of one of the kinds in FaultsOption.
func (rd *round) extraFault() (end func()) {
	e := nemesis.Event(rd.rng, rd.cluster.Topology()[rd.node:rd.node+1], pick(rd.rng, rd.extraFaults...))
	if node, within := catalog.Split(e.Target); within != "d1" { // the daemons run only for single passes
		e.Target = node
	}
	e.For, rd.failsDisks, rd.awaitsReplay = time.Minute, true, true
	rd.crashing.Store(true) // the node may be down, so it must not crash as well
	undo := rd.apply(e)
	return func() {
		rd.fail(undo(rd.ctx))
		rd.fail(rd.cluster.AwaitReady(rd.ctx, harness.BootTimeout))
		rd.crashing.Store(false)
	}
}

// drawDiskErrors draws errors that say nothing about the stored data. After a failed sync, unsynced data is lost.
func (rd *round) drawDiskErrors() disk.Rule {
	const syncs, lookups = disk.OpSync | disk.OpSyncDir | disk.OpSyncAll, disk.OpOpen | disk.OpReadDir | disk.OpStat
	rule := pick(rd.rng,
		disk.Rule{Ops: disk.OpPersistent &^ syncs, Err: host.ErrNoSpace},
		disk.Rule{Ops: disk.OpPersistent, Err: host.ErrIO},
		disk.Rule{Ops: syncs, Err: host.ErrIO},
		disk.Rule{Ops: lookups, Err: syscall.ENOMEM},
		disk.Rule{Ops: lookups | disk.OpPersistent, Err: syscall.ENOMEM},
	)
	rule.Process, rule.Path = "*/*", pick(rd.rng, "", "", "/containers**", "**.db*", "**.pending", "/redo_log**")
	if rd.hot[0].isObject() {
		rule.Path = pick(rd.rng, "", "", "/objects**", "/objects**", "/redo_log**", pick(rd.rng, "**hashes*", "/async_pending**"))
	}
	if rd.daemon != noDaemon {
		rule.Process = pick(rd.rng, "*/*", "*/*-server*", "*/* once")
	}
	switch rd.rng.IntN(3) {
	case 0:
		rule.Prob = pick(rd.rng, 0.02, 0.1, 0.4)
	case 1:
		rule.Skip, rule.Count = rd.rng.IntN(pick(rd.rng, 8, 60)), 1
	default:
		rule.Skip = rd.rng.IntN(pick(rd.rng, 8, 60))
	}
	return rule
}

const roundRule = "round"

// setRule applies a rule to the disks of some nodes. It outlasts a power cut.
func (rd *round) setRule(nodes []int, rule disk.Rule) (end func()) {
	var names []string
	for _, node := range nodes {
		rd.cluster.Device(node, "d1").SetRule(roundRule, rule)
		names = append(names, rd.name(node))
	}
	rd.failsDisks, rd.awaitsReplay = rule.Err != nil, rule.Err != nil
	effect, kind := fmt.Sprintf("fail with %q", rule.Err), "disk-error"
	if rule.Err == nil {
		effect, kind = "are slow", "disk-slow"
	}
	rd.note(nil, "the disks of %v %s: %v on %q by %q, p=%v, after %d, at most %d times", names, effect, rule.Ops, rule.Path, rule.Process, rule.Prob, rule.Skip, rule.Count)
	rd.countFault(kind)
	return func() {
		for _, node := range nodes {
			rd.cluster.Device(node, "d1").ClearRule(roundRule)
		}
	}
}

func (rd *round) failRequests() (end func()) {
	noise := message.Noise{
		OneIn: pick(rd.rng, 1, 2, 3, 6), Effect: pick(rd.rng, message.Fail, message.FailAfter, message.Truncate, message.Unmounted, message.Lose),
		Spared: pick(rd.rng, "", rd.name(rd.drawNode())), Seed: rd.rng.Uint64(),
	}
	if rd.subject.runsSharder() && !rd.oneIn(3) { // some shards are unavailable
		noise.Path, noise.Lasting, noise.OneIn, noise.Effect, noise.Spared = "/.shards_", true, 2, message.Fail, ""
	}
	return rd.setNoise(noise)
}

func (rd *round) setNoise(noise message.Noise) (end func()) {
	rd.note(nil, "%v", noise)
	stop := rd.scheduler.SetNoise(noise)
	return func() {
		if stop() > 0 {
			rd.countFault("daemon-request-fail")
		}
	}
}

func (rd *round) disturbNetwork(node int) (end func()) {
	if it := rd.hot[0]; it.isObject() && it.takesWrites() && rd.oneIn(2) { // a transfer that the fault interrupts
		w := rd.newWrite(it, http.MethodPut)
		w.body = repeatedRequest(it, paddedRequest, 3*maxLoggedSize)
		rd.send(it, w, rd.node)
	}
	e := pick(rd.rng,
		plan.Event{Kind: "net-refuse", Target: rd.name((node + 1) % len(rd.cluster.Nodes()))},
		plan.Event{Kind: "net-bandwidth", Target: rd.name(rd.node), Args: map[string]string{"rate": fmt.Sprint(3000 + rd.rng.IntN(3000))}}, // a chunk takes about client_timeout
		plan.Event{Kind: "net-reset", Target: rd.name(node), Args: map[string]string{"after": fmt.Sprint(300 + rd.rng.IntN(pick(rd.rng, 1000, 5000)))}},
	)
	undo := rd.apply(e)
	return func() { rd.fail(undo(rd.ctx)) }
}

// throttleTransfer gives the round's node a large new object, and so little bandwidth that most receivers time out within its body.
func (rd *round) throttleTransfer() (end func()) {
	if rd.hot[0].isObject() {
		it := rd.newItem(rd.hot[0].kind)
		w := rd.newWrite(it, http.MethodPut)
		w.body = repeatedRequest(it, paddedRequest, 3*maxLoggedSize)
		rd.send(it, w, rd.node)
	}
	rd.throttled = true
	undo := rd.apply(plan.Event{Kind: "net-bandwidth", Target: rd.name(rd.node), Args: map[string]string{"rate": fmt.Sprint(3000 + rd.rng.IntN(1500))}})
	return func() { rd.fail(undo(rd.ctx)) }
}

// failWriteback makes the disk of the round's node lose the data that the kernel writes back before a sync.
func (rd *round) failWriteback() (end func()) {
	rd.failsDisks = true
	undo := rd.apply(plan.Event{Kind: "disk-writeback", Target: rd.name(rd.node) + "/d1", For: time.Minute})
	return func() {
		time.Sleep(pick(rd.rng, 0, 3*time.Second)) // until the next checkpoint
		rd.fail(undo(rd.ctx))
	}
}

// exhaustInodes makes the disk of the round's node refuse new files, and deletes some objects whose suffixes have been hashed.
func (rd *round) exhaustInodes() (end func()) {
	items := make([]*item, 1+rd.rng.IntN(3))
	for i := range items {
		items[i] = rd.newItem(objectItem)
		rd.send(items[i], rd.newWrite(items[i], http.MethodPut), rd.node)
	}
	time.Sleep(pick(rd.rng, 0, 5*time.Second, 5*time.Second)) // until the next checkpoint
	rd.rehash(items[0])
	end = rd.setRule([]int{rd.node}, disk.Rule{Ops: disk.OpCreate | disk.OpMkdir, Process: "*/*", Err: host.ErrNoSpace})
	for _, it := range items {
		rd.send(it, rd.newWrite(it, http.MethodDelete), rd.node)
	}
	return end
}

// failReplays crashes the round's node after each of a few new objects, most of whose files then cannot be written. Its
// write-ahead log gets new records while it cannot replay older ones.
func (rd *round) failReplays() (end func()) {
	device, rules := rd.cluster.Device(rd.node, "d1"), []string{}
	rd.failsDisks, rd.awaitsReplay = true, true
	for range 2 + rd.rng.IntN(3) {
		it := rd.newItem(rd.hot[0].kind)
		rd.hot = append(rd.hot, it)
		rd.send(it, rd.newWrite(it, http.MethodPut), rd.node)
		if hash := rd.cluster.Hasher().Hash(it.path).String(); !rd.oneIn(4) {
			rd.note(it, "the disk of %s refuses to change its files", rd.name(rd.node))
			rd.countFault("disk-error")
			device.SetRule(hash, disk.Rule{Ops: disk.OpPersistent, Path: "**" + hash + "**", Err: pick(rd.rng, host.ErrIO, host.ErrNoSpace)})
			rules = append(rules, hash)
		}
		rd.crash(rd.node)
	}
	return func() {
		for _, name := range rules {
			device.ClearRule(name)
		}
	}
}

// crashInServer crashes a node before a random disk operation of its servers.
func (rd *round) crashInServer(node int) (end func()) {
	rule, modes := disk.Rule{Ops: disk.OpPersistent, Skip: rd.rng.IntN(pick(rd.rng, 10, 40, 100))}, anyCutMode()
	if rd.oneIn(2) { // the most data can be torn just before a sync
		rule.Ops, rule.Skip, modes = disk.OpSync|disk.OpSyncAll, rd.rng.IntN(4), []string{"random"}
		if !rd.hot[0].isObject() {
			rule.Path = pick(rd.rng, "**.db", "**.db", "")
		}
	}
	return rd.holdServer(node, rule, 1, func() {
		time.Sleep(pick(rd.rng, 0, 20*time.Millisecond)) // other requests may be acknowledged meanwhile
		rd.crashWith(modes, node)
	})
}

// requestsInServer reads and writes the round's items while a server waits before some of its operations on their files.
// If their container updates are queued, the updater may run instead, and remove an update that is still being saved.
func (rd *round) requestsInServer() (end func()) {
	if rd.hot[0].kind == listedItem && rd.oneIn(2) {
		rule := disk.Rule{Ops: disk.OpSyncDir, Path: "/async_pending**"}
		return rd.holdServer(rd.node, rule, 1+rd.rng.IntN(6), func() { rd.runPass(rd.node, daemon.ObjectUpdater, nil) })
	}
	rule := disk.Rule{Ops: pick(rd.rng, disk.OpOpen, disk.OpPersistent, disk.OpAll), Path: pick(rd.rng, "/containers**", "**.pending"), Skip: rd.rng.IntN(pick(rd.rng, 2, 10))}
	if rd.hot[0].isObject() {
		rule.Path = pick(rd.rng, "/objects**", "**.data")
	}
	return rd.holdServer(rd.node, rule, 1+rd.rng.IntN(6), func() {
		for _, it := range slices.Clone(rd.hot) {
			step := pick(rd.rng, rd.read, func(it *item) { rd.write(it, false) }, func(it *item) {
				rd.rehash(it)
				rd.write(rd.newItem(it.kind), false)
			})
			rd.heldUp.Go(func() { step(it) })
		}
		time.Sleep(50 * time.Millisecond) // not for longer, since they may be waiting for the server
	})
}

// holdServer stalls the operation of a node's servers that a rule selects, until do has returned. It does so up to n times.
func (rd *round) holdServer(node int, rule disk.Rule, n int, do func()) (end func()) {
	stalled, ended, done := make(chan struct{}, 1), make(chan struct{}), make(chan struct{})
	rule.Process, rule.Count, rule.Stall, rule.Notify = "*/*-server*", 1, true, stalled
	rd.cluster.Device(node, "d1").SetRule(roundRule, rule)
	go func() {
		defer close(done)
		for waiting := true; waiting; {
			select {
			case <-stalled:
				rd.note(nil, "a server of %s waits for a disk operation", rd.name(node))
				do()
				n--
			case <-ended:
				n = 0
			}
			rd.cluster.Device(node, "d1").ClearRule(roundRule)
			rd.heldUp.Wait()
			if waiting = n > 0; waiting {
				rd.cluster.Device(node, "d1").SetRule(roundRule, rule)
			}
		}
	}()
	return func() {
		close(ended)
		<-done
	}
}

// crash kills the processes of some nodes, cuts their power or remounts their disks, and waits until they run again. It does nothing during another crash.
func (rd *round) crash(nodes ...int) { rd.crashWith(anyCutMode(), nodes...) }

// anyCutMode returns the modes of a power cut, each as often as it is to be drawn.
func anyCutMode() []string { return []string{"drop", "drop", "random", "metadata"} }

// crashWith is like crash, and draws what becomes of unsynced data from modes.
func (rd *round) crashWith(modes []string, nodes ...int) {
	if rd.crashing.Swap(true) {
		return
	}
	defer rd.crashing.Store(false)
	e := plan.Event{Kind: "power-cut", Args: map[string]string{"mode": pick(rd.rng, modes...)}}
	if rd.failsDisks && rd.subject.hasDatabases() { // SQLite cannot repair a torn page from a journal whose sync has failed
		e.Args["mode"] = "drop"
	}
	if rd.oneIn(3) {
		e = pick(rd.rng, plan.Event{Kind: "kill"}, plan.Event{Kind: "kill"}, plan.Event{Kind: "disk-dropout", For: time.Second, Args: e.Args})
	}
	var starts []func(context.Context) error
	for _, node := range nodes {
		if e.Target = rd.name(node); e.Kind == "disk-dropout" {
			e.Target, rd.awaitsReplay = e.Target+"/d1", true
			rd.dropouts++
		} else {
			rd.killDaemons(node)
		}
		starts = append(starts, rd.apply(e))
	}
	rd.fail(harness.UndoAll(starts)(rd.ctx))
	rd.fail(rd.cluster.AwaitReady(rd.ctx, harness.BootTimeout))
}

// apply begins a fault of the catalog, and returns the function that ends it.
func (rd *round) apply(e plan.Event) (undo func(context.Context) error) {
	rd.note(nil, "%v", e)
	rd.countFault(e.Kind)
	undo, err := rd.cluster.Apply(rd.ctx, e)
	if rd.fail(err); undo == nil {
		return func(context.Context) error { return nil }
	}
	return undo
}

// fail records an error of the simulation, which may be nil.
func (rd *round) fail(err error) {
	rd.mu.Lock()
	defer rd.mu.Unlock()
	rd.errs = append(rd.errs, err)
}
