package general

import (
	"maps"
	"slices"
	"time"

	ref "apus/sim/reference"
)

// selectVersion makes an operation address one of the versions that a key has had.
func (g *generator) selectVersion(op ref.Op, key string) ref.Op {
	versions := g.state.Keys[key].Versions
	if len(versions) == 0 || g.oneIn(8) {
		versions = g.written[key]
	}
	if len(versions) == 0 {
		return ref.Op{}
	}
	return selecting(op, pick(g.rng, versions[0], pick(g.rng, versions...)))
}

// selecting makes an operation address a version.
func selecting(op ref.Op, v ref.Version) ref.Op {
	if v.ID == ref.Null {
		op.VersionID = ref.Null
	} else {
		op.Version = v.Step
	}
	return op
}

// maybeVersion is like selectVersion, but often leaves the operation with the current version.
func (g *generator) maybeVersion(op ref.Op, key string) ref.Op {
	if g.state.Versioning == "" || g.oneIn(2) {
		return op
	}
	return g.selectVersion(op, key)
}

func setting(s ref.Setting, to ref.Settings) ref.Op {
	inSwift := []ref.Setting{ref.ACLSetting, ref.MetadataSetting, ref.ArchiveSetting, ref.MirrorSetting}
	return ref.Op{Kind: ref.PutSetting, Setting: s, To: to, Swift: slices.Contains(inSwift, s)}
}

func (g *generator) enableVersioning() []ref.Op {
	if g.oneIn(3) { // later, when there are objects
		return nil
	}
	return []ref.Op{setting(ref.VersioningSetting, ref.Settings{Versioning: ref.Enabled})}
}

func (g *generator) onVersion() ref.Op {
	remove := func() ref.Op { return g.selectVersion(ref.Op{Kind: ref.Delete, Key: g.focus}, g.focus) }
	switch n := g.rng.IntN(10); {
	case g.state.Versioning == "" && n < 5:
		return setting(ref.VersioningSetting, ref.Settings{Versioning: ref.Enabled})
	case n < 3:
		return g.put(g.focus)
	case n < 7:
		return remove()
	case n < 8:
		a, b := remove(), pick(g.rng, remove(), ref.Op{Kind: ref.Delete, Key: pick(g.rng, g.keys...)})
		if a.Kind == "" || b.Kind == "" || a.String() == b.String() {
			return ref.Op{}
		}
		return ref.Op{Kind: ref.DeleteMany, Batch: []ref.Op{a, b}}
	}
	return g.selectVersion(ref.Op{Kind: ref.Get, Key: g.focus, Swift: g.oneIn(3)}, g.focus)
}

func (g *generator) switchVersioning() ref.Op {
	if g.current(g.focus).Step != 0 && g.oneIn(5) { // the only write of the Swift API whose effect does not depend on the status
		return ref.Op{Kind: ref.Post, Swift: true, Key: g.focus, Alternate: g.oneIn(2)}
	}
	if g.cfg.Strong && g.oneIn(5) {
		return ref.Op{Kind: ref.Put, Swift: true, Key: g.focus, Size: g.size()}
	}
	if !g.oneIn(3) {
		return g.onVersion()
	}
	next := map[string]string{"": pick(g.rng, ref.Enabled, ref.Suspended), ref.Enabled: ref.Suspended, ref.Suspended: ref.Enabled}
	return setting(ref.VersioningSetting, ref.Settings{Versioning: next[g.state.Versioning]})
}

func (g *generator) enableLock() []ref.Op {
	if g.oneIn(4) {
		return nil
	}
	ops := []ref.Op{setting(ref.VersioningSetting, ref.Settings{Versioning: ref.Enabled}), setting(ref.LockSetting, ref.Settings{Lock: true})}
	if g.oneIn(3) { // a null version that expires, although not during the run
		put := ref.Op{Kind: ref.Put, Swift: true, Key: g.focus, Size: 20, ExpiresAfter: 10_000 * time.Hour}
		ops = slices.Concat([]ref.Op{put}, ops, []ref.Op{pick(g.rng, ref.Op{Kind: ref.PutHold, Key: g.focus, Hold: true}, ref.Op{Kind: ref.PutRetention, Key: g.focus, Mode: ref.Governance, RetainFor: time.Hour})})
	}
	return ops
}

func (g *generator) retention(op *ref.Op) {
	op.Mode, op.RetainFor = pick(g.rng, ref.Governance, ref.Compliance), pick(g.rng, 5*time.Minute, 30*time.Hour, 1000*time.Hour, ref.Forever)
}

func (g *generator) lock() ref.Op {
	op := ref.Op{Kind: ref.PutHold, Key: g.focus, Hold: !g.oneIn(3)}
	switch n := g.rng.IntN(10); {
	case g.state.Versioning == ref.Enabled && !g.state.Lock && n < 5 || n == 0:
		return setting(ref.LockSetting, ref.Settings{Lock: true, DefaultMode: pick(g.rng, "", "", ref.Governance, ref.Compliance)})
	case !g.state.Lock || n < 5:
		return g.onVersion()
	case n < 8:
		if op.Kind, op.Hold = ref.PutRetention, false; !g.oneIn(4) { // otherwise it removes the retention
			g.retention(&op)
		}
	}
	return g.maybeVersion(op, g.focus)
}

func (g *generator) addLock(op *ref.Op) {
	switch op.Kind {
	case ref.Put, ref.Copy, ref.CreateUpload:
		if !op.Swift && g.state.Lock && g.oneIn(2) {
			if op.Hold = g.oneIn(3); !op.Hold {
				g.retention(op)
			}
		}
	case ref.Delete, ref.DeleteMany, ref.PutRetention:
		op.Bypass = g.oneIn(3)
	}
}

func (g *generator) multipart() ref.Op {
	steps := slices.Sorted(maps.Keys(g.state.Uploads))
	if len(steps) == 0 || g.state.Uploads[steps[len(steps)-1]].State != ref.Open && g.oneIn(2) || g.oneIn(12) {
		return ref.Op{Kind: ref.CreateUpload, Key: g.focus}
	}
	id := pick(g.rng, steps[len(steps)-1], steps[len(steps)-1], pick(g.rng, steps...))
	u := g.state.Uploads[id]
	op, parts := ref.Op{Kind: ref.UploadPart, Key: u.Key, Upload: id}, u.Parts()
	g.focus = u.Key
	if g.has(expiry) && u.State == ref.Open && len(parts) < 3 && g.oneIn(2) {
		return g.copyExpiring(op, len(parts)+1)
	}
	switch n := g.rng.IntN(12); {
	case len(parts) == 0 || n < 3 || len(parts) == 1 && n < 8 && u.State == ref.Open:
		op.Part = min(pick(g.rng, len(parts), len(parts), g.rng.IntN(len(parts)+1)), 2) + 1
		if source := pick(g.rng, g.keys...); g.current(source).Step != 0 && g.oneIn(4) {
			op.Source, op.Range = source, pick(g.rng, nil, g.someRange(g.current(source)))
		} else if g.oneIn(10) {
			op.Source = ref.Vault
		} else {
			op.Size, op.Corrupt = max(g.size(), pick(g.rng, 0, 20, 20)), g.oneIn(8)
		}
	case n < 9:
		op.Kind = ref.Complete
		for i, p := range parts {
			if i > 0 && g.oneIn(6) {
				continue
			}
			if g.oneIn(12) {
				p.Data = pick(g.rng, u.Attempts...).Data
			}
			op.Parts = append(op.Parts, ref.Part{Number: p.Number, ETag: p.Data.MD5})
		}
	case n < 11:
		op.Kind = ref.Abort
	default:
		if op.Kind, op.Query.Page = ref.ListParts, g.rng.IntN(3); g.oneIn(2) {
			op = ref.Op{Kind: ref.ListUploads, Query: op.Query}
		}
	}
	return op
}

// copyExpiring makes a part a copy of an object that will expire. If there is none, it returns its upload.
func (g *generator) copyExpiring(op ref.Op, part int) ref.Op {
	for _, key := range g.keys {
		if g.current(key).Expires != 0 {
			op.Source, op.Part = key, part
			return op
		}
	}
	return ref.Op{Kind: ref.Put, Swift: true, Key: pick(g.rng, g.keys...), Size: max(g.size(), minPartSize), ExpiresAfter: 10 * time.Minute}
}

func (g *generator) copy() ref.Op {
	op := ref.Op{Kind: ref.Copy, Key: pick(g.rng, g.keys...), Source: g.focus}
	switch {
	case g.oneIn(8):
		op.Source = ref.Vault
		return op
	case g.current(op.Source).Step == 0 && !g.oneIn(4):
		return g.put(op.Source)
	case g.oneIn(2):
		op.SourceIfMatch = g.someETag(op.Source)
	}
	op.KeepMetadata = op.Key != op.Source && g.oneIn(3)
	return g.maybeVersion(op, op.Source)
}

func (g *generator) tags() ref.Op {
	op := ref.Op{Kind: pick(g.rng, ref.PutTags, ref.PutTags, ref.GetTags), Key: g.focus}
	op.Tagged = op.Kind == ref.PutTags && !g.oneIn(4)
	return g.maybeVersion(op, g.focus)
}

func (g *generator) addTags(op *ref.Op) {
	if op.Swift {
		return
	}
	if op.Kind == ref.Put || op.Kind == ref.Copy || op.Kind == ref.CreateUpload {
		op.Tagged = g.oneIn(2)
		op.DropTags = op.Kind == ref.Copy && !op.Tagged && g.oneIn(2)
	}
}

func (g *generator) onBucket() ref.Op {
	switch n := g.rng.IntN(10); {
	case n < 2:
		return setting(ref.TagsSetting, ref.Settings{Tags: pick(g.rng, 0, g.steps, g.steps)})
	case n < 3:
		return ref.Op{Kind: ref.CreateBucket}
	case n < 7 && len(g.state.Keys) > 0:
		key := pick(g.rng, slices.Sorted(maps.Keys(g.state.Keys))...)
		if g.state.Versioning == "" {
			return ref.Op{Kind: ref.Delete, Key: key}
		}
		return g.selectVersion(ref.Op{Kind: ref.Delete, Key: key}, key)
	}
	return ref.Op{Kind: ref.DeleteBucket}
}

func (g *generator) enableLifecycle() []ref.Op {
	rule := ref.Lifecycle{Current: g.oneIn(2), Noncurrent: true, Aborts: g.oneIn(2), Keep: pick(g.rng, 0, 0, 1, 2)}
	return pick(g.rng, nil, []ref.Op{setting(ref.LifecycleSetting, ref.Settings{Lifecycle: rule})})
}

func (g *generator) setLifecycle() ref.Op {
	rule := ref.Lifecycle{Prefix: pick(g.rng, "", "", "a", "d/"), Current: g.oneIn(2), Noncurrent: g.oneIn(2), Aborts: g.oneIn(2)}
	switch {
	case g.state.Lifecycle != ref.Lifecycle{} && !g.oneIn(3):
		return g.put(pick(g.rng, g.keys...))
	case !rule.Current && !rule.Noncurrent && !rule.Aborts:
		rule = ref.Lifecycle{}
	case !rule.Aborts && g.oneIn(2): // uploads have neither tags nor a size
		v := g.current(g.focus)
		rule.Tag, rule.Above = pick(g.rng, 0, v.Tags), max(0, len(v.Data.Text)-g.rng.IntN(2))
	}
	if rule.Noncurrent {
		rule.Keep = pick(g.rng, 0, 0, 1, 2)
	}
	return setting(ref.LifecycleSetting, ref.Settings{Lifecycle: rule})
}
