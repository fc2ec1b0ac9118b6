package iam

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"

	"apus/impl/iam/directory"
	"apus/impl/s3/iamapi"
)

// This file has the actions on the versions of a managed policy. Its record has the default version where earlier releases read it.

const maxVersions = 5

// defaultVersion returns the version of a managed policy that is in force. It is stored in the record's own fields, and
// not in Versions.
func defaultVersion(r *directory.Record) directory.Version {
	return directory.Version{Number: r.Generation + 1, Document: r.Document, Created: cmp.Or(r.Updated, r.Created)}
}

func versionsOf(r *directory.Record) []directory.Version {
	return append(slices.Clone(r.Versions), defaultVersion(r))
}

func versionID(v directory.Version) string { return "v" + strconv.Itoa(v.Number) }

func describeVersion(r *directory.Record, v directory.Version) iamapi.PolicyVersion {
	return iamapi.PolicyVersion{VersionID: versionID(v), IsDefaultVersion: v.Number == defaultVersion(r).Number, CreateDate: timeOrNil(v.Created)}
}

func removeVersion(list []directory.Version, v directory.Version) []directory.Version {
	return slices.DeleteFunc(list, func(other directory.Version) bool { return other.Number == v.Number })
}

// setDefault makes v the default version of the policy r, and moves the previous default to r.Versions.
func setDefault(r *directory.Record, v directory.Version) {
	r.Versions = removeVersion(versionsOf(r), v)
	slices.SortFunc(r.Versions, func(a, b directory.Version) int { return cmp.Compare(a.Number, b.Number) })
	r.Generation, r.Document, r.Updated = v.Number-1, v.Document, v.Created
}

// findVersion returns the version in the parameter VersionId.
func (c *call) findVersion(r *directory.Record) (directory.Version, error) {
	if !r.Exists() {
		return directory.Version{}, c.missing(r)
	}
	for _, v := range versionsOf(r) {
		if versionID(v) == c.params.Get("VersionId") {
			return v, nil
		}
	}
	return directory.Version{}, iamapi.Errorf("NoSuchEntity", "The policy %s has no version %.64q.", r.Name.Name, c.params.Get("VersionId"))
}

// createPolicyVersion adds a version. Unlike at Amazon, a sixth one displaces the oldest if it becomes the default.
func (c *call) createPolicyVersion() (*result, error) {
	text, err := c.policyDocument()
	if err != nil {
		return nil, err
	}
	out := &result{}
	_, err = c.update(func(r *directory.Record) error {
		r.LastVersion = max(r.LastVersion, defaultVersion(r).Number) + 1
		v := directory.Version{Number: r.LastVersion, Document: text, Created: c.now()}
		if c.params.Get("SetAsDefault") == "true" {
			setDefault(r, v)
			r.Versions = r.Versions[max(0, len(r.Versions)+1-maxVersions):]
		} else if r.Versions = append(r.Versions, v); len(r.Versions) >= maxVersions {
			return iamapi.Errorf("LimitExceeded", "The policy %s has %d versions; delete one first.", r.Name.Name, maxVersions)
		}
		out.PolicyVersion = new(describeVersion(r, v))
		return nil
	})
	return out, err
}

// getPolicyVersion serves GetPolicyVersion. Without VersionId, it returns the default version.
func (c *call) getPolicyVersion() (*result, error) {
	c.params.Set("VersionId", cmp.Or(c.params.Get("VersionId"), versionID(defaultVersion(c.target))))
	v, err := c.findVersion(c.target)
	out := describeVersion(c.target, v)
	out.Document = iamapi.Document(v.Document)
	return &result{PolicyVersion: &out}, err
}

func (c *call) setDefaultVersion() (*result, error) {
	return c.update(func(r *directory.Record) error {
		v, err := c.findVersion(r)
		setDefault(r, v)
		return err
	})
}

func (c *call) deletePolicyVersion() (*result, error) {
	return c.update(func(r *directory.Record) error {
		v, err := c.findVersion(r)
		if r.Versions = removeVersion(r.Versions, v); err == nil && v.Number == defaultVersion(r).Number {
			return iamapi.Errorf("DeleteConflict", "%s is the default version of the policy %s; make another the default, or delete the policy.", versionID(v), r.Name.Name)
		}
		return err
	})
}

func (c *call) listPolicyVersions() (*result, error) {
	// Pages are sorted by marker, so a higher version number must give a lower marker.
	newestFirst := func(v directory.Version) string { return fmt.Sprint(math.MaxInt32 - v.Number) }
	versions, out, err := pageOf(c, versionsOf(c.target), newestFirst)
	out.Versions = &iamapi.List[iamapi.PolicyVersion]{}
	for _, v := range versions {
		out.Versions.Members = append(out.Versions.Members, describeVersion(c.target, v))
	}
	return out, err
}
