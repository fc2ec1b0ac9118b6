package dlo

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"math"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/middleware/segments"
	"apus/impl/web"
)

// object is a large object being read by one request.
type object struct {
	*filter
	ctx               context.Context
	req               *web.Request
	container, prefix string
}

// respond turns resp, the manifest's response, into the large object's response.
func (o *object) respond(resp *web.Response) *web.Response {
	first, errResp := o.list("")
	if errResp != nil {
		if o.req.Method == http.MethodHead {
			errResp.Abandon()
			errResp.Body = http.NoBody
			errResp.SetLength(0)
		}
		return errResp
	}
	size, etag := sizeAndETag(first.entries)
	o.dropStaleRange(first.last, etag)
	length, ranged, satisfiable := resolveRange(o.req.Header.Get("Range"), size, first.last)
	if !satisfiable {
		return unsatisfiable(size)
	}
	if !ranged {
		o.req.Header.Del("Range")
	}
	resp.Status = http.StatusOK
	resp.Header.Del("Content-Range")
	resp.SetLength(length)
	if length < 0 {
		resp.Header.Del("Content-Length")
	}
	if first.last {
		resp.Header.Set("Etag", `"`+etag+`"`)
	}
	conditions := web.ConditionalOptions{Etags: []string{resp.Header.Get("Etag")}}
	if o.req.Method == http.MethodHead {
		return web.Conditional(o.req, resp, conditions)
	}
	fetcher := segments.NewFetcher(o.ctx, o.next, o.req, source, o.limits)
	body := segments.NewBody(fetcher, length, func(start, end int64) segments.Source {
		return o.cursor(first, start, end)
	})
	return body.Serve(o.req, resp, conditions)
}

// dropStaleRange removes the Range header if If-Range does not match. etag is the combined
// ETag of all segments, if known.
func (o *object) dropStaleRange(known bool, etag string) {
	validators := http.Header{}
	if known {
		validators.Set("Etag", etag)
	}
	if !web.RangeApplies(o.req, validators) {
		o.req.Header.Del("Range") // o.req is a copy of the client's request
	}
	o.req.Header.Del("If-Range")
}

// sizeAndETag returns the total size and the combined ETag of the segments.
func sizeAndETag(entries []entry) (size int64, etag string) {
	sum := md5.New()
	for _, e := range entries {
		size += e.Bytes
		_, _ = sum.Write([]byte(web.BareETag(e.Hash)))
	}
	return size, hex.EncodeToString(sum.Sum(nil))
}

// resolveRange evaluates a Range header when the first listing page covers size bytes. length
// is the object length against which the range is applied, or -1 if unknown. ranged is false
// if the header must be ignored.
func resolveRange(header string, size int64, lastPage bool) (length int64, ranged, satisfiable bool) {
	total := size
	if !lastPage {
		total = -1
	}
	if strings.Contains(header, ",") {
		return total, false, true
	}
	if lastPage {
		_, verdict := web.ParseRange(header, size)
		return size, verdict == web.RangePartial, verdict != web.RangeUnsatisfiable
	}
	// Parse the range against an unbounded length to see whether it has an explicit end within
	// the first page.
	ranges, verdict := web.ParseRange(header, math.MaxInt64)
	if verdict == web.RangePartial && ranges[0].End < size {
		return size, true, true
	}
	return total, false, true
}

func unsatisfiable(size int64) *web.Response {
	resp := web.NewResponse(http.StatusRequestedRangeNotSatisfiable)
	resp.Header.Set("Accept-Ranges", "bytes")
	resp.Header.Set("Content-Range", "bytes */"+strconv.FormatInt(size, 10))
	return resp
}
