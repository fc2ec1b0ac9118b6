package collector

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"apus/impl/config"
	"apus/impl/multipart"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/swift/versioned"
)

// Orphans are parts of one closed upload that no manifest in the account refers to.
type Orphans struct {
	multipart.Upload
	Parts []multipart.Part
	// Synced reports that container sync may have brought the parts, and not yet their manifest.
	Synced bool

	open   *multipart.Record // set if the upload has survived its bucket
	shared bool              // a manifest under another key refers to one of its parts
}

// Audit finds the orphaned parts in an account, or in one of its buckets, whether or not their
// uploads have a record. It reads every listed object of the account, since any of them may be
// a manifest that refers to parts. It changes nothing.
func Audit(ctx context.Context, s *multipart.Store, account, bucket string) ([]Orphans, error) {
	var containers []swift.Path
	for row, err := range s.List(ctx, swift.Path{Account: account}, "") {
		if err != nil {
			return nil, err
		}
		if !strings.HasPrefix(row.Name, swift.Reserved) {
			containers = append(containers, swift.Path{Account: account, Container: row.Name})
		}
	}
	a := &audit{Store: s, finder: &multipart.Finder{Store: s}, referenced: map[swift.Path]bool{}}
	for _, p := range containers {
		if name, role := objectlock.BucketOf(p.Container); role == objectlock.Parts && (bucket == "" || name == bucket) {
			if err := a.findCandidates(ctx, p); err != nil {
				return nil, err
			}
		}
	}
	if len(a.found) == 0 {
		return nil, nil
	}
	for _, p := range containers {
		for _, name := range [...]string{p.Container, versioned.ContainerOf(p.Container)} {
			if err := a.readManifests(ctx, swift.Path{Account: account, Container: name}); err != nil {
				return nil, err
			}
		}
	}
	for i, o := range a.found {
		if a.unreachable { // it may be a copy of the upload's manifest
			if copied, err := s.Shared(ctx, o.Upload); err != nil {
				return nil, err
			} else if copied {
				a.found[i].Parts = nil
			}
		}
		a.found[i].shared = slices.ContainsFunc(o.Parts, func(p multipart.Part) bool { return a.referenced[o.Path(p.Name)] })
	}
	return filter(a.found, func(p swift.Path) bool { return !a.referenced[p] }), nil
}

type audit struct {
	*multipart.Store
	finder *multipart.Finder
	found  []Orphans
	// referenced has the path of each candidate, and whether a manifest under another key names it.
	referenced map[swift.Path]bool
	// unreachable reports that the nodes of a listed object have neither it nor a tombstone.
	unreachable bool
}

// findCandidates adds to a.found the parts in a container that no manifest under their upload's own key refers to. They
// are only candidates, because a manifest under another key may still refer to them.
func (a *audit) findCandidates(ctx context.Context, container swift.Path) error {
	h, _, err := a.Head(ctx, container)
	if err != nil {
		return err
	}
	seen := map[multipart.Upload]bool{}
	for row, err := range a.List(ctx, container, "") {
		if err != nil {
			return err
		}
		u, number, _ := multipart.Parse(swift.Path{Account: container.Account, Container: container.Container, Object: row.Name})
		if number == 0 || seen[u] || !objectlock.IsUploadID(u.ID) {
			continue
		}
		seen[u] = true
		o, err := a.unreferenced(ctx, u)
		if err != nil {
			return err
		}
		for _, p := range o.Parts {
			a.referenced[u.Path(p.Name)] = false
		}
		if o.Synced = h.Get("X-Container-Sync-Key") != ""; len(o.Parts) > 0 {
			a.found = append(a.found, o)
		}
	}
	return nil
}

// unreferenced returns the parts of an upload that no manifest under its key refers to. It returns none if the upload is
// still in progress, or if it may have a manifest that cannot be read now.
func (a *audit) unreferenced(ctx context.Context, u multipart.Upload) (Orphans, error) {
	o := Orphans{Upload: u}
	_, open, err := a.Head(ctx, u.Marker())
	if err != nil {
		return o, err
	}
	record, err := a.Load(ctx, u)
	if err != nil || record.Held(a.Clock.Now()) {
		return o, err
	}
	refs, err := a.finder.Find(ctx, record)
	if err != nil || open && !refs.BucketDeleted || refs.Incomplete && !refs.Any() {
		return o, err
	}
	if misplaced, err := a.MayBeMisplaced(ctx, record, refs); misplaced {
		return o, err
	}
	if open && !record.Closed() {
		o.open = record
	}
	parts, _, err := a.Parts(ctx, u)
	o.Parts = slices.DeleteFunc(parts, func(p multipart.Part) bool { return refs.Has(p.Name) })
	return o, err
}

// readManifests notes the candidates that the manifests in a container refer to.
func (a *audit) readManifests(ctx context.Context, container swift.Path) error {
	for row, err := range a.List(ctx, container, "") {
		if err != nil {
			return err
		}
		segments, err := a.segmentsOf(ctx, swift.Path{Account: container.Account, Container: container.Container, Object: row.Name}, row)
		if err != nil {
			return err
		}
		for _, p := range segments {
			if _, candidate := a.referenced[p]; candidate {
				a.referenced[p] = true
			}
		}
	}
	return nil
}

// segmentsOf returns the segments of a listed object. The row of a manifest has no slo_etag if old
// releases of Swift or container sync wrote it, so only empty objects and parts are skipped.
func (a *audit) segmentsOf(ctx context.Context, p swift.Path, row multipart.Row) ([]swift.Path, error) {
	if u, number, _ := multipart.Parse(p); !row.MayBeManifest() && (row.Bytes == 0 || number > 0 && objectlock.IsUploadID(u.ID)) {
		return nil, nil
	}
	h, exists, err := a.Head(ctx, p) // for a static symlink whose target has changed, it describes the link
	if err != nil || exists && !config.Truth(h.Get("X-Static-Large-Object")) {
		return nil, err
	}
	if !exists {
		if err := a.checkMissing(ctx, p, row); err != nil {
			return nil, err
		}
	}
	return a.Segments(ctx, p) // a missing one may have arrived since
}

// checkMissing is called for an object that is listed but was not found. Without a tombstone, it may be on nodes that the
// ring no longer names or that have not responded. checkMissing then sets a.unreachable, and returns an error if the row
// may be that of a manifest, which could refer to any part.
func (a *audit) checkMissing(ctx context.Context, p swift.Path, row multipart.Row) error {
	unreachable, err := a.IsOnlyListed(ctx, p)
	if a.unreachable = a.unreachable || unreachable; err == nil && unreachable && row.MayBeManifest() {
		return fmt.Errorf("the large object %q is listed but cannot be found, and may refer to any part; wait for replication, or delete it", p)
	}
	return err
}

// filter returns the orphans with only the parts that keep accepts.
func filter(all []Orphans, keep func(swift.Path) bool) (out []Orphans) {
	for _, o := range all {
		o.Parts = slices.DeleteFunc(slices.Clone(o.Parts), func(p multipart.Part) bool { return !keep(o.Path(p.Name)) })
		if len(o.Parts) > 0 {
			out = append(out, o)
		}
	}
	return out
}

// RemoveOrphans deletes the parts that two audits, a grace period apart, have both found.
func RemoveOrphans(ctx context.Context, s *multipart.Store, first, second []Orphans) (total Freed, err error) {
	earlier, shared := map[swift.Path]bool{}, map[multipart.Upload]bool{}
	for _, o := range first {
		shared[o.Upload] = o.shared
		for _, p := range o.Parts {
			earlier[o.Path(p.Name)] = true
		}
	}
	for _, o := range filter(second, func(p swift.Path) bool { return earlier[p] }) {
		o.shared = o.shared || shared[o.Upload]
		if closed, err := o.close(ctx, s); err != nil {
			return total, err
		} else if !closed {
			continue
		}
		freed, err := deleteParts(ctx, s, o.Upload, o.Parts)
		if err != nil {
			return total, err
		}
		total.Parts, total.Bytes = total.Parts+freed.Parts, total.Bytes+freed.Bytes
	}
	return total, nil
}

// close reports whether the parts may be deleted. If the upload is still open although its bucket was deleted, close
// first aborts it. Otherwise a client could create the bucket again, and complete the upload while its parts are being
// deleted. It returns false if the bucket exists again, or if another request has changed the record.
func (o Orphans) close(ctx context.Context, s *multipart.Store) (bool, error) {
	if o.open == nil {
		return true, nil
	}
	if _, exists, err := s.Head(ctx, o.Object().Parent()); exists || err != nil { // a Python proxy would not change the record
		return false, err
	}
	if o.shared { // once there is a record, the collector would delete the other parts too
		if err := s.MarkShared(ctx, o.Upload); err != nil {
			return false, err
		}
	}
	_, err := s.Swap(ctx, o.open, o.open.With(multipart.Aborted))
	if errors.Is(err, multipart.ErrConflict) {
		return false, nil
	}
	return err == nil, err
}
