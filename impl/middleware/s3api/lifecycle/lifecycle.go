// Package lifecycle is the rules by which objects of a bucket, their old versions and
// uploads that nobody finished are removed.
//
// A day ends at midnight, UTC: what is made on the first of a month and is to stay for
// one day goes on the third.
package lifecycle

import (
	"encoding/xml"
	"strings"
	"time"

	"apus/impl/middleware/s3api/tags"
)

// Rules are those of a bucket.
type Rules struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ LifecycleConfiguration" json:"-"`
	List    []Rule   `xml:"Rule"`
}

// Rule is one of them. It has a Prefix of its own, which is the older form, or a Filter.
type Rule struct {
	ID         string      `xml:"ID"`
	Prefix     *string     `xml:"Prefix" json:",omitempty"`
	Filter     *Filter     `xml:"Filter" json:",omitempty"`
	Status     string      `xml:"Status"`
	Expiration *Expiration `xml:"Expiration" json:",omitempty"`
	Noncurrent *Noncurrent `xml:"NoncurrentVersionExpiration" json:",omitempty"`
	Abort      *Abort      `xml:"AbortIncompleteMultipartUpload" json:",omitempty"`
}

// Filter says which objects a rule is for. It has one condition, or several within And.
type Filter struct {
	Prefix  *string    `xml:"Prefix" json:",omitempty"`
	Tags    []tags.Tag `xml:"Tag" json:",omitempty"`
	Larger  *int64     `xml:"ObjectSizeGreaterThan" json:",omitempty"`
	Smaller *int64     `xml:"ObjectSizeLessThan" json:",omitempty"`
	And     *Filter    `xml:"And" json:",omitempty"`
}

// Expiration removes current objects, or delete markers that hide nothing.
type Expiration struct {
	Days   int    `xml:"Days,omitempty" json:",omitempty"`
	Date   string `xml:"Date,omitempty" json:",omitempty"`
	Marker bool   `xml:"ExpiredObjectDeleteMarker,omitempty" json:",omitempty"`
}

// Noncurrent removes versions so many days after they were replaced, but for the
// newest ones.
type Noncurrent struct {
	Days int `xml:"NoncurrentDays"`
	Keep int `xml:"NewerNoncurrentVersions,omitempty" json:",omitempty"`
}

// Abort removes uploads so many days after they began.
type Abort struct {
	Days int `xml:"DaysAfterInitiation"`
}

const (
	enabled  = "Enabled"
	disabled = "Disabled"
	dateForm = "2006-01-02T15:04:05.000Z"
)

// Object is what rules look at.
type Object struct {
	Key  string
	Size int64
	Made time.Time
	// Tags is asked for where a rule needs them.
	Tags func() (tags.List, error)
}

// After is the midnight at which what was made at a time is so many days old.
func After(made time.Time, days int) time.Time {
	at := made.UTC().AddDate(0, 0, days)
	midnight := time.Date(at.Year(), at.Month(), at.Day(), 0, 0, 0, 0, time.UTC)
	if midnight.Before(at) {
		midnight = midnight.AddDate(0, 0, 1)
	}
	return midnight
}

// Expires is when the current object is removed, and by which rule; zero for never.
func (r *Rules) Expires(o Object) (at time.Time, id string, err error) {
	for i := range r.List {
		rule := &r.List[i]
		if rule.Status != enabled || rule.Expiration == nil || rule.Expiration.Marker {
			continue
		}
		when := After(o.Made, rule.Expiration.Days)
		if rule.Expiration.Date != "" {
			when, _ = time.Parse(dateForm, rule.Expiration.Date) // checked by Parse
		}
		if !at.IsZero() && !when.Before(at) {
			continue
		}
		fits, err := rule.fits(o)
		if err != nil {
			return at, "", err
		}
		if fits {
			at, id = when, rule.ID
		}
	}
	return at, id, nil
}

// Replaced tells whether an old version goes. since is when it was replaced, and newer
// how many old versions are newer.
func (r *Rules) Replaced(o Object, since, now time.Time, newer int) (bool, error) {
	for i := range r.List {
		rule := &r.List[i]
		n := rule.Noncurrent
		if rule.Status != enabled || n == nil || newer < n.Keep || After(since, n.Days).After(now) {
			continue
		}
		if fits, err := rule.fits(o); fits || err != nil {
			return fits, err
		}
	}
	return false, nil
}

// MostKept is the largest number of old versions that a rule leaves whatever their age.
func (r *Rules) MostKept() (most int) {
	for i := range r.List {
		if n := r.List[i].Noncurrent; n != nil {
			most = max(most, n.Keep)
		}
	}
	return most
}

// settled is the age at which all listings are taken to know what a delete marker hides.
const settled = 24 * time.Hour

// Useless tells whether a delete marker goes that hides no version: by a rule that says so,
// or by one for which an object of its age would.
func (r *Rules) Useless(key string, made, now time.Time) bool {
	for i := range r.List {
		rule := &r.List[i]
		if rule.removesMarkers() && strings.HasPrefix(key, rule.prefix()) && now.Sub(made) >= settled &&
			(rule.Expiration.Marker || !After(made, rule.Expiration.Days).After(now)) {
			return true
		}
	}
	return false
}

func (rule *Rule) removesMarkers() bool {
	f, x := rule.conditions(), rule.Expiration
	return rule.Status == enabled && x != nil && x.Date == "" && len(f.Tags) == 0 && f.Larger == nil && f.Smaller == nil
}

// Aborted tells whether an upload that began at a time goes.
func (r *Rules) Aborted(key string, began, now time.Time) bool {
	for i := range r.List {
		rule := &r.List[i]
		if rule.Status == enabled && rule.Abort != nil && strings.HasPrefix(key, rule.prefix()) && !After(began, rule.Abort.Days).After(now) {
			return true
		}
	}
	return false
}

// Needs tells which listings a pass has to read: of current objects, of versions, of
// uploads.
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

// conditions are those of the filter, wherever they stand.
func (rule *Rule) conditions() Filter {
	switch {
	case rule.Filter == nil:
		return Filter{Prefix: rule.Prefix}
	case rule.Filter.And != nil:
		return *rule.Filter.And
	}
	return *rule.Filter
}

func (rule *Rule) prefix() string {
	if p := rule.conditions().Prefix; p != nil {
		return *p
	}
	return ""
}

func (rule *Rule) fits(o Object) (bool, error) {
	f := rule.conditions()
	if !strings.HasPrefix(o.Key, rule.prefix()) || f.Larger != nil && o.Size <= *f.Larger || f.Smaller != nil && o.Size >= *f.Smaller {
		return false, nil
	}
	if len(f.Tags) == 0 {
		return true, nil
	}
	have, err := o.Tags()
	return have.Has(f.Tags), err
}
