package general

import (
	"context"
	"fmt"
	"slices"
	"time"

	"apus/impl/daemon"
	"apus/sim/message"
	"apus/sim/reference"
)

// addShortScripts adds buckets that live only from the end of the last outage. In a long script, earlier faults
// leave so many possible states that the model would permit a wrong decision from one stale replica.
func (r *run) addShortScripts(p *phase) {
	lossy := slices.Contains(p.messages, message.Fault{Effect: message.Fail, Replicas: 1})
	if p.first || !lossy || r.features != nil || r.task.usesBudget() {
		return
	}
	add := func(names string, script func(*generator) []round) {
		features, _ := parseFeatures(names) // the names are valid
		b := r.addBucketWith(fmt.Sprint("short script ", len(r.buckets)), features)
		p.scripts[b] = append(make([][]round, turnsPerPhase), append(b.generator.drainQueue(), script(b.generator)...))
	}
	add(bucketOperations, (*generator).shortLife)
	add(bucketOperations, (*generator).shortLife)
	for _, names := range []string{users, versioning + "," + objectLock, multipart + "," + conditions} {
		add(names, (*generator).revocations)
	}
	if r.mode == beyond {
		add(bucketOperations+","+versioning, (*generator).survivedDeletion)
		add(bucketOperations+","+versioning, (*generator).survivedDeletion)
		add(swiftAPI, (*generator).partialWrites)
	}
	if r.readOrder != nil {
		add(versioning+","+multipart, (*generator).staleEpisodes)
	}
}

// playScript plays a script on a new bucket.
func (r *run) playScript(ctx context.Context, features []*feature, script func(*generator) []round) *bucket {
	b := r.addBucketWith(fmt.Sprint("final script ", len(r.buckets)), features)
	for _, rd := range append(b.generator.drainQueue(), script(b.generator)...) {
		b.playRetries(ctx, b.enabled(rd))
	}
	return b
}

// playFinalScripts plays scripts in which no server fails. They follow the phases, because each bucket makes every later repair more costly.
func (r *run) playFinalScripts(ctx context.Context) error {
	play := func(features []*feature, script func(*generator) []round) *bucket {
		return r.playScript(ctx, features, script)
	}
	first := len(r.buckets)
	features, _ := parseFeatures(bucketOperations) // the name is valid
	play(features, (*generator).contestedDeletions)
	for _, names := range []string{multipart, versioning + "," + objectLock, pick(r.world.Stream("races"), conditions, versioning+","+multipart)} {
		features, _ = parseFeatures(names)
		play(features, (*generator).exclusiveRaces).readBack(ctx)
	}
	features, _ = parseFeatures(conditions)
	play(features, (*generator).overtakenRivals).readBack(ctx)
	covered, rng := pairSet{}, r.world.Stream("many features")
	for _, names := range []string{symlinks + "," + largeObjects, "objects", "objects"} { // most features exclude those two
		b := play(drawManyFeatures(rng, names, r.s3ACL), func(g *generator) []round { return g.combinations(covered) })
		if b.copyElsewhere(ctx, true); b.generator.deletesAsync {
			r.sweep(ctx, sweep{kind: daemon.ContainerUpdater}) // it lists the container of the expirer's queue
			r.applyLifecycle(ctx, lifecyclePass{})
		}
		if b.generator.has(mirror) {
			r.syncMirrors(ctx)
		}
		b.readBack(ctx)
	}
	for _, names := range []string{multipart, multipart + "," + versioning, versioning + "," + conditions} {
		features, _ = parseFeatures(names)
		play(features, (*generator).repeatedWrites).checkRegisters()
	}
	play(drawFeatures(rng, suspension, objectLock, archive, largeObjects), (*generator).repeatedWrites).checkRegisters()
	return r.collectFinalParts(ctx, r.buckets[first:])
}

// playUnrepairedScripts ends a run with writes that only a minority receives, and checks what the proxies make
// of them. No repair follows, which makes that cheap enough for most runs.
func (r *run) playUnrepairedScripts(ctx context.Context) {
	rng := r.world.Stream("unrepaired scripts")
	for range r.policies {
		features, _ := parseFeatures(swiftAPI) // the names are valid
		if r.onlyStrong() {
			features, _ = parseFeatures(pick(rng, swiftAPI, conditions, conditions+","+versioning))
		}
		r.playScript(ctx, features, func(g *generator) []round { return append(g.partialWrites(), g.minorityWrites()...) }).checkRegisters()
	}
	features, _ := parseFeatures(versioning + "," + objectLock) // the names are valid
	r.playScript(ctx, features, (*generator).lateRevocations)
}

// partialWrites draws the writes that leave different parts on different nodes, as far as they suit the bucket's policy.
func (g *generator) partialWrites() []round { return append(g.splitUpdates(), g.brokenUploads()...) }

// drainQueue returns a round without faults for each operation in the queue.
func (g *generator) drainQueue() (rounds []round) {
	for _, op := range g.queue {
		s := g.number(op)
		g.predict(s.Op)
		rounds = append(rounds, round{s})
	}
	g.queue = nil
	return rounds
}

// shortLife draws random writes to a bucket. One container replica misses most of those that change the
// state. The bucket is not created again, which would hide a wrong outcome.
func (g *generator) shortLife() (rounds []round) {
	const writes = 12
	for range writes {
		put, remove := g.validPut(g.focus), reference.Op{Kind: reference.DeleteBucket}
		tag := setting(reference.TagsSetting, reference.Settings{Tags: g.steps})
		s, before := g.number(pick(g.rng, put, put, remove, remove, tag, reference.Op{Kind: reference.Delete, Key: g.focus})), g.state
		if g.predict(s.Op); !g.state.Equal(before) && !g.oneIn(3) {
			s.fault = &message.Fault{Effect: message.Miss, Replicas: 1, Writes: true, Server: daemon.ContainerServer}
		}
		rounds = append(rounds, round{s})
	}
	return rounds
}

// contestedDeletions draws races between the deletion of an empty bucket and a write to it. One of them is held up inside the container servers.
func (g *generator) contestedDeletions() (rounds []round) {
	const races = 12
	for range races {
		g.queue = []reference.Op{{Kind: reference.CreateBucket}, {Kind: reference.Delete, Key: g.focus}}
		rounds = append(rounds, g.drainQueue()...)
		write := pick(g.rng, g.validPut(g.focus), g.validPut(g.focus), setting(reference.TagsSetting, reference.Settings{Tags: g.steps}))
		r := round{g.number(write), g.number(reference.Op{Kind: reference.DeleteBucket})}
		if g.oneIn(3) || write.Key == "" && g.oneIn(2) {
			slices.Reverse(r)
		}
		r[0].fault = &message.Fault{Effect: message.Hold, Replicas: message.All, Writes: true, Server: daemon.ContainerServer, AtDisk: drawDiskOperation(g.rng)}
		if write.Key != "" && !g.cfg.Strong && g.oneIn(3) {
			r = g.aroundDeletion(write, g.validPut(g.focus))
		}
		for _, s := range r {
			g.predict(s.Op)
		}
		rounds = append(rounds, r, round{g.number(reference.Op{Kind: reference.Get, Key: g.focus})}, round{g.number(reference.Op{Kind: reference.List})})
	}
	return rounds
}

// aroundDeletion returns a round in which the bucket is deleted while two writes are held up: the older one
// before it is stored, and the newer one before its container update. The older one may resume before the deletion.
func (g *generator) aroundDeletion(older, newer reference.Op) round {
	r := round{g.number(older), g.number(reference.Op{Kind: reference.DeleteBucket}), g.number(newer)}
	r[0].fault = &message.Fault{Effect: message.Hold, Replicas: message.All, Writes: true, Server: daemon.ObjectServer}
	r[2].fault = &message.Fault{Effect: message.Hold, Replicas: message.All, Writes: true, Server: daemon.ContainerServer}
	r[2].delay, r[1].delay, r[0].holdTimeout = time.Millisecond, 50*time.Millisecond, pick(g.rng, 20*time.Millisecond, containerUpdateTimeout*3/4)
	return r
}

// exclusiveRaces draws episodes whose main round is an exclusiveRace.
func (g *generator) exclusiveRaces() (rounds []round) {
	const races = 8
	defer func() { g.episodeFeature = nil }()
	for range races {
		g.episodeFeature = g.features[len(g.features)-1]
		rounds = append(rounds, g.prepare(nil, 1)...)
		if r := g.exclusiveRace(1); r != nil {
			rounds = slices.Concat(rounds, []round{r}, g.readAfterRace(r))
		}
	}
	return rounds
}

// overtakenRivals draws slow uploads that end while a rival, which has begun later, is held up between two of its writing sub-requests.
func (g *generator) overtakenRivals() (rounds []round) {
	const races = 6
	for range races {
		slow := g.number(reference.Op{Kind: reference.Put, Key: g.focus, Size: 20})
		slow.client = pausesMidway
		holds := reference.Op{Kind: reference.Put, Key: g.focus, Size: 20, IfMatch: g.current(g.focus).ETag}
		if holds.IfMatch == "" {
			holds.IfNoneMatch = "*"
		}
		rival := g.number(pick(g.rng, holds, holds, g.rival(slow.Op, g.state)))
		rival.delay = time.Millisecond
		rival.fault = &message.Fault{Effect: message.Hold, Replicas: message.All, Writes: true, Server: daemon.ObjectServer, Index: pick(g.rng, 0, 1, 1, 2)}
		g.predict(rival.Op)
		g.predict(slow.Op)
		rounds = append(append(rounds, round{slow, rival}), g.readAfterRace(round{slow, rival})...)
		g.queue = []reference.Op{pick(g.rng, g.validPut(g.focus), reference.Op{Kind: reference.Delete, Key: g.focus})} // either may have won
		rounds = append(rounds, g.drainQueue()...)
	}
	return rounds
}

// minorityWrites draws a few of minorityWrite, each to an existing object.
func (g *generator) minorityWrites() (rounds []round) {
	const writes = 10
	for n := 0; n < writes && g.cfg.Strong; n++ {
		g.focus = g.keys[n%len(g.keys)]
		g.queue = []reference.Op{g.validPut(g.focus)}
		rounds = slices.Concat(rounds, g.drainQueue(), g.minorityWrite(n%2 == 1))
	}
	return rounds
}

// splitUpdates draws overwrites that one replica misses, each followed by a POST that only one receives, and by
// reads of the newest replica. The newest data and the newest metadata can then be on different nodes. A deletion
// that one replica misses may follow.
func (g *generator) splitUpdates() (rounds []round) {
	const overwrites = 5
	for n := 0; n < overwrites && !g.cfg.Strong && !g.cfg.Coded; n++ {
		put := reference.Op{Kind: reference.Put, Key: g.focus, Size: 20}
		g.queue = []reference.Op{put, put, {Kind: reference.Post, Swift: true, Key: g.focus}}
		writes := g.drainQueue()
		writes[1][0].fault = &message.Fault{Effect: message.FailLate, Replicas: 1, Server: daemon.ObjectServer} // a handoff would outvote it
		writes[2][0].fault = &message.Fault{Effect: message.Spare, Replicas: message.All, Writes: true, Server: daemon.ObjectServer}
		writes[2][0].sparesStale = n%2 == 0
		rounds = slices.Concat(rounds, writes, g.readNewest(put), g.readNewest(put), g.readNewest(put))
		if g.oneIn(2) {
			g.queue = []reference.Op{{Kind: reference.Delete, Key: g.focus}}
			deletion := g.drainQueue()
			deletion[0][0].fault = &message.Fault{Effect: message.Miss, Replicas: 1, Writes: true, Server: daemon.ObjectServer}
			rounds = slices.Concat(rounds, deletion, g.readNewest(put), g.readNewest(put))
		}
	}
	return rounds
}

// brokenUploads draws uploads that fail on some nodes after these have accepted them, when no handoff can take over.
func (g *generator) brokenUploads() (rounds []round) {
	const uploads, whole = 5, 1 // the first one has no older object to fall back on
	for n := 0; n < uploads && g.cfg.Coded; n++ {
		s := g.number(g.validPut(g.focus))
		if g.predict(s.Op); n != whole {
			s.fault = &message.Fault{Effect: message.SpareLate, Replicas: message.All, Server: daemon.ObjectServer}
		}
		if n != whole && !g.oneIn(4) {
			s.fault.Effect, s.fault.Replicas = pick(g.rng, message.FailLate, message.NoCommit), pick(g.rng, 2, 3, 4, message.All, message.All)
		}
		rounds = append(append(rounds, round{s}), g.readNewest(s.Op)...)
		rounds = append(rounds, round{g.number(reference.Op{Kind: reference.Get, Swift: true, Key: s.Key})})
	}
	return rounds
}

// survivedDeletion draws random writes after a DeleteBucket that fails halfway. Clients take the bucket for alive.
func (g *generator) survivedDeletion() (rounds []round) {
	const writes = 6
	send := func(op reference.Op, fault *message.Fault) {
		s := g.number(op)
		if s.fault = fault; op.Kind != reference.DeleteBucket {
			g.predict(s.Op)
		}
		rounds = append(rounds, round{s})
	}
	if g.oneIn(2) { // one replica keeps a row, and so refuses the deletion
		send(g.validPut(g.focus), nil)
		send(g.prepareEmpty(2), &message.Fault{Effect: message.Miss, Replicas: 1, Writes: true, Server: daemon.ContainerServer})
	}
	send(reference.Op{Kind: reference.DeleteBucket}, &message.Fault{
		Effect: message.Spare, Replicas: message.All, Writes: true, Server: daemon.ContainerServer, Index: min(g.rng.IntN(4), 1),
	})
	enable := setting(reference.VersioningSetting, reference.Settings{Versioning: reference.Enabled})
	for range writes {
		send(pick(g.rng, enable, g.validPut(g.focus), reference.Op{Kind: reference.Delete, Key: g.focus}), nil)
	}
	return rounds
}

// staleEpisodes draws a few lasting episodes, whose preparation one container replica misses.
func (g *generator) staleEpisodes() (rounds []round) {
	const episodes = 6
	for len(g.singleUse) < min(episodes, g.maxSingleUse) {
		rounds = append(rounds, g.lastingEpisode([]message.Fault{{Effect: message.Fail, Replicas: 1}}, 1)...)
		rounds = append(rounds, g.drainQueue()...)
	}
	return rounds
}
