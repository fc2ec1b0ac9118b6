// Package lifecycle implements bucket lifecycle rules, which expire objects and noncurrent
// versions and abort incomplete multipart uploads.
//
// Expiry times are rounded up to midnight UTC: an object created on the first of a month with
// a lifetime of one day expires on the third.
//
// # Versions
//
// A delete marker without older versions is removed when it is a day old, or when it reaches a
// rule's expiration age.
//
// A pass keeps a noncurrent version that has become current again. It checks this immediately
// before the deletion, but not atomically: if a client deletes the newer version at that moment,
// the expired one can be current briefly and is then deleted. Likewise, if a client deletes the
// current version by ID just as a pass expires it, the delete marker can hide the next version, or
// remain as the only one. A pass also checks that the next newer version still exists, and
// otherwise leaves the key to the next pass. An object with a Swift POST in the last 25 hours does
// not expire yet. A change of tags does not save an object or a version once the pass has read
// them.
//
// Noncurrent days count from the creation of the next version. If that is a null version whose row
// is still in async_pending, they can count from the null version that it has replaced. If a
// version was current after that, because the Swift API has restored it or that write has failed,
// they count from the last pass that saw it current. A Swift POST erases that time only if it goes
// through a Python proxy or overlaps the first such pass. For a null version, a POST also does so
// before that pass, or while the bucket has no rules. To keep the time, a Swift POST in a versioned
// bucket with rules first reads the object from a majority.
//
// The delete marker of an expiration has a version ID from 25 hours ago, so that an upload in
// progress comes after it. An object that has become current again in that time may expire only in
// a later pass. A version that a failed upload has left in that time also comes after the marker,
// and no rule deletes it until the key is written again.
//
// # Objects of the Swift API
//
//   - A dynamic large object meets no condition on the size. A large object that container sync has
//     written is listed with the size of its manifest, and expires only if both sizes meet the
//     condition.
//   - A symlink expires only if its target is in the same bucket and the rule applies to both. A
//     dangling one stays.
//   - An expiration bypasses legacy versioning, as X-Delete-At does: it neither archives nor
//     restores a version.
//   - If X-Delete-At removes the current version from view, no rule deletes that version until the
//     key is written again.
package lifecycle

import (
	"encoding/xml"
	"strings"
	"time"

	"apus/impl/s3/tags"
)

// Rules is the lifecycle configuration of a bucket.
type Rules struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ LifecycleConfiguration" json:"-"`
	List    []Rule   `xml:"Rule"`
	// MinimumSize is the default minimum object size for transitions that the client has chosen, or "". apus has no
	// transitions, and stores the value only to return it.
	MinimumSize string `xml:"-" json:",omitempty"`
}

// Rule is one lifecycle rule. It has either a Filter or, in the legacy form, a Prefix.
type Rule struct {
	ID         string      `xml:"ID"`
	Prefix     *string     `xml:"Prefix" json:",omitempty"`
	Filter     *Filter     `xml:"Filter" json:",omitempty"`
	Status     string      `xml:"Status"`
	Expiration *Expiration `xml:"Expiration" json:",omitempty"`
	Noncurrent *Noncurrent `xml:"NoncurrentVersionExpiration" json:",omitempty"`
	Abort      *Abort      `xml:"AbortIncompleteMultipartUpload" json:",omitempty"`
}

// Filter selects the objects that a rule applies to. It has one condition, or several within
// And.
type Filter struct {
	Prefix  *string    `xml:"Prefix" json:",omitempty"`
	Tags    []tags.Tag `xml:"Tag" json:",omitempty"`
	Larger  *int64     `xml:"ObjectSizeGreaterThan" json:",omitempty"`
	Smaller *int64     `xml:"ObjectSizeLessThan" json:",omitempty"`
	And     *Filter    `xml:"And" json:",omitempty"`
}

// NewFilter returns a filter with the given conditions, of which with holds the tags. An empty prefix and a nil size
// are left out. Several conditions are wrapped in And, as S3's schema requires.
func NewFilter(prefix string, with tags.List, larger, smaller *int64) *Filter {
	f := &Filter{Tags: with, Larger: larger, Smaller: smaller}
	conditions := len(with)
	if prefix != "" {
		f.Prefix = &prefix
		conditions++
	}
	if larger != nil {
		conditions++
	}
	if smaller != nil {
		conditions++
	}
	if conditions > 1 {
		return &Filter{And: f}
	}
	return f
}

// Conditions returns the conditions of a rule as one flat Filter, whichever of three forms the rule has: a filter f
// with one condition, a filter with several within And, or the legacy form, in which f is nil and the rule has only
// legacyPrefix.
func Conditions(f *Filter, legacyPrefix *string) Filter {
	switch {
	case f == nil:
		return Filter{Prefix: legacyPrefix}
	case f.And != nil:
		return *f.And
	}
	return *f
}

// KeyPrefix returns the Prefix, or "" if there is none.
func (f Filter) KeyPrefix() string {
	if f.Prefix == nil {
		return ""
	}
	return *f.Prefix
}

// Expiration expires current objects, or delete markers without noncurrent versions.
type Expiration struct {
	Days   int    `xml:"Days,omitempty" json:",omitempty"`
	Date   string `xml:"Date,omitempty" json:",omitempty"`
	Marker bool   `xml:"ExpiredObjectDeleteMarker,omitempty" json:",omitempty"`
}

// Noncurrent expires versions Days days after they became noncurrent, except for the newest
// Keep.
type Noncurrent struct {
	Days int `xml:"NoncurrentDays,omitempty"`
	Keep int `xml:"NewerNoncurrentVersions,omitempty" json:",omitempty"`
}

// Abort aborts multipart uploads Days days after their initiation.
type Abort struct {
	Days int `xml:"DaysAfterInitiation,omitempty"`
}

const (
	enabled    = "Enabled"
	disabled   = "Disabled"
	dateLayout = "2006-01-02T15:04:05.000Z"
)

// Object holds the attributes that rules are evaluated against.
type Object struct {
	Key     string
	Size    int64 // if negative, it meets no condition
	Created time.Time
	// Tags is called only if a rule needs them.
	Tags func() (tags.List, error)
}

// After returns the first midnight UTC at which something created at the given time is at
// least days old.
func After(created time.Time, days int) time.Time {
	at := created.UTC().AddDate(0, 0, days)
	midnight := time.Date(at.Year(), at.Month(), at.Day(), 0, 0, 0, 0, time.UTC)
	if midnight.Before(at) {
		midnight = midnight.AddDate(0, 0, 1)
	}
	return midnight
}

// Expires returns the earliest time at which a rule expires a current object, and the ID of that rule. The time is zero
// if no rule does.
func (r *Rules) Expires(o Object) (at time.Time, id string, err error) {
	for i := range r.List {
		rule := &r.List[i]
		if rule.Status != enabled || rule.Expiration == nil || rule.Expiration.Marker {
			continue
		}
		when := After(o.Created, rule.Expiration.Days)
		if rule.Expiration.Date != "" {
			when, _ = time.Parse(dateLayout, rule.Expiration.Date) // checked by Parse
		}
		// Times are compared before filters, because matching a filter may have to fetch the object's tags.
		if !at.IsZero() && !when.Before(at) {
			continue
		}
		matches, err := rule.matches(o)
		if err != nil {
			return at, "", err
		}
		if matches {
			at, id = when, rule.ID
		}
	}
	return at, id, nil
}

// NoncurrentExpired reports whether a noncurrent version has expired. since is when it became
// noncurrent, and newer is the number of newer noncurrent versions.
func (r *Rules) NoncurrentExpired(o Object, since, now time.Time, newer int) (bool, error) {
	for i := range r.List {
		rule := &r.List[i]
		n := rule.Noncurrent
		if rule.Status != enabled || n == nil || newer < n.Keep || After(since, n.Days).After(now) {
			continue
		}
		if matches, err := rule.matches(o); matches || err != nil {
			return matches, err
		}
	}
	return false, nil
}

// MaxNewerVersions returns the largest number of noncurrent versions that any rule retains
// regardless of age.
func (r *Rules) MaxNewerVersions() (most int) {
	for i := range r.List {
		if n := r.List[i].Noncurrent; n != nil {
			most = max(most, n.Keep)
		}
	}
	return most
}

// minMarkerAge is the age after which all listings are assumed to show the versions behind a
// delete marker.
const minMarkerAge = 24 * time.Hour

// MarkerExpired reports whether a delete marker without noncurrent versions has expired,
// either by ExpiredObjectDeleteMarker or by a rule that would expire an object of its age.
func (r *Rules) MarkerExpired(key string, created, now time.Time) bool {
	for i := range r.List {
		rule := &r.List[i]
		// The rule must apply to the marker, and the marker must have the minimum age. A rule with Days also waits for
		// those.
		if rule.removesMarkers() && strings.HasPrefix(key, rule.prefix()) && now.Sub(created) >= minMarkerAge &&
			(rule.Expiration.Marker || !After(created, rule.Expiration.Days).After(now)) {
			return true
		}
	}
	return false
}

// removesMarkers reports whether the rule can remove a delete marker that has no noncurrent versions. It must be
// enabled, expire by Days or ExpiredObjectDeleteMarker, and have no condition on tags or size, which a marker does not
// have.
func (rule *Rule) removesMarkers() bool {
	f, x := rule.conditions(), rule.Expiration
	return rule.Status == enabled && x != nil && x.Date == "" && len(f.Tags) == 0 && f.Larger == nil && f.Smaller == nil
}

// UploadExpired reports whether a multipart upload initiated at the given time should be
// aborted.
func (r *Rules) UploadExpired(key string, initiated, now time.Time) bool {
	for i := range r.List {
		rule := &r.List[i]
		if rule.Status == enabled && rule.Abort != nil && strings.HasPrefix(key, rule.prefix()) && !After(initiated, rule.Abort.Days).After(now) {
			return true
		}
	}
	return false
}

// Needs reports which of a bucket's listings a lifecycle pass must read to apply the rules: that of current objects,
// that of versions and that of multipart uploads.
func (r *Rules) Needs() (objects, versions, uploads bool) {
	for _, rule := range r.List {
		if rule.Status != enabled {
			continue
		}
		marker := rule.Expiration != nil && rule.Expiration.Marker
		objects = objects || rule.Expiration != nil && !marker
		versions = versions || rule.removesMarkers() || rule.Noncurrent != nil
		uploads = uploads || rule.Abort != nil
	}
	return objects, versions, uploads
}

// conditions returns the rule's filter conditions, in whichever form they were given.
func (rule *Rule) conditions() Filter { return Conditions(rule.Filter, rule.Prefix) }

func (rule *Rule) prefix() string { return rule.conditions().KeyPrefix() }

// matches reports whether the object meets the rule's conditions on prefix, size and tags. It checks the tags last, and
// fetches them only if the rule has any. A negative size meets no condition on the size.
func (rule *Rule) matches(o Object) (bool, error) {
	f := rule.conditions()
	if !strings.HasPrefix(o.Key, rule.prefix()) || f.Larger != nil && o.Size <= *f.Larger || f.Smaller != nil && (o.Size < 0 || o.Size >= *f.Smaller) {
		return false, nil
	}
	if len(f.Tags) == 0 {
		return true, nil
	}
	have, err := o.Tags()
	return have.Has(f.Tags), err
}
