package proxy

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"time"

	"apus/impl/host"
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

// awaitNewerRow reports whether the write that has superseded a PUT is a deletion, or is soon listed. Until
// then a DELETE of the container could succeed and undo that write, which would lose the superseded PUT too.
func (c *call) awaitNewerRow(t target) bool {
	const patience = 2 * time.Second // twice the default of container_update_timeout
	for sw := host.StartStopwatch(); sw.Elapsed() < patience; time.Sleep(5*time.Millisecond + sw.Elapsed()/2) {
		if c.isListed() || c.isDeleted(t) {
			return true
		}
	}
	return false
}

// isListed reports whether a majority read of the container and its shards has the call's object.
func (c *call) isListed() bool {
	var entries []struct{ Name string }
	resp := c.listByMajority(c.path.Parent(), url.Values{"prefix": {c.path.Object}, "limit": {"1"}})
	body, err := resp.ReadAll(maxShardResponse)
	return err == nil && resp.OK() && json.Unmarshal(body, &entries) == nil && len(entries) > 0 && entries[0].Name == c.path.Object
}

// isDeleted reports whether the newest replica of the call's object is a tombstone, or there is none.
func (c *call) isDeleted(t target) bool {
	head := c.derive(http.MethodHead, c.path, http.Header{"X-Newest": {"true"}})
	resp := head.getObject(t, head.objectHeader(t))
	resp.Discard()
	return resp.Status == http.StatusNotFound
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
