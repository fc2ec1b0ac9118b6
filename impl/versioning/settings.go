package versioning

import (
	"context"
	"net/http"
	"net/url"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/listing"
	"apus/impl/web"
)

// Settings returns the container info that determines how an object request is handled. A PUT
// or DELETE must not replace an object because a stale replica reports that versioning is off.
// For those methods the info therefore has status 503, unless a majority confirms that
// versioning is off or another check shows that no version can be lost.
func (f *Filter) Settings(ctx context.Context, req *web.Request, path swift.Path) *info.ContainerInfo {
	containerInfo := info.Container(ctx, f.next, req, path.Account, path.Container)
	writes := req.Method == http.MethodPut || req.Method == http.MethodDelete || IsRewrite(req)
	if !writes || !containerInfo.Unconfirmed || !containerInfo.OK() || config.Truth(containerInfo.Sysmeta["versions-enabled"]) {
		return containerInfo
	}
	if containerInfo.Sysmeta[objectlock.BucketKey] != "" { // it needs versioning, so the replica has missed that setting
		return info.ConfirmedContainer(ctx, f.next, req, path.Account, path.Container)
	}
	// The unconfirmed settings are good enough if no version can be lost: either the PUT creates a new key in a
	// container without a versions container, or the container is known never to have had versioning.
	if containerInfo.VersionsContainer() == "" && (containerInfo.Degraded && f.createsPlainObject(ctx, req, path) || f.neverVersioned(ctx, req, path)) {
		return containerInfo
	}
	confirmed := info.ConfirmedContainer(ctx, f.next, req, path.Account, path.Container)
	if confirmed.Status >= 500 && req.Method == http.MethodPut && f.isNew(ctx, req, path) {
		return containerInfo
	}
	return confirmed
}

// neverVersioned reports whether the container is known never to have had versioning. The versions container is created
// before versioning is enabled, so its absence is the proof. At least half of its primaries must report it missing or,
// if too few respond, a majority listing of the account must lack it.
func (f *Filter) neverVersioned(ctx context.Context, req *web.Request, path swift.Path) bool {
	hidden, ok := versioned.Container(path.Container)
	if !ok {
		return true
	}
	if info.Container(ctx, f.next, req, path.Account, hidden).OK() {
		return false
	}
	if status := info.ConfirmedContainer(ctx, f.next, req, path.Account, hidden).Status; status < 500 {
		return status == http.StatusNotFound
	}
	if found, half := f.headByHalf(ctx, req, swift.Path{Account: path.Account, Container: hidden}); half {
		return !found
	}
	return f.accountLacks(ctx, req, path.Account, hidden)
}

// createsPlainObject reports whether the request is a PUT that replaces nothing, in a container for which the
// account lists no versions container. It sends nothing to container servers: if every PUT tried those that
// are down, it would wait for them.
func (f *Filter) createsPlainObject(ctx context.Context, req *web.Request, path swift.Path) bool {
	hidden, ok := versioned.Container(path.Container)
	return ok && req.Method == http.MethodPut && f.isNew(ctx, req, path) && f.accountLacks(ctx, req, path.Account, hidden)
}

// accountLacks reports whether a majority listing of the account shows that it has no such container.
func (f *Filter) accountLacks(ctx context.Context, req *web.Request, account, hidden string) bool {
	list := f.mover.Request(req, http.MethodGet, "v1", swift.Path{Account: account})
	list.SetQuery(url.Values{"format": {"json"}, "prefix": {hidden}, "limit": {"1"}})
	info.RequireMajority(list)
	resp := f.next.Serve(ctx, list)
	containers, ok := listing.Read(resp)
	return resp.OK() && ok && (len(containers) == 0 || containers[0].Text("name") != hidden)
}

// headByHalf sends a HEAD for a versions container of which no majority has responded. It reports whether the container
// was found, and whether exactly half of the primaries responded. Half is enough, because it overlaps every majority.
func (f *Filter) headByHalf(ctx context.Context, req *web.Request, hidden swift.Path) (found, half bool) {
	resp := f.next.Serve(ctx, f.mover.Request(req, http.MethodHead, "v1", hidden))
	resp.Discard()
	return resp.OK(), resp.Header.Get(info.HalfResponded) != ""
}

// isNew reports whether a majority of the object's primaries have nothing that a PUT would replace.
func (f *Filter) isNew(ctx context.Context, req *web.Request, path swift.Path) bool {
	head := f.mover.Request(req, http.MethodHead, "v1", path)
	head.RawQuery = "symlink=get"
	info.RequireMajority(head)
	resp := f.next.Serve(ctx, head)
	resp.Discard()
	return resp.Status == http.StatusNotFound
}

// BucketDeleted reports whether the request is for an S3 bucket that a majority shows not to exist.
func (f *Filter) BucketDeleted(ctx context.Context, req *web.Request, path swift.Path) bool {
	return req.Meta.StrictContainers && info.CurrentContainer(ctx, f.next, req, path.Account, path.Container).Status == http.StatusNotFound
}
