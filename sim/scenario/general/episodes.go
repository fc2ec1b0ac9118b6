package general

import (
	"maps"
	"slices"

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

// beginEpisode chooses the feature and the key of an episode, and returns the rounds that prepare for it.
func (g *generator) beginEpisode(faults []message.Fault) []round {
	if g.episodeFeature = g.drawEpisodeFeature(); g.oneIn(2) {
		g.focus = pick(g.rng, g.keys...)
	}
	return g.prepare(faults, 5)
}

// lastingEpisode draws an episode on a key that no later one writes, unless it leaves an upload open. Until the repair the model must
// permit stale reads, so an overwrite would hide a wrong outcome. Only single replicas fail, or the
// sub-requests up to the first write, which leaves little doubt about the right one. missOneIn is as for prepare.
func (g *generator) lastingEpisode(faults []message.Fault, missOneIn int) []round {
	faults = slices.DeleteFunc(slices.Clone(faults), func(f message.Fault) bool { return f.Replicas != 1 })
	g.episodeFeature, g.focus = g.drawEpisodeFeature(), singleUseKey(len(g.singleUse))
	g.singleUse = append(g.singleUse, g.focus)
	defer func() { g.episodeFeature, g.focus, g.missed = nil, g.keys[0], nil }()
	rounds := g.prepare(faults, missOneIn)
	if !g.state.Exists || len(g.queue) > 0 {
		return rounds
	}
	if missOneIn == 1 && len(faults) > 0 && len(rounds) > 0 { // a rival or a fault would hide a decision from a stale listing
		return append(rounds, g.round(1, true))
	}
	r := g.round(pick(g.rng, 1, 1, 2), true)
	if len(r) > 1 {
		g.holdUp(&r[0], faults)
	} else if len(faults) > 0 && g.oneIn(4) {
		r[0].fault, r[0].retried = &message.Fault{Effect: pick(g.rng, message.Fail, message.FailAgain), Index: 1}, true
	} else if len(faults) > 0 && g.oneIn(2) {
		r[0].fault = g.aim(message.Fault{Effect: pick(g.rng, message.Fail, message.FailAfter, message.Miss), Replicas: 1}, r[0].Kind)
	}
	return append(rounds, r)
}

// prepare draws the rounds that lead to a state in which the operations of the episode's feature have something to
// work on. A random walk seldom gets there. One replica misses one in so many of them, and a read follows.
func (g *generator) prepare(faults []message.Fault, missOneIn int) (rounds []round) {
	const maxRounds = 6
	depth := pick(g.rng, 1, 2, 2, 3)
	for n := 0; n < maxRounds && g.episodeFeature.prepare != nil && g.state.Exists && len(g.queue) == 0; n++ {
		op := g.episodeFeature.prepare(g, depth)
		if op.Kind == "" {
			break
		}
		s := g.number(op)
		if g.predict(s.Op); slices.Contains(faults, message.Fault{Effect: message.Fail, Replicas: 1}) && g.oneIn(missOneIn) {
			s.fault = &message.Fault{Effect: message.Miss, Replicas: 1, Writes: true, Server: pick(g.rng, "", "", daemon.ContainerServer)}
			if missOneIn == 1 {
				s.fault.Server = daemon.ContainerServer
			}
		}
		if rounds = append(rounds, round{s}); s.fault != nil && s.Key != "" {
			focus := g.focus
			rounds, g.focus = append(rounds, round{g.number(g.observe(s.Op))}), focus
		}
	}
	return rounds
}

// validPut returns an upload by the owner that no condition or wrong digest stops.
func (g *generator) validPut(key string) ref.Op {
	op := g.modified(g.put(key))
	if op.User, op.Corrupt, op.IfMatch, op.IfNoneMatch = ref.Owner, false, "", ""; !g.cfg.S3ACL || g.state.Block {
		op.ACL = ""
	}
	return op
}

func (g *generator) prepareObject(depth int) ref.Op {
	if g.current(g.focus).Step != 0 || depth == 3 {
		return ref.Op{}
	}
	return g.validPut(g.focus)
}

// prepareVersions gives the key as many versions as the depth.
func (g *generator) prepareVersions(depth int) ref.Op {
	switch versions := g.state.Keys[g.focus].Versions; {
	case g.state.Versioning == "" && (len(versions) > 0 || depth == 1):
		return setting(ref.VersioningSetting, ref.Settings{Versioning: ref.Enabled})
	case len(versions) >= depth || g.state.Versioning == ref.Suspended && slices.ContainsFunc(versions, func(v ref.Version) bool { return v.ID == ref.Null }):
		return ref.Op{}
	case len(versions) > 0 && g.oneIn(4):
		return ref.Op{Kind: ref.Delete, Key: g.focus}
	}
	return g.validPut(g.focus)
}

// prepareSuspension is like prepareVersions. At the greatest depth it suspends versioning while the null version is noncurrent.
func (g *generator) prepareSuspension(depth int) ref.Op {
	null := slices.IndexFunc(g.state.Keys[g.focus].Versions, func(v ref.Version) bool { return v.ID == ref.Null })
	enabled := g.state.Versioning == ref.Enabled
	switch {
	case depth < 3:
		return g.prepareVersions(depth + g.rng.IntN(2))
	case null == 0 && !enabled:
		return setting(ref.VersioningSetting, ref.Settings{Versioning: ref.Enabled})
	case null != 0 && enabled:
		return setting(ref.VersioningSetting, ref.Settings{Versioning: ref.Suspended})
	case null <= 0:
		return g.validPut(g.focus)
	}
	return ref.Op{}
}

// prepareArchive overwrites the key until legacy versioning has put versions aside.
func (g *generator) prepareArchive(depth int) ref.Op {
	if g.state.Archive == "" || len(g.state.Keys[g.focus].Archive) >= min(depth, 2) {
		return ref.Op{}
	}
	op := g.validPut(g.focus)
	op.Swift = true
	return op
}

// prepareLock enables Object Lock, and gives the key a version that can still be both locked and deleted.
func (g *generator) prepareLock(depth int) ref.Op {
	unlocked := func(v ref.Version) bool { return !v.Marker && !v.Hold && v.Mode == "" }
	switch op := g.prepareVersions(depth); {
	case op.Kind != "":
		return op
	case !g.state.Lock && g.state.Versioning == ref.Enabled:
		return setting(ref.LockSetting, ref.Settings{Lock: true})
	case g.state.DefaultMode == "" && depth > 1 && !slices.ContainsFunc(g.state.Keys[g.focus].Versions, unlocked):
		return ref.Op{Kind: ref.Put, Key: g.focus, Size: g.size()}
	}
	return ref.Op{}
}

// prepareUpload leaves the last upload open, with one or two parts.
func (g *generator) prepareUpload(depth int) ref.Op {
	last := slices.Max(append(slices.Collect(maps.Keys(g.state.Uploads)), 0))
	u, exists := g.state.Uploads[last]
	if !exists || u.State != ref.Open {
		op := g.modified(ref.Op{Kind: ref.CreateUpload, Key: g.focus})
		op.User, op.Alternate = ref.Owner, false
		return op
	}
	if g.focus = u.Key; len(u.Parts()) >= min(depth, 2) {
		return ref.Op{}
	}
	return ref.Op{Kind: ref.UploadPart, Key: u.Key, Upload: last, Part: len(u.Parts()) + 1, Size: max(g.size(), minPartSize)}
}

// prepareSegments stores the objects that a manifest can name, and at a greater depth a manifest.
func (g *generator) prepareSegments(depth int) ref.Op {
	for _, key := range g.keys[1:] {
		if v := g.current(key); len(v.Data.Text) == 0 && g.current(g.keys[0]).Layout == ref.Plain {
			return g.validPut(key)
		}
	}
	if depth > 1 && g.current(g.keys[0]).Layout == ref.Plain {
		return g.manifest()
	}
	return ref.Op{}
}

// prepareLink stores a target, and at a greater depth a static symlink to it.
func (g *generator) prepareLink(depth int) ref.Op {
	link, target := g.current(g.keys[0]), g.current(g.keys[1])
	switch {
	case len(target.Data.Text) == 0 && link.Layout != ref.Symlink:
		return g.validPut(g.keys[1])
	case depth > 1 && target.Step != 0 && link.SourceETag != target.ETag:
		return ref.Op{Kind: ref.PutSymlink, Swift: true, Key: g.keys[0], Source: g.keys[1], SourceIfMatch: target.ETag}
	}
	return ref.Op{}
}

// prepareGrant mostly lets the guest write, whose other rights then matter.
func (g *generator) prepareGrant(depth int) ref.Op {
	if acl := g.state.ACL; depth > 1 && !acl.GuestWrites && !g.state.Block {
		acl.GuestWrites = true
		return setting(ref.ACLSetting, ref.Settings{ACL: acl})
	}
	return g.prepareObject(depth)
}

// prepareEmpty deletes what it can from the bucket.
func (g *generator) prepareEmpty(depth int) ref.Op {
	for _, key := range slices.Sorted(maps.Keys(g.state.Keys)) {
		for _, v := range g.state.Keys[key].Versions {
			op := ref.Op{Kind: ref.Delete, Key: key, Bypass: g.state.Lock}
			if g.state.Versioning != "" {
				op = selecting(op, v)
			}
			if v.Hold {
				op = selecting(ref.Op{Kind: ref.PutHold, Key: key}, v)
			}
			if depth > 1 && !ref.Refuses(g.cfg, g.state, planned(op)) {
				return op
			}
		}
	}
	return ref.Op{}
}
