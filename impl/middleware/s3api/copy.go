package s3api

import (
	"cmp"
	"encoding/xml"
	"math"
	"net/http"
	"net/url"
	"strings"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/middleware/copy"
	"apus/impl/middleware/s3api/payload"
	"apus/impl/middleware/s3api/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// sourceObject is the source of a copy.
type sourceObject struct {
	bucket, key string
	query       url.Values // includes the version, if one was requested
	size        int64
	large       bool
	header      http.Header
	resp        *web.Response // set by openSource; nil once closed
}

// parseCopySource parses the x-amz-copy-source header.
func (c *call) parseCopySource() (*sourceObject, error) {
	path, rawQuery, _ := strings.Cut(c.header.Get(copySource), "?")
	o := &sourceObject{query: url.Values{}}
	o.bucket, o.key, _ = strings.Cut(strings.TrimPrefix(swift.Unquote(path), "/"), "/")
	for _, p := range web.ParseQuery(rawQuery) {
		if p.Name != "versionId" || o.query.Has("version-id") {
			return nil, s3err.Argument("X-Amz-Copy-Source", c.header.Get(copySource), "Unsupported copy source parameter.")
		}
		o.query.Set("version-id", p.Value)
	}
	return o, nil
}

// copier reads the source and writes the destination of CopyObject and UploadPartCopy.
type copier struct {
	call *call
	auth *authorizer
}

// openSource opens the source of a copy, or a byte range of it, and evaluates the
// client's conditions. The conditions, the metadata and checksum that are carried
// over, and the data all come from this one response, so a concurrent overwrite
// cannot mix two objects. The caller closes the result.
func (cp *copier) openSource(byteRange string) (*sourceObject, error) {
	c := cp.call
	o, err := c.parseCopySource()
	if err != nil {
		return nil, err
	}
	reader := cp.auth.forSource()
	if err := reader.checkSourceGrants(o); err != nil {
		return nil, sourceError(err)
	}
	r := reader.call.request(http.MethodGet, o.bucket, o.key)
	r.SetQuery(o.query)
	r.Header.Set("X-Newest", "true")
	if o.bucket == c.bucket && o.key == c.key { // a stale source would replace the current object
		info.RequireMajority(r)
	}
	if ranges, verdict := web.ParseRange(byteRange, math.MaxInt64); verdict == web.RangePartial && len(ranges) == 1 {
		r.Header.Set("Range", byteRange)
	}
	path := swiftPath(r)
	resp := c.next.Serve(c.ctx, r)
	if err := c.checkResponse(resourceRef{o.bucket, o.key, o.query.Get("version-id")}, resp); err != nil {
		return nil, err
	}
	// The caller reports an unsatisfiable range, with the size of the source.
	if !resp.OK() && resp.Status != http.StatusRequestedRangeNotSatisfiable {
		return nil, sourceError(cp.auth.maskMissingKey(c.translateError(r, path, resp), o.bucket, o.key))
	}
	if clientEtag(resp.Header) != "" && c.evaluatePreconditions(copySource+"-", resp.Header) != http.StatusOK {
		resp.Abandon()
		return nil, s3err.PreconditionFailed.New()
	}
	o.resp, o.header, o.size, o.large = resp, resp.Header, objectSize(resp), config.Truth(resp.Header.Get(largeObject))
	return o, nil
}

// forSource returns the authorizer for reads of a copy source. The right to write the destination does not apply
// to them, because the source may be a symlink or a large object that leads there.
func (a *authorizer) forSource() *authorizer {
	auth := a.narrowed()
	auth.readsSource = true
	return auth
}

// sourceError returns the error of a copy whose source cannot be read because of err.
func sourceError(err error) error {
	if isDeleteMarkerError(err) {
		return s3err.InvalidRequest.WithMessage("The source of a copy request may not specifically refer to a delete marker by version id.")
	}
	return err
}

// close releases the source unless writeCopy has consumed it.
func (o *sourceObject) close() {
	if o.resp != nil {
		o.resp.Abandon()
		o.resp = nil
	}
}

// writeCopy stores the open source with the PUT request r. It returns the copy's checksum, which
// has the given algorithm; without one the copy has no checksum.
func (cp *copier) writeCopy(r *web.Request, o *sourceObject, algorithm string) (resp *web.Response, sum string, err error) {
	switch size := o.resp.ContentLength; {
	case !o.resp.OK():
		return nil, "", s3err.InvalidRange.New()
	case size < 0 || size > cp.call.limits.MaxFileSize:
		return nil, "", s3err.EntityTooLarge.New()
	}
	clearUploadSysmeta(r.Header)
	r.Header.Set(swift.BackendRequireEtag, "true")
	o.header.Del(storageClassSysmeta) // a copy has only the class that it requests
	put := copy.Put(r, o.resp)
	put.Header.Del(listingOverride) // listings show the MD5 of the copy
	data := payload.Unverified(put.Body, put.ContentLength)
	if sum = o.inheritChecksum(put, algorithm, put.ContentLength); sum == "" {
		data.EnsureChecksum(algorithm)
		put.Body = data
		storeChecksum(put, data)
	}
	if resp, err = cp.call.do(put); err != nil {
		return nil, "", err
	}
	o.resp.Discard() // reads the end of the body, which keeps the connection
	o.resp = nil
	if id := o.header.Get("X-Object-Version-Id"); id != "" {
		resp.Header.Set("X-Copied-From-Version-Id", id)
	}
	return resp, cmp.Or(sum, checksumOf(data)), nil
}

// clearUploadSysmeta keeps a copy, which is a plain object, from inheriting the
// ETag and ID of a multipart upload.
func clearUploadSysmeta(h http.Header) {
	for _, name := range [...]string{etagSysmeta, oldEtagSysmeta, uploadIDSysmeta} {
		h.Set(name, "")
	}
}

type copyResult struct {
	XMLName      xml.Name
	LastModified string `xml:"LastModified"`
	ETag         string `xml:"ETag"`
	Sum          []checksumElement
}

// copyResponse returns the response to a successful copy.
func (c *call) copyResponse(resp *web.Response, name string, sum []checksumElement) (*web.Response, error) {
	resp.Discard()
	c.dates.toClient(resp.Header)
	at, _ := web.ParseDate(resp.Header.Get("Last-Modified"))
	result, err := xmlResponse(copyResult{
		XMLName: xml.Name{Space: namespace, Local: name}, LastModified: at.UTC().Format(xmlTimeLayout), ETag: `"` + clientEtag(resp.Header) + `"`, Sum: sum,
	})
	if err != nil {
		return nil, err
	}
	for _, name := range [...]string{"X-Object-Version-Id", "X-Copied-From-Version-Id", swift.BackendStoragePolicyIndex} {
		if v, ok := resp.Header[name]; ok {
			result.Header[name] = v
		}
	}
	reportEncryption(result, c.encrypts)
	return result, nil
}

// copyObject stores a copy with the source's metadata or with new metadata.
func (h *objectHandler) copyObject() (*web.Response, error) {
	c := h.call
	if v := c.header.Get(copyRange); v != "" {
		return nil, s3err.Argument("x-amz-copy-source-range", v, "Illegal copy header")
	}
	if v := c.header.Get("Range"); v != "" {
		return nil, s3err.Argument("Range", v, "RANGE is not supported in Copy!")
	}
	algorithm, err := h.sums.requestedAlgorithm()
	if err != nil {
		return nil, err
	}
	o, err := h.copier.openSource("")
	if err != nil {
		return nil, err
	}
	defer o.close()
	replaced := c.header.Get(metaDirective) == "REPLACE"
	changes := replaced || cmp.Or(algorithm, c.header.Get(sseHeader), c.header.Get(storageClassHeader)) != ""
	if !changes && o.bucket == c.bucket && o.key == c.key && len(o.query) == 0 {
		return nil, s3err.InvalidRequest.WithMessage("This copy request is illegal because it is trying to copy an object to itself " +
			"without changing the object's metadata, storage class, website redirect location or encryption attributes.")
	}
	r := c.request(http.MethodPut, c.bucket, c.key)
	if replaced {
		c.setObjectHeaders(r)
		r.Header.Set("X-Fresh-Metadata", "true")
		setDefaultContentType(r)
	} else if a := h.copier.auth; a.policy != nil && o.header.Get("X-Delete-At") != "" { // the copy inherits it
		if _, err := a.decide(a.policy, c.policyTarget("PutObject"), "DeleteObject"); err != nil {
			return nil, err
		}
	}
	if err := h.tags.setCopyTags(r, o); err != nil {
		return nil, err
	}
	if err := h.writer.setWriteOptions(r); err != nil {
		return nil, err
	}
	if err := h.config.noteMutableMeta(r); err != nil {
		return nil, err
	}
	resp, sum, err := h.copier.writeCopy(r, o, cmp.Or(algorithm, o.checksumAlgorithm(), h.sums.defaultAlgorithm()))
	if err != nil {
		return nil, err
	}
	return c.copyResponse(resp, "CopyObjectResult", checksumElements(sum))
}
