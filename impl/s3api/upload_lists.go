package s3api

import (
	"cmp"
	"encoding/xml"
	"errors"
	"math"
	"net/url"
	"slices"
	"strings"

	"apus/impl/multipart"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

type listPartsResult struct {
	XMLName              xml.Name  `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListPartsResult"`
	Bucket               string    `xml:"Bucket"`
	Key                  string    `xml:"Key"`
	UploadID             string    `xml:"UploadId"`
	Initiator            user      `xml:"Initiator"`
	Owner                user      `xml:"Owner"`
	StorageClass         string    `xml:"StorageClass"`
	PartNumberMarker     int64     `xml:"PartNumberMarker"`
	NextPartNumberMarker int64     `xml:"NextPartNumberMarker"`
	MaxParts             int64     `xml:"MaxParts"`
	EncodingType         string    `xml:"EncodingType,omitempty"`
	IsTruncated          bool      `xml:"IsTruncated"`
	Parts                []partRow `xml:"Part"`
	uploadChecksum
}

type partRow struct {
	PartNumber   int64  `xml:"PartNumber"`
	LastModified string `xml:"LastModified"`
	ETag         string `xml:"ETag"`
	Size         int64  `xml:"Size"`
	Sum          []checksumElement

	path string // "/container/object"
}

// Parameters in the hash of an upload marker, as stored in listings and sysmeta.
const (
	initiatorParameter = "s3_by="
	ownerParameter     = "s3_owner=" // the object's future owner, if not the initiator
	checksumParameter  = "s3_checksum="
	classParameter     = "s3_class="
)

// setListingParameters records what ListMultipartUploads reports about an upload in the listing row of its marker, so that
// the listing needs no HEAD for each upload. r is the marker's PUT. The values are parameters of the row's hash, as in
// "<MD5>; s3_by=alice; s3_class=REDUCED_REDUNDANCY".
func (h *multipartHandler) setListingParameters(r *web.Request) {
	hash := swift.EmptyMD5 + "; " + initiatorParameter + url.QueryEscape(h.call.requester().displayName())
	if list, err := storedGrants(r.Header.Get(uploadGrants), ""); err == nil && list.Owner != "" && list.Owner != h.call.requester().owner() {
		hash += "; " + ownerParameter + url.QueryEscape(list.Name(list.Owner))
	}
	if v := r.Header.Get(uploadChecksumSysmeta); v != "" {
		hash += "; " + checksumParameter + url.QueryEscape(v)
	}
	if v := r.Header.Get(storageClassSysmeta); v != "" {
		hash += "; " + classParameter + v
	}
	r.Header.Set(listingOverride, hash)
}

// initiatorAndOwner returns the initiator and owner of an upload, given the hash that setListingParameters has built.
// Python proxies do not record them, so they default to the requester.
func (h *multipartHandler) initiatorAndOwner(hash string) (initiator, owner user) {
	initiator = h.call.requester().xmlUser()
	if name := hashParameter(hash, initiatorParameter); name != "" {
		initiator = user{name, name}
	}
	owner = initiator
	if name := hashParameter(hash, ownerParameter); name != "" {
		owner = user{name, name}
	}
	return initiator, owner
}

// hashParameter returns the value of a parameter in the hash of a marker's listing row, or "". name includes the "=".
func hashParameter(hash, name string) string {
	for part := range strings.SplitSeq(hash, ";") {
		if v, is := strings.CutPrefix(strings.TrimSpace(part), name); is {
			text, _ := url.QueryUnescape(v) // written by setListingParameters
			return text
		}
	}
	return ""
}

// listParts lists the parts of an upload in numeric order, which differs from the order of
// their names.
func (h *multipartHandler) listParts() (*web.Response, error) {
	c := h.call
	urlEncode, err := c.wantsURLEncoding()
	if err != nil {
		return nil, err
	}
	u, err := h.uploads.findUpload()
	if err != nil {
		return nil, err
	}
	if err := c.checkRepeatedConditions(u); err != nil {
		return nil, err
	}
	limit, err := c.intParam("max-parts", min(1000, c.maxPartsListing), c.maxPartsListing)
	if err != nil {
		return nil, err
	}
	marker, err := c.intParam("part-number-marker", 0, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	parts, err := h.uploads.parts(u, marker, int(limit)+1)
	if err != nil {
		return nil, err
	}
	initiator, owner := h.initiatorAndOwner(u.header.Get(listingOverride))
	doc := listPartsResult{
		Bucket: c.bucket, Key: quote(c.key, urlEncode), UploadID: u.ID, Initiator: initiator, Owner: owner, StorageClass: storageClassOf(u.header),
		PartNumberMarker: marker, MaxParts: limit, EncodingType: c.query.Get("encoding-type"),
		IsTruncated: limit > 0 && int64(len(parts)) > limit, Parts: parts[:min(int64(len(parts)), limit)],
		uploadChecksum: parseUploadChecksum(u.header.Get(uploadChecksumSysmeta)),
	}
	if err := h.sums.addPartChecksums(doc.Parts, strings.ToLower(doc.Algorithm)); err != nil {
		return nil, err
	}
	if n := len(doc.Parts); n > 0 {
		doc.NextPartNumberMarker = doc.Parts[n-1].PartNumber
	}
	return xmlResponse(doc)
}

// parts returns the parts of an upload whose numbers are above marker, in numeric order: at least the first n, if there
// are so many. Of a part that was uploaded more than once, it returns only the newest upload.
func (m *uploadManager) parts(u *upload, marker int64, n int) (out []partRow, err error) {
	c := m.call
	if !u.hasMarker && u.record.Stored() { // the object may have been deleted since
		if live, err := c.uploadStore().Live(c.ctx, u.record); !live {
			return nil, cmp.Or(err, u.noSuchUpload())
		}
	}
	parts, err := m.lister().PartsAfter(c.ctx, u.Upload, marker, n)
	for _, p := range newestFirst(parts) {
		if p.Number > marker {
			marker = p.Number
			out = append(out, partRow{
				PartNumber: p.Number, LastModified: c.dates.xmlTime(p.LastModified), ETag: `"` + p.ETag() + `"`, Size: p.Bytes,
				path: "/" + u.Container + "/" + p.Name,
			})
		}
	}
	return out, m.translateListingError(err)
}

// newestFirst sorts parts by number, and the attempts at each part from the newest to the oldest.
func newestFirst(parts []multipart.Part) []multipart.Part {
	slices.SortStableFunc(parts, func(a, b multipart.Part) int {
		return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(b.LastModified, a.LastModified))
	})
	return parts
}

// lister returns a Lister for listings that are returned to the client. Unlike the sub-requests of uploadStore, its own
// have only the client's rights.
func (m *uploadManager) lister() multipart.Lister {
	store := m.call.uploadStore()
	store.NewRequest = func(method string, p swift.Path) *web.Request { return m.call.request(method, p.Container, p.Object) }
	return multipart.Lister{Store: store, MaxPage: m.call.limits.ContainerListingLimit}
}

// translateListingError translates an error of lister.
func (m *uploadManager) translateListingError(err error) error {
	var failed *multipart.StatusError
	if !errors.As(err, &failed) {
		return err
	}
	return m.call.translateError(m.call.request(failed.Method, failed.Path.Container, ""), failed.Path, web.Empty(failed.Status))
}

// list returns a page of the open uploads in all parts containers of the bucket.
func (m *uploadManager) list(q multipart.UploadQuery) ([]multipart.Entry, error) {
	var containers []swift.Path
	for _, name := range m.partContainers() {
		containers = append(containers, swift.Path{Account: m.call.account(), Container: name})
	}
	entries, err := m.lister().Uploads(m.call.ctx, containers, q)
	return entries, m.translateListingError(err)
}

type listUploadsResult struct {
	XMLName            xml.Name       `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListMultipartUploadsResult"`
	Bucket             string         `xml:"Bucket"`
	KeyMarker          string         `xml:"KeyMarker"`
	UploadIDMarker     string         `xml:"UploadIdMarker"`
	NextKeyMarker      string         `xml:"NextKeyMarker"`
	NextUploadIDMarker string         `xml:"NextUploadIdMarker"`
	Delimiter          string         `xml:"Delimiter,omitempty"`
	Prefix             string         `xml:"Prefix,omitempty"`
	MaxUploads         int64          `xml:"MaxUploads"`
	EncodingType       string         `xml:"EncodingType,omitempty"`
	IsTruncated        bool           `xml:"IsTruncated"`
	Uploads            []uploadRow    `xml:"Upload"`
	CommonPrefixes     []commonPrefix `xml:"CommonPrefixes"`
}

type uploadRow struct {
	Key          string `xml:"Key"`
	UploadID     string `xml:"UploadId"`
	Initiator    user   `xml:"Initiator"`
	Owner        user   `xml:"Owner"`
	StorageClass string `xml:"StorageClass"`
	Initiated    string `xml:"Initiated"`
	uploadChecksum
}

const maxUploads = 1000

// listMultipartUploads lists the uploads in progress.
func (h *multipartHandler) listMultipartUploads() (*web.Response, error) {
	c := h.call
	if c.key != "" {
		return nil, s3err.InvalidRequest.WithMessage("Key is not expected for the GET method ?uploads subresource")
	}
	urlEncode, err := c.wantsURLEncoding()
	if err != nil {
		return nil, err
	}
	keyMarker, idMarker, prefix, delimiter := c.query.Get("key-marker"), c.query.Get("upload-id-marker"), c.query.Get("prefix"), c.query.Get("delimiter")
	limit, err := c.intParam("max-uploads", maxUploads, maxUploads)
	if err != nil {
		return nil, err
	}
	bucket, err := c.container(c.bucket)
	if err != nil {
		return nil, err
	}
	doc := listUploadsResult{
		Bucket: c.bucket, KeyMarker: quote(keyMarker, urlEncode), UploadIDMarker: idMarker, Delimiter: quote(delimiter, urlEncode),
		Prefix: quote(prefix, urlEncode), MaxUploads: limit, EncodingType: c.query.Get("encoding-type"),
	}
	entries, err := h.uploads.list(multipart.UploadQuery{
		Prefix: prefix, Delimiter: delimiter, KeyMarker: keyMarker, IDMarker: idMarker, Limit: int(limit) + 1, Deleted: bucket.LastDeletion(),
	})
	if err != nil {
		return nil, err
	}
	doc.IsTruncated = limit > 0 && len(entries) > int(limit)
	entries = entries[:min(len(entries), int(limit))]
	for _, e := range entries {
		if key := quote(e.Key, urlEncode); e.ID == "" {
			doc.CommonPrefixes = append(doc.CommonPrefixes, commonPrefix{key})
		} else {
			doc.Uploads = append(doc.Uploads, h.listedUpload(key, e.ID, e.Row))
		}
	}
	if doc.IsTruncated || len(doc.Uploads) > 1 { // where the next page would begin
		last := entries[len(entries)-1]
		doc.NextKeyMarker, doc.NextUploadIDMarker = quote(last.Key, urlEncode), last.ID
	}
	return xmlResponse(doc)
}

// listedUpload converts the listing row of an upload's marker.
func (h *multipartHandler) listedUpload(key, id string, row multipart.Row) uploadRow {
	initiator, owner := h.initiatorAndOwner(row.Hash)
	return uploadRow{
		Key: key, UploadID: id, Initiator: initiator, Owner: owner, Initiated: h.call.dates.xmlTime(row.LastModified),
		StorageClass:   cmp.Or(hashParameter(row.Hash, classParameter), standardClass),
		uploadChecksum: parseUploadChecksum(hashParameter(row.Hash, checksumParameter)),
	}
}
