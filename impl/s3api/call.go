package s3api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"

	"apus/impl/access"
	"apus/impl/client/info"
	"apus/impl/lib/quorum"
	"apus/impl/multipart"
	"apus/impl/s3/notification"
	"apus/impl/s3/payload"
	"apus/impl/s3/s3err"
	"apus/impl/s3/signature"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// call is the core of one client request: its parsed fields, its sender, and the helpers that
// send sub-requests to Swift and translate the responses. The operations, and the state that
// only they need, are in handlers. A step that needs another context, key or rights uses a
// copy.
type call struct {
	*filter
	ctx         context.Context
	client      *web.Request
	header      http.Header // the client's
	query       url.Values
	sig         *signature.Signature
	body        *payload.Payload // nil for requests without a body
	hasChecksum bool             // the client sent a checksum of the body

	unsignedAccount string // the account of an unsigned request; "" if signed
	bucket, key     string
	source          resourceRef      // of a copy; set by checkHeader
	who             *access.Identity // of a signed request; set by identify
	swiftOwner      bool             // the client owns the account; set by identify
	reseller        bool             // the client is a reseller administrator; likewise
	background      bool             // no client is waiting: fail and retry later rather than trust one replica
	trusted         bool             // grants or a policy allow the operation, so Swift's ACLs are bypassed

	// importedAt is the timestamp that an import has chosen for the write of the key, or zero.
	importedAt swift.Timestamp

	// subrequests takes the place of the auth filter while trusted is set.
	subrequests subrequestAuthorizer
	// readsTags is set while the call reads an object's tags for a policy condition. Authorizing
	// its sub-requests must not evaluate the policy again.
	readsTags bool
	// authorizedBy lets the operation verify that it reads the object for which it was authorized.
	authorizedBy *authorizedBy

	// basis describes the settings from which a change of the bucket is derived, and document is its body; see ordered_settings.go.
	basis    []string
	document []byte
}

// subrequestAuthorizer confines the sub-requests of a trusted call to what the client was allowed.
type subrequestAuthorizer interface {
	// authorizerFor returns the Authorize callback for sub-requests of c, which may be a copy.
	authorizerFor(c *call) web.Authorizer
}

// detached returns a copy of the call that is not canceled when the client disconnects, for
// steps that must not be left half done. Swift's own timeouts still apply.
func (c *call) detached() *call {
	own := *c
	own.ctx = context.WithoutCancel(c.ctx)
	return &own
}

// uploadsSuffix is the suffix of the containers that hold multipart upload parts.
const uploadsSuffix = multipart.ContainerSuffix

// account returns the client's account. Until identify has succeeded, it returns the access key
// as a placeholder, which no other sub-request or lookup may use.
func (c *call) account() string {
	if c.unsignedAccount != "" {
		return c.unsignedAccount
	}
	return cmp.Or(c.client.Proof.Account, c.client.Proof.AccessKey)
}

// request returns a sub-request without a body, for a path in the client's account. If the call is trusted, c.subrequests
// authorizes it, and otherwise the auth filter does.
func (c *call) request(method, container, object string) *web.Request {
	r := c.client.Sub(method, "", source)
	if c.trusted {
		r = c.client.PreAuthorized(method, "", source)
		r.Gate = c.client.Gate // for an auth filter that allows no overrides
		r.DecideWithoutGate(c.subrequests.authorizerFor(c))
	}
	r.Logged = c.client.Logged && !c.logSubrequests
	r.SetSwift("v1", swift.Path{Account: c.account(), Container: container, Object: object})
	if bucket, role := objectlock.BucketOf(container); role == objectlock.Parts && bucket == c.bucket {
		objectlock.AllowPartWrite(r.Header)
	}
	if c.background && method == http.MethodDelete {
		nameEvent(r, notification.Expire)
	}
	if origin := c.client.Header.Get("Origin"); origin != "" {
		r.Header.Set("Origin", origin)
	}
	return r
}

// do sends a sub-request and converts an unsuccessful response to an S3 error. The caller must finish a returned
// response. Before it sends r, do adds the headers that a change of bucket settings, a replica or an imported write
// needs.
func (c *call) do(r *web.Request) (*web.Response, error) {
	path := swiftPath(r)
	c.orderChange(r, path)
	c.keepHistories(r, path)
	imported := c.backdate(r, path)
	resp := c.next.Serve(c.ctx, r)
	// Swift responds 202 or 409 to a write whose timestamp is too old. A 409 with RefusedHeader has another cause.
	if isLate := resp.Status == http.StatusAccepted || resp.Status == http.StatusConflict; imported && isLate && resp.Header[quorum.RefusedHeader] == nil {
		resp.Discard()
		return nil, s3err.TimestampConflict.New()
	}
	// A DELETE that has created a delete marker for a missing object gets 404, but has succeeded.
	if succeeded(r.Method, path, resp.Status) || r.Method == http.MethodDelete && resp.Status == http.StatusNotFound && isDeleteMarker(resp.Header) {
		return resp, nil
	}
	return nil, c.translateError(r, path, resp)
}

// doDiscard is like do, but discards the response.
func (c *call) doDiscard(r *web.Request) error {
	resp, err := c.do(r)
	if err == nil {
		resp.Discard()
	}
	return err
}

// swiftPath returns the account, container and object of a sub-request.
func swiftPath(r *web.Request) swift.Path {
	_, p, _ := r.Swift()
	return p
}

// identify authenticates the client and resolves its account. It must precede all other
// sub-requests and lookups. Its own sub-request does not reach storage.
func (c *call) identify() error {
	if c.unsignedAccount != "" || c.who != nil {
		return nil
	} else if c.client.Proof.Account != "" { // an earlier filter has authenticated the client
		c.who = c.resolveIdentity()
		return nil
	}
	r := c.request("TEST", "", "")
	r.Logged, r.AccountPlaceholder = true, true
	status := c.authenticate(r)
	switch p := c.client.Proof; {
	case p.Account == "":
		return c.unauthenticatedError()
	case p.Project != "" && p.User == "": // keystoneauth has failed, and the access key must not serve as the user's name
		c.client.Meta.Log.Error("keystoneauth has not identified the user of an S3 request; it failed, or a filter did not pass on the TEST sub-request",
			"path", c.client.Path, "status", status)
		return s3err.ServiceUnavailable.New()
	}
	r.ResolveAccount() // ownership must not be decided for the placeholder
	// Authorize is called only to learn whether the client is the account's owner or a reseller, which it records in r.
	if r.Authorize != nil {
		if denial := r.Authorize(c.ctx, r); denial != nil {
			denial.Discard()
			r.Meta.Explain("") // it is no refusal of the client's request
		}
	}
	c.swiftOwner, c.reseller = r.Owner, r.Reseller
	c.who = c.resolveIdentity()
	return nil
}

// ownerReads reports whether the request is a read by the account's owner, to whom no grants apply.
func (c *call) ownerReads() bool {
	return isRead(c.client.Method) && c.swiftOwner && !c.s3ACL && !c.isIAM()
}

// container returns the info of a container, or an error if it does not exist. The settings grant access
// and protect data, so they must come from a majority, except for a read by the account's owner.
func (c *call) container(name string) (*info.ContainerInfo, error) {
	if err := c.identify(); err != nil {
		return nil, err
	}
	lookUp := info.ConfirmedContainer
	if c.ownerReads() {
		lookUp = info.Container
	}
	have := lookUp(c.ctx, c.next, c.client, c.account(), name)
	switch {
	case have.OK():
		return have, nil
	case have.Status == http.StatusNotFound || have.Status == 0:
		return nil, s3err.NoSuchBucket.New("BucketName", name)
	case have.Status == http.StatusServiceUnavailable:
		return nil, s3err.ServiceUnavailable.New()
	}
	return nil, s3err.InternalError.New()
}

// readDocument reads the request body, which may be empty. For a change of bucket settings that may have to be repeated
// (see ordered_settings.go), it keeps the body, so that a second call returns it again.
func (c *call) readDocument(limit int64) ([]byte, error) {
	if c.document != nil {
		return c.document, nil
	}
	if c.client.ContentLength > limit {
		return nil, documentTooLong(limit)
	}
	var text bytes.Buffer
	text.Grow(int(max(c.client.ContentLength, 0)) + bytes.MinRead)
	_, err := text.ReadFrom(io.LimitReader(c.client.Body, limit+1))
	if f := c.bodyError(); f != nil {
		return nil, f
	}
	if err != nil {
		return nil, s3err.RequestTimeout.New()
	}
	if int64(text.Len()) > limit {
		return nil, documentTooLong(limit)
	}
	if c.basis != nil {
		c.document = text.Bytes()
	}
	return text.Bytes(), nil
}

func documentTooLong(limit int64) error {
	return s3err.MalformedXML.WithMessage("The XML you provided is too long: the limit for this request is %d bytes.", limit)
}

// bodyError returns the error from reading or verifying the client's body, if any.
func (c *call) bodyError() error {
	if c.body != nil {
		if f := c.body.S3Error(); f != nil {
			return f
		}
	}
	return nil
}

// namespace is the XML namespace of response documents.
const namespace = "http://s3.amazonaws.com/doc/2006-03-01/"

// xmlResponse returns a 200 response with doc encoded as XML.
func xmlResponse(doc any) (*web.Response, error) {
	text, err := xml.Marshal(doc)
	if err != nil {
		return nil, err
	}
	return web.Text(http.StatusOK, xml.Header+string(text), "application/xml"), nil
}

// streamingXMLResponse is like xmlResponse for a document that may be large. A large one is
// encoded as the client reads it, because escaping can make it five times as large as its
// values.
func streamingXMLResponse(doc any) (*web.Response, error) {
	encode := func(w io.Writer) error {
		if _, err := io.WriteString(w, xml.Header); err != nil {
			return err
		}
		return xml.NewEncoder(w).Encode(doc)
	}
	var size byteCounter
	if err := encode(&size); err != nil || size <= largeDocument {
		return xmlResponse(doc)
	}
	r, w := io.Pipe()
	go func() { w.CloseWithError(encode(w)) }() // ends when the body is closed
	return &web.Response{Status: http.StatusOK, Header: http.Header{"Content-Type": {"application/xml"}}, Body: r, ContentLength: int64(size)}, nil
}

// byteCounter is an [io.Writer] that only counts the bytes.
type byteCounter int64

func (n *byteCounter) Write(p []byte) (int, error) {
	*n += byteCounter(len(p))
	return len(p), nil
}

// stripBody discards resp and returns an empty response with its header and the given status.
func stripBody(resp *web.Response, status int) *web.Response {
	resp.Discard()
	return headerOnlyResponse(resp, status)
}

// headerOnlyResponse is like stripBody for a response whose body is already closed.
func headerOnlyResponse(resp *web.Response, status int) *web.Response {
	out := web.Empty(status)
	out.Header = resp.Header
	out.Header.Del("Content-Length")
	out.Header.Del("Content-Type")
	return out
}
