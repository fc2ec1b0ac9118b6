package access

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"apus/conformance/s3"
	"apus/conformance/target"
	"apus/sim/cluster"
)

// api is one of the two APIs.
type api string

const s3API, swiftAPI api = "S3", "Swift"

// request is a request for the account, a container or an object.
type request struct {
	who               *identity
	api               api
	method            string
	container, object string
	query             url.Values
	header            http.Header
	body              string
	// needs is what a plain request needs. It is nil for others.
	needs []need
	// sufficientOnly means that the request may also succeed with less.
	sufficientOnly bool
	// presigned means that the signature for S3 is in the query, where headers can be too.
	presigned bool
	// signedKey is the key with which a keyHolder signs the URL or the form.
	signedKey string
}

func newRequest(a api, method, container, object string) *request {
	return &request{api: a, method: method, container: container, object: object, query: url.Values{}, header: http.Header{}}
}

func (q *request) withQuery(name, value string) *request {
	q.query.Set(name, value)
	return q
}

func (q *request) withHeader(name, value string) *request {
	q.header.Set(name, value)
	return q
}

func (q *request) withBody(body string) *request {
	q.body = body
	return q
}

// withVersion names a version, unless id is empty.
func (q *request) withVersion(id string) *request {
	if id != "" {
		q.query.Set(map[api]string{s3API: "versionId", swiftAPI: "version-id"}[q.api], id)
	}
	return q
}

// plainIf makes the request a plain one with some needs, if its preconditions hold.
func (q *request) plainIf(preconditions bool, needs ...need) *request {
	if preconditions {
		q.needs = needs
	}
	return q
}

func (q *request) path() string {
	path := "/" + q.container
	if q.object != "" {
		path += "/" + q.object
	}
	if q.api == swiftAPI {
		return strings.TrimSuffix("/v1/"+cluster.Account+path, "/")
	}
	return path
}

func (q *request) url() string {
	return (&url.URL{Path: q.path(), RawQuery: q.query.Encode()}).String()
}

func (q *request) String() string {
	presigned := map[bool]string{true: " (presigned)"}[q.presigned]
	return fmt.Sprintf("%s %s %s%s %v %.300q", q.api, q.method, q.url(), presigned, q.header, q.body)
}

// text returns everything that the client has put into the request.
func (q *request) text() string { return fmt.Sprint(q.url(), q.header, q.body) }

// isForm reports whether the request is a form, which has its signature in its body.
func (q *request) isForm() bool {
	return strings.HasPrefix(q.header.Get("Content-Type"), "multipart/form-data")
}

// copySource returns the object that the request asks to copy, as "container/object", or "".
func (q *request) copySource() string {
	if q.api == s3API && q.method == http.MethodPost { // a form carries its own data, whatever its header says
		return ""
	}
	switch {
	case q.api == s3API:
		return q.header.Get("X-Amz-Copy-Source")
	case q.method == "COPY":
		return q.container + "/" + q.object
	}
	return q.header.Get("X-Copy-From")
}

// keepsTags reports whether the request is a copy that asks for no other tags than the source's.
func (q *request) keepsTags() bool {
	return q.copySource() != "" && (q.api == swiftAPI || q.header.Get("X-Amz-Tagging-Directive") != "REPLACE")
}

type response struct {
	status int // 0 if there was none
	header http.Header
	body   string
	// disturbed reports that a fault has hit the request.
	disturbed bool
}

func (r response) String() string { return fmt.Sprintf("%d %.300q", r.status, r.body) }

func (r response) refused() bool {
	return r.status == http.StatusUnauthorized || r.status == http.StatusForbidden
}

var statusInBody = regexp.MustCompile(`Response Status"?: ?"?(\d+)`)

// succeeded also considers the errors that operations on several objects report in their bodies.
func (r response) succeeded() bool {
	status := r.status
	if m := statusInBody.FindStringSubmatch(r.body); m != nil {
		status, _ = strconv.Atoi(m[1]) // it has only digits
	}
	return status/100 == 2 && !strings.Contains(r.body, "<Error>")
}

// send sends a request with the credentials of its client.
func (r *run) send(ctx context.Context, q *request) response {
	header, who := q.header.Clone(), q.who
	var sign func(*http.Request)
	switch {
	case who.kind == anonymous, q.isForm():
	case who.kind == keyHolder:
		sign = func(req *http.Request) {
			expires := r.inAnHour()
			signature := signLines(q.signedKey, q.method, expires, q.path())
			req.URL.RawQuery = strings.TrimPrefix(req.URL.RawQuery+"&temp_url_expires="+expires+"&temp_url_sig="+signature, "&")
		}
	case q.api == swiftAPI:
		header.Set("X-Auth-Token", who.token)
	default:
		sign = func(req *http.Request) { r.signForS3(req, q) }
	}
	return r.roundTrip(ctx, q.method, q.url(), header, q.body, sign)
}

func (r *run) signForS3(req *http.Request, q *request) {
	keys := q.who.keys
	signer := s3.Signer{Signature: s3.UnsignedPayload, User: &target.User{Name: keys.AccessKeyID, Key: keys.SecretAccessKey}, At: r.clock.Now()}
	if q.presigned {
		signer.Signature = s3.PresignedV4
	}
	if keys.SessionToken != "" {
		req.Header.Set("X-Amz-Security-Token", keys.SessionToken)
	}
	signer.Sign(req, q.body)
}

// roundTrip returns as much of the response as arrives. sign may be nil.
func (r *run) roundTrip(ctx context.Context, method, path string, header http.Header, body string, sign func(*http.Request)) response {
	req, _ := http.NewRequestWithContext(ctx, method, r.endpoint()+path, strings.NewReader(body)) // the URL is valid
	if req.Header = header; sign != nil {
		sign(req)
	}
	resp, err := r.http.Do(req)
	if err != nil {
		return response{body: err.Error()}
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body) // a large object ends early at a segment that the client may not read
	return response{status: resp.StatusCode, header: resp.Header, body: string(text)}
}

func (r *run) inAnHour() string { return fmt.Sprint(r.clock.Now().Add(time.Hour).Unix()) }

// signLines returns the signature of a TempURL or a form.
func signLines(key string, lines ...string) string {
	mac := hmac.New(sha256.New, []byte(cmp.Or(key, "guessed")))
	mac.Write([]byte(strings.Join(lines, "\n")))
	return fmt.Sprintf("%x", mac.Sum(nil))
}
