// Package payload verifies S3 request bodies as they are read, in one pass and without
// copying.
//
// A client may declare its body in advance, with a hash in the signature, a Content-MD5 or a
// checksum. Or it may use the aws-chunked encoding, which is independent of HTTP chunking:
// each chunk has a signature that covers the previous one, and the checksum follows in a
// trailer:
//
//	2000;chunk-signature=<hex>\r\n<8192 bytes>\r\n
//	0;chunk-signature=<hex>\r\n
//	x-amz-checksum-crc32c:<base64>\r\n
//	x-amz-trailer-signature:<hex>\r\n
//	\r\n
//
// The reader gets the decoded data. The last byte is returned only after all checks have
// passed, so a corrupt body never looks complete. If the length is unknown, io.EOF is withheld
// instead.
package payload

import (
	"errors"
	"hash"
	"io"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/s3/s3err"
	"apus/impl/s3/signature"
	"apus/impl/swift"
	"apus/impl/web"
)

// Payload is a verified request body. It is not safe for concurrent use.
type Payload struct {
	in      io.Reader
	left    int64 // data bytes remaining; -1 if unknown
	hashes  []hash.Hash
	checks  []func() *s3err.Error // run in order at the end of the body
	sum     checksum
	sumHash hash.Hash // nil without a checksum to verify
	size    int64     // data bytes read so far
	err     error     // sticky
	s3Err   *s3err.Error
}

var _ web.Reader = (*Payload)(nil)

// Wrap replaces the body of a PUT or POST with a verifying one, and adjusts the headers and
// length to the decoded data. The Content-MD5 of a PUT becomes an Etag, which the object
// server checks. verify is false where S3 validates only the syntax of checksums: in a POST
// other than DeleteObjects.
func Wrap(req *web.Request, sig *signature.Signature, verify bool) (*Payload, *s3err.Error) {
	p := &Payload{in: req.Body, left: req.ContentLength}
	digest, f := readMD5(req.Header)
	if f != nil {
		return nil, f
	}
	if p.sum, f = declaredChecksum(req.Header); f != nil {
		return nil, f
	}
	switch {
	case sig.Content.Chunked:
		p.in, p.left = newChunkReader(req.Body, sig, &p.sum), sig.Content.Length
		removeChunkedHeaders(req, p.left)
	case p.sum.trailer:
		return nil, s3err.MalformedTrailer.New()
	case sig.Content.Sum != "" && sig.Content.Sum != signature.Unsigned:
		p.expectSHA256(sig.Content.Sum)
	}
	if p.sum.name != "" && verify {
		p.expectChecksum()
	}
	switch {
	case digest != nil && req.Method == http.MethodPut:
		req.Header.Set("Etag", digest.hex())
	case digest != nil:
		p.expectMD5(digest)
	}
	// An empty body may never be read, so its checks run at once.
	if p.left == 0 && !sig.Content.Chunked {
		if f := p.runChecks(); f != nil {
			return nil, f
		}
	}
	req.Body = p
	return p, nil
}

// removeChunkedHeaders makes the request's headers describe the decoded body.
func removeChunkedHeaders(req *web.Request, length int64) {
	req.ContentLength = length
	req.Header.Set("Content-Length", strconv.FormatInt(length, 10))
	req.Header.Del(signature.LengthHeader)
	req.Header.Del("X-Amz-Trailer")
	codings := Codings(req.Header.Get("Content-Encoding"))
	if req.Header.Del("Content-Encoding"); codings != "" {
		req.Header.Set("Content-Encoding", codings)
	}
}

// Codings returns the Content-Encoding to store with an object, given the request's. It removes aws-chunked, which
// describes only the transfer: "aws-chunked,gzip" gives "gzip".
func Codings(list string) string {
	var codings []string
	for coding := range strings.SplitSeq(list, ",") {
		if coding = strings.TrimSpace(coding); coding != "" && coding != "aws-chunked" {
			codings = append(codings, coding)
		}
	}
	return strings.Join(codings, ", ")
}

// Read implements web.Reader. If the body fails verification, the error is of kind
// swift.Invalid; see S3Error.
func (p *Payload) Read(b []byte) (int, error) {
	if p.err != nil || len(b) == 0 {
		return 0, p.err
	}
	n, err := p.in.Read(b)
	p.size += int64(n)
	for _, h := range p.hashes {
		_, _ = h.Write(b[:n]) // hash writes cannot fail
	}
	// The body ends as soon as the declared length is reached, so that the checks run before the last bytes are
	// returned.
	if p.left > 0 {
		if p.left -= int64(n); p.left <= 0 && err == nil {
			err = io.EOF
		}
	}
	if err == io.EOF {
		if f := p.runChecks(); f != nil {
			err = f
		}
	}
	// After a failed check, the bytes of this read are withheld, and the error is kept for S3Error.
	if errors.As(err, &p.s3Err) {
		n, err = 0, swift.E("payload.Read", "", swift.Invalid, err)
	}
	p.err = err
	return n, err
}

// runChecks verifies the body after it has been read entirely.
func (p *Payload) runChecks() *s3err.Error {
	for _, check := range p.checks {
		if f := check(); f != nil {
			return f
		}
	}
	return nil
}

// S3Error returns the verification error after Read has failed. It is nil if there was none,
// or if only the connection failed.
func (p *Payload) S3Error() *s3err.Error { return p.s3Err }
