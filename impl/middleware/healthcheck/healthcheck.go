// Package healthcheck is the healthcheck filter. It responds to /healthcheck with OK without
// contacting any backend, or with 503 while the file named by disable_path exists.
//
// With check_storage, which Swift lacks, a proxy also probes the container servers, which all
// requests for buckets and objects need. It responds with 503 if
//
//   - more than half of them refuse its certificate, as they do when its machine is locked out; or
//   - it can read no partition of the container ring. That takes a majority of the primaries if
//     the default storage policy is strong, and one otherwise.
//
// A proxy that can serve only some partitions passes. All proxies are usually in that state
// together, and a load balancer that dropped them would turn a partial outage into a total one.
//
// MinIO's probes below /minio/health get the same response, except for /minio/health/live.
package healthcheck

import (
	"context"
	"net/http"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/web"
)

type filter struct {
	next        web.Handler
	fs          host.FS
	disablePath string
	storage     *storageCheck // nil without check_storage
}

var _ middleware.Constructor = New

// New reads disable_path and check_storage.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	disable := opts.String("disable_path", "")
	var storage *storageCheck
	if opts.Bool("check_storage", false) {
		storage = newStorageCheck(env)
	}
	return func(next web.Handler) web.Handler { return &filter{next, env.Host.FS, disable, storage} }, nil
}

func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	isProbe := req.Path == "/healthcheck" || req.IsMinIOProbe()
	if !isProbe || req.ForS3() {
		return f.next.Serve(ctx, req)
	}
	if req.Path == web.MinIOLivenessPath {
		return web.Text(http.StatusOK, "OK", "text/plain")
	}
	if f.disablePath != "" {
		if _, err := f.fs.Stat(f.disablePath); err == nil {
			return web.Text(http.StatusServiceUnavailable, "DISABLED BY FILE", "text/plain")
		}
	}
	if f.storage != nil {
		if why := f.storage.problem(ctx); why != "" {
			return web.Text(http.StatusServiceUnavailable, string(why), "text/plain")
		}
	}
	return web.Text(http.StatusOK, "OK", "text/plain")
}
