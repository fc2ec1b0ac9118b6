package s3api

import (
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// objectHandler serves GetObject, HeadObject, GetObjectAttributes, PutObject and CopyObject.
type objectHandler struct {
	call      *call
	config    *bucketConfig
	versions  *versioningHandler
	sums      *checksummer
	tags      *taggingHandler
	lifecycle *lifecycleHandler
	writer    *objectWriter
	copier    *copier
}

// getObject serves GetObject and HeadObject, for an object, a version or a part.
func (h *objectHandler) getObject() (*web.Response, error) {
	c := h.call
	if c.client.Method == http.MethodGet && c.sig.Version == 4 { // in a presigned URL, Amazon checks this only for GetObject
		if err := c.sig.Content.CheckFormat(); err != nil {
			return nil, err
		}
	}
	part, err := c.partNumber("", false)
	if err != nil {
		return nil, err
	}
	overrides, err := h.responseOverrides()
	if err != nil {
		return nil, err
	}
	resp, err := h.read(part, c.background)
	// BrokenUpload means that the parts of a large object do not match its manifest. Read it again from a majority.
	if hasErrorCode(err, s3err.BrokenUpload) { // the manifest may come from a replica that has missed its deletion
		resp, err = h.read(part, true)
	}
	if err != nil {
		return nil, err
	}
	reportEncryption(resp, c.isEncrypted(resp))
	if resp.Status == http.StatusOK || resp.Header.Get("Content-Range") != "" {
		h.lifecycle.addExpirationHeader(resp, resp.Header, objectSize(resp))
	}
	if err := h.adjustResponse(resp); err != nil {
		resp.Abandon()
		return nil, err
	}
	c.addReplicationStatus(resp.Header)
	c.showToReplication(resp.Header)
	addTagCount(resp.Header)
	addLockHeaders(resp.Header)
	if err := h.sums.addToResponse(resp); err != nil {
		resp.Abandon()
		return nil, err
	}
	maps.Copy(resp.Header, overrides)
	return resp, nil
}

// read sends the sub-request of a GET or HEAD, with the client's version, range and conditions. part is the requested part
// number, if any. With fromMajority, a majority of the replicas must respond.
func (h *objectHandler) read(part int64, fromMajority bool) (*web.Response, error) {
	c := h.call
	r := c.request(c.client.Method, c.bucket, c.key)
	query := url.Values{}
	if c.query.Has("partNumber") {
		query.Set("part-number", strconv.FormatInt(part, 10))
		r.Header.Set(swift.BackendSloAllowEmptyPart, "true")
	}
	if err := h.versions.addVersionID(query); err != nil {
		return nil, err
	}
	r.SetQuery(query)
	for _, name := range [...]string{"Range", "If-Range"} {
		if v, ok := c.header[name]; ok {
			r.Header[name] = v
		}
	}
	maps.Copy(r.Header, preconditions(c.header, ""))
	c.dates.toSwift(r.Header)
	useS3Etag(r)
	if fromMajority {
		info.RequireMajority(r)
	}
	return c.readAuthorized(c.object(), r)
}

// useS3Etag makes the conditions of r refer to the ETag that S3 clients see (clientEtag), which differs from Swift's for
// large objects. A multipart object has that ETag in its sysmeta, so Swift is told to compare with the sysmeta. Other
// large objects are shown as "etag-N", so Swift is given the ETag without that suffix.
func useS3Etag(r *web.Request) {
	hasETagCondition := false
	for _, name := range [...]string{"If-Match", "If-None-Match"} {
		list := r.Header.Get(name)
		if list == "" {
			continue
		}
		hasETagCondition = true
		r.Header.Set(name, expandEtags(list))
	}
	if v := r.Header.Get("If-Range"); v != "" { // a single value, not a list
		hasETagCondition = true
		if plain, ok := strings.CutSuffix(web.BareETag(v), "-N"); ok {
			r.Header.Set("If-Range", plain)
		}
	}
	if hasETagCondition {
		web.AddEtagIsAt(r, etagSysmeta)
		web.AddEtagIsAt(r, oldEtagSysmeta)
	}
}

// adjustResponse changes Swift's response to a GET or HEAD in three cases where S3 responds differently:
//
//   - If one condition calls for 304 and another for 412, Swift can respond with 304. S3 responds with 412.
//   - Swift ignores the part number for an object that is not a static large object. In S3 such an object has a single
//     part, so partNumber=1 gets 206 with the entire object, and a higher number gets an error.
//   - Swift ignores Range in a HEAD. S3 responds with the status and the headers of the corresponding GET.
func (h *objectHandler) adjustResponse(resp *web.Response) error {
	c := h.call
	if resp.Status == http.StatusNotModified {
		if status, condition := c.evaluatePreconditions("", resp.Header); status == http.StatusPreconditionFailed {
			return s3err.PreconditionFailed.New("Condition", condition)
		}
	}
	if resp.Status != http.StatusOK || resp.ContentLength < 0 {
		return nil
	}
	size := resp.ContentLength
	if !config.Truth(resp.Header.Get(largeObject)) {
		part, err := c.partNumber("1", true)
		if err != nil {
			return err
		}
		if part == 1 && size > 0 { // Content-Range cannot describe zero bytes
			setPartialContent(resp, web.Range{End: size}, size)
			return nil
		}
	}
	if c.client.Method != http.MethodHead {
		return nil
	}
	// The client's If-Range must be compared with the ETag and the date as S3 clients see them.
	shown := http.Header{"Etag": {clientEtag(resp.Header)}, "Last-Modified": resp.Header["Last-Modified"]}
	c.dates.toClient(shown)
	if !web.RangeApplies(c.client, shown) {
		return nil
	}
	ranges, verdict := web.ParseRange(c.header.Get("Range"), size)
	switch {
	case verdict == web.RangeUnsatisfiable:
		return invalidRange(c.header.Get("Range"), size)
	case verdict == web.RangePartial && len(ranges) == 1:
		setPartialContent(resp, ranges[0], size)
	}
	return nil
}

// setPartialContent gives resp the status and headers of a 206 for the range r of an object. It does not cut the body.
func setPartialContent(resp *web.Response, r web.Range, size int64) {
	resp.Status = http.StatusPartialContent
	resp.Header.Set("Content-Range", web.ContentRange(r, size))
	resp.SetLength(r.Len())
}

// putObject serves PutObject and CopyObject.
func (h *objectHandler) putObject() (*web.Response, error) {
	c := h.call
	if c.header.Get(copySource) != "" {
		return h.copyObject()
	}
	r := c.request(http.MethodPut, c.bucket, c.key)
	c.setObjectHeaders(r)
	setDefaultContentType(r)
	if err := h.tags.setObjectTags(r); err != nil {
		return nil, err
	}
	if err := h.writer.setWriteOptions(r); err != nil {
		return nil, err
	}
	if err := h.config.noteMutableMeta(r); err != nil {
		return nil, err
	}
	algorithm, err := h.sums.objectAlgorithm()
	if err != nil {
		return nil, err
	}
	resp, err := h.writer.store(r, algorithm)
	if err != nil {
		return nil, err
	}
	result := h.writer.storedResponse(resp)
	h.lifecycle.addExpirationHeader(result, r.Header, r.ContentLength)
	return result, nil
}
