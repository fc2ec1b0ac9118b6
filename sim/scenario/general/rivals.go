package general

import (
	"cmp"
	"fmt"
	"slices"

	"apus/impl/daemon"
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
		class := fmt.Sprint(op.Kind, op.Swift, op.Version == 0, g.selectsCurrent(op), replaces)
		weights := map[reference.Kind]int{reference.Complete: 6, reference.Abort: 2, reference.DeleteBucket: 4, reference.Delete: 2, reference.Put: 2}
		if replaces { // a completion may have read the part
			weights[op.Kind] = 4
		}
		return repeat(class, weights[op.Kind])
	})
}

// selectsCurrent reports whether an operation names the current version of its key by its ID.
func (g *generator) selectsCurrent(op reference.Op) bool {
	return op.Version != 0 && op.Version == g.state.Keys[op.Key].Current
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
		case op.Kind == reference.Delete && op.Key == of.Key && g.selectsCurrent(op): // it may commute, but takes back what the other has read
			return repeat("takes back", 8)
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

// mayRace reports whether the next round may be a race. Legacy versioning loses versions if writes overlap.
func (g *generator) mayRace() bool {
	return g.isFree() && g.missed == nil && !g.probing && !g.has(archive)
}

// race draws a round in which one request meets those of one or two other clients, and advances the predicted
// state. The scheduler most often lets the others end first. The second client begins with the operations lead.
func (g *generator) race(lead ...reference.Op) round {
	const maxSteps = 5 // the checker tries every order
	first, others := g.anyKind(), pick(g.rng, 1, 1, 1, 1, 2, 2, 3)
	if lead != nil {
		first = pick(g.rng, first, g.validPut(g.focus))
		others = len(lead) + pick(g.rng, 1, 2)
	}
	if lead == nil && g.oneIn(5) {
		if pairs := g.exclusivePairs(); len(pairs) > 0 {
			pair, i := pick(g.rng, pairs...), g.rng.IntN(2)
			first, lead, g.focus = pair[i], []reference.Op{pair[1-i]}, pair[i].Key
		}
	}
	g.queue, g.before = nil, g.state // some draws queue further operations
	r := round{g.number(first)}
	watches := !first.Kind.Reads() && g.oneIn(8)
	for n := range min(maxSteps-1, others) {
		var op reference.Op
		switch {
		case n < len(lead):
			op = lead[n]
		case !g.state.Exists:
			op = reference.Op{Kind: reference.CreateBucket}
		case watches:
			op = g.observe(first)
		default:
			op = g.rival(r[0].Op, g.state)
		}
		if g.queue = nil; n > 0 && len(op.Batch)+len(first.Batch)+len(r[1].Batch) > 0 {
			break
		}
		r = append(r, g.plain(op)[0])
		r[n+1].follows = n > 0 && (n != max(1, len(lead)) || !g.oneIn(3))
	}
	g.predict(r[0].Op)
	return r
}

// racingSetUp creates the bucket, and turns on its features during a race. A bucket passes through those changes only once.
func (g *generator) racingSetUp() []round {
	setUp := g.queue[1:]
	if g.queue = g.queue[:1]; g.oneIn(2) {
		g.queue = append(slices.Clip(g.queue), g.validPut(g.focus))
	}
	rounds := g.drainQueue()
	g.episodeFeature = g.features[0]
	defer func() { g.episodeFeature = nil }()
	r := g.race(setUp...)
	return slices.Concat(rounds, []round{r}, g.readsAfter(r, nil))
}

// readAfterRace downloads the objects at which some writes have met.
func (g *generator) readAfterRace(writes []step) (reads []round) {
	var keys []string
	for _, s := range writes {
		if s.Key != "" && !slices.Contains(keys, s.Key) {
			keys, reads = append(keys, s.Key), append(reads, round{g.number(reference.Op{Kind: reference.Get, Key: s.Key})})
		}
	}
	switch {
	case g.cfg.Strong && reads != nil && slices.ContainsFunc(writes, func(s step) bool { return isConditional(s.Op) }): // the outcome must not depend on any one replica
		again := g.number(reads[0][0].Op)
		again.faults = withoutReplica(daemon.ObjectServer)
		reads = append(reads, round{again})
	case g.state.Versioning != "" && g.oneIn(2): // it also decides which versions there are
		reads = append(reads, round{g.number(reference.Op{Kind: reference.ListVersions})})
	case reads == nil || g.oneIn(4):
		reads = append(reads, round{g.number(pick(g.rng, reference.Op{Kind: reference.List}, g.observe(writes[0].Op)))})
	}
	return reads
}

func isConditional(op reference.Op) bool { return op.IfMatch+op.IfNoneMatch != "" }
