package reconstructor

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"apus/impl/lib/atrest"
	"apus/impl/object/ssync"
	"apus/impl/policy"
	"apus/impl/rare"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

// Metadata keys of fragments.
const (
	keyFragIndex  = diskfile.KeyFragIndex
	keyObjectETag = diskfile.KeyObjectETag
)

// rebuilder rebuilds fragments for a device that lacks them.
type rebuilder struct {
	*partitionSync
	to    *ring.Device
	index int // the fragment index that the device should have
	// avoid holds the sources that failed or were corrupt.
	avoid map[location]bool
	// sourceFailed is set if a source failed after part of the rebuilt fragment had been sent.
	sourceFailed bool
}

// location identifies an object's fragment on one device.
type location struct {
	object string
	device int // device ID
}

// objectVersion identifies a write. Only fragments of the same version can be combined.
type objectVersion struct {
	name string // object name
	at   swift.Timestamp
	etag string // ETag of the entire object
	size int64  // size of each fragment archive
}

var errNoObjectETag = errors.New("the local fragment's metadata lacks the object's ETag")

// rebuild rebuilds the target's fragment of the object whose local fragment is f. Errors in
// the first segment are detected before anything is sent.
func (r *rebuilder) rebuild(ctx context.Context, f *diskfile.File) (*ssync.Content, error) {
	version := objectVersion{f.DataMetadata[diskfile.KeyName], f.DataTimestamp, f.DataMetadata[keyObjectETag], f.Size}
	if version.etag == "" {
		return nil, errNoObjectETag
	}
	for {
		a, err := r.open(ctx, f, version)
		if err != nil {
			return nil, err
		}
		if err = a.begin(); err == nil {
			return &ssync.Content{Metadata: f.DataMetadata.ForFragment(strconv.Itoa(r.index)), Size: f.Size, Body: a}, nil
		}
		excluded := r.excludeFailed(a)
		_ = a.Close() // read-only, so the error does not matter
		if !excluded || ctx.Err() != nil {
			return nil, err
		}
	}
}

// open finds the source fragments and returns the archive that reads from them.
func (r *rebuilder) open(ctx context.Context, f *diskfile.File, version objectVersion) (*archive, error) {
	h := r.newSearch(version)
	sources, err := h.run(ctx)
	if err != nil && f.DataMetadata[atrest.BodyMetaHeader] != "" {
		sources = r.targetCopy(ctx, version)
	}
	if sources == nil {
		return nil, r.quarantineIfSolitary(f, h, err)
	}
	return &archive{
		code: r.codes[r.Policy.Index], index: r.index, segment: r.Policy.EC.FragmentSizeOf(f.DataMetadata[policy.KeySegment]),
		sources: sources, left: version.size, onSourceError: func(a *archive) { r.sourceFailed = r.excludeFailed(a) || r.sourceFailed },
	}, nil
}

// targetCopy returns the target's own fragment of the write as the only source, or nil. A receiver requests
// an encrypted non-durable fragment again, even if the object cannot be decoded without it. Unless it gets
// that fragment back as a durable one, it removes it at the reclaim age.
func (r *rebuilder) targetCopy(ctx context.Context, version objectVersion) []*source {
	if ctx.Err() != nil || r.avoid[location{version.name, r.to.ID}] {
		return nil
	}
	h := r.newSearch(version)
	defer h.closeAll()
	h.fetch(ctx, []*ring.Device{r.to})
	return h.selectSources()
}

// excludeFailed adds an archive's failed sources to avoid, and reports whether there were any.
func (r *rebuilder) excludeFailed(a *archive) (excluded bool) {
	for _, s := range a.sources {
		if s.err != nil {
			excluded = true
			r.avoid[s.location] = true
			rare.FragmentBroken.Hit()
		}
	}
	return excluded
}

// quarantineIfSolitary quarantines the local fragment if too few others remain to combine it
// with. The search counts neither avoided sources nor further local fragments, so it proves
// nothing if there are any.
func (r *rebuilder) quarantineIfSolitary(f *diskfile.File, h *sourceSearch, err error) error {
	for at := range r.avoid {
		if at.object == h.version.name {
			return err
		}
	}
	age := r.Host.Clock.Now().Sub(f.DataTimestamp.Time())
	if len(f.Fragments) != 1 || len(f.Fragments[0].Names) != 1 || !r.quarantine.solitary(h.responseCounts, r.Policy.EC.Data, age) {
		return err
	}
	rare.FragmentSolitary.Hit()
	reason := fmt.Errorf("Solitary fragment #%d: %w", r.localIndex, err)
	return errors.Join(reason, f.Quarantine(reason))
}
