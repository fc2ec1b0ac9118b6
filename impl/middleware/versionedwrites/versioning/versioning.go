package versioning

import (
	"context"
	"net/http"

	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/config"
	"apus/impl/lib/quorum"
	"apus/impl/middleware"
	"apus/impl/middleware/versionedwrites/archive"
	"apus/impl/policy"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

const (
	source = "OV" // identifies sub-requests in logs

	enabledHeader = "X-Versions-Enabled"
	versionHeader = "X-Object-Version-Id"
	currentHeader = "X-Object-Current-Version-Id"
	// StoredHeader gives other filters the id under which a version is stored (see Stored). It
	// differs from X-Object-Version-Id for the null version, and is absent for a plain object.
	StoredHeader = "X-Backend-Stored-Version-Id"
	// SupersededHeader marks the 503 for a PUT that can only succeed with a later timestamp.
	SupersededHeader = "X-Backend-Write-Superseded"
	// FirstAttemptHeader marks a PUT whose X-Timestamp no earlier attempt has had. What is stored under that
	// version ID then belongs to another write.
	FirstAttemptHeader = "X-Backend-First-Attempt"
	// ExpiringHeader is the time at which a lifecycle rule was about to delete a version. The rule sets it and
	// then reads the link; restore writes the link and then reads it. So at least one of them sees the other.
	ExpiringHeader = metaupdate.LifecyclePrefix + "Expiring"
	// NoncurrentHeader makes an S3 DELETE of a version or delete marker fail with 412 if that is the current one.
	NoncurrentHeader = "X-Backend-Only-Noncurrent"

	enabledSysmeta        = "X-Container-Sysmeta-Versions-Enabled"
	locationSysmeta       = "X-Container-Sysmeta-Versions-Container"
	versionsSymlinkHeader = "X-Object-Sysmeta-Versions-Symlink"

	bytesHeader = "X-Container-Bytes-Used"

	// Headers of the symlink filter.
	targetHeader        = "X-Symlink-Target"
	targetAccount       = "X-Symlink-Target-Account"
	targetEtag          = "X-Object-Sysmeta-Symlink-Target-Etag"
	targetBytes         = "X-Object-Sysmeta-Symlink-Target-Bytes"
	symloopExtendHeader = "X-Object-Sysmeta-Symloop-Extend"
	allowReservedHeader = "X-Object-Sysmeta-Allow-Reserved-Names"

	// Headers of the slo filter.
	sloEtag = "X-Object-Sysmeta-Slo-Etag"
	sloSize = "X-Object-Sysmeta-Slo-Size"

	// listingEtag overrides the ETag in the container update of an object or link.
	listingEtag = "X-Object-Sysmeta-Container-Update-Override-Etag"

	// nullVersion is the id of an object written while versioning was off.
	nullVersion = "null"
)

type filter struct {
	next     web.Handler
	mover    *archive.Mover
	policies *policy.Set
	limits   *swift.Limits
	idsAhead swift.Stamps // version ids that are ahead of the clock
}

var _ web.Handler = (*filter)(nil)

// New builds the filter.
func New(env *middleware.Env) web.Filter {
	limits := &env.Swift.Limits
	return func(next web.Handler) web.Handler {
		move := &archive.Mover{Next: next, Source: source, MaxFileSize: limits.MaxFileSize, Reserved: true}
		if env.Host != nil {
			move.Clock = env.Host.Clock
		}
		return &filter{next: next, mover: move, policies: env.Swift.Policies, limits: limits}
	}
}

// Serve handles account listings and container and object requests of the client API.
func (f *filter) Serve(ctx context.Context, client *web.Request) *web.Response {
	version, path, ok := client.Swift()
	if !ok || !client.ValidVersion(version) {
		return f.next.Serve(ctx, client)
	}
	switch {
	case path.IsAccount() && client.Method == http.MethodGet && !client.Meta.S3Versioning: // ListBuckets shows no usage
		return f.serveAccountListing(ctx, client, path)
	case path.IsAccount():
		return f.next.Serve(ctx, client)
	case path.IsContainer():
		return f.serveContainer(ctx, client, version, path)
	}
	return f.serveObject(ctx, client, version, path)
}

// serveObject dispatches an object request according to the container's settings.
func (f *filter) serveObject(ctx context.Context, client *web.Request, version string, path swift.Path) *web.Response {
	containerInfo, id := f.settings(ctx, client, path), client.Query().Get("version-id")
	writes := client.Method == http.MethodPut || client.Method == http.MethodDelete || client.Method == http.MethodPost || rewrites(client)
	mayBeArchived := id != "" && (id != nullVersion || client.Meta.S3Versioning) // only S3 has noncurrent null versions
	if containerInfo.Status >= 500 && (writes || mayBeArchived) {
		// It is unknown whether the container is versioned.
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	hidden := containerInfo.VersionsContainer()
	if id == "" && hidden == "" && !rewrites(client) {
		return f.serveUnversioned(ctx, client, version, path)
	}
	req := *client
	req.Header = client.Header.Clone()
	enabled := config.Truth(containerInfo.Sysmeta["versions-enabled"])
	o := &objectRequest{filter: f, req: &req, version: version, path: path, hidden: hidden, mayBeSuspended: !enabled || containerInfo.Unconfirmed}
	if p := f.policies.ByIndex(containerInfo.PolicyIndex); p != nil {
		o.coded = p.EC != nil
	}
	o.lockedBucket = containerInfo.Sysmeta[objectlock.BucketKey] != ""
	if o.strong = info.Strong(client, containerInfo) && (req.Method == http.MethodPut || req.Method == http.MethodDelete && id == ""); o.strong {
		if errResp := o.readFloor(ctx); errResp != nil {
			return errResp
		}
	}
	if rewrites(client) {
		return o.rewrite(ctx, id)
	} else if id != "" {
		return o.serveVersionID(ctx, id, enabled)
	}
	switch {
	case req.Method == http.MethodPut && enabled:
		return o.put(ctx)
	case req.Method == http.MethodPut && o.s3() && containerInfo.Unconfirmed: // it would replace an archived null version
		return web.NewResponse(http.StatusServiceUnavailable)
	case req.Method == http.MethodPut && o.s3():
		return o.putSuspended(ctx)
	case req.Method == http.MethodDelete && (enabled || o.s3()):
		return o.delete(ctx, !enabled)
	case req.Method == http.MethodPut, req.Method == http.MethodDelete:
		return f.next.Serve(ctx, client)
	case req.Method == http.MethodPost:
		return o.post(ctx)
	case o.s3():
		return o.addVersionHeaders(o.readCurrent(ctx))
	}
	return o.addVersionHeaders(f.next.Serve(ctx, &req))
}

// objectRequest is a client's request for an object in a container that is or was versioned.
// The header of req is a private copy.
type objectRequest struct {
	*filter
	req     *web.Request
	version string // of the API
	path    swift.Path
	hidden  string // the versions container; empty if there never was one
	// mayBeSuspended reports that a concurrent PUT may store a plain object.
	mayBeSuspended bool
	// coded and lockedBucket report that the container is erasure-coded, and that it has Object Lock.
	coded, lockedBucket bool
	// strong is set for a write in a strongly consistent policy, and floor is then the timestamp that it must exceed.
	strong bool
	floor  swift.Timestamp
}

// s3 reports whether the request gets Amazon's semantics.
func (o *objectRequest) s3() bool { return o.req.Meta.S3Versioning }

// versionPath returns the path at which a version is stored.
func (o *objectRequest) versionPath(id swift.Timestamp) swift.Path {
	return swift.Path{Account: o.path.Account, Container: o.hidden, Object: versionName(o.path.Object, id)}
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
	now := o.mover.Now()
	t, ok := quorum.After(o.floor, now)
	if !ok {
		return t, web.Plain(http.StatusServiceUnavailable, "The last write is dated %s, more than %v ahead of this proxy's clock", o.floor.ISO(), quorum.MaxLead)
	}
	if t != now { // concurrent writes must not share an id
		t = o.idsAhead.Next(t.Time())
	}
	if o.strong {
		o.req.Header.Set(quorum.OrderedHeader, "true")
	}
	o.req.Header.Set("X-Timestamp", t.Internal())
	return t, nil
}

// readFloor sets o.floor. The proxy app cannot order the write itself, because the filter gives it a timestamp.
func (o *objectRequest) readFloor(ctx context.Context) *web.Response {
	if denial := o.mover.AuthorizeWrite(ctx, o.req); denial != nil {
		return denial
	}
	head := o.mover.Request(o.req, http.MethodHead, o.version, o.path)
	head.RawQuery = "symlink=get"
	resp := o.next.Serve(ctx, head)
	if resp.Discard(); resp.Status >= http.StatusInternalServerError {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	o.floor, _ = swift.ParseTimestamp(resp.Header.Get(quorum.NewestHeader)) // missing if the name is invalid
	return nil
}

// translateError returns nil if a sub-request succeeded, and otherwise the error response for
// the client. Client errors other than 404 are passed through.
func translateError(resp *web.Response) *web.Response {
	switch {
	case resp.OK():
		return nil
	case resp.Status == http.StatusNotFound:
		resp.Discard()
		return web.NewResponse(http.StatusPreconditionFailed)
	case resp.Status/100 == 4:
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
