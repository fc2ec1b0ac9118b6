package general

import (
	"maps"
	"slices"

	"apus/sim/message"
	ref "apus/sim/reference"
)

// drawTheme chooses the feature of an episode. Those whose operations have many steps are the most likely.
func (g *generator) drawTheme() *feature {
	var weighted []*feature
	for _, f := range g.features {
		weighted = append(weighted, slices.Repeat([]*feature{f}, max(1, f.weight))...)
	}
	return pick(g.rng, weighted...)
}

// prepare draws the rounds that lead to a state in which the operations of the theme have something to
// work on. A random walk seldom gets there. At most one replica misses each of them.
func (g *generator) prepare(faults []message.Fault) (rounds []round) {
	const maxRounds = 6
	depth := pick(g.rng, 1, 2, 2, 3)
	for len(rounds) < maxRounds && g.theme.prepare != nil && g.state.Exists && len(g.queue) == 0 {
		op := g.theme.prepare(g, depth)
		if op.Kind == "" {
			break
		}
		s := g.number(op)
		if g.predict(s.Op); slices.Contains(faults, message.Fault{Effect: message.Fail, Replicas: 1}) && g.oneIn(5) {
			s.fault = &message.Fault{Effect: message.Miss, Replicas: 1, Writes: true}
		}
		rounds = append(rounds, round{s})
	}
	return rounds
}

// validPut returns an upload by the owner that no condition or wrong digest stops.
func (g *generator) validPut(key string) ref.Op {
	op := g.modified(g.put(key))
	op.User, op.Corrupt, op.Private, op.IfMatch, op.IfNoneMatch = ref.Owner, false, false, "", ""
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

// prepareSegments stores the objects that a manifest can name.
func (g *generator) prepareSegments(int) ref.Op {
	for _, key := range g.keys[1:] {
		if v := g.current(key); len(v.Data.Text) == 0 && g.current(g.keys[0]).Layout == ref.Plain {
			return g.validPut(key)
		}
	}
	return ref.Op{}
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
