// Package bulk is the bulk filter, which performs many operations in one request.
//
// A PUT with extract-archive=tar, tar.gz or tar.bz2 to an account, a container or a path in a
// container stores the archive's regular files as objects under that path, with one PUT each,
// and creates the containers. The archive is streamed, not buffered. Of the extended
// attributes that tar writes as pax records, user.mime_type becomes the Content-Type and
// user.meta.* the metadata.
//
// A POST or DELETE with bulk-delete deletes the names in its body, one percent-encoded
// "/container/object" or "/container" per line. Objects are deleted before containers.
//
// The response is a 200 with a report (see package heartbeat). Its headers are sent when the
// work is done or after yield_frequency, whichever comes first.
//
// # Differences from Swift
//
//   - A bulk delete stops with 401 or 403 in its report if the client may delete none of the first
//     100 names. An archive extraction stops likewise after 100 failures or 4 MiB, if nothing was
//     stored and the client may not write to the target.
//   - An extraction reports 400 with invalid compressed data if a gzip or bzip2 checksum is wrong.
//     Files are stored before the checksum that covers them is verified, so those of the damaged
//     bzip2 block, or of the whole gzip stream, may have been stored with wrong content or names.
//     Upload an intact archive to replace them.
//   - A request with a precondition, such as If-None-Match, gets 400. Swift ignores it.
package bulk

import (
	"context"
	"net/http"
	"strings"
	"time"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/impl/web/heartbeat"
)

// options are the filter's settings.
type options struct {
	maxContainers, maxFailedExtractions int64
	maxDeletes, maxFailedDeletes        int64
	concurrency, retries                int64
	yieldEvery                          time.Duration
	limits                              swift.Limits
}

// retryInterval is the delay in seconds before the first retry of a container delete, and the
// factor by which each later delay grows.
const retryInterval = 1.5

type filter struct {
	options
	next web.Handler
}

var _ middleware.Constructor = New

// New reads the limits, yield_frequency, delete_concurrency and
// delete_container_retry_count.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	const maxOption = 1 << 40
	o := options{
		maxContainers:        opts.Int("max_containers_per_extraction", 10000, 0, maxOption),
		maxFailedExtractions: opts.Int("max_failed_extractions", 1000, 0, maxOption),
		maxDeletes:           opts.Int("max_deletes_per_request", 10000, 0, maxOption),
		maxFailedDeletes:     opts.Int("max_failed_deletes", 1000, 0, maxOption),
		concurrency:          min(max(opts.Int("delete_concurrency", 2, -maxOption, maxOption), 1), 1000),
		retries:              opts.Int("delete_container_retry_count", 0, 0, 20),
		yieldEvery:           opts.Seconds("yield_frequency", 10*time.Second),
		limits:               env.Swift.Limits,
	}
	env.Info.Register("bulk_upload", map[string]any{
		"max_containers_per_extraction": o.maxContainers, "max_failed_extractions": o.maxFailedExtractions,
	})
	env.Info.Register("bulk_delete", map[string]any{
		"max_deletes_per_request": o.maxDeletes, "max_failed_deletes": o.maxFailedDeletes,
	})
	return func(next web.Handler) web.Handler { return &filter{o, next} }, nil
}

// Serve handles bulk requests and passes all others on.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	query := req.Query()
	extracts := req.Method == http.MethodPut && query.Has("extract-archive")
	deletes := (req.Method == http.MethodPost || req.Method == http.MethodDelete) && query.Has("bulk-delete")
	for _, name := range web.ConditionHeaders {
		if (extracts || deletes) && req.Header[name] != nil {
			return web.Plain(http.StatusBadRequest, "This request cannot have the condition %s. Send one request for each object.", name)
		}
	}
	switch {
	case extracts:
		kind := strings.Trim(strings.ToLower(query.Get("extract-archive")), ".")
		open, ok := archives[kind]
		if !ok {
			return web.HTML(http.StatusBadRequest, "Unsupported archive format")
		}
		return f.extract(ctx, req, open)
	case deletes:
		return f.delete(ctx, req)
	}
	return f.next.Serve(ctx, req)
}

// respond runs step until there is output to send. It must not return earlier: the work reads
// the request body, and clients stop sending it once the response headers arrive.
func (f *filter) respond(ctx context.Context, format string, step func() []byte) *web.Response {
	body := heartbeat.NewStream(ctx, format, f.yieldEvery, step)
	if err := body.Work(); err != nil {
		return web.NewResponse(swift.ClientGone.Status())
	}
	resp := &web.Response{Status: http.StatusOK, Header: http.Header{}, Body: body, ContentLength: -1}
	resp.Duplex = !body.Done()
	resp.Header.Set("Content-Type", heartbeat.BareType(format))
	return resp
}

// subrequest makes a sub-request on behalf of the client.
func subrequest(req *web.Request, method, path, source, agent string) *web.Request {
	s := req.Sub(method, path, source)
	for _, name := range [...]string{"X-Auth-Token", "X-Storage-Token", "X-Service-Token", "Origin"} {
		if v := req.Header.Get(name); v != "" {
			s.Header.Set(name, v)
		}
	}
	if agent != "" {
		s.Header.Set("User-Agent", strings.TrimSpace(req.Header.Get("User-Agent")+" "+agent))
	} else {
		s.Header.Set("User-Agent", "Swift")
	}
	return s
}

// hasBody reports whether the request has a Content-Length or a chunked body.
func hasBody(req *web.Request) bool {
	return req.ContentLength != 0 || req.Header.Get("Content-Length") != ""
}

// failureStatus returns the status to report for an error reading the request body.
func failureStatus(err error) int { return swift.KindOf(err).Status() }

// maxPath returns the length at which names in a report are truncated.
func (o *options) maxPath() int {
	return o.limits.MaxObjectNameLength + o.limits.MaxContainerNameLength + 2
}
