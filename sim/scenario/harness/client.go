package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"strings"
	"testing/iotest"
	"time"

	"apus/impl/host"
	"apus/sim/cluster"
)

// Client is a Swift client for scenarios that script individual requests. Each request uses
// its own connection, so aborting a request really disconnects.
type Client struct {
	HTTP    *http.Client
	BaseURL string // "http://10.0.1.1:8080"
	Token   string
	Account string // "/v1/AUTH_test"
	// sign is set for S3 clients, which have no token and no account in their paths.
	sign func(*http.Request)
}

// ResponseTimeout is how long a request may take while no fault is active.
const ResponseTimeout = 30 * time.Second

const clientTimeout = 5 * time.Minute

// Dial returns an authenticated client on the i-th client machine.
func Dial(ctx context.Context, c *cluster.Cluster, i int) (*Client, error) {
	addr := c.ProxyAddrs()[i%len(c.ProxyAddrs())]
	return DialNet(ctx, c.Client(i), "http://"+addr)
}

// DialNet returns an authenticated client for the proxy at the URL base on network n.
func DialNet(ctx context.Context, n host.Net, base string) (*Client, error) {
	return NewClient(n, base).AsUser(ctx, cluster.AuthUser, cluster.AuthKey)
}

// NewClient returns a client without a token and an account.
func NewClient(n host.Net, base string) *Client {
	return &Client{BaseURL: base, HTTP: &http.Client{
		Timeout:       clientTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			DialContext:       func(ctx context.Context, _, addr string) (net.Conn, error) { return n.Dial(ctx, addr) },
			DisableKeepAlives: true, DisableCompression: true,
		},
	}}
}

// AsUser returns a copy of k that is authenticated as another user and uses that user's
// account.
func (k *Client) AsUser(ctx context.Context, user, key string) (*Client, error) {
	other := *k
	k = &other
	k.Token = ""
	resp, err := k.Send(ctx, "GET", "/auth/v1.0", "", Header{"X-Auth-User": user, "X-Auth-Key": key})
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	k.Token = resp.Header.Get("X-Auth-Token")
	_, path, ok := strings.Cut(strings.TrimPrefix(resp.Header.Get("X-Storage-Url"), "http://"), "/")
	if k.Token == "" || !ok {
		return nil, fmt.Errorf("authentication returned %s without a token or storage URL", resp.Status)
	}
	k.Account = "/" + path
	return k, nil
}

// Header holds the headers of a request.
type Header map[string]string

// Send sends a request for an encoded path. The caller closes the body.
func (k *Client) Send(ctx context.Context, method, path, body string, h Header) (*http.Response, error) {
	var rd io.Reader
	if body != "" || method == "PUT" {
		rd = strings.NewReader(body)
	}
	req, err := http.NewRequestWithContext(ctx, method, k.BaseURL+path, rd)
	if err != nil {
		return nil, err
	}
	k.SetHeaders(req, h)
	return k.HTTP.Do(req)
}

// SetHeaders adds the token and h to a request, and signs it if k is an S3 client.
func (k *Client) SetHeaders(req *http.Request, h Header) {
	if k.Token != "" {
		req.Header.Set("X-Auth-Token", k.Token)
	}
	for key, v := range h {
		req.Header.Set(key, v)
	}
	if k.sign != nil {
		k.sign(req)
	}
}

// Do sends a request for a path within the account and returns the status and the entire body.
// An error with a nonzero status means that the body was truncated.
func (k *Client) Do(ctx context.Context, method, path, body string, h Header) (int, []byte, error) {
	resp, err := k.Send(ctx, method, k.Account+path, body, h)
	if err != nil {
		return 0, nil, err
	}
	text, err := io.ReadAll(resp.Body)
	return resp.StatusCode, text, errors.Join(err, resp.Body.Close())
}

// Expect is like Do, but returns an error unless the response has the given status.
func (k *Client) Expect(ctx context.Context, status int, method, path, body string, h Header) ([]byte, error) {
	got, text, err := k.Do(ctx, method, path, body, h)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	if got != status {
		return nil, fmt.Errorf("%s %s returned %d, want %d: %.200s", method, path, got, status, text)
	}
	return text, nil
}

// AbortDownload sends a GET, reads after bytes of the body and disconnects.
func (k *Client) AbortDownload(ctx context.Context, path string, after int64, h Header) error {
	return k.StallDownload(ctx, path, after, 0, h)
}

// StallDownload is like AbortDownload, but pauses before it disconnects. The buffers on the
// way to the client fill up, so the proxy notices the disconnect on a write instead of a read.
func (k *Client) StallDownload(ctx context.Context, path string, after int64, pause time.Duration, h Header) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	resp, err := k.Send(ctx, "GET", k.Account+path, "", h)
	if err != nil {
		return fmt.Errorf("GET %s: %w", path, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("GET %s returned %d", path, resp.StatusCode)
	}
	if _, err := io.CopyN(io.Discard, resp.Body, after); err != nil {
		return fmt.Errorf("GET %s: body ended before %d bytes: %w", path, after, err)
	}
	time.Sleep(pause)
	return nil
}

// ErrUploadAborted is the read error of a request body that the client stops sending.
var ErrUploadAborted = errors.New("the client aborted the upload")

// AbortUpload announces the full length of body, sends its first after bytes and disconnects.
// Any outcome but a 2xx response is accepted.
func (k *Client) AbortUpload(ctx context.Context, method, path, body string, after int, h Header) error {
	rd := io.MultiReader(strings.NewReader(body[:after]), iotest.ErrReader(ErrUploadAborted))
	req, err := http.NewRequestWithContext(ctx, method, k.BaseURL+k.Account+path, rd)
	if err != nil {
		return err
	}
	req.ContentLength = int64(len(body))
	k.SetHeaders(req, h)
	resp, err := k.HTTP.Do(req)
	if err != nil {
		return nil
	}
	if resp.StatusCode/100 == 2 && len(body) > after {
		err = fmt.Errorf("%s %s was aborted after %d of %d bytes but returned %d", method, path, after, len(body), resp.StatusCode)
	}
	return errors.Join(err, resp.Body.Close())
}

// AbortAfter sends a request and disconnects after the given time, whether or not the response
// has arrived.
func (k *Client) AbortAfter(ctx context.Context, method, path, body string, after time.Duration, h Header) error {
	ctx, cancel := context.WithTimeout(ctx, after)
	defer cancel()
	resp, err := k.Send(ctx, method, k.Account+path, body, h)
	if err != nil {
		return nil
	}
	_, _ = io.Copy(io.Discard, resp.Body)
	return resp.Body.Close()
}

// ExpectHeader is like Expect, but returns the response headers.
func (k *Client) ExpectHeader(ctx context.Context, status int, method, path, body string, h Header) (http.Header, error) {
	resp, err := k.Send(ctx, method, k.Account+path, body, h)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	text, err := io.ReadAll(resp.Body)
	if err = errors.Join(err, resp.Body.Close()); err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	if resp.StatusCode != status {
		return nil, fmt.Errorf("%s %s returned %d, want %d: %.200s", method, path, resp.StatusCode, status, text)
	}
	return resp.Header, nil
}

// AbortResponse checks the status of a response, reads one byte of its body and disconnects.
func (k *Client) AbortResponse(ctx context.Context, status int, method, path, body string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	resp, err := k.Send(ctx, method, k.Account+path, body, nil)
	if err != nil {
		return err
	}
	if resp.StatusCode != status {
		err = fmt.Errorf("%s %s returned %d, want %d", method, path, resp.StatusCode, status)
	}
	_, readErr := io.CopyN(io.Discard, resp.Body, 1)
	cancel()
	_ = resp.Body.Close()
	return errors.Join(err, readErr)
}

// MergeHeaders returns the union of h and more. Values in more take precedence.
func MergeHeaders(h Header, more Header) Header {
	out := Header{}
	maps.Copy(out, h)
	maps.Copy(out, more)
	return out
}
