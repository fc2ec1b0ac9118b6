// Package catcherrors is the catch_errors filter, the first in a proxy's pipeline. It assigns
// the transaction ID for logs and X-Trans-Id, turns a panic in a later handler into a 500, and
// adds the cause to a 503.
// [web.Server] enforces that a body matches its Content-Length, for every server.
package catcherrors

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/middleware"
	"apus/impl/swift"
	"apus/impl/web"
)

const maxExtra = 32 // X-Trans-Id-Extra is truncated to this many bytes

type filter struct {
	next   web.Handler
	clock  host.Clock
	events *event.Sink
	suffix string
}

var _ middleware.Constructor = New

// New reads trans_id_suffix.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	suffix := opts.String("trans_id_suffix", "")
	return func(next web.Handler) web.Handler { return &filter{next, env.Host.Clock, env.Events, suffix} }, nil
}

func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	suffix := f.suffix
	if extra := req.Header.Get("X-Trans-Id-Extra"); extra != "" {
		suffix += "-" + extra[:min(len(extra), maxExtra)]
	}
	id := TransID(f.clock.Now(), suffix)
	req.Meta.TxnID, req.Meta.Events = id, f.events
	req.Meta.Log = req.Meta.Log.With("txn", id)
	resp := f.serveAndRecover(ctx, req)
	resp.ExplainUnavailable(req.Meta.Failures.Load())
	resp.NameFullDevice(&req.Meta.Failures)
	resp.Header.Set("X-Trans-Id", id)
	resp.Header.Set("X-Openstack-Request-Id", id)
	return resp
}

func (f *filter) serveAndRecover(ctx context.Context, req *web.Request) (resp *web.Response) {
	defer func() {
		switch p := recover(); p {
		case nil:
		case http.ErrAbortHandler:
			panic(p)
		default:
			panics.Log(req.Meta.Log, "the pipeline", p, "method", req.Method, "path", req.Path)
			resp = web.Text(http.StatusInternalServerError, "An error occurred", "text/plain")
		}
	}()
	return f.next.Serve(ctx, req)
}

// TransID returns a new transaction ID: "tx", 21 random hex digits, a dash, the time in ten
// hex digits, and the suffix.
func TransID(now time.Time, suffix string) string {
	return fmt.Sprintf("tx%016x%05x-%010x%s", rand.Uint64(), rand.Uint32()>>12, now.Unix(), swift.QuotePath(suffix))
}
