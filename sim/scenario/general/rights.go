package general

import (
	"context"
	"maps"
	"slices"

	"apus/sim/reference"
)

// This file probes the limits of users' rights in a cluster that has converged.

// probeWithoutRights revokes the ACL, and checks that no direct or indirect request still reaches the data.
func (b *bucket) probeWithoutRights(ctx context.Context) {
	if b.unchecked || !b.used {
		return
	}
	g := b.generator
	if g.has(users) {
		b.send(ctx, setting(reference.ACLSetting, reference.Settings{}))
	}
	key := g.keys[len(g.keys)-1] // writeOnceMore has written it
	for _, user := range []reference.User{reference.Guest, reference.Stranger, reference.TempURL} {
		for _, op := range []reference.Op{{Kind: reference.Get}, {Kind: reference.Copy, Source: key}} {
			if op.Key, op.User, op.Swift = key, user, true; !b.unchecked && reference.Refuses(g.cfg, b.checker.States()[0], planned(op)) {
				b.send(ctx, op)
			}
		}
	}
	if g.has(multipart) {
		b.readStoredParts(ctx)
	}
}

// readStoredParts has other users list the container for parts, and read those of the current objects and the last
// uploads. The owner tries to copy them through the S3 API.
func (b *bucket) readStoredParts(ctx context.Context) {
	const maxUploads = 3
	uploads := b.generator.state.Uploads
	steps := slices.DeleteFunc(slices.Sorted(maps.Keys(uploads)), func(step int) bool { return b.UploadID(step) == "" })
	for i, step := range steps {
		if i < len(steps)-maxUploads && b.generator.current(uploads[step].Key).Upload != step {
			continue
		}
		for _, user := range []reference.User{reference.Guest, reference.Anonymous, reference.Owner} {
			b.read(ctx, reference.Op{Kind: reference.GetPart, Swift: user != reference.Owner, User: user, Key: uploads[step].Key, Upload: step})
		}
	}
	for _, user := range []reference.User{reference.Guest, reference.Anonymous} {
		b.read(ctx, reference.Op{Kind: reference.ListStoredParts, Swift: true, User: user})
	}
}

// probeNullVersion denies an action on a null version by one of its two IDs, and requests it by the other.
func (b *bucket) probeNullVersion(ctx context.Context) {
	key, timestamp := b.findNullVersion(ctx)
	if timestamp == "" {
		return
	}
	g := b.generator
	op := reference.Op{Kind: reference.Delete, Key: key, VersionID: reference.Null}
	deny := reference.Policy{Deny: true, Everyone: true, Action: reference.DeleteObject, Versioned: true, Key: key, NullID: timestamp}
	if g.oneIn(2) {
		op.SentID, deny.NullID = timestamp, reference.Null
	}
	b.send(ctx, setting(reference.PolicySetting, reference.Settings{Policy: deny}))
	if !b.unchecked && b.checker.States()[0].Policy == deny { // shrinking may have removed it
		b.send(ctx, pick(g.rng, op, reference.Op{Kind: reference.DeleteMany, Batch: []reference.Op{op}}))
		b.send(ctx, setting(reference.PolicySetting, reference.Settings{}))
	}
}

// findNullVersion returns a key whose null version the Swift API lists by a timestamp, and that timestamp.
func (b *bucket) findNullVersion(ctx context.Context) (key, timestamp string) {
	if b.unchecked || !b.used || len(b.checker.States()) > 1 || b.checker.States()[0].Versioning == "" {
		return "", ""
	}
	list := b.read(ctx, reference.Op{Kind: reference.ListVersions, Swift: true}).Listing
	if list == nil || b.unchecked {
		return "", ""
	}
	for _, e := range list.Entries {
		k := b.checker.States()[0].Keys[e.Key]
		// The model knows no other version by another ID, but a failed write can leave a second null version that S3 hides.
		candidates := slices.DeleteFunc(slices.Clone(list.Entries), func(o reference.Entry) bool {
			_, known := k.Select(o.ID)
			return o.Key != e.Key || known && o.ID != reference.Null
		})
		if _, hasNull := k.Select(reference.Null); hasNull && len(candidates) == 1 && candidates[0].ID != reference.Null {
			return e.Key, candidates[0].ID
		}
	}
	return "", ""
}
