package slo

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/lib/atrest"
	"apus/impl/multipart"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
	"apus/impl/web/heartbeat"
)

// put creates a large object. It validates the client's manifest against the segments and
// stores it in the form that GET reads.
func (f *filter) put(ctx context.Context, req *web.Request) *web.Response {
	if req.Header.Get("X-Copy-From") != "" {
		return web.HTML(http.StatusMethodNotAllowed, "Multipart Manifest PUTs cannot be COPY requests")
	}
	if denial := info.AuthorizeWrite(ctx, f.next, req); denial != nil {
		return denial
	}
	version, path, _ := req.Swift()
	base := "/" + version + "/" + path.Account
	entries, errResp := f.readManifest(req, base)
	if errResp != nil {
		return errResp
	}
	u := &upload{filter: f, req: req, base: base, entries: entries}
	u.format = heartbeat.Choose(req.Header.Get("Accept"), heartbeat.Formats()...)
	if u.format == "" {
		u.format = heartbeat.Text
	}
	if config.Truth(req.Query().Get("heartbeat")) {
		return &web.Response{
			Status: http.StatusAccepted, Header: http.Header{"Content-Type": {u.format}}, ContentLength: -1,
			Body: heartbeat.NewBody(ctx, f.yieldEvery, u.report),
		}
	}
	resp, failures := u.run(ctx)
	if failures != nil {
		body := heartbeat.Report{Failures: failures}.Encode(u.format, "upload")
		return web.Text(resp.Status, string(body), u.format)
	}
	return resp
}

// invalidManifestResponse returns the response for a manifest validation error.
func invalidManifestResponse(err error) *web.Response {
	var p validationErrors
	var many tooManySegments
	switch {
	case errors.As(err, &p):
		return web.Text(http.StatusBadRequest, p.Error(), heartbeat.Text)
	case errors.As(err, &many):
		return web.HTML(http.StatusRequestEntityTooLarge, many.Error())
	}
	return web.Escaped(http.StatusBadRequest, err.Error())
}

// upload is a manifest PUT in progress.
type upload struct {
	*filter
	req     *web.Request
	base    string // "/v1/account"
	entries []clientSegment
	format  string // of reports
}

// run validates the segments and stores the manifest. If segments are invalid, failures lists
// them and the response has no body.
func (u *upload) run(ctx context.Context) (resp *web.Response, failures []heartbeat.Failure) {
	m := &manifestBuilder{entries: u.entries, segments: make([]segment, len(u.entries)), stored: make([]any, len(u.entries)), minSize: 1}
	if n, err := strconv.ParseInt(u.req.Header.Get(swift.BackendSloMinSegmentSize), 10, 64); err == nil {
		m.minSize = max(m.minSize, n)
	}
	m.build(u.headAll(ctx, u.req, u.base, m.objects()))
	if m.problems != nil {
		return web.Empty(http.StatusBadRequest), m.problems
	}
	if overflows(m.segments) {
		return web.HTML(http.StatusBadRequest, fmt.Sprintf("Total size of segments must be <= %d bytes", maxTotalSize)), nil
	}
	size, etag := sizeAndETag(m.segments)
	if given := web.BareETag(strings.TrimSpace(u.req.Header.Get("Etag"))); given != "" && given != etag {
		return web.NewResponse(http.StatusUnprocessableEntity), nil
	}
	if ctx.Err() != nil { // the client disconnected
		return web.NewResponse(swift.ClientGone.Status()), nil
	}
	text := encodeManifest(m.stored)
	if len(text) > maxStoredManifest {
		return web.HTML(http.StatusRequestEntityTooLarge, fmt.Sprintf("Stored manifest > %d bytes", maxStoredManifest)), nil
	}
	if u.markSharedParts(ctx, m.objects()) != nil {
		return web.NewResponse(http.StatusServiceUnavailable), nil
	}
	return u.store(ctx, u.req, text, size, etag, u.encrypts && !m.plaintext), nil
}

// maxReportBody limits the size of the PUT's response body that a report includes.
const maxReportBody = 64 << 10

// report calls run and encodes the result, for a heartbeat response whose status was already
// sent.
func (u *upload) report(ctx context.Context) []byte {
	resp, failures := u.run(ctx)
	values := map[string]any{"Response Status": heartbeat.StatusLine(resp.Status)}
	if resp.OK() {
		values["Etag"], values["Last Modified"] = resp.Header.Get("Etag"), resp.Header.Get("Last-Modified")
	}
	text, _ := resp.ReadAll(maxReportBody) // an unreadable body is left out of the report
	values["Response Body"] = string(text)
	switch { // upstream's text for errors that the filter itself generates
	case failures != nil:
		values["Response Body"] = "Bad Request\nThe server could not comply with the request since it is either malformed or otherwise incorrect."
	case resp.Status == http.StatusUnprocessableEntity:
		values["Response Body"] = "Unprocessable Entity\nUnable to process the contained instructions"
	}
	return append([]byte("\r\n\r\n"), heartbeat.Report{Values: values, Failures: failures}.Encode(u.format, "upload")...)
}

// readManifest parses the request body as it arrives. It returns an error response if the
// manifest is rejected.
func (f *filter) readManifest(req *web.Request, base string) ([]clientSegment, *web.Response) {
	tooLarge := func() *web.Response {
		return web.HTML(http.StatusRequestEntityTooLarge, fmt.Sprintf("Manifest File > %d bytes", f.maxManifestSize))
	}
	switch {
	case req.ContentLength > f.maxManifestSize:
		return nil, tooLarge()
	case req.ContentLength == 0 && req.Source == "" && req.Header.Get("Content-Length") == "":
		return nil, web.NewResponse(http.StatusLengthRequired)
	}
	body := &countedBody{in: io.LimitReader(req.Body, f.maxManifestSize+1)}
	want, err := parseManifest(body, base, req.Path, f.maxSegments)
	switch {
	case body.err != nil && body.err != io.EOF:
		return nil, web.FromError(body.err)
	case body.bytes > f.maxManifestSize:
		return nil, tooLarge()
	case body.err == io.EOF && body.bytes < req.ContentLength:
		return nil, web.NewResponse(swift.ClientGone.Status())
	case err != nil:
		return nil, invalidManifestResponse(err)
	}
	return want, nil
}

// countedBody records how much of a body was read and how it ended.
type countedBody struct {
	in    io.Reader
	bytes int64
	err   error
}

func (b *countedBody) Read(p []byte) (n int, err error) {
	if b.err == nil {
		n, b.err = b.in.Read(p)
		b.bytes += int64(n)
	}
	return n, b.err
}

// headResult is the result of a HEAD of a segment.
type headResult struct {
	status       int
	size         int64
	etag         string
	contentType  string
	lastModified string
	large        bool
	encrypted    bool
}

// partConcurrency lets CompleteMultipartUpload end within its lease even if the majority read of each
// part waits post_quorum_timeout for a slow node.
const partConcurrency = 8

// isPart reports whether a segment is named like a part of an S3 multipart upload.
func isPart(name string) bool {
	u, number, _ := multipart.Parse(multipart.SegmentPath("", name))
	return number > 0 && objectlock.IsUploadID(u.ID)
}

// headAll sends concurrent HEADs for objects. They pass through this filter, so that nested
// large objects report their own size and ETag.
func (f *filter) headAll(ctx context.Context, req *web.Request, base string, objects []string) map[string]headResult {
	results := make([]headResult, len(objects))
	next := make(chan int, len(objects))
	for i := range objects {
		next <- i
	}
	close(next)
	concurrency := int(f.concurrency)
	if slices.ContainsFunc(objects, isPart) {
		concurrency = max(concurrency, partConcurrency)
	}
	workers := make([]struct{}, min(concurrency, len(objects)))
	heartbeat.Each(workers, func(worker struct{}) struct{} {
		for i := range next {
			results[i] = f.head(ctx, req, base, objects[i])
		}
		return worker
	})
	out := make(map[string]headResult, len(objects))
	for i, o := range objects {
		out[o] = results[i]
	}
	return out
}

func (f *filter) head(ctx context.Context, req *web.Request, base, object string) headResult {
	head := subrequest(req, http.MethodHead, base+object, "MultipartPUT")
	if replaceablePart(object) {
		info.RequireMajority(head)
	}
	resp := f.Serve(ctx, head)
	resp.Discard()
	kind, _, _ := strings.Cut(resp.Header.Get("Content-Type"), ";")
	modified := resp.Header.Get("Last-Modified")
	// A repeated write must store the same bytes, because replicas with equal timestamps are never
	// reconciled. A segment's type and time can change between attempts while its ETag stays.
	if at, err := swift.ParseTimestamp(req.Header.Get("X-Timestamp")); err == nil && config.Truth(req.Header.Get(swift.BackendRequireQuorum)) {
		kind, modified = "application/octet-stream", at.Time().UTC().Format(http.TimeFormat)
	}
	return headResult{
		status: resp.Status, size: resp.ContentLength, etag: web.BareETag(resp.Header.Get("Etag")),
		contentType: kind, lastModified: modified,
		large: config.Truth(resp.Header.Get(markerHeader)), encrypted: resp.Header.Get(atrest.CipherHeader) == atrest.Cipher,
	}
}

// manifestBuilder builds the stored manifest from the client's entries.
type manifestBuilder struct {
	entries   []clientSegment
	segments  []segment
	stored    []any // elements of the stored JSON list
	problems  []heartbeat.Failure
	minSize   int64 // minimum size in bytes of all segments but the last
	plaintext bool  // a segment has data that is not encrypted
}

// objects returns the distinct objects that the segments reference, in order.
func (m *manifestBuilder) objects() []string {
	var out []string
	seen := map[string]bool{}
	for i := range m.entries {
		w := &m.entries[i]
		if w.data == nil && !seen[w.object()] {
			seen[w.object()] = true
			out = append(out, w.object())
		}
	}
	return out
}

func (m *manifestBuilder) build(objects map[string]headResult) {
	for i := range m.entries {
		w := &m.entries[i]
		if w.data != nil {
			n := int64(len(w.data))
			m.segments[i] = segment{data: w.data, size: n, to: n}
			m.stored[i] = storedData{w.data}
			continue
		}
		m.addObject(i, objects[w.object()])
	}
}

// addObject validates entry i against its object and builds the segment.
func (m *manifestBuilder) addObject(i int, o headResult) {
	w := &m.entries[i]
	fail := func(reason string) {
		m.problems = append(m.problems, heartbeat.Failure{Name: swift.QuotePath(w.path), Status: reason})
	}
	if o.status/100 != 2 {
		fail(heartbeat.StatusLine(o.status))
		return
	}
	if o.size < 0 {
		fail(heartbeat.StatusLine(http.StatusServiceUnavailable)) // a successful HEAD always has a length
		return
	}
	s := segment{name: w.object(), hash: o.etag, size: o.size, to: o.size, nested: o.large}
	satisfiable := true
	if w.rng != nil {
		from, to, ok := w.rng.resolve(o.size)
		if satisfiable = ok; ok && (from != 0 || to != o.size) {
			s.from, s.to, s.ranged = from, to, true
		}
	}
	last := i == len(m.entries)-1
	if !satisfiable {
		fail("Unsatisfiable Range")
	}
	if s.length() < m.minSize && !last {
		fail(tooSmall(m.minSize))
	}
	if w.size >= 0 && w.size != o.size {
		fail("Size Mismatch")
	}
	if w.hasEtag && w.etag != o.etag {
		fail("Etag Mismatch")
	}
	m.segments[i], m.plaintext = s, m.plaintext || o.size > 0 && !o.encrypted
	j := storedSegment{
		Name: s.name, Bytes: looseInt(s.size), Hash: s.hash, ContentType: o.contentType,
		LastModified: listingTime(o.lastModified), SubSLO: looseBool(s.nested),
	}
	if s.ranged {
		j.Range = s.rangeText()
	}
	m.stored[i] = j
}

func tooSmall(minSize int64) string {
	if minSize == 1 {
		return "Too small; each segment must be at least 1 byte."
	}
	return fmt.Sprintf("Too small; each segment but the last must be at least %d bytes.", minSize)
}

// listingTime converts an HTTP date to the format of last_modified in listings.
func listingTime(httpDate string) string {
	t, ok := web.ParseDate(httpDate)
	if !ok {
		return ""
	}
	return swift.TimestampOf(t).ISO()
}

// store writes the manifest as an object, with the large object's size and ETag in sysmeta.
func (f *filter) store(ctx context.Context, req *web.Request, text []byte, size int64, etag string, encrypted bool) *web.Response {
	sum := md5.Sum(text)
	storedEtag := hex.EncodeToString(sum[:])
	out := *req
	out.Header = req.Header.Clone()
	out.Body, out.ContentLength = web.Bytes(string(text)), int64(len(text))
	h := out.Header
	h.Del("Transfer-Encoding")
	h.Set("Content-Length", strconv.Itoa(len(text)))
	h.Set(etagHeader, etag)
	h.Set(sizeHeader, strconv.FormatInt(size, 10))
	h.Set(markerHeader, "True")
	h.Set("Etag", storedEtag)
	if h.Del(cipherHeader); encrypted { // a copy of a manifest carries that of its source
		h.Set(cipherHeader, atrest.Cipher)
	}
	// An earlier filter may have set its own ETag for listings.
	value, params, has := strings.Cut(h.Get(listingEtag), ";")
	if value == "" {
		value = storedEtag
	}
	if has {
		value += ";" + params
	}
	h.Set(listingEtag, value+"; slo_etag="+etag)
	h.Del("X-Detect-Content-Type") // detection in the proxy would drop the swift_bytes parameter
	kind := swift.WithoutReservedParameters(h.Get("Content-Type"))
	if kind == "" {
		kind = "application/octet-stream"
	}
	h.Set(swift.BackendContentTypeOverridden, "true")
	h.Set("Content-Type", kind+";swift_bytes="+strconv.FormatInt(size, 10))

	resp := f.next.Serve(ctx, &out)
	if resp.OK() {
		resp.Header.Set("Etag", `"`+etag+`"`)
		if resp.Header.Del(atrest.CipherHeader); encrypted {
			resp.Header.Set(atrest.CipherHeader, atrest.Cipher)
		}
	}
	return resp
}
