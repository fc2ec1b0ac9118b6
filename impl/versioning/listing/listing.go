// Package listing builds the listings that object versioning changes, from those of the rest of the pipeline.
//
//   - The listing of an account includes the bytes of each bucket's versions (account.go).
//   - The listing of a bucket shows each link as the version that it leads to. With ?versions it merges the
//     bucket with its versions container, as Swift does (container.go).
//   - For S3, that merged listing pages as ListObjectVersions does (s3.go).
//
// [Rows] reads the listing of any container page by page.
//
// # The latest version
//
// Clients delete the versions that a listing calls noncurrent, so it must not say that of one that is current or
// about to be. A listing reads the bucket first and the versions container second, and a write changes them one
// after the other. If the rows of a key agree, they decide which version is the latest. If they do not, the listing
// reads the key itself through a [KeyReader].
//
// In a strong policy, the listing first finishes the key's last write. In an eventual policy, it waits a moment for
// a write in progress, and then lists that write's version as the latest beside the current one.
package listing

import (
	"context"

	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// Lister builds the listings of one filter.
type Lister struct {
	// Next is the rest of the pipeline.
	Next   web.Handler
	Mover  *archive.Mover
	Limits *swift.Limits
}

// KeyReader reads the keys of one bucket from a majority of their replicas. A response that a method returns is the
// error response for the client. The methods may be called concurrently.
type KeyReader interface {
	// Current returns what the bucket holds under a key.
	Current(ctx context.Context, key string) (versioned.Current, *web.Response)
	// NewestRow returns the ID of the key's newest row in the versions container, or zero if it has none.
	NewestRow(ctx context.Context, key string) (swift.Timestamp, *web.Response)
	// NullVersion returns the ID under which the null version of a key in the state cur is stored,
	// or zero if the key has none.
	NullVersion(ctx context.Context, key string, cur versioned.Current) (swift.Timestamp, *web.Response)
	// HasHadLock reports whether a version has a retention or a legal hold, even one that has ended.
	HasHadLock(ctx context.Context, key string, id swift.Timestamp) (bool, *web.Response)
	// Finisher returns the function that finishes the writes to the bucket's keys, or nil in an eventual policy.
	Finisher(ctx context.Context) (FinishFunc, *web.Response)
}

// FinishFunc finishes the last write to a key in a strong policy. It returns false if that write has committed but
// cannot be finished now, for example because the disks are full.
type FinishFunc func(ctx context.Context, key string) (finished bool, err error)

// request is a client's request for the versions of a bucket.
type request struct {
	*Lister
	req    *web.Request
	path   swift.Path
	hidden string // the versions container
	reader KeyReader
}
