package s3api

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"

	"apus/impl/config"
	"apus/impl/multipart"
	"apus/impl/multipart/collector"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// watchManifests sets web.Meta.ManifestReplaced, which queues a hint for the collector when a request
// of either API, or a sub-request of it, has overwritten or deleted the manifest of an upload.
// Concurrent sub-requests share the hook, so it is set once and has its own copy of the request.
// The Proof of a signed request must be set by then, or the authtoken filter may refuse the hint.
func (f *filter) watchManifests(req *web.Request) {
	m := req.Meta
	m.Mu.Lock()
	defer m.Mu.Unlock()
	if m.ManifestReplaced != nil {
		return
	}
	client := req.Sub(req.Method, req.Path, req.Source)
	client.Logged = req.Logged
	m.ManifestReplaced = func(ctx context.Context, object swift.Path, uploadID string) {
		store := (&call{filter: f, client: client}).uploadStore()
		if err := store.Queue(context.WithoutCancel(ctx), multipart.UploadOf(object, uploadID), false); err != nil {
			m.Log.Warn("the parts of a replaced object are left for the collector's sweep", "path", object.String(), "err", err)
		}
	}
}

// largeDeletion is the deletion of a static large object.
type largeDeletion struct {
	call    *call
	key     string
	version url.Values
	header  http.Header     // of the object, read before the deletion
	foreign []manifestPart  // segments that are not parts of a multipart upload
	deleted map[string]bool // the paths of those that have been dealt with
	strong  bool            // the bucket's policy
	upload  multipart.Upload
}

// trackParts is called before an object or version is deleted. The caller calls release
// afterwards, whatever the outcome: if a large object is gone, release frees its parts.
func trackParts(c *call, key string, version url.Values) (release func(), err error) {
	d := &largeDeletion{call: c.detached(), key: key, version: version}
	if large, err := d.prepare(); !large || err != nil {
		return func() {}, err
	}
	return func() {
		if err := d.release(); err != nil {
			c.client.Meta.Log.Warn("the parts of a deleted object could not be freed", "path", c.client.Path, "err", err)
		}
	}, nil
}

// reader returns a trusted copy of the call, for reading the object that is to be deleted. A client that may delete an
// object need not have the right to read it.
func (d *largeDeletion) reader() *call {
	own := *d.call
	own.key, own.trusted = d.key, true
	return &own
}

// head returns the header of the object or version, or nil if it does not exist or is not a static large object.
func (d *largeDeletion) head(majority bool) (http.Header, error) {
	query := url.Values{"symlink": {"get"}}
	maps.Copy(query, d.version)
	resp, err := d.reader().headNewest(d.key, query, majority || d.call.background)
	if hasErrorCode(err, s3err.AccessDenied) { // the client may not list the segments of a dynamic large object
		query.Set("multipart-manifest", "get")
		if raw, rawErr := d.reader().headNewest(d.key, query, majority || d.call.background); rawErr != nil || !config.Truth(raw.Header.Get(largeObject)) {
			resp, err = raw, rawErr
		}
	}
	if hasErrorCode(err, s3err.NoSuchKey) || hasErrorCode(err, s3err.NoSuchBucket) || err == nil && !config.Truth(resp.Header.Get(largeObject)) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return resp.Header, nil
}

// prepare reports whether the deletion removes a static large object. It does not if versioning keeps the object as a
// version. prepare records the object's header in d, with the multipart upload or the other segments of which it
// consists.
func (d *largeDeletion) prepare() (large bool, err error) {
	if !d.call.allowMultipart {
		return false, nil
	}
	have, err := d.call.container(d.call.bucket)
	if err != nil {
		return false, nil // the DELETE reports any problem with the bucket
	}
	d.strong = d.call.policies.IsStrong(have.PolicyIndex)
	if id := d.version.Get("version-id"); id != "" && id != "null" && have.VersionsContainer() == "" {
		return false, nil // the DELETE removes nothing
	}
	if !d.version.Has("version-id") && have.VersionsContainer() != "" && !config.Truth(have.Sysmeta["versions-enabled"]) {
		d.version = url.Values{"version-id": {"null"}} // with versioning suspended a delete marker replaces it
	}
	if d.header, err = d.head(false); d.header == nil {
		return false, err
	}
	d.upload = multipart.Upload{
		Account: d.call.account(), Bucket: d.call.bucket, Key: d.key, ID: d.header.Get(uploadIDSysmeta),
		Container: d.call.bucket + uploadsSuffix + d.header.Get(objectPartsSysmeta),
	}
	if !d.version.Has("version-id") {
		bucket, _, err := d.call.uploadStore().Head(d.call.ctx, d.upload.Object().Parent())
		if err != nil || config.Truth(bucket.Get("X-Container-Sysmeta-Versions-Enabled")) { // it becomes a version
			return false, err
		}
	}
	if d.upload.ID != "" {
		return true, nil
	}
	pieces, err := d.reader().manifestOf(d.key, d.version, d.header, true)
	if err != nil { // no error if a write has replaced the manifest since the HEAD
		if gone, _, _ := d.gone(); gone {
			err = nil
		} else if hasErrorCode(err, s3err.PreconditionFailed) {
			err = s3err.ServiceUnavailable.WithReason("overwritten")
		}
		return false, err
	}
	for _, p := range pieces {
		switch u, isPart := d.uploadOf(p); {
		case isPart && u.Object() == d.upload.Object(): // from before manifests had the upload id
			d.upload = u
		case !isPart && !d.call.background:
			d.foreign = append(d.foreign, p)
		}
	}
	return true, nil
}

// uploadOf returns the multipart upload of which a segment is a part.
func (d *largeDeletion) uploadOf(p manifestPart) (u multipart.Upload, isPart bool) {
	u, number, _ := multipart.Parse(multipart.SegmentPath(d.call.account(), p.Path))
	return u, number > 0 && objectlock.IsUploadID(u.ID) // a Swift client's segment can have a similar name
}

func (d *largeDeletion) manifestETag() string { return web.BareETag(d.header.Get("X-Manifest-Etag")) }

// gone reports whether a majority shows that the manifest that prepare has read was deleted or
// replaced, and whether there is a large object in its place.
func (d *largeDeletion) gone() (gone, large bool, err error) {
	now, err := d.head(true)
	return err == nil && (now == nil || web.BareETag(now.Get("X-Manifest-Etag")) != d.manifestETag()), now != nil, err
}

// release runs after the DELETE, and frees the segments and parts if the manifest is really gone. It deletes a Swift
// client's segments itself. Parts are queued for the collector, the daemon that deletes unused parts. In an eventually
// consistent policy, release deletes them itself if no collector is running.
func (d *largeDeletion) release() error {
	gone, large, err := d.gone()
	if !gone {
		return err
	}
	if len(d.foreign) > 0 && !large { // a newer manifest may have the same segments
		if err := d.deleteForeign(d.manifestETag()); err != nil {
			return err
		}
	}
	if d.upload.ID == "" {
		return nil
	}
	store := d.call.uploadStore()
	record, err := d.call.loadRecord(d.upload)
	if err == nil && record.State == multipart.Open {
		// Another proxy completed this upload; close its record so that the parts can be
		// deleted.
		done := record.With(multipart.Completed)
		done.Result = multipart.Result{
			Timestamp: multipart.Timestamp(d.header).Internal(), ETag: d.header.Get(etagSysmeta), Version: versionOf(d.header),
		}
		if record, err = store.Swap(d.call.ctx, record, done); errors.Is(err, multipart.ErrConflict) {
			err = nil // a repeated completion may have claimed the parts
		}
	}
	if err == nil {
		err = store.Queue(d.call.ctx, d.upload, false)
	}
	if err != nil || !record.Closed() {
		return err
	}
	// A cluster with a strong policy has apus's expirers, which run the collector. Its grace period lets downloads in
	// progress finish.
	if d.strong {
		return nil
	}
	if running, err := store.HasCollector(d.call.ctx); running || err != nil {
		return err
	}
	_, err = collector.CollectNow(d.call.ctx, &multipart.Finder{Store: store}, record)
	return err
}

// deleteForeign deletes the segments of a large object that was written through the Swift API, as Swift's s3api does. It
// keeps them if a version has the same manifest, whose ETag is etag, or if an archive of legacy versioning may have it.
func (d *largeDeletion) deleteForeign(etag string) error {
	bucket, err := d.call.container(d.call.bucket)
	if err != nil || bucket.HasArchive() {
		return err
	}
	if bucket.VersionsContainer() != "" {
		if used, err := d.call.uploadStore().HasVersion(d.call.ctx, d.upload, etag); used || err != nil {
			return err
		}
	}
	d.deleted = map[string]bool{}
	return d.deleteSegments(d.foreign, maxManifestDepth)
}

// maxManifestDepth is the number of levels of nested manifests that the slo filter serves.
const maxManifestDepth = 10

// deleteSegments deletes segments, including those of nested manifests. It leaves parts to the collector,
// because other manifests may name them, and keeps a nested manifest that has been replaced.
func (d *largeDeletion) deleteSegments(segments []manifestPart, depth int) (first error) {
	for _, p := range segments { // also after an error, because no manifest names the others any more
		if !d.deleted[p.Path] { // a second DELETE could remove an object that a client has written since the first
			d.deleted[p.Path] = true
			first = cmp.Or(first, d.deleteSegment(p, depth))
		}
	}
	return first
}

// deleteSegment deletes one segment, unless it is a part of a multipart upload. If the segment is itself a static large
// object, it first deletes the segments of that object, down to depth levels.
func (d *largeDeletion) deleteSegment(p manifestPart, depth int) error {
	path := multipart.SegmentPath(d.call.account(), p.Path)
	if _, isPart := d.uploadOf(p); isPart || !path.IsObject() {
		return nil
	}
	if h, _, _ := d.call.uploadStore().Head(d.call.ctx, path); config.Truth(h.Get(largeObject)) {
		if depth == 0 || h.Get(sloEtag) != p.Etag {
			return nil
		}
		nested, err := d.call.manifestIn(path.Container, path.Object, nil, h, true)
		if err == nil {
			err = d.deleteSegments(nested, depth-1)
		}
		if err != nil {
			return err
		}
	}
	resp, err := d.call.do(d.call.request(http.MethodDelete, path.Container, path.Object))
	if err == nil {
		resp.Discard()
	} else if !hasErrorCode(err, s3err.NoSuchKey) && !hasErrorCode(err, s3err.NoSuchBucket) {
		return err
	}
	return nil
}
