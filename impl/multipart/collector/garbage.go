package collector

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"time"

	"apus/impl/assert"
	"apus/impl/lib/panics"
	"apus/impl/multipart"
	"apus/impl/swift"
)

// Freed counts deleted parts.
type Freed struct {
	Parts int
	Bytes int64
}

// findings is the result of one check of an upload.
type findings struct {
	record *multipart.Record
	refs   *multipart.References
	// closed is set if no manifest can be written any more and refs is conclusive.
	closed bool
	// policyErr is the failure to search the other storage policies, which leaves closed unset.
	policyErr error
}

// check finds out which parts of an upload are referenced, and whether the upload is closed, so that no new manifest can
// appear. The record's lease must have expired.
//
// It also repairs what a failed request has left. It marks the record as completed if a manifest was written, aborts the
// upload if its bucket's deletion has ended it, and otherwise reopens a record whose lease has expired. It deletes the
// marker of a closed record.
//
// reclaimed reports whether a time lies more than reclaim_age in the past.
func check(ctx context.Context, f *multipart.Finder, r *multipart.Record, reclaimed func(time.Time) bool) (*findings, error) {
	// The marker is read first: a Python proxy deletes it after it has written the manifest.
	marker, open, err := f.Head(ctx, r.Marker())
	if err != nil {
		return nil, err
	}
	refs, err := f.Find(ctx, r)
	if err == nil && refs.Archived {
		err = f.MarkShared(ctx, r.Upload)
	}
	switch {
	case err != nil:
	// A manifest has taken effect, but the record does not say so yet.
	case r.State != multipart.Completed && (refs.Committed || refs.Written && (!open || r.Closed())):
		done := r.Completed(refs)
		if !open && !r.Closed() {
			done.ConfirmByDeletedMarker()
		}
		r, err = f.Swap(ctx, r, done) // a request may have claimed the upload since r was read
	case refs.Outlived && !r.Closed():
		r, err = f.Swap(ctx, r, r.With(multipart.Aborted))
	case r.State == multipart.Completing || r.State == multipart.Replacing:
		r, err = f.Swap(ctx, r, r.With(multipart.Open))
	}
	if err == nil && open && r.Closed() {
		err = f.Delete(ctx, r.Marker(), swift.Timestamp{})
	}
	if err != nil {
		return nil, err
	}
	// An object that the primaries lack may be on handoff nodes, unless they have its tombstone
	// or would have reclaimed that by now.
	assert.That(r.State != multipart.Completing && r.State != multipart.Replacing, "an expired lease is resolved before its upload is judged", r.State)
	found := &findings{record: r, refs: refs}
	switch written, _ := swift.ParseTimestamp(r.Timestamp); {
	case refs.BucketDeleted, r.State == multipart.Aborted && !r.InDoubt:
		found.closed = true
	case refs.Incomplete && !refs.Any() && !refs.Gone:
		// Replication may yet spread a manifest from the node that has not responded.
	case r.State == multipart.Aborted:
		found.closed = true
	case r.State == multipart.Completed:
		found.closed = refs.Any() || refs.Gone || reclaimed(written.Time()) && reclaimed(r.Created) // an import backdates its manifests
	default:
		found.closed = !open && (!multipart.Timestamp(marker).IsZero() || reclaimed(r.Created))
	}
	if found.closed {
		misplaced, err := f.MayBeMisplaced(ctx, r, refs)
		found.closed, found.policyErr = !misplaced, err
	}
	return found, nil
}

// digest is the same for two checks that agree.
func (f *findings) digest() string {
	h := sha256.New()
	fmt.Fprintf(h, "%v %s %q", f.closed, f.record.State, slices.Sorted(maps.Keys(f.refs.Parts)))
	if f.refs.Opaque {
		fmt.Fprint(h, " opaque")
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// remove deletes the marker and the unreferenced parts of a closed upload. It keeps all parts if a manifest under another
// name shares them, or if container sync would forward their deletion to a cluster that may still need them.
func (f *findings) remove(ctx context.Context, s *multipart.Store) (Freed, error) {
	if !f.closed {
		return Freed{}, nil
	}
	u := f.record.Upload
	parts, marker, err := s.Parts(ctx, u)
	if marker && err == nil {
		err = s.Delete(ctx, u.Marker(), swift.Timestamp{})
	}
	parts = slices.DeleteFunc(parts, func(p multipart.Part) bool { return f.refs.Has(p.Name) })
	if len(parts) == 0 || err != nil {
		return Freed{}, err
	}
	if shared, err := s.Shared(ctx, u); shared || err != nil {
		return Freed{}, err
	}
	// Container sync would forward the deletions to a destination that may still have the manifest.
	if f.record.State != multipart.Aborted || f.record.InDoubt {
		if h, _, err := s.Head(ctx, u.Path("")); err != nil || h.Get("X-Container-Sync-To") != "" {
			return Freed{}, err
		}
	}
	if f.refs.BucketDeleted && !f.record.Closed() { // a client could create the bucket again and complete the upload
		aborted, err := s.Swap(ctx, f.record, f.record.With(multipart.Aborted))
		if err != nil {
			return Freed{}, err
		}
		f.record = aborted
	}
	for _, p := range parts {
		if err := assert.Check(f.closed && !f.refs.Has(p.Name), "only unreferenced parts of closed uploads are deleted", u, p.Name); err != nil {
			return Freed{}, err
		}
	}
	return deleteParts(ctx, s, u, parts)
}

// cleanUp deletes the state that is unneeded after remove: the record of an upload without an
// object, and the parts container of a deleted bucket once it is empty.
func (f *findings) cleanUp(ctx context.Context, s *multipart.Store) error {
	if !f.closed || f.refs.Any() {
		return nil
	}
	if f.refs.BucketDeleted {
		if err := s.Delete(ctx, f.record.Path(""), swift.Timestamp{}); err != nil {
			return err
		}
	}
	return s.DeleteRecord(ctx, f.record)
}

// deleters is how many parts are deleted concurrently.
const deleters = 8

func deleteParts(ctx context.Context, s *multipart.Store, u multipart.Upload, parts []multipart.Part) (Freed, error) {
	var g panics.Group
	g.SetLimit(deleters)
	freed := Freed{Parts: len(parts)}
	for _, p := range parts {
		freed.Bytes += p.Bytes
		owner, number, _ := multipart.Parse(u.Path(p.Name))
		assert.That(owner == u && number > 0, "the collector deletes only parts of the upload that it has checked", u, p.Name)
		g.Go(func() error { return s.Delete(ctx, u.Path(p.Name), swift.Timestamp{}) })
	}
	if err := g.Wait(); err != nil {
		return Freed{}, err
	}
	return freed, nil
}

// MaxManifestWrite is longer than the lease of any request that writes a manifest.
const MaxManifestWrite = 30 * time.Minute

// CollectNow deletes the unreferenced parts of an upload after a single check, without a grace period. The caller has
// closed the record and deleted the marker, or the bucket's deletion has ended the upload. If a manifest write may be in
// flight, the parts are left to the daemon. A hint remains in any case, for parts that are in flight or not listed yet.
func CollectNow(ctx context.Context, f *multipart.Finder, r *multipart.Record) (Freed, error) {
	hint, err := f.EnsureHint(ctx, r.Upload)
	if err != nil {
		return Freed{}, err
	}
	if r.State != multipart.Completed && hint != nil && hint.Completing && f.Clock.Now().Sub(hint.Queued()) < MaxManifestWrite {
		return Freed{}, nil
	}
	found, err := check(ctx, f, r, func(t time.Time) bool { return f.Clock.Now().Sub(t) > swiftReclaimAge })
	if err != nil {
		return Freed{}, err
	}
	return found.remove(ctx, f.Store)
}

// swiftReclaimAge is the default of reclaim_age, which proxies are not configured with.
const swiftReclaimAge = 7 * 24 * time.Hour
