package aio

import (
	"context"
	"net/http"
	"sync"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/multipart"
	"apus/impl/web"
)

// downloads tracks the multipart objects that requests are reading. A production cluster keeps the parts of a replaced
// object for an hour. This one frees them within seconds, so it must tell the collector which are still needed.
type downloads struct {
	mu      sync.Mutex
	readers map[reader]bool
}

// reader is a client's request that has read the manifest of an upload.
type reader struct {
	request  *web.Meta
	uploadID string
}

// watch implements the Between hook of daemon.Group. It sees the manifests behind copies and links too.
func (d *downloads) watch(_ *host.Host, kind daemon.Kind, next web.Handler) web.Handler {
	if kind != daemon.ProxyServer {
		return next
	}
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		resp := next.Serve(ctx, req)
		if id := resp.Header[multipart.IDSysmeta]; len(id) > 0 && req.Method == http.MethodGet {
			d.hold(ctx, reader{req.Meta, id[0]})
		}
		return resp
	})
}

// hold records a reader until its request ends.
func (d *downloads) hold(ctx context.Context, r reader) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.readers[r] {
		return
	}
	if d.readers == nil {
		d.readers = map[reader]bool{}
	}
	d.readers[r] = true
	context.AfterFunc(ctx, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.readers, r)
	})
}

// inUse implements the UploadInUse hook of daemon.Group.
func (d *downloads) inUse(uploadID string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for r := range d.readers {
		if r.uploadID == uploadID {
			return true
		}
	}
	return false
}
