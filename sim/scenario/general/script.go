package general

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"apus/impl/daemon"
	"apus/sim/engine"
	"apus/sim/message"
	"apus/sim/reference"
)

// step is an operation and how it is sent.
type step struct {
	reference.Op
	proxy int
	delay time.Duration // from the start of its round, or from the moment that the first step is held up

	// wait passes before the round of which it is the first step.
	wait time.Duration

	fault  *message.Fault
	client clientFault
	// holdTimeout, if set, ends the wait of a step that is held up so long after the others have begun.
	holdTimeout time.Duration
	// retried repeats the step with its fault at the next sub-request; see generator.retry.
	retried bool
	attempt int // from 0
	// isolatesWrite aims the fault so that the bucket's last write stays on its node: a read misses that node, and a write the others.
	isolatesWrite bool
	// sparesStale aims the fault at all nodes but one that has failed to store the bucket's last write.
	sparesStale bool
}

// clientFault is how a client disturbs its own request.
type clientFault string

const (
	pausesMidway      clientFault = "the client pauses in the middle of the body"
	disconnectsMidway clientFault = "the client disconnects in the middle of the body"
	// disconnects happens when the step's fault holds up a sub-request.
	disconnects clientFault = "the client disconnects"
)

// round holds steps that overlap. If the first one is held up, the others run meanwhile. If the
// second one is then held up too, the first one ends before it continues.
type round []step

// Sizes in bytes.
const (
	minPartSize   = 8
	ecSegmentSize = 5000
	netBuffer     = 16 << 10
)

// generator draws the rounds for one bucket. It takes the arguments from the state that the model
// predicts if every request succeeds.
type generator struct {
	rng      *rand.Rand
	cfg      reference.Config
	features []*feature
	keys     []string
	// singleUse holds further keys, each of which gets one burst of writes or one episode. There are at most maxSingleUse.
	singleUse    []string
	maxSingleUse int
	state        *reference.Bucket
	steps        int
	// focus is the key of the round.
	focus string
	// last is the feature of the previous operation.
	last *feature
	// episodeFeature is the feature of the episode's main operation, or nil outside of an episode.
	episodeFeature *feature
	// missed is the last write if a node has missed it. The next round begins with its rival.
	missed *reference.Op
	// before is the predicted state before the last round.
	before *reference.Bucket
	// limited holds the available users who are limited to some buckets.
	limited []reference.User
	// checksums makes some S3 writes name a checksum algorithm.
	checksums bool
	// bulky makes half of the objects so large that they are sent in pieces.
	bulky bool
	// episodes is the number of episodes in a turn.
	episodes int
	// racing makes most rounds overlap.
	racing bool
	// probing retries most requests with a fault at each sub-request.
	probing bool
	// lossy adds a burst of writes that replicas miss to each turn.
	lossy bool
	// exact reports that the script has no faults and no races, so that the predicted state is the real one.
	exact bool
	// deletesAsync reports that the script leaves segments to the expirer.
	deletesAsync bool
	// queue holds operations that must come next.
	queue []reference.Op
	// written holds every version that a key has had.
	written map[string][]reference.Version
	// changed holds the settings that the script changes through the S3 API.
	changed map[reference.Setting]bool
}

func newGenerator(rng *rand.Rand, cfg reference.Config, features []*feature) *generator {
	g := &generator{rng: rng, cfg: cfg, features: features, state: &reference.Bucket{}, written: map[string][]reference.Version{}, changed: map[reference.Setting]bool{}}
	keys := allKeys()
	rng.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	n := 1 + rng.IntN(3)
	if g.has(largeObjects) || g.has(symlinks) || g.has(listings) {
		n = 3
	}
	g.keys, g.focus, g.bulky = keys[:n], keys[0], rng.IntN(4) == 0 || g.has(largeObjects) && rng.IntN(2) == 0
	return g
}

// allKeys returns keys that are prefixes of each other, need escaping, or directly follow a common prefix.
func allKeys() []string { return []string{"a", "a/b", "d/1", "d/2", "d/ü +%2F&", "d0"} }

func (g *generator) usedKeys() []string { return slices.Concat(g.keys, g.singleUse) }

func (g *generator) has(name string) bool {
	return slices.ContainsFunc(g.features, func(f *feature) bool { return f.name == name })
}

func (g *generator) oneIn(n int) bool { return g.rng.IntN(n) == 0 }

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }

// setUp returns the operations that create the bucket and turn on its features.
func (g *generator) setUp() []reference.Op {
	ops := []reference.Op{{Kind: reference.CreateBucket, To: reference.Settings{Lock: g.has(objectLock) && g.oneIn(2)}}}
	for _, f := range g.features {
		if f.setUp != nil {
			ops = append(ops, f.setUp(g)...)
		}
	}
	return ops
}

// operation draws an operation that makes sense in the predicted state. One that is related to
// the previous one mostly comes from the same feature.
func (g *generator) operation(related bool) reference.Op {
	if !g.state.Exists && len(g.queue) == 0 && !g.oneIn(3) {
		g.queue = g.setUp()
	}
	if len(g.queue) > 0 {
		op := g.queue[0]
		g.queue = g.queue[1:]
		return op
	}
	for {
		if !related || g.last == nil || g.oneIn(3) {
			g.last = pick(g.rng, g.features...)
		}
		op := g.last.draw(g)
		if op.Kind == "" {
			related = false
			continue
		}
		return g.modified(op)
	}
}

// modified returns an operation with the changes that the features make to it.
func (g *generator) modified(op reference.Op) reference.Op {
	for _, f := range g.features {
		if f.modify != nil {
			f.modify(g, &op)
		}
	}
	return op
}

// number makes an operation the next step.
func (g *generator) number(op reference.Op) step {
	if op.Checksum = ""; g.checksums && !op.Swift && (op.Kind == reference.Put || op.Kind == reference.Copy) && g.oneIn(3) {
		op.Checksum = pick(g.rng, reference.Algorithms()...)
	} else if g.checksums && op.Kind == reference.CreateUpload && g.oneIn(2) {
		op.Checksum = reference.CRC64NVME // with the others, the completion would have to list checksums
	}
	if g.cfg.S3ACL && op.Setting == reference.ACLSetting {
		op.Swift, op.Corrupt = false, false
	}
	if op.Kind == reference.DeleteBucket && g.cfg.Strong && !g.has(multipart) && !g.has(objectLock) && op.User == reference.Owner { // it would leave uploads, and is refused with locks
		op.Swift = g.oneIn(2)
	}
	g.steps++
	op.Step, op.Batch = g.steps, slices.Clone(op.Batch)
	for i := range op.Batch {
		g.steps++
		op.Batch[i].Step, op.Batch[i].User, op.Batch[i].Bypass, op.Batch[i].Bulk = g.steps, op.User, op.Bypass, true
	}
	return step{Op: op, proxy: g.rng.IntN(proxies)}
}

// maxRound returns how many steps may overlap. Legacy versioning loses versions if writes do.
func (g *generator) maxRound() int {
	if g.has(archive) {
		return 1
	}
	return 3
}

// round draws a round of n steps, and advances the predicted state. If the first step is to be
// disturbed, all kinds of operation are equally likely.
func (g *generator) round(n int, disturbed bool) round {
	n = min(n, g.maxRound())
	var r round
	for len(r) < n {
		queued := len(g.queue) > 0
		var s step
		switch free := !queued && g.state.Exists; {
		case free && len(r) > 0 && !g.oneIn(5):
			s = g.number(g.rival(r[0].Op, g.state))
		case free && len(r) == 0 && g.missed != nil:
			s, g.missed = g.number(g.rival(*g.missed, g.before)), nil
		case free && len(r) == 0 && disturbed:
			s = g.number(g.anyKind())
		case len(r) == 0:
			g.last = g.episodeFeature
			fallthrough
		default:
			s = g.number(g.operation(true))
		}
		if len(r) > 0 {
			s.delay = time.Duration(pick(g.rng, 0, 1, 1, 4, 16)*g.rng.IntN(1000)) * time.Microsecond
		}
		if r = append(r, s); len(s.Batch) > 0 && len(r) > 1 || len(g.queue) > 0 || queued && !g.state.Exists {
			break
		}
	}
	if n > 1 && len(r) == 1 && r[0].Kind == reference.CreateBucket && g.oneIn(2) {
		r = append(r, g.number(r[0].Op))
	}
	g.before = g.state
	for _, s := range r {
		g.predict(s.Op)
	}
	return r
}

// predict advances the predicted state.
func (g *generator) predict(op reference.Op) {
	for _, d := range op.Batch {
		g.predict(d)
	}
	if len(op.Batch) > 0 {
		return
	}
	if op.Kind == reference.PutSetting && !op.Swift {
		g.changed[op.Setting] = true
	}
	g.state, g.deletesAsync = g.after(g.state, op), g.deletesAsync || op.Async
	if v, ok := g.state.Keys[op.Key].Latest(); ok && v.Step == op.Step {
		g.written[op.Key] = append(g.written[op.Key], v)
	}
}

// after returns the state after some operations that succeed if they can.
func (g *generator) after(b *reference.Bucket, ops ...reference.Op) *reference.Bucket {
	for _, op := range ops {
		if len(op.Batch) > 0 {
			b = g.after(b, op.Batch...)
		} else if !op.Kind.Reads() {
			b = reference.Predict(g.cfg, b, planned(op))
		}
	}
	return b
}

// planned returns an operation as a prediction takes it, with a version ID that is made up.
func planned(op reference.Op) reference.Record {
	if op.Version != 0 {
		op.VersionID = fmt.Sprint("#", op.Version)
	}
	return reference.Record{Op: op, Start: engine.Epoch, End: engine.Epoch}
}

// script draws n turns, at least one. In the first ones, as many as agreeing, the replicas do not diverge.
func (g *generator) script(n, agreeing int, all []message.Fault) (turns [][]round) {
	for i := range n {
		var turn []round
		faults, episodes := all, g.episodes
		if g.probing = i < agreeing; g.probing {
			faults, episodes = filterFaults(), 2
		}
		for range episodes {
			if !g.probing && len(g.singleUse) < g.maxSingleUse && g.state.Exists && len(g.queue) == 0 && g.oneIn(3) {
				turn = append(turn, g.lastingEpisode(faults, pick(g.rng, 1, 2, 2))...)
			} else {
				turn = append(turn, g.episode(faults)...)
			}
		}
		if g.lossy && !g.probing {
			turn = append(turn, g.diverge(faults)...)
		}
		if g.has(users) && g.state.Exists && len(g.queue) == 0 && g.oneIn(2) {
			turn = append(turn, g.probeRights()...)
		}
		if g.oneIn(2) {
			turn = append(turn, g.unauthorized(faults)...)
		} else if !g.oneIn(3) {
			turn = append(turn, g.refusedWrite(faults)...)
		}
		turns = append(turns, turn)
	}
	turns[n-1] = append(turns[n-1], g.abandonedWrite()...)
	return turns
}

// episode draws a round, the rounds that only prepare for it, and reads of its effect.
func (g *generator) episode(faults []message.Fault) []round {
	const maxRounds = 4
	if g.cfg.Strong && g.state.Exists && len(g.queue) == 0 && slices.Contains(faults, message.Fault{Effect: message.Fail, Replicas: 2}) && g.oneIn(5) {
		return g.minorityWrite(g.oneIn(3))
	}
	rounds := g.beginEpisode(faults)
	if r := g.exclusiveRace(4); r != nil {
		rounds = append(rounds, r)
	} else {
		rounds = append(rounds, g.rounds(1, faults)...)
	}
	defer func() { g.episodeFeature = nil }()
	for n := 1; n < maxRounds && (rounds[len(rounds)-1].prepares() || g.missed != nil || len(g.queue) > 0); n++ {
		rounds = append(rounds, g.rounds(1, faults)...)
	}
	if reads := g.readAfterRace(rounds[len(rounds)-1]); reads != nil {
		return append(rounds, reads...)
	}
	if write := rounds[len(rounds)-1][0].Op; g.deservesReads(write) {
		return append(rounds, g.reads(write.Key, faults)...)
	}
	for write, n := rounds[len(rounds)-1][0].Op, 0; !write.Kind.Reads() && g.state.Exists && !g.oneIn(max(2, 4-2*n)); n++ {
		read := g.number(g.observe(write))
		if len(faults) > 0 && g.oneIn(4) {
			g.disturb(&read, faults)
		} else if len(faults) > 0 && g.oneIn(16) {
			g.retry(&read, faults)
		}
		if rounds = append(rounds, round{read}); g.racing {
			break
		}
	}
	return rounds
}

// cleanUp returns rounds that delete some of the current objects, while one replica misses a write.
func (g *generator) cleanUp(faults []message.Fault) (rounds []round) {
	for _, key := range g.usedKeys() {
		op := g.modified(g.maybeVersion(reference.Op{Kind: reference.Delete, Key: key}, key))
		if g.current(key).Step == 0 || op.Kind == "" || g.has(largeObjects) || g.oneIn(3) {
			continue
		}
		s := g.number(op)
		if slices.Contains(faults, message.Fault{Effect: message.Fail, Replicas: 1}) {
			s.fault = &message.Fault{Effect: message.Miss, Replicas: 1, Writes: true}
		}
		g.predict(s.Op)
		rounds = append(rounds, round{s})
	}
	return rounds
}

func (r round) prepares() bool {
	return len(r) == 1 && slices.Contains([]reference.Kind{reference.CreateBucket, reference.PutSetting, reference.CreateUpload, reference.UploadPart}, r[0].Kind)
}

// rounds draws n rounds. With faults, some steps get a fault and are then often repeated.
func (g *generator) rounds(n int, faults []message.Fault) (rounds []round) {
	for range n {
		size := pick(g.rng, 1, 1, 1, 2, 2, 3)
		if g.racing {
			size = pick(g.rng, 1, 1, 2, 2, 2, 3)
		}
		misses := slices.Contains(faults, message.Fault{Effect: message.Fail, Replicas: 1}) && g.missed == nil && g.oneIn(4)
		if misses || g.probing {
			size = 1
		}
		r := g.round(size, misses || size > 1 || g.probing || g.oneIn(2))
		switch first := &r[0]; {
		case len(r) > 1 && (g.racing && !g.oneIn(3) || !g.oneIn(3)):
			g.holdUp(first, faults)
			g.interleave(r)
		case misses && first.Kind != reference.CreateBucket && first.Kind != reference.DeleteBucket && !first.Kind.Reads():
			first.fault, g.missed = &message.Fault{Effect: message.Miss, Replicas: 1, Writes: true}, &first.Op
		case len(faults) > 0 && len(r) == 1 && (g.oneIn(3) || g.probing && !first.Kind.Reads() && !r.prepares()) && (first.Kind != reference.CreateBucket || g.has(bucketOperations)):
			if g.retry(first, faults); len(g.queue) > 0 && first.Kind == reference.CreateBucket {
				g.queue = slices.Insert(g.queue, 0, first.Op)
			} else if g.oneIn(3) {
				g.followFailure(r)
			}
		case len(faults) > 0 && g.oneIn(3) && (first.Kind != reference.CreateBucket || g.has(bucketOperations)):
			g.disturb(first, faults)
			if first.Kind == reference.CreateBucket && len(g.queue) > 0 || !first.Kind.Reads() && !r.prepares() && g.oneIn(2) {
				g.queue = slices.Insert(g.queue, 0, first.Op)
			} else {
				g.followFailure(r)
			}
		case len(r) == 1 && g.maxRound() > 1 && g.hasSteps(first.Op) && g.oneIn(3):
			first.fault = &message.Fault{Effect: message.Observe, Writes: true}
			r = append(r, g.number(g.observe(first.Op)))
		}
		if rounds = append(rounds, r); r.prepares() && r[0].Kind != reference.CreateBucket && r[0].mayFail() { // later steps rely on it
			again := g.number(r[0].Op)
			g.predict(again.Op)
			rounds = append(rounds, round{again})
		}
	}
	return rounds
}

// hasSteps reports whether an operation is likely to consist of several writes to its key.
func (g *generator) hasSteps(op reference.Op) bool {
	changesKey := !op.Kind.Reads() && op.Key != "" && op.Kind != reference.CreateUpload && op.Kind != reference.UploadPart
	return changesKey && (g.state.Versioning != "" || op.Kind == reference.Complete || op.Kind == reference.DeleteSLO)
}

// holdUp makes a step wait in its middle for the other steps of its round.
func (g *generator) holdUp(s *step, faults []message.Fault) {
	switch {
	case !g.cfg.Coded:
	case s.Kind == reference.Get && (g.oneIn(3) || g.cfg.Strong && g.oneIn(2)): // between the choice of a write and the requests for its fragments
		s.fault = &message.Fault{Effect: message.Hold, Replicas: message.All, Server: daemon.ObjectServer, Index: pick(g.rng, 1, 1, 2, 3)}
		return
	case slices.Contains([]reference.Kind{reference.Put, reference.Copy, reference.Complete}, s.Kind) && g.oneIn(2):
		s.fault = &message.Fault{Effect: message.Hold, AtCommit: true, Replicas: pick(g.rng, message.All, message.All, 2, 3)}
		if g.state.Versioning != "" {
			s.fault.Index = g.rng.IntN(2)
		}
		return
	}
	if s.Kind == reference.Get && len(faults) > 0 && g.oneIn(2) {
		s.fault = g.aim(message.Fault{Replicas: 1, Effect: message.Stall}, s.Kind)
		return
	}
	if (s.Size > 1 || s.Kind == reference.Get) && g.oneIn(2) {
		s.client = pausesMidway
		return
	}
	f := message.Fault{Replicas: pick(g.rng, 0, 0, 1, 2), Effect: message.Hold}
	if !s.Kind.Reads() && !g.oneIn(3) { // between a check and the write that relies on it
		f.Replicas, f.Writes = pick(g.rng, 0, message.All, message.All), true
	}
	f.Long = f.Replicas == 0 && s.Key != "" // a bucket's reservation would expire
	if f.Replicas > 0 && g.oneIn(2) {
		f.AtDisk = drawDiskOperation(g.rng)
	}
	s.fault = g.aim(f, s.Kind)
}

// interleave lets some steps that are held up continue while the others of their round are in progress.
func (g *generator) interleave(r round) {
	switch second := &r[1]; g.rng.IntN(4) {
	case 0:
		f := message.Fault{Effect: message.Hold, Replicas: pick(g.rng, 0, message.All, message.All), Writes: !second.Kind.Reads()}
		second.fault = g.aim(f, second.Kind)
	case 1:
		r[0].holdTimeout = time.Duration(1+g.rng.IntN(10_000)) * time.Microsecond
	case 2: // the others have ended, or wait for this one and have not timed out
		r[0].holdTimeout = 100 * time.Millisecond
	}
}

func (g *generator) disturb(s *step, faults []message.Fault) {
	f := pick(g.rng, faults...)
	truncations := slices.DeleteFunc(slices.Clone(faults), func(f message.Fault) bool { return f.Effect != message.Truncate })
	if len(truncations) > 0 && s.Kind == reference.Get && g.oneIn(2) {
		f = pick(g.rng, truncations...)
		if size := len(g.current(s.Key).Data.Text); size > 10 && s.Version == 0 && s.VersionID == "" && s.User == reference.Owner && g.oneIn(2) {
			s.Swift, s.Part, s.Override = true, 0, false // it must resume within one of several ranges
			s.Range, s.SecondRange = &reference.Range{Last: size / 4}, &reference.Range{First: size / 3, Last: size - 2}
		}
	}
	if (f.Effect == message.FailLate || f.Effect == message.SpareLate) && s.Kind.Reads() {
		f.Effect = message.Fail
	}
	if g.cfg.Coded && f.Replicas > 0 && s.Size > 0 && g.oneIn(2) {
		f.Effect = message.NoCommit
	}
	switch {
	case s.Kind == reference.Get && g.oneIn(6):
		s.fault, s.client = g.aim(message.Fault{Replicas: 1, Effect: message.Stall}, s.Kind), disconnects
	case (s.Size > 1 || s.Kind == reference.Get) && g.oneIn(4):
		s.client = disconnectsMidway
		s.Alternate = s.Alternate || s.Swift && s.Kind == reference.Put // no length shows that a chunked body is cut short
	case f.Effect == message.Hold:
		s.fault, s.client = g.aim(f, s.Kind), disconnects
	default:
		s.fault = g.aim(f, s.Kind)
	}
}

// aim returns a fault at a sub-request that an operation is likely to have.
func (g *generator) aim(f message.Fault, k reference.Kind) *message.Fault {
	n := 4
	switch {
	case k == reference.Complete || k == reference.Abort || k == reference.DeleteBucket:
		n = 20
	case !k.Reads() && g.state.Versioning != "" || k == reference.CreateUpload || k == reference.UploadPart || k == reference.DeleteMany:
		n = 10
	}
	if f.Writes = f.Writes || !k.Reads() && g.oneIn(2); f.Writes || f.Effect == message.Truncate || f.Effect == message.Stall {
		n = (n + 2) / 3
	}
	if f.Effect == message.FailLate || f.Effect == message.SpareLate {
		f.Server, n = daemon.ObjectServer, (n+3)/4
	}
	plain := k == reference.Get && g.current(g.focus).Layout == reference.Plain && g.state.Versioning == ""
	if plain && f.Replicas == replicas {
		f.Server = daemon.ObjectServer
	}
	if f.Effect != message.NoCommit && !(plain && (f.Effect == message.Truncate || f.Effect == message.Stall || f.Replicas == replicas)) {
		f.Index = min(g.rng.IntN(n), g.rng.IntN(2*n))
	}
	return &f
}
