package replica

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"apus/impl/client/s3"
	"apus/impl/replicate/copier"
	"apus/impl/s3/replication"
	"apus/impl/swift"
)

// A store that chooses its own IDs orders the versions of a key by their arrival. A version is therefore copied after all older ones
// that are selected, whichever the caller has asked for first. If a newer one is there already, all newer ones are copied again.

// entry is a version or a delete marker of such a store.
type entry struct {
	*s3.Object
	// source and replayUntil are from replication.SourceMeta. Delete markers have no metadata.
	source, replayUntil swift.Timestamp
}

// history holds the newest entries of a key, oldest first.
type history []entry

// history reads back to the copy of a version, or of an older one. It also ends at an entry from before that version was written.
// If like is not nil, it skips the entries whose listing shows another size.
func (k Key) history(ctx context.Context, back swift.Timestamp, like *s3.Object) (h history, err error) {
	for v, err := range k.To.Versions(ctx, k.Name) {
		if err == nil && like != nil && (v.Marker || v.Size != like.Size) {
			continue
		}
		e := entry{Object: &s3.Object{Version: v}}
		if err == nil && !v.Marker {
			e.Object, err = k.To.Head(ctx, v)
		}
		if err != nil {
			return nil, err
		}
		source, until, _ := strings.Cut(e.Metadata.Get(replication.SourceMeta), " ")
		e.source, _ = swift.ParseTimestamp(source) // zero unless it is a copy
		e.replayUntil, _ = swift.ParseTimestamp(until)
		if v.ID == nullID && !e.source.IsZero() && !k.mayBeNull(e.Object) { // Key.copy has failed
			continue
		}
		if h = append(h, e); !v.Marker && e.position().Before(back) || e.source == back && !back.IsZero() {
			break
		}
	}
	slices.Reverse(h)
	return h, nil
}

// position returns the ID that a version has at the source. For one that is no copy, such as the original of an import, it is an upper bound.
func (e entry) position() swift.Timestamp {
	if e.source.IsZero() {
		return swift.NewTimestamp((e.Modified+1)*swift.TicksPerSecond, 0)
	}
	return e.source
}

// copyIn returns the newest copy of a version, or nil. The original of an imported version counts as one.
func (k Key) copyIn(ctx context.Context, h history, v Version) (*s3.Object, error) {
	var original *s3.Object
	for _, e := range slices.Backward(h) {
		if e.source == v.At {
			return e.Object, nil
		} else if isOriginal := !e.Marker && e.source.IsZero(); !isOriginal || v.Marker || !isDated(e.Object, v) {
			continue
		}
		if want, err := k.head(ctx, v); err != nil {
			return nil, err
		} else if original == nil && want.ETag == e.ETag && want.Size == e.Size {
			original = e.Object
		}
	}
	return original, nil
}

func (h history) placeOf(o *s3.Object) int {
	return slices.IndexFunc(h, func(e entry) bool { return e.Object == o })
}

// top returns the newest version, and the number of delete markers after it.
func (h history) top() (e entry, markers int) {
	for _, e := range slices.Backward(h) {
		if !e.Marker {
			return e, markers
		}
		markers++
	}
	return entry{}, markers
}

// candidate is a selected version, and whether the destination has a copy of it.
type candidate struct {
	Version
	copied bool
}

// top is the end of a key at the destination.
type top struct {
	// version is the ID of its newest version at the source, or zero, and markers the number of delete markers that follow.
	version swift.Timestamp
	markers int
}

// plan returns what to copy of the candidates, which are sorted oldest first. outOfOrder reports that those will follow
// a newer version or delete marker, so that the copies must go on to the source's newest.
func plan(candidates []candidate, t top) (copies []Version, outOfOrder bool) {
	for _, c := range candidates {
		isBelow := !c.At.After(t.version)
		switch {
		case len(copies) > 0:
		case isBelow && (c.copied || c.Marker): // a delete marker there hides nothing
			continue
		case c.Marker && t.markers > 0:
			t.markers--
			continue
		default:
			outOfOrder = isBelow || t.markers > 0
		}
		copies = append(copies, c.Version)
	}
	if last := candidates[len(candidates)-1]; len(copies) == 0 && t.markers > 0 && last.Current { // the write of a delete marker has arrived late
		copies = append(copies, last.Version)
	}
	return copies, outOfOrder
}

func (k Key) addInOrder(ctx context.Context, wanted []Version) error {
	h, err := k.history(ctx, wanted[0].At, nil)
	if err != nil {
		return err
	}
	newest, markers := h.top()
	until := slices.MaxFunc([]swift.Timestamp{wanted[len(wanted)-1].At, newest.replayUntil}, swift.Timestamp.Compare)
	candidates, err := k.candidates(ctx, h, wanted, until)
	if err != nil {
		return err
	}
	if len(h) == 0 && len(candidates) > 1 { // MinIO does not list a/b beside a, and would get all versions again with each
		if o, err := k.To.Head(ctx, s3.Version{Key: k.Name}); err == nil && o.HasID {
			return fmt.Errorf("the destination has the key %q but does not list it; rename the key that is its parent", k.Name)
		} else if err != nil && !copier.IsGone(err) {
			return err
		}
	}
	t := top{newest.source, markers}
	for _, c := range candidates {
		if c.copied && newest.source.IsZero() { // an original
			t.version = c.At
		}
	}
	copies, outOfOrder := plan(candidates, t)
	if outOfOrder {
		later, err := k.Selected(ctx, until, Latest)
		if err != nil {
			return err
		}
		copies = append(copies, later...)
	}
	for i, v := range copies {
		header := http.Header{}
		if last := copies[len(copies)-1]; !v.Marker && i < len(copies)-1 && (outOfOrder || newest.replayUntil.After(v.At)) {
			header.Set(replication.SourceMeta, v.At.Normal()+" "+last.At.Normal())
		} else if !v.Marker {
			header.Set(replication.SourceMeta, v.At.Normal())
		}
		if err := k.copy(ctx, v, header); err != nil {
			return err
		}
	}
	for _, v := range wanted {
		if v.Marker || len(copies) > 0 && !v.At.Before(copies[0].At) {
			continue
		}
		have, err := k.copyIn(ctx, h, v)
		if err == nil && have != nil {
			err = k.catchUp(ctx, v, have)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// candidates returns the wanted versions, and the selected ones from the beginning of a history up to an ID.
func (k Key) candidates(ctx context.Context, h history, wanted []Version, until swift.Timestamp) (all []candidate, err error) {
	var after swift.Timestamp
	if len(h) > 0 && !h[0].Marker && !h[0].position().After(wanted[0].At) { // otherwise h has the whole key
		after = h[0].position()
	}
	selected, err := k.Selected(ctx, after, until)
	if err != nil {
		return nil, err
	}
	versions := slices.Concat(wanted, selected)
	slices.SortStableFunc(versions, func(a, b Version) int { return a.At.Compare(b.At) })
	for _, v := range slices.CompactFunc(versions, func(a, b Version) bool { return a.At == b.At }) {
		have, err := k.copyIn(ctx, h, v)
		if err != nil {
			return nil, err
		}
		all = append(all, candidate{v, have != nil})
	}
	return all, nil
}
