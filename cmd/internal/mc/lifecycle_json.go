package mc

import (
	"fmt"

	"apus/impl/s3/lifecycle"
	"apus/impl/s3/tags"
)

// This file has the JSON that "mc ilm" reads and prints, and converts it from and to the rules of S3.

type lifecycleRules struct{ Rules []lifecycleRule }

type lifecycleRule struct {
	ID, Status string
	Prefix     string           `json:",omitempty"`
	Filter     *lifecycleFilter `json:",omitempty"`

	Expiration, NoncurrentVersionExpiration, AbortIncompleteMultipartUpload *lifecycleAction `json:",omitempty"`
}

type lifecycleFilter struct {
	Prefix                                    string           `json:",omitempty"`
	Tags                                      []tags.Tag       `json:",omitempty"`
	OnlyTag                                   *tags.Tag        `json:"Tag,omitempty"` // exported instead of Tags outside of And
	ObjectSizeGreaterThan, ObjectSizeLessThan *int64           `json:",omitempty"`
	And                                       *lifecycleFilter `json:",omitempty"`
}

// lifecycleAction has the fields of all three actions.
type lifecycleAction struct {
	Days, NoncurrentDays, NewerNoncurrentVersions, DaysAfterInitiation int    `json:",omitempty"`
	Date                                                               string `json:",omitempty"`
	ExpiredObjectDeleteMarker                                          bool   `json:",omitempty"`
}

func ruleFromS3(in lifecycle.Rule) lifecycleRule {
	r := lifecycleRule{
		ID: in.ID, Status: in.Status, Filter: filterFromS3(in.Filter),
		Expiration:                     expirationFromS3(in.Expiration),
		NoncurrentVersionExpiration:    noncurrentFromS3(in.Noncurrent),
		AbortIncompleteMultipartUpload: abortFromS3(in.Abort),
	}
	if in.Prefix != nil {
		r.Prefix = *in.Prefix
	}
	if f := r.Filter; f != nil && len(f.Tags) == 1 {
		f.OnlyTag, f.Tags = &f.Tags[0], nil
	}
	return r
}

func filterFromS3(f *lifecycle.Filter) *lifecycleFilter {
	if f == nil {
		return nil
	}
	return &lifecycleFilter{
		Prefix: f.KeyPrefix(), Tags: f.Tags, ObjectSizeGreaterThan: f.Larger, ObjectSizeLessThan: f.Smaller,
		And: filterFromS3(f.And),
	}
}

func expirationFromS3(x *lifecycle.Expiration) *lifecycleAction {
	if x == nil {
		return nil
	}
	return &lifecycleAction{Days: x.Days, Date: x.Date, ExpiredObjectDeleteMarker: x.Marker}
}

func noncurrentFromS3(x *lifecycle.Noncurrent) *lifecycleAction {
	if x == nil {
		return nil
	}
	return &lifecycleAction{NoncurrentDays: x.Days, NewerNoncurrentVersions: x.Keep}
}

func abortFromS3(x *lifecycle.Abort) *lifecycleAction {
	if x == nil {
		return nil
	}
	return &lifecycleAction{DaysAfterInitiation: x.Days}
}

// toS3 refuses an action that has a field of another action, because the rule would silently lose that field.
func (r lifecycleRule) toS3() (lifecycle.Rule, error) {
	out := lifecycle.Rule{ID: r.ID, Status: r.Status, Filter: r.Filter.toS3()}
	if r.Prefix != "" {
		out.Prefix = &r.Prefix
	} else if r.Filter == nil { // S3 requires one of the two
		out.Filter = &lifecycle.Filter{}
	}
	const misplaced = "%s in the rule %q has a field of another action; remove that field"
	if a := r.Expiration; a != nil {
		out.Expiration = &lifecycle.Expiration{Days: a.Days, Date: a.Date, Marker: a.ExpiredObjectDeleteMarker}
		if *expirationFromS3(out.Expiration) != *a {
			return out, fmt.Errorf(misplaced, "Expiration", r.ID)
		}
	}
	if a := r.NoncurrentVersionExpiration; a != nil {
		out.Noncurrent = &lifecycle.Noncurrent{Days: a.NoncurrentDays, Keep: a.NewerNoncurrentVersions}
		if *noncurrentFromS3(out.Noncurrent) != *a {
			return out, fmt.Errorf(misplaced, "NoncurrentVersionExpiration", r.ID)
		}
	}
	if a := r.AbortIncompleteMultipartUpload; a != nil {
		out.Abort = &lifecycle.Abort{Days: a.DaysAfterInitiation}
		if *abortFromS3(out.Abort) != *a {
			return out, fmt.Errorf(misplaced, "AbortIncompleteMultipartUpload", r.ID)
		}
	}
	return out, nil
}

func (f *lifecycleFilter) toS3() *lifecycle.Filter {
	if f == nil {
		return nil
	}
	out := &lifecycle.Filter{Tags: f.Tags, Larger: f.ObjectSizeGreaterThan, Smaller: f.ObjectSizeLessThan, And: f.And.toS3()}
	if f.Prefix != "" {
		out.Prefix = &f.Prefix
	}
	if f.OnlyTag != nil {
		out.Tags = append(out.Tags, *f.OnlyTag)
	}
	return out
}
