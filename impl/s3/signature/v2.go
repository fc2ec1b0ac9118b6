package signature

import (
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/impl/web/http1"
)

// headerV2 parses "AWS key:signature".
func (r *request) headerV2(auth string) (*Signature, *s3err.Error) {
	t, f := r.signedAtWithinSkew(layoutV2)
	if f != nil {
		return nil, f
	}
	credentials, ok := strings.CutPrefix(auth, "AWS ")
	key, signature, hasColon := strings.CutLast(credentials, ":")
	if !ok || !hasColon {
		return nil, s3err.AccessDenied.WithReason("invalid_header_auth")
	}
	date := r.value("date")
	if _, ok := r.lookUp("x-amz-date"); ok {
		date = "" // it is signed with the x-amz-* headers
	}
	s := &Signature{Version: 2, AccessKey: key, Time: t}
	return r.finishV2(s, date, signature)
}

// urlV2 parses the parameters AWSAccessKeyId, Expires and Signature.
func (r *request) urlV2() (*Signature, *s3err.Error) {
	query := r.Query()
	for _, name := range unsignable {
		if query.Has(name) {
			return nil, s3err.AccessDenied.WithReason("unsigned_parameter").WithMessage("A presigned URL for %s requires signature version 4.", name)
		}
	}
	expires := query.Get("Expires")
	if f := r.checkExpiryV2(expires); f != nil {
		return nil, f
	}
	s := &Signature{Version: 2, AccessKey: query.Get("AWSAccessKeyId"), Presigned: true}
	if s.AccessKey == "" || query.Get("Signature") == "" {
		return nil, s3err.AccessDenied.WithReason("invalid_query_auth")
	}
	if f := r.addHeadersFromQuery(); f != nil {
		return nil, f
	}
	return r.finishV2(s, expires, query.Get("Signature"))
}

var headerName = regexp.MustCompile("^[\\w!#$%&'*+.^`|~-]+$")

// addHeadersFromQuery copies the parameters x-amz-*, Content-MD5 and Content-Type of a version 2 URL into the request's
// headers, where the signature covers them. SDKs move these headers into the query when they presign a URL, because
// another party will send the request. If the request also has such a header, the values must be equal.
func (r *request) addHeadersFromQuery() *s3err.Error {
	for _, p := range web.ParseQuery(r.RawQuery) {
		name := strings.ToLower(p.Name)
		if !strings.HasPrefix(name, amzPrefix) && name != "content-md5" && name != "content-type" {
			continue
		}
		// Without this check, the holder of a URL could put a line feed in a parameter, and so pass off several signed
		// headers as one. The string to sign would stay the same, but the other headers would lose their effect.
		if !headerName.MatchString(p.Name) || strings.ContainsFunc(p.Value, func(c rune) bool { return c < ' ' && c != '\t' || c == 0x7f }) {
			return s3err.AccessDenied.WithReason("invalid_query_auth").WithMessage("The parameter %.64q is not a valid header.", p.Name)
		}
		key, value := http1.CanonicalName(name), strings.TrimSpace(p.Value)
		if sent, ok := r.lookUp(name); !ok {
			r.Header[key], r.sent[key] = []string{value}, []string{value}
		} else if strings.Join(sent, ",") != value {
			return s3err.AccessDenied.WithReason("invalid_query_auth").WithMessage("The request has %s with another value than its URL has.", name)
		}
	}
	return nil
}

// checkExpiryV2 rejects an expired URL. A time after 2038 is treated as a mistake, such as
// milliseconds.
func (r *request) checkExpiryV2(expires string) *s3err.Error {
	at, err := strconv.ParseFloat(strings.TrimSpace(expires), 64)
	switch {
	case err != nil || math.IsNaN(at) || at < 0:
		return s3err.AccessDenied.WithReason("invalid_expires")
	case float64(r.now.UnixNano())/float64(time.Second) > at:
		return r.expired(time.Unix(int64(at), 0))
	case at >= 1<<31:
		return s3err.AccessDenied.WithReason("invalid_expires").WithMessage("Invalid date (should be seconds since epoch): %s", expires)
	}
	return nil
}

// finishV2 does the work that headerV2 and urlV2 share. It checks that no header lacks a required signature, and
// completes s with the string to sign and its accepted variants. date is the text for the date line of that string.
// finishV2 does not verify the signature, because that needs the secret; see Signature.check.
func (r *request) finishV2(s *Signature, date, signature string) (*Signature, *s3err.Error) {
	// Content-Type is signed too, but the server never takes it from another spelling.
	isSigned := func(name string) bool { return strings.HasPrefix(name, amzPrefix) || name == "content-md5" }
	if f := r.checkUnsigned(isSigned, isSigned); f != nil {
		return nil, f
	}
	var f *s3err.Error
	if s.Content, f = r.content(false); f != nil {
		return nil, f
	}
	s.begin(r.stringToSignV2(date, ""), signature)
	if r.bucket == "" && strings.Count(r.RawPath, "/") == 1 && r.RawPath != "/" {
		// boto3 requests "/bucket" but signs "/bucket/".
		s.altText = r.stringToSignV2(date, "/")
	}
	// A client may add the session token to a URL after signing it, so strings to sign without the token are accepted
	// too.
	if token := r.value(strings.ToLower(tokenHeader)); s.Presigned && token != "" { // it only selects the secret
		line := "\n" + strings.ToLower(tokenHeader) + ":" + token + "\n"
		s.tokenless = []string{strings.Replace(s.head.text, line, "\n", 1), strings.Replace(s.altText, line, "\n", 1)}
	}
	return s, nil
}

// stringToSignV2 returns the string to sign of version 2: the method, three standard headers,
// all x-amz-* headers, and the resource, with slash appended to its path.
func (r *request) stringToSignV2(date, slash string) string {
	lines := []string{
		r.Method, strings.TrimSpace(r.value("content-md5")), strings.TrimSpace(r.value("content-type")), date,
	}
	var amzHeaders []string
	for key := range r.sent {
		if name := strings.ToLower(key); strings.HasPrefix(name, amzPrefix) {
			amzHeaders = append(amzHeaders, name)
		}
	}
	slices.Sort(amzHeaders)
	for _, name := range amzHeaders {
		lines = append(lines, name+":"+r.value(name))
	}
	return strings.Join(append(lines, r.resourceV2(slash)), "\n")
}

// resourceV2 returns the canonicalized resource: the path with the bucket, and the parameters
// that select a subresource or override response headers.
func (r *request) resourceV2(slash string) string {
	path := r.RawPath
	if path == "" {
		path = swift.QuotePath(r.Path)
	}
	if r.bucket != "" {
		path = "/" + r.bucket + path
	}
	path += slash
	separator := "?"
	for _, name := range subresources {
		values, ok := r.Query()[name]
		if !ok {
			continue
		}
		path += separator + name
		if values[0] != "" {
			path += "=" + values[0]
		}
		separator = "&"
	}
	return path
}

// subresources lists the parameters that version 2 signs, in order.
var subresources = [...]string{
	"acl", "cors", "delete", "lifecycle", "location", "logging", "notification", "object-lock", "partNumber", "policy",
	"publicAccessBlock", "replication", "requestPayment", "response-cache-control", "response-content-disposition",
	"response-content-encoding", "response-content-language", "response-content-type", "response-expires", "restore",
	"tagging", "torrent", "uploadId", "uploads", "versionId", "versioning", "versions", "website",
}

// unsignable lists the subresources that clients do not sign in version 2. urlV2 refuses them, because the holder of a
// presigned URL could otherwise add one and so turn the request into another operation.
var unsignable = [...]string{"apus-comparison", "apus-import", "apus-replication", "attributes", "encryption", "events", "legal-hold", "ownershipControls", "policyStatus", "retention"}

func (s *Signature) signV2(secret, text string) string {
	sum := sha1.New
	if s.sha256 {
		sum = sha256.New
	}
	h := hmac.New(sum, []byte(secret))
	h.Write([]byte(text))
	return base64.StdEncoding.EncodeToString(h.Sum(nil))
}
