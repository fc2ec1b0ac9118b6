package s3api

import (
	"maps"
	"net/http"
	"time"

	"apus/impl/swift"
)

// deleteUnlessWritten deletes a current object that a lifecycle pass has read, unless it has been overwritten or deleted
// since, and reports whether it did. since holds the header of the DELETE that ensures this: either an X-Timestamp that
// loses to later writes, or the position that the key's record had at the read (versioning.PositionHeader).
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

// timestampBeforeWrites returns the timestamp for the deletion of an object that was last written at seen. An upload has
// the timestamp of its start, so a tombstone with the current time would also supersede uploads that are still in
// progress. The tombstone is therefore backdated to just after seen, but by no more than maxWriteDuration.
//
// The limit is for Python nodes, which count reclaim_age from the timestamp itself, and would forget an older tombstone
// too soon. apus counts from the real time of the deletion, which the result also records.
func timestampBeforeWrites(seen, now swift.Timestamp) swift.Timestamp {
	if at := swift.TimestampOf(now.Time().Add(-maxWriteDuration)); at.After(seen) {
		seen = at
	}
	return swift.TombstoneAfter(seen, now.Time())
}
