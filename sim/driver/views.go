package driver

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"apus/sim/reference"
)

// view is a read whose result follows from that of a plain GET.
type view struct {
	method string
	header map[string]string
	status int
	body   string // of a successful GET
}

// CompareViews reads an object with a plain GET, and then in ways whose results follow from that one. It returns an
// error for the first contradiction, and none if there is no object. Nothing may change the object meanwhile.
func (b *Bucket) CompareViews(ctx context.Context, key string, swiftAPI bool) error {
	c := &call{Bucket: b, ctx: ctx, op: &reference.Op{Kind: reference.Get, Key: key, Swift: swiftAPI}}
	plain := c.send(c.request(http.MethodGet, key))
	if plain.Status != http.StatusOK || plain.Truncated {
		return nil
	}
	modified, err := http.ParseTime(plain.header.Get("Last-Modified"))
	if err != nil {
		return fmt.Errorf("GET %q: Last-Modified: %w", key, err)
	}
	for i, v := range viewsOf(plain, modified, swiftAPI) {
		r := c.request(v.method, key)
		for name, value := range v.header {
			r.set(name, value)
		}
		c.Proxy = i
		got := c.send(r)
		if got.Status == http.StatusNotFound && c.send(c.request(http.MethodGet, key)).Status == http.StatusNotFound {
			return nil // it has expired, at least by this proxy's clock; the model checks that with its own reads
		}
		if err := v.check(got, plain); err != nil {
			return fmt.Errorf("%s %s with %v: %w", v.method, r.path, v.header, err)
		}
	}
	if swiftAPI {
		return nil
	}
	return cmp.Or(c.compareAttributes(plain), c.compareLock(plain))
}

// CompareListings returns an error if the header of a page of the bucket's listing contradicts that of a HEAD.
// Nothing may change the bucket meanwhile.
func (b *Bucket) CompareListings(ctx context.Context) error {
	c := &call{Bucket: b, ctx: ctx, op: &reference.Op{Kind: reference.List, Swift: true}}
	head := c.send(c.request(http.MethodHead, ""))
	for _, query := range [][2]string{{"limit", "1"}, {"prefix", "d"}, {"marker", "d"}} {
		page := c.send(c.request(http.MethodGet, "").param(query[0], query[1]))
		for _, name := range []string{"X-Container-Object-Count", "X-Container-Bytes-Used", "X-Container-Meta-Step", "X-Storage-Policy", "X-Versions-Enabled"} {
			if is, was := page.header.Get(name), head.header.Get(name); head.OK() && is != was {
				return fmt.Errorf("a listing with %s=%s has %s: %q, but a HEAD has %q", query[0], query[1], name, is, was)
			}
		}
	}
	return nil
}

func viewsOf(plain *response, modified time.Time, swiftAPI bool) []view {
	type header = map[string]string
	const get, head = http.MethodGet, http.MethodHead
	etag, date, earlier := plain.header.Get("Etag"), modified.Format(http.TimeFormat), modified.Add(-time.Second).Format(http.TimeFormat)
	views := []view{
		{head, nil, http.StatusOK, ""},
		{head, header{"If-None-Match": etag}, http.StatusNotModified, ""},
		{get, header{"If-Modified-Since": date}, http.StatusNotModified, ""},
		{get, header{"If-Unmodified-Since": earlier}, http.StatusPreconditionFailed, ""},
		{head, header{"If-Modified-Since": earlier, "If-Unmodified-Since": date}, http.StatusOK, ""},
	}
	size := len(plain.text)
	if size == 0 || plain.header.Get("Content-Length") == "" { // a dynamic large object of unknown length has no ranges
		return views
	}
	n := 1 + size/3
	suffix := fmt.Sprint("bytes=-", n)
	views = append(views,
		view{get, header{"Range": suffix}, http.StatusPartialContent, plain.text[size-n:]},
		view{get, header{"Range": fmt.Sprintf("bytes=%d-", size)}, http.StatusRequestedRangeNotSatisfiable, ""},
	)
	if swiftAPI {
		views = append(views,
			view{get, header{"Range": suffix, "If-Range": etag}, http.StatusPartialContent, plain.text[size-n:]},
			view{get, header{"Range": suffix, "If-Range": `"other"`}, http.StatusOK, plain.text},
		)
	}
	return views
}

// sameInAllViews holds the headers that describe an object.
var sameInAllViews = []string{
	"Etag", "Last-Modified", "Content-Type", "Cache-Control", "X-Timestamp", "X-Delete-At", "X-Static-Large-Object", "X-Object-Manifest",
	"X-Object-Meta-Step", "X-Object-Version-Id", "X-Amz-Meta-Step", "X-Amz-Version-Id", "X-Amz-Expiration", "X-Amz-Object-Lock-Mode",
}

func (v view) check(got, plain *response) error {
	switch {
	case got.Status != v.status:
		return fmt.Errorf("the status is %d, not %d, although a plain GET has the header %v", got.Status, v.status, plain.header)
	case !got.OK():
		return nil
	case got.text != v.body:
		return fmt.Errorf("the body has %d bytes and begins with %.20q, not %d and %.20q", len(got.text), got.text, len(v.body), v.body)
	}
	names := sameInAllViews
	if got.Status == http.StatusOK && plain.header.Get("Content-Length") != "" {
		names = append([]string{"Content-Length"}, names...)
	}
	for _, name := range names {
		if is, was := got.header.Get(name), plain.header.Get(name); is != was {
			return fmt.Errorf("%s is %q, but %q for a plain GET", name, is, was)
		}
	}
	return nil
}

func (c *call) compareAttributes(plain *response) error {
	c.op.Kind = reference.GetTags // like that subresource, it gets no signature of Version 2
	resp := c.send(c.request(http.MethodGet, c.op.Key).subresource("attributes").set("X-Amz-Object-Attributes", "ETag,ObjectSize"))
	if c.S3ACL && resp.Status == http.StatusForbidden { // a policy may let the owner read another user's object, and no more
		return nil
	}
	var doc struct{ ETag, ObjectSize string }
	etag, size := unquote(plain.header.Get("Etag")), strconv.Itoa(len(plain.text))
	if !resp.decode(&doc) || doc.ETag != etag || doc.ObjectSize != size && plain.header.Get("Content-Length") != "" {
		return fmt.Errorf("GetObjectAttributes of %q returns %d %+v, but GetObject the ETag %s and %s bytes", c.op.Key, resp.Status, doc, etag, size)
	}
	return nil
}

// compareLock compares GetObjectRetention and GetObjectLegalHold with the headers of a GET.
func (c *call) compareLock(plain *response) error {
	type lock struct{ Mode, RetainUntilDate, Status string }
	const prefix = "X-Amz-Object-Lock-"
	for _, part := range []struct {
		subresource string
		want        lock
	}{
		{"retention", lock{Mode: plain.header.Get(prefix + "Mode"), RetainUntilDate: plain.header.Get(prefix + "Retain-Until-Date")}},
		{"legal-hold", lock{Status: plain.header.Get(prefix + "Legal-Hold")}},
	} {
		var got lock
		resp := c.send(c.request(http.MethodGet, c.op.Key).subresource(part.subresource))
		if resp.OK() && !resp.decode(&got) || got != part.want && !(c.S3ACL && resp.Status == http.StatusForbidden) {
			return fmt.Errorf("GET %q with ?%s returns %d %+v, but GetObject has the headers %+v", c.op.Key, part.subresource, resp.Status, got, part.want)
		}
	}
	return nil
}
