package proxy

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/hex"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/impl/db/merge"
	"apus/impl/proxy/fanout"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// put stores an object with the engine of its policy. A PUT that a newer write has superseded gets 202.
func (c *call) put(ctx context.Context, t target, r fanout.PutRequest) (fanout.Result, error) {
	if !isTrue(c.req.Header.Get(swift.BackendRequireEtag)) && !c.needsOwnRow(t) {
		return t.engine.Put(ctx, r)
	}
	body := &countedBody{Reader: r.Body}
	r.Body = body
	a, err := t.engine.Put(ctx, r)
	if err != nil || a.Status != http.StatusAccepted {
		return a, err
	}
	etag := a.Header.Get("Etag")
	if etag == "" {
		if body.size > 0 {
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
	a.Header.Set("Last-Modified", web.LastModified(c.stamp))
	if c.needsOwnRow(t) {
		if a.Header.Del(merge.RowPending); !c.sendOwnRow(t, etag, body.size, footers) {
			a.Header.Set(merge.RowPending, "true")
		}
	}
	return a, nil
}

// needsOwnRow reports whether a superseded PUT must be listed before it succeeds. The newer write may not be listed
// yet, so that a DELETE of the container could succeed and undo it, which would lose both. A link's version has its
// own row, parts do not prevent a deletion, and a strong policy has ensureRow.
func (c *call) needsOwnRow(t target) bool {
	_, role := objectlock.BucketOf(c.path.Container)
	return c.req.Meta.StrictContainers && !t.policy.Strong && !c.unlisted() && role == objectlock.Current && !objectlock.IsLink(c.req.Header)
}

// sendOwnRow sends the row that the object servers would have sent had the PUT arrived before the newer write, whose
// row replaces it. It reports whether a quorum of primaries has stored it. A deleted container refuses it.
func (c *call) sendOwnRow(t target, etag string, size int64, footers http.Header) bool {
	containers, errResp := c.ring(fanout.ServerContainer)
	if errResp != nil {
		errResp.Discard()
		return false
	}
	row := map[string]string{"X-Size": strconv.FormatInt(size, 10), "X-Content-Type": c.req.Header.Get("Content-Type"), "X-Etag": etag}
	swift.ApplyUpdateOverrides(row, joined(c.req.Header), joined(footers))
	h := http.Header{merge.RequireContainer: {"true"}, swift.BackendStoragePolicyIndex: {strconv.Itoa(t.policy.Index)}}
	for name, value := range row {
		h.Set(name, value)
	}
	c.identify(h)
	to := c.updateTarget(t.container)
	nodes := c.nodes(containers, to)
	to.Object = c.path.Object
	results := c.fan.Each(c.ctx, fanout.EachRequest{
		Method: http.MethodPut, Entity: to.String(), Headers: repeat(h, nodes.Replicas()), Nodes: nodes, TxnID: c.req.Meta.TxnID,
	})
	stored := slices.DeleteFunc(results, func(a fanout.Result) bool { return a.Status/100 != 2 || a.Node.Handoff })
	return len(stored) >= swift.WriteQuorum(nodes.Replicas())
}

func joined(h http.Header) map[string]string {
	m := make(map[string]string, len(h))
	for name, values := range h {
		m[name] = strings.Join(values, ",")
	}
	return m
}

// countedBody counts the bytes that have been consumed.
type countedBody struct {
	io.Reader
	size int64
}

func (b *countedBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	b.size += int64(n)
	return n, err
}
