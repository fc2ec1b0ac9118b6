package s3api

import (
	"cmp"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"apus/impl/multipart"
	"apus/impl/s3/payload"
	"apus/impl/s3/s3err"
	"apus/impl/web"
)

// partGuard writes one part, and keeps it from being stored after its upload was completed or aborted ("closed").
//
// A part has either Swift's name, "key/uploadID/number", or an immutable name, which adds a random element so that no
// other request writes to it. A late part with an immutable name would only be garbage, but one with Swift's name could
// replace a part of the completed object.
type partGuard struct {
	call    *call
	uploads *uploadManager
	writer  *objectWriter
	copier  *copier
	sums    *checksummer

	upload    *upload
	number    int64
	name      string
	immutable bool

	size     int64             // of the body, as far as it has been read
	lease    *multipart.Record // held while an existing part is replaced
	checkErr error
}

// replaceLease is how long a part may take from its last byte to its commit.
const replaceLease = time.Minute

// guardPart returns the guard for the write of a part, and chooses the part's name. The name is immutable if the option
// immutable_parts or object lock calls for that, unless it would be too long.
func (h *multipartHandler) guardPart(u *upload, number int64) *partGuard {
	c := h.call
	g := &partGuard{
		call: c, uploads: h.uploads, writer: h.writer, copier: h.copier, sums: h.sums,
		upload: u, number: number, name: u.PartName(number),
	}
	// It is also immutable if an attempt to complete the upload may have written a manifest, whose parts must not change.
	wanted := h.uploads.namesPartsImmutably() || u.Container != c.bucket+uploadsSuffix || u.record.MayHaveManifest()
	if wanted && len(g.name)+multipart.NonceLength <= c.limits.MaxObjectNameLength {
		g.name, g.immutable = u.ImmutablePartName(number), true
	}
	return g
}

// wrap returns a body whose last bytes are withheld until check has passed. The upload is thus checked as late as
// possible, while a failure still keeps the object servers from storing the part. For an empty body, check runs at once.
func (g *partGuard) wrap(body web.Reader, length int64) (web.Reader, error) {
	if length == 0 {
		g.checkErr = g.check()
		return body, g.checkErr
	}
	return &guardedBody{guard: g, body: body, left: length}, nil
}

// guardedBody is the body that partGuard.wrap returns.
type guardedBody struct {
	guard   *partGuard
	body    web.Reader
	left    int64 // negative if unknown
	checked bool
}

// Read runs the guard's check when it reaches the end of the body. If that fails, it returns the error instead of the last
// bytes.
func (b *guardedBody) Read(p []byte) (int, error) {
	n, err := b.body.Read(p)
	b.left, b.guard.size = b.left-int64(n), b.guard.size+int64(n)
	if !b.checked && (err == io.EOF || err == nil && b.left == 0) {
		b.checked, b.guard.checkErr = true, b.guard.check()
	}
	if b.guard.checkErr != nil {
		return 0, b.guard.checkErr
	}
	return n, err
}

// check returns an error unless the upload is still open. If the part is about to overwrite an existing one, check also
// sets the upload's record to Replacing for the time of replaceLease. That lease keeps CompleteMultipartUpload from
// writing a manifest that names the old part. finish releases it.
func (g *partGuard) check() error {
	store := g.call.uploadStore()
	if err := g.stillOpen(); err != nil || g.immutable {
		return err
	}
	if _, exists, err := store.Head(g.call.ctx, g.upload.Path(g.name)); !exists {
		return err
	}
	record, _, err := store.Update(g.call.ctx, g.upload.record, func(r *multipart.Record) (*multipart.Record, error) {
		switch now := g.call.clock.Now(); {
		case r.Closed():
			return nil, g.upload.noSuchUpload()
		case r.Held(now), r.MayHaveManifest() && len(g.name)+multipart.NonceLength <= g.call.limits.MaxObjectNameLength:
			return nil, s3err.ServiceUnavailable.WithReason("upload_busy") // a retry gets an immutable name
		default:
			lease := r.With(multipart.Replacing)
			lease.Deadline = now.Add(replaceLease)
			return lease, nil
		}
	})
	if err != nil {
		return err
	}
	g.lease = record
	return g.stillOpen() // the record of a closed upload may have been deleted
}

// stillOpen returns NoSuchUpload if the upload's marker is gone, which means that the upload was completed or aborted.
func (g *partGuard) stillOpen() error {
	_, open, err := g.call.uploadStore().Head(g.call.ctx, g.upload.Marker())
	if err == nil && !open {
		return g.upload.noSuchUpload()
	}
	return err
}

// finish takes the result of write, releases the lease if check has taken one, and returns the result for the client. If
// the upload was closed between check and the commit of the part, the client gets NoSuchUpload.
func (g *partGuard) finish(resp *web.Response, err error) (*web.Response, error) {
	ctx, store := g.call.detached().ctx, g.call.uploadStore()
	if g.lease != nil {
		_, _ = store.Swap(ctx, g.lease, g.lease.With(multipart.Open)) // else the lease expires
	}
	if err != nil {
		if g.checkErr != nil {
			err = g.checkErr
		}
		return nil, err
	}
	// If the upload was closed meanwhile, the collector, which deletes unused parts, may have missed this one. It then
	// needs a hint to examine the upload again, and a new record if it has already deleted the old one.
	if _, open, err := store.Head(ctx, g.upload.Marker()); open || err != nil {
		return resp, nil
	}
	resp.Discard()
	record, err := store.Load(ctx, g.upload.Upload)
	if err == nil && !record.Stored() && g.upload.record.Stored() { // the collector has finished with it
		_, err = store.Save(ctx, record.With(multipart.Aborted))
	}
	if err == nil {
		_, err = store.EnsureHint(ctx, g.upload.Upload)
	}
	return nil, cmp.Or(err, g.upload.noSuchUpload())
}

// write stores the client's body, or the source of a copy, as the part.
func (g *partGuard) write() (resp *web.Response, err error) {
	r := g.call.request(http.MethodPut, g.upload.Container, g.name)
	at, err := g.call.partTimestamp(g.upload, g.number)
	if err != nil {
		return nil, err
	}
	r.Header.Set("X-Timestamp", at.Internal())
	if g.call.header.Get(copySource) != "" {
		return g.copyPart(r)
	}
	if g.call.client.Body, err = g.wrap(g.call.client.Body, g.call.client.ContentLength); err != nil {
		return nil, err
	}
	g.call.setObjectHeaders(r)
	if err := g.dropExpiryIfVersioned(r); err != nil {
		return nil, err
	}
	if resp, err = g.writer.store(r, g.sums.partAlgorithm(g.upload, "")); err != nil {
		return nil, err
	}
	if err := g.uploads.ensureListed(r, resp, g.size); err != nil {
		return nil, err
	}
	return g.writer.storedResponse(resp), nil
}

// dropExpiryIfVersioned removes the expiry headers from the write of a part if the bucket keeps
// versions, which need their parts after the object has expired.
func (g *partGuard) dropExpiryIfVersioned(r *web.Request) error {
	if !g.call.requestsExpiry() {
		return nil
	}
	bucket, err := g.call.container(g.call.bucket)
	if err == nil && keepsVersions(bucket) {
		for _, name := range expiryHeaders {
			r.Header.Del(name)
		}
	}
	return err
}

// copyPart serves UploadPartCopy: it stores the copy source, or the requested range of it, with the part's PUT r.
func (g *partGuard) copyPart(r *web.Request) (*web.Response, error) {
	byteRange := g.call.header.Get(copyRange)
	last, ok := lastByte(byteRange)
	if !ok {
		return nil, s3err.Argument("x-amz-copy-source-range", byteRange, "The x-amz-copy-source-range value must be of the form "+
			"bytes=first-last where first and last are the zero-based offsets of the first and last bytes to copy")
	}
	o, err := g.copier.openSource(byteRange)
	if err != nil {
		return nil, err
	}
	defer o.close()
	if err := g.copier.auth.authorizeCopy(o, nil, nil); err != nil {
		return nil, err
	}
	if last >= o.size && byteRange != "" {
		return nil, s3err.Argument("x-amz-copy-source-range", byteRange, "Range specified is not valid for source object of size: %d", o.size)
	}
	// A part is plain data, whatever its source was, and does not expire with it.
	r.Header.Set("X-Fresh-Metadata", "true")
	r.Header.Set("Content-Type", "application/octet-stream") // as in the row that ensureListed sends
	for _, name := range [...]string{etagSysmeta, oldEtagSysmeta, "X-Object-Sysmeta-Slo-Etag", "X-Object-Sysmeta-Slo-Size"} {
		r.Header.Set(name, "")
	}
	body, err := g.wrap(o.resp.Body, o.resp.ContentLength)
	if err != nil {
		return nil, err
	}
	o.resp.Body = struct {
		io.Reader
		io.Closer
	}{body, o.resp.Body}
	resp, sum, err := g.copier.writeCopy(r, o, g.sums.partAlgorithm(g.upload, o.checksumAlgorithm()))
	if err == nil {
		err = g.uploads.ensureListed(r, resp, g.size)
	}
	if err != nil {
		return nil, err
	}
	if g.upload.header.Get(uploadChecksumSysmeta) == "" { // Amazon reports only a requested checksum
		sum = ""
	}
	algorithm, value, _ := payload.SplitSum(sum)
	return g.call.copyResponse(resp, "CopyPartResult", partChecksumElements(algorithm, value))
}

// lastByte returns the end of a source range. ok is false unless it is "bytes=first-last" or empty.
func lastByte(byteRange string) (last int64, ok bool) {
	spec, inBytes := strings.CutPrefix(byteRange, "bytes=")
	from, to, _ := strings.Cut(spec, "-")
	first, firstErr := strconv.ParseUint(from, 10, 63)
	end, endErr := strconv.ParseUint(to, 10, 63)
	return int64(end), byteRange == "" || inBytes && cmp.Or(firstErr, endErr) == nil && first <= end
}
