package versioning

import (
	"context"

	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/listing"
	"apus/impl/web"
)

// keyReader reads the keys of a bucket for a listing of its versions.
type keyReader struct {
	bucket *objectRequest // its path has no object
}

var _ listing.KeyReader = keyReader{}

// forKey returns the request for one key of the bucket.
func (r keyReader) forKey(key string) *objectRequest {
	o := *r.bucket
	o.path.Object = key
	return &o
}

// Current implements listing.KeyReader.
func (r keyReader) Current(ctx context.Context, key string) (versioned.Current, *web.Response) {
	return r.forKey(key).loadCurrent(ctx)
}

// NewestRow implements listing.KeyReader.
func (r keyReader) NewestRow(ctx context.Context, key string) (swift.Timestamp, *web.Response) {
	list := r.forKey(key).versionRows(1)
	_, id, _ := versioned.ParseName(list.Peek(ctx).Key())
	return id, list.ErrResp
}

// NullVersion implements listing.KeyReader.
func (r keyReader) NullVersion(ctx context.Context, key string, cur versioned.Current) (swift.Timestamp, *web.Response) {
	o := r.forKey(key)
	stored, errResp := o.listNulls(ctx)
	if errResp != nil {
		return swift.Timestamp{}, errResp
	}
	return o.chooseNull(ctx, cur, stored)
}

// HasHadLock implements listing.KeyReader.
func (r keyReader) HasHadLock(ctx context.Context, key string, id swift.Timestamp) (bool, *web.Response) {
	return r.forKey(key).hasHadLock(ctx, id)
}
