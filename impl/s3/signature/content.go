package signature

import (
	"strconv"
	"strings"

	"apus/impl/s3/s3err"
)

// Headers that describe a body.
const (
	SumHeader    = "X-Amz-Content-Sha256"
	LengthHeader = "X-Amz-Decoded-Content-Length"
)

// Unsigned is the value of SumHeader for a body that the signature does not cover.
const Unsigned = "UNSIGNED-PAYLOAD"

// Content describes the body as X-Amz-Content-Sha256 declares it.
type Content struct {
	Sum     string // the raw header: a hex hash, or the name of a payload mode
	Chunked bool   // the body is aws-chunked
	Signed  bool   // each chunk is signed
	Trailer bool   // the trailers are signed
	Length  int64  // length of the decoded body
}

// streamingModes holds the values that declare an aws-chunked body.
var streamingModes = map[string]Content{
	unsignedStreaming:                            {Chunked: true},
	"STREAMING-AWS4-HMAC-SHA256-PAYLOAD":         {Chunked: true, Signed: true},
	"STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER": {Chunked: true, Signed: true, Trailer: true},
	ecdsa:              {},
	ecdsa + "-TRAILER": {},
}

const unsignedStreaming = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"

const ecdsa = "STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD"

// content parses X-Amz-Content-Sha256. mayStream is set if the body may be aws-chunked, which takes a version 4
// signature in the headers, or an anonymous request with unsigned chunks. X-Amz-Content-Sha256 is then required, and
// its format is checked. Without mayStream, a STREAMING-* value is treated as a hash that no body matches.
func (r *request) content(mayStream bool) (Content, *s3err.Error) {
	sum := r.Header.Get(SumHeader)
	c, streams := streamingModes[sum]
	c.Sum = sum
	switch {
	case streams:
		return r.stream(c, mayStream)
	case !mayStream:
		return c, nil
	case sum == "":
		return c, s3err.InvalidRequest.WithMessage("Missing required header for this request: x-amz-content-sha256")
	}
	return c, c.CheckFormat()
}

// CheckFormat returns an error if X-Amz-Content-Sha256 is present, but neither a hash nor the name of a payload mode.
func (c Content) CheckFormat() *s3err.Error {
	if _, streams := streamingModes[c.Sum]; streams || c.Sum == Unsigned {
		return nil
	}
	if c.Sum == "" || isHash(c.Sum) {
		return nil
	}
	return s3err.Argument("x-amz-content-sha256", c.Sum, "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, "+
		"STREAMING-UNSIGNED-PAYLOAD-TRAILER, STREAMING-AWS4-HMAC-SHA256-PAYLOAD, "+
		"STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER or a valid sha256 value.")
}

// stream completes c, for a request that declares an aws-chunked body, with the length from
// X-Amz-Decoded-Content-Length. Without mayStream it still validates that length, but returns a Content that is not
// chunked; see content.
func (r *request) stream(c Content, mayStream bool) (Content, *s3err.Error) {
	text := r.Header.Get(LengthHeader)
	var err error
	c.Length, err = strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	switch {
	case err != nil:
		return c, s3err.MissingContentLength.New()
	case c.Length < 0:
		return c, s3err.InvalidArgument.New("ArgumentName", "x-amz-decoded-content-length", "ArgumentValue", text)
	case mayStream && strings.HasPrefix(c.Sum, ecdsa):
		return c, s3err.NotImplemented.WithMessage("Don't know how to validate %s streams", c.Sum)
	case mayStream:
		return c, nil
	case c.Length < r.ContentLength:
		return c, Incomplete(c.Length, r.ContentLength)
	}
	return Content{Sum: c.Sum}, nil
}

// Incomplete returns the error for a body whose length differs from the declared one.
func Incomplete(want, got int64) *s3err.Error {
	return s3err.IncompleteBody.New("NumberBytesExpected", strconv.FormatInt(want, 10), "NumberBytesProvided", strconv.FormatInt(got, 10))
}

// isHash reports whether s can be a SHA-256 in hex, in either case.
func isHash(s string) bool {
	return len(s) == 64 && strings.Trim(strings.ToLower(s), "0123456789abcdef") == ""
}
