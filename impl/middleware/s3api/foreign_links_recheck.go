package s3api

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/impl/swift/acl"
	"apus/impl/web"
)

// serveMarkingLinks passes on a write, and repeats the marks of markWriters, because the bucket can be deleted and created
// again meanwhile. It does so before the end of a body, which the client can delay, and once the link keeps the bucket from being deleted.
func (f *filter) serveMarkingLinks(ctx context.Context, req *web.Request) *web.Response {
	var link atomic.Pointer[swift.Path]
	client, chunked := req.Sub(req.Method, req.Path, req.Source), req.ContentLength < 0 // inner filters change req
	markAgain := func() error { return f.markAgain(context.WithoutCancel(ctx), client, link.Load()) }
	req.Bar = func(ctx context.Context, sub *web.Request) *web.Response {
		denial := f.admitNative(ctx, sub)
		if _, path, _ := sub.Swift(); denial == nil && path.IsObject() && storesForeignLink(sub) {
			if link.Store(&path); chunked { // the symlink filter may have waited for the end of the body
				if err := markAgain(); err != nil {
					return web.FromError(err)
				}
			}
		}
		return denial
	}
	namesLink := req.Header.Get("X-Object-Manifest")+req.Header.Get("X-Symlink-Target") != ""
	copiesLink := (req.Method == "COPY" || req.Header.Get("X-Copy-From") != "") && (namesLink || req.Query().Has("multipart-manifest") || req.Query().Has("symlink"))
	if outer := req.Footers; copiesLink { // its body is that of the source
		req.Footers = func(h http.Header) error {
			if err := markAgain(); err != nil || outer == nil {
				return err
			}
			return outer(h)
		}
	} else if namesLink && req.ContentLength != 0 {
		req.Body = web.CheckAtEnd(req.Body, req.ContentLength, markAgain)
	}
	resp := f.passNative(ctx, req)
	if copiesLink && resp.Status == http.StatusAccepted && resp.ContentLength < 0 { // heartbeat=on
		resp.Body = markingBody{resp.Body, sync.OnceFunc(func() {
			if err := markAgain(); err != nil { // the client has had its response
				client.Meta.Log.Error("the bucket of a copied link may lack its mark", "err", err)
			}
		})}
	} else if markAgain() != nil && resp.OK() { // a failed write can have stored the link too
		resp.Discard()
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return resp
}

var errUnmarked = errors.New("the bucket of a link cannot be marked")

// markAgain is like markWriters, but reads the present marks from a majority. link may be nil.
func (f *filter) markAgain(ctx context.Context, client *web.Request, link *swift.Path) error {
	if link == nil {
		return nil
	}
	for _, name := range slices.Compact([]string{link.Container, bucketOf(link.Container)}) {
		have := info.CurrentContainer(ctx, f.next, client, link.Account, name) // markBucket finds it in the cache
		bucket := swift.Path{Account: link.Account, Container: name}
		switch {
		case have.Status == http.StatusNotFound && name == link.Container: // its successor would have the link and no mark
			return swift.E("s3api.markAgain", bucket.String(), swift.NotFound, errUnmarked)
		case have.Status >= http.StatusInternalServerError || f.markBucket(ctx, client, bucket, acl.HadWritersHeader, writersKey) != nil:
			return swift.E("s3api.markAgain", bucket.String(), swift.Unavailable, errUnmarked)
		}
	}
	return nil
}

// markingBody repeats the marks after a copy that runs while its response is read.
type markingBody struct {
	io.ReadCloser
	mark func()
}

func (b markingBody) Close() error {
	defer b.mark()
	return b.ReadCloser.Close()
}
