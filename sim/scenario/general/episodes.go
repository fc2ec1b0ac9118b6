package general

import (
	"slices"
	"time"

	"apus/impl/daemon"
	"apus/sim/message"
	ref "apus/sim/reference"
)

// drawEpisodeFeature chooses the feature of an episode. Those whose operations have many steps are the most likely.
func (g *generator) drawEpisodeFeature() *feature {
	var weighted []*feature
	for _, f := range g.features {
		weighted = append(weighted, slices.Repeat([]*feature{f}, max(1, f.weight))...)
	}
	return pick(g.rng, weighted...)
}

// episode draws a round of one feature, the rounds that prepare for it or meet what it has left, and reads of its effect.
func (g *generator) episode(faults []message.Fault) []round {
	const maxRounds = 4
	if g.episodeFeature = g.drawEpisodeFeature(); g.oneIn(2) {
		g.focus = pick(g.rng, g.keys...)
	}
	defer func() { g.episodeFeature = nil }()
	rounds := append(g.prepare(faults), g.next(faults)...)
	for n := 1; n < maxRounds && (rounds[len(rounds)-1].prepares() || g.missed != nil || len(g.queue) > 0); n++ {
		rounds = append(rounds, g.next(faults)...)
	}
	return append(rounds, g.readsAfter(rounds[len(rounds)-1], faults)...)
}

// prepare draws the rounds that the episode's feature needs first. One replica may miss some of them, and a read then follows.
func (g *generator) prepare(faults []message.Fault) (rounds []round) {
	const maxRounds = 6
	depth := pick(g.rng, 1, 2, 2, 3)
	for n := 0; n < maxRounds && g.episodeFeature.prepare != nil && g.isFree(); n++ {
		op := g.episodeFeature.prepare(g, depth)
		if op.Kind == "" {
			break
		}
		r := g.plain(op)
		if rounds = append(rounds, r); loses(faults, 1) && g.oneIn(4) {
			r[0].faults = missed(pick(g.rng, "", daemon.ContainerServer))
		}
	}
	return rounds
}

func (r round) prepares() bool {
	return len(r) == 1 && slices.Contains([]ref.Kind{ref.CreateBucket, ref.PutSetting, ref.CreateUpload, ref.UploadPart}, r[0].Kind)
}

// next draws a race or a single step, which may get a fault. A step that later ones rely on is then repeated.
func (g *generator) next(faults []message.Fault) []round {
	if g.mayRace() && (g.racing || g.oneIn(3)) {
		r := g.race()
		if len(faults) > 0 && g.oneIn(3) {
			g.disturb(&r[g.rng.IntN(len(r))], faults)
		}
		return []round{r}
	}
	disturbed, follows := len(faults) > 0 && !g.oneIn(4), g.missed != nil
	r := g.single(disturbed)
	switch s := &r[0]; {
	case s.Kind == ref.CreateBucket && g.oneIn(4):
		return []round{append(r, g.number(s.Op))}
	case !disturbed, follows, s.Kind == ref.CreateBucket && !g.has(bucketOperations):
	case g.probing || g.oneIn(5):
		g.retry(s, faults)
	case loses(faults, 1) && s.Kind != ref.CreateBucket && !s.Kind.Reads() && g.oneIn(3):
		s.faults, g.missed = missed(pick(g.rng, "", "", daemon.ContainerServer)), &s.Op
	default:
		g.disturb(s, faults)
	}
	if !r[0].mayFail() || r[0].Kind.Reads() {
		return []round{r}
	}
	if r.prepares() {
		return []round{r, g.plain(r[0].Op)}
	}
	mayBeGone := r[0].Kind == ref.DeleteBucket && r[0].faults[0].Effect != message.Fail // all later requests would get 404
	if g.oneIn(2) && !mayBeGone {                                                       // the client takes the write for failed
		g.state = g.before
	}
	if g.isFree() { // they meet what the failed write has left
		rival := g.rival(r[0].Op, g.before)
		g.queue = pick(g.rng, nil, nil, []ref.Op{r[0].Op}, []ref.Op{rival}, []ref.Op{rival, r[0].Op})
	}
	return []round{r}
}

// readsAfter draws reads that show the effect of a round, before a later write hides it. After a write that may have reached
// only a minority, they ask different replicas.
func (g *generator) readsAfter(r round, faults []message.Fault) (rounds []round) {
	writes := slices.DeleteFunc(slices.Clone(r), func(s step) bool { return s.Kind.Reads() })
	switch {
	case len(writes) == 0 || !g.state.Exists:
		return nil
	case len(writes) > 1:
		return g.readAfterRace(writes)
	case writes[0].ExpiresAfter == shortExpiry && g.oneIn(2):
		return g.readsAroundExpiry(writes[0].Key)
	case g.deservesReads(writes[0].Op):
		return g.reads(writes[0].Key, faults)
	}
	op, n := g.observe(writes[0].Op), pick(g.rng, 1, 1, 2)
	unsure := writes[0].mayFail() && loses(faults, 1)
	if unsure {
		op, n = pick(g.rng, op, ref.Op{Kind: ref.Get, Key: g.focus}, ref.Op{Kind: ref.Get, Key: g.focus}), pick(g.rng, 2, 4)
	}
	if writes[0].Kind == ref.Post && loses(faults, 1) { // replicas can now have the same metadata and different data
		op, n, unsure = ref.Op{Kind: ref.Get, Swift: true, Key: writes[0].Key, Newest: !g.cfg.Coded || g.oneIn(3)}, 3, g.cfg.Strong
	}
	server := daemon.ObjectServer
	if slices.ContainsFunc(writes[0].faults, func(f message.Fault) bool { return f.Server == daemon.ContainerServer }) {
		op, server = ref.Op{Kind: ref.List}, daemon.ContainerServer
	}
	for range n {
		read := g.number(op)
		if unsure && g.oneIn(2) {
			read.faults = withoutReplica(server)
		} else if len(faults) > 0 && g.oneIn(4) {
			g.disturb(&read, faults)
		}
		if rounds = append(rounds, round{read}); len(faults) == 0 {
			op = g.observe(writes[0].Op)
		}
	}
	return rounds
}

// readsAroundExpiry draws reads of an object that has just got shortExpiry, in the first seconds after it has expired.
// Some episodes also have a read before.
func (g *generator) readsAroundExpiry(key string) (rounds []round) {
	wait := shortExpiry - time.Duration(g.rng.Int64N(int64(2*time.Second)))
	for range 5 {
		read := g.number(ref.Op{Kind: pick(g.rng, ref.Get, ref.Head), Swift: true, Key: key})
		read.wait, wait = wait, 800*time.Millisecond
		rounds = append(rounds, round{read})
	}
	return rounds
}
