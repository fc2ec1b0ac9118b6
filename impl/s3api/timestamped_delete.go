package s3api

import (
	"maps"
	"net/http"
	"time"

	"apus/impl/swift"
)

// deleteUnlessWritten deletes a current object, and reports whether it did. since has the timestamp or the
// position that makes the deletion fail if the object has been overwritten or deleted since it was read.
func (rm *objectRemover) deleteUnlessWritten(key string, since http.Header) (bool, error) {
	c := rm.call.detached()
	release, err := trackParts(c, key, nil)
	if err != nil {
		return false, err
	}
	defer release()
	r := c.request(http.MethodDelete, c.bucket, key)
	maps.Copy(r.Header, since)
	resp := c.next.Serve(c.ctx, r)
	if !resp.OK() && resp.Status != http.StatusConflict && resp.Status != http.StatusNotFound && resp.Status != http.StatusPreconditionFailed {
		return false, c.translateError(r, swiftPath(r), resp)
	}
	resp.Discard()
	return resp.OK(), nil
}

// maxWriteDuration exceeds Swift's default limit on the duration of an upload.
const maxWriteDuration = 25 * time.Hour

// timestampBeforeWrites returns the timestamp for deleting an object last written at seen,
// older than any upload in progress. It records the time of the deletion, from which apus
// counts reclaim_age. Python nodes count from the timestamp itself, so it is no older than
// necessary.
func timestampBeforeWrites(seen, now swift.Timestamp) swift.Timestamp {
	if at := swift.TimestampOf(now.Time().Add(-maxWriteDuration)); at.After(seen) {
		seen = at
	}
	return swift.TombstoneAfter(seen, now.Time())
}
