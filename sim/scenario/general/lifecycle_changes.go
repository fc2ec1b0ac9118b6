package general

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"apus/impl/daemon"
	"apus/sim/message"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// This file lets clients change what a lifecycle pass is about to delete. It uses small buckets of its own,
// because a pass that may leave out deletions doubles the possible states with each item that is due.

// rulesMaxAge exceeds the time for which a pass may use rules that it has read.
const rulesMaxAge = 11 * time.Second

// testsLifecycle reports whether the run gets the buckets of this file.
func (r *run) testsLifecycle() bool {
	return r.uses(lifecycle) || r.features == nil && r.world.Stratified("lifecycle", 3) == 0
}

// addLifecycleBuckets adds buckets with a few versions and uploads, and without rules.
func (r *run) addLifecycleBuckets(ctx context.Context) (added []*bucket) {
	count := 10
	if r.features != nil { // the run is about these features
		count = 24
	}
	choices := []string{"versioning,tags", "versioning,multipart", "versioning,lock", suspension}
	if !hasFeature(r.features, versioning) {
		choices = slices.Insert(choices, 0, "tags", multipart)
	}
	for i := 0; i < count && r.testsLifecycle(); i++ {
		stream := fmt.Sprint("lifecycle script ", i)
		others := pick(r.world.Stream(stream+", features"), choices...)
		features, _ := parseFeatures(lifecycle + "," + others) // the names are valid
		added = append(added, r.addBucketWith(stream, features))
		added[i].fill(ctx)
	}
	return added
}

// fill creates the bucket and writes up to two keys. With versioning, the first write becomes a null version.
func (b *bucket) fill(ctx context.Context) {
	g := b.generator
	g.queue, g.keys = nil, g.keys[:min(2, len(g.keys))]
	b.send(ctx, reference.Op{Kind: reference.CreateBucket})
	for _, g.focus = range g.keys {
		if g.state.Versioning != "" && g.oneIn(5) { // the key gets only a delete marker
			b.send(ctx, reference.Op{Kind: reference.Delete, Key: g.focus})
			continue
		}
		for range pick(g.rng, 1, 1, 2, 4, 5) {
			if g.has(multipart) && g.state.Versioning == "" && g.oneIn(2) {
				b.beginUpload(ctx)
				b.send(ctx, g.completions()[0])
			} else {
				b.send(ctx, g.validPut(g.focus))
			}
			if g.state.Versioning == "" && (g.has(versioning) || g.has(suspension)) {
				b.send(ctx, setting(reference.VersioningSetting, reference.Settings{Versioning: reference.Enabled}))
			} else if g.oneIn(4) {
				b.send(ctx, reference.Op{Kind: reference.Delete, Key: g.focus})
			}
		}
	}
	if g.has(multipart) {
		b.beginUpload(ctx)
		b.send(ctx, g.completions()[0])
		b.beginUpload(ctx)
	}
	if g.has(objectLock) {
		b.send(ctx, setting(reference.LockSetting, reference.Settings{Lock: true}))
	} else if g.has(suspension) {
		b.send(ctx, setting(reference.VersioningSetting, reference.Settings{Versioning: reference.Suspended}))
	}
}

// beginUpload creates a multipart upload with one part.
func (b *bucket) beginUpload(ctx context.Context) {
	for range 2 {
		b.send(ctx, b.generator.prepareUpload(1))
	}
}

// changeWhatIsDue gives rules to buckets whose content is days old. Clients then change that content while one replica
// misses their writes, and in the middle of a pass, some of whose requests may fail.
func (r *run) changeWhatIsDue(ctx context.Context, buckets []*bucket) {
	if len(buckets) == 0 {
		return
	}
	writes := map[*bucket]*interruption{}
	for _, b := range buckets {
		g := b.generator
		b.setRule(ctx)
		for range pick(g.rng, 0, 1, 2, 2) {
			s := g.number(g.saveFromRules(true))
			if g.predict(s.Op); r.mode != calm {
				s.faults = missed("")
			}
			if r.mode == beyond && !g.cfg.Strong && s.Key != "" {
				s.faults = pick(g.rng, s.faults, unlisted())
			}
			if b.play(ctx, b.enabled(round{s})); s.Kind == reference.Delete { // the model can check a pass only if it knows the current version
				b.send(ctx, reference.Op{Kind: reference.Get, Key: s.Key})
			}
		}
		b.staleListing = true
		write, pauses := g.interruptingWrite()
		for _, s := range b.enabled(round{write}) {
			if b.resolve(&s.Op) && b.skipReason(s, nil) == "" {
				writes[b] = &interruption{exchange: b.newExchange(s), after: b.drawMoment(s, pauses), pauses: pauses, done: make(chan struct{})}
			}
		}
	}
	pass, rng := lifecyclePass{converged: true, interruptions: writes}, r.world.Stream("lifecycle faults")
	noise := message.Noise{OneIn: pick(rng, 3, 9, 20), Effect: pick(rng, message.Fail, message.FailAfter, message.Truncate), Seed: rng.Uint64()}
	if r.mode != calm && rng.IntN(3) == 0 && r.world.Part(fmt.Sprint("during a lifecycle pass, ", noise)) {
		r.note("during the next pass, %v", noise)
		defer r.scheduler.SetNoise(noise)()
		r.noteNoise()
		pass.converged = false
	}
	r.applyLifecycle(ctx, pass)
}

// interruptingWrite draws the write in the middle of a pass. An overwrite of an old null version has the most steps, so
// the pass often runs while its client pauses.
func (g *generator) interruptingWrite() (s step, pauses bool) {
	for _, key := range g.keys {
		if g.overwriteArchives(key) && !g.oneIn(6) {
			return g.number(reference.Op{Kind: reference.Put, Key: key, Size: 20, Swift: g.permitsSwift() && !g.oneIn(4)}), true
		}
	}
	return g.number(g.saveFromRules(false)), false
}

// overwriteArchives reports whether an overwrite of a key makes its null version noncurrent.
func (g *generator) overwriteArchives(key string) bool {
	v, exists := g.state.Keys[key].Object()
	return exists && v.ID == reference.Null && g.state.Versioning == reference.Enabled
}

// drawMoment draws after how many requests of a pass a write is sent. Only at 0, and without a pause, must it precede all deletions.
func (b *bucket) drawMoment(s step, pauses bool) int {
	g, op := b.generator, s.Op
	// A pass is not atomic. Neither order of the two explains the outcome if it expires what such a deletion removes or uncovers.
	splitsPass := func(state *reference.Bucket) bool {
		v, _ := state.Keys[op.Key].Latest()
		return op.Kind == reference.Delete && state.Lifecycle.Current && (v.Marker || v.ID == reference.Null)
	}
	if pauses || op.Setting == reference.LifecycleSetting && g.oneIn(2) || slices.ContainsFunc(b.checker.States(), splitsPass) {
		return 0
	}
	return pick(g.rng, 0, g.rng.IntN(12), g.rng.IntN(40))
}

// setRule gives a bucket a rule that selects some of its content. Beyond the budget, the request may fail on a majority.
func (b *bucket) setRule(ctx context.Context) {
	g := b.generator
	rule := reference.Lifecycle{Current: g.state.Versioning == "" || g.oneIn(3), Noncurrent: true, Keep: pick(g.rng, 0, 0, 1, 2), Aborts: g.has(multipart)}
	if slices.ContainsFunc(g.keys, g.overwriteArchives) { // the rule then also selects the copy that an overwrite makes
		rule.Keep = 0
	}
	if g.has("tags") && g.oneIn(2) {
		rule.Tag = g.current(g.focus).Tags
	}
	s := g.number(setting(reference.LifecycleSetting, reference.Settings{Lifecycle: rule}))
	if g.predict(s.Op); b.run.mode == beyond && g.oneIn(3) {
		s.faults = []message.Fault{{Effect: message.Fail, Replicas: 2, Writes: true, Server: daemon.ContainerServer, Index: 1}}
		if !g.oneIn(4) { // the bucket is registered, but a majority read can miss its rule until that is replicated
			s.faults[0].Method, s.faults[0].Index, s.faults[0].Spared = http.MethodPost, 0, b.primaryReadLast()
		}
	}
	b.play(ctx, b.enabled(round{s}))
}

// saveFromRules draws a write after which a rule may no longer select something. A change of tags
// need not stop a pass that has read them.
func (g *generator) saveFromRules(beforePass bool) reference.Op {
	g.focus = pick(g.rng, g.keys...)
	ops := []reference.Op{g.validPut(g.focus)}
	if g.state.Lifecycle != (reference.Lifecycle{}) {
		ops = append(ops, slices.Repeat([]reference.Op{setting(reference.LifecycleSetting, reference.Settings{})}, 2)...)
	}
	if g.state.Versioning != "" && len(g.state.Keys[g.focus].Versions) > 0 {
		ops = append(ops, slices.Repeat([]reference.Op{g.selectVersion(reference.Op{Kind: reference.Delete, Key: g.focus}, g.focus)}, 3)...)
	}
	if versions := g.state.Keys[g.focus].Versions; len(versions) > 1 && beforePass { // the next version becomes current again
		ops = append(ops, slices.Repeat([]reference.Op{selecting(reference.Op{Kind: reference.Delete, Key: g.focus}, versions[0])}, 3)...)
	}
	if g.state.Lock && len(g.state.Keys[g.focus].Versions) > 0 {
		ops = append(ops, slices.Repeat([]reference.Op{g.selectVersion(reference.Op{Kind: reference.PutHold, Key: g.focus, Hold: true}, g.focus)}, 3)...)
	}
	if g.state.Lifecycle.Tag != 0 && (beforePass || g.cfg.Strong) {
		ops = append(ops, slices.Repeat([]reference.Op{{Kind: reference.PutTags, Key: g.focus}}, 2)...)
	}
	if g.state.Versioning == "" && beforePass {
		ops = append(ops, setting(reference.VersioningSetting, reference.Settings{Versioning: reference.Enabled}))
	}
	return pick(g.rng, slices.Concat(ops, g.completions(), g.completions())...)
}

// completions returns a completion for each open upload that has a part.
func (g *generator) completions() (ops []reference.Op) {
	for _, step := range slices.Sorted(maps.Keys(g.state.Uploads)) {
		if u := g.state.Uploads[step]; u.State == reference.Open && len(u.Parts()) > 0 {
			ops = append(ops, reference.Op{Kind: reference.Complete, Key: u.Key, Upload: step, Parts: []reference.Part{{Number: 1, ETag: u.Parts()[0].Data.MD5}}})
		}
	}
	return ops
}

// interruption is a write for which a lifecycle pass waits.
type interruption struct {
	*exchange
	after  int  // so many requests of the pass, counted from its first listing of the bucket
	pauses bool // in the middle of its body, until the pass has ended

	requests atomic.Int64 // since then
	done     chan struct{}
	finish   func() // lets an upload continue that has paused; nil for other writes
}

// interrupter returns a function that is called before each request of a pass, and sends the writes when they are due.
func interrupter(ctx context.Context, writes map[*bucket]*interruption) func(harness.TappedRequest) error {
	return func(req harness.TappedRequest) error {
		listing := req.Method == http.MethodGet && strings.Count(req.Object(), "/") == 2
		for b, w := range writes {
			if !b.owns(req.Object()) || w.requests.Load() == 0 && !listing {
				continue
			}
			if int(w.requests.Add(1)) == w.after+1 {
				w.sendAndWait(ctx)
				close(w.done)
			}
			w.await()
		}
		return nil
	}
}

// await waits for the end of the write if it has begun, and reports whether it has.
func (w *interruption) await() (sent bool) {
	if sent = int(w.requests.Load()) > w.after; sent {
		<-w.done
	}
	return sent
}

// end lets the write end if it has begun, and reports whether it has.
func (w *interruption) end() (sent bool) {
	if sent = w.await(); w.finish != nil {
		w.finish()
	}
	return sent
}

func (w *interruption) sendAndWait(ctx context.Context) {
	if w.pauses {
		w.finish = w.sendHalf(ctx)
		return
	}
	if w.send(ctx); w.Setting == reference.LifecycleSetting {
		time.Sleep(rulesMaxAge)
	}
	time.Sleep(settleTime)
	w.bucket.run.scheduler.Remove(w.tag())
}
