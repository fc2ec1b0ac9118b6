package s3api

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/s3/signature"
	"apus/impl/swift/effect"
	"apus/impl/web"
)

// localReader is the transport of replicate.LocalS3, through which replication reads a version as an S3 client would get it.
type localReader struct {
	*filter
	base    *web.Request
	account string
}

// RoundTrip serves GetObject, HeadObject and GetObjectTagging.
func (l localReader) RoundTrip(req *http.Request) (*http.Response, error) {
	client := l.base.PreAuthorized(req.Method, req.URL.Path, source)
	client.Header, client.RawQuery = req.Header, req.URL.RawQuery
	c := &call{filter: l.filter, ctx: req.Context(), client: client, header: req.Header, query: client.Query(), unsignedAccount: l.account, trusted: true, background: true}
	c.bucket, c.key, _ = strings.Cut(req.URL.Path[1:], "/")
	h := newHandlers(c)
	c.accept(&signature.Signature{})
	c.subrequests = replicationScope{&h.auth}
	op := h.getObject
	if c.query.Has("tagging") {
		op = h.getTagging
	}
	resp, err := op()
	if err != nil {
		resp = h.responder.errorResponse(err)
	}
	c.translateHeaders(resp)
	c.dates.toClient(resp.Header)
	out := &http.Response{StatusCode: resp.Status, Header: http.Header{}, Body: resp.Body, ContentLength: resp.ContentLength}
	out.Status = strconv.Itoa(resp.Status) + " " + cmp.Or(http.StatusText(resp.Status), "Error")
	for name, values := range resp.Header {
		out.Header[http.CanonicalHeaderKey(name)] = values
	}
	return out, nil
}

// replicationScope confines the reads of replication to the object that is being replicated. Otherwise a symlink or a
// manifest could copy other data to the destination, which has other readers. There is one exception: if the account's
// owner has made a large object, its segments may be anywhere in the bucket, or in "bucket_segments", where Swift's
// clients put them.
type replicationScope struct{ auth *authorizer }

// authorizerFor implements subrequestAuthorizer. It refuses every write, and every read beyond that scope.
func (s replicationScope) authorizerFor(c *call) web.Authorizer {
	return func(_ context.Context, req *web.Request) *web.Response {
		_, path, _ := req.Swift()
		isOwn := bucketOf(path.Container) == c.bucket || path.Container == c.bucket+"_segments"
		isSegment := path.Account == c.account() && isOwn && path.IsObject() && !isPart(path)
		if effect.Writes(req.Method) || !s.auth.inScope(req) && (!isSegment || c.client.Meta.ForeignLink.Load()) {
			return web.NewResponse(http.StatusForbidden)
		}
		return nil
	}
}
