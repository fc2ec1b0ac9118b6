package consistency

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"apus/conformance/s3"
	"apus/conformance/scope"
	"apus/conformance/target"
)

// endpoint sends requests for the run's container to one address.
type endpoint struct {
	*Options
	url, container string
	client         *http.Client
	user           atomic.Pointer[target.User] // with the current Swift token
}

type response struct {
	status     int
	etag, body string
}

// newClient returns a client that never repeats a write. Over HTTP/1, net/http retries a PUT
// or DELETE only if it sent no byte of it; over HTTP/2, it also retries after a stream error.
func newClient(o *Options) *http.Client {
	transport := &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: o.Clients, Protocols: new(http.Protocols)}
	transport.Protocols.SetHTTP1(true)
	client := target.NewClient()
	client.Transport, client.Timeout = transport, o.Timeout
	return client
}

func etag(body string) string { return fmt.Sprintf("%x", md5.Sum([]byte(body))) }

// connect authenticates, if the API needs that, and confines the endpoint's client to the run's scope.
func (e *endpoint) connect(ctx context.Context, own *scope.Scope) error {
	if e.API == "s3" {
		e.client = own.S3(&target.Target{Client: e.client}).Client
		return nil
	}
	if err := e.authenticate(ctx); err != nil {
		return err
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

// send sends one request. The path is relative to the container.
func (e *endpoint) send(ctx context.Context, method, path, body string, header map[string]string) (response, error) {
	root, user := e.url, e.user.Load()
	if user != nil { // the storage URL's host may be a load balancer, so use only its path
		root += strings.TrimRight(user.Storage.EscapedPath(), "/")
	}
	req, err := http.NewRequestWithContext(ctx, method, root+"/"+e.container+path, strings.NewReader(body))
	if err != nil {
		return response{}, err
	}
	for name, value := range header {
		if value != "" {
			req.Header.Set(name, value)
		}
	}
	if user != nil {
		req.Header.Set("X-Auth-Token", user.Token)
	} else {
		s3.SignForRegion(req, &e.Owner, e.Region, time.Now())
	}
	resp, err := e.client.Do(req)
	if err != nil {
		return response{}, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, 16*largeSize))
	if resp.StatusCode == http.StatusUnauthorized && user != nil {
		_ = e.authenticate(ctx) // a fault may have lost the token; the next 401 tries again
	}
	return response{resp.StatusCode, strings.Trim(resp.Header.Get("ETag"), `"`), string(data)}, err
}

// do sends the operation's request and records the result in it.
func (e *endpoint) do(ctx context.Context, op *Op, body string) {
	method, path, header := op.Method, "/"+op.Key, map[string]string{}
	switch {
	case method == methodList && e.API == "s3":
		method, path = "GET", "?list-type=2&prefix="+url.QueryEscape(op.Key)
	case method == methodList:
		method, path = "GET", "?format=json&prefix="+url.QueryEscape(op.Key)
	case op.If == "*":
		header["If-None-Match"] = "*"
	case op.If != "":
		header["If-Match"] = `"` + op.If + `"`
	}
	op.Endpoint, op.Outcome = e.url, Failed
	if op.isWrite() {
		op.Outcome = Indefinite
	}
	resp, err := e.send(ctx, method, path, body, header)
	switch {
	case os.IsTimeout(err):
		op.Status = "timeout"
	case err != nil:
		op.Status = "connection error"
	default:
		op.Status = strconv.Itoa(resp.status)
		if err = e.interpret(op, resp); err != nil {
			op.Status += " invalid"
		}
	}
	if err != nil {
		op.Error = err.Error()
	}
}

// interpret sets the operation's outcome if the response determines it.
func (e *endpoint) interpret(op *Op, resp response) (err error) {
	success := resp.status/100 == 2
	absent := resp.status == http.StatusNotFound && !strings.Contains(resp.body, "NoSuchBucket")
	switch {
	case op.If != "" && (resp.status == http.StatusPreconditionFailed || absent && op.If != "*"):
		op.Outcome = Rejected
	case op.If != "" && (resp.status == http.StatusConflict || resp.status == http.StatusNotImplemented):
		op.Outcome = Failed
	case success && op.isWrite(), absent && op.Method != "PUT" && op.Method != methodList:
		op.Outcome = OK
	case success && op.Method == methodList:
		if op.Entries, err = e.parseListing(resp); err == nil {
			op.Outcome = OK
		}
	case success:
		op.Outcome, op.Value = OK, cmp.Or(resp.etag, "no ETag")
		op.Corrupt = op.Method == "GET" && etag(resp.body) != resp.etag
	}
	return err
}

// parseListing returns the ETags in a listing, by key.
func (e *endpoint) parseListing(resp response) (_ map[string]string, err error) {
	var listing struct {
		XMLName     xml.Name `xml:"ListBucketResult"`
		IsTruncated bool
		Contents    []struct {
			Key  string `json:"name"`
			ETag string `json:"hash"`
		}
	}
	if e.API == "s3" {
		err = xml.Unmarshal([]byte(resp.body), &listing)
	} else if resp.status != http.StatusNoContent {
		err = json.Unmarshal([]byte(resp.body), &listing.Contents)
	}
	if listing.IsTruncated {
		err = errors.New("the listing is truncated")
	}
	entries := map[string]string{}
	for _, entry := range listing.Contents {
		entries[entry.Key] = cmp.Or(strings.Trim(entry.ETag, `"`), "no ETag")
	}
	return entries, err
}
