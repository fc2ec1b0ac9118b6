package s3api

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"apus/impl/assert"
	"apus/impl/lib/atrest"
	"apus/impl/lib/quorum"
	"apus/impl/multipart"
	"apus/impl/multipart/collector"
	"apus/impl/s3/lock"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/versioning"
	"apus/impl/web"
)

// completion is one CompleteMultipartUpload request from its claim on the upload's record to
// the manifest write. Package multipart describes the protocol.
type completion struct {
	call         *call
	upload       *upload
	records      *multipart.Store
	manifest     *web.Request
	manifestText string
	parts        []manifestPart
	want         multipart.Result
	// defaultRetention, if it has a mode, replaces the retention of the upload.
	defaultRetention lock.Rule
	// hasCondition is set if the manifest write has If-Match or If-None-Match.
	hasCondition bool
	// newTimestamp is the timestamp that this request has chosen, which no earlier attempt has had.
	newTimestamp string
	// wroteManifest is set once this request has written the manifest, and has thus given the event.
	wroteManifest bool
}

// lease is how long the request may take to validate the parts and write the manifest.
func (m *completion) lease() time.Duration {
	return min(time.Minute+time.Duration(len(m.parts))*100*time.Millisecond, collector.MaxManifestWrite*2/3)
}

// responseLimit is how long the client waits for the result. Slow storage nodes delay each of a
// dozen consecutive writes, and clients commonly time out after a minute.
func (m *completion) responseLimit() time.Duration { return m.lease() - 15*time.Second }

// commit claims the upload's record, writes the manifest, and records the result. It returns the record in a final state,
// which another request may have brought about, or an error that leaves the upload open.
func (m *completion) commit() (*multipart.Record, error) {
	record, claimed, err := m.records.Update(m.call.ctx, m.upload.record, m.claim)
	if claimed && record.Closed() {
		_, err = m.records.EnsureHint(m.call.ctx, record.Upload) // for parts that the manifest leaves out
	}
	if err != nil || !claimed || record.Closed() {
		return record, err
	}
	ours := record.State == multipart.Completing && record.ETag == m.want.ETag
	if err := assert.Check(ours && record.Timestamp != "", "a manifest is written under a claim that names its parts and timestamp", record.State); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(m.call.ctx, m.lease())
	defer cancel()
	// Queue a hint for the collector, then check that the upload's marker exists, then write the manifest. An
	// AbortMultipartUpload that has missed the claim deletes the marker and then looks for the hint. So either this
	// request fails, or the abort does not delete the parts.
	open := false
	if err = m.records.Queue(ctx, record.Upload, true); err == nil {
		_, open, err = m.records.Head(ctx, record.Marker())
	}
	switch {
	case err != nil:
		return m.release(record, err, false)
	case !open:
		return m.closedElsewhere(record)
	}
	writer := *m.call
	writer.ctx = ctx
	manifest := *m.manifest // the filters change it, and it may be sent again
	manifest.Header, manifest.Body = m.manifest.Header.Clone(), strings.NewReader(m.manifestText)
	manifest.Header.Set("X-Timestamp", record.Timestamp)
	if record.Retention != "" {
		manifest.Header.Set(retentionMeta, record.Retention)
	}
	if record.Timestamp == m.newTimestamp {
		manifest.Header.Set(versioning.FirstAttemptHeader, "true")
	}
	if m.call.isStrong() && m.call.importedAt.IsZero() {
		manifest.Header.Set(quorum.OrderedHeader, "true")
	}
	manifest.Header.Set(swift.BackendRequireQuorum, "true") // another attempt may have reached a single replica
	resp, err := writer.do(&manifest)
	if err != nil {
		return m.release(record, m.translatePartError(err), !certainlyFailed(err))
	}
	resp.Discard()
	m.wroteManifest = true
	return m.confirm(record, resp.Header)
}

// confirm sets the upload's record to Completed, after this request's manifest write has succeeded with the response
// header h. It returns the stored record, which can be that of another request that has closed the upload first.
func (m *completion) confirm(record *multipart.Record, h http.Header) (*multipart.Record, error) {
	ctx := m.call.detached().ctx
	done := record.With(multipart.Completed)
	done.Version, done.Unconfirmed = h.Get("X-Object-Version-Id"), false
	done.Encrypted = h.Get(atrest.CipherHeader) == atrest.Cipher
	assert.That(done.Acknowledges(m.want.ETag), "the request that has written the manifest can acknowledge it", done.ETag, m.want.ETag)
	if !record.Conditional && !record.Strong {
		return m.records.Save(ctx, done)
	}
	// After a conflict the lease has expired. A retry may have acknowledged another version, or an
	// abort may have deleted the parts of a conditional write.
	superseded := func(r *multipart.Record) bool {
		return r.Acknowledges(done.ETag) || record.Conditional && (r.State == multipart.Aborted || !r.Stored())
	}
	other, err := m.records.Swap(ctx, record, done)
	switch {
	case !errors.Is(err, multipart.ErrConflict):
		return other, err
	case superseded(other):
		return other, nil
	case !record.Strong:
		return m.records.Save(ctx, done)
	}
	// Save could lose to the claim of a retry, which cannot confirm this write.
	other, _, err = m.records.Update(ctx, other, func(r *multipart.Record) (*multipart.Record, error) {
		if superseded(r) {
			return nil, nil
		}
		return done, nil
	})
	return other, err
}

// claim returns the state Completing for the record r, with a lease for this request and the timestamp for its manifest.
// It returns nil if the upload is closed. It takes over from a request with the same part list that has not finished in
// time, since that request's proxy may have died.
func (m *completion) claim(r *multipart.Record) (*multipart.Record, error) {
	now := m.call.clock.Now()
	switch {
	case r.Closed():
		return nil, nil
	case r.Held(now) && r.State == multipart.Replacing:
		return nil, s3err.ServiceUnavailable.WithReason("part_replacing")
	case r.Held(now) && r.ETag != m.want.ETag:
		return nil, s3err.OperationAborted.New()
	}
	at, err := m.call.objectTimestamp()
	if err != nil {
		return nil, err
	}
	m.newTimestamp = at.Internal()
	fresh := m.want
	fresh.Timestamp, fresh.Retention = at.Internal(), m.defaultRetention.Retention(at.Time()).Encode()
	claimed := r.With(multipart.Completing)
	claimed.Result, claimed.Deadline, claimed.Strong = fresh, now.Add(m.lease()), r.Strong || m.call.isStrong()
	claimed.Conditional = m.hasCondition || claimed.InDoubt && r.Conditional
	assert.That(claimed.InDoubt == r.MayHaveManifest(), "a claim is in doubt exactly if an earlier attempt may have written a manifest", r.State)
	if !claimed.InDoubt {
		return claimed, nil
	}
	return m.resume(r, claimed, now)
}

// resume serves a retry: an earlier attempt, described by the record r, may have written its manifest. resume decides
// whether the new claim reuses that attempt's timestamp, and returns the claim. If it finds that the earlier manifest has
// settled the outcome, it returns r as Completed instead.
func (m *completion) resume(r, claimed *multipart.Record, now time.Time) (*multipart.Record, error) {
	fresh := claimed.Result
	// If a retry keeps the timestamp of the first attempt, it creates no second version, and loses to newer writes. But
	// concurrent conditional writes must not share a timestamp, because the loser deletes the version with that ID.
	first, err := swift.ParseTimestamp(r.Timestamp)
	recent, sameParts := err == nil && now.Sub(first.Time()) < maxRetryAge, r.Request != "" && r.ETag == m.want.ETag
	sameRequest := recent && r.Request == m.want.Request
	// Where the key's record orders the writes, any attempts can share a timestamp. The earlier one may still be at work.
	sharesVersion := recent && sameParts && m.commitsInRecord()
	if sharesVersion || sameRequest && (!m.hasCondition || r.Released) { // replicas must not store different retentions under one timestamp
		claimed.Timestamp, claimed.Retention = r.Timestamp, r.Retention
	}
	if sameRequest && !m.hasCondition {
		return claimed, nil
	}
	refs, err := (&multipart.Finder{Store: m.records}).Find(m.call.ctx, r)
	if err != nil {
		return nil, err
	}
	switch {
	case refs.Committed && !claimed.Conditional:
		return r.Completed(refs), nil
	case refs.Written && refs.Result.ETag != m.want.ETag: // with other parts
		return r.Completed(refs), nil
	case !refs.Deleted:
		// A read cannot show that a conditional write has won, so the condition is evaluated again. It
		// fails if the earlier manifest is current, which protects later changes to that object.
	case sameParts && !m.hasCondition && m.call.isStrong():
		return nil, s3err.ServiceUnavailable.WithReason("overwritten") // a new timestamp could apply the write twice
	default: // the condition is evaluated against a newer state, which the write must supersede
		claimed.Result = fresh
	}
	return claimed, nil
}

// commitsInRecord reports whether the manifest is written to a versioned key in a strong policy. Such a write commits in
// the key's record, which is not the upload's record.
func (m *completion) commitsInRecord() bool {
	bucket, err := m.call.container(m.call.bucket)
	return err == nil && bucket.VersionsContainer() != "" && m.call.isStrong()
}

// maxRetryAge is the age after which a repeated request is treated as a new write.
const maxRetryAge = 24 * time.Hour

// certainlyFailed reports whether a write that failed with err has certainly not happened.
func certainlyFailed(err error) bool {
	var f *s3err.Error
	return errors.As(err, &f) && (f.Status/100 == 4 && f.Code != s3err.RequestTimeout || f.Status == http.StatusNotImplemented)
}

const supersededReason = "superseded"

// isSuperseded reports whether a write that failed with err would fail again with the same timestamp.
func isSuperseded(err error) bool {
	var f *s3err.Error
	return errors.As(err, &f) && f.Reason == supersededReason
}

// release gives up the claim and reopens the upload after the failure cause. inDoubt says that the manifest may have been
// written nevertheless. release returns cause or, if another request has closed the upload, that request's record.
func (m *completion) release(record *multipart.Record, cause error, inDoubt bool) (*multipart.Record, error) {
	ctx := m.call.detached().ctx
	open := record.With(multipart.Open)
	open.InDoubt, open.Released = record.InDoubt || inDoubt, true
	// A retry normally reuses the timestamp. It does not if a newer write has superseded that timestamp, or if this
	// attempt has certainly failed and either had a condition or follows no attempt whose outcome is unknown.
	if !inDoubt && (!record.InDoubt || m.hasCondition) || isSuperseded(cause) {
		open.Request = "" // the next attempt gets a new timestamp
	}
	if !open.InDoubt {
		// Errors are harmless here and below: the hint and the lease expire.
		if hint, _ := m.records.ReadHint(ctx, record.Name()); hint != nil {
			_ = m.records.DropHint(ctx, hint)
		}
	}
	other, err := m.records.Swap(ctx, record, open)
	if other != nil {
		m.upload.record = other
	}
	if !errors.Is(err, multipart.ErrConflict) || !other.Closed() {
		return nil, cause
	}
	return other, nil
}

// closedElsewhere is called if the upload's marker is gone although this request has claimed the record. Another request
// has then ended the upload without regard to the claim: a Python proxy's, or one that could not use conditional writes.
// closedElsewhere closes the record, as Completed if there is a manifest and otherwise as Aborted.
func (m *completion) closedElsewhere(record *multipart.Record) (*multipart.Record, error) {
	ctx := m.call.detached().ctx
	refs, err := (&multipart.Finder{Store: m.records}).Find(ctx, record)
	if err != nil {
		return m.release(record, err, false)
	}
	outcome := record.With(multipart.Aborted)
	if refs.Written {
		outcome = record.Completed(refs)
		outcome.ConfirmByDeletedMarker()
	}
	other, err := m.records.Swap(ctx, record, outcome)
	if errors.Is(err, multipart.ErrConflict) && other.Closed() {
		err = nil
	}
	return other, err
}

// finish deletes the marker of a completed upload. If the marker is already gone, a Python proxy may have aborted the
// upload and deleted its parts, because it ignores the record. finish then looks for the first part, and returns
// NoSuchUpload if the parts have been lost.
func (m *completion) finish(record *multipart.Record) error {
	err := m.call.detached().doDiscard(m.call.request(http.MethodDelete, m.upload.Container, m.upload.Marker().Object))
	if !hasErrorCode(err, s3err.NoSuchKey) {
		return err
	}
	_, exists, err := m.records.Head(m.call.ctx, multipart.SegmentPath(m.upload.Account, m.parts[0].Path))
	if err != nil || exists {
		return err
	}
	if !m.wroteManifest {
		return m.upload.noSuchUpload()
	}
	// There is a harmless explanation too: a repeated completion has deleted the marker, and a client has since deleted
	// or overwritten the object, which frees its parts. They are lost only if a manifest still refers to them.
	refs, err := (&multipart.Finder{Store: m.records}).Find(m.call.ctx, record)
	if err == nil && refs.Any() {
		return m.upload.noSuchUpload()
	}
	return err
}
