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

// history reads the newest versions and delete markers of the key at the destination, and returns them oldest first. It
// stops at the copy of the source's version back, or at the first version that is older. If back is zero, it reads all.
//
// Each version costs a HEAD. A caller that seeks one copy can pass the source's object as like, to skip the delete
// markers and the versions of another size.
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

// position returns the entry's place in the source's order of versions. For a copy, that is its ID at the source. Any
// other entry, such as the original of an imported version, has only its Last-Modified in seconds, so position returns
// the end of that second.
func (e entry) position() swift.Timestamp {
	if e.source.IsZero() {
		return swift.NewTimestamp((e.Modified+1)*swift.TicksPerSecond, 0)
	}
	return e.source
}

// copyIn returns the newest copy of a version in h, or nil. If the version was imported from the destination, the
// original there counts as a copy. It has no replication.SourceMeta, and is recognized by its time, ETag and size.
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

// placeOf returns the index of an object in h, or -1.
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

// plan returns the candidates to copy, given t, the newest entries at the destination. The candidates are sorted oldest
// first. The destination orders versions by their arrival, so once one candidate is copied, all later ones must be copied
// too, even if it has them already.
//
// outOfOrder reports that the first copy will land on top of a newer version or delete marker. The caller must then go on
// copying up to the source's newest version, so that the right one ends up current.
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

// addInOrder is Add for a store that orders versions by their arrival. It reads what the destination has, copies the
// missing versions in order (see plan), and updates the attributes of the wanted versions that were there already.
//
// If newer versions must be copied again, each copy but the last records the ID of the last one in its
// replication.SourceMeta. After an interruption, the next call finds that ID as replayUntil, and finishes the sequence.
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

// candidates returns the versions that may have to be copied, oldest first, and for each whether h has a copy of it. They
// are the wanted ones, and those that the rules select up to the ID until. If h is only the newest part of the key's
// history, the selected ones begin after its oldest entry.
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
