package journal

import (
	"context"
	"time"

	"apus/impl/queue/rows"
	"apus/impl/s3/notification"
	"apus/impl/swift"
)

const (
	// doubtAge is the age at which an open row is first looked at. Any age is safe, but a slower write gives its event twice.
	doubtAge = 10 * time.Second
	// maxLookInterval is the longest time between two looks, which doubles from doubtAge.
	maxLookInterval = 2 * time.Minute
	// completeLooks is how many looks in a row must reach all primaries before a doubt ends. They take six minutes, in
	// which a request that was on its way has ended, and a replica that was down has been replicated.
	completeLooks = 6
)

// doubt is what an open row holds beside the intended event.
type doubt struct {
	// Token is the tokenSysmeta of a PUT, or of a DELETE that Restores.
	Token  string `json:"token,omitempty"`
	Policy int    `json:"policy,omitempty"`
	// NeedsMarker and Restores describe a DELETE without a version: it creates a delete marker, or it may bring back the previous object.
	NeedsMarker bool `json:"needs_marker,omitempty"`
	Restores    bool `json:"restores,omitempty"`
	// Plain describes a DELETE whose tombstone has the time of the request. One that is backdated, like the object-expirer's, is another's.
	Plain bool `json:"plain,omitempty"`

	// Looks counts the looks so far, and Complete those since the last that has missed a primary.
	Looks    int `json:"looks,omitempty"`
	Complete int `json:"complete,omitempty"`
	// Reported is the sequencer of the last event that a look has given.
	Reported string `json:"reported,omitempty"`
}

// look reads the key of an open row, and returns the rows that take its place: the event that it has found, the next look, or both.
func (s *Service) look(ctx context.Context, open entry) (next []rows.Row, err error) {
	d, now := *open.Doubt, s.host.Clock.Now()
	k := &keyReader{Service: s, key: swift.Path{Account: open.Account, Container: open.Bucket, Object: open.Key}, policy: d.Policy}
	found, final, err := k.find(ctx, open.Event, &d)
	if found != nil && found.Sequencer != d.Reported && open.Rule.Selects(found.Name, found.Key) {
		d.Reported, next = found.Sequencer, append(next, s.newRow("", now, entry{Event: *found, Rule: open.Rule}))
	}
	if d.Looks, d.Complete = d.Looks+1, d.Complete+1; err != nil || k.incomplete {
		d.Complete = 0
	}
	if !final && d.Complete < completeLooks {
		open.Doubt = &d
		next = append(next, s.newRow(laterPrefix, now.Add(min(doubtAge<<min(d.Looks, 8), maxLookInterval)), open))
	}
	return next, err
}

// find returns the event of an intended write if the key shows its effect, and otherwise nil. final reports that the
// write can have no further effect.
func (k *keyReader) find(ctx context.Context, e notification.Event, d *doubt) (found *notification.Event, final bool, err error) {
	current, err := k.head(ctx, "") // first, so that any later write has a higher sequencer
	if err != nil {
		return nil, false, err
	}
	e.Sequencer = notification.Sequencer(current.at)
	if e.Name.Creates() {
		found, err = k.findObject(ctx, &e, d, current)
		return found, found != nil, err
	}
	e.Origin = notification.Origin{} // a tombstone does not show which request has written it
	switch {
	case e.Version != "":
		found, err = k.findRemoval(ctx, &e, current)
		return found, found != nil, err
	case current.exists && d.Restores && current.header.Get(tokenSysmeta) == d.Token:
		e.Name = notification.Copy
		describe(&e, current.header, current.size)
		return &e, false, nil
	case current.exists || current.at.IsZero():
		return nil, false, nil
	}
	found, err = k.findDeletion(ctx, &e, d, current)
	return found, false, err
}

// findObject is find for a PUT.
func (k *keyReader) findObject(ctx context.Context, e *notification.Event, d *doubt, current object) (*notification.Event, error) {
	o, version := current, current.header.Get(versionHeader)
	if !current.exists {
		return nil, nil
	} else if current.header["X-Symlink-Target"] != nil && version != "" && version != nullVersion {
		var err error
		if o, err = k.head(ctx, version); err != nil {
			return nil, err
		}
	}
	if !o.exists || current.header.Get(tokenSysmeta) != d.Token && o.header.Get(tokenSysmeta) != d.Token {
		return nil, nil
	}
	e.Version = version
	describe(e, o.header, o.size)
	return e, nil
}

// findRemoval is find for the deletion of a version. The null version has no name of its own, and so no tombstone.
func (k *keyReader) findRemoval(ctx context.Context, e *notification.Event, current object) (*notification.Event, error) {
	v, err := k.head(ctx, e.Version)
	if err != nil || v.exists || isMarker(v.header) || v.at.IsZero() && e.Version != nullVersion {
		return nil, err
	}
	e.Sequencer = k.removalSequencer(current.at, e.Version, v.header)
	return e, nil
}

// findDeletion is find for the deletion of a key that has a tombstone. A delete marker has the ID of that tombstone.
func (k *keyReader) findDeletion(ctx context.Context, e *notification.Event, d *doubt, tombstone object) (*notification.Event, error) {
	if tombstone.header[versionHeader] == nil { // the bucket has no versions
		if d.Plain && isBackdated(tombstone.at) {
			return nil, nil
		}
		return e, nil
	}
	switch v, err := k.head(ctx, tombstone.at.VersionID().Internal()); {
	case err != nil:
		return nil, err
	case isMarker(v.header):
		e.Name, e.Version = e.Name.WithMarker(), v.header.Get(versionHeader)
	case d.NeedsMarker:
		return nil, nil
	}
	return e, nil
}
