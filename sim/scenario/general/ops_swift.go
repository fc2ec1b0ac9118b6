package general

import (
	"slices"
	"strings"
	"time"

	ref "apus/sim/reference"
)

// otherKey returns a key that is not the first, which is the one for manifests and symlinks.
func (g *generator) otherKey() string { return pick(g.rng, g.keys[1:]...) }

func (g *generator) largeObject() ref.Op {
	op := ref.Op{Kind: ref.PutSLO, Swift: true, Key: g.keys[0]}
	if deletion := g.deleteLargeVersion(op.Key); deletion.Kind != "" && g.oneIn(2) {
		return deletion
	}
	switch layout := g.current(op.Key).Layout; {
	case g.current(op.Key).Step != 0 && layout <= ref.Static && !g.has(versioning) && !g.has(multipart) && !g.has(users) && g.oneIn(6), // it must spare the vault
		g.exact && layout == ref.Static && g.state.Versioning == "" && !slices.ContainsFunc(g.current(op.Key).Segments, g.isNotPlain) && g.oneIn(2):
		return g.deleteLarge(op.Key)
	case g.exact && layout == ref.Multipart && g.state.Versioning == "" && g.oneIn(2):
		return ref.Op{Kind: ref.DeleteSLO, Swift: true, Key: op.Key}
	case layout == ref.Static && g.oneIn(4):
		key := pick(g.rng, g.current(op.Key).Segments...).Key
		if key == ref.Vault {
			return ref.Op{}
		}
		for range 2 { // a read of a range must notice the change too
			g.queue = append(g.queue, ref.Op{Kind: ref.Get, Swift: g.oneIn(2), Key: op.Key, Range: g.someRange(g.current(op.Key))})
		}
		return pick(g.rng, g.replace(key), g.replace(key), ref.Op{Kind: ref.Delete, Key: key})
	case layout == ref.Static && g.oneIn(6):
		return ref.Op{Kind: ref.Copy, Swift: true, Key: g.otherKey(), Source: op.Key}
	case layout == ref.Static && g.oneIn(4): // the listing must keep the size
		return ref.Op{Kind: ref.Post, Swift: true, Key: op.Key, Alternate: true}
	case (layout == ref.Static || layout == ref.Dynamic) && !g.oneIn(3):
		g.focus = op.Key
		return g.read()
	case !strings.HasPrefix(op.Key, "d/") && g.oneIn(3):
		op.Kind, op.Source = ref.PutDLO, "d/"
		return op
	}
	return g.manifest()
}

func (g *generator) isNotPlain(s ref.Segment) bool { return g.current(s.Key).Layout != ref.Plain }

// deleteLarge returns the deletion of a static large object with its segments. One that is left to the expirer
// is often followed by a new upload of a segment, which must survive.
func (g *generator) deleteLarge(key string) ref.Op {
	op := ref.Op{Kind: ref.DeleteSLO, Swift: g.cfg.S3ACL || !g.oneIn(3), Key: key}
	op.Async = op.Swift && (!g.has(expiry) || g.exact) && g.cfg.Skew == 0 && g.oneIn(2)
	if segments := g.current(key).Segments; op.Async && len(segments) > 0 && !g.oneIn(4) {
		g.queue = append(g.queue, g.replace(pick(g.rng, segments...).Key))
	}
	return op
}

// deleteLargeVersion returns the deletion of a version of a static large object with its segments, or an operation without a kind.
func (g *generator) deleteLargeVersion(key string) ref.Op {
	versions := slices.DeleteFunc(slices.Clone(g.state.Keys[key].Versions), func(v ref.Version) bool {
		seen := map[string]bool{ref.Vault: true} // the model has one delete marker for each key and request
		return v.Layout != ref.Static || v.ID == ref.Null || slices.ContainsFunc(v.Segments, func(s ref.Segment) bool {
			repeated := seen[s.Key]
			seen[s.Key] = true
			return repeated || g.isNotPlain(s)
		})
	})
	if !g.exact || g.state.Versioning != ref.Enabled || len(versions) == 0 {
		return ref.Op{}
	}
	op, v := ref.Op{Kind: ref.DeleteSLO, Swift: true, Key: key}, pick(g.rng, versions...)
	if v.Step == g.current(key).Step && g.oneIn(2) {
		return op
	}
	return selecting(op, v)
}

// manifest returns the upload of a static large object, or of a segment that it needs.
func (g *generator) manifest() ref.Op {
	op := ref.Op{Kind: ref.PutSLO, Swift: true, Key: g.keys[0]}
	for range 1 + g.rng.IntN(3) {
		seg := ref.Segment{Key: g.otherKey()}
		v := g.current(seg.Key)
		if len(v.Data.Text) == 0 || v.Layout != ref.Plain {
			return g.put(seg.Key)
		}
		if r := g.someRange(v); r.Last < len(v.Data.Text) && g.oneIn(3) {
			seg.Range = r
		}
		if seg.ETag = v.ETag; g.has(users) && g.oneIn(6) {
			seg, op.User = ref.Segment{Key: ref.Vault, ETag: ref.Secret().MD5}, ref.Guest // not every draw passes through changeUser
		}
		op.Segments = append(op.Segments, seg)
	}
	return op
}

// keepSegments deletes manifests through the Swift API. The S3 API would delete the segments too.
func (g *generator) keepSegments(op *ref.Op) {
	if op.Kind == ref.Delete && op.Key == g.keys[0] && op.Version == 0 && op.VersionID == "" {
		op.Swift = true
	}
}

func (g *generator) symlink() ref.Op {
	if g.focus = g.keys[0]; g.current(g.focus).Layout == ref.Symlink && !g.oneIn(4) {
		if target := g.current(g.focus).Source; target != ref.Vault && g.oneIn(2) {
			g.queue = append(g.queue, ref.Op{Kind: ref.Get, Swift: g.oneIn(2), Key: g.focus, Range: &ref.Range{}}) // it must notice the change too
			return g.put(target)
		}
		return g.read()
	}
	op := ref.Op{Kind: ref.PutSymlink, Swift: true, Key: g.focus, Source: pick(g.rng, g.otherKey(), g.otherKey(), g.otherKey(), ref.Vault)}
	if op.Source != ref.Vault && g.current(op.Source).Step == 0 && !g.oneIn(4) {
		return g.put(op.Source)
	}
	if g.oneIn(2) {
		op.SourceIfMatch = g.someETag(op.Source)
	}
	return op
}

func (g *generator) enableArchive() []ref.Op {
	return []ref.Op{setting(ref.ArchiveSetting, ref.Settings{Archive: pick(g.rng, ref.Stack, ref.Stack, ref.History)})}
}

// fillMetadata sometimes exceeds the limit on a container's metadata, which only the storage servers can notice.
func (g *generator) fillMetadata() []ref.Op {
	first := setting(ref.MetadataSetting, ref.Settings{Metadata: g.steps + 1})
	excess := first
	excess.Corrupt = true
	return pick(g.rng, nil, nil, nil, []ref.Op{first, excess, {Kind: ref.HeadBucket, Swift: true}})
}

func (g *generator) enableMirror() []ref.Op {
	return []ref.Op{setting(ref.MirrorSetting, ref.Settings{Mirrored: true})}
}

func (g *generator) expiring() ref.Op {
	op := pick(g.rng, g.put(g.focus), ref.Op{Kind: ref.Post, Key: g.focus, Alternate: g.oneIn(2)})
	op.Swift, op.ExpiresAfter = true, pick(g.rng, 0, 0, shortExpiry, time.Minute, 10*time.Minute, 100*time.Hour)
	return op
}

func (g *generator) onlyInSwift() ref.Op {
	switch n := g.rng.IntN(9); {
	case n == 8 && len(g.keys) > 1:
		remove := func(key string) ref.Op { return ref.Op{Kind: ref.Delete, Swift: true, Key: key} }
		return ref.Op{Kind: ref.DeleteMany, Swift: true, Batch: []ref.Op{remove(g.keys[0]), remove(g.otherKey())}}
	case n > 5 && g.state.Versioning != "" && !g.has(largeObjects) && !g.has(symlinks) && !g.has(lifecycle):
		if op := g.selectVersion(ref.Op{Kind: ref.Restore, Swift: true, Key: g.focus}, g.focus); op.Version != 0 {
			return op
		}
	case n < 3:
		return ref.Op{Kind: ref.Post, Swift: true, Key: g.focus, Alternate: g.oneIn(2)}
	case n < 4:
		op := setting(ref.MetadataSetting, ref.Settings{Metadata: pick(g.rng, 0, g.steps, g.steps)})
		op.Alternate = g.oneIn(3)
		op.Corrupt = !op.Alternate && g.state.Metadata != 0 && g.oneIn(2)
		return op
	case n < 6:
		return ref.Op{Kind: ref.Get, Swift: true, Key: g.focus, Newest: true}
	}
	return g.basic()
}

// useSwift sends most operations that both APIs have through the Swift API.
func (g *generator) useSwift(op *ref.Op) {
	shared := slices.Contains([]ref.Kind{ref.Put, ref.Get, ref.Head, ref.Delete, ref.Copy, ref.List}, op.Kind)
	byID := op.Version != 0 || op.VersionID != ""
	s3Only := byID && !op.Kind.Reads() && (op.Kind != ref.Delete || op.Version == 0 || g.has(objectLock)) || op.Part > 0 && !op.Kind.Reads() || op.Tagged || op.Hold || op.Mode != "" || op.SourceIfMatch != "" || op.Bypass ||
		op.DropTags || op.KeepMetadata || op.Kind == ref.Delete && op.IfMatch != ""
	if shared && !s3Only && (!g.oneIn(3) || g.has(archive)) {
		op.Swift, op.Query.Reverse = true, op.Kind == ref.List && g.oneIn(3)
	}
}

// permitsSwift reports whether the model has rules for writes through the Swift API in the bucket.
func (g *generator) permitsSwift() bool {
	return !g.has(objectLock) && (g.cfg.Strong || !g.has(bucketOperations) && !g.has(suspension))
}

// onArchive draws an operation for legacy versioning, or an S3 deletion that must restore nothing.
func (g *generator) onArchive() ref.Op {
	if g.current(g.focus).Step == 0 || !g.oneIn(6) {
		return g.basic()
	}
	return pick(g.rng, ref.Op{Kind: ref.Delete, Key: g.focus, IfMatch: ref.Secret().MD5}, ref.Op{Kind: ref.Delete, Key: g.focus, VersionID: "1700000000.00000"})
}
