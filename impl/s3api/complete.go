package s3api

import (
	"cmp"
	"crypto/md5"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/multipart"
	"apus/impl/s3/document"
	"apus/impl/s3/lock"
	"apus/impl/s3/notification"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// maxComplete limits the size of the part list. It fits 10,000 parts with SHA512 checksums and escaped quotes.
const maxComplete = 2400 << 10

// manifestPart is a part in the manifest of a large object.
type manifestPart struct {
	Path string `json:"path"`
	Etag string `json:"etag"`

	Bytes    int64 `json:"-"`
	number   int64
	uploadID string
	element  *document.Element // the client's Part element
}

// claimedChecksums returns the checksums that the client has listed for the part.
func (p *manifestPart) claimedChecksums() (claimed []*document.Element) {
	if p.element == nil {
		return nil
	}
	for _, e := range p.element.Children {
		if strings.HasPrefix(e.Name, "Checksum") && strings.TrimSpace(e.Text) != "" {
			claimed = append(claimed, e)
		}
	}
	return claimed
}

// invalid returns the error for a part that does not exist as the client has described it.
func (p *manifestPart) invalid() *s3err.Error {
	return s3err.InvalidPart.New("UploadId", p.uploadID, "PartNumber", strconv.FormatInt(p.number, 10), "ETag", web.BareETag(p.Etag))
}

// completeHandler serves CompleteMultipartUpload. It validates the part list and builds the
// manifest, which a completion then commits.
type completeHandler struct {
	call      *call
	config    *bucketConfig
	responder *responder
	sums      *checksummer
	uploads   *uploadManager
	parts     *multipartHandler

	// expected is removed from the headers before they could be mistaken for checksums of the
	// body.
	expected expectedObject
}

// completeMultipartUpload serves CompleteMultipartUpload. It is idempotent: repeating it returns the same result.
func (h *completeHandler) completeMultipartUpload() (*web.Response, error) {
	c, watch := h.call, host.StartStopwatch()
	u, err := h.uploads.findUpload()
	if err != nil {
		return nil, err
	}
	if at, err := swift.ParseTimestamp(u.header.Get(swift.BackendTimestamp)); err == nil && !at.Time().Before(c.clock.Now()) && !c.isStrong() {
		// The manifest could be written, but the marker could not be deleted. A strong policy orders the deletion after it.
		c.client.Meta.Log.Error("cannot complete multipart upload: its start time is ahead of this proxy's clock",
			"path", c.client.Path, "begun", at.Time())
		return nil, s3err.ServiceUnavailable.WithReason("mpu_clock_skew")
	}
	pieces, etag, err := h.parsePartList(u)
	if err != nil {
		return nil, err
	}
	if etag = cmp.Or(c.importedETag(), etag); u.record.Closed() {
		return h.repeatCompleted(u, etag)
	}
	m, err := h.prepareCompletion(u, pieces, etag)
	if hasErrorCode(err, s3err.InvalidPart) { // the upload may have been closed meanwhile, and its parts deleted
		if now, err := h.uploads.findUpload(); err != nil {
			return nil, err
		} else if now.record.Closed() {
			return h.repeatCompleted(now, etag)
		}
	}
	if err != nil {
		return nil, err
	}
	return h.responder.withKeepAlive(m.responseLimit()-watch.Elapsed(), func(c *call) (*web.Response, error) {
		m.call = c
		record, err := m.commit()
		for n := 0; isSuperseded(err) && c.isStrong() && n < maxUpdateAttempts; n++ { // a write to the key has overtaken its timestamp
			record, err = m.commit()
		}
		if err == nil && record.State == multipart.Completed {
			err = m.finish(record)
		}
		if err == nil && !m.wroteManifest {
			err = c.reportCompletion(u, record, etag)
		}
		if err != nil {
			return nil, err
		}
		return h.completedResponse(u, record, etag)
	})
}

// repeatCompleted responds to a CompleteMultipartUpload for an upload that is closed already. It repeats the success if
// the upload was completed with the same part list, and otherwise returns NoSuchUpload. It also deletes a leftover
// marker.
func (h *completeHandler) repeatCompleted(u *upload, etag string) (*web.Response, error) {
	c := h.call
	if u.hasMarker {
		if err := c.uploadStore().Delete(c.ctx, u.Marker(), swift.Timestamp{}); err != nil {
			return nil, err
		}
	}
	// A retry succeeds after another client's overwrite, but not after the object was deleted.
	_, exists, err := c.uploadStore().Head(c.ctx, u.Object())
	if err == nil && !exists {
		exists, err = c.uploadStore().Live(c.ctx, u.record)
	}
	switch {
	case err != nil:
		return nil, err
	case !exists:
		return nil, u.noSuchUpload()
	}
	if err := c.reportCompletion(u, u.record, etag); err != nil {
		return nil, err
	}
	return h.completedResponse(u, u.record, etag)
}

// reportCompletion queues the event of a completed upload whose manifest another request has written. That request may
// have failed before it could queue the event, and the client is about to get a success from this one.
func (c *call) reportCompletion(u *upload, record *multipart.Record, etag string) error {
	if c.services.Completions == nil || !record.Acknowledges(etag) {
		return nil
	}
	r := c.request(http.MethodPut, c.bucket, c.key)
	if resp := c.services.Completions.Completed(c.ctx, r, u.Object(), record.Version, etag); resp != nil {
		return c.translateError(r, u.Object(), resp)
	}
	return nil
}

// prepareCompletion validates the parts and the headers, and returns a completion with the manifest PUT ready to send. It
// does not claim the upload's record yet.
func (h *completeHandler) prepareCompletion(u *upload, pieces []manifestPart, etag string) (*completion, error) {
	if err := cmp.Or(h.call.checkUploadEncryption(u), h.parts.checkRepeatedHeaders(u), h.call.inheritUploadConditions(u)); err != nil {
		return nil, err
	}
	if err := h.locateParts(u, pieces); err != nil {
		return nil, err
	}
	sum, size, err := h.completedChecksum(u, pieces)
	if err != nil {
		return nil, err
	}
	if assert.Thorough() {
		for i, p := range pieces {
			assert.That(i == 0 || pieces[i-1].number < p.number, "a manifest has each part once, in ascending order", p.number)
			assert.That(strings.HasPrefix(p.Path, "/"+u.Container+"/"), "a manifest refers only to the container of its upload", p.Path)
		}
	}
	text, err := json.Marshal(pieces)
	if err != nil {
		return nil, err
	}
	r, err := h.manifestRequest(u, len(text), etag)
	if err != nil {
		return nil, err
	}
	if sum != "" {
		r.Header.Set(checksumSysmeta, encodeChecksum(sum, size))
	}
	conditions := [...]string{r.Header.Get(swift.BackendIfMatch), r.Header.Get(swift.BackendIfNoneMatch),
		r.Header.Get(swift.BackendIfSize), r.Header.Get(swift.BackendIfLastModified)}
	// The digest lets a later attempt recognize that it repeats this request (see completion.resume).
	digest := sha256.New()
	fmt.Fprintf(digest, "%s %q %q", etag, sum, conditions)
	for _, p := range pieces {
		fmt.Fprintf(digest, " %q", p.Path)
	}
	// Attempts with one digest share a timestamp, so they must store the same bytes. An erasure-coded
	// manifest cannot be decoded from the fragments of two ciphertexts.
	if h.call.encrypts {
		fmt.Fprintf(digest, " encrypted with %q", h.call.activeSecretID())
	}
	rule, err := h.defaultRetention(u)
	return &completion{
		call: h.call, upload: u, records: h.call.uploadStore(), manifest: r, manifestText: string(text), parts: pieces, hasCondition: conditions != [len(conditions)]string{},
		want: multipart.Result{Request: hex.EncodeToString(digest.Sum(nil)), ETag: etag, Checksum: sum}, defaultRetention: rule,
	}, err
}

// defaultRetention returns the bucket's default retention rule for the new version. The rule is read now, because the
// completion creates the version, however long ago the upload began. The result is zero if the upload has asked for its
// own retention, or if its parts are in the ordinary parts container, which Object Lock does not protect.
func (h *completeHandler) defaultRetention(u *upload) (lock.Rule, error) {
	requested := u.header.Get(retentionMeta) != "" && u.header.Get(defaultRetentionSysmeta) == ""
	if requested || u.Container == h.call.bucket+uploadsSuffix {
		return lock.Rule{}, nil
	}
	rule, _, err := h.config.lockRule()
	return rule, err
}

// locateParts sets the path and the size of each piece. A part number can have been uploaded several times, each time as
// a new object "key/id/N/nonce", so it chooses the one with the requested ETag. A part that is not listed keeps Swift's
// name "key/id/N", for the slo filter to validate: a Python proxy may have stored it without waiting for its row.
func (h *completeHandler) locateParts(u *upload, pieces []manifestPart) error {
	parts, _, err := h.call.uploadStore().Parts(h.call.ctx, u.Upload)
	if err != nil && (h.uploads.namesPartsImmutably() || u.record.MayHaveManifest()) {
		return err
	}
	attempts := map[int64][]multipart.Part{}
	for _, p := range newestFirst(parts) {
		attempts[p.Number] = append(attempts[p.Number], p)
	}
	for i := range pieces {
		want := &pieces[i]
		switch n := slices.IndexFunc(attempts[want.number], func(p multipart.Part) bool { return p.ETag() == want.Etag }); {
		// The part has been replaced by a newer one. The old one is still accepted if an earlier attempt to complete the
		// upload may have written a manifest with it.
		case n > 0 && !u.record.MayHaveManifest():
			return want.invalid()
		case n >= 0:
			stored := attempts[want.number][n]
			want.Path, want.Bytes = "/"+u.Container+"/"+stored.Name, stored.Bytes
		}
	}
	return nil
}

// parsePartList reads the list of parts and computes the S3 ETag of the resulting object: the MD5 of the parts' MD5s, "-"
// and their number.
func (h *completeHandler) parsePartList(u *upload) (pieces []manifestPart, etag string, err error) {
	text, err := h.call.readDocument(maxComplete)
	if err != nil {
		return nil, "", err
	}
	if len(text) == 0 {
		return nil, "", s3err.MalformedXML.New()
	}
	doc, err := document.ParseList(text, "CompleteMultipartUpload", int(h.call.maxParts))
	if err != nil {
		return nil, "", err
	}
	parts := doc.All("Part")
	if len(parts) == 0 {
		return nil, "", s3err.MalformedXML.New()
	}
	sum := md5.New()
	var previous int64
	for _, p := range parts {
		n, err := strconv.ParseInt(p.TrimmedValue("PartNumber"), 10, 64)
		if err != nil || p.Child("ETag") == nil {
			return nil, "", s3err.MalformedXML.New()
		}
		if n <= previous {
			return nil, "", s3err.InvalidPartOrder.New("UploadId", u.ID)
		}
		previous = n
		hash := web.BareETag(p.TrimmedValue("ETag"))
		piece := manifestPart{Path: "/" + u.Container + "/" + u.PartName(n), Etag: hash, number: n, uploadID: u.ID, element: p}
		raw, err := hex.DecodeString(hash)
		if err != nil || len(raw) != md5.Size || hash != strings.ToLower(hash) {
			return nil, "", piece.invalid()
		}
		sum.Write(raw)
		pieces = append(pieces, piece)
	}
	return pieces, hex.EncodeToString(sum.Sum(nil)) + "-" + strconv.Itoa(len(pieces)), nil
}

// manifestRequest returns the PUT that creates the object, without its body but with the metadata from
// CreateMultipartUpload.
func (h *completeHandler) manifestRequest(u *upload, length int, etag string) (*web.Request, error) {
	c := h.call
	r := c.request(http.MethodPut, c.bucket, c.key)
	nameEvent(r, notification.Complete)
	r.SetQuery(url.Values{"multipart-manifest": {"put"}})
	r.ContentLength = int64(length)
	header := r.Header
	for name, v := range u.header {
		if strings.HasPrefix(name, objectMeta) || strings.HasPrefix(name, mutableMeta) {
			header[name] = v
		}
	}
	for _, name := range append([]string{"X-Delete-At", storageClassSysmeta}, contentHeaders...) {
		if v, ok := u.header[name]; ok {
			header[name] = v
		}
	}
	switch u.header.Get(hasTypeSysmeta) {
	case "yes":
		header.Set("Content-Type", u.header.Get(typeSysmeta))
	case "no":
		header.Del("Content-Type") // Swift guesses it from the name
	}
	header.Set("Content-Length", strconv.Itoa(length))
	header.Set(swift.BackendSloMinSegmentSize, strconv.FormatInt(c.minSegment, 10))
	header.Set(uploadIDSysmeta, u.ID)
	if suffix := strings.TrimPrefix(u.Container, c.bucket+uploadsSuffix); suffix != "" {
		header.Set(objectPartsSysmeta, suffix)
	}
	header.Set(etagSysmeta, etag)
	header.Set(listingOverride, "; s3_etag="+etag) // the slo filter prepends its own ETag
	copyUploadGrants(header, u.header)
	if err := h.config.noteMutableMeta(r); err != nil {
		return nil, err
	}
	return r, c.setWriteConditions(r)
}

type completeResult struct {
	XMLName  xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ CompleteMultipartUploadResult"`
	Location string   `xml:"Location"`
	Bucket   string   `xml:"Bucket"`
	Key      string   `xml:"Key"`
	ETag     string   `xml:"ETag"`
	Sum      []checksumElement
}

// completedResponse returns the response for a closed upload, to a request whose part list has
// this ETag.
func (h *completeHandler) completedResponse(u *upload, record *multipart.Record, etag string) (*web.Response, error) {
	c := h.call
	if !record.Acknowledges(etag) {
		return nil, u.noSuchUpload()
	}
	resp, err := xmlResponse(completeResult{
		Location: c.absoluteURL(swift.QuotePath(c.client.Path)), Bucket: c.bucket, Key: c.key,
		ETag: `"` + etag + `"`, Sum: checksumElements(record.Checksum),
	})
	if err != nil {
		return nil, err
	}
	if record.Version != "" {
		resp.Header.Set("X-Object-Version-Id", record.Version)
	}
	reportEncryption(resp, record.Encrypted)
	return resp, nil
}

// translatePartError returns the S3 error for parts that the slo filter rejects. Its message has a line
// "path, reason" for each problem.
func (m *completion) translatePartError(err error) error {
	if !hasErrorCode(err, s3err.InvalidRequest) {
		return err
	}
	first := func(reasons ...string) *manifestPart {
		for line := range strings.Lines(err.Error()) {
			path, reason, _ := strings.Cut(line, ", ")
			if !slices.ContainsFunc(reasons, func(r string) bool { return strings.HasPrefix(reason, r) }) {
				continue
			}
			path = swift.Unquote(path)
			if i := slices.IndexFunc(m.parts, func(p manifestPart) bool { return p.Path == path }); i >= 0 {
				return &m.parts[i]
			}
		}
		return nil
	}
	if p := first("Too small"); p != nil {
		return s3err.TooSmall(p.Bytes, m.call.minSegment).With("PartNumber", strconv.FormatInt(p.number, 10), "ETag", p.Etag)
	}
	if p := first("Etag Mismatch", "404 Not Found"); p != nil {
		return p.invalid()
	}
	if first("503 Service Unavailable") != nil {
		return s3err.ServiceUnavailable.WithReason("part")
	}
	return err
}
