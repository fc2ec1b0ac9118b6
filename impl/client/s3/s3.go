// Package s3 is a client for any S3 store, with the operations that the commands and replication need. It only signs
// with aws-sdk-go-v2, whose listings separate versions from delete markers. It addresses buckets by path,
// streams bodies, and never retries a write: its callers first read what a failed one has left.
package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"apus/impl/host"
	"apus/impl/swift"
)

const (
	// stallTimeout ends a request of which no byte has moved for that long.
	stallTimeout = time.Minute
	// maxDocument limits the XML of a response. A listing of 1,000 keys of 1,024 escaped bytes fits.
	maxDocument = 16 << 20
	// maxUnaskedBody is the size of the largest body that is sent without waiting for 100 Continue.
	maxUnaskedBody = 1 << 20

	defaultRegion   = "us-east-1"
	unsignedPayload = "UNSIGNED-PAYLOAD"
)

// Store is an S3 endpoint and its credentials.
type Store struct {
	// Endpoint is a URL without a path, such as https://s3.example.com.
	Endpoint string
	// Transport must not decompress bodies.
	Transport   http.RoundTripper
	Clock       host.Clock
	Credentials aws.Credentials
	// ReadOnly refuses all requests but GET and HEAD.
	ReadOnly bool
	// NoStallTimeout leaves it to the Transport to end a request that makes no progress.
	NoStallTimeout bool
}

// Bucket is a bucket of a store. It is safe for concurrent use.
type Bucket struct {
	*Store
	Name string
	// Header is added to each request.
	Header http.Header

	signer *v4.Signer
	region atomic.Pointer[string] // nil until the store has refused the default, or FindRegion has confirmed it
}

// Bucket returns a bucket. It sends no request.
func (s *Store) Bucket(name string) *Bucket {
	return &Bucket{Store: s, Name: name, Header: http.Header{}, signer: NewSigner()}
}

// NewSigner returns the signer for requests to S3, which uses Signature Version 4.
func NewSigner() *v4.Signer {
	return v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
}

// Sign signs a request that is not sent by a Bucket. The signature does not cover the body.
func Sign(req *http.Request, keys aws.Credentials, region string, now time.Time) error {
	req.Header.Set("X-Amz-Content-Sha256", unsignedPayload)
	return NewSigner().SignHTTP(req.Context(), keys, req, unsignedPayload, "s3", region, now)
}

// FindRegion learns the bucket's region, unless it is known. Other requests learn it when the store refuses them, and are
// then sent again, but the body of an upload can be sent only once. If FindRegion fails, the region stays unknown.
func (b *Bucket) FindRegion(ctx context.Context) {
	if b.region.Load() != nil {
		return
	}
	_, _, err := b.call(ctx, request{method: http.MethodHead})
	if !IsTransient(err) { // the store names its region before it checks any right
		b.region.CompareAndSwap(nil, new(defaultRegion))
	}
}

// String returns the bucket's URL without the scheme.
func (b *Bucket) String() string {
	_, address, _ := strings.Cut(b.Endpoint, "://")
	return strings.ToLower(address) + "/" + b.Name
}

// RequestError is the error of a request.
type RequestError struct {
	Store  *Store
	Method string
	// URL has only the parameters that name a subresource, and FullURL has all.
	URL, FullURL string
	Err          error
}

func (e *RequestError) Error() string { return fmt.Sprintf("%s %s: %v", e.Method, e.URL, e.Err) }
func (e *RequestError) Unwrap() error { return e.Err }

// failure returns the error of a request, or that of the download which has failed it.
func (b *Bucket) failure(r request, err error) error {
	if cause, ok := errors.AsType[*RequestError](err); ok {
		return cause
	}
	address := strings.TrimSuffix(b.Endpoint+"/"+b.Name+"/"+swift.QuotePath(r.key), "/")
	for _, name := range slices.Sorted(maps.Keys(r.query)) {
		if r.query.Get(name) == "" { // a subresource
			address += "?" + name
		}
	}
	return &RequestError{Store: b.Store, Method: r.method, URL: address, FullURL: b.url(r), Err: err}
}

// Error is a refusal by a store.
type Error struct {
	Status        int `xml:"-"`
	Code, Message string
	// Region is the one for which the request should have been signed.
	Region string
}

// Error returns one line, whatever the store has sent.
func (e *Error) Error() string {
	text := strings.Join(strings.FieldsFunc(strings.TrimSuffix(e.Code+": "+e.Message, ": "), unicode.IsControl), " ")
	return fmt.Sprintf("%.500s", text)
}

// HasCode reports whether err is a refusal with one of some codes.
func HasCode(err error, codes ...string) bool {
	e, ok := errors.AsType[*Error](err)
	for _, code := range codes {
		if ok && e.Code == code {
			return true
		}
	}
	return false
}

// Status returns the status of a refusal, or 0 for any other error.
func Status(err error) int {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Status
	}
	return 0
}

// IsTransient reports whether a request that has failed with err may succeed when it is repeated.
func IsTransient(err error) bool {
	switch status := Status(err); status {
	case 0:
		return errors.As(err, new(connectionError)) && !errors.As(err, new(*tls.CertificateVerificationError))
	case http.StatusNotImplemented, http.StatusInsufficientStorage:
		return false
	case http.StatusRequestTimeout, http.StatusTooManyRequests:
		return true
	default:
		return status >= http.StatusInternalServerError || HasCode(err, "RequestTimeout", "OperationAborted")
	}
}

// connectionError means that a response is missing or incomplete.
type connectionError struct{ error }

func (e connectionError) Unwrap() error { return e.error }

// MaxAttempts is how often Retry calls its function.
const MaxAttempts = 6

// Retry calls f until it returns anything but a transient error. It pauses for 15 seconds in all.
func Retry(ctx context.Context, f func() error) error {
	for attempt := 1; ; attempt++ {
		err := f()
		if !IsTransient(err) || attempt == MaxAttempts || Pause(ctx, attempt) != nil {
			return err
		}
	}
}

// Pause waits after the n-th failed attempt.
func Pause(ctx context.Context, n int) error { return host.Sleep(ctx, 250*time.Millisecond<<n) }

// request is what differs between the requests to a bucket. It has a document, a stream or no body.
type request struct {
	method, key string
	query       url.Values
	header      http.Header
	document    []byte
	stream      io.Reader
	length      int64 // of the stream, or -1 if that is unknown
}

// do sends a request. Unless it fails, the caller closes the body.
func (b *Bucket) do(ctx context.Context, r request) (*http.Response, error) {
	region := b.region.Load()
	resp, err := b.send(ctx, r, *cmp.Or(region, new(defaultRegion)))
	if e, ok := errors.AsType[*Error](err); ok && e.Region != "" && region == nil && r.stream == nil && e.Status != http.StatusMovedPermanently {
		b.region.Store(&e.Region)
		resp, err = b.send(ctx, r, e.Region)
	}
	if err != nil {
		return nil, b.failure(r, err)
	}
	return resp, nil
}

func (b *Bucket) send(ctx context.Context, r request, region string) (*http.Response, error) {
	if b.ReadOnly && r.method != http.MethodGet && r.method != http.MethodHead {
		return nil, errors.New("the store is opened for reading only")
	}
	ctx, w := watch(ctx, b.stallLimit())
	req, err := b.newRequest(ctx, r, region)
	if err != nil {
		w.stop()
		return nil, err
	} else if req.ContentLength != 0 && r.stream != nil {
		req.Body = io.NopCloser(&watchedBody{req.Body, w})
	}
	resp, err := b.Transport.RoundTrip(req)
	if err != nil {
		defer w.stop()
		return nil, w.explain(err)
	}
	if resp.Body = (&watchedBody{resp.Body, w}); resp.StatusCode/100 == 2 {
		return resp, nil
	}
	defer resp.Body.Close() // only read from
	e := &Error{Status: resp.StatusCode}
	_ = xml.NewDecoder(io.LimitReader(resp.Body, maxDocument)).Decode(e) // the response to a HEAD has no body
	e.Code, e.Region = cmp.Or(e.Code, resp.Status), cmp.Or(e.Region, resp.Header.Get("X-Amz-Bucket-Region"))
	return nil, e
}

func (b *Bucket) url(r request) string {
	address := b.Endpoint + "/" + swift.Quote(b.Name, "")
	if r.key != "" {
		address += "/" + swift.QuotePath(r.key)
	}
	switch len(r.query) {
	case 0:
		return address
	case 1:
		return address + "?" + strings.TrimSuffix(r.query.Encode(), "=") // a subresource has no value
	}
	return address + "?" + r.query.Encode()
}

func (b *Bucket) newRequest(ctx context.Context, r request, region string) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, r.method, b.url(r), bytes.NewReader(r.document))
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, b.Header)
	maps.Copy(req.Header, r.header)
	sum := sha256.Sum256(r.document)
	digest := hex.EncodeToString(sum[:])
	if r.document != nil {
		sum := md5.Sum(r.document)
		req.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	} else if r.length != 0 {
		req.Body, req.GetBody, req.ContentLength, digest = io.NopCloser(r.stream), nil, r.length, unsignedPayload
	}
	req.Header.Set("X-Amz-Content-Sha256", digest)
	if b.Credentials.AccessKeyID != "" { // an empty secret is a wrong one, and must not make the request anonymous
		err = b.signer.SignHTTP(ctx, b.Credentials, req, digest, "s3", region, b.Clock.Now())
	}
	if req.Header.Set("User-Agent", "apus"); r.length > maxUnaskedBody {
		req.Header.Set("Expect", "100-continue")
	}
	return req, err
}

// call sends a request, and returns the header and the body of its response.
func (b *Bucket) call(ctx context.Context, r request) (http.Header, []byte, error) {
	resp, err := b.do(ctx, r)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close() // only read from
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxDocument))
	if err != nil {
		return nil, nil, b.failure(r, err)
	}
	return resp.Header, body, nil
}

// decode sends a request, and decodes the XML of its response into doc. A store can report an error after the status 200.
func (b *Bucket) decode(ctx context.Context, r request, root string, doc any) error {
	_, body, err := b.call(ctx, r)
	if err != nil {
		return err
	}
	switch RootOf(body) {
	case root:
		err = xml.Unmarshal(body, doc)
	case "Error":
		err = errorIn(body)
	default:
		err = fmt.Errorf("the response is no %s of S3; it begins with %.60q", root, body)
	}
	if err != nil {
		return b.failure(r, err)
	}
	return nil
}

// errorIn returns the error in the body of a response with the status 200.
func errorIn(body []byte) error {
	e := &Error{Status: http.StatusInternalServerError}
	return cmp.Or[error](xml.Unmarshal(body, e), e)
}

// RootOf returns the name of the root element of a document, or "" if it is not XML.
func RootOf(document []byte) string {
	for d := xml.NewDecoder(bytes.NewReader(document)); ; {
		if token, err := d.Token(); err != nil {
			return ""
		} else if start, ok := token.(xml.StartElement); ok {
			return start.Name.Local
		}
	}
}

// watchdog cancels a request that stalls.
type watchdog struct {
	limit   time.Duration
	timer   *time.Timer
	cancel  context.CancelFunc
	stalled atomic.Bool
}

func (s *Store) stallLimit() time.Duration {
	if s.NoStallTimeout {
		return math.MaxInt64
	}
	return stallTimeout
}

func watch(ctx context.Context, limit time.Duration) (context.Context, *watchdog) {
	w := &watchdog{limit: limit}
	ctx, w.cancel = context.WithCancel(ctx)
	w.timer = time.AfterFunc(limit, func() {
		w.stalled.Store(true)
		w.cancel()
	})
	return ctx, w
}

func (w *watchdog) stop() {
	w.timer.Stop()
	w.cancel()
}

func (w *watchdog) explain(err error) error {
	if w.stalled.Load() {
		err = fmt.Errorf("no data for %v", w.limit)
	}
	return connectionError{err}
}

// watchedBody reports its progress to a watchdog. Closing it ends the request.
type watchedBody struct {
	io.ReadCloser
	*watchdog
}

func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.timer.Reset(b.limit); err != nil && err != io.EOF {
		err = b.explain(err)
	}
	return n, err
}

func (b *watchedBody) Close() error {
	b.stop()
	return b.ReadCloser.Close()
}
