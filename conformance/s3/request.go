package s3

import (
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/conformance/target"
)

// request is a request under construction. Options configure it, then sign signs it, and then
// the afterSigning hooks may modify it.
type request struct {
	method, host string
	path         string            // decoded, "/bucket/key"
	query        map[string]string // decoded; "" also stands for a parameter without a value
	header       http.Header
	body         string
	pause        func() // called before the last byte of the body is sent; may be nil

	user   *target.User
	region string
	at     time.Time
	// service is the service to sign for; "" selects S3.
	service string
	// payload is the payload hash to sign; "" selects the SHA-256 of the body.
	payload      string
	sign         func(*request)
	signature    string           // set by sign
	afterSigning []func(*request) // hooks that run after signing
}

// option changes a request.
type option func(*request)

func hdr(name, value string) option {
	return func(r *request) { r.header[http.CanonicalHeaderKey(name)] = []string{value} }
}

// body sends bytes with their Content-Length.
func body(text string) option { return func(r *request) { r.body = text } }

// query adds parameters, in the form "a=b", with decoded values.
func query(params ...string) option {
	return func(r *request) {
		for _, p := range params {
			name, value, _ := strings.Cut(p, "=")
			r.query[name] = value
		}
	}
}

// as signs for another user.
func as(u *target.User) option { return func(r *request) { r.user = u } }

// signedAgo signs with an earlier time.
func signedAgo(d time.Duration) option { return func(r *request) { r.at = r.at.Add(-d) } }

// signWith replaces the default signing method, Signature Version 4 in headers.
func signWith(sign func(*request)) option { return func(r *request) { r.sign = sign } }

// afterSigning modifies the request after it has been signed.
func afterSigning(change func(*request)) option {
	return func(r *request) { r.afterSigning = append(r.afterSigning, change) }
}

// pausing calls wait before the last byte of the body is sent.
func pausing(wait func()) option { return func(r *request) { r.pause = wait } }

// reader returns the body, which must not be empty.
func (r *request) reader() io.Reader {
	if r.pause == nil {
		return strings.NewReader(r.body)
	}
	last := len(r.body) - 1
	return io.MultiReader(strings.NewReader(r.body[:last]), pauseReader(r.pause), strings.NewReader(r.body[last:]))
}

// pauseReader is an empty reader that calls a function when it is read.
type pauseReader func()

func (p pauseReader) Read([]byte) (int, error) {
	p()
	return 0, io.EOF
}

// unreserved are the characters that S3 signatures do not percent-encode.
const unreserved = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~"

// escape percent-encodes every byte that is neither unreserved nor in keep.
func escape(text, keep string) string {
	const hexDigits = "0123456789ABCDEF"
	var b strings.Builder
	for i := range len(text) {
		if c := text[i]; strings.IndexByte(unreserved, c) >= 0 || strings.IndexByte(keep, c) >= 0 {
			b.WriteByte(c)
		} else {
			b.Write([]byte{'%', hexDigits[c>>4], hexDigits[c&15]})
		}
	}
	return b.String()
}

// encodedQuery returns the canonical query string, which is used both for signing and for
// sending.
func (r *request) encodedQuery() string {
	var pairs []string
	for name, value := range r.query {
		pairs = append(pairs, escape(name, "")+"="+escape(value, ""))
	}
	slices.Sort(pairs)
	return strings.Join(pairs, "&")
}

// lowerHeaders returns the sorted lowercase header names and their comma-joined values.
func (r *request) lowerHeaders() (names []string, values map[string]string) {
	values = map[string]string{}
	for name, v := range r.header {
		name = strings.ToLower(name)
		names = append(names, name)
		values[name] = strings.Join(v, ",")
	}
	slices.Sort(names)
	return names, values
}

func seconds(t time.Time) string { return strconv.FormatInt(t.Unix(), 10) }
