package general

import (
	"maps"
	"slices"

	ref "apus/sim/reference"
)

// This file leads to states in which the operations of a feature have something to work on. A random walk seldom gets there.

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
