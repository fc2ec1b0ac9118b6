package bucket

import (
	"context"
	"net/http"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/lib/groupcommit"
	"apus/impl/lib/keylock"
	"apus/impl/middleware"
	"apus/impl/policy"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/versioning"
	"apus/impl/versioning/archive"
	"apus/impl/versioning/record"
	"apus/impl/web"
)

// filter holds what the parts of this package share in one proxy.
type filter struct {
	// next is the rest of the pipeline, after the versioning filter.
	next     web.Handler
	mover    *archive.Mover
	policies *policy.Set
	limits   *swift.Limits
	keys     keylock.Map // keeps this proxy's commits to one record from competing
	intents  *groupcommit.Batcher[record.Intent]
}

// New builds the filter for a pipeline without object versioning.
func New(env *middleware.Env) web.Filter {
	return func(next web.Handler) web.Handler {
		f := newFilter(next, env.Swift, clockOf(env))
		return fence{f, withoutVersioning{f}}
	}
}

// NewWithVersioning builds the filter together with that of package versioning, which follows it.
func NewWithVersioning(env *middleware.Env) web.Filter {
	return func(next web.Handler) web.Handler {
		f := newFilter(next, env.Swift, clockOf(env))
		return fence{f, withVersioning{f, versioning.New(next, env.Swift, clockOf(env), f.intents)}}
	}
}

// NewApplier returns the function with which the object-expirer finishes interrupted changes of buckets.
// It works through an internal client.
func NewApplier(proxy web.Handler, sw *config.Swift, clock host.Clock) versioning.BucketApplier {
	f := newFilter(proxy, sw, clock)
	return func(req *web.Request, bucket swift.Path) record.Applier { return f.bucketWriter(req, bucket) }
}

func newFilter(next web.Handler, sw *config.Swift, clock host.Clock) *filter {
	return &filter{
		next:     next,
		mover:    &archive.Mover{Next: next, Source: versioning.Source, Reserved: true, Clock: clock},
		policies: sw.Policies,
		limits:   &sw.Limits,
		intents:  new(groupcommit.Batcher[record.Intent]),
	}
}

// clockOf returns the clock of env's host, or nil if env has no host.
func clockOf(env *middleware.Env) host.Clock {
	if env.Host == nil {
		return nil
	}
	return env.Host.Clock
}

// withoutVersioning is the layer inside the fence in a pipeline without object versioning.
type withoutVersioning struct{ *filter }

// Serve passes a request with [SettingsHeader] to writeSettings, and all others to the rest of the pipeline.
func (f withoutVersioning) Serve(ctx context.Context, req *web.Request) *web.Response {
	if req.Header[SettingsHeader] == nil {
		return f.next.Serve(ctx, req)
	}
	_, path, _ := req.Swift()
	return f.writeSettings(ctx, req, path)
}

// withVersioning is the layer inside the fence in a pipeline with object versioning.
type withVersioning struct {
	*filter
	versions *versioning.Filter
}

// Serve serves the requests that change or delete a bucket, and passes the others to the versioning filter.
func (f withVersioning) Serve(ctx context.Context, req *web.Request) *web.Response {
	version, path, ok := req.Swift()
	if !ok || !req.ValidVersion(version) || !path.IsContainer() {
		return f.versions.Serve(ctx, req)
	}
	_, setsVersioning := req.Header[versioned.EnabledHeader]
	switch {
	case setsVersioning && (req.Method == http.MethodPut || req.Method == http.MethodPost):
		return f.setEnabled(ctx, withOwnHeader(req), version, path)
	case req.Header[SettingsHeader] != nil:
		return f.applySetting(ctx, withOwnHeader(req), path)
	case req.Method == http.MethodDelete:
		return f.deleteContainer(ctx, withOwnHeader(req), path)
	}
	return f.versions.Serve(ctx, req)
}

// withOwnHeader returns a copy of a request whose header may be changed.
func withOwnHeader(client *web.Request) *web.Request {
	req := *client
	req.Header = client.Header.Clone()
	return &req
}

// authorizeContainerWrite returns a denial unless the client may modify the container. It runs
// before any pre-authorized sub-request, so that an unauthorized client can neither learn nor
// change anything.
func authorizeContainerWrite(ctx context.Context, req *web.Request) *web.Response {
	authReq := *req
	return authReq.CheckAccess(ctx)
}
