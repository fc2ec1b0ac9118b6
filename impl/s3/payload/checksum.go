package payload

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"hash"
	"hash/crc32"
	"net/http"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/minio/crc64nvme"
	"github.com/zeebo/xxh3"

	"apus/impl/s3/s3err"
)

const checksumPrefix = "x-amz-checksum-"

// algorithms holds the supported checksums, keyed by the name that follows checksumPrefix.
var algorithms = map[string]func() hash.Hash{
	"crc32":     func() hash.Hash { return crc32.NewIEEE() },
	"crc32c":    func() hash.Hash { return crc32.New(crc32.MakeTable(crc32.Castagnoli)) },
	"crc64nvme": func() hash.Hash { return crc64nvme.New() },
	"md5":       md5.New,
	"sha1":      sha1.New,
	"sha256":    sha256.New,
	"sha512":    sha512.New,
	"xxhash64":  func() hash.Hash { return xxhash.New() },
	"xxhash3":   func() hash.Hash { return xxh3.New() },
	"xxhash128": func() hash.Hash { return xxh3.New128() },
}

// checksum is the checksum that the client declares for the data.
type checksum struct {
	name    string // header name in lower case; "" without a checksum
	value   string // base64; known at the end if it is in a trailer
	trailer bool
}

func (c checksum) algorithm() string { return strings.TrimPrefix(c.name, checksumPrefix) }

// raw returns the decoded value, or nil if it is invalid for the algorithm.
func (c checksum) raw() []byte {
	sum, err := base64.StdEncoding.Strict().DecodeString(c.value)
	if err != nil || !Supported(c.algorithm()) || len(sum) != algorithms[c.algorithm()]().Size() || strings.ContainsAny(c.value, "\r\n") {
		return nil
	}
	return sum
}

// declaredChecksum returns the single checksum that a request may have, in a header or in a
// trailer named by x-amz-trailer.
func declaredChecksum(h http.Header) (checksum, *s3err.Error) {
	var c checksum
	headers, f := checksumHeaders(h)
	if f != nil {
		return c, f
	}
	trailers, f := checksumTrailers(h)
	switch {
	case f != nil:
		return c, f
	case len(headers)+len(trailers) > 1:
		return c, s3err.InvalidRequest.WithMessage("Expecting a single x-amz-checksum- header")
	case len(headers) == 1:
		c = checksum{name: headers[0], value: h.Get(headers[0])}
		if c.raw() == nil {
			return c, s3err.InvalidRequest.WithMessage("Value for %s header is invalid.", c.name)
		}
	case len(trailers) == 1:
		c = checksum{name: trailers[0], trailer: true}
	}
	return c, checkAlgorithm(h.Get("X-Amz-Sdk-Checksum-Algorithm"), c)
}

// checkAlgorithm returns an error if declared, the value of x-amz-sdk-checksum-algorithm, names another algorithm than
// that of the request's checksum c, or if the request has that header but no checksum.
func checkAlgorithm(declared string, c checksum) *s3err.Error {
	switch {
	case declared == "" || strings.EqualFold(declared, c.algorithm()):
		return nil
	case c.name == "":
		return s3err.InvalidRequest.WithMessage("x-amz-sdk-checksum-algorithm specified, but no corresponding x-amz-checksum-* or x-amz-trailer headers were found.")
	}
	return s3err.InvalidRequest.WithMessage("Value for x-amz-sdk-checksum-algorithm header is invalid.")
}

func multipleChecksumsError() *s3err.Error {
	return s3err.InvalidRequest.WithMessage("Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.")
}

// checksumHeaders returns the lower-case name of the x-amz-checksum-ALGORITHM header, if h has one. Several such
// headers, or an unknown algorithm, are an error. x-amz-checksum-algorithm and x-amz-checksum-type hold no checksum,
// and are skipped.
func checksumHeaders(h http.Header) (found []string, f *s3err.Error) {
	for key := range h {
		name := strings.ToLower(key)
		algorithm, ok := strings.CutPrefix(name, checksumPrefix)
		if !ok || algorithm == "algorithm" || algorithm == "type" {
			continue
		}
		if !Supported(algorithm) {
			return nil, s3err.InvalidRequest.WithMessage("The algorithm type you specified in x-amz-checksum- header is invalid.")
		}
		found = append(found, name)
	}
	if len(found) > 1 {
		return nil, multipleChecksumsError()
	}
	return found, nil
}

// checksumTrailers returns the name of the checksum trailer that x-amz-trailer announces, if any. Several trailers, or
// one that is not a supported checksum, are an error.
func checksumTrailers(h http.Header) (found []string, f *s3err.Error) {
	list := strings.TrimRight(strings.TrimSpace(h.Get("X-Amz-Trailer")), ",")
	if strings.TrimSpace(h.Get("X-Amz-Trailer")) == "" {
		return nil, nil
	}
	for name := range strings.SplitSeq(list, ",") {
		name = strings.TrimSpace(name)
		algorithm, ok := strings.CutPrefix(name, checksumPrefix)
		if !ok || !Supported(algorithm) {
			return nil, s3err.InvalidRequest.WithMessage("The value specified in the x-amz-trailer header is not supported")
		}
		found = append(found, name)
	}
	if len(found) > 1 {
		return nil, multipleChecksumsError()
	}
	return found, nil
}
