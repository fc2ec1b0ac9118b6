package general

import (
	"cmp"
	"maps"
	"slices"

	ref "apus/sim/reference"
)

func (g *generator) grant() ref.Op {
	switch g.rng.IntN(5) {
	case 0:
		return setting(ref.BlockSetting, ref.Settings{Block: !g.state.Block})
	case 1, 2:
		op := setting(ref.ACLSetting, ref.Settings{ACL: ref.ACL{Public: g.oneIn(3), GuestReads: g.oneIn(2), GuestWrites: g.oneIn(2)}})
		op.Alternate, op.To.ACL.Unlisted = g.oneIn(2), op.To.ACL.Public && !g.cfg.S3ACL && g.oneIn(2)
		return op
	}
	if g.oneIn(4) {
		p := ref.Policy{Deny: true, Everyone: true, Plain: true, Action: ref.SetTags, Key: g.focus}
		if g.state.Lock {
			p.Action = pick(g.rng, ref.SetTags, ref.SetRetention, ref.SetLegalHold)
		}
		return setting(ref.PolicySetting, ref.Settings{Policy: p})
	}
	p := ref.Policy{Deny: g.oneIn(2), Everyone: g.oneIn(3), Action: pick(g.rng, ref.ReadObject, ref.ReadObject, ref.WriteObject, ref.DeleteObject), Key: g.focus}
	if p.Everyone { // the owner must stay able to read, and anonymous clients only read
		p.Action = map[bool]ref.Action{true: ref.DeleteObject, false: ref.ReadObject}[p.Deny]
	}
	p.Versioned = p.Action != ref.WriteObject && g.state.Versioning != "" && g.oneIn(2)
	if p.Plain = !p.Versioned || g.oneIn(2); !p.Plain && g.oneIn(3) {
		p.NullID = ref.Null
	}
	return setting(ref.PolicySetting, ref.Settings{Policy: pick(g.rng, p, p, p, ref.Policy{})})
}

// grantSomething often makes a bucket readable before its first upload, when the container for parts inherits its ACL.
func (g *generator) grantSomething() []ref.Op {
	if g.has(multipart) && g.oneIn(2) {
		return []ref.Op{setting(ref.ACLSetting, ref.Settings{ACL: ref.ACL{Public: g.oneIn(2), GuestReads: true}})}
	}
	return []ref.Op{g.grant()}
}

func (g *generator) access() ref.Op {
	switch steps := slices.Sorted(maps.Keys(g.state.Uploads)); {
	case g.state.Policy.Action != "" && g.oneIn(3):
		return g.probePolicy()
	case len(steps) > 0 && g.oneIn(3):
		id := pick(g.rng, steps...)
		user := pick(g.rng, ref.Guest, ref.Guest, ref.Anonymous, ref.Anonymous, ref.Owner)
		return ref.Op{Kind: ref.GetPart, Swift: user != ref.Owner, User: user, Key: g.state.Uploads[id].Key, Upload: id}
	case g.oneIn(8) && !g.has(largeObjects):
		return ref.Op{Kind: ref.DeleteMany, Batch: []ref.Op{{Kind: ref.Delete, Key: g.focus}}}
	case g.oneIn(4):
		return ref.Op{Kind: ref.Copy, Swift: g.has(swiftAPI) && g.oneIn(2), Key: g.focus, Source: ref.Vault}
	case g.oneIn(3):
		return g.basic()
	case g.oneIn(2): // other users try another feature
		return pick(g.rng, g.features[:len(g.features)-1]...).draw(g)
	}
	return g.grant()
}

// probeRights changes a right, and lets the guest read the parts of current objects. If the policy is then about reading, it draws requests of the guest in each form
// that the policy distinguishes. The copies have a condition that fails, so they reveal the ETag and change nothing.
func (g *generator) probeRights() (rounds []round) {
	change := g.number(g.grant())
	g.predict(change.Op)
	p := g.state.Policy
	rounds = []round{{change}}
	for _, key := range g.keys {
		if upload := g.current(key).Upload; upload != 0 {
			rounds = append(rounds, round{g.number(ref.Op{Kind: ref.GetPart, Swift: true, User: ref.Guest, Key: key, Upload: upload})})
		}
	}
	if op, ok := g.settingAttribute(p); ok {
		s := g.number(op)
		g.predict(s.Op)
		rounds = append(rounds, round{s})
	}
	if rounds = append(rounds, g.probeRefusals()...); p.Action != ref.ReadObject {
		return rounds
	}
	g.focus = p.Key
	for range 2 { // the guest needs something to read, and the right to write a copy
		if op := g.prepareGrant(2); op.Kind != "" {
			s := g.number(op)
			g.predict(s.Op)
			rounds = append(rounds, round{s})
		}
	}
	for _, op := range []ref.Op{
		{Kind: ref.Head, Key: p.Key, User: ref.Guest},
		{Kind: ref.Copy, Key: p.Key, Source: p.Key, SourceIfMatch: ref.NewContent("other").MD5, User: ref.Guest},
	} {
		rounds = append(rounds, round{g.number(op)})
		if byID := g.selectVersion(op, p.Key); byID.Kind != "" && g.state.Versioning != "" {
			rounds = append(rounds, round{g.number(byID)})
		}
	}
	return rounds
}

// probeRefusals draws requests at the limits of the current rights: the model refuses each, but would accept a similar one
// from the same user. They change nothing.
func (g *generator) probeRefusals() (rounds []round) {
	key := cmp.Or(g.state.Policy.Key, g.focus)
	reads := []ref.Op{{Kind: ref.Head, Key: key}, {Kind: ref.List}, {Kind: ref.List, Swift: true}, {Kind: ref.HeadBucket, Swift: true}}
	deletions := []ref.Op{{Kind: ref.Delete, Key: key}}
	if byID := g.selectVersion(deletions[0], key); byID.Kind != "" && g.state.Versioning != "" {
		deletions = append(deletions, byID)
	}
	for _, op := range deletions {
		if op.Swift = true; op.VersionID == "" && g.permitsSwift() {
			deletions = append(deletions, op)
		}
	}
	if byID := deletions[len(deletions)-1]; byID.Swift && byID.Version != 0 && g.state.ACL.GuestWrites { // the ACL covers the link, but not the version
		byID.User = ref.Guest
		rounds = append([]round{{g.number(byID)}}, g.readNewest(byID)...)
	}
	for _, user := range []ref.User{ref.Owner, ref.Guest, ref.Anonymous} {
		refused := func(op ref.Op) bool { op.User = user; return ref.Refuses(g.cfg, g.state, planned(op)) }
		for _, similar := range [][]ref.Op{reads, deletions} {
			if !slices.ContainsFunc(similar, func(op ref.Op) bool { return !refused(op) }) {
				continue
			}
			for _, op := range similar {
				if op.User = user; refused(op) && !g.has(largeObjects) {
					rounds = append(rounds, round{g.number(op)})
					if op.Kind == ref.Delete && op.Swift {
						rounds = append(rounds, g.readNewest(op)...)
					} else if op.Kind == ref.Delete && user != ref.Anonymous {
						rounds = append(rounds, round{g.number(ref.Op{Kind: ref.DeleteMany, User: user, Batch: []ref.Op{op}})})
					}
				}
			}
		}
	}
	return rounds
}

// settingAttribute returns an upload that sets the attribute which a policy names, if it names one.
func (g *generator) settingAttribute(p ref.Policy) (ref.Op, bool) {
	op := ref.Op{Kind: ref.Put, Key: p.Key, Size: 20, Tagged: p.Action == ref.SetTags, Hold: p.Action == ref.SetLegalHold}
	if p.Action == ref.SetRetention {
		g.retention(&op)
	}
	return op, op.Tagged || op.Hold || op.Mode != ""
}

// probePolicy returns a request for the action and the key that the policy names, with or without a version.
func (g *generator) probePolicy() ref.Op {
	p := g.state.Policy
	if op, ok := g.settingAttribute(p); ok {
		return op
	}
	switch {
	case p.Action == ref.WriteObject || len(g.state.Keys[p.Key].Versions) == 0:
		return g.put(p.Key)
	case p.Action == ref.DeleteObject:
		return g.maybeVersion(ref.Op{Kind: ref.Delete, Key: p.Key}, p.Key)
	case g.state.ACL.GuestWrites && g.oneIn(2):
		return g.maybeVersion(ref.Op{Kind: ref.Copy, Key: pick(g.rng, g.keys...), Source: p.Key}, p.Key)
	}
	return g.maybeVersion(ref.Op{Kind: pick(g.rng, ref.Get, ref.Head), Key: p.Key}, p.Key)
}

func (g *generator) changeUser(op *ref.Op) {
	switch op.Kind {
	case ref.Get, ref.Head, ref.List, ref.Put, ref.Copy, ref.Delete, ref.DeleteMany, ref.Post, ref.PutSymlink, ref.PutSLO, ref.PutDLO,
		ref.CreateUpload, ref.UploadPart, ref.Complete, ref.Restore:
		senders := []ref.User{ref.Owner, ref.Owner, ref.Owner, ref.Guest, ref.Guest}
		if g.episodeFeature != nil && g.episodeFeature.name == users {
			senders = []ref.User{ref.Owner, ref.Guest, ref.Guest, ref.Guest, ref.Guest}
		}
		senders = append(senders, g.limited...)
		if op.Kind.Reads() || op.Kind == ref.Put || op.Kind == ref.Delete {
			senders = append(senders, ref.Anonymous)
		}
		if op.Swift && op.Kind != ref.DeleteMany {
			senders = append(senders, ref.Stranger)
		}
		if op.Swift && op.Version == 0 && op.VersionID == "" && (op.Kind == ref.Get && op.Part == 0 || op.Kind == ref.Put || op.Kind == ref.Copy || op.Kind == ref.Delete) {
			senders = append(senders, ref.TempURL)
		}
		if op.User = pick(g.rng, senders...); op.User == ref.Anonymous && op.Kind == ref.Delete && op.Version != 0 {
			op.Swift = op.Swift || g.oneIn(2) // it is refused, so it suits every bucket
		}
		if slices.ContainsFunc(op.Segments, func(s ref.Segment) bool { return s.Key == ref.Vault }) {
			op.User = ref.Guest // the owner could delete the vault's object together with the manifest
		}
		op.Override = op.Kind == ref.Get && !op.Swift && g.oneIn(3)
		if op.Kind == ref.Put && !op.Swift && g.oneIn(4) {
			op.ACL = ref.Private
		}
		op.Alternate = op.Alternate || op.User == ref.Guest && g.oneIn(2)
	case ref.PutACL, ref.GetACL, ref.PutTags, ref.GetTags, ref.Abort, ref.ListParts:
		if g.cfg.S3ACL && g.oneIn(3) {
			op.User = pick(g.rng, ref.Owner, ref.Guest)
		}
	case ref.PutSetting, ref.DeleteBucket, ref.PutHold, ref.PutRetention:
		if g.oneIn(10) {
			op.User, op.Corrupt = ref.Guest, !op.Swift && op.Kind != ref.DeleteBucket && g.oneIn(2)
		}
	}
}
