// Package signature parses AWS Signature Version 2 and 4, in request headers or in a presigned
// URL. It has no access to secrets: an auth filter, which has them, calls it to check whether
// a secret produced the signature.
//
// Client and server must derive the same string to sign from the request. It is therefore
// built from the header names as they were sent, and the values of a repeated header are
// joined with commas, as the SDKs do.
//
// Headers that change the effect of a request must be signed. That includes spellings such as
// "x_amz_acl", which the rest of Swift treats as "x-amz-acl".
//
// A presigned URL of version 4 is refused while its date is more than allowable_clock_skew in the
// future. Only its policy's expiration limits a form, so a form with a future date has a negative
// s3:signatureAge.
package signature

import (
	"cmp"
	"crypto/subtle"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"apus/impl/s3/s3err"
	"apus/impl/web"
)

// Settings holds the filter options that affect signatures.
type Settings struct {
	Region    string        // option location
	AnyRegion bool          // option any_region
	Skew      time.Duration // option allowable_clock_skew
	Keys      *KeyCache
}

// AcceptsRegion reports whether clients may name the region. Some clients lower-case its name.
func (s Settings) AcceptsRegion(name string) bool {
	return s.AnyRegion || name == s.Region || name == strings.ToLower(s.Region)
}

// Signature is the parsed signature of a request.
type Signature struct {
	AccessKey string
	Version   int  // 2 or 4
	Presigned bool // the signature is in the URL
	// Time is when the client signed. It is zero for version 2 URLs, which carry only an
	// expiry time.
	Time    time.Time
	Content Content

	token     string   // of a session
	scope     string   // version 4: date/region/s3/aws4_request
	canonical string   // version 4: the canonical request
	altText   string   // another string to sign that some clients use, or ""
	tokenless []string // version 2 URL: the strings to sign if the session token was added after signing
	sha256    bool     // version 2: the HMAC is not that of SHA-1
	formV4    bool     // the signature is that of a POST upload with version 4
	head      link     // the request's own signature
	last      link     // the most recently checked, which may be that of a chunk
	keys      *KeyCache
	key       atomic.Pointer[[]byte]
	accepted  atomic.Pointer[string] // the secret that has produced a version 4 signature
	checked   atomic.Bool            // an auth filter has a secret for AccessKey
	refused   atomic.Pointer[string] // that secret, if it has not produced a version 4 signature
}

// link is one signature in the chain formed by a request and the chunks of its body.
type link struct{ text, signature string }

// request holds the inputs of Read.
type request struct {
	*web.Request
	Settings
	now     time.Time
	bucket  string      // from the Host header
	sent    http.Header // with the client's original names
	bodySum string      // of a request to IAM or STS; otherwise empty
}

// Read parses the signature of a request. Both results are nil if it is unsigned. bucketInHost
// is the bucket named by the Host header, or "". Read adds to req the headers that a version 2 URL has in its query.
func Read(req *web.Request, bucketInHost string, set Settings, now time.Time) (*Signature, *s3err.Error) {
	return (&request{Request: req, Settings: set, now: now, bucket: bucketInHost}).read()
}

// read parses the signature, and adds the session token from the headers or the query.
func (r *request) read() (*Signature, *s3err.Error) {
	if r.sent = r.Sent; r.sent == nil {
		r.sent = r.Header
	}
	s, f := r.parse()
	if s != nil {
		s.token = cmp.Or(r.Header.Get(tokenHeader), r.Query().Get(tokenHeader), r.Query().Get("x-amz-security-token"))
	}
	return s, f
}

const tokenHeader = "X-Amz-Security-Token"

// parse detects the version of the signature and whether it is in the URL or the headers, and parses it. Both results
// are nil for an unsigned request.
func (r *request) parse() (*Signature, *s3err.Error) {
	auth, signed := r.Header["Authorization"]
	query := r.Query()
	switch {
	case query.Has("X-Amz-Credential"):
		return r.urlV4()
	case signed && strings.HasPrefix(auth[0], algorithm+" "):
		return r.headerV4(auth[0])
	case query.Has("AWSAccessKeyId"):
		return r.urlV2()
	case signed && strings.HasPrefix(auth[0], "AWS4-ECDSA-"):
		return nil, s3err.NotImplemented.WithMessage("The authorization mechanism you have provided is not supported. Please use %s.", algorithm)
	case signed:
		return r.headerV2(auth[0])
	}
	return nil, nil
}

// None returns a Signature for an anonymous request. It has only the Content, which is needed to decode and verify the
// body. Such a body can be aws-chunked only with unsigned chunks.
func None(req *web.Request) (*Signature, *s3err.Error) {
	r := &request{Request: req, sent: req.Header}
	s := &Signature{}
	var f *s3err.Error
	s.Content, f = r.content(req.Header.Get(SumHeader) == unsignedStreaming)
	return s, f
}

// Proof returns the signature in the form that auth filters verify.
func (s *Signature) Proof() *web.Proof {
	p := &web.Proof{
		AccessKey: s.AccessKey, Signature: s.head.signature, StringToSign: []byte(s.head.text), Check: s.check,
		SessionToken: s.token, FormV4: s.formV4, MarksPlaceholders: true,
	}
	if s.altText != "" {
		p.AltStringToSign = []byte(s.altText)
	}
	return p
}

// check reports whether secret has produced the signature, for the regular string to sign or for a variant that some
// clients use. Auth filters call it as Proof.Check, and may do so concurrently for sub-requests.
//
// For version 4 it remembers the outcome. After a success it keeps the signing key, which verifies the signatures in
// the body, and the secret, so that later calls are cheap. After a failure it keeps the secret for Diagnose.
func (s *Signature) check(secret string) bool {
	s.checked.Store(true)
	if s.Version == 2 {
		signs := func(text string) bool { return text != "" && equal(s.signV2(secret, text), s.head.signature) }
		return signs(s.head.text) || signs(s.altText) || slices.ContainsFunc(s.tokenless, signs)
	}
	if known := s.accepted.Load(); known != nil && equal(*known, secret) {
		return true
	}
	key := s.keys.verify(keyInputs{secret, s.scope}, s.head)
	if key == nil && s.altText != "" {
		key = s.keys.verify(keyInputs{secret, s.scope}, link{s.altText, s.head.signature})
	}
	if key == nil {
		s.refused.Store(new(secret))
		return false
	}
	s.key.CompareAndSwap(nil, &key)
	s.accepted.Store(new(secret))
	return true
}

// equal compares in constant time.
func equal(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// Unauthenticated returns the error for a request that no auth filter has accepted. If no filter has tried a secret,
// none knows the access key, and the error is InvalidAccessKeyId. Otherwise it is SignatureDoesNotMatch.
func (s *Signature) Unauthenticated() *s3err.Error {
	if !s.checked.Load() {
		return s3err.InvalidAccessKeyID.New("AWSAccessKeyId", s.AccessKey)
	}
	return s.Mismatch()
}

// Mismatch returns the error for the most recently checked signature, of the request or of a
// chunk. It includes the expected string to sign.
func (s *Signature) Mismatch() *s3err.Error {
	fields := []string{
		"AWSAccessKeyId", s.AccessKey,
		"StringToSign", s.last.text,
		"SignatureProvided", s.last.signature,
		"StringToSignBytes", fmt.Sprintf("% x", s.last.text),
	}
	if s.Version == 4 {
		fields = append(fields, "CanonicalRequest", s.canonical, "CanonicalRequestBytes", fmt.Sprintf("% x", s.canonical))
	}
	return s3err.SignatureDoesNotMatch.New(fields...)
}

// begin records the request's string to sign and the signature that the client has sent. They are the first link of the
// chain that the signatures of the body's chunks continue.
func (s *Signature) begin(text, signature string) {
	s.head = link{text, signature}
	s.last = s.head
}
