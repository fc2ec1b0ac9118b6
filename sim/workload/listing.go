package workload

import (
	"cmp"
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/conformance/s3"
	"apus/conformance/target"
	"apus/sim/model"
)

// maxPages ends a listing whose pages make no progress.
const maxPages = 50

// listPages requests one page after another, until one is short or fails. Each is an operation of
// its own, and the last is returned.
func (c *client) listPages(ctx context.Context, st Step) (op *model.Op) {
	q, _ := url.ParseQuery(st.Query) // the server rejects a bad query
	limit, _ := strconv.Atoi(q.Get("limit"))
	for range maxPages {
		if st.Query = q.Encode(); st.S3 {
			op = c.listBucket(ctx, st)
		} else {
			op = c.simple(ctx, st)
		}
		if len(op.Resp.Rows) < max(limit, 1) {
			break
		}
		last := op.Resp.Rows[len(op.Resp.Rows)-1]
		q.Set("marker", string(last.Name+last.Subdir))
	}
	return op
}

// listBucket requests a page with S3's ListObjects, and records it as the equivalent Swift listing.
func (c *client) listBucket(ctx context.Context, st Step) *model.Op {
	q, _ := url.ParseQuery(st.Query) // encoded by listPages
	params := url.Values{"encoding-type": {"url"}, "max-keys": q["limit"], "marker": q["marker"], "prefix": q["prefix"], "delimiter": q["delimiter"]}
	op := c.op(st)
	ex := c.begin(ctx, op, st, http.MethodGet, strings.ReplaceAll(params.Encode(), "+", "%20"))
	op.Req.Query, op.Req.S3 = st.Query, true
	ex.req.URL.Path, ex.req.URL.RawPath = "/"+string(st.Container), ""
	ex.req.Header.Del("X-Auth-Token")
	if now := c.w.Epoch.Add(time.Since(c.w.Start)); c.w.Identity == nil {
		s3.Sign(ex.req, &target.User{Name: c.w.User, Key: c.w.Key}, now)
	} else {
		if c.held.sign == nil {
			c.changeCredentials(Step{Access: NewKey})
		}
		c.held.sign(ex.req, now)
	}
	resp := ex.send()
	if resp == nil {
		return op
	}
	if !op.Resp.Success() {
		ex.finish(resp)
		return op
	}
	var page bucketPage
	err := xml.NewDecoder(io.LimitReader(resp.Body, drainLimit)).Decode(&page)
	if err == nil {
		if op.Resp.Rows = page.rows(); !page.IsTruncated {
			q.Del("limit") // the response claims to have all remaining names
			op.Req.Query = q.Encode()
		}
	}
	ex.drain(resp, err)
	return op
}

// bucketPage is a response to ListObjects.
type bucketPage struct {
	IsTruncated bool
	Contents    []struct {
		Key, ETag string
		Size      int64
	}
	Prefixes []string `xml:"CommonPrefixes>Prefix"`
}

func (p *bucketPage) rows() []model.Row {
	decode := func(text string) model.Name {
		plain, _ := url.QueryUnescape(text) // a malformed name becomes empty, which no client wrote
		return model.Name(plain)
	}
	rows := []model.Row{}
	for _, o := range p.Contents {
		rows = append(rows, model.Row{Name: decode(o.Key), Bytes: o.Size, Hash: strings.Trim(o.ETag, `"`)})
	}
	for _, prefix := range p.Prefixes {
		rows = append(rows, model.Row{Subdir: decode(prefix)})
	}
	if len(p.Prefixes) > 0 { // S3 has separate lists
		slices.SortStableFunc(rows, func(a, b model.Row) int { return cmp.Compare(a.Name+a.Subdir, b.Name+b.Subdir) })
	}
	return rows
}
