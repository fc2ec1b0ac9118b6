package s3api

import (
	"cmp"
	"math/rand/v2"
	"net/http"
	"net/url"
	"time"

	"apus/impl/access"
	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/s3/imports"
	"apus/impl/s3/replication"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// importHandler serves the extensions with which "apus import" fills a bucket (package imports), and admits the writes of
// another cluster's replication. During an import the bucket is closed: the versioned_writes filter refuses all other
// writes.
type importHandler struct {
	call *call
	auth *authorizer
}

// maxImportLead is how far an imported write may be dated ahead. The next write of a client must be able to follow it.
const maxImportLead = time.Minute

// imports reports whether the request claims to be that of an import.
func (c *call) imports() bool { return c.header[imports.SourceHeader] != nil }

// admitImport runs before each operation. It checks the headers of an import or of another cluster's replication, and
// records in the request's Meta that it is one. It also refuses an ordinary client's multipart request to a bucket that
// is closed for an import, so that the client stores no parts.
func (h *importHandler) admitImport(op operation) error {
	c, source := h.call, h.call.header.Get(imports.SourceHeader)
	switch {
	case c.replicates() && !c.imports():
		return h.admitReplica(op)
	case c.header[replication.TagsHistoryHeader] != nil, c.header[replication.HoldHistoryHeader] != nil:
		return s3err.InvalidRequest.WithMessage("Only the write of a replica can have a history. It has the header %s.", replication.ReplicaHeader)
	case !c.imports() && (c.header[imports.TimestampHeader] != nil || c.header[imports.ETagHeader] != nil || op.action == importAction):
		return s3err.InvalidRequest.WithMessage("Only an import can send this request. It has the header %s.", imports.SourceHeader)
	case !c.imports() && !op.writesInternal:
		return nil
	case c.imports() && !h.mayImport():
		return s3err.AccessDenied.WithReason("import")
	case c.imports() && !imports.IsSource(source):
		return s3err.Argument(imports.SourceHeader, source, "The source of an import has 1 to 400 visible ASCII characters.")
	}
	if c.key != "" && !isRead(c.client.Method) {
		if bucket, err := c.container(c.bucket); err != nil {
			return err
		} else if closed := bucket.Sysmeta[imports.ClosedKey]; closed != source {
			return s3err.InvalidBucketState.WithMessage("%s", imports.Refusal(closed, source))
		}
	}
	if !c.imports() {
		return nil
	}
	c.client.Meta.Mu.Lock()
	c.client.Meta.Import = source
	c.client.Meta.Mu.Unlock()
	return h.parseWrite(op)
}

// admitReplica checks that the client may write a replica from another cluster, and that the bucket can take it. It then
// sets Meta.Replica and calls parseWrite.
func (h *importHandler) admitReplica(op operation) error {
	c := h.call
	if !h.mayImport() {
		return s3err.AccessDenied.WithReason("import")
	}
	bucket, err := c.container(c.bucket)
	switch {
	case err != nil:
		return err
	case bucket.Sysmeta[imports.ClosedKey] != "":
		return s3err.InvalidBucketState.WithMessage("%s", imports.Refusal(bucket.Sysmeta[imports.ClosedKey], ""))
	case !config.Truth(bucket.Sysmeta["versions-enabled"]):
		return s3err.InvalidBucketState.WithMessage("A bucket takes replicas only while its versioning is enabled.")
	case c.header[imports.TimestampHeader] != nil && (!c.isStrong() || c.query.Has("versionId")):
		return s3err.InvalidRequest.WithMessage("Only a new version in a strongly consistent storage policy can have a timestamp.")
	}
	c.client.Meta.Mu.Lock()
	c.client.Meta.Replica = true
	c.client.Meta.Mu.Unlock()
	return cmp.Or(c.checkHistories(), h.parseWrite(op))
}

// mayImport reports whether the client may import or write replicas. That takes the account's owner, or a policy that
// allows importAction. An ACL does not suffice. For clients other than IAM users, byPolicy shows that a policy does,
// because the authorizer has counted importAction among the operation's effects.
func (h *importHandler) mayImport() bool {
	if c := h.call; c.isIAM() {
		return h.auth.policiesAllow(importAction, c.policyTarget(importAction)) || h.auth.newBucket && c.trusted
	}
	return h.call.swiftOwner || h.auth.byPolicy
}

// parseWrite validates the headers with which an import or a replica keeps the ETag and the timestamp of its original. If
// there is a timestamp, it sets c.importedAt, which the write of the key then has instead of the current time (see
// backdate).
func (h *importHandler) parseWrite(op operation) error {
	c := h.call
	if etag, ok := c.header[imports.ETagHeader]; ok && !imports.IsETag(etag[0]) {
		return s3err.Argument(imports.ETagHeader, etag[0], "An ETag has 1 to 128 letters, digits and ._:+/-.")
	}
	text := c.header.Get(imports.TimestampHeader)
	if text == "" {
		return nil
	}
	at, ok := swift.ParseInternal([]byte(text))
	switch {
	// The timestamp must be nonzero and have no offset, and is valid only with the actions PutObject and DeleteObject.
	case !ok || at.Offset() != 0 || at.IsZero() || op.action != "PutObject" && op.action != "DeleteObject":
		return s3err.Argument(imports.TimestampHeader, text, "A timestamp has the form 1767225600.00001, and belongs to a new version.")
	case at.Time().After(c.clock.Now().Add(maxImportLead)):
		return s3err.Argument(imports.TimestampHeader, text, "The write is dated %s, which is in the future. Correct the clock of the source or of this cluster.", at.ISO())
	// The timestamp becomes the ID of the new version or delete marker, so it stays as it is.
	case c.isVersioned():
		c.importedAt = at
	// The tombstone also records the present time, from which storage nodes count reclaim_age.
	case c.client.Method == http.MethodDelete:
		c.importedAt = at.BackdatedAt(c.clock.Now())
	// A repeated write may store other bytes. A random offset keeps the two from having the same timestamp.
	default:
		c.importedAt = at.WithNonce(rand.Uint64())
	}
	return nil
}

// backdate sets X-Timestamp to c.importedAt if r is the PUT or DELETE of the request's key. It reports whether r is such
// a write with an imported timestamp.
func (c *call) backdate(r *web.Request, path swift.Path) bool {
	writesKey := path.Container == c.bucket && path.Object == c.key && (r.Method == http.MethodPut || r.Method == http.MethodDelete)
	if c.importedAt.IsZero() || c.key == "" || !writesKey {
		return false
	}
	// CompleteMultipartUpload has already set the timestamp that is in the upload's record.
	r.Header.Set("X-Timestamp", cmp.Or(r.Header.Get("X-Timestamp"), c.importedAt.Internal()))
	return true
}

// importedETag returns the ETag that an import has chosen for a multipart object, or "".
func (c *call) importedETag() string { return c.header.Get(imports.ETagHeader) }

// closeForImport serves the CreateBucket of an import. It makes the container PUT r create the bucket closed, so that
// only this import can write to it. It does nothing for other requests.
func (c *call) closeForImport(r *web.Request) error {
	if !c.imports() {
		return nil
	}
	p := c.policies.Default()
	if name := r.Header.Get(storagePolicyHeader); name != "" {
		p = c.policies.ByName(name)
	}
	if p != nil && !p.Strong {
		return s3err.InvalidRequest.WithMessage("An import needs a strongly consistent storage policy, and %s is not one.", p.Name)
	}
	if c.services.Notifier == nil { // it comes with that filter
		return s3err.InvalidRequest.WithMessage("An import needs the versioned_writes filter in the proxy's pipeline, which keeps the bucket closed.")
	}
	r.Header.Set(imports.ClosedSysmeta, c.header.Get(imports.SourceHeader))
	r.Header.Set("X-Container-Sysmeta-"+access.ImporterKey, c.identity().ImporterID())
	return nil
}

// getImport serves GET ?apus-import. For a bucket it returns the state of the import, and for a key the time of its last
// write or deletion.
func (h *importHandler) getImport() (*web.Response, error) {
	c := h.call
	bucket, err := c.container(c.bucket)
	if err != nil {
		return nil, err
	}
	closed := bucket.Sysmeta[imports.ClosedKey]
	if c.key == "" {
		return xmlResponse(imports.State{Source: cmp.Or(closed, bucket.Sysmeta[imports.OpenedKey]), Closed: closed != "", RoundsUp: !c.dates.down})
	} else if source := c.client.Meta.Import; closed != source {
		return nil, s3err.InvalidBucketState.WithMessage("%s", imports.Refusal(closed, source))
	}
	r := c.request(http.MethodHead, c.bucket, c.key)
	r.SetQuery(url.Values{"symlink": {"get"}, "multipart-manifest": {"get"}})
	info.RequireMajority(r)
	resp := c.next.Serve(c.ctx, r)
	if !resp.OK() && resp.Status != http.StatusNotFound {
		return nil, c.translateError(r, swiftPath(r), resp)
	}
	resp.Discard()
	return xmlResponse(imports.Key{LastWrite: backendTimestamp(resp.Header)})
}

// endImport serves DELETE ?apus-import, which opens the bucket to clients for good. Repeating it succeeds.
func (h *importHandler) endImport() (*web.Response, error) {
	c := h.call
	bucket, err := c.container(c.bucket)
	if err != nil {
		return nil, err
	}
	closed, source := bucket.Sysmeta[imports.ClosedKey], c.client.Meta.Import
	if cmp.Or(closed, bucket.Sysmeta[imports.OpenedKey]) != source {
		return nil, s3err.InvalidBucketState.WithMessage("%s", imports.Refusal(closed, source))
	} else if closed == "" {
		return web.Empty(http.StatusNoContent), nil
	}
	r := c.request(http.MethodPost, c.bucket, "")
	r.Header.Set(imports.ClosedSysmeta, "")
	r.Header.Set(imports.OpenedSysmeta, source)
	if err := c.doDiscard(r); err != nil {
		return nil, err
	}
	return web.Empty(http.StatusNoContent), nil
}
