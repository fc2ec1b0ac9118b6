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

// importHandler serves the extensions of package imports. The versioned_writes filter keeps a bucket closed.
type importHandler struct {
	call *call
	auth *authorizer
}

// maxImportLead is how far an imported write may be dated ahead. The next write of a client must be able to follow it.
const maxImportLead = time.Minute

// imports reports whether the request claims to be that of an import.
func (c *call) imports() bool { return c.header[imports.SourceHeader] != nil }

// admitImport checks the headers of an import. It also refuses a client's write to a closed bucket before that has stored any part.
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

// admitReplica checks the headers of a write by another cluster's replication.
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

// mayImport reports whether more than an ACL has allowed the operation, whose effects include importAction.
func (h *importHandler) mayImport() bool {
	if c := h.call; c.isIAM() {
		return h.auth.policiesAllow(importAction, c.policyTarget(importAction)) || h.auth.newBucket && c.trusted
	}
	return h.call.swiftOwner || h.auth.byPolicy
}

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
	case !ok || at.Offset() != 0 || at.IsZero() || op.action != "PutObject" && op.action != "DeleteObject":
		return s3err.Argument(imports.TimestampHeader, text, "A timestamp has the form 1767225600.00001, and belongs to a new version.")
	case at.Time().After(c.clock.Now().Add(maxImportLead)):
		return s3err.Argument(imports.TimestampHeader, text, "The write is dated %s, which is in the future. Correct the clock of the source or of this cluster.", at.ISO())
	case c.isVersioned():
		c.importedAt = at
	case c.client.Method == http.MethodDelete:
		c.importedAt = at.BackdatedAt(c.clock.Now())
	default: // a repeated write may store other bytes
		c.importedAt = at.WithNonce(rand.Uint64())
	}
	return nil
}

// backdate gives the sub-request that writes the key the timestamp of an import, and reports whether it has.
func (c *call) backdate(r *web.Request, path swift.Path) bool {
	writesKey := path.Container == c.bucket && path.Object == c.key && (r.Method == http.MethodPut || r.Method == http.MethodDelete)
	if c.importedAt.IsZero() || c.key == "" || !writesKey {
		return false
	}
	r.Header.Set("X-Timestamp", cmp.Or(r.Header.Get("X-Timestamp"), c.importedAt.Internal())) // a completion has that of its record
	return true
}

// importedETag returns the ETag that an import has chosen for a multipart object, or "".
func (c *call) importedETag() string { return c.header.Get(imports.ETagHeader) }

// closeForImport makes the PUT r create a closed bucket, if the request is that of an import.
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

// endImport opens the bucket.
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
