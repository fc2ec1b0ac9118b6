package versioning

import (
	"context"
	"net/http"
	"strings"

	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/lib/groupcommit"
	"apus/impl/policy"
	"apus/impl/swift"
	"apus/impl/swift/linkmeta"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/archive"
	"apus/impl/versioning/listing"
	"apus/impl/versioning/record"
	"apus/impl/web"
)

const (
	// Source identifies the sub-requests of object versioning in logs.
	Source = "OV"

	currentHeader = "X-Object-Current-Version-Id"
	// FirstAttemptHeader marks a PUT whose X-Timestamp has not been used by an earlier attempt of the same write.
	// Anything that is already stored under that version ID therefore belongs to another write.
	FirstAttemptHeader = "X-Backend-First-Attempt"
	// ExpiringHeader is the time at which a lifecycle rule was about to delete a version. The rule sets it and
	// then reads the link; restore writes the link and then reads it. So at least one of them sees the other.
	ExpiringHeader = metaupdate.LifecyclePrefix + "Expiring"
	// NoncurrentHeader makes an S3 DELETE of a version or delete marker fail with 412 if that is the current one.
	NoncurrentHeader = "X-Backend-Only-Noncurrent"

	versionsSymlinkHeader = "X-Object-Sysmeta-Versions-Symlink"

	bytesHeader = "X-Container-Bytes-Used"

	// Headers of the slo filter.
	sloEtag = "X-Object-Sysmeta-Slo-Etag"
	sloSize = "X-Object-Sysmeta-Slo-Size"
)

var (
	// linkFlags are set in the header of a link.
	linkFlags = [...]string{
		versionsSymlinkHeader, linkmeta.SymloopExtend, linkmeta.AllowReservedNames, swift.BackendAllowReservedNames,
	}
	// symlinkHeaders are those with which clients and filters describe a symlink's target.
	symlinkHeaders = [...]string{linkmeta.TargetHeader, linkmeta.AccountHeader, linkmeta.EtagHeader, linkmeta.BytesHeader}
)

// Filter serves the requests for versioned keys, and the reads of their buckets and accounts.
type Filter struct {
	next     web.Handler
	mover    *archive.Mover
	lister   *listing.Lister
	policies *policy.Set
	limits   *swift.Limits
	idsAhead swift.Stamps // version ids that are ahead of the clock
	strongWrites
}

var _ web.Handler = (*Filter)(nil)

// New returns the filter in front of next. intents batches the intents of this proxy's records, including those of
// package bucket.
func New(next web.Handler, sw *config.Swift, clock host.Clock, intents *groupcommit.Batcher[record.Intent]) *Filter {
	mover := &archive.Mover{Next: next, Source: Source, MaxFileSize: sw.Limits.MaxFileSize, Reserved: true, Clock: clock}
	guarded := linkGuard{next, mover}
	lister := &listing.Lister{Next: guarded, Mover: mover, Limits: &sw.Limits}
	return &Filter{
		next: guarded, mover: mover, lister: lister, policies: sw.Policies, limits: &sw.Limits,
		strongWrites: strongWrites{intents: intents},
	}
}

// Serve handles account listings and container and object requests of the client API.
func (f *Filter) Serve(ctx context.Context, client *web.Request) *web.Response {
	version, path, ok := client.Swift()
	if !ok || !client.ValidVersion(version) {
		return f.next.Serve(ctx, client)
	}
	switch {
	case path.IsAccount() && client.Method == http.MethodGet && !client.Meta.S3Versioning: // ListBuckets shows no usage
		return f.lister.Account(ctx, client, path)
	case path.IsAccount():
		return f.next.Serve(ctx, client)
	case path.IsContainer():
		return f.serveContainer(ctx, client, path)
	}
	return f.serveObject(ctx, client, version, path)
}

// serveObject dispatches an object request according to the container's settings.
func (f *Filter) serveObject(ctx context.Context, client *web.Request, version string, path swift.Path) *web.Response {
	if key, id, ok := versioned.ParsePath(path); ok && client.Method == http.MethodPost {
		return f.postVersion(ctx, client, version, key, id)
	}
	bucket := f.Settings(ctx, client, path)
	writes := client.Method == http.MethodPut || client.Method == http.MethodDelete || client.Method == http.MethodPost || IsRewrite(client)
	switch {
	case bucket.Status >= 500 && (writes || mayReadVersion(client)): // the proxy app's own lookup could succeed, and it would serve the link
		return web.NewResponse(http.StatusServiceUnavailable)
	case writes && bucket.VersionsContainer() == "" && info.Strong(client, bucket) && !strings.Contains(path.Container, swift.Reserved):
		return f.whileUnversioned(ctx, client, path.Parent(), func() *web.Response { return f.serveKey(ctx, client, version, path, bucket) })
	}
	return f.serveKey(ctx, client, version, path, bucket)
}

// mayReadVersion reports whether the response to a read can depend on the versioning of its container.
func mayReadVersion(req *web.Request) bool {
	if req.Query().Get("version-id") != "" {
		return true
	}
	return req.Method != http.MethodOptions && req.Header[swift.BackendUnlisted] == nil
}

// newRequest returns an objectRequest for a copy of the client's request. version is the API version, such as "v1".
func (f *Filter) newRequest(client *web.Request, version string, path swift.Path, bucket *info.ContainerInfo) *objectRequest {
	req := *client
	req.Header = client.Header.Clone()
	if req.Header.Get(linkmeta.TargetHeader) == "" { // the others then mean nothing, but the link to the version would get them
		for _, name := range symlinkHeaders[1:] {
			delete(req.Header, name)
		}
	}
	return &objectRequest{Filter: f, req: &req, version: version, path: path, hidden: bucket.VersionsContainer()}
}

// enabled reports whether new writes to a bucket get version IDs.
func enabled(bucket *info.ContainerInfo) bool {
	return config.Truth(bucket.Sysmeta["versions-enabled"])
}

// serveKey authorizes an object request and chooses its protocol: serveUnversioned if versioning plays no part,
// strongRequest in a strongly consistent policy, and eventualRequest otherwise.
func (f *Filter) serveKey(ctx context.Context, client *web.Request, version string, path swift.Path, bucket *info.ContainerInfo) *web.Response {
	id := client.Query().Get("version-id")
	if id == "" && bucket.VersionsContainer() == "" && !IsRewrite(client) {
		return f.serveUnversioned(ctx, client, version, path, bucket)
	}
	o := f.newRequest(client, version, path, bucket)
	if denial := o.authorize(ctx, id); denial != nil {
		return denial
	}
	at, errResp := o.parseVersionID(ctx, id)
	if errResp != nil {
		return errResp
	}
	if client.Method == http.MethodOptions && id != "" { // the response depends only on the container's settings
		return f.next.Serve(ctx, o.req)
	}
	s, errResp := o.strong(ctx, bucket)
	if errResp != nil {
		return errResp
	}
	if s != nil {
		return s.serve(ctx, id, at)
	}
	return o.eventual(bucket).serve(ctx, client, id, at)
}

// objectRequest is a client's request for an object in a container that is or was versioned.
// The header of req is a private copy. Its methods are those that both protocols share.
type objectRequest struct {
	*Filter
	req     *web.Request
	version string // of the API
	path    swift.Path
	hidden  string // the versions container; empty if there never was one
}

// s3 reports whether the request gets Amazon's semantics.
func (o *objectRequest) s3() bool { return o.req.Meta.S3Versioning }

// versionPath returns the path at which a version is stored.
func (o *objectRequest) versionPath(id swift.Timestamp) swift.Path {
	return versioned.Path(o.path, o.hidden, id)
}

// ensureTimestamp returns the request's X-Timestamp, setting it first if it is missing.
func (o *objectRequest) ensureTimestamp() (swift.Timestamp, *web.Response) {
	if v := o.req.Header.Get("X-Timestamp"); v != "" {
		t, err := swift.ParseTimestamp(v)
		if err != nil {
			return t, web.Plain(http.StatusBadRequest, "X-Timestamp should be a UNIX timestamp float value; was %q", v)
		}
		return t, nil
	}
	t := o.mover.Now()
	o.req.Header.Set("X-Timestamp", t.Internal())
	return t, nil
}

// translateError returns nil if a sub-request succeeded, and otherwise the error response for the client: 404 becomes
// 412, any other 4xx and 507 are passed through, and the rest becomes 503.
func translateError(resp *web.Response) *web.Response {
	switch {
	case resp.OK():
		return nil
	case resp.Status == http.StatusNotFound:
		resp.Discard()
		return web.NewResponse(http.StatusPreconditionFailed)
	case resp.Status/100 == 4, resp.Status == http.StatusInsufficientStorage:
		return resp
	}
	resp.Discard()
	return web.NewResponse(http.StatusServiceUnavailable)
}

// missingVersionsContainer returns the response for a versions container that does not exist.
func missingVersionsContainer() *web.Response {
	return web.Plain(http.StatusInternalServerError,
		"The versions container does not exist. You may want to re-enable object versioning.")
}
