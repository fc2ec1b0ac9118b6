package s3api

import (
	"cmp"
	"encoding/xml"
	"net/http"
	"net/url"
	"strings"

	"apus/impl/access"
	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/s3/chunks"
	"apus/impl/s3/notification"
	"apus/impl/s3/payload"
	"apus/impl/s3/s3err"
	"apus/impl/s3/tags"
	"apus/impl/swift"
	"apus/impl/swift/effect"
	"apus/impl/web"
	"apus/impl/web/objectcopy"
)

// sourceObject is the open source of a copy.
type sourceObject struct {
	size   int64
	large  bool
	header http.Header
	resp   *web.Response // nil once closed
}

// parseCopySource parses x-amz-copy-source, "bucket/key" with an optional versionId parameter. The name is
// encoded like a query parameter, so "+" is a space. The result is zero without the header.
func (c *call) parseCopySource() (resourceRef, error) {
	if c.header[copySource] == nil {
		return resourceRef{}, nil
	}
	value := c.header.Get(copySource)
	invalid := func(message string) (resourceRef, error) {
		return resourceRef{}, s3err.Argument("x-amz-copy-source", value, "%s", message)
	}
	path, rawQuery, _ := strings.Cut(value, "?")
	name, err := url.QueryUnescape(path)
	if err != nil && strings.Contains(path, " ") { // the client has encoded at most the bytes beyond ASCII, which Python Swift allows
		name, err = swift.Unquote(path), nil
	}
	if err != nil || !validName(name) {
		return invalid("Invalid copy source encoding: the name must be URL-encoded UTF-8.")
	}
	var source resourceRef
	source.bucket, source.key, _ = strings.Cut(strings.TrimPrefix(name, "/"), "/")
	if source.bucket == "" || source.key == "" {
		return invalid("Copy Source must mention the source bucket and key: sourcebucket/sourcekey")
	}
	for i, p := range web.ParseQuery(rawQuery) {
		switch source.version = p.Value; {
		case p.Name != "versionId" || i > 0:
			return invalid("Unsupported copy source parameter.")
		case p.Value == "":
			return invalid("Version id cannot be the empty string")
		}
	}
	if max(len(source.bucket), len(source.key), len(source.version)) > c.limits.MaxObjectNameLength {
		return invalid("The copy source is too long.")
	}
	return source, nil
}

// versionQuery returns the query of a sub-request for the object's version, if it names one.
func (r resourceRef) versionQuery() url.Values {
	if r.version == "" {
		return url.Values{}
	}
	return url.Values{"version-id": {r.version}}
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
	c, source := cp.call, cp.call.source
	reader := cp.auth.forSource()
	if err := reader.checkSourceGrants(source); err != nil {
		return nil, sourceError(err, source)
	}
	if err := c.checkVersionID(source); err != nil {
		return nil, cp.auth.maskMissingKey(reader.call.maskSettingsError(err, source), source.bucket, source.key)
	}
	r := reader.call.request(http.MethodGet, source.bucket, source.key)
	r.SetQuery(source.versionQuery())
	r.Header.Set("X-Newest", "true")
	if source.bucket == c.bucket && source.key == c.key { // a stale source would replace the current object
		info.RequireMajority(r)
	}
	if byteRange != "" {
		r.Header.Set("Range", byteRange)
	}
	path := swiftPath(r)
	resp := c.next.Serve(c.ctx, r)
	if err := c.checkResponse(source, resp); err != nil {
		return nil, err
	}
	// The caller reports an unsatisfiable range, with the size of the source.
	if !resp.OK() && resp.Status != http.StatusRequestedRangeNotSatisfiable {
		return nil, sourceError(cp.auth.maskMissingKey(c.translateError(r, path, resp), source.bucket, source.key), source)
	}
	if status, condition := c.evaluatePreconditions(copySource+"-", resp.Header); status != http.StatusOK && clientEtag(resp.Header) != "" {
		resp.Abandon()
		return nil, s3err.PreconditionFailed.New("Condition", "x-amz-copy-source-"+condition)
	}
	return &sourceObject{resp: resp, header: resp.Header, size: objectSize(resp), large: config.Truth(resp.Header.Get(largeObject))}, nil
}

// forSource returns the authorizer for reads of a copy source. The right to write the destination does not apply
// to them, because the source may be a symlink or a large object that leads there.
func (a *authorizer) forSource() *authorizer {
	auth := a.narrowed()
	auth.readsSource = true
	return auth
}

// authorizeCopy authorizes what becomes known only when the source of a copy has been opened: that it is a symlink to
// another object, or that the copy inherits an expiry time or tags. h is the header that the copy will have. inherited is
// the source's header, or nil if the client replaces the metadata. Both are nil for UploadPartCopy.
func (a *authorizer) authorizeCopy(o *sourceObject, h, inherited http.Header) error {
	c, tagged := a.call, *a
	on, sources := c.on(c.policyTarget("PutObject")), web.CopySources(c.on(c.source), o.header)
	var effects, ofTags []effect.Effect
	if len(sources) > 1 {
		effects = append(effects, effect.Effect{Kind: effect.Add, On: on, Need: effect.Incidental, CopyOf: &sources[1]})
	}
	if inherited.Get("X-Delete-At") != "" {
		effects = append(effects, effect.Effect{Kind: effect.Hide, On: on, Need: effect.Incidental})
	}
	if stored := chunks.Join(h, objectTags); stored != "" && c.header.Get(tagDirective) != "REPLACE" {
		for _, from := range sources {
			ofTags = append(ofTags, effect.ForAction("GetObjectTagging", from, effect.Incidental))
		}
		tagged.formTags, ofTags = tags.Decode(stored), append(ofTags, effect.ForAction("PutObjectTagging", on, effect.Incidental))
	}
	if v := a.decide(effects, noACL); !v.Allowed() {
		return c.refusal(v)
	} else if v := tagged.decide(ofTags, noACL); !v.Allowed() {
		return c.refusal(v)
	}
	return nil
}

// sourceError converts the error from reading the source of a copy to the one that S3 returns for a delete marker or a
// missing version.
func sourceError(err error, source resourceRef) error {
	if isDeleteMarkerError(err) {
		return s3err.InvalidRequest.WithMessage("The source of a copy request may not specifically refer to a delete marker by version id.")
	}
	if hasErrorCode(err, s3err.NoSuchKey) && source.version != "" {
		return source.noSuchVersion()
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
		return nil, "", invalidRange(cp.call.header.Get(copyRange), o.size)
	case size < 0 || size > cp.call.limits.MaxFileSize:
		return nil, "", s3err.TooLarge(size, cp.call.limits.MaxFileSize)
	}
	clearUploadSysmeta(r.Header)
	r.Header.Set(swift.BackendRequireEtag, "true")
	o.header.Del(storageClassSysmeta) // a copy has only the class that it requests
	if !cp.call.copyKeepsACL() {
		o.header.Del(access.PrivateHeader)
	}
	put := objectcopy.Put(r, o.resp)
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

// copyResponse returns the response to a successful copy. resp is the response to its PUT, and name is the document's
// root element.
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
	if !changes && c.source == c.object() {
		return nil, s3err.InvalidRequest.WithMessage("This copy request is illegal because it is trying to copy an object to itself " +
			"without changing the object's metadata, storage class, website redirect location or encryption attributes.")
	}
	r := c.request(http.MethodPut, c.bucket, c.key)
	nameEvent(r, notification.Copy)
	var inherited http.Header
	if replaced {
		c.setObjectHeaders(r)
		r.Header.Set("X-Fresh-Metadata", "true")
		setDefaultContentType(r)
	} else {
		inherited = o.header
		c.setExpiry(r)
	}
	if err := h.tags.setCopyTags(r, o); err != nil {
		return nil, err
	}
	if err := h.copier.auth.authorizeCopy(o, r.Header, inherited); err != nil {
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
