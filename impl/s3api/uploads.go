package s3api

import (
	"cmp"
	"encoding/xml"
	"net/http"
	"strconv"

	"apus/impl/multipart"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	// Sysmeta of an upload marker.
	hasTypeSysmeta = objectSysmeta + "Has-Content-Type"
	typeSysmeta    = objectSysmeta + "Content-Type"
	// defaultRetentionSysmeta is set if the marker's retention is the bucket's default.
	defaultRetentionSysmeta = objectSysmeta + "Default-Retention"
	// Sysmeta of the completed object.
	uploadIDSysmeta = multipart.IDSysmeta
)

type initiateResult struct {
	XMLName  xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ InitiateMultipartUploadResult"`
	Bucket   string   `xml:"Bucket"`
	Key      string   `xml:"Key"`
	UploadID string   `xml:"UploadId"`
}

// multipartHandler serves the multipart upload operations, except CompleteMultipartUpload (see
// completeHandler).
type multipartHandler struct {
	call    *call
	acls    *aclStore
	sums    *checksummer
	tags    *taggingHandler
	locks   *lockHandler
	writer  *objectWriter
	copier  *copier
	uploads *uploadManager
}

// createMultipartUpload starts an upload. Its marker, an empty object, holds the metadata of
// the future object.
func (h *multipartHandler) createMultipartUpload() (*web.Response, error) {
	c := h.call
	id := multipart.NewID(c.clock.Now())
	suffix := "/" + id + "/" + strconv.FormatInt(c.maxParts, 10) // follows the key in part names
	limit := c.limits.MaxObjectNameLength - len(suffix)
	if h.uploads.namesPartsImmutably() {
		limit -= multipart.NonceLength
	}
	if len(c.key) > limit {
		return nil, keyTooLong(c.key, limit).WithMessage("Your key is too long: the limit for a multipart upload is %d bytes.", limit)
	}
	bucket, err := c.container(c.bucket)
	if err != nil {
		return nil, err
	}
	if err := h.uploads.ensureSegmentsContainer(bucket); err != nil {
		return nil, err
	}
	r := c.request(http.MethodPut, h.uploads.segmentsContainer(), c.key+"/"+id)
	c.setObjectHeaders(r)
	r.Header.Del("Etag")
	r.Header.Set("Content-Length", "0")
	r.Header.Set(hasTypeSysmeta, "no")
	if v := c.header.Get("Content-Type"); v != "" {
		r.Header.Set(hasTypeSysmeta, "yes")
		r.Header.Set(typeSysmeta, v)
	}
	r.Header.Set("Content-Type", "application/directory")
	if err := h.tags.setObjectTags(r); err != nil {
		return nil, err
	}
	if err := cmp.Or(h.setUploadChecksum(r), c.setUploadConditions(r)); err != nil {
		return nil, err
	}
	if err := h.locks.setObjectLock(r); err != nil {
		return nil, err
	}
	if r.Header.Get(retentionMeta) != "" && c.header.Get(lockModeHeader) == "" {
		r.Header.Set(defaultRetentionSysmeta, "yes")
	}
	if err := h.acls.applyCannedACL(r); err != nil {
		return nil, err
	}
	if err := h.acls.setUploadGrants(r); err != nil {
		return nil, err
	}
	if c.header.Get(sseHeader) != "" {
		r.Header.Set(uploadEncryptionSysmeta, sseS3)
	}
	c.setStorageClass(r)
	h.setListingParameters(r)
	if err := h.uploads.openUpload(id, r, bucket); err != nil {
		return nil, err
	}
	resp, err := xmlResponse(initiateResult{Bucket: c.bucket, Key: c.key, UploadID: id})
	if err == nil {
		echoUploadChecksum(r, resp)
		reportEncryption(resp, c.encrypts)
	}
	return resp, err
}

// upload is the state of a multipart upload as a request has read it.
type upload struct {
	multipart.Upload
	record    *multipart.Record
	hasMarker bool
	header    http.Header // of the marker
}

func (u *upload) noSuchUpload() error { return s3err.NoSuchUpload.New("UploadId", u.ID) }

// uploadPart serves UploadPart and UploadPartCopy.
func (h *multipartHandler) uploadPart() (*web.Response, error) {
	c := h.call
	if !c.query.Has("partNumber") {
		return nil, s3err.MethodNotAllowed.New("Method", c.client.Method, "ResourceType", "UPLOAD")
	}
	part, err := c.partNumber("", true)
	if err != nil {
		return nil, err
	}
	u, err := h.uploads.findUpload()
	if err != nil {
		return nil, err
	}
	if u.record.Closed() {
		return nil, u.noSuchUpload()
	}
	// The cached bucket settings may be older than the upload.
	locked := h.uploads.partsSuffix != "" || u.Container != c.bucket+uploadsSuffix
	if locked && c.header.Get("X-Delete-At")+c.header.Get("X-Delete-After") != "" {
		return nil, s3err.NotImplemented.WithMessage("Parts cannot expire in a bucket with object lock.")
	}
	if err := cmp.Or(c.checkUploadEncryption(u), h.checkRepeatedHeaders(u), c.checkRepeatedConditions(u)); err != nil {
		return nil, err
	}
	guard := h.guardPart(u, part)
	return guard.finish(guard.write())
}

// quote percent-encodes name if urlEncode is set.
func quote(name string, urlEncode bool) string {
	if urlEncode {
		return swift.QuotePath(name)
	}
	return name
}
