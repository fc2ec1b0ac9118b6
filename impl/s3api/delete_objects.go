package s3api

import (
	"encoding/xml"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"apus/impl/s3/document"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/impl/web/heartbeat"
)

// deleteEntry is one object in a DeleteObjects request.
type deleteEntry struct {
	key, version string
	conditions   http.Header
	versioned    bool
}

type deleteResult struct {
	XMLName xml.Name     `xml:"http://s3.amazonaws.com/doc/2006-03-01/ DeleteResult"`
	Deleted []deletedRow `xml:"Deleted"`
	Errors  []failedRow  `xml:"Error"`
}

type deletedRow struct {
	Key       string `xml:"Key"`
	VersionID string `xml:"VersionId,omitempty"`
	Marker    bool   `xml:"DeleteMarker,omitempty"` // a marker was created, or the deleted version was one
	MarkerID  string `xml:"DeleteMarkerVersionId,omitempty"`
}

type failedRow struct {
	Key       string `xml:"Key"`
	VersionID string `xml:"VersionId,omitempty"`
	Code      string `xml:"Code"`
	Message   string `xml:"Message"`
}

// deleteHandler serves DeleteObject and DeleteObjects.
type deleteHandler struct {
	call     *call
	auth     *authorizer
	versions *versioningHandler
	remover  *objectRemover
}

// deleteObjects deletes the listed objects, several at a time.
func (h *deleteHandler) deleteObjects() (*web.Response, error) {
	c := h.call
	slot := c.largeDeletes.ticketFor(c.client.ContentLength)
	defer slot.close()
	list, quiet, err := h.parseDeleteRequest(slot)
	if err != nil {
		return nil, err
	}
	if h.auth.rules == nil { // otherwise the policy decides for each key
		err = c.doDiscard(c.request("HEAD", c.bucket, ""))
	}
	denied := hasErrorCode(err, s3err.AccessDenied)
	if err != nil && !denied {
		return nil, err
	}
	result := deleteResult{}
	if denied {
		for _, d := range list {
			result.Errors = append(result.Errors, d.errorRow(err))
		}
		return streamingXMLResponse(result)
	}
	next := list
	for len(next) > 0 && c.ctx.Err() == nil { // stop if the client has disconnected
		batch := distinctKeys(next[:min(len(next), int(c.deleteConcurrency))])
		next = next[len(batch):]
		for i, outcome := range heartbeat.Each(batch, h.deleteOne) {
			switch {
			case outcome.err != nil:
				result.Errors = append(result.Errors, batch[i].errorRow(outcome.err))
			case !quiet:
				result.Deleted = append(result.Deleted, outcome.row)
			}
		}
	}
	return streamingXMLResponse(result)
}

// distinctKeys returns the longest prefix of a list in which no key repeats. Deletions of one key thus run one after
// another: they take effect in the client's order, and do not contend for the key's link to its current version.
func distinctKeys(list []deleteEntry) []deleteEntry {
	seen := map[string]bool{}
	for i, d := range list {
		if seen[d.key] {
			return list[:i]
		}
		seen[d.key] = true
	}
	return list
}

// parseDeleteRequest reads the DeleteObjects document. A checksum is required, because a
// corrupt document would delete the wrong objects.
func (h *deleteHandler) parseDeleteRequest(slot *ticket) (list []deleteEntry, quiet bool, err error) {
	c := h.call
	const perKey = 2 // times the longest name, to allow for markup
	slot.hold(c.ctx, receiveLease)
	text, err := c.readDocument(min(perKey*c.maxDeletes*int64(c.limits.MaxObjectNameLength), 10<<20))
	if err != nil {
		return nil, false, err
	}
	if len(text) == 0 {
		return nil, false, s3err.MissingRequestBody.New()
	}
	if !c.hasChecksum {
		return nil, false, s3err.InvalidRequest.WithMessage("Missing required header for this request: Content-MD5 OR x-amz-checksum-*")
	}
	slot.hold(c.ctx, processLease)
	doc, err := document.ParseList(text, "Delete", int(c.maxDeletes))
	if err != nil {
		return nil, false, err
	}
	objects := doc.All("Object")
	if len(objects) == 0 || int64(len(objects)) > c.maxDeletes {
		return nil, false, s3err.MalformedXML.New()
	}
	for _, o := range objects {
		key, ok := o.Value("Key")
		if !ok || !fitsHeaders(o) {
			return nil, false, s3err.MalformedXML.New()
		}
		if key == "" {
			return nil, false, s3err.UserKeyMustBeSpecified.New()
		}
		if err := c.checkKey(key); err != nil {
			return nil, false, err
		}
		d := deleteEntry{key: key, conditions: http.Header{"If-Match": {o.TrimmedValue("ETag")}, ifSize: {o.TrimmedValue("Size")}, ifModified: {o.TrimmedValue("LastModifiedTime")}}}
		d.version, d.versioned = o.Value("VersionId")
		if d.versioned && d.version != "null" && !c.supportsVersioning() {
			return nil, false, s3err.NotImplemented.WithMessage("Object versioning is not enabled on this server.")
		}
		list = append(list, d)
	}
	return list, strings.EqualFold(doc.TrimmedValue("Quiet"), "true"), nil
}

// maxDeleteField bounds the version id and each condition of an object in DeleteObjects.
const maxDeleteField = 1024

// fitsHeaders reports whether the fields of an object, other than its key, can be sent to
// storage nodes as headers and parameters.
func fitsHeaders(object *document.Element) bool {
	return !slices.ContainsFunc(object.Children, func(e *document.Element) bool {
		return e.Name != "Key" && (len(e.Text) > maxDeleteField || hasControl(strings.TrimSpace(e.Text)))
	})
}

// deleteOutcome is the result of deleting one deleteEntry.
type deleteOutcome struct {
	row deletedRow
	err error
}

// deleteOne authorizes and deletes one entry of DeleteObjects. A missing object counts as deleted.
func (h *deleteHandler) deleteOne(d deleteEntry) deleteOutcome {
	outcome := deleteOutcome{row: deletedRow{Key: d.key, VersionID: d.version}}
	object := resourceRef{h.call.bucket, d.key, d.version}
	auth, err := h.auth.authorizeDelete(&d)
	if err == nil && d.version != "" && !validVersionID(d.version) {
		err = object.noSuchVersion()
	}
	if err != nil {
		outcome.err = err
		return outcome
	}
	resp, err := h.remover.withAuthorizer(auth).remove(d.key, object.versionQuery(), func(r *web.Request) error {
		return h.call.translateWriteConditions(r, d.conditions)
	})
	if err != nil {
		if !hasErrorCode(err, s3err.NoSuchKey) {
			outcome.err = err
		}
		return outcome
	}
	// translateHeader returns a name for this header only if the content type is that of a delete marker.
	if name, _ := translateHeader(swift.BackendContentType, resp.Header.Get(swift.BackendContentType)); name != "" {
		outcome.row.Marker, outcome.row.MarkerID = true, resp.Header.Get("X-Object-Version-Id")
	}
	return outcome
}

func (d *deleteEntry) errorRow(err error) failedRow {
	row := failedRow{Key: d.key, VersionID: d.version, Code: string(s3err.InternalError), Message: "We encountered an internal error. Please try again."}
	if f, ok := errors.AsType[*s3err.Error](err); ok {
		row.Code, row.Message = string(f.Code), f.Message
	}
	return row
}

// deleteObject deletes an object or a version. It succeeds for a missing one if the bucket
// exists.
func (h *deleteHandler) deleteObject() (*web.Response, error) {
	c := h.call
	id := c.query.Get("versionId")
	query := url.Values{}
	absent := web.Empty(http.StatusNoContent)
	if id != "" {
		absent.Header.Set("x-amz-version-id", id)
	}
	// NoSuchVersion is ignored here, because it rests on the bucket's cached settings. The versioning filter decides
	// instead.
	if err := h.versions.addVersionID(query); err != nil && !hasErrorCode(err, s3err.NoSuchVersion) {
		return nil, err
	}
	resp, err := h.remover.remove(c.key, query, c.setWriteConditions)
	if hasErrorCode(err, s3err.NoSuchKey) {
		if _, err := c.container(c.bucket); err != nil {
			return nil, err
		}
		return absent, nil
	}
	if err != nil {
		return nil, err
	}
	return headerOnlyResponse(resp, http.StatusNoContent), nil
}
