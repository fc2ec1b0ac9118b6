// Package segments reads the bodies of large objects, which are concatenations of ranges of
// other objects. The slo and dlo filters supply the ranges.
//
// Segments are fetched on demand. A [Body] has at most one segment open, and closing the body
// closes it. A handler that responds with a Body opens the first segment, with Body.Open or
// OpenRange, before it chooses the status. After that the status cannot change: a segment that
// is missing, differs from the manifest, is truncated or fails its checksum ends the body with
// an error, which aborts the connection. When an entire segment is read, its last bytes are
// withheld until its checksum is verified.
//
// Segments are requested in their stored form (multipart-manifest=get) and never expanded, so
// that their ETags are their MD5s.
package segments

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/host/throttle"
	"apus/impl/swift"
	"apus/impl/web"
)

// Piece is a part of a large object: the bytes From to To (exclusive) of an object or of
// inline data.
type Piece struct {
	Name     string // of the object, relative to the account: "/container/object"
	From, To int64
	Size     int64 // of the object
	// Hash is the ETag that the object must have. If it is empty, the object may have been
	// replaced since Size was determined, and a piece that extends to the end of the object
	// extends to its current end.
	Hash  string
	Data  []byte
	Paced bool // subject to the limit on segments per second
}

func (p *Piece) length() int64 { return p.To - p.From }

// isEntireObject reports whether the piece covers its entire object.
func (p *Piece) isEntireObject() bool { return p.From == 0 && p.To == p.Size }

// Source yields the pieces of a body in order, then io.EOF. If the response has not started,
// an error's kind determines its status.
type Source interface{ Next() (Piece, error) }

// Limits restrict the cost of reading one large object.
type Limits struct {
	MaxTime time.Duration
	Free    int64 // paced segments before the rate limit applies
	PerSec  int64 // paced segments per second; 0 for no limit
}

// ReadLimits reads max_get_time, rate_limit_after_segment and
// rate_limit_segments_per_sec.
func ReadLimits(s *config.Section) Limits {
	const maxOption = 1 << 40
	return Limits{
		MaxTime: s.Seconds("max_get_time", 24*time.Hour),
		Free:    s.Int("rate_limit_after_segment", 10, 0, maxOption),
		PerSec:  s.Int("rate_limit_segments_per_sec", 1, 0, maxOption),
	}
}

// Fetcher requests segments for one client request. It is not safe for concurrent use.
type Fetcher struct {
	ctx    context.Context
	next   web.Handler
	req    *web.Request
	source string
	limits Limits
	watch  host.Stopwatch
	denied bool // the client may not read a segment

	paced   int64             // number of paced segments so far
	limiter *throttle.Limiter // nil until the free ones are used up
}

// NewFetcher returns a Fetcher that retains ctx, which must live as long as the bodies that
// use it. source identifies the filter in logs.
func NewFetcher(ctx context.Context, next web.Handler, req *web.Request, source string, limits Limits) *Fetcher {
	return &Fetcher{ctx: ctx, next: next, req: req, source: source, limits: limits, watch: host.StartStopwatch()}
}

// Sub returns a sub-request on behalf of the client. source and agent identify its purpose in
// logs and in the User-Agent.
func Sub(req *web.Request, method, path, source, agent string) *web.Request {
	s := req.Sub(method, path, source)
	if method == http.MethodGet || method == http.MethodHead {
		info.InheritMajority(s, req)
	}
	for _, name := range [...]string{"X-Auth-Token", "X-Storage-Token", "X-Service-Token", "X-Open-Expired"} {
		if v := req.Header.Get(name); v != "" {
			s.Header.Set(name, v)
		}
	}
	s.Header.Set("User-Agent", fmt.Sprintf("%s %s %s", req.Header.Get("User-Agent"), source, agent))
	return s
}

// Get requests an object in its stored form. name is relative to the account, and header holds
// name, value pairs. A non-2xx response is returned as an error.
func (f *Fetcher) Get(name string, header ...string) (*web.Response, error) {
	resp := f.send(name, header)
	if !resp.OK() {
		return nil, statusError(name, resp)
	}
	return resp, nil
}

// request returns the request for an object in its stored form.
func (f *Fetcher) request(name string) *web.Request {
	version, path, _ := f.req.Swift()
	req := Sub(f.req, http.MethodGet, "/"+version+"/"+path.Account+name, f.source, "MultipartGET")
	req.RawQuery = "multipart-manifest=get"
	return req
}

func (f *Fetcher) send(name string, header []string) *web.Response {
	req := f.request(name)
	for i := 0; i+1 < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp := f.next.Serve(f.ctx, req)
	f.denied = f.denied || isDenial(resp)
	return resp
}

// statusError discards a response that is not 2xx, and returns its error.
func statusError(name string, resp *web.Response) error {
	resp.Discard()
	if resp.Status >= 500 {
		return swift.E("segments.Get", name, swift.Unavailable, fmt.Errorf("segment GET returned status %d", resp.Status))
	}
	return Conflict(name, "segment GET returned status %d", resp.Status)
}

// Conflict returns an error for a segment that does not match its manifest. It becomes a 409
// if the response has not started.
func Conflict(name, format string, args ...any) error {
	return swift.E("segments.Read", name, swift.Conflict, fmt.Errorf(format, args...))
}

func (f *Fetcher) checkDeadline() error {
	if f.watch.Elapsed() > f.limits.MaxTime {
		return swift.E("segments.Read", f.req.Path, swift.Unavailable, fmt.Errorf("took longer than max_get_time, %s", f.limits.MaxTime))
	}
	return f.ctx.Err()
}

// logError logs why a large object could not be read, unless the client disconnected.
func (f *Fetcher) logError(err error) {
	if f.ctx.Err() == nil {
		f.req.Meta.Log.Error("cannot read large object", "path", f.req.Path, "txn", f.req.Meta.TxnID, "err", err)
	}
}

// pace limits the rate at which one request fetches small segments, which are expensive for the
// few bytes they contain. It returns when the next one is due.
func (f *Fetcher) pace() error {
	f.paced++
	if f.limits.PerSec <= 0 || f.paced <= f.limits.Free {
		return nil
	}
	if f.limiter == nil {
		f.limiter = throttle.New(throttle.Config{PerSecond: float64(f.limits.PerSec), FirstIsFree: true})
	}
	if err := f.limiter.Wait(f.ctx, 1); err != nil {
		return fmt.Errorf("waiting for the segment rate limit: %w", err)
	}
	return nil
}
