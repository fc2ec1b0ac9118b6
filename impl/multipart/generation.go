package multipart

import (
	"net/http"
	"strings"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/impl/web"
)

// Generation binds an upload to the strongly consistent bucket in which it began. It is a timestamp that precedes the
// deletion of that bucket, but not that of any earlier one of the name. It is empty for other uploads.
type Generation string

// GenerationParameter precedes the generation in the hash of a marker's row.
const GenerationParameter = "s3_generation="

// GenerationOf returns the generation for an upload that begins in a bucket now. It is the later of the bucket's PUT and
// DELETE timestamps, so that only a future deletion of the bucket ends the upload.
func GenerationOf(bucket *info.ContainerInfo) Generation {
	if bucket.DeleteTimestamp.After(bucket.PutTimestamp) { // its objects have kept it in existence
		return Generation(bucket.DeleteTimestamp.Internal())
	}
	return Generation(bucket.PutTimestamp.Internal())
}

// EndedBy reports whether a deletion of the bucket at this timestamp came after the upload began, and so has ended the
// upload. It is false for an empty generation.
func (g Generation) EndedBy(deletion swift.Timestamp) bool {
	at, err := swift.ParseTimestamp(string(g))
	return err == nil && deletion.After(at)
}

// EndedIn is like EndedBy, given the response header of the bucket, which need not exist.
func (g Generation) EndedIn(bucket http.Header) bool {
	return g.EndedBy(info.ContainerOf(&web.Response{Header: bucket}).LastDeletion())
}

// Generation returns the generation in the row of a marker.
func (r Row) Generation() Generation {
	_, rest, _ := strings.Cut(r.Hash, GenerationParameter)
	value, _, _ := strings.Cut(rest, ";")
	return Generation(value)
}
