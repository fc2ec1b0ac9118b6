package keystone

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"time"

	"apus/impl/host"
)

// Request is a request to Keystone or to another OpenStack service.
type Request struct {
	Method string
	// URL is absolute or, if it starts with a slash, relative to the root of Keystone's v3 API.
	URL    string
	Query  url.Values
	Header http.Header
	// Body, unless nil, is sent as JSON.
	Body any
}

// Response is a response that has been read completely.
type Response struct {
	Status  int
	Header  http.Header
	Body    []byte
	request string // method and URL, for errors
}

// statusError is a response other than 2xx.
type statusError struct {
	request string
	status  int
}

func (e *statusError) Error() string {
	return fmt.Sprintf("%s: the server responded %d %s", e.request, e.status, http.StatusText(e.status))
}

// Status returns the HTTP status that caused err, or 0.
func Status(err error) int {
	if e, ok := errors.AsType[*statusError](err); ok {
		return e.status
	}
	return 0
}

// Err returns an error unless the status is 2xx.
func (r *Response) Err() error {
	if r.Status/100 == 2 {
		return nil
	}
	return &statusError{r.request, r.Status}
}

// Decode parses the JSON body of a 2xx response.
func (r *Response) Decode(result any) error {
	if err := r.Err(); err != nil {
		return err
	}
	if json.Unmarshal(r.Body, result) != nil { // the decoder's error may quote a secret
		return fmt.Errorf("%s: the response is not the expected JSON document", r.request)
	}
	return nil
}

const (
	// MaxConnections limits the connections to one server, and so the concurrent requests.
	MaxConnections = 32
	// maxIdle is below the keep-alive timeout of Apache, which usually serves Keystone.
	maxIdle = 4 * time.Second
	// maxBody is many times the size of a token with the catalog of a large cloud.
	maxBody   = 1 << 20
	maxHeader = 64 << 10
	// retryPause is the pause before the first retry. It doubles each time.
	retryPause = 50 * time.Millisecond
)

type transport struct {
	http    *http.Transport
	retries int
	breaker breaker
}

func newTransport(n host.Net, tlsConfig *tls.Config, cfg Config) *transport {
	return &transport{retries: cfg.Retries, breaker: breaker{period: 2 * cfg.Timeout}, http: &http.Transport{
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, cfg.Timeout) // a dial outlives its request
			defer cancel()
			return n.Dial(ctx, addr)
		},
		TLSClientConfig: tlsConfig, TLSHandshakeTimeout: cfg.Timeout,
		MaxConnsPerHost: MaxConnections, MaxIdleConnsPerHost: MaxConnections, IdleConnTimeout: maxIdle,
		MaxResponseHeaderBytes: maxHeader, DisableCompression: true,
	}}
}

// send sends a request to an absolute URL. ctx must have a deadline.
func (t *transport) send(ctx context.Context, req Request, token string) (*Response, error) {
	if !ValidURL(req.URL) {
		return nil, errors.New("the address of the service is not an HTTP or HTTPS URL without credentials or query")
	}
	name := req.Method + " " + req.URL
	done, err := t.breaker.admit()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	resp, err := t.roundTrip(ctx, req, token)
	for retry := 0; err != nil && retry < t.retries && host.Sleep(ctx, retryPause<<retry) == nil; retry++ {
		resp, err = t.roundTrip(ctx, req, token)
	}
	done(err == nil, err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded))
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		err = context.Canceled
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	resp.request = name
	return resp, nil
}

func (t *transport) roundTrip(ctx context.Context, r Request, token string) (*Response, error) {
	// The empty Idempotency-Key is not sent. It lets net/http repeat a POST if the server has
	// closed an idle connection.
	header := http.Header{"Accept": {"application/json"}, "User-Agent": {"apus"}, "Idempotency-Key": nil}
	maps.Copy(header, r.Header)
	if token != "" {
		header.Set("X-Auth-Token", token)
	}
	var body io.Reader
	if r.Body != nil {
		text, err := json.Marshal(r.Body)
		if err != nil {
			return nil, err
		}
		body = bytes.NewReader(text)
		header.Set("Content-Type", "application/json")
	}
	req, err := http.NewRequestWithContext(ctx, r.Method, r.URL, body)
	if err != nil {
		return nil, err
	}
	req.Header, req.URL.RawQuery = header, r.Query.Encode()
	resp, err := t.http.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxBody+1))
	if err == nil && len(text) > maxBody {
		err = fmt.Errorf("the response is larger than %d bytes", maxBody)
	}
	return &Response{Status: resp.StatusCode, Header: resp.Header, Body: text}, err
}
