package iamapi

import (
	"encoding/json"
	"slices"
	"strings"
)

// BucketsPolicyName is the name of the inline policy that holds the grants of a user, a group or a role.
const BucketsPolicyName = "buckets"

// Grant is the right to the objects in a bucket, or to those with a prefix. Its holder cannot change who has access, delete versions,
// or change the settings of the bucket.
type Grant struct {
	Bucket   string // BUCKET[/PREFIX]
	ReadOnly bool
}

// BucketsPolicy is like GrantsPolicy, for grants that are all read-only or all not.
func BucketsPolicy(buckets []string, readOnly bool) Document {
	var grants []Grant
	for _, entry := range buckets {
		grants = append(grants, Grant{entry, readOnly})
	}
	return GrantsPolicy(grants)
}

type statement struct {
	Effect    string
	Action    []string
	Resource  string
	Condition any `json:",omitempty"`
}

// GrantsPolicy returns an IAM policy that gives the grants. Each grant becomes three statements: for the objects, for
// listings, and for reading a few of the bucket's settings. A grant to write to a whole bucket also allows creating it.
func GrantsPolicy(grants []Grant) Document {
	// The names are escaped, so that a policy does not take their characters for wildcards or variables.
	literal := strings.NewReplacer("*", "${*}", "?", "${?}", "$", "${$}")
	var list []statement
	for _, g := range grants {
		onObjects := []string{"s3:GetObject*"}
		if !g.ReadOnly {
			onObjects = append(onObjects, "s3:PutObject", "s3:PutObjectTagging", "s3:DeleteObject", "s3:DeleteObjectTagging", "s3:AbortMultipartUpload", "s3:ListMultipartUploadParts")
		}
		bucket, prefix, _ := strings.Cut(literal.Replace(g.Bucket), "/")
		arn := "arn:aws:s3:::" + bucket
		listing, settings := statement{"Allow", []string{"s3:ListBucket*"}, arn, nil}, []string{"s3:GetBucketLocation", "s3:GetBucketVersioning", "s3:GetBucketObjectLockConfiguration"}
		if prefix != "" {
			listing.Condition = map[string]any{"StringLike": map[string]string{"s3:prefix": prefix + "*"}}
		} else if !g.ReadOnly {
			settings = append(settings, "s3:CreateBucket")
		}
		list = append(list, statement{"Allow", onObjects, arn + "/" + prefix + "*", nil}, listing, statement{"Allow", settings, arn, nil})
	}
	text, _ := json.Marshal(map[string]any{"Version": "2012-10-17", "Statement": list}) // strings cannot fail
	return Document(text)
}

// Grants is the inverse of GrantsPolicy. ok is false unless d is exactly a text that GrantsPolicy returns, so it is
// false for a policy that someone has edited.
func (d Document) Grants() (grants []Grant, ok bool) {
	var doc struct{ Statement []statement }
	_ = json.Unmarshal([]byte(d), &doc) // the comparison below detects any other form
	for _, s := range doc.Statement {
		// Of the three statements of a grant, only the one for the objects has a resource that ends in *.
		if pattern := strings.TrimPrefix(s.Resource, "arn:aws:s3:::"); strings.HasSuffix(pattern, "*") {
			entry := strings.NewReplacer("${*}", "*", "${?}", "?", "${$}", "$").Replace(strings.TrimSuffix(pattern, "*"))
			if bucket, prefix, _ := strings.Cut(entry, "/"); prefix == "" {
				entry = bucket
			}
			grants = append(grants, Grant{entry, !slices.Contains(s.Action, "s3:PutObject")})
		}
	}
	if GrantsPolicy(grants) != d {
		return []Grant{}, false
	}
	return grants, true
}
