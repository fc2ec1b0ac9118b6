package s3api

import (
	"cmp"
	"errors"
	"net/http"
	"strings"
	"time"

	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/multipart"
	"apus/impl/multipart/collector"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// abortMultipartUpload aborts an upload. Repeating it deletes parts that the first request left.
func (h *multipartHandler) abortMultipartUpload() (*web.Response, error) {
	u, err := h.uploads.lookUpUpload()
	if err != nil {
		return nil, err
	}
	if !u.hasMarker && u.record.State != multipart.Aborted {
		return nil, u.noSuchUpload()
	}
	if err := cmp.Or(h.call.checkInitiated(u), h.call.checkRepeatedConditions(u)); err != nil {
		return nil, err
	}
	record, freed, err := h.uploads.abort(u.record)
	if err != nil {
		return nil, err
	}
	// Either a completion has won the race, or an earlier abort has left nothing to delete.
	if record.State != multipart.Aborted || !u.hasMarker && freed.Parts == 0 {
		return nil, u.noSuchUpload()
	}
	return web.Empty(http.StatusNoContent), nil
}

// ifInitiated is the condition of AbortMultipartUpload.
const ifInitiated = "X-Amz-If-Match-Initiated-Time"

// checkInitiated returns PreconditionFailed if the header ifInitiated differs from the time that ListMultipartUploads
// shows for the upload. It ignores the header if the upload is no longer open.
func (c *call) checkInitiated(u *upload) error {
	text := c.header.Get(ifInitiated)
	if text == "" || !u.hasMarker {
		return nil
	}
	wanted, ok := parseConditionDate(text)
	if !ok {
		return s3err.Argument(strings.ToLower(ifInitiated), text, "The value is not a valid date.")
	}
	initiated, err := swift.ParseTimestamp(u.header.Get(swift.BackendTimestamp))
	if err != nil {
		return err
	}
	if c.dates.xmlTime(initiated.ISO()) != wanted.UTC().Format(xmlTimeLayout) {
		return s3err.PreconditionFailed.New("Condition", strings.ToLower(ifInitiated))
	}
	return nil
}

// abort closes an upload's record, deletes its marker and frees its parts. It returns the record, which is Completed
// instead of Aborted if CompleteMultipartUpload won the race. The parts then stay. abort returns OperationAborted if a
// completion is at work whose outcome is not certain yet.
func (m *uploadManager) abort(record *multipart.Record) (*multipart.Record, collector.Freed, error) {
	c := m.call
	store := c.uploadStore()
	finder := &multipart.Finder{Store: store}
	record, _, err := store.Update(c.ctx, record, func(r *multipart.Record) (*multipart.Record, error) {
		if r.Closed() {
			return nil, nil
		}
		// A proxy may have written the manifest and failed before it could record that.
		refs, err := finder.Find(c.ctx, r)
		switch busy := r.State == multipart.Completing && r.Held(c.clock.Now()); {
		case err != nil:
			return nil, err
		case busy && r.Strong: // only its holder can confirm the completion, and a retry must not get 404 meanwhile
			return nil, s3err.OperationAborted.New()
		case refs.Committed, refs.Written && !busy:
			return r.Completed(refs), nil
		case busy:
			return nil, s3err.OperationAborted.New()
		}
		return r.With(multipart.Aborted), nil
	})
	if err != nil {
		return nil, collector.Freed{}, err
	}
	ctx := c.detached().ctx
	if err = store.Delete(ctx, record.Marker(), swift.Timestamp{}); err == nil && record.State == multipart.Completed {
		_, err = store.EnsureHint(ctx, record.Upload) // for parts that the manifest leaves out
	}
	if err != nil || record.State == multipart.Completed {
		return record, collector.Freed{}, err
	}
	freed, err := collector.CollectNow(ctx, finder, record)
	return record, freed, err
}

// abortListed aborts an upload whose marker appeared in a listing, and reports whether it was
// open.
func (m *uploadManager) abortListed(u multipart.Upload) (bool, error) {
	c := m.call
	store := c.uploadStore()
	// Without a marker the upload may have become an object long ago, which was since renamed.
	if _, open, err := store.Head(c.ctx, u.Marker()); !open {
		return false, err
	}
	record, err := c.loadRecord(u)
	if err == nil {
		record, _, err = m.abort(record)
	}
	return err == nil && record.State == multipart.Aborted, err
}

// deleteSegments ends the uploads to a bucket that was just deleted, and deletes their parts and containers. If uploads
// are left in a container, it queues that container for the collector, the daemon that deletes unused parts. before is
// when the deletion began: later uploads belong to a new bucket of the same name.
func (m *uploadManager) deleteSegments(before swift.Timestamp) error {
	c := m.call
	store, watch := c.uploadStore(), host.StartStopwatch()
	for _, container := range m.partContainers() {
		p := swift.Path{Account: c.account(), Container: container}
		left, err := m.endUploads(p, before, watch)
		if left {
			err = cmp.Or(store.QueueContainer(c.ctx, p), err)
		} else if err == nil {
			err = store.Delete(c.ctx, p, swift.Timestamp{})
		}
		if err != nil && !errors.Is(err, errBucketExists) {
			return err
		}
	}
	return nil
}

const (
	// cleanupTime is how long DeleteBucket deletes parts that it can leave to the collector.
	cleanupTime = 500 * time.Millisecond
	// concurrentAborts is how many uploads DeleteBucket ends at a time.
	concurrentAborts = 8
)

var errBucketExists = errors.New("the bucket exists again")

// endUploads ends the uploads in one parts container, and reports whether it has left any to the collector. After
// cleanupTime, it skips the uploads that have a [multipart.Generation], which binds them to the deleted bucket. It must
// end the others itself, because a new bucket of the same name would inherit them.
func (m *uploadManager) endUploads(p swift.Path, before swift.Timestamp, watch host.Stopwatch) (left bool, err error) {
	c := m.call
	var g panics.Group
	var last multipart.Upload
	g.SetLimit(concurrentAborts)
	store, hasGenerations := c.uploadStore(), false
	for row, failure := range store.List(c.ctx, p, "") {
		if err = failure; err != nil {
			break
		}
		u, number, ok := multipart.Parse(swift.Path{Account: p.Account, Container: p.Container, Object: row.Name})
		if !ok || u == last || !objectlock.IsUploadID(u.ID) {
			continue
		}
		bound := row.Generation() != ""
		// Skip an upload that is newer than the deletion, or that can be left to the collector when time is up.
		if last, hasGenerations = u, hasGenerations || bound; row.LastModified > before.ISO() || bound && watch.Elapsed() > cleanupTime {
			left = left || bound
			continue
		}
		// A write that raced with the deletion can recreate the bucket.
		if _, exists, failure := store.Head(c.ctx, u.Object().Parent()); exists || failure != nil {
			err = cmp.Or(failure, errBucketExists)
			break
		}
		g.Go(func() error { return m.endUpload(u, number == 0) })
	}
	err = cmp.Or(g.Wait(), err)
	return left || hasGenerations && err != nil, err
}

// endUpload frees the parts of an upload to a deleted bucket. It aborts the upload if that is still open. Parts that have
// neither a marker nor a record are treated as those of a completed upload.
func (m *uploadManager) endUpload(u multipart.Upload, hasMarker bool) error {
	c := m.call
	store := c.uploadStore()
	record, err := store.Load(c.ctx, u)
	switch {
	case err != nil:
	case hasMarker || record.Stored() && !record.Closed():
		if _, _, err = m.abort(record); hasErrorCode(err, s3err.OperationAborted) {
			return nil // CompleteMultipartUpload has queued a hint
		}
	default:
		if !record.Stored() {
			record, err = store.Save(c.ctx, record.With(multipart.Completed))
		}
		if err == nil {
			_, err = collector.CollectNow(c.ctx, &multipart.Finder{Store: store}, record)
		}
	}
	return err
}
