package payload

import (
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"hash"
	"net/http"
	"strings"

	"apus/impl/s3/s3err"
)

// md5Sum is the Content-MD5 of a request.
type md5Sum []byte

func (m md5Sum) hex() string    { return hex.EncodeToString(m) }
func (m md5Sum) base64() string { return base64.StdEncoding.EncodeToString(m) }

// readMD5 parses Content-MD5. It returns nil if the header is absent.
func readMD5(h http.Header) (md5Sum, *s3err.Error) {
	value := strings.TrimSpace(h.Get("Content-Md5"))
	if value == "" {
		return nil, nil
	}
	sum, err := base64.StdEncoding.DecodeString(value)
	if err != nil || len(sum) != md5.Size {
		return nil, s3err.InvalidDigest.New("Content-MD5", value)
	}
	return sum, nil
}

// addHash makes h receive all data that is read.
func (p *Payload) addHash(h hash.Hash) hash.Hash {
	p.hashes = append(p.hashes, h)
	return h
}

// expectSHA256 adds a check, which runs at the end of the body, that the body has the hash from x-amz-content-sha256. A
// value that is not a hash matches no body.
func (p *Payload) expectSHA256(want string) {
	h := p.addHash(sha256.New())
	p.checks = append(p.checks, func() *s3err.Error {
		got := hex.EncodeToString(h.Sum(nil))
		if strings.EqualFold(got, want) {
			return nil
		}
		return s3err.XAmzContentSHA256Mismatch.New("ClientComputedContentSHA256", want, "S3ComputedContentSHA256", got)
	})
	// A checksum with the same algorithm shares the hash, so that the body is hashed only once.
	if p.sum.algorithm() == "sha256" {
		p.sumHash = h
	}
}

// expectChecksum adds a check of the client's x-amz-checksum-* value. The check reads that value only at the end of the
// body, because it may arrive in a trailer.
func (p *Payload) expectChecksum() {
	if p.sumHash == nil {
		p.sumHash = p.addHash(algorithms[p.sum.algorithm()]())
	}
	p.checks = append(p.checks, func() *s3err.Error {
		want := p.sum.raw()
		switch {
		case want == nil:
			return s3err.InvalidRequest.WithMessage("Value for %s trailing header is invalid.", p.sum.name)
		case !bytes.Equal(want, p.sumHash.Sum(nil)):
			return s3err.BadDigest.WithMessage("The %s you specified did not match the calculated checksum.", strings.ToUpper(p.sum.algorithm()))
		}
		return nil
	})
}

// expectMD5 adds a check, which runs at the end of the body, that the body has the hash from Content-MD5.
func (p *Payload) expectMD5(want md5Sum) {
	h := p.addHash(md5.New())
	p.checks = append(p.checks, func() *s3err.Error {
		if bytes.Equal(want, h.Sum(nil)) {
			return nil
		}
		return s3err.BadDigest.New("ExpectedDigest", want.base64(), "CalculatedDigest", md5Sum(h.Sum(nil)).base64())
	})
}

// Checksum returns the lower-case name and the value of the response header for the verified or
// computed checksum. Both are "" before the end of the body, or if there is no checksum.
func (p *Payload) Checksum() (name, value string) {
	if p.sumHash == nil || p.sum.value == "" {
		return "", ""
	}
	return p.sum.name, p.sum.value
}

// HasChecksum reports whether p verifies or computes a checksum. Its value may be known only at the end of the body.
func (p *Payload) HasChecksum() bool { return p.sumHash != nil }

// Size returns the number of data bytes read so far.
func (p *Payload) Size() int64 { return p.size }
