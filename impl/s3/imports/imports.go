// Package imports defines the extensions of the S3 API with which "apus import" fills a bucket.
//
// CreateBucket with [SourceHeader] creates a bucket that is closed: it refuses every write of an object or a setting that lacks the
// header with the same value, its policy only denies, and its lifecycle rules do not apply. Once the bucket is open, it refuses the writes that
// have the header. Only a strong policy has such buckets.
//
//	GET    /bucket?apus-import        returns a [State]
//	DELETE /bucket?apus-import        opens the bucket, for good
//	GET    /bucket/key?apus-import    returns a [Key]
//
// These requests and all with the header need the action s3:ReplicateObject, from a policy or as the account's owner. An ACL does not suffice.
//
// # Storage format
//
// This is format version 14. A closed bucket has its source in the sysmeta Import, and an opened one in the sysmeta Imported.
package imports

import (
	"encoding/xml"
	"regexp"

	"apus/impl/swift"
)

// Subresource is the query parameter of the requests about an import.
const Subresource = "apus-import"

// The headers.
const (
	// SourceHeader names the bucket from which a request imports.
	SourceHeader = "X-Amz-Apus-Import"
	// TimestampHeader gives a PutObject, CompleteMultipartUpload or DeleteObject its place among the writes of its key, and so its
	// Last-Modified. In a versioned bucket it is the ID of the new version or delete marker. It is a Swift timestamp without an offset.
	TimestampHeader = "X-Amz-Apus-Timestamp"
	// ETagHeader gives the object of a CompleteMultipartUpload an ETag that does not follow from its parts.
	ETagHeader = "X-Amz-Apus-Etag"
)

// ConflictCode is the code of the 409 for a timestamp that a version has had, or that precedes the last write of an unversioned key.
const ConflictCode = "TimestampConflict"

// The container sysmeta, as headers and as keys.
const (
	ClosedSysmeta = "X-Container-Sysmeta-Import"
	ClosedKey     = "import"
	OpenedSysmeta = "X-Container-Sysmeta-Imported"
	OpenedKey     = "imported"
)

// State describes the import of a bucket.
type State struct {
	XMLName xml.Name `xml:"Import"`
	// Source is empty if no import has created the bucket.
	Source string
	Closed bool
	// RoundsUp reports that Last-Modified is the second after a timestamp, and not the one in which it lies.
	RoundsUp bool
}

// Key describes a key.
type Key struct {
	XMLName xml.Name `xml:"Key"`
	// LastWrite is the timestamp of its last write or deletion, or zero.
	LastWrite swift.Timestamp
}

var (
	validSource = regexp.MustCompile(`^[!-~]{1,400}$`)
	validETag   = regexp.MustCompile(`^[0-9A-Za-z._:+/-]{1,128}$`)
)

// IsSource reports whether s is valid in SourceHeader.
func IsSource(s string) bool { return validSource.MatchString(s) }

// IsETag reports whether s is valid in ETagHeader.
func IsETag(s string) bool { return validETag.MatchString(s) }

// Refusal returns the message for a write that is refused because it does not belong to the bucket's import. closed is
// the bucket's sysmeta Import: the source of the import in progress, or "" if the bucket is open. source is the
// request's SourceHeader, or "" for an ordinary client.
func Refusal(closed, source string) string {
	switch {
	case closed == "":
		return "The bucket is open to clients, so no import can write to it."
	case source == "":
		return `The bucket is being imported, and refuses writes until "apus import --finish" has opened it.`
	}
	return "The bucket is being imported from another source."
}
