// Package notification defines S3 event notifications: their names, the rules that select them, and the records that
// describe them. It does no I/O; package notify stores and delivers them.
package notification

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"apus/impl/swift"
)

// Name is the type of an event, without the prefix "s3:".
type Name string

// The events.
const (
	Put             Name = "ObjectCreated:Put"
	Post            Name = "ObjectCreated:Post"
	Copy            Name = "ObjectCreated:Copy"
	Complete        Name = "ObjectCreated:CompleteMultipartUpload"
	Delete          Name = "ObjectRemoved:Delete"
	Marker          Name = "ObjectRemoved:DeleteMarkerCreated"
	Expire          Name = "LifecycleExpiration:Delete"
	ExpireMarker    Name = "LifecycleExpiration:DeleteMarkerCreated"
	PutTagging      Name = "ObjectTagging:Put"
	DeleteTagging   Name = "ObjectTagging:Delete"
	namePrefix           = "s3:"
	wildcardPostfix      = ":*"
)

// Names returns all events.
func Names() []Name {
	return []Name{Put, Post, Copy, Complete, Delete, Marker, Expire, ExpireMarker, PutTagging, DeleteTagging}
}

// group returns the part of the name before the colon, such as "ObjectCreated".
func (n Name) group() string {
	group, _, _ := strings.Cut(string(n), ":")
	return group
}

// Creates reports whether the event describes a new object.
func (n Name) Creates() bool { return n.group() == Put.group() }

// Tags reports whether the event describes a change of tags.
func (n Name) Tags() bool { return n.group() == PutTagging.group() }

// WithMarker returns the event to report in place of n, which is Delete or Expire, if the deletion has created a delete
// marker.
func (n Name) WithMarker() Name { return Name(n.group() + ":DeleteMarkerCreated") }

// In reports whether a pattern, such as "s3:ObjectCreated:*", selects the event.
func (n Name) In(pattern string) bool {
	switch pattern = strings.TrimPrefix(pattern, namePrefix); pattern {
	case "ObjectCreated:PutTagging": // MinIO's names
		return n == PutTagging
	case "ObjectCreated:DeleteTagging":
		return n == DeleteTagging
	}
	group, isWildcard := strings.CutSuffix(pattern, wildcardPostfix)
	return pattern == string(n) || isWildcard && group == n.group()
}

// Event describes one write. Its JSON is part of the storage format of package notify.
type Event struct {
	Name    Name      `json:"name"`
	Time    time.Time `json:"time"`
	Account string    `json:"account"`
	Bucket  string    `json:"bucket"`
	Key     string    `json:"key"`
	// Version is empty in a bucket that has never had versioning.
	Version string `json:"version,omitempty"`
	// Sequencer is empty for a change of tags, as at Amazon.
	Sequencer string `json:"sequencer,omitempty"`

	// Size is nil, and the other three are empty, unless the event describes a new object.
	Size        *int64            `json:"size,omitempty"`
	ETag        string            `json:"etag,omitempty"`
	ContentType string            `json:"content_type,omitempty"`
	Metadata    map[string]string `json:"metadata,omitempty"` // by the names of S3's headers

	Origin `json:"origin,omitzero"`
}

// Origin identifies the request that has made a write. It is empty if that is unknown.
type Origin struct {
	Principal string `json:"principal,omitempty"`
	Address   string `json:"address,omitempty"`
	RequestID string `json:"request_id,omitempty"`
	UserAgent string `json:"user_agent,omitempty"`
}

// Sequencer returns the sequencer for a write with the timestamp at. Consumers of S3 events compare sequencers to put
// the events of one key in order. Sequencers have a fixed width, so they compare as strings.
func Sequencer(at swift.Timestamp) string { return sequencer(at, 0, 0) }

// RemovalSequencer returns the sequencer for the deletion of a specific version. Such a deletion need not give the key
// a new timestamp, so Sequencer cannot order it. key is the timestamp of the key's last write, version is the ID of the
// deleted version or zero for the null version, and commit is when the deletion took effect.
//
// The result sorts after the key's last write and before its next one. Deletions between those two writes sort by
// commit.
func RemovalSequencer(key, version, commit swift.Timestamp) string {
	// The deletion must sort after the write that has created the version, even if the key's timestamp is lost.
	if created := version.Link(); created.After(key) { // the key's tombstone has been reclaimed
		key = created
	}
	return sequencer(key, commit.Ticks()+1, uint16(version.Ticks()))
}

// sequencer returns four hexadecimal numbers of fixed width: the ticks and the offset of at, then removal and version.
// The last two are zero except in a RemovalSequencer.
func sequencer(at swift.Timestamp, removal int64, version uint16) string {
	return fmt.Sprintf("%014X%016X%014X%04X", at.Ticks(), at.Offset(), removal, version)
}

// Rule sends some events of a bucket to a target. Its JSON is part of the storage format of package notify.
type Rule struct {
	ID string `json:"id,omitempty"`
	// Kind is "Queue", "Topic" or "CloudFunction", as the configuration has called the destination.
	Kind string `json:"kind,omitempty"`
	// ARN is the destination as the client has named it, and Target the name under which that is registered.
	ARN    string `json:"arn,omitempty"`
	Target string `json:"target,omitempty"`
	// Region is the region in the records.
	Region string   `json:"region,omitempty"`
	Events []string `json:"events"`
	Prefix string   `json:"prefix,omitempty"`
	Suffix string   `json:"suffix,omitempty"`
}

// Selects reports whether the rule applies to an event of a key.
func (r *Rule) Selects(n Name, key string) bool {
	prefix, suffix := r.filter()
	return strings.HasPrefix(key, prefix) && strings.HasSuffix(key, suffix) && slices.ContainsFunc(r.Events, r.name(n).In)
}

// name returns the name under which the rule sees an event. That is n, except for lifecycle expirations, which MinIO
// reports as ObjectRemoved. A rule without one of Amazon's ARNs sees them as ObjectRemoved too, unless its Events
// select the LifecycleExpiration event itself.
func (r *Rule) name(n Name) Name {
	kind, isExpiry := strings.CutPrefix(string(n), Expire.group())
	if !isExpiry || r.isAmazon() || slices.ContainsFunc(r.Events, n.In) {
		return n
	}
	return Name(Delete.group() + kind)
}

// isAmazon reports whether the rule's destination has one of Amazon's ARNs. It is not simply the opposite of IsMinIO:
// the rule of a ListenBucketNotification request has no ARN, so both are false for it.
func (r *Rule) isAmazon() bool { return strings.HasPrefix(r.ARN, "arn:aws:") }

// filter returns the prefix and the suffix that a key must have. In a rule with one of Amazon's ARNs, they are
// form-encoded like the key in a record ("a+b" for "a b"), so filter decodes them.
func (r *Rule) filter() (prefix, suffix string) {
	decode := func(text string) string {
		if plain, err := url.QueryUnescape(text); err == nil && r.isAmazon() {
			return plain
		}
		return text
	}
	return decode(r.Prefix), decode(r.Suffix)
}

// Overlaps reports whether there is a key and a type of event that both rules name. It compares the names as written:
// a rule for ObjectRemoved does not overlap one for LifecycleExpiration, although both may see an expiration.
func (r *Rule) Overlaps(o *Rule) bool {
	prefix, suffix := r.filter()
	otherPrefix, otherSuffix := o.filter()
	prefixes := strings.HasPrefix(prefix, otherPrefix) || strings.HasPrefix(otherPrefix, prefix)
	suffixes := strings.HasSuffix(suffix, otherSuffix) || strings.HasSuffix(otherSuffix, suffix)
	return prefixes && suffixes && slices.ContainsFunc(Names(), func(n Name) bool {
		return slices.ContainsFunc(r.Events, n.In) && slices.ContainsFunc(o.Events, n.In)
	})
}

// IsMinIO reports whether the rule's records have MinIO's shape, and not Amazon's.
func (r *Rule) IsMinIO() bool { return strings.HasPrefix(r.ARN, "arn:minio:") }

// TargetNames returns the names under which the target that an ARN refers to may be registered, best first. It returns
// nil if the ARN has none of these forms:
//
//	arn:aws:sqs:REGION:ACCOUNT:NAME              NAME
//	arn:aws:sns:REGION:ACCOUNT:NAME              NAME
//	arn:aws:lambda:REGION:ACCOUNT:function:NAME  NAME
//	arn:minio:sqs:REGION:ID:TYPE                 ID-TYPE, then ID
//
// ID-TYPE comes first because MinIO's IDs are unique only within a type.
func TargetNames(arn string) []string {
	f := strings.Split(arn, ":")
	switch {
	case len(f) < 6 || f[0] != "arn" || f[len(f)-1] == "":
	case len(f) == 6 && f[1] == "minio" && f[2] == "sqs" && f[4] != "":
		return []string{f[4] + "-" + f[5], f[4]}
	case len(f) == 6 && f[1] == "aws" && (f[2] == "sqs" || f[2] == "sns"):
		return f[5:]
	case len(f) == 7 && f[1] == "aws" && f[2] == "lambda" && f[5] == "function":
		return f[6:]
	}
	return nil
}
