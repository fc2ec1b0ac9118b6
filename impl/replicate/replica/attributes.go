package replica

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"apus/impl/client/s3"
	"apus/impl/replicate/copier"
	"apus/impl/s3/replication"
)

// This file compares and updates the attributes of a copy. Another apus gets tags and legal holds with their histories, which it merges
// with its own (package replication). A retention needs no history, because the stricter one wins.

// sides is a version at the source and its copy.
type sides struct {
	want, have         *s3.Object
	wantTags, haveTags url.Values
	// retention is that of the source, unless it is about to end.
	retention s3.Retention
}

// readSides reads what is needed to compare a version with its copy have: the source's metadata, and the tags of both.
func (k Key) readSides(ctx context.Context, v Version, have *s3.Object) (s sides, err error) {
	if s.want, err = k.head(ctx, v); err != nil {
		return s, err
	}
	s.have, s.retention = have, s.want.Lock.At(k.To.Clock.Now().Add(copier.LockMargin))
	if s.want.HasTags {
		s.wantTags, err = k.From.Tags(ctx, s.want.Version)
	}
	if err == nil && (have.HasTags || !k.To.KeepsIDs) { // another store may omit the count
		s.haveTags, err = k.To.Tags(ctx, have.Version)
	}
	return s, err
}

// differences returns the ways in which a copy differs from its source. s is empty for a delete marker.
func (k Key) differences(ctx context.Context, v Version, have *s3.Object) (all []Attribute, s sides, err error) {
	if v.Marker != have.Marker {
		return []Attribute{content}, s, nil
	}
	if v.Marker {
		return nil, s, nil
	}
	if s, err = k.readSides(ctx, v, have); err != nil {
		return nil, s, err
	}
	add := func(differs bool, what Attribute) {
		if differs {
			all = append(all, what)
		}
	}
	sameETag := have.ETag == s.want.ETag || !k.To.KeepsIDs && !copier.AreChecksums(have, s.want)
	add(have.Size != s.want.Size || !sameETag, content)
	add(!s3.SameMetadata(withoutSource(have), withoutSource(s.want)), metadata)
	add(!maps.EqualFunc(s.haveTags, s.wantTags, slices.Equal), Tags)
	add(!covers(have.Lock.Retention, s.retention), Retention)
	add(have.Lock.Hold != s.want.Lock.Hold, Hold)
	return all, s, nil
}

// catchUp updates the tags, the retention and the legal hold of an existing copy. An earlier attempt may have made the
// copy before they were changed at the source.
func (k Key) catchUp(ctx context.Context, v Version, have *s3.Object) error {
	return k.update(ctx, v, have, false, Tags, Retention, Hold)
}

// update sends the named attributes of a version to its copy have, where that is needed. hasChanged reports that a client
// has changed them at the source. If have differs in its content, it is not a copy of v, and update returns an error.
func (k Key) update(ctx context.Context, v Version, have *s3.Object, hasChanged bool, attributes ...Attribute) error {
	all, s, err := k.differences(ctx, v, have)
	if slices.Contains(all, content) {
		return fmt.Errorf("the destination has another version of %q with the ID %s; delete that one", k.Name, have.ID)
	}
	if err != nil || v.Marker {
		return err
	}
	for _, a := range attributes {
		c := change{differs: slices.Contains(all, a), hasChanged: hasChanged, ofReplica: v.Replica}
		switch a {
		case Tags:
			err = k.updateTags(ctx, s, c)
		case Hold:
			err = k.updateHold(ctx, s, c)
		case Retention:
			err = k.updateRetention(ctx, s, c)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// change is what decides whether the tags or the legal hold of a version are sent.
type change struct {
	differs, hasChanged, ofReplica bool
	// want and have are the histories at the source and at the destination, and merged is that of both. have is empty if the
	// destination keeps no histories.
	want, have, merged string
}

// plan decides whether to send the source's tags or legal hold to the destination, and which history to send along. A
// history records the changes of the value, so that another apus can merge changes made on both sides. A value that is
// sent without a history simply replaces the destination's.
func (c change) plan() (history string, sends bool) {
	isRecorded := c.want != replication.Unchanged
	switch {
	// The destination can merge. Send if it lacks one of the source's changes, or has the same history but another value.
	case c.have != "" && isRecorded:
		return c.want, c.merged != c.have || c.differs && c.want == c.have
	case c.hasChanged: // the destination or the proxy that has changed it keeps no histories
		return "", c.differs
	case c.ofReplica: // the destination may have its original
		return "", false
	case c.have == "":
		return "", c.differs
	}
	return replication.Unchanged, c.differs && c.have == replication.Unchanged
}

// updateTags sends the source's tags to the copy, if change.plan decides so.
func (k Key) updateTags(ctx context.Context, s sides, c change) error {
	want, _ := replication.ParseTagsHistory(s.want.TagsHistory)
	have, _ := replication.ParseTagsHistory(s.have.TagsHistory)
	c.want, c.have, c.merged = want.String(), s.have.TagsHistory, have.Merge(want).String()
	history, sends := c.plan()
	if !sends {
		return nil
	}
	return k.To.SetTagsWith(ctx, s.have.Version, s.wantTags, headerOf(replication.TagsHistoryHeader, history))
}

// updateHold sends the source's legal hold to the copy, if change.plan decides so.
func (k Key) updateHold(ctx context.Context, s sides, c change) error {
	want, _ := replication.ParseHoldHistory(s.want.HoldHistory)
	have, _ := replication.ParseHoldHistory(s.have.HoldHistory)
	c.want, c.have, c.merged = want.String(), s.have.HoldHistory, have.Merge(want).String()
	history, sends := c.plan()
	if !sends {
		return nil
	}
	err := k.To.SetHoldWith(ctx, s.have.Version, s.want.Lock.Hold, headerOf(replication.HoldHistoryHeader, history))
	if !c.differs && s3.HasCode(err, "InvalidRequest") { // a bucket without Object Lock has no hold to release
		return nil
	}
	return err
}

// updateRetention gives the copy the source's retention, if its own protects it less (see covers). That only extends the
// retention, with one exception: compliance mode replaces governance mode even if it ends earlier, which is logged.
func (k Key) updateRetention(ctx context.Context, s sides, c change) error {
	have, want := s.have.Lock.Retention, s.retention
	if !c.differs {
		return nil
	}
	if have.Mode != governance || want.Mode == governance {
		return k.To.ExtendRetention(ctx, s.have.Version, want)
	}
	if want.Until < have.Until {
		k.Log.Warn("replication replaces a retention in governance mode by a shorter one in compliance mode",
			"destination", k.To.String(), "key", k.Name, "version", s.have.ID,
			"governance_until", time.Unix(have.Until, 0).UTC(), "compliance_until", time.Unix(want.Until, 0).UTC())
	}
	return k.To.SetRetention(ctx, s.have.Version, want) // a store takes this only as a bypass
}

func headerOf(name, value string) http.Header {
	if value == "" {
		return nil
	}
	return http.Header{name: {value}}
}

// historiesOf returns the header that gives a new replica the histories of its source.
func historiesOf(o *s3.Object) http.Header {
	h := http.Header{replication.TagsHistoryHeader: {o.TagsHistory}, replication.HoldHistoryHeader: {o.HoldHistory}}
	maps.DeleteFunc(h, func(_ string, values []string) bool { return values[0] == replication.Unchanged })
	return h
}

const governance = "GOVERNANCE"

// covers reports whether a copy's retention protects it at least as well as its source's. If not, the copy gets that of its source.
// A mixture of both could be a retention in compliance mode that no one has asked for, and that no one can end.
func covers(have, want s3.Retention) bool {
	isWeaker := have.Mode == governance && want.Mode != governance
	return want.Mode == "" || have.Until >= want.Until && !isWeaker
}

// withoutSource returns a copy of o without replication.SourceMeta. Replication adds that item itself, so it must not
// count as a difference in the metadata.
func withoutSource(o *s3.Object) *s3.Object {
	own := *o
	own.Metadata = o.Metadata.Clone()
	own.Metadata.Del(replication.SourceMeta)
	return &own
}
