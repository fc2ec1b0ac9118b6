package backend

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/daemon"
	"apus/sim/scenario/harness"
)

// round is some writes to a few items of one partition, a pass of a daemon that has work because of them, and what happens meanwhile.
type round struct {
	*run
	ctx     context.Context
	rng     *rand.Rand
	title   string
	crashes bool // may happen

	node      int // runs the daemon, and gets most of the writes
	daemon    daemon.Kind
	container *container
	partition uint32 // of the objects
	hot       []*item

	// One write in lateOneIn is overtaken, and one container update in queuesOneIn goes to async_pending.
	lateOneIn, queuesOneIn int

	dropouts     int  // of disks
	awaitsReplay bool // the disks may lack acknowledged writes until a log is replayed
	failsDisks   bool // there is a fault of disk operations, or has been
	throttled    bool // see throttleTransfer
	locksDevices bool
	passes       atomic.Int32 // in progress
	crashing     atomic.Bool
	background   sync.WaitGroup
	heldUp       sync.WaitGroup     // requests that are sent while a server is stalled
	late         []func()           // writes that are sent after newer ones
	kills        map[int][]func()   // by node; see onCrash
	secondWorker func(request) bool // selects its requests; nil if there is none
	errs         []error
}

func (r *run) newRound(ctx context.Context, title string, crashes bool) *round {
	rd := &round{run: r, ctx: ctx, rng: r.world.Stream(title), title: title, crashes: crashes, kills: map[int][]func(){}}
	rd.node, rd.daemon, rd.partition = rd.anyNode(), pick(rd.rng, r.subject.daemons...), rd.rng.Uint32N(1<<partPower)
	if syncers := r.syncers(); rd.daemon == daemon.ContainerSync && len(syncers) > 0 {
		rd.node = pick(rd.rng, syncers...)
	}
	rd.lateOneIn, rd.queuesOneIn = pick(rd.rng, 2, 8, 30), pick(rd.rng, 1, 3, 10)
	return rd
}

func (rd *round) oneIn(n int) bool { return rd.rng.IntN(n) == 0 }

func (rd *round) anyNode() int { return rd.rng.IntN(len(rd.cluster.Nodes())) }

func (rd *round) allNodes() []int { return rd.rng.Perm(len(rd.cluster.Nodes())) }

// drawNode returns the round's node or, less often, any.
func (rd *round) drawNode() int { return pick(rd.rng, rd.node, rd.node, rd.node, rd.anyNode()) }

// part reports whether shrinking has left a part of the round.
func (rd *round) part(name string) bool { return rd.world.Part(rd.title + ": " + name) }

func (rd *round) play() error {
	what := "a pass of the " + string(rd.daemon)
	if rd.daemon == noDaemon {
		what = "reads"
	}
	if !rd.part("writes and " + what + " on " + rd.name(rd.node)) {
		return nil
	}
	if rd.subject.shards() && rd.oneIn(4) { // shards are split while others shrink
		rd.threshold = pick(rd.rng, 16, 24, 100, 1000)
		rd.note(nil, "shard_container_threshold is %d", rd.threshold)
	}
	rd.drawContainer()
	if rd.subject.syncs() && (rd.container.targets == 0 || rd.oneIn(map[bool]int{false: 15, true: 6}[rd.subject.runsSharder()]) && rd.part("the container gets a new sync target")) {
		time.Sleep(harness.DeviceRecoveryTimeout) // after the fault of the last round
		rd.addSyncTarget()
	}
	for range pick(rd.rng, 1, 2, 4, 6) {
		if it := rd.drawItem(); !slices.Contains(rd.hot, it) {
			rd.hot = append(rd.hot, it)
		}
	}
	if rd.oneIn(4) || !rd.verifiesReads && rd.daemon == daemon.ObjectReconstructor && rd.oneIn(2) { // it must verify its sources itself
		if it := rd.corruptCopies(); it != nil && !slices.Contains(rd.hot, it) {
			rd.hot = append(rd.hot, it)
		}
	}
	if rd.hot[0].ring() != "account" && rd.oneIn(6) && rd.part("a second worker") {
		defer rd.startSecondWorker()()
	}
	var endFault func()
	if rd.daemon == noDaemon {
		endFault = rd.stressServers()
	} else {
		endFault = rd.stressDaemon()
	}
	rd.sendLate()
	rd.background.Wait()
	endFault()
	rd.sendLate()
	if rd.failsDisks && rd.oneIn(2) {
		rd.checkRecovery()
		rd.checkHashes()
	} else if rd.oneIn(2) {
		rd.read(pick(rd.rng, rd.hot...))
	}
	if rd.oneIn(2) {
		rd.readThroughProxy(slices.Repeat(rd.hot, 2), false)
	}
	if rd.forgetMovable(); rd.transfers() && (rd.locksDevices || rd.oneIn(6)) {
		rd.checkSsyncSlots()
	}
	if rd.oneIn(rd.subject.rounds) && rd.part("two days pass") {
		rd.advance()
	}
	return errors.Join(append(rd.errs, rd.ctx.Err())...)
}

// sendLate sends the writes that newer ones have overtaken.
func (rd *round) sendLate() {
	for len(rd.late) > 0 {
		send := rd.late[0]
		rd.late = rd.late[1:]
		send()
	}
}

// transfers reports whether the round's daemon uses SSYNC.
func (rd *round) transfers() bool {
	return rd.daemon == daemon.ObjectReplicator || rd.daemon == daemon.ObjectReconstructor
}

// stressServers sends bursts of requests during a fault, which may also hit the recovery from a crash.
func (rd *round) stressServers() (endFault func()) {
	if rd.oneIn(2) {
		rd.burst()
	}
	endFault = rd.beginFault(1)
	for range pick(rd.rng, 1, 1, 2, 3) {
		rd.burst()
		if rd.hot[0].kind == objectItem && !rd.hot[0].isCoded() && (rd.secondWorker != nil || rd.oneIn(4)) && rd.part("writes that are older than reclaim_age") {
			for range pick(rd.rng, 1, 4) {
				rd.writeAncient()
			}
		}
		if rd.secondWorker != nil && rd.oneIn(2) {
			rd.note(nil, "the second worker is killed")
			rd.killDaemons(rd.node)
		}
		time.Sleep(pick(rd.rng, 0, 0, time.Second, 3*time.Second))
		if rd.crashes && !rd.oneIn(3) {
			rd.crash(rd.node)
			time.Sleep(pick(rd.rng, 0, 0, 5*time.Second)) // a replay that has failed is tried again
		}
		rd.hot[rd.rng.IntN(len(rd.hot))] = rd.drawItem()
	}
	return endFault
}

// stressDaemon gives the daemon work, and disturbs its pass.
func (rd *round) stressDaemon() (endFault func()) {
	if rd.daemon == daemon.ContainerSharder && rd.oneIn(2) { // each step of sharding needs passes on several nodes
		rd.note(nil, "a pass of each %s", rd.daemon)
		rd.sweep(rd.ctx, rd.daemon)
	}
	for _, it := range rd.hot {
		for n := range pick(rd.rng, 1, 2, 2, 3) {
			rd.write(it, n == 0 && rd.oneIn(2))
		}
	}
	if rd.daemon == daemon.ContainerReconciler {
		rd.queueMisplacedRows()
		for _, it := range rd.hot[:rd.rng.IntN(len(rd.hot))] { // the queue is then out of date
			rd.write(it, false)
		}
	}
	pause := pick(rd.rng, 0, 0, time.Second, 3*time.Second)
	if time.Sleep(pause); pause > time.Second && rd.increase == nil { // the write-ahead log no longer has the files
		rd.rewriteAsPython2(pick(rd.rng, rd.hot...))
	}
	checkHandoff := rd.watchHandoff()
	endFault = rd.beginFault(2)
	rd.interleavePass()
	checkHandoff()
	if rd.crashes && rd.oneIn(3) && rd.part("a crash after the pass") {
		rd.crash(pick(rd.rng, []int{rd.node}, rd.allNodes(), rd.allNodes())...)
	}
	return endFault
}

// drawContainer chooses the container of the round's rows, or creates one.
func (rd *round) drawContainer() {
	const maxContainers = 4
	// A new container gives these daemons other work: replicas that are missing, or that disagree about the policy.
	wanted := rd.daemon == daemon.ContainerReplicator && !rd.subject.shards() && !rd.subject.usesQuorums() || rd.daemon == daemon.ContainerReconciler
	if len(rd.containers) == 0 || len(rd.containers) < maxContainers && wanted && rd.oneIn(6) {
		rd.addContainer(!rd.subject.hasDatabases() || rd.subject.usesQuorums())
	}
	rd.container = rd.containers[max(rd.rng.IntN(len(rd.containers)), rd.rng.IntN(len(rd.containers)))]
}

// drawItem returns a new item or, less often, an old one. A further write would hide the loss of the last.
func (rd *round) drawItem() *item {
	const maxEmptyContainers = 6 // each makes the repair more costly
	kind := pick(rd.rng, rd.subject.kinds...)
	old := slices.DeleteFunc(slices.Clone(rd.items), func(it *item) bool { return it.kind != kind || !rd.suits(it) })
	if aged := slices.DeleteFunc(slices.Clone(old), func(it *item) bool { return !rd.isOld(it) }); len(aged) > 0 && rd.oneIn(4) {
		return pick(rd.rng, aged...)
	}
	if len(old) > 0 && rd.oneIn(4) || kind == containerItem && len(old) >= maxEmptyContainers {
		return pick(rd.rng, old...)
	}
	return rd.newItem(kind)
}

// suits reports whether an item is in the round's container and partition.
func (rd *round) suits(it *item) bool {
	if it.isObject() {
		partition, _ := harness.Locate(rd.cluster, it.ring(), it.path)
		return partition == rd.partition && it.container == rd.container
	}
	return it.container == nil || it.container == rd.container
}

// write sends a new write of an item to one node, or else also to most primaries. Some writes are overtaken by later ones.
func (rd *round) write(it *item, spread bool) {
	if !it.takesWrites() {
		return
	}
	if it.isObject() && !it.isCoded() && rd.oneIn(10) {
		rd.sendInvalid(it)
	}
	w, node := rd.newWrite(it, ""), rd.drawNode()
	if last := rd.stateOf(it).data; last != nil && (it.kind == containerItem || w.method == http.MethodPost) && !rd.oneIn(3) {
		node = last.node // other nodes may refuse it
	}
	if w.late = it.kind != containerItem && it.kind != quorumItem && !spread && rd.oneIn(rd.lateOneIn); w.late {
		rd.late = append(rd.late, func() { rd.send(it, w, node) })
		return
	}
	rd.send(it, w, node)
	if !spread || it.kind == quorumItem || it.isCoded() && w.method == http.MethodPut {
		return
	}
	missed := pick(rd.rng, node, node, rd.anyNode())
	for _, other := range rd.primaries(it.ring(), it.path) {
		if other != node && other != missed {
			rd.send(it, w, other)
		}
	}
}

// burst writes and reads the round's items, one after another or all at once. In that case a crash may follow the first response.
func (rd *round) burst() {
	var steps []func()
	for _, it := range rd.hot {
		for range pick(rd.rng, 1, 1, 2, 3) {
			steps = append(steps, pick(rd.rng, func() { rd.write(it, false) }, func() { rd.write(it, false); rd.read(it) }))
		}
	}
	if rd.oneIn(2) {
		for _, step := range steps {
			step()
		}
		return
	}
	done := make(chan struct{}, len(steps))
	for _, step := range steps {
		delay := time.Duration(rd.rng.IntN(pick(rd.rng, 100, 3000))) * time.Microsecond
		rd.background.Go(func() {
			time.Sleep(delay)
			step()
			done <- struct{}{}
		})
	}
	if rd.crashes && rd.oneIn(3) {
		<-done
		rd.crash(rd.node)
	}
	rd.background.Wait()
}

// advance lets two days pass, unless the tombstones since the last repair would then be older than reclaim_age.
func (rd *round) advance() {
	const step, limit = 48 * time.Hour, 3
	if rd.advances++; rd.advances <= limit {
		rd.note(nil, "%v pass", step)
		rd.cluster.AdvanceClocks(step)
	}
}
