package object

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"apus/impl/assert"
	"apus/impl/client/metaupdate"
	"apus/impl/storage/ballast"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/impl/web"
)

// post replaces the object's user metadata, and its content type if the request has one. The
// body and the sysmeta of the PUT are kept.
func (c *call) post(context.Context) *web.Response {
	resp := c.replaceMetadata()
	if resp.OK() || resp.Status == http.StatusConflict {
		if err := c.adoptAfterReplication(); err != nil {
			resp.Discard()
			return c.openErrorResponse(err)
		}
	}
	return resp
}

func (c *call) replaceMetadata() *web.Response {
	if err := c.checkDeleteAt(); err != nil {
		return web.Plain(http.StatusBadRequest, "%v", err)
	}
	if err := c.checkMetadata(); err != nil {
		return web.Plain(http.StatusBadRequest, "%v", err)
	}
	typeTime, err := c.contentTypeTime()
	if err != nil {
		return web.Plain(http.StatusBadRequest, "%v", err)
	}
	f, err := c.obj.Open(c.openOptions())
	var missing *diskfile.Missing
	switch {
	case errors.As(err, &missing):
		return web.NewResponse(http.StatusNotFound)
	case err != nil:
		return c.errorResponse(err)
	}
	f.Close()
	if !c.boolHeader(metaupdate.ExclusiveHeader) { // otherwise the proxy has read the lock, and keeps it in the new metadata
		if c.hasUncheckedLock(f.Metadata) {
			return web.NewResponse(http.StatusForbidden)
		}
		c.checkMetadataAtCommit(c.s.host.Clock.Now())
	}
	if !f.Timestamp().Before(c.time) && !f.ContentTypeTimestamp().Before(typeTime) {
		return conflict(f.Timestamp())
	}
	if resp := c.refuseLostTimestamp(f); resp != nil {
		return resp
	}
	md, ts := c.metadata(), c.time
	md[diskfile.KeyTimestamp] = c.time.Internal()
	queue := c.dequeueUpdates(f.Metadata.DeleteAt(), md.DeleteAt())
	if !f.Timestamp().Before(c.time) { // only the content type is newer
		if f.MetaMetadata == nil {
			return conflict(f.Timestamp())
		}
		md, ts, queue = f.MetaMetadata.Clone(), f.MetaMetadata.Timestamp(), nil
	} else if resp := c.enqueue(f.DataMetadata, md.DeleteAt()); resp != nil {
		return resp
	}
	contentType := c.chooseContentType(f, md, typeTime)
	assertPost(f, md, ts, contentType)
	listed := listedType(f, contentType)
	if err := c.prepareRow(http.MethodPut, c.postRow(f, md, contentType.time, listed)); err != nil {
		return c.errorResponse(err)
	}
	if err := c.obj.WriteMetadata(ts, md); err != nil {
		return c.commitErrorResponse(err)
	}
	if resp := c.updateContainers(queue); resp != nil {
		return resp
	}
	return c.postResponse(f, listed)
}

// postResponse returns the response to a POST that has replaced the metadata of f.
func (c *call) postResponse(f *diskfile.File, listed string) *web.Response {
	resp := web.NewResponse(http.StatusAccepted)
	resp.Header.Set(swift.BackendContentType, listed)
	if c.policy.Strong { // the vote is cast later, and may be for newer data than the sysmeta
		resp.Header.Set(swift.BackendDataTimestamp, f.DataTimestamp.Internal())
	}
	if c.boolHeader(metaupdate.ExclusiveHeader) {
		resp.Header.Set(metaupdate.ExclusiveHeader, "true")
	}
	for k, v := range f.Metadata {
		if isSysMeta(strings.ToLower(k)) {
			resp.Header.Set(k, v)
		}
	}
	return resp
}

// assertPost checks the metadata with which a POST replaces that of f, in a file with the timestamp ts.
func assertPost(f *diskfile.File, md diskfile.Metadata, ts swift.Timestamp, ct timestampedType) {
	assert.That(md.Timestamp() == ts, "a .meta file is named after the timestamp that it holds")
	assert.That(!ts.Before(f.Timestamp()), "the timestamp of an object's metadata never decreases")
	assert.That(!ct.time.Before(f.ContentTypeTimestamp()), "the timestamp of an object's content type never decreases")
	assert.That(ct.time == f.DataTimestamp || md[diskfile.KeyContentType] == ct.value, "a .meta file keeps a content type that a POST has set")
}

// contentTypeTime returns the timestamp of the request's content type, or zero if the request
// has none.
func (c *call) contentTypeTime() (swift.Timestamp, error) {
	if c.Header.Get("Content-Type") == "" {
		return swift.Timestamp{}, nil
	}
	if v := c.Header.Get("Content-Type-Timestamp"); v != "" {
		return swift.ParseTimestamp(v)
	}
	return c.time, nil
}

// timestampedType is a content type and the time at which it was set.
type timestampedType struct {
	value string
	time  swift.Timestamp
}

// chooseContentType returns the newer of the request's and the object's content types, and
// stores it in md unless it comes from the .data file.
func (c *call) chooseContentType(f *diskfile.File, md diskfile.Metadata, requested swift.Timestamp) timestampedType {
	ct := timestampedType{f.Metadata[diskfile.KeyContentType], f.ContentTypeTimestamp()}
	if requested.After(ct.time) {
		ct = timestampedType{c.Header.Get("Content-Type"), requested}
	} else if ct.time == f.DataTimestamp {
		return ct
	}
	md[diskfile.KeyContentType], md[diskfile.KeyContentTime] = ct.value, ct.time.Internal()
	return ct
}

// listedType returns the content type for the container listing. It preserves the swift_bytes
// parameter of the PUT's content type, which holds the size of a large object.
func listedType(f *diskfile.File, ct timestampedType) string {
	if ct.time != f.DataTimestamp {
		if _, bytes := swift.SplitSwiftBytes(f.DataMetadata[diskfile.KeyContentType]); bytes != "" {
			return ct.value + ";swift_bytes=" + bytes
		}
	}
	return ct.value
}

// postRow returns the listing row after a POST. It repeats the values of the PUT, whose update
// may not have reached the container.
func (c *call) postRow(f *diskfile.File, md diskfile.Metadata, typeTime swift.Timestamp, contentType string) map[string]string {
	row := map[string]string{
		"X-Size": f.Metadata[diskfile.KeyContentLength], "X-Content-Type": contentType,
		"X-Timestamp": f.DataTimestamp.Internal(), "X-Content-Type-Timestamp": typeTime.Internal(),
		"X-Meta-Timestamp": md[diskfile.KeyTimestamp], "X-Etag": f.Metadata[diskfile.KeyETag],
	}
	// For a fragment, use the ETag and size of the entire object.
	for field, key := range map[string]string{"X-Etag": "X-Object-Sysmeta-Ec-Etag", "X-Size": "X-Object-Sysmeta-Ec-Content-Length"} {
		if v, ok := f.Metadata[key]; ok {
			row[field] = v
		}
	}
	swift.ApplyUpdateOverrides(row, f.Metadata, nil)
	return row
}

// delete writes a tombstone, even if the object does not exist.
func (c *call) delete(ctx context.Context) *web.Response {
	old, resp := c.readPriorState()
	if resp != nil {
		return resp
	}
	if c.hasUncheckedLock(old.metadata) {
		return web.NewResponse(http.StatusForbidden)
	}
	status, md := http.StatusNoContent, old.metadata
	if old.file == nil && !old.unreadable {
		md = old.missing.Metadata // set if the object has expired
		status = http.StatusNotFound
	}
	if status == http.StatusNoContent && !old.time.Before(c.time) {
		status = http.StatusConflict
	}
	if v, ok := c.Header["X-If-Delete-At"]; ok {
		if resp := c.ifDeleteAt(strings.Join(v, ","), old, md); resp != nil {
			return resp
		}
		status = http.StatusNoContent
	}
	if old.time.IsZero() && ballast.Enabled(c.s.host.FS) { // the tombstone replaces nothing
		c.obj.Priority = max(c.obj.Priority, ballast.Freeing)
		if err := c.obj.Admit(0); err != nil {
			return c.errorResponse(err)
		}
	}
	if old.time.Before(c.time) {
		c.checkMetadataAtCommit(c.s.host.Clock.Now()) // the timestamp may be backdated
		c.prepareDeletedRow()
		if err := c.obj.Delete(c.time); swift.Is(err, swift.Conflict) {
			// A newer write committed in the meantime. Retry, to respond as if it had been
			// there from the start; it remains newer, so there is only one retry. For a
			// replication request, it may have been there already as another fragment.
			c.Header.Del(swift.BackendSsyncFragIndex)
			return c.delete(ctx)
		} else if err != nil {
			return c.commitErrorResponse(err)
		}
		if resp := c.updateContainers(c.dequeueUpdates(md.DeleteAt(), 0)); resp != nil {
			return resp
		}
	}
	assert.That(status != http.StatusNoContent || old.time.Before(c.time), "a DELETE gets 204 only if it has written a tombstone")
	latest := c.time
	if old.time.After(latest) {
		latest = old.time
	}
	resp = web.NewResponse(status)
	resp.Header.Set(swift.BackendTimestamp, latest.Internal())
	resp.Header.Set(swift.BackendContentType, md[diskfile.KeyContentType])
	if c.policy.Strong && old.time.Before(c.time) {
		resp.Header.Set(swift.BackendNewTombstone, "true")
	}
	reportReplacedUpload(resp, old)
	return resp
}

// ifDeleteAt rejects an expirer's DELETE if the object's expiration time has changed.
func (c *call) ifDeleteAt(v string, old priorState, md diskfile.Metadata) *web.Response {
	want, err := swift.ParseTimestamp(v)
	switch {
	case err != nil:
		return web.HTML(http.StatusBadRequest, "Bad X-If-Delete-At header value")
	case old.time.IsZero():
		return web.NewResponse(http.StatusNotFound)
	case !old.time.Before(c.time):
		return web.NewResponse(http.StatusConflict)
	case swift.NewTimestamp(md.DeleteAt()*swift.TicksPerSecond, 0) != want:
		return web.HTML(http.StatusPreconditionFailed, "X-If-Delete-At and X-Delete-At do not match")
	}
	return nil
}
