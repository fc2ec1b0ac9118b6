package general

import (
	"math/rand/v2"
	"strings"

	ref "apus/sim/reference"
)

func (g *generator) size() int {
	if g.bulky && g.oneIn(2) {
		return pick(g.rng, 5, 5, 9) * netBuffer
	}
	near := func(n int) int { return n - 1 + g.rng.IntN(3) }
	return pick(g.rng, 0, near(minPartSize), 20, 20, 40, 100, near(ecSegmentSize), near(2*ecSegmentSize), pick(g.rng, 60, 5*netBuffer))
}

// current returns the predicted object of a key, which has the step 0 if there is none.
func (g *generator) current(key string) ref.Version {
	if v, ok := g.state.Keys[key].Object(); ok {
		return v
	}
	return ref.Version{}
}

// someETag returns the current ETag of a key, or sometimes an earlier or an unknown one.
func (g *generator) someETag(key string) string {
	etag := g.current(key).ETag
	if old := g.written[key]; len(old) > 0 && g.oneIn(4) {
		etag = pick(g.rng, old...).ETag
	}
	if etag == "" {
		return ref.Secret().MD5
	}
	return etag
}

// someRange returns a range whose ends are at the boundaries of a version, plus or minus one.
func (g *generator) someRange(v ref.Version) *ref.Range {
	size := len(v.Data.Text)
	bounds, sum := []int{0, size, min(size, ecSegmentSize)}, 0
	for _, n := range v.Parts {
		sum += n
		bounds = append(bounds, sum, sum)
	}
	a, b := max(0, pick(g.rng, bounds...)-g.rng.IntN(2)), max(0, pick(g.rng, bounds...)+1-g.rng.IntN(3))
	return &ref.Range{First: min(a, b), Last: max(a, b)}
}

func (g *generator) put(key string) ref.Op {
	size := g.size()
	if old := len(g.current(key).Data.Text); old > 0 && g.oneIn(3) { // so that only the content differs
		size = old
	}
	return ref.Op{Kind: ref.Put, Key: key, Size: size, Corrupt: g.oneIn(16) || size == 0 && g.oneIn(3), Alternate: g.oneIn(4) || size > netBuffer && g.oneIn(2)}
}

// replace returns an upload that changes only the content of an object.
func (g *generator) replace(key string) ref.Op {
	return ref.Op{Kind: ref.Put, Key: key, Size: len(g.current(key).Data.Text)}
}

func (g *generator) read() ref.Op {
	op, v := ref.Op{Kind: pick(g.rng, ref.Get, ref.Get, ref.Get, ref.Head), Key: g.focus}, g.current(g.focus)
	if v.Layout == ref.Symlink {
		v = g.current(v.Source)
	}
	switch {
	case len(v.Parts) > 0 && g.oneIn(3) || g.oneIn(20):
		op.Part = 1 + g.rng.IntN(max(1, len(v.Parts))+1) // a plain object counts as one part
	case op.Kind == ref.Get && g.oneIn(2):
		if op.Range = g.someRange(v); g.oneIn(6) {
			op.Range.Last = ref.ToEnd
		}
		if r := g.someRange(v); r.First > op.Range.Last+1 {
			op.SecondRange, op.Swift = r, true
		}
	}
	return op
}

// observe returns a read that shows the effect of a write.
func (g *generator) observe(write ref.Op) ref.Op {
	if write.Key != "" {
		g.focus = write.Key
	}
	op := g.read()
	switch n := g.rng.IntN(8); {
	case n == 0:
		op = g.listing(g.rng)
	case n == 1, n < 4 && write.Kind == ref.Post:
		op = ref.Op{Kind: ref.Get, Swift: true, Key: g.focus, Newest: true}
	case n == 7 && !g.has(conditions):
		g.addCondition(&op)
	case n < 6 && write.Kind == ref.UploadPart:
		return ref.Op{Kind: ref.ListParts, Key: write.Key, Upload: write.Upload}
	}
	return g.modified(op)
}

func (g *generator) basic() ref.Op {
	switch n := g.rng.IntN(10); {
	case n < 4 || g.current(g.focus).Step == 0 && n < 8:
		return g.put(g.focus)
	case n < 6:
		return ref.Op{Kind: ref.Delete, Key: g.focus}
	}
	return g.read()
}

func (g *generator) addCondition(op *ref.Op) {
	if op.Version != 0 || op.VersionID != "" || g.oneIn(4) {
		return
	}
	exists := g.current(op.Key).Step != 0
	switch op.Kind {
	case ref.Get, ref.Head:
		*pick(g.rng, &op.IfMatch, &op.IfNoneMatch) = g.someETag(op.Key)
	case ref.Put, ref.Complete, ref.Copy:
		if op.Swift && op.Kind != ref.Put {
			return
		}
		if !g.hasIfMatch(op) || exists == g.oneIn(4) {
			op.IfNoneMatch = "*"
		} else {
			op.IfMatch = g.someETag(op.Key)
		}
	case ref.Delete:
		if g.hasIfMatch(op) {
			op.IfMatch = g.someETag(op.Key)
		}
	case ref.DeleteMany:
		for i := 0; i < len(op.Batch) && !op.Swift; i++ {
			g.addCondition(&op.Batch[i])
		}
	}
}

// hasIfMatch reports whether the model has rules for If-Match on a write. For the Swift API, it has them in strong policies.
func (g *generator) hasIfMatch(op *ref.Op) bool {
	return !op.Swift || g.cfg.Strong && !g.has(largeObjects) && !g.has(symlinks)
}

func (g *generator) list() ref.Op {
	if key := pick(g.rng, g.keys...); g.current(key).Step == 0 && !g.oneIn(3) {
		return g.put(key)
	}
	return g.listing(g.rng)
}

// listing draws a listing of objects or versions.
func (g *generator) listing(rng *rand.Rand) ref.Op {
	op := ref.Op{Kind: ref.List, Alternate: rng.IntN(2) == 0, Query: ref.Query{
		Prefix: pick(rng, "", "", "a", "d/"), Delimiter: pick(rng, "", "/"), After: pick(rng, "", "", "A", pick(rng, g.keys...)), Page: pick(rng, 0, 1, 1, 2),
	}}
	if g.state.Versioning != "" && rng.IntN(2) == 0 {
		if op.Kind = ref.ListVersions; rng.IntN(3) == 0 {
			op.Swift, op.Query.Delimiter, op.Query.Page = true, "", pick(rng, 1, 2, 3)
		}
	}
	if op.Kind == ref.List && rng.IntN(3) == 0 {
		op.Swift, op.Query.Reverse = true, rng.IntN(3) > 0
		if op.Query.Delimiter == "" && rng.IntN(3) == 0 {
			op.Query.Before = pick(rng, g.keys...)
		}
	}
	if op.Query.Delimiter != "" && strings.Contains(op.Query.After, "/") { // the APIs differ on a marker within a common prefix
		op.Query.After = ""
	}
	return op
}
