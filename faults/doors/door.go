package doors

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"apus/impl/swift"
	"apus/impl/web"
)

// Door returns a handler that injects faults in front of a server of a machine: "proxy",
// "account", "container" or "object". The effects are:
//
//	kill, restart         cuts the connection without a response
//	net-refuse            the same: a proxy tries another node after either
//	net-blackhole         the same, after the proxy's connect timeout of 0.5s
//	pause, disk-stall     waits until the fault ends
//	partition             the same; after serving if only responses are dropped
//	net-latency           waits
//	disk-slow             waits, once per request
//	net-bandwidth         throttles bodies
//	net-reset             cuts the connection after that many body bytes; 0: before the response
//	disk-eio              500
//	disk-full, -readonly  503 for writes
//	disk-unmount          503
func (p *Player) Door(node, server string, next web.Handler) web.Handler {
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		active := p.begun.Load()
		if active == nil {
			return next.Serve(ctx, req)
		}
		m, ok := moment{}, false
		if server == "proxy" {
			if ok = !isInfoPath(req.Path) || req.ForS3(); ok {
				m = p.moment(req)
				req.Header.Set(transIDExtraHeader, strings.TrimSuffix(m.String()+"-"+req.Header.Get(transIDExtraHeader), "-"))
			}
		} else if server == "object" || req.Method != http.MethodHead {
			m, ok = readMoment(req.Header.Get("X-Trans-Id"))
		}
		if !ok {
			return next.Serve(ctx, req)
		}
		t := p.injectionFor(m, node, server, req)
		t.done = active.done
		if t.why != nil {
			req.Meta.Explain("An injected fault: " + strings.Join(t.why, "; ") + ".")
			active.log.Log(ctx, t.level(), "injected fault", "node", node, "server", server, "method", req.Method, "path", req.Path, "at", m.at, "faults", strings.Join(t.why, "; "))
		}
		return t.serve(ctx, req, next)
	})
}

// level returns the log level of the injection. Short delays are logged only at debug level.
func (t *injection) level() slog.Level {
	if t.cut || t.cutBody || t.status != 0 || t.wait+t.waitAfter >= time.Second {
		return slog.LevelInfo
	}
	return slog.LevelDebug
}

// transIDExtraHeader is the header with which a client can extend its transaction ID.
const transIDExtraHeader = "X-Trans-Id-Extra"

// isInfoPath reports whether a path is about the cluster rather than stored data.
func isInfoPath(path string) bool { return path == "/healthcheck" || path == "/info" }

func (t *injection) serve(ctx context.Context, req *web.Request, next web.Handler) *web.Response {
	t.sleep(ctx, t.wait)
	if t.cut || t.cutBody && t.after == 0 {
		panic(http.ErrAbortHandler)
	}
	if t.status != 0 {
		return web.NewResponse(t.status)
	}
	body := &faultyBody{injection: t, ctx: ctx}
	if t.cutBody || t.rate > 0 {
		body.from = req.Body
		req.Body = body
	}
	resp := next.Serve(ctx, req)
	t.sleep(ctx, t.waitAfter)
	if body.cut {
		resp.Abandon()
		panic(http.ErrAbortHandler)
	}
	if t.cutBody || t.rate > 0 {
		resp.Body = struct {
			io.Reader
			io.Closer
		}{&faultyBody{injection: t, ctx: ctx, from: resp.Body}, resp.Body}
	}
	return resp
}

// sleep waits for d, or until the client disconnects or the cluster stops.
func (t *injection) sleep(ctx context.Context, d time.Duration) {
	if d <= 0 {
		return
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	case <-t.done:
	}
}

var errReset = errors.New("connection reset by the fault plan")

// faultyBody is a body that is throttled or cut off.
type faultyBody struct {
	*injection
	ctx    context.Context
	from   io.Reader
	passed int64
	cut    bool
}

// tick is the interval at which a throttled body delivers data.
const tick = 50 * time.Millisecond

func (b *faultyBody) Read(p []byte) (int, error) {
	if b.cutBody && b.passed >= b.after {
		b.cut = true
		return 0, swift.E("doors.Read", "", swift.ClientGone, errReset)
	}
	if b.cutBody {
		p = p[:min(int64(len(p)), b.after-b.passed)]
	}
	if b.rate > 0 {
		p = p[:min(int64(len(p)), max(b.rate*int64(tick)/int64(time.Second), 1))]
	}
	n, err := b.from.Read(p)
	b.passed += int64(n)
	if b.rate > 0 {
		b.sleep(b.ctx, time.Duration(n)*time.Second/time.Duration(b.rate))
	}
	return n, err
}
