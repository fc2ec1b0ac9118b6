package signature

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"apus/impl/s3/s3err"
)

const algorithm = "AWS4-HMAC-SHA256"

// headerV4 parses "AWS4-HMAC-SHA256 Credential=…, SignedHeaders=…, Signature=…".
func (r *request) headerV4(auth string) (*Signature, *s3err.Error) {
	t, f := r.signedAtWithinSkew(layoutV4)
	if f != nil {
		return nil, f
	}
	var credentialText, signedHeaders, signature string
	for item := range strings.SplitSeq(auth[len(algorithm):], ",") {
		switch name, value, _ := strings.Cut(strings.TrimSpace(item), "="); name {
		case "Credential":
			credentialText = value
		case "SignedHeaders":
			signedHeaders = value
		case "Signature":
			signature = value
		}
	}
	c, f := parseCredential(credentialText)
	switch {
	case f != nil:
		return nil, f
	case signature == "":
		return nil, s3err.AccessDenied.WithReason("invalid_header_auth")
	case signedHeaders == "":
		return nil, s3err.AuthorizationHeaderMalformed.New()
	}
	s := &Signature{Version: 4, AccessKey: c.key, Time: t, keys: r.Keys}
	return r.finishV4(s, c, signedHeaders, signature)
}

// urlV4 parses the version 4 signature of a presigned URL from its X-Amz-… query parameters.
func (r *request) urlV4() (*Signature, *s3err.Error) {
	query := r.Query()
	t, f := r.checkExpiryV4()
	if f != nil {
		return nil, f
	}
	if name := query.Get("X-Amz-Algorithm"); name != algorithm {
		return nil, s3err.InvalidArgument.New("ArgumentName", "X-Amz-Algorithm", "ArgumentValue", name)
	}
	c, f := parseCredential(query.Get("X-Amz-Credential"))
	switch {
	case f != nil:
		return nil, f
	case query.Get("X-Amz-Signature") == "":
		return nil, s3err.AccessDenied.WithReason("invalid_query_auth")
	case !query.Has("X-Amz-SignedHeaders"):
		return nil, s3err.AuthorizationHeaderMalformed.New()
	}
	s := &Signature{Version: 4, AccessKey: c.key, Presigned: true, Time: t, keys: r.Keys}
	return r.finishV4(s, c, query.Get("X-Amz-SignedHeaders"), query.Get("X-Amz-Signature"))
}

// week is the maximum lifetime of a presigned URL, in seconds.
const week = 7 * 24 * 60 * 60

// checkExpiryV4 rejects a URL that has expired or is not yet valid, and returns its signing time.
func (r *request) checkExpiryV4() (time.Time, *s3err.Error) {
	text, ok := r.Query()["X-Amz-Expires"]
	if !ok {
		return time.Time{}, s3err.AccessDenied.WithReason("invalid_expires")
	}
	seconds, err := strconv.ParseInt(strings.TrimSpace(text[0]), 10, 64)
	wrong := ""
	switch {
	case err != nil:
		wrong = "X-Amz-Expires should be a number"
	case seconds < 0:
		wrong = "X-Amz-Expires must be non-negative"
	case seconds > week:
		wrong = "X-Amz-Expires must be less than a week (in seconds); that is, the given X-Amz-Expires must be less than 604800 seconds"
	}
	if wrong != "" {
		return time.Time{}, s3err.AuthorizationQueryParametersError.WithMessage("%s", wrong)
	}
	t, f := r.urlSignedAt()
	if end := t.Add(time.Duration(seconds) * time.Second); f == nil && r.now.After(end) {
		f = r.expired(end).With("X-Amz-Expires", strconv.FormatInt(seconds, 10))
	}
	if f == nil && t.After(r.now.Add(r.Skew)) {
		f = s3err.AccessDenied.WithReason("invalid_date").WithMessage("Request is not yet valid")
	}
	return t, f
}

// urlSignedAt returns the signing time of a presigned URL, from the parameter X-Amz-Date or else from the headers.
func (r *request) urlSignedAt() (time.Time, *s3err.Error) {
	text, ok := r.Query()["X-Amz-Date"]
	if !ok {
		return r.signedAt(layoutV4)
	}
	t, ok := parseDate(text[0], layoutV4)
	if !ok {
		return t, badDate()
	}
	return t, nil
}

// finishV4 does the work that headerV4 and urlV4 share. It checks the credential's scope and that no header lacks a
// required signature, and completes s with the canonical request and the string to sign. It does not verify the
// signature, because that needs the secret; see Signature.check.
func (r *request) finishV4(s *Signature, c credential, signedHeaders, signature string) (*Signature, *s3err.Error) {
	// Only a request to IAM or STS has a bodySum. Its scope may name either of these services.
	service := s3Service
	if r.bodySum != "" {
		if service = "sts"; c.service == "iam" {
			service = "iam"
		}
	}
	region, f := c.check(s, r.Settings, service)
	if f != nil {
		return nil, f
	}
	s.scope = scope(s.Time, region, service)
	if r.bodySum != "" {
		s.Content.Sum = r.bodySum
	} else if s.Content, f = r.content(!s.Presigned); f != nil {
		return nil, f
	}
	names := strings.Split(signedHeaders, ";")
	slices.Sort(names)
	names = slices.Compact(names)
	isSigned := func(name string) bool { return slices.Contains(names, name) }
	hasSignedForm := func(folded string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return fold(name) == folded })
	}
	if f := r.checkUnsigned(isSigned, hasSignedForm); f != nil {
		return nil, f
	}
	values, ok := r.values(names)
	if !ok {
		return nil, s3err.SignatureDoesNotMatch.New()
	}
	s.canonical = r.canonical(names, values, s, unicode.IsSpace, byNameAndValue)
	s.begin(s.stringToSignV4(algorithm, hexSum(s.canonical)), signature)
	switch {
	case strings.Count(r.RawQuery, "events=") > 1: // minio-go does not sort the events of ListenBucketNotification
		s.altText = s.stringToSignV4(algorithm, hexSum(r.canonical(names, values, s, unicode.IsSpace, byName)))
	case slices.ContainsFunc(values, hasOtherSpace):
		s.altText = s.stringToSignV4(algorithm, hexSum(r.canonical(names, values, s, isBlank, byNameAndValue)))
	}
	return s, nil
}

// stringToSignV4 returns the string to sign for a request, a chunk or the trailers.
func (s *Signature) stringToSignV4(kind string, lines ...string) string {
	return strings.Join(append([]string{kind, s.Time.Format(layoutV4), s.scope}, lines...), "\n")
}

func hexSum(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

// deriveKey returns the signing key for a date, region and service.
func deriveKey(secret, scope string) []byte {
	key := []byte("AWS4" + secret)
	for part := range strings.SplitSeq(scope, "/") {
		key = mac(key, part)
	}
	return key
}

func signV4(key []byte, text string) string { return hex.EncodeToString(mac(key, text)) }

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}
