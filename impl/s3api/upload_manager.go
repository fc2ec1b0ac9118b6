package s3api

import (
	"net/http"
	"slices"

	"apus/impl/client/info"
	"apus/impl/multipart"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// uploadManager opens, finds, lists and aborts the multipart uploads of a bucket, and knows which
// containers hold their parts. The multipart operations, DeleteBucket and lifecycle rules share it.
type uploadManager struct {
	call *call

	// partsSuffix ends the name of the parts container in a bucket with object lock.
	partsSuffix string
}

// detached returns a manager whose sub-requests continue after the client has disconnected.
func (m *uploadManager) detached() *uploadManager {
	own := *m
	own.call = m.call.detached()
	return &own
}

// loadPartsSuffix sets m.partsSuffix from the bucket's settings. It does so only for the requests that need the parts
// container: the multipart operations and DeleteBucket.
func (m *uploadManager) loadPartsSuffix() error {
	c := m.call
	deletesBucket := c.client.Method == http.MethodDelete && c.key == ""
	if !c.supportsVersioning() || !deletesBucket && !c.query.Has("uploadId") && !c.query.Has("uploads") {
		return nil
	}
	have, err := c.container(c.bucket)
	if hasErrorCode(err, s3err.NoSuchBucket) {
		return nil // the operation reports this itself
	}
	if err == nil {
		m.partsSuffix = have.Sysmeta[partsKey]
	}
	return err
}

// segmentsContainer returns the container for the bucket's multipart upload parts.
func (m *uploadManager) segmentsContainer() string {
	return m.call.bucket + uploadsSuffix + m.partsSuffix
}

// partContainers returns segmentsContainer and the container of uploads from before the bucket
// had object lock.
func (m *uploadManager) partContainers() []string {
	return slices.Compact([]string{m.segmentsContainer(), m.call.bucket + uploadsSuffix})
}

// namesPartsImmutably reports whether the option immutable_parts or the bucket's object lock requires immutable part
// names, with which a repeated UploadPart cannot overwrite a part; see partGuard.
func (m *uploadManager) namesPartsImmutably() bool {
	return m.call.immutableParts() || m.partsSuffix != ""
}

// ensureSegmentsContainer creates the parts container in the bucket's storage policy, or updates its copy
// of the bucket's ACLs. The client has been authorized to write to the bucket, which does not
// imply the right to create containers.
func (m *uploadManager) ensureSegmentsContainer(bucket *info.ContainerInfo) error {
	c := m.call
	have, err := c.container(m.segmentsContainer())
	r := c.client.PreAuthorized(http.MethodPost, "", source)
	switch {
	case hasErrorCode(err, s3err.NoSuchBucket):
		r.Method = http.MethodPut
		if name := c.policyName(bucket.PolicyIndex); name != "" {
			r.Header.Set(storagePolicyHeader, name)
		}
	case err == nil && c.policies.IsStrong(bucket.PolicyIndex) && !c.policies.IsStrong(have.PolicyIndex):
		return s3err.InvalidBucketState.WithMessage("The bucket is strongly consistent, but its container for parts, %s, is in the storage policy %s, which is not. "+
			"Make that policy strongly consistent, or use another bucket.", m.segmentsContainer(), c.policyName(have.PolicyIndex))
	case err != nil || have.ReadACL == bucket.ReadACL && have.WriteACL == bucket.WriteACL:
		return err
	}
	r.Logged = c.client.Logged && !c.logSubrequests
	r.SetSwift("v1", swift.Path{Account: c.account(), Container: m.segmentsContainer()})
	r.Header.Set("X-Container-Read", bucket.ReadACL)
	r.Header.Set("X-Container-Write", bucket.WriteACL)
	err = c.doDiscard(r)
	if hasErrorCode(err, s3err.BucketAlreadyOwnedByYou) || hasErrorCode(err, s3err.BucketAlreadyExists) {
		return nil
	}
	return err
}

func (m *uploadManager) uploadWithID(id string) multipart.Upload {
	c := m.call
	return multipart.Upload{Account: c.account(), Bucket: c.bucket, Key: c.key, ID: id, Container: m.segmentsContainer()}
}

// openUpload writes the record of a new upload, and then sends marker, the PUT of its marker. The record comes first so
// that the collector, which deletes unused parts, knows of every upload that has a marker. In a strong policy both get the
// bucket's generation, so that the deletion of the bucket ends the upload.
func (m *uploadManager) openUpload(id string, marker *web.Request, bucket *info.ContainerInfo) error {
	c := m.call
	now := c.clock.Now()
	record := &multipart.Record{Upload: m.uploadWithID(id), State: multipart.Open, Created: now.UTC(), Strong: c.isStrong()}
	if c.policies.IsStrong(bucket.PolicyIndex) {
		record.Generation = multipart.GenerationOf(bucket)
		marker.Header.Set(listingOverride, marker.Header.Get(listingOverride)+"; "+multipart.GenerationParameter+string(record.Generation))
	}
	record, err := c.uploadStore().Save(c.ctx, record)
	if err != nil {
		return err
	}
	marker.Header.Set("X-Timestamp", swift.TimestampOf(now).Internal())
	resp, err := c.do(marker)
	if err == nil {
		err = m.ensureListed(marker, resp, 0)
	} else if hasErrorCode(err, s3err.StorageFull) { // no node has the marker
		_ = c.uploadStore().DeleteRecord(c.ctx, record) // otherwise the collector's sweep does
	}
	if err == nil {
		resp.Discard()
	}
	return err
}

// lookUpUpload reads the record and the marker of the requested upload. Either may be missing, which is no error: a Python
// proxy writes no record, and a completed or aborted upload has no marker. The caller must check u.hasMarker and the state
// of u.record.
func (m *uploadManager) lookUpUpload() (*upload, error) {
	c := m.call
	bucket, err := c.container(c.bucket)
	if err != nil {
		return nil, err
	}
	u := &upload{Upload: m.uploadWithID(c.query.Get("uploadId"))}
	// The id "id/1", or "1" with the key "key/id", would name a part.
	if parsed, number, _ := multipart.Parse(u.Marker()); parsed != u.Upload || number > 0 {
		return nil, u.noSuchUpload()
	}
	if u.record, err = c.loadRecord(u.Upload); err != nil {
		return nil, err
	} else if u.record.Generation.EndedBy(bucket.LastDeletion()) {
		return nil, u.noSuchUpload()
	}
	containers := m.partContainers()
	if u.record.Stored() {
		containers = []string{u.record.Container}
	}
	for _, u.Container = range containers {
		r := c.request(http.MethodHead, u.Container, u.Marker().Object)
		info.RequireMajority(r)
		resp, err := c.do(r)
		if hasErrorCode(err, s3err.NoSuchKey) || hasErrorCode(err, s3err.NoSuchBucket) {
			continue
		}
		if err != nil {
			return nil, err
		}
		resp.Discard()
		u.hasMarker, u.header, u.record.Upload = true, resp.Header, u.Upload
		return u, nil
	}
	if !u.record.Closed() { // it may have been closed since it was read
		u.record, err = c.loadRecord(u.Upload)
	}
	return u, err
}

// loadRecord reads the record of an upload to the call's bucket, which may have become strongly
// consistent since the upload began.
func (c *call) loadRecord(u multipart.Upload) (*multipart.Record, error) {
	record, err := c.uploadStore().Load(c.ctx, u)
	if err == nil && c.isStrong() {
		record.Strong = true
	}
	return record, err
}

// findUpload is like lookUpUpload, but returns NoSuchUpload unless the upload is open or has been completed.
func (m *uploadManager) findUpload() (*upload, error) {
	c := m.call
	u, err := m.lookUpUpload()
	switch {
	case err != nil:
		return nil, err
	case u.record.State == multipart.Aborted:
		return nil, u.noSuchUpload()
	case u.hasMarker, u.record.State == multipart.Completed:
		return u, nil
	}
	// There is no marker, and no record of a completion. A Python proxy or an earlier release may have completed the
	// upload without one. If the object has the upload's ID, the completed record is reconstructed from its header.
	r := c.request(http.MethodHead, c.bucket, c.key)
	info.RequireMajority(r)
	resp, err := c.do(r)
	if hasErrorCode(err, s3err.NoSuchKey) {
		return nil, u.noSuchUpload()
	}
	if err != nil {
		return nil, err
	}
	resp.Discard()
	h := resp.Header
	if h.Get(uploadIDSysmeta) != u.ID {
		return nil, u.noSuchUpload()
	}
	u.Container, u.record = c.bucket+uploadsSuffix+h.Get(objectPartsSysmeta), u.record.With(multipart.Completed)
	u.record.ConfirmByDeletedMarker()
	u.record.Result = multipart.Result{
		ETag: h.Get(etagSysmeta), Checksum: storedChecksum(h, resp.ContentLength), Version: h.Get("X-Object-Version-Id"), Encrypted: c.isEncrypted(resp),
	}
	return u, nil
}

// ensureListed ensures that listings show the marker or part that r has stored. On error it
// closes the response.
func (m *uploadManager) ensureListed(r *web.Request, resp *web.Response, size int64) error {
	err := m.call.uploadStore().EnsureListed(m.call.ctx, r, resp.Header, size)
	if err != nil {
		resp.Discard()
	}
	return err
}
