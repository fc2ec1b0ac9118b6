package s3

import (
	"cmp"
	"net/http"
	"time"

	"apus/conformance/target"
)

// Signature is a way to sign a request.
type Signature int

// The signatures. Only those of Version 4 cover all subresources.
const (
	UnsignedPayload Signature = iota // Version 4 in the Authorization header, like [Sign]
	SignedPayload                    // likewise, with the SHA-256 of the body
	PresignedV4
	HeaderV2
	PresignedV2
	SignedChunks   // Version 4 with an aws-chunked body
	UnsignedChunks // likewise; it needs a trailer
)

// Signer signs the requests of clients outside this package, for the region us-east-1.
type Signer struct {
	Signature
	User *target.User
	At   time.Time
	// Trailer, as "name:value", follows an aws-chunked body. It may be empty.
	Trailer string
}

// Sign signs req, which is to be sent with a body. It returns the body to send instead. An
// X-Amz-Content-Sha256 header that req has is kept, unless the body is aws-chunked or the URL presigned.
func (s Signer) Sign(req *http.Request, body string) string {
	const valid, chunkSize = 10 * time.Minute, 8 << 10
	r := newOutsideRequest(req, s.User, "us-east-1", s.At)
	r.body = body
	switch s.Signature {
	case SignedPayload:
		r.payload = cmp.Or(req.Header.Get("X-Amz-Content-Sha256"), sha(body))
	case PresignedV4:
		r.sign = presignV4(valid)
	case HeaderV2:
		r.sign = headerV2
	case PresignedV2:
		r.sign = presignV2(valid)
	case SignedChunks:
		payload := map[bool]string{false: streamingSigned, true: streamingSignedTrailer}[s.Trailer != ""]
		awsChunked{payloadType: payload, size: chunkSize, trailer: s.Trailer}.option()(r)
	case UnsignedChunks:
		awsChunked{payloadType: streamingUnsignedTrailer, size: chunkSize, trailer: s.Trailer}.option()(r)
	}
	r.sign(r)
	for _, change := range r.afterSigning {
		change(r)
	}
	if s.Signature == PresignedV4 || s.Signature == PresignedV2 {
		req.URL.RawQuery = r.encodedQuery()
	}
	return r.body
}

// newOutsideRequest returns a request that shares the header of req.
func newOutsideRequest(req *http.Request, user *target.User, region string, at time.Time) *request {
	r := &request{
		method: req.Method, host: req.URL.Host, path: req.URL.Path, query: map[string]string{}, header: req.Header, sign: headerV4,
		user: user, region: region, at: at, payload: cmp.Or(req.Header.Get("X-Amz-Content-Sha256"), unsignedPayload),
	}
	for name, values := range req.URL.Query() {
		r.query[name] = values[0]
	}
	return r
}
