package proxy

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/hex"
	"io"
	"net/http"

	"apus/impl/proxy/fanout"
	"apus/impl/swift"
	"apus/impl/web"
)

// put stores an object with the engine of its policy.
func (c *call) put(ctx context.Context, e engine, r fanout.PutRequest) (fanout.Result, error) {
	if !isTrue(c.req.Header.Get(swift.BackendRequireEtag)) {
		return e.Put(ctx, r)
	}
	body := &watchedBody{Reader: r.Body}
	r.Body = body
	a, err := e.Put(ctx, r)
	if err != nil || a.Status != http.StatusAccepted {
		return a, err
	}
	etag := a.Header.Get("Etag")
	if etag == "" {
		if body.started {
			return fanout.Result{Status: http.StatusServiceUnavailable}, nil // no node hashed it; the client retries
		}
		sum := md5.New()
		if _, err := io.Copy(sum, &fanout.ClientBody{Body: body, Entity: r.Entity, Length: r.Length, Max: r.MaxSize}); err != nil {
			return fanout.Result{}, err
		}
		etag = hex.EncodeToString(sum.Sum(nil))
	}
	footers, err := c.footers.get()
	if err != nil {
		return fanout.Result{}, err
	}
	if want := web.BareETag(cmp.Or(footers.Get("Etag"), c.req.Header.Get("Etag"))); want != "" && want != etag {
		return fanout.Result{Status: http.StatusUnprocessableEntity}, nil
	}
	a.Header = fanout.StoredHeader(etag, []fanout.Result{a})
	a.Header.Set("Last-Modified", lastModified(c.stamp))
	return a, nil
}

// watchedBody records whether any data has been consumed.
type watchedBody struct {
	io.Reader
	started bool
}

func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	b.started = b.started || n > 0
	return n, err
}
