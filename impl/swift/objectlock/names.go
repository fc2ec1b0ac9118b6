package objectlock

import (
	"net/http"
	"strings"

	"apus/impl/swift"
)

// The setting of a bucket with object lock, as a header and as a key of its cached sysmeta.
const (
	BucketHeader = "X-Container-Sysmeta-S3api-Object-Lock"
	BucketKey    = "s3api-object-lock"
)

// ForceVersioning makes the header of a container with object lock show versioning as enabled. The
// stored setting can differ, because one request can suspend versioning while another enables the lock.
func ForceVersioning(container http.Header) {
	if container.Get(BucketHeader) != "" && container.Get("X-Container-Sysmeta-Versions-Container") != "" {
		container.Set("X-Container-Sysmeta-Versions-Enabled", "True")
	}
}

// Role is the kind of data that a container holds for its bucket.
type Role int

// Roles.
const (
	Current  Role = iota // the bucket itself: links to current versions, and null versions
	Versions             // versions and delete markers
	Parts                // multipart uploads and their parts
)

// BucketOf returns the bucket that a container would belong to, and its role there, based only on its name.
func BucketOf(container string) (bucket string, role Role) {
	if bucket, ok := strings.CutPrefix(container, VersionsOf("")); ok {
		return bucket, Versions
	}
	if bucket, ok := bucketOfParts(container); ok {
		return bucket, Parts
	}
	return container, Current
}

// bucketOfParts returns the bucket in the name of a parts container: "BUCKET+segments" or "BUCKET+segments-UUID".
func bucketOfParts(container string) (bucket string, ok bool) {
	bucket, suffix, found := strings.Cut(container, "+segments")
	if !found || bucket == "" {
		return "", false
	}
	if suffix == "" {
		return bucket, true
	}
	id, hasDash := strings.CutPrefix(suffix, "-")
	return bucket, hasDash && isUUID(id)
}

// VersionsOf returns the name of a bucket's versions container.
func VersionsOf(bucket string) string { return swift.Reserved + "versions" + swift.Reserved + bucket }

// IsLink reports whether an object is the symlink to a current version. A link carries a copy of the
// metadata that its version was written with, but it is never locked.
func IsLink(metadata http.Header) bool {
	return metadata.Get("X-Object-Sysmeta-Versions-Symlink") != ""
}

// CreatesVersion reports whether a PUT to a versions container is too old to replace anything there: the
// object's name ends in the inverted version ID, and no version is older than its ID.
func CreatesVersion(object string, at swift.Timestamp) bool {
	inverted, err := swift.ParseTimestamp(object[strings.LastIndex(object, swift.Reserved)+1:])
	return err == nil && !at.After(inverted.Inverted())
}
