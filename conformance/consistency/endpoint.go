package consistency

import (
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"os"
	"strings"
	"sync/atomic"

	"apus/conformance/s3"
	"apus/conformance/scope"
	"apus/conformance/spec"
	"apus/conformance/target"
)

// maxResponse limits the size of a response's body.
const maxResponse = 4 << 20

// endpoint sends requests for the run's container to one address.
type endpoint struct {
	*Options
	url, container string
	client         *http.Client
	user           atomic.Pointer[target.User] // with the current Swift token
}

// newClient returns a client that never repeats a write. Over HTTP/1, net/http retries a PUT
// or DELETE only if it sent no byte of it; over HTTP/2, it also retries after a stream error.
func newClient(o *Options) *http.Client {
	transport := &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: o.Clients, Protocols: new(http.Protocols)}
	transport.Protocols.SetHTTP1(true)
	client := target.NewClient()
	client.Transport, client.Timeout = cmp.Or(o.Transport, transport), o.Timeout
	return client
}

// connect authenticates, if the API needs that, and confines the endpoint's client to the run's scope.
func (e *endpoint) connect(ctx context.Context, own *scope.Scope) error {
	if e.API == "s3" {
		e.client = own.S3(&target.Target{Client: e.client}).Client
		return nil
	}
	if err := e.authenticate(ctx); err != nil {
		return fmt.Errorf("%w; every endpoint must respond at the start, and an S3 store needs --api s3", err)
	}
	e.client = own.Swift(&target.Target{Owner: *e.user.Load(), Client: e.client}).Client
	return nil
}

// authenticate obtains a Swift token.
func (e *endpoint) authenticate(ctx context.Context) error {
	t := target.Target{AuthURL: cmp.Or(e.Auth, e.url+"/auth/v1.0"), Owner: e.Owner, Client: e.client}
	if err := t.Authenticate(ctx); err != nil {
		return err
	}
	e.user.Store(&t.Owner)
	return nil
}

// do sends the operation's request, and records the response in it. content is the body of an object or a part.
func (e *endpoint) do(ctx context.Context, op *Op, content string) {
	op.Endpoint = e.url
	resp, err := e.send(ctx, encode(op.Request, content, e.API))
	switch {
	case errors.Is(err, errNotSent) && ctx.Err() != nil: // the time for the final reads is up
		op.Status, op.Response.Outcome = "not sent", spec.Failed
	case errors.Is(err, errNotSent):
		op.Status, op.Response.Outcome = noConnection, spec.Failed
	case os.IsTimeout(err):
		op.Status, op.Response = "timeout", unknownOutcome(op.Request)
	case err != nil:
		op.Status, op.Response = "broken connection", unknownOutcome(op.Request)
	default:
		op.Status, op.RequestID = resp.String(), cmp.Or(resp.header.Get("X-Trans-Id"), resp.header.Get("X-Amz-Request-Id"))
		if op.Response, err = e.decode(op.Request, resp); err != nil {
			op.Status, op.Response = op.Status+" invalid", unknownOutcome(op.Request)
		}
		op.Corrupt = op.Request.Kind == spec.Get && op.Response.Outcome == spec.OK && !hasETag(resp.body, op.Response.ETag)
	}
	if err != nil {
		op.Error = err.Error()
	}
}

// noConnection is the status of a request that has got errNotSent.
const noConnection = "no connection"

// errNotSent marks the error of a request of which the store cannot have received a byte.
var errNotSent = errors.New("the request was not sent")

// send sends one request.
func (e *endpoint) send(ctx context.Context, m message) (response, error) {
	root, user := e.url, e.user.Load()
	if user != nil { // the storage URL's host may be a load balancer, so use only its path
		root += strings.TrimRight(user.Storage.EscapedPath(), "/")
	}
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	traced := httptrace.WithClientTrace(ctx, trace)
	req, err := http.NewRequestWithContext(traced, m.method, root+"/"+e.container+m.target(), strings.NewReader(m.body))
	if err != nil {
		return response{}, err
	}
	for name, value := range m.header {
		if value != "" {
			req.Header.Set(name, value)
		}
	}
	if user != nil {
		req.Header.Set("X-Auth-Token", user.Token)
	} else {
		e.sign(req, m.body)
	}
	resp, err := e.client.Do(req)
	// net/http dials a second time only if it has written nothing to the first connection.
	if dial, ok := errors.AsType[*net.OpError](err); ok && dial.Op == "dial" || err != nil && !connected.Load() {
		return response{}, fmt.Errorf("%w: %w", errNotSent, err)
	} else if err != nil {
		return response{}, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if resp.StatusCode == http.StatusUnauthorized && user != nil {
		_ = e.authenticate(ctx) // a fault may have lost the token; the next 401 tries again
	}
	return newResponse(m, resp, string(data)), err
}

// sign adds the digests that Amazon requires of some requests, and the signature.
func (e *endpoint) sign(req *http.Request, body string) {
	if body != "" {
		sum := md5.Sum([]byte(body))
		req.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	req.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256([]byte(body))))
	s3.SignForRegion(req, &e.Owner, e.Region, e.Now())
}
