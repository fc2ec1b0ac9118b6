package general

import (
	"cmp"
	"fmt"
	"slices"

	"apus/impl/daemon"
	"apus/sim/message"
	"apus/sim/reference"
)

// byClass draws some operations, and returns one from a random class. So a rare kind of operation
// is as likely as a common one. An operation may be in several classes, or in none.
func (g *generator) byClass(draw func() reference.Op, classify func(reference.Op) []string) reference.Op {
	const candidates = 32
	var names []string
	var ops []reference.Op
	for range candidates {
		op := draw()
		op.Step = g.steps + 1
		for _, name := range classify(op) {
			if !slices.Contains(names, name) {
				names, ops = append(names, name), append(ops, op)
			}
		}
	}
	if len(ops) == 0 {
		return draw()
	}
	op := pick(g.rng, ops...)
	g.focus = cmp.Or(op.Key, g.focus)
	return op
}

// repeat returns n classes, and at least one, that differ only in their names.
func repeat(class string, n int) (classes []string) {
	for i := range max(1, n) {
		classes = append(classes, fmt.Sprint(class, i))
	}
	return classes
}

// ofEpisode draws an operation of the episode's feature if it has one that makes sense, and leaves the focus unchanged.
func (g *generator) ofEpisode() reference.Op {
	defer func(focus string) { g.focus = focus }(g.focus)
	if g.episodeFeature != nil {
		if op := g.episodeFeature.draw(g); op.Kind != "" {
			return g.modified(op)
		}
	}
	return g.operation(false)
}

// anyKind draws a download or an operation that changes the state. The bucket must exist.
func (g *generator) anyKind() reference.Op {
	return g.byClass(g.ofEpisode, func(op reference.Op) []string {
		if op.Kind != reference.Get && g.after(g.state, op).Equal(g.state) {
			return nil
		}
		replaces := slices.ContainsFunc(g.state.Uploads[op.Upload].Attempts, func(a reference.Attempt) bool { return a.Number == op.Part })
		class := fmt.Sprint(op.Kind, op.Version == 0, op.Version == g.state.Keys[op.Key].Current, replaces)
		weights := map[reference.Kind]int{reference.Complete: 6, reference.Abort: 2, reference.DeleteBucket: 4, reference.Delete: 2, reference.Put: 2}
		if replaces { // a completion may have read the part
			weights[op.Kind] = 4
		}
		return repeat(class, weights[op.Kind])
	})
}

// rival draws an operation that meets another one, which began in the state before. It works on the
// same key or on the whole bucket. Those whose order changes the outcome are the most likely.
func (g *generator) rival(of reference.Op, before *reference.Bucket) reference.Op {
	draw := func() reference.Op {
		if size := len(g.current(of.Key).Data.Text); of.Kind == reference.Get && size > 0 && g.oneIn(3) {
			op := g.validPut(of.Key)
			op.Size = size // so that the length does not reveal the overwrite
			return op
		}
		if of.Upload != 0 && g.oneIn(16) {
			return reference.Op{Kind: reference.Abort, Key: of.Key, Upload: of.Upload}
		}
		if g.focus = cmp.Or(of.Key, g.focus); g.episodeFeature != nil && g.oneIn(2) {
			return g.ofEpisode()
		}
		return g.operation(g.oneIn(2))
	}
	return g.byClass(draw, func(op reference.Op) []string {
		kind := string(op.Kind)
		switch {
		case of.Kind == reference.Get && op.Kind == reference.Put && op.Key == of.Key:
			return repeat(kind, 4)
		case !g.after(before, of, op).Equal(g.after(before, op, of)):
			kind += " conflicts"
			if op.Kind == reference.Put && of.Key != "" || op.Kind == reference.Copy || op.Kind == reference.PutSetting { // as they do with most writes
				return repeat(kind, 3)
			}
			if op.Upload != 0 && op.Upload == of.Upload || op.Version != 0 && op.Version == of.Version { // one of them must lose
				return repeat(fmt.Sprint(kind, " directly", slices.Equal(op.Parts, of.Parts)), 20)
			}
			return repeat(kind, 8)
		case op.Key != of.Key && op.Source != of.Key && op.Key != "" && of.Key != "", op.Kind.Reads() && of.Kind.Reads():
			return nil
		case op.Kind.Reads():
			return []string{"read"}
		case g.after(before, op).Equal(before):
			return []string{"no change"}
		}
		return []string{kind}
	})
}

// exclusivePairs draws pairs of writes of one key, each of which prevents the other. It returns at most one
// pair for each combination of kinds.
func (g *generator) exclusivePairs() (pairs [][2]reference.Op) {
	const candidates = 24
	defer func() { g.queue = nil }() // some draws queue further operations
	var ops []reference.Op
	var states []*reference.Bucket
	seen := map[[2]reference.Kind]bool{}
	for n := range candidates {
		op := g.ofEpisode()
		op.Step = g.steps + 1 + n
		state := g.after(g.state, op)
		if op.Key == "" || len(op.Batch) > 0 || state.Equal(g.state) {
			continue
		}
		for i, other := range ops {
			kinds := [2]reference.Kind{min(op.Kind, other.Kind), max(op.Kind, other.Kind)}
			if !seen[kinds] && op.Key == other.Key && !state.Equal(states[i]) && g.after(state, other).Equal(state) && g.after(states[i], op).Equal(states[i]) {
				seen[kinds], pairs = true, append(pairs, [2]reference.Op{op, other})
			}
		}
		ops, states = append(ops, op), append(states, state)
	}
	return pairs
}

// exclusiveRace draws, once in so many calls, a write that is held up in its body or at the object servers, after its
// checks, while another one invalidates them. Otherwise it returns nil.
func (g *generator) exclusiveRace(oneIn int) round {
	if g.probing || !g.state.Exists || len(g.queue) > 0 || g.missed != nil || g.maxRound() < 2 || !g.oneIn(oneIn) {
		return nil
	}
	pairs := g.exclusivePairs()
	if len(pairs) == 0 {
		return nil
	}
	pair, first := pick(g.rng, pairs...), g.rng.IntN(2)
	r := round{g.number(pair[first]), g.number(pair[1-first])}
	r[0].fault = &message.Fault{Effect: message.Hold, Replicas: message.All, Writes: true, Server: daemon.ObjectServer}
	if r[0].Size > 1 && !g.oneIn(3) { // a proxy may read a small body before it contacts them
		r[0].fault, r[0].client = nil, pausesMidway
	} else if g.hasSteps(r[0].Op) {
		r[0].fault.Index = g.rng.IntN(2)
	}
	if r[0].fault != nil && g.oneIn(2) {
		r[0].fault.AtDisk = drawDiskOperation(g.rng)
	}
	g.focus, g.before = r[0].Key, g.state
	g.predict(r[1].Op) // it usually wins
	g.predict(r[0].Op)
	return r
}

// followFailure queues a rival of a round's write, which may fail halfway, and often that write again. Both
// then meet what the failed one has left.
func (g *generator) followFailure(r round) {
	failed := r[0].Op
	if failed.Kind.Reads() || failed.Key == "" || r.prepares() || !g.state.Exists || len(g.queue) > 0 {
		return
	}
	if g.queue = []reference.Op{g.rival(failed, g.before)}; g.oneIn(2) {
		g.queue = append(g.queue, failed)
	}
}

// readAfterRace downloads the objects that overlapping writes have met at, before a later write hides the outcome.
func (g *generator) readAfterRace(r round) (reads []round) {
	writes := slices.DeleteFunc(slices.Clone(r), func(s step) bool { return s.Kind.Reads() })
	if len(writes) < 2 || !g.state.Exists {
		return nil
	}
	var keys []string
	for _, s := range writes {
		if s.Key != "" && !slices.Contains(keys, s.Key) {
			keys, reads = append(keys, s.Key), append(reads, round{g.number(reference.Op{Kind: reference.Get, Key: s.Key})})
		}
	}
	if reads != nil && g.oneIn(2) {
		reads = append(reads, round{g.number(g.observe(writes[0].Op))})
	}
	return reads
}
