package general

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"apus/sim/check"
	"apus/sim/driver"
	"apus/sim/engine"
	"apus/sim/reference"
)

// read sends one request of the checker's own, on a cluster without faults.
func (b *bucket) read(ctx context.Context, op reference.Op) reference.Result {
	return b.readFrom(ctx, b.Bucket, op)
}

func (b *bucket) readFrom(ctx context.Context, from *driver.Bucket, op reference.Op) reference.Result {
	if b.unchecked || b.run.failed() {
		return reference.Result{}
	}
	begun, remark := b.run.world.Now(), ""
	if from != b.Bucket {
		remark = "  [in " + from.Name + "]"
	}
	rec := from.Do(ctx, op, driver.Delivery{Proxy: len(b.history)})[0]
	rec.Synced = from != b.Bucket
	b.record(rec, begun, 0, remark)
	b.check(rec)
	return rec.Result
}

// readObjects reads the keys, versions, uploads and settings that the script may have changed, in a cluster that has converged.
// The responses decide among the states that requests without a definite outcome have left.
func (b *bucket) readObjects(ctx context.Context) {
	if b.unchecked { // the reads that are left out
		n := int64(len(b.generator.usedKeys()) + 2)
		b.run.count(engine.Workload{Responses: n, Unchecked: n})
	}
	if b.unchecked || !b.used {
		return
	}
	b.checker.Converged()
	b.disturbed = false
	b.note("the replicas agree")
	g := b.generator
	if g.has(bucketOperations) {
		b.read(ctx, reference.Op{Kind: reference.HeadBucket, Swift: true})
	}
	for _, s := range slices.Sorted(maps.Keys(g.changed)) {
		b.read(ctx, reference.Op{Kind: reference.GetSetting, Setting: s})
	}
	for _, key := range g.usedKeys() {
		b.readKey(ctx, key)
	}
	if g.state.Versioning != "" { // otherwise the listing of versions comes from the same rows
		b.read(ctx, reference.Op{Kind: reference.List, Swift: true})
	}
	b.readUploads(ctx)
	if g.has(archive) {
		b.read(ctx, reference.Op{Kind: reference.ListArchive, Swift: true})
	}
	list := b.read(ctx, reference.Op{Kind: reference.ListVersions}).Listing
	if list == nil {
		return
	}
	for _, e := range list.Entries {
		if !e.Marker && !e.Latest {
			b.read(ctx, reference.Op{Kind: reference.Get, Key: e.Key, VersionID: e.ID})
		}
		if !e.Marker && !e.Latest && g.has(grants) {
			b.read(ctx, reference.Op{Kind: reference.GetACL, Key: e.Key, VersionID: e.ID})
		}
		if !e.Marker && g.has("tags") {
			b.read(ctx, reference.Op{Kind: reference.GetTags, Key: e.Key, VersionID: e.ID})
		}
	}
}

// readBack is like readObjects, and also reads everything in its other forms.
func (b *bucket) readBack(ctx context.Context) {
	if b.readObjects(ctx); b.unchecked || !b.used {
		return
	}
	g := b.generator
	b.read(ctx, reference.Op{Kind: reference.HeadBucket, Swift: true})
	b.read(ctx, reference.Op{Kind: reference.ListBuckets})
	if p := g.state.Policy; p.Action == reference.ReadObject {
		for _, v := range g.state.Keys[p.Key].Versions {
			b.play(ctx, b.enabled(round{g.number(selecting(reference.Op{Kind: reference.Head, Key: p.Key, User: reference.Guest}, v))}))
		}
	}
	b.read(ctx, reference.Op{Kind: reference.List, Swift: true})
	b.compareViews(ctx)
	rng := b.run.world.Stream(fmt.Sprint("listings of ", b.Name, " ", b.run.phasesEnded))
	for range 2 {
		b.read(ctx, g.listing(rng))
	}
	if g.state.Versioning != "" {
		b.read(ctx, reference.Op{Kind: reference.ListVersions, Swift: true, Query: reference.Query{Page: 2 + rng.IntN(3)}})
	}
	if g.has(multipart) && g.has(users) {
		b.readStoredParts(ctx)
	}
	if g.has(multipart) {
		b.read(ctx, reference.Op{Kind: reference.ListUploads, Query: reference.Query{Delimiter: "/", Page: 1}})
	}
}

// readUploads lists the multipart uploads, and the parts of those that are open.
func (b *bucket) readUploads(ctx context.Context) {
	if !b.generator.has(multipart) && !b.generator.has(lifecycle) {
		return
	}
	if b.read(ctx, reference.Op{Kind: reference.ListUploads, Query: reference.Query{Page: 2}}).Listing == nil || b.unchecked {
		return
	}
	uploads := b.checker.States()[0].Uploads
	for _, step := range slices.Sorted(maps.Keys(uploads)) {
		if u := uploads[step]; u.Known && u.State == reference.Open {
			b.read(ctx, reference.Op{Kind: reference.ListParts, Key: u.Key, Upload: step})
		}
	}
}

// readKey reads the current object of a key, as each user whose rights may differ.
func (b *bucket) readKey(ctx context.Context, key string) {
	g := b.generator
	b.read(ctx, reference.Op{Kind: reference.Get, Key: key})
	if b.isMirrored() {
		b.readFrom(ctx, b.Mirror(), reference.Op{Kind: reference.Get, Swift: true, Key: key})
	}
	if g.cfg.S3ACL { // the grants may not let the bucket's owner read it
		b.read(ctx, reference.Op{Kind: reference.Get, Swift: true, Key: key})
		b.read(ctx, reference.Op{Kind: reference.GetACL, Key: key})
	}
	if g.has(users) || g.has(grants) {
		b.read(ctx, reference.Op{Kind: reference.Head, Key: key, User: reference.Guest})
		b.read(ctx, reference.Op{Kind: reference.Head, Key: key, User: reference.Anonymous, Swift: true})
	}
}

// compareViews reads an object and the listing in ways for which the model has no rules.
func (b *bucket) compareViews(ctx context.Context) {
	if b.unchecked || b.run.failed() {
		return
	}
	rng, state := b.run.world.Stream(fmt.Sprint("views of ", b.Name, " ", b.run.phasesEnded)), b.checker.States()[0]
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(state.Keys)), func(key string) bool {
		_, exists := state.Keys[key].Object()
		return !exists
	})
	if len(keys) == 0 {
		return
	}
	b.run.report.Checks++
	if err := cmp.Or(b.CompareViews(ctx, pick(rng, keys...), rng.IntN(2) == 0), b.CompareListings(ctx)); err != nil {
		b.run.addProblems([]check.Violation{{Property: "model", Kind: "inconsistent", Path: b.Name, Text: err.Error()}})
	}
}

// copyElsewhere copies some objects to another bucket and deletes the copies. Later reads show whether the daemons spare the originals.
// In a script without faults it may copy the manifest of a multipart upload, after which the bucket is not checked for garbage.
func (b *bucket) copyElsewhere(ctx context.Context) {
	const maxCopies = 3
	if b.unchecked || !b.used || b.run.failed() {
		return
	}
	rng, copies := b.run.world.Stream("copies of "+b.Name), 0
	for _, key := range b.generator.usedKeys() {
		state, form := b.checker.States()[0], pick(rng, driver.S3Copy, driver.SwiftCopy, driver.SwiftCopy, driver.FreshCopy, driver.ManifestCopy)
		v, exists := state.Keys[key].Object()
		if v.Layout == reference.Symlink && state.Versioning == "" && rng.IntN(2) == 0 {
			form = driver.SymlinkCopy
		} else if form == driver.ManifestCopy && b.generator.has(multipart) && !b.generator.exact {
			form = driver.SwiftCopy
		}
		if !exists || v.Expires != 0 || copies == maxCopies || !b.run.world.Part(fmt.Sprintf("%s of %q to another bucket in %s", form, key, b.Name)) {
			continue
		}
		b.sharesParts = b.sharesParts || form == driver.ManifestCopy && (v.Layout == reference.Multipart || v.Layout == reference.Symlink)
		b.note("%s of %q to another bucket, and the deletion of the copy", form, key)
		copies++
		b.run.report.Checks++
		if err := b.CompareCopy(ctx, key, form); err != nil {
			b.run.addProblems([]check.Violation{{Property: "model", Kind: "inconsistent", Path: b.Name, Text: err.Error()}})
			return
		}
	}
}

// writeOnceMore checks that a bucket works as a healthy one does after the operator's task and the repair.
func (b *bucket) writeOnceMore(ctx context.Context) {
	if b.unchecked || !b.used {
		return
	}
	g := b.generator
	key := g.keys[len(g.keys)-1]
	for _, op := range []reference.Op{{Kind: reference.Put, Key: key, Size: 20, Swift: g.has(archive)}, {Kind: reference.List}, {Kind: reference.Get, Key: key}} {
		for _, e := range b.play(ctx, b.enabled(round{g.number(op)})) {
			if t, sharded := b.run.task.(*sharding); sharded {
				t.checkRouting(e)
			}
		}
	}
}

// sendWrongDigest sends an empty, a small or a streamed upload with a wrong digest. No fault can then excuse a 5xx.
func (b *bucket) sendWrongDigest(ctx context.Context) {
	if g := b.generator; !b.unchecked && b.used {
		b.send(ctx, reference.Op{Kind: reference.Put, Key: g.keys[len(g.keys)-1], Size: pick(g.rng, 0, 0, 1, 5*netBuffer), Swift: g.permitsSwift(), Corrupt: true})
	}
}

// isMirrored reports whether container sync is certainly set up.
func (b *bucket) isMirrored() bool {
	return !slices.ContainsFunc(b.checker.States(), func(s *reference.Bucket) bool { return !s.Mirrored })
}
