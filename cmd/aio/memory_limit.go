package aio

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"apus/impl/host"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// memoryReserve is n where writes must leave 1/n of the memory free, so that deletions still work.
const memoryReserve = 16

// rejectWhenFull responds with 507 to writes that do not fit in memory, whether that shows in their
// length, while their body arrives, or only on the storage nodes, as with a copy.
func (f *front) rejectWhenFull(next web.Handler) web.Handler {
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		if !addsData(req) || req.ContentLength > swift.DefaultLimits().MaxFileSize { // the proxy rejects it as too large
			return next.Serve(ctx, req)
		}
		space := f.newUploadSpace()
		if !space.await(ctx, max(req.ContentLength, 0), 0) {
			return f.memoryFull(req)
		}
		body := &limitedBody{from: req.Body, fits: func(length, before int64) bool { return space.await(ctx, length, before) }}
		if req.ContentLength != 0 {
			req.Body = body
		}
		refusals := f.refusals.Load()
		resp := next.Serve(ctx, req)
		refused := resp.Status == http.StatusInsufficientStorage || resp.Status == http.StatusServiceUnavailable && f.refusals.Load() > refusals
		if refused || body.overflowed.Load() && !resp.OK() {
			resp.Abandon()
			return f.memoryFull(req)
		}
		return resp
	})
}

// countRefusals counts the 507 responses of a storage server, which the proxy turns into 503 in an eventually consistent policy.
func (f *front) countRefusals(next web.Handler) web.Handler {
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		resp := next.Serve(ctx, req)
		if resp.Status == http.StatusInsufficientStorage {
			f.refusals.Add(1)
		}
		return resp
	})
}

func addsData(req *web.Request) bool {
	if req.Method == http.MethodPost {
		isAdministration := req.Path == "/" && strings.HasPrefix(req.Header.Get("Content-Type"), "application/x-www-form-urlencoded") // IAM's protocol
		return !isAdministration && !req.Query().Has("delete") && !req.Query().Has("bulk-delete")
	}
	return req.Method == http.MethodPut || req.Method == "COPY"
}

// uploadSpace decides whether one upload fits in memory. The free memory alone does not tell, because the nodes store the body
// some time after the proxy has read it. If one of them then ran out of memory, its share would let the others finish.
type uploadSpace struct {
	*front
	// free and released are the counters of the memory when the upload began.
	free, released int64
}

func (f *front) newUploadSpace() uploadSpace {
	released := f.memory.Released()
	return uploadSpace{f, f.memory.Free(), released}
}

// fits reports whether length bytes fit after those that have been read before.
func (s uploadSpace) fits(length, before int64) bool {
	reserve := s.memory.Limit() / memoryReserve
	ifAlone := s.free + s.memory.Released() - s.released
	return s.memory.Free() > reserve+int64(s.storedSize(uint64(length))) && ifAlone > reserve+int64(s.storedSize(uint64(before+length)))
}

// await is like fits, but waits for up to a second, in which the collector can delete the parts of multipart objects
// that were just overwritten or deleted.
func (s uploadSpace) await(ctx context.Context, length, before int64) bool {
	for range 50 {
		if s.fits(length, before) {
			return true
		}
		if host.Sleep(ctx, 20*time.Millisecond) != nil {
			break
		}
	}
	return false
}

// memoryFull returns the 507 response, in the format of the request's API.
func (f *front) memoryFull(req *web.Request) *web.Response {
	why := fmt.Sprintf("The memory of this cluster is full: %d MiB, including all replicas or fragments. "+
		"Delete some data, or raise --memory-limit (in Go, Config.MemoryLimit).", f.memory.Limit()>>20)
	if _, isSwift := req.API(); isSwift {
		return web.Plain(http.StatusInsufficientStorage, "%s", why)
	}
	return s3err.StorageFull.WithMessage("%s", why).Response(req.Meta.TxnID)
}

// limitedBody fails once the data that it has read does not fit in memory.
type limitedBody struct {
	from       io.Reader
	fits       func(length, before int64) bool
	read       int64
	overflowed atomic.Bool
}

func (b *limitedBody) Read(p []byte) (int, error) {
	n, err := b.from.Read(p)
	if b.overflowed.Load() || n > 0 && !b.fits(int64(n), b.read) {
		b.overflowed.Store(true)
		return 0, swift.E("aio.upload", "", swift.TooLarge, host.ErrNoSpace)
	}
	b.read += int64(n)
	return n, err
}
