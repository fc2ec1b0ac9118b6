// Package anonymous writes the bucket policies that give everyone access, as "mc anonymous set" does.
// Package accesspolicy parses and evaluates policies.
package anonymous

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// Policy is a bucket policy.
type Policy struct {
	Statement []map[string]any
	Version   string
}

// Grant adds statements that let everyone read or write the keys with a prefix. It first removes the statements of an
// earlier Grant for that prefix, so a call with neither read nor write revokes the access. It recognizes them by their
// Sid, such as "mc612fxObjects" for "a/". Statements for the empty prefix get no Sid, so they are never removed.
func (p *Policy) Grant(bucket, prefix string, read, write bool) {
	type object = map[string]any
	id := "mc" + hex.EncodeToString([]byte(prefix)) + "x"
	p.Version = "2012-10-17"
	p.Statement = slices.DeleteFunc(p.Statement, func(s object) bool { return strings.HasPrefix(fmt.Sprint(s["Sid"]), id) })
	// allow appends a statement to the policy, and returns it so that a condition can be added.
	allow := func(resource string, actions ...string) object {
		s := object{"Effect": "Allow", "Principal": object{"AWS": []string{"*"}}, "Action": actions, "Resource": []string{"arn:aws:s3:::" + resource}}
		if prefix != "" {
			s["Sid"] = id + map[bool]string{true: "Bucket", false: "Objects"}[resource == bucket]
		}
		p.Statement = append(p.Statement, s)
		return s
	}
	var onBucket, onObjects []string
	if read {
		onBucket, onObjects = append(onBucket, "s3:ListBucket"), append(onObjects, "s3:GetObject")
	}
	if write {
		onObjects = append(onObjects, "s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload", "s3:ListMultipartUploadParts")
	}
	switch {
	case !read && !write:
		return
	case prefix == "" && write:
		onBucket = append(onBucket, "s3:ListBucketMultipartUploads")
		fallthrough
	case prefix == "":
		allow(bucket, append([]string{"s3:GetBucketLocation"}, onBucket...)...)
	case read:
		allow(bucket, onBucket...)["Condition"] = object{"StringLike": object{"s3:prefix": []string{prefix + "*"}}}
	}
	allow(bucket+"/"+prefix+"*", onObjects...)
}

// Overlap looks for an Allow statement on keys of the bucket that can begin with prefix, and returns that statement's
// own prefix. For example, after the grant for "a/b/" is revoked, it finds a grant for "a/" that keeps those keys open.
func (p *Policy) Overlap(bucket, prefix string) (other string, found bool) {
	for _, s := range p.Statement {
		resources, _ := s["Resource"].([]any)
		for _, r := range append(resources, s["Resource"]) {
			other, ok := strings.CutPrefix(fmt.Sprint(r), "arn:aws:s3:::"+bucket+"/")
			if other = strings.TrimSuffix(other, "*"); ok && s["Effect"] == "Allow" && (strings.HasPrefix(other, prefix) || strings.HasPrefix(prefix, other)) {
				return other, true
			}
		}
	}
	return "", false
}

// Encode returns the policy in JSON.
func (p *Policy) Encode() []byte {
	text, _ := json.Marshal(p) // it holds only values that JSON has
	return text
}
