package replica

import (
	"context"
	"errors"

	"apus/impl/client/s3"
	"apus/impl/replicate/copier"
	"apus/impl/swift"
)

// Compare compares versions, which are sorted oldest first, with their copies at the destination. For each it returns a
// reason such as "it is missing", or "" if it has found no difference.
func (k Key) Compare(ctx context.Context, versions []Version) (reasons []string, err error) {
	if err := k.checkName(); err != nil || len(versions) == 0 {
		return nil, err
	}
	c := comparison{Key: k, previous: -1}
	if !k.To.KeepsIDs {
		if c.history, err = k.history(ctx, swift.Timestamp{}, nil); err != nil {
			return nil, err
		}
	}
	reasons = make([]string, len(versions))
	for i, v := range versions {
		if k.isFolder() && i < len(versions)-1 {
			continue
		}
		if reasons[i], err = c.next(ctx, v); err != nil && !errors.Is(err, copier.ErrChanged) { // the source may just have deleted it
			return nil, err
		}
	}
	return reasons, nil
}

// comparison goes through the versions of a key.
type comparison struct {
	Key
	// history is that of a store that orders versions by their arrival, and previous the place in it of the last copy so far.
	history  history
	previous int
}

const missing = "it is missing"

// next compares the next version with its copy, and returns the first difference, or "". At a store that orders versions
// by their arrival, it also checks that the copy follows that of the previous version.
func (c *comparison) next(ctx context.Context, v Version) (reason string, err error) {
	var have *s3.Object
	switch {
	case c.To.KeepsIDs:
		have, err = c.find(ctx, v)
	case v.Marker:
		return c.nextMarker(), nil
	default:
		have, err = c.copyIn(ctx, c.history, v)
	}
	if err != nil {
		return "", err
	} else if have == nil {
		return missing, nil
	}
	before := c.previous
	c.previous = c.history.placeOf(have)
	switch all, _, err := c.differences(ctx, v, have); {
	case err != nil:
		return "", err
	case len(all) > 0:
		return "it differs in its " + string(all[0]), nil
	case c.previous < before:
		return "it is out of order", nil
	case !v.Current:
		return "", nil
	}
	if _, err = c.To.Head(ctx, s3.Version{Key: c.Name}); copier.IsGone(err) {
		return "it is current here, and a delete marker hides it there", nil
	}
	return "", err
}

// nextMarker compares a delete marker at a store that orders versions by their arrival. Delete markers have no metadata
// to identify them, so any that follows the previous copy counts. None is required if no copy precedes it, or another
// delete marker does, because some stores do not keep a delete marker that would hide nothing.
func (c *comparison) nextMarker() string {
	if c.previous < 0 || c.history[c.previous].Marker {
		return ""
	}
	for i := c.previous + 1; i < len(c.history); i++ {
		if c.history[i].Marker {
			c.previous = i
			return ""
		}
	}
	return missing
}
