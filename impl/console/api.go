package console

import (
	"cmp"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"apus/impl/client/iamclient"
	"apus/impl/client/s3"
	"apus/impl/s3/iamapi"
	"apus/impl/swift"
	"apus/impl/web"
)

// This file has the console's clients of the public APIs.

const (
	// ownEndpoint is in no storage domain, so that every request names its bucket in the path.
	ownEndpoint = "http://127.0.0.1"
	unsigned    = "UNSIGNED-PAYLOAD"
	maxDocument = 16 << 20
)

// send passes a request to the proxy, as from the browser's address.
func (v *visit) send(r *http.Request) *web.Response {
	req := web.NewRequest(r.Method, r.URL.Path)
	req.RawPath, req.RawQuery, req.Header, req.Host, req.ContentLength = r.URL.EscapedPath(), r.URL.RawQuery, r.Header.Clone(), r.URL.Host, r.ContentLength
	req.RemoteAddr, req.TLS, req.TLSVersion = v.req.RemoteAddr, v.req.TLS, v.req.TLSVersion
	req.Meta.Log, req.Meta.Start = v.req.Meta.Log, v.now()
	if r.Body != nil {
		req.Body = r.Body
	}
	req.Header.Set("Content-Length", strconv.FormatInt(r.ContentLength, 10))
	req.Header.Set("User-Agent", "apus-console")
	resp, received := v.env.Proxy.Serve(v.ctx, req), http.Header{}
	for name, values := range resp.Header { // S3 spells some otherwise
		received[http.CanonicalHeaderKey(name)] = values
	}
	if resp.Header = received; resp.Status == http.StatusForbidden {
		received.Set(verdictHeader, req.Meta.Explanation())
	}
	return resp
}

// verdictHeader holds the reason for a 403, as package access has given it. A response to HEAD has no message, and that of S3 tells only IAM users.
const verdictHeader = "X-Backend-Verdict"

// RoundTrip implements http.RoundTripper.
func (v *visit) RoundTrip(r *http.Request) (*http.Response, error) {
	resp := v.send(r)
	return &http.Response{StatusCode: resp.Status, Header: resp.Header, Body: resp.Body}, nil
}

func (v *visit) iam() *iamclient.Client {
	return &iamclient.Client{Endpoint: ownEndpoint, HTTP: &http.Client{Transport: v}, Clock: v.env.Host.Clock, Credentials: v.session.keys}
}

// call performs an action of IAM or STS.
func (v *visit) call(action string, params ...string) (*iamapi.Result, error) {
	return v.iam().Call(v.ctx, action, params...)
}

// s3Request is a request to the S3 API.
type s3Request struct {
	method      string
	bucket, key string
	// subresource is a parameter without a value. query and header alternate names and values, and omit those that are empty.
	subresource   string
	query, header []string
	document      string
	// stream, if not nil, is the body instead of document.
	stream io.Reader
	length int64
}

func valuesOf(pairs []string) url.Values {
	values := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" {
			values.Set(pair[0], pair[1])
		}
	}
	return values
}

// build returns the unsigned request to an endpoint.
func (r s3Request) build(endpoint string) (*http.Request, error) {
	if strings.Contains(r.bucket, "/") || r.bucket == "" && (r.key != "" || r.method != http.MethodGet) {
		return nil, refusal(http.StatusBadRequest, "The name of a bucket must not be empty, nor contain a slash.")
	}
	path, query := "/"+r.bucket, valuesOf(r.query)
	if r.key != "" {
		path += "/" + r.key
	}
	if r.subresource != "" {
		query.Set(r.subresource, "")
	}
	if query.Has("max-keys") && !query.Has("prefix") { // a policy can allow the empty prefix, but not a missing one
		query.Set("prefix", "")
	}
	body, length := r.stream, r.length
	if body == nil {
		body, length = strings.NewReader(r.document), int64(len(r.document))
	}
	req, err := http.NewRequest(r.method, endpoint+swift.QuotePath(path)+"?"+query.Encode(), body)
	if err != nil {
		return nil, err
	}
	for name, value := range valuesOf(r.header) {
		req.Header.Set(name, value[0])
	}
	if req.ContentLength = length; r.document != "" {
		sum := md5.Sum([]byte(r.document))
		req.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	return req, nil
}

func (v *visit) credentials() aws.Credentials {
	keys := v.session.keys
	return aws.Credentials{AccessKeyID: keys.AccessKeyID, SecretAccessKey: keys.SecretAccessKey, SessionToken: keys.SessionToken}
}

// open sends a request. Unless it fails, the caller finishes the response.
func (v *visit) open(r s3Request) (*web.Response, error) {
	req, err := r.build(ownEndpoint)
	if err != nil {
		return nil, err
	}
	if err := s3.Sign(req, v.credentials(), v.region, v.now()); err != nil {
		return nil, err
	}
	resp := v.send(req)
	if resp.OK() {
		if r.method == http.MethodHead { // the server would add it
			resp.Header.Set("Content-Length", strconv.FormatInt(resp.ContentLength, 10))
		}
		return resp, nil
	}
	text, _ := resp.ReadAll(maxDocument) // the status says enough
	refused := s3Error(resp.Status, text)
	refused.Message = cmp.Or(resp.Header.Get(verdictHeader), refused.Message)
	return nil, refused
}

func s3Error(status int, text []byte) *iamapi.Error {
	var e struct{ Code, Message string }
	_ = xml.Unmarshal(text, &e) // a response to HEAD has no body
	return &iamapi.Error{Status: status, Code: e.Code, Message: e.Message}
}

// s3 sends a request, and decodes the response into doc, unless that is nil. A *string takes the text itself.
func (v *visit) s3(r s3Request, doc any) (http.Header, error) {
	resp, err := v.open(r)
	if err != nil {
		return nil, err
	}
	text, err := resp.ReadAll(maxDocument)
	var root struct{ XMLName xml.Name }
	switch raw, ok := doc.(*string); {
	case err != nil:
	case ok:
		*raw = string(text)
	case r.method != http.MethodGet && xml.Unmarshal(text, &root) == nil && root.XMLName.Local == "Error": // a slow write reports it after its status
		err = s3Error(http.StatusBadGateway, text)
	case doc != nil:
		err = xml.Unmarshal(text, doc)
	}
	return resp.Header, err
}

// subject returns a request for the bucket, key and version in the parameters.
func (v *visit) subject(method, subresource string) s3Request {
	return s3Request{method: method, bucket: v.param("bucket"), key: v.param("key"), subresource: subresource, query: []string{"versionId", v.param("version")}}
}

// setting reads a setting of the bucket, and leaves doc alone if the bucket lacks it.
func (v *visit) setting(subresource string, doc any) error {
	_, err := v.s3(s3Request{method: http.MethodGet, bucket: v.param("bucket"), subresource: subresource}, doc)
	if err != nil && describe(err).Status == http.StatusNotFound && !iamapi.HasCode(err, "NoSuchBucket") {
		return nil
	}
	return err
}

// put replaces a setting of the subject with the XML of doc.
func (v *visit) put(subresource string, doc any) error {
	text, err := xml.Marshal(doc)
	if err != nil {
		return err
	}
	r := v.subject(http.MethodPut, subresource)
	r.document = string(text)
	_, err = v.s3(r, nil)
	return err
}

// swiftClient sends requests to the Swift API, which has the sizes, quotas and ACLs that S3 lacks. A HEAD without a container is for the account.
type swiftClient func(method, container string, header ...string) (http.Header, error)

// swift logs in to the Swift API. That fails for the keys of Keystone.
func (v *visit) swift() (swiftClient, error) {
	send := func(method, path string, header ...string) (http.Header, error) {
		req := &http.Request{Method: method, URL: &url.URL{Host: strings.TrimPrefix(ownEndpoint, "http://"), Path: path}, Header: http.Header{}}
		for name, value := range valuesOf(header) {
			req.Header.Set(name, value[0])
		}
		resp := v.send(req)
		if resp.Discard(); !resp.OK() {
			return nil, refusal(resp.Status, resp.Header.Get(verdictHeader))
		}
		return resp.Header, nil
	}
	keys := v.session.keys
	user := keys.AccessKeyID
	if keys.SessionToken == "" && strings.Contains(v.who.UserID, ":") { // tempauth knows only this name
		user = v.who.UserID
	}
	h, err := send(http.MethodGet, "/auth/v1.0", "X-Auth-User", user, "X-Auth-Key", keys.SecretAccessKey, "X-Amz-Security-Token", keys.SessionToken)
	if err != nil && describe(err).Status < http.StatusInternalServerError {
		return nil, refusal(http.StatusForbidden, "This key cannot log in to the Swift API.")
	} else if err != nil {
		return nil, err
	}
	return func(method, container string, header ...string) (http.Header, error) {
		if container == "" && method != http.MethodHead || strings.Contains(container, "/") {
			return nil, refusal(http.StatusBadRequest, "The name of a bucket must not be empty, nor contain a slash.")
		}
		return send(method, strings.TrimSuffix("/v1/"+v.who.SwiftAccount+"/"+container, "/"), append(header, "X-Auth-Token", h.Get("X-Auth-Token"))...)
	}, nil
}
