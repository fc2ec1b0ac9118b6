// Package legacy implements the older kind of object versioning. Before an object is
// overwritten, it is copied to the archive, another container in the account.
//
// # Storage format
//
// The container sysmeta Versions-Location is the name of the archive as the client gave it,
// and Versions-Mode is stack or history. Containers that predate sysmeta have
// X-Versions-Location instead. An archived object is named
//
//	<length of the object's name in 3 hex digits><name>/<timestamp of its write>
//
// so that the versions of one object share a unique prefix and sort by age.
//
// # Deleting
//
// In stack mode, DELETE restores the newest archived version and removes it from the archive.
// In history mode, DELETE also archives the object and adds a delete marker. If such a
// container is later switched to stack mode, a DELETE undoes the deletion that the marker
// records.
//
// If the archive cannot be written, PUT and DELETE fail rather than lose a version: with 412
// if the owner can fix the cause, and with 503 otherwise.
//
// # Quotas
//
// A PUT gets 413 if its copy does not fit within the quotas of the archive. A DELETE is never
// refused for them. In history mode it fills the archive, so every PUT there needs an archive
// that is within its quotas, even that of a new object.
package legacy

import (
	"context"
	"net/http"

	"apus/impl/client/info"
	"apus/impl/middleware"
	"apus/impl/middleware/quota"
	"apus/impl/policy"
	"apus/impl/swift"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// Mode is the operator's setting for legacy versioning, from allow_versioned_writes.
type Mode int

// Modes.
const (
	// ByContainer applies if the option is unset. X-Versions-Location is then stored as it is,
	// by container servers that have allow_versions.
	ByContainer Mode = iota
	Allowed
	Forbidden
)

const source = "VW" // identifies sub-requests in logs

type filter struct {
	next  web.Handler
	mode  Mode
	mover *archive.Mover

	policies *policy.Set
	quotas   []quota.Archiver
}

// Filter is the handler that New builds.
type Filter interface {
	web.Handler
	// AddQuota subjects the copies in archives to a quota filter that precedes this one. The daemon calls it before the
	// first request.
	AddQuota(quota.Archiver)
}

var _ Filter = (*filter)(nil)

// AddQuota implements Filter.
func (f *filter) AddQuota(q quota.Archiver) { f.quotas = append(f.quotas, q) }

// New builds the filter.
func New(env *middleware.Env, mode Mode) web.Filter {
	return func(next web.Handler) web.Handler {
		move := &archive.Mover{Next: next, Source: source, MaxFileSize: env.Swift.Limits.MaxFileSize}
		if env.Host != nil {
			move.Clock = env.Host.Clock
		}
		return &filter{next: next, mode: mode, mover: move, policies: env.Swift.Policies}
	}
}

// Serve handles container settings and object writes, and passes all other requests on.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	version, path, ok := req.Swift()
	switch {
	case !ok || path.IsAccount():
	case path.IsContainer():
		return f.serveContainer(ctx, req, path)
	case req.Method == http.MethodPut || req.Method == http.MethodDelete:
		return f.serveObject(ctx, req, version, path)
	}
	return f.next.Serve(ctx, req)
}

// serveObject archives the version that a PUT or DELETE is about to replace.
func (f *filter) serveObject(ctx context.Context, req *web.Request, version string, path swift.Path) *web.Response {
	settings := info.Container(ctx, f.next, req, path.Account, path.Container)
	if settings.Status >= 500 {
		// It is unknown whether the container is versioned.
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	archiveName, history := archiveOf(settings, f.mode)
	if archiveName == "" || bypassesArchive(req) {
		return f.next.Serve(ctx, req)
	}
	if !archive.WithinLimit(req, path.Account, archiveName) {
		return web.NewResponse(http.StatusForbidden)
	}
	w := &write{
		filter: f, req: req, version: version, path: path, archive: archiveName,
		history: history, strong: f.policies.IsStrong(settings.PolicyIndex),
	}
	switch {
	case req.Method == http.MethodPut, !history && req.Verbatim: // container sync repeats deletions, and each would remove a version
		if errResp := w.archiveCurrent(ctx); errResp != nil {
			return errResp
		}
		return f.next.Serve(ctx, w.req)
	case history:
		return w.deleteToHistory(ctx)
	}
	return w.deleteFromStack(ctx)
}

// bypassesArchive reports whether an S3 DELETE is of a version, which a container with an archive cannot have,
// or comes from a lifecycle rule. Like the expirer's, that one restores nothing. Nor are the parts and markers
// of S3 uploads archived: their operation is authorized for its key alone, and may have committed already.
func bypassesArchive(req *web.Request) bool {
	if req.Meta.S3Versioning && req.Target().Part {
		return true
	}
	id := req.Query().Get("version-id")
	return req.Meta.S3Versioning && req.Method == http.MethodDelete && (id != "" && id != "null" || req.Header.Get("X-Timestamp") != "")
}

// archiveOf returns the archive of a container, or "" if it has none or the operator's mode disables it.
func archiveOf(c *info.ContainerInfo, mode Mode) (name string, history bool) {
	inSysmeta := c.Sysmeta["versions-location"] != ""
	if mode == Forbidden || mode == ByContainer && inSysmeta {
		return "", false
	}
	return archive.Of(c)
}

// translateError returns nil if a sub-request succeeded. Otherwise it closes resp and returns
// the error response for the client.
func translateError(resp *web.Response) *web.Response {
	if resp.OK() {
		return nil
	}
	resp.Discard()
	if resp.Status/100 == 4 {
		// The archive is missing or inaccessible.
		return web.NewResponse(http.StatusPreconditionFailed)
	}
	return web.NewResponse(http.StatusServiceUnavailable)
}
