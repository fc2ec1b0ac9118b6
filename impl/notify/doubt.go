package notify

import (
	"context"

	"apus/impl/journal"
	"apus/impl/queue/rows"
	"apus/impl/s3/notification"
	"apus/impl/swift"
)

// doubt is what an open row holds beside the intended event. If the writer never closes the row, a courier uses these
// fields to find out from the key whether the write has taken effect. Each such check is called a look.
type doubt struct {
	// Token is the swift.EventToken of a PUT, or of a DELETE that Restores.
	Token  string `json:"token,omitempty"`
	Policy int    `json:"policy,omitempty"`
	// NeedsMarker and Restores describe a DELETE without a version: it creates a delete marker, or it may bring back the previous object.
	NeedsMarker bool `json:"needs_marker,omitempty"`
	Restores    bool `json:"restores,omitempty"`
	// Plain describes a DELETE whose tombstone has the time of the request. If the key has a backdated tombstone, such as
	// the object-expirer writes, then another request has deleted it.
	Plain bool `json:"plain,omitempty"`

	// Looks counts the looks so far, and Complete those since the last that has missed a primary.
	Looks    int `json:"looks,omitempty"`
	Complete int `json:"complete,omitempty"`
	// Reported is the sequencer of the last event that a look has given.
	Reported string `json:"reported,omitempty"`
}

// look checks whether a write whose row was never closed has taken effect, by reading its key. It returns the rows that
// replace the open row:
//   - a closed row with the event, if the key shows the write and no earlier look has reported that event;
//   - an open row for the next look, unless the outcome is final, or journal.CompleteLooks looks in a row have reached
//     all primaries.
//
// The caller must store the rows even if err is not nil.
func (s *Service) look(ctx context.Context, open entry) (next []rows.Row, err error) {
	d, now := *open.Doubt, s.host.Clock.Now()
	k := finder{s, s.journal.NewKeyReader(swift.Path{Account: open.Account, Container: open.Bucket, Object: open.Key}, d.Policy)}
	found, final, err := k.find(ctx, open.Event, &d)
	if found != nil && found.Sequencer != d.Reported && open.Rule.Selects(found.Name, found.Key) {
		d.Reported, next = found.Sequencer, append(next, s.newRow("", now, entry{Event: *found, Rule: open.Rule}))
	}
	d.Looks, d.Complete = d.Looks+1, d.Complete+1
	if err != nil || k.Incomplete {
		d.Complete = 0
	}
	if !final && d.Complete < journal.CompleteLooks {
		open.Doubt = &d
		next = append(next, s.newRow(journal.LaterPrefix, now.Add(journal.LookInterval(d.Looks)), open))
	}
	return next, err
}

// finder looks for the effect of a write on its key.
type finder struct {
	*Service
	*journal.KeyReader
}

// find returns the event of an intended write if the key shows its effect, and otherwise nil. final reports that the
// write can have no further effect.
func (k finder) find(ctx context.Context, e notification.Event, d *doubt) (found *notification.Event, final bool, err error) {
	current, err := k.Head(ctx, "") // first, so that any later write has a higher sequencer
	if err != nil {
		return nil, false, err
	}
	e.Sequencer = notification.Sequencer(current.At)
	if e.Name.Creates() {
		found, err = k.findObject(ctx, &e, d, current)
		return found, found != nil, err
	}
	e.Origin = notification.Origin{} // a tombstone does not show which request has written it
	switch {
	case e.Version != "":
		found, err = k.findRemoval(ctx, &e, current)
		return found, found != nil, err
	case current.Exists && d.Restores && current.Header.Get(swift.EventToken) == d.Token:
		e.Name = notification.Copy
		describe(&e, current.Header, current.Size)
		return &e, false, nil
	case current.Exists || current.At.IsZero():
		return nil, false, nil
	}
	found, err = k.findDeletion(ctx, &e, d, current)
	return found, false, err
}

// findObject is find for a PUT. The write has taken effect if the current object, or the version that it links to, has
// the token that [Write.MarkObject] put on the request. findObject then completes e from that object and returns it.
func (k finder) findObject(ctx context.Context, e *notification.Event, d *doubt, current journal.Object) (*notification.Event, error) {
	o, version := current, current.Header.Get(journal.VersionIDHeader)
	if !current.Exists {
		return nil, nil
	}
	if current.Header["X-Symlink-Target"] != nil && version != "" && version != journal.NullVersion {
		var err error
		if o, err = k.Head(ctx, version); err != nil {
			return nil, err
		}
	}
	if !o.Exists || current.Header.Get(swift.EventToken) != d.Token && o.Header.Get(swift.EventToken) != d.Token {
		return nil, nil
	}
	e.Version = version
	describe(e, o.Header, o.Size)
	return e, nil
}

// findRemoval is find for the deletion of a version. It returns e if the version is gone and has a tombstone. For the
// null version it is enough to be gone: it is not stored under a name of its own, and so leaves no tombstone.
func (k finder) findRemoval(ctx context.Context, e *notification.Event, current journal.Object) (*notification.Event, error) {
	v, err := k.Head(ctx, e.Version)
	if err != nil {
		return nil, err
	}
	stillThere := v.Exists || journal.IsMarker(v.Header)
	lacksTombstone := v.At.IsZero() && e.Version != journal.NullVersion
	if stillThere || lacksTombstone {
		return nil, nil
	}
	e.Sequencer = k.removalSequencer(current.At, e.Version, v.Header)
	return e, nil
}

// findDeletion is find for a DELETE without a version ID, once the key is known to have a tombstone. It returns e, unless
// the tombstone must be from another request. In a versioned bucket, it looks for a delete marker whose ID is the
// tombstone's timestamp. If there is one, e becomes the event for the creation of that marker.
func (k finder) findDeletion(ctx context.Context, e *notification.Event, d *doubt, tombstone journal.Object) (*notification.Event, error) {
	if tombstone.Header[journal.VersionIDHeader] == nil { // the bucket has no versions
		if d.Plain && isBackdated(tombstone.At) {
			return nil, nil
		}
		return e, nil
	}
	switch v, err := k.Head(ctx, tombstone.At.VersionID().Internal()); {
	case err != nil:
		return nil, err
	case journal.IsMarker(v.Header):
		e.Name, e.Version = e.Name.WithMarker(), v.Header.Get(journal.VersionIDHeader)
	case d.NeedsMarker:
		return nil, nil
	}
	return e, nil
}
