package daemon

import (
	"context"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/web"
)

// mismatchLogInterval is the least time between a server's messages about refused proxies.
const mismatchLogInterval = time.Minute

// refuseOtherHashes responds with 503 to a proxy that has another hash prefix or suffix. It computes other
// partitions, so it would miss existing data and store new data where no other proxy looks. Requests without
// a fingerprint pass: Python Swift and most daemons and tools send none.
func refuseOtherHashes(hasher swift.Hasher, log *slog.Logger, next web.Handler) web.Handler {
	own := hasher.Fingerprint()
	var logged atomic.Pointer[host.Stopwatch]
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		if theirs := req.Header[swift.BackendHash]; len(theirs) == 0 || theirs[0] == own {
			return next.Serve(ctx, req)
		}
		last, now := logged.Load(), host.StartStopwatch()
		if (last == nil || last.Elapsed() >= mismatchLogInterval) && logged.CompareAndSwap(last, &now) {
			log.Error("refusing requests: "+swift.HashMismatch, "proxy", req.RemoteAddr)
		}
		resp := web.NewResponse(http.StatusServiceUnavailable)
		resp.Header.Set(swift.BackendHash, own)
		return resp
	})
}
