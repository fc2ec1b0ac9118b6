package general

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	ref "apus/sim/reference"
)

// feature is a group of operations. Each bucket uses a few features, so that they meet.
type feature struct {
	name string
	// setUp returns the operations that follow the creation of the bucket. It may be nil.
	setUp func(*generator) []ref.Op
	// draw returns an operation, or one without a kind if none makes sense now.
	draw func(*generator) ref.Op
	// modify changes the operations of all features. It may be nil.
	modify func(*generator, *ref.Op)
	// excludes names the features whose combination with this one is not modelled.
	excludes []string
}

// Names of the features that others refer to.
const (
	versioning   = "versioning"
	suspension   = "suspension"
	objectLock   = "lock"
	swiftAPI     = "swift"
	largeObjects = "large"
	symlinks     = "symlinks"
	listings     = "listings"
	expiry       = "expiry"
	multipart    = "multipart"
	lifecycle    = "lifecycle"
	archive      = "archive"
	mirror       = "mirror"
	users        = "users"
	conditions   = "conditions"
)

// allFeatures returns the features in the order in which they are set up and modify operations.
// Every bucket has the first one.
func allFeatures() []*feature {
	return []*feature{
		{name: "objects", draw: (*generator).basic},
		{name: versioning, setUp: (*generator).enableVersioning, draw: (*generator).onVersion},
		{name: suspension, setUp: (*generator).enableVersioning, draw: (*generator).switchVersioning, excludes: []string{swiftAPI, largeObjects, symlinks}},
		{name: objectLock, setUp: (*generator).enableLock, draw: (*generator).lock, modify: (*generator).addLock, excludes: []string{largeObjects, symlinks}},
		{name: multipart, draw: (*generator).multipart},
		{name: "copies", draw: (*generator).copy},
		{name: "tags", draw: (*generator).tags, modify: (*generator).addTags, excludes: []string{symlinks, largeObjects}},
		{name: listings, draw: (*generator).list},
		{name: "buckets", draw: (*generator).onBucket, excludes: []string{swiftAPI, largeObjects, symlinks, expiry}},
		{name: lifecycle, draw: (*generator).setLifecycle, excludes: []string{swiftAPI, largeObjects, symlinks, expiry}},
		{name: largeObjects, draw: (*generator).largeObject, modify: (*generator).keepSegments},
		{name: symlinks, draw: (*generator).symlink},
		{name: expiry, draw: (*generator).expiring, excludes: []string{versioning, suspension, objectLock}},
		{name: archive, setUp: (*generator).enableArchive, draw: (*generator).basic, modify: (*generator).useSwift, excludes: []string{
			versioning, suspension, objectLock, multipart, "tags", "buckets", lifecycle, largeObjects, symlinks, expiry, conditions, users,
		}},
		{name: mirror, setUp: (*generator).enableMirror, draw: (*generator).onlyInSwift, excludes: []string{
			versioning, suspension, objectLock, multipart, "buckets", lifecycle, largeObjects, symlinks, expiry, users, archive,
		}},
		{name: swiftAPI, draw: (*generator).onlyInSwift, modify: (*generator).useSwift},
		{name: conditions, draw: (*generator).basic, modify: (*generator).addCondition},
		{name: users, setUp: (*generator).grantSomething, draw: (*generator).access, modify: (*generator).changeUser},
	}
}

// parseFeatures returns the features with the given comma-separated names.
func parseFeatures(list string) ([]*feature, error) {
	all, wanted := allFeatures(), strings.Split(list, ",")
	var names []string
	for _, f := range all {
		names = append(names, f.name)
	}
	for _, name := range wanted {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("the option %s has %q; use some of %s", FeaturesOption, name, strings.Join(names, ", "))
		}
	}
	chosen := slices.DeleteFunc(all, func(f *feature) bool { return f.name != names[0] && !slices.Contains(wanted, f.name) })
	for _, f := range chosen {
		if i := slices.IndexFunc(f.excludes, func(name string) bool { return slices.Contains(wanted, name) }); i >= 0 {
			return nil, fmt.Errorf("the option %s has %s and %s, which the model does not combine; remove one", FeaturesOption, f.name, f.excludes[i])
		}
	}
	return chosen, nil
}

// drawFeatures returns a few features besides the first. Those that have many interactions are more
// likely, and so are the favoured ones.
func drawFeatures(rng *rand.Rand, favoured ...string) []*feature {
	all := allFeatures()
	wanted := []string{pick(rng, append(favoured, pick(rng, all...).name)...)}
	for range rng.IntN(3) {
		wanted = append(wanted, pick(rng, pick(rng, all...).name, pick(rng, versioning, multipart, objectLock, largeObjects)))
	}
	for _, name := range []string{swiftAPI, swiftAPI, users, conditions, "copies", "tags"} { // they vary the operations of the others
		if rng.IntN(4) == 0 || name == swiftAPI && wanted[0] == expiry {
			wanted = append(wanted, name)
		}
	}
	var names []string
	var chosen []*feature
	for _, name := range wanted {
		if features, err := parseFeatures(strings.Join(append(names, name), ",")); err == nil {
			names, chosen = append(names, name), features
		}
	}
	return chosen
}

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
	return ref.Op{Kind: ref.Put, Key: key, Size: size, Corrupt: g.oneIn(16) || size == 0 && g.oneIn(3), Alternate: g.oneIn(4)}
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
		op.Part = 1 + g.rng.IntN(len(v.Parts)+1)
	case op.Kind == ref.Get && g.oneIn(2):
		op.Range = g.someRange(v)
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

// selectVersion makes an operation address one of the versions that a key has had.
func (g *generator) selectVersion(op ref.Op, key string) ref.Op {
	versions := g.state.Keys[key].Versions
	if len(versions) == 0 || g.oneIn(8) {
		versions = g.written[key]
	}
	if len(versions) == 0 {
		return ref.Op{}
	}
	if v := pick(g.rng, versions[0], pick(g.rng, versions...)); v.ID == ref.Null {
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
	return []ref.Op{setting(ref.VersioningSetting, ref.Settings{Versioning: ref.Enabled}), setting(ref.LockSetting, ref.Settings{Lock: true})}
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
		op.Kind, op.Hold = ref.PutRetention, false
		g.retention(&op)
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
	switch n := g.rng.IntN(12); {
	case len(parts) == 0 || n < 3 || len(parts) == 1 && n < 8 && u.State == ref.Open:
		op.Part = min(pick(g.rng, len(parts), len(parts), g.rng.IntN(len(parts)+1)), 2) + 1
		if source := pick(g.rng, g.keys...); g.current(source).Step != 0 && g.oneIn(4) {
			op.Source, op.Range = source, pick(g.rng, nil, g.someRange(g.current(source)))
		} else if g.oneIn(10) {
			op.Source = ref.Vault
		} else {
			op.Size = max(g.size(), pick(g.rng, 0, 20, 20))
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
		op.Kind, op.Query.Page = ref.ListParts, g.rng.IntN(3)
	}
	return op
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
	if op.Kind == ref.Put || op.Kind == ref.Copy || op.Kind == ref.CreateUpload {
		op.Tagged = !op.Swift && g.oneIn(2)
		op.DropTags = op.Kind == ref.Copy && !op.Tagged && g.oneIn(2)
	}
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
		op.Kind = ref.ListVersions
	}
	if op.Kind == ref.List && rng.IntN(3) == 0 {
		op.Swift, op.Query.Reverse = true, true
	}
	if op.Query.Delimiter != "" && strings.Contains(op.Query.After, "/") { // the APIs differ on a marker within a common prefix
		op.Query.After = ""
	}
	return op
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

func (g *generator) setLifecycle() ref.Op {
	rule := ref.Lifecycle{Prefix: pick(g.rng, "", "", "a", "d/"), Current: g.oneIn(2), Noncurrent: g.oneIn(2), Aborts: g.oneIn(2)}
	switch {
	case g.state.Lifecycle != ref.Lifecycle{} && !g.oneIn(3):
		return g.put(pick(g.rng, g.keys...))
	case !rule.Current && !rule.Noncurrent && !rule.Aborts:
		rule = ref.Lifecycle{}
	}
	return setting(ref.LifecycleSetting, ref.Settings{Lifecycle: rule})
}

// otherKey returns a key that is not the first, which is the one for manifests and symlinks.
func (g *generator) otherKey() string { return pick(g.rng, g.keys[1:]...) }

func (g *generator) largeObject() ref.Op {
	op := ref.Op{Kind: ref.PutSLO, Swift: true, Key: g.keys[0]}
	switch layout := g.current(op.Key).Layout; {
	case g.current(op.Key).Step != 0 && layout <= ref.Static && !g.has(versioning) && !g.has(multipart) && g.oneIn(8):
		return ref.Op{Kind: ref.DeleteSLO, Swift: true, Key: op.Key}
	case layout == ref.Static && g.oneIn(4):
		key := pick(g.rng, g.current(op.Key).Segments...).Key
		if key == ref.Vault {
			return ref.Op{}
		}
		return pick(g.rng, g.replace(key), g.replace(key), ref.Op{Kind: ref.Delete, Key: key})
	case layout == ref.Static && g.oneIn(6):
		return ref.Op{Kind: ref.Copy, Swift: true, Key: g.otherKey(), Source: op.Key}
	case (layout == ref.Static || layout == ref.Dynamic) && !g.oneIn(3):
		g.focus = op.Key
		return g.read()
	case !strings.HasPrefix(op.Key, "d/") && g.oneIn(3):
		op.Kind, op.Source = ref.PutDLO, "d/"
		return op
	}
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
			seg = ref.Segment{Key: ref.Vault, ETag: ref.Secret().MD5}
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

func (g *generator) enableMirror() []ref.Op {
	return []ref.Op{setting(ref.MirrorSetting, ref.Settings{Mirrored: true})}
}

func (g *generator) expiring() ref.Op {
	op := pick(g.rng, g.put(g.focus), ref.Op{Kind: ref.Post, Key: g.focus, Alternate: g.oneIn(2)})
	op.Swift, op.ExpiresAfter = true, pick(g.rng, 0, 0, 4*time.Second, time.Minute, 10*time.Minute, 100*time.Hour)
	return op
}

func (g *generator) onlyInSwift() ref.Op {
	switch n := g.rng.IntN(9); {
	case n == 8 && len(g.keys) > 1:
		remove := func(key string) ref.Op { return ref.Op{Kind: ref.Delete, Swift: true, Key: key} }
		return ref.Op{Kind: ref.DeleteMany, Swift: true, Batch: []ref.Op{remove(g.keys[0]), remove(g.otherKey())}}
	case n < 3:
		return ref.Op{Kind: ref.Post, Swift: true, Key: g.focus, Alternate: g.oneIn(2)}
	case n < 4:
		op := setting(ref.MetadataSetting, ref.Settings{Metadata: pick(g.rng, 0, g.steps, g.steps)})
		op.Alternate = g.oneIn(3)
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
		op.DropTags || op.KeepMetadata
	if shared && !s3Only && (!g.oneIn(3) || g.has(archive)) {
		op.Swift, op.Query.Reverse = true, op.Kind == ref.List && g.oneIn(3)
	}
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
		if op.Swift || exists == g.oneIn(4) {
			op.IfNoneMatch = "*"
		} else {
			op.IfMatch = g.someETag(op.Key)
		}
	case ref.Delete:
		if !op.Swift {
			op.IfMatch = g.someETag(op.Key)
		}
	}
}

func (g *generator) grant() ref.Op {
	switch g.rng.IntN(5) {
	case 0:
		return setting(ref.BlockSetting, ref.Settings{Block: !g.state.Block})
	case 1, 2:
		op := setting(ref.ACLSetting, ref.Settings{ACL: ref.ACL{Public: g.oneIn(3), GuestReads: g.oneIn(2), GuestWrites: g.oneIn(2)}})
		op.Alternate = g.oneIn(2)
		return op
	}
	p := ref.Policy{Deny: g.oneIn(2), Everyone: g.oneIn(3), Action: pick(g.rng, ref.ReadObject, ref.WriteObject, ref.DeleteObject), Key: g.focus}
	if p.Everyone { // the owner must stay able to read, and anonymous clients only read
		p.Action = map[bool]ref.Action{true: ref.DeleteObject, false: ref.ReadObject}[p.Deny]
	}
	p.Versioned = p.Action != ref.WriteObject && g.state.Versioning != "" && !g.oneIn(3)
	p.Plain = !p.Versioned || g.oneIn(2)
	return setting(ref.PolicySetting, ref.Settings{Policy: pick(g.rng, p, p, p, ref.Policy{})})
}

func (g *generator) grantSomething() []ref.Op { return []ref.Op{g.grant()} }

func (g *generator) access() ref.Op {
	switch steps := slices.Sorted(maps.Keys(g.state.Uploads)); {
	case len(steps) > 0 && g.oneIn(3):
		id := pick(g.rng, steps...)
		user := pick(g.rng, ref.Guest, ref.Guest, ref.Anonymous, ref.Anonymous, ref.Owner)
		return ref.Op{Kind: ref.GetPart, Swift: user != ref.Owner, User: user, Key: g.state.Uploads[id].Key, Upload: id}
	case g.oneIn(8) && !g.has(largeObjects):
		return ref.Op{Kind: ref.DeleteMany, Batch: []ref.Op{{Kind: ref.Delete, Key: g.focus}}}
	case g.oneIn(6) && g.has(swiftAPI):
		return ref.Op{Kind: ref.Copy, Swift: true, Key: g.focus, Source: ref.Vault}
	case g.oneIn(2):
		return g.basic()
	}
	return g.grant()
}

func (g *generator) changeUser(op *ref.Op) {
	switch op.Kind {
	case ref.Get, ref.Head, ref.List, ref.Put, ref.Copy, ref.Delete, ref.DeleteMany, ref.Post, ref.PutSymlink, ref.PutSLO, ref.PutDLO,
		ref.CreateUpload, ref.UploadPart, ref.Complete:
		senders := []ref.User{ref.Owner, ref.Owner, ref.Owner, ref.Guest, ref.Guest}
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
		op.Private = op.Kind == ref.Put && !op.Swift && g.oneIn(4)
		op.Alternate = op.Alternate || op.User == ref.Guest && g.oneIn(2)
	case ref.PutSetting, ref.DeleteBucket, ref.PutHold, ref.PutRetention:
		if g.oneIn(10) {
			op.User, op.Corrupt = ref.Guest, !op.Swift && op.Kind != ref.DeleteBucket && g.oneIn(2)
		}
	}
}
