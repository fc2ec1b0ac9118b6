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

	"apus/impl/client/info"
	"apus/impl/host"
	"apus/impl/proxy/fanout"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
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

// needsNewerRow reports whether only the row of a newer write can keep the container of a superseded PUT from being
// deleted. A link's version has its own row, parts do not prevent a deletion, and a strong policy has ensureRow.
func (c *call) needsNewerRow(t target) bool {
	_, role := objectlock.BucketOf(c.path.Container)
	return c.req.Meta.StrictContainers && !t.policy.Strong && role == objectlock.Current && !objectlock.IsLink(c.req.Header)
}

// awaitNewerRow reports whether the write that has superseded a PUT is a deletion, or is soon listed. Until
// then a DELETE of the container could succeed and undo that write, which would lose the superseded PUT too.
func (c *call) awaitNewerRow(t target) bool {
	const patience = 2 * time.Second // twice the default of container_update_timeout
	for sw := host.StartStopwatch(); !c.hasNewerRow() && !c.hasNewerTombstone(t); {
		elapsed := sw.Elapsed()
		if elapsed >= patience {
			return false
		}
		time.Sleep(min(5*time.Millisecond+elapsed/2, patience-elapsed))
	}
	return true
}

// hasNewerRow reports whether the container or its shards list the call's object with its timestamp or a later one.
func (c *call) hasNewerRow() bool {
	var rows []struct {
		Name     string `json:"name"`
		Modified string `json:"last_modified"`
	}
	req := c.listingRequest(c.path.Parent(), url.Values{"prefix": {c.path.Object}, "limit": {"1"}})
	info.RequireStableRows(req) // a DELETE may not reach the only replica with the row
	resp := c.Serve(c.ctx, req)
	body, err := resp.ReadAll(maxShardResponse)
	if err != nil || !resp.OK() || json.Unmarshal(body, &rows) != nil || len(rows) == 0 {
		return false
	}
	return rows[0].Name == c.path.Object && rows[0].Modified >= c.stamp.ISO()
}

// hasNewerTombstone reports whether the call's object has been deleted at its timestamp or later.
func (c *call) hasNewerTombstone(t target) bool {
	head := c.derive(http.MethodHead, c.path, http.Header{})
	resp := c.fan.Get(c.ctx, fanout.GetRequest{
		Method: http.MethodHead, Entity: c.path.String(), Header: head.objectHeader(t), Nodes: c.objectNodes(t, fanout.Reading),
		Server: fanout.ServerObject, TxnID: c.req.Meta.TxnID, Newest: true, Majority: true,
	})
	resp.Discard()
	return resp.Status == http.StatusNotFound && !fanout.TimestampOf(resp.Header, swift.BackendTimestamp).Before(c.stamp)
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
