package general

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"apus/sim/engine"
	"apus/sim/message"
	"apus/sim/reference"
)

// step is an operation and how it is sent.
type step struct {
	reference.Op
	proxy int
	// follows makes the client of the previous step send it, once that has ended.
	follows bool
	// wait is a pause before the step's round.
	wait time.Duration

	faults []message.Fault
	// disconnects makes the client disconnect in the middle of the body.
	disconnects bool
	// retried repeats the step with its fault at the next sub-request; see generator.retry.
	retried bool
	attempt int // from 0
	// repeats reports that the step repeats a write that has failed.
	repeats bool
}

// round holds steps that overlap, in an order that the scheduler chooses.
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
	// singleUse holds further keys, each of which gets one burst of writes. There are at most maxSingleUse.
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

func (g *generator) has(name string) bool { return hasFeature(g.features, name) }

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
	if op.Kind == reference.DeleteBucket && g.cfg.Strong && !g.has(objectLock) && op.User == reference.Owner { // it is refused with locks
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

// single draws a round of one step, and advances the predicted state. If the step is to be
// disturbed, all kinds of operation are equally likely.
func (g *generator) single(disturbed bool) round {
	var op reference.Op
	switch {
	case g.isFree() && g.missed != nil:
		op, g.missed = g.rival(*g.missed, g.before), nil
	case g.isFree() && disturbed:
		op = g.anyKind()
	default:
		g.last = g.episodeFeature
		op = g.operation(true)
	}
	g.before = g.state
	return g.plain(op)
}

// plain returns a round with an operation, and advances the predicted state.
func (g *generator) plain(op reference.Op) round {
	s := g.number(op)
	g.predict(s.Op)
	return round{s}
}

// isFree reports whether any operation may come next.
func (g *generator) isFree() bool { return g.state.Exists && len(g.queue) == 0 }

// drainQueue returns a round without faults for each operation in the queue.
func (g *generator) drainQueue() (rounds []round) {
	for _, op := range g.queue {
		rounds = append(rounds, g.plain(op))
	}
	g.queue = nil
	return rounds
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
		faults := all
		if g.probing = i < agreeing; g.probing {
			faults = filterFaults()
		}
		turn := g.episode(faults)
		if g.lossy && !g.probing {
			turn = append(turn, g.diverge(faults)...)
		}
		turns = append(turns, turn)
	}
	return turns
}

// cleanUp returns rounds that delete some of the current objects, while one replica misses a write.
func (g *generator) cleanUp(faults []message.Fault) (rounds []round) {
	for _, key := range g.usedKeys() {
		op := g.modified(g.maybeVersion(reference.Op{Kind: reference.Delete, Key: key}, key))
		if g.current(key).Step == 0 || op.Kind == "" || g.has(largeObjects) || g.oneIn(3) {
			continue
		}
		r := g.plain(op)
		if loses(faults, 1) {
			r[0].faults = missed("")
		}
		rounds = append(rounds, r)
	}
	return rounds
}
