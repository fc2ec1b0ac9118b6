// Package registry defines the list of buckets that have S3 lifecycle rules, and the request
// by which an object-expirer makes the s3api filter apply a bucket's rules. The list is a
// container in an internal account, with one empty object "account/bucket" per bucket.
package registry

import (
	"strings"

	"apus/impl/swift"
)

const (
	// Account and Container locate the list.
	Account   = ".s3_lifecycle"
	Container = "buckets"

	// Header, on a POST to a bucket, requests a lifecycle pass. The gatekeeper strips it from
	// client requests.
	Header = "X-Backend-S3-Lifecycle"

	// RulesKey is the key of a bucket's sysmeta that holds its rules, or their beginning.
	RulesKey = "s3api-lifecycle"
)

// EntryPath returns the path of a bucket's entry in the list.
func EntryPath(bucket swift.Path) swift.Path {
	return swift.Path{Account: Account, Container: Container, Object: bucket.Account + "/" + bucket.Container}
}

// Bucket returns the bucket that an entry of the list names.
func Bucket(object string) (swift.Path, bool) {
	account, container, ok := strings.Cut(object, "/")
	return swift.Path{Account: account, Container: container}, ok && account != "" && container != ""
}

// PassResult is the result of a lifecycle pass, sent as JSON in the response.
type PassResult struct {
	NoRules  bool `json:"none,omitempty"` // the bucket has no rules any more
	Objects  int  `json:"objects"`
	Versions int  `json:"versions"`
	Uploads  int  `json:"uploads"`
	Errors   int  `json:"errors"`
}
