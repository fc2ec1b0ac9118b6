package s3api

import (
	"context"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/impl/swift/acl"
	"apus/impl/web"
)

// A grant on a symlink or large object extends to its target or segments only if the account's owner has made the
// link. Other users' links have a mark ([web.Request.MarkForeignLink]), unless Python Swift or an earlier release has
// stored them. So every object counts as foreign in a bucket whose settings have let others store links.

// writersKey is acl.HadWritersHeader in the container's sysmeta.
const writersKey = "s3api-swift-writers"

// noteTarget records whether an object to which a link has led the request may be foreign.
func (a *authorizer) noteTarget(path swift.Path) {
	c := a.call
	if c.swiftOwner || !path.IsObject() {
		return
	}
	ownSettings := strings.Contains(path.Container, uploadsSuffix) && !isPart(path)
	if path.Account != c.account() || a.mayBeForeign(bucketOf(path.Container), path.Object) || ownSettings && a.mayBeForeign(path.Container, "") {
		c.client.Meta.ForeignLink.Store(true)
	}
}

// mayFollowForeignLink reports whether the request has followed a marked link, or reached an object for which mayBeForeign holds.
func (a *authorizer) mayFollowForeignLink() bool {
	c := a.call
	return c.client.Meta.ForeignLink.Load() || !a.readsSource && a.mayBeForeign(c.bucket, c.key) || a.mayBeForeign(a.copySource.bucket, a.copySource.key)
}

// downloadsAllowedSegment reports whether a sub-request gets the data of a segment that the client could download directly.
// A symlink would also pass on the target's grants and tags. Tags must not decide, because another replica may have another object.
func (a *authorizer) downloadsAllowedSegment(req *web.Request, path swift.Path) bool {
	return req.Source == sloSource && req.Method == http.MethodGet && a.policyAllowsRead(path) && !a.call.authorizedBy.usedTags.Load()
}

// mayBeForeign reports whether other users than the account's owner may have made an object a link. No setting
// marks an archive, which gets the links of another container's writers with their grants.
func (a *authorizer) mayBeForeign(container, key string) bool {
	if container == "" {
		return false
	}
	have, err := a.call.container(container)
	return err != nil || admitsWriters(have) || have.Sysmeta[writersKey] != "" || isArchivedName(key)
}

var archivedName = regexp.MustCompile(`(?s)^([0-9a-f]{3})(.+)/[0-9]{10}\.[0-9]{5}(_[0-9a-f]+)?$`)

// isArchivedName reports whether legacy versioning can have given a name to a copy in an archive.
func isArchivedName(name string) bool {
	m := archivedName.FindStringSubmatch(name)
	if m == nil {
		return false
	}
	length, _ := strconv.ParseInt(m[1], 16, 0)
	return int(length) == len(m[2]) || len(m[2]) > 0xfff // whose length has more digits
}

// noteAuthor sets Meta.ForeignLink if another user than the owner stores a link, or the owner repeats the manifest of one, as
// a POST must to keep a dynamic large object. Static large objects count because the segments of nested ones are not authorized.
func (f *filter) noteAuthor(ctx context.Context, req *web.Request) *web.Response {
	switch {
	case !req.StoresLink() || req.Source == versioningSource:
	case !req.ActsAsOwner():
		req.Meta.ForeignLink.Store(true)
	case req.Method == http.MethodPost:
		head := req.PreAuthorized(http.MethodHead, req.Path, source)
		head.SetQuery(url.Values{"multipart-manifest": {"get"}})
		head.Header.Set("X-Open-Expired", "true")
		info.RequireMajority(head)
		stored := f.next.Serve(ctx, head)
		if stored.Discard(); stored.Status >= http.StatusInternalServerError {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		if stored.Header.Get("X-Object-Manifest") == req.Header.Get("X-Object-Manifest") {
			req.InheritLink(stored.Header)
		}
	}
	return nil
}

// versioningSource is the Source of the versioning filter's sub-requests, which link every key to its current version.
const versioningSource = "OV"

// noteSwiftWriters adds acl.HadWritersHeader to a request that sets or replaces a setting that admits writers.
func (f *filter) noteSwiftWriters(ctx context.Context, req *web.Request, path swift.Path) {
	changes, admits := false, false
	for _, name := range [...]string{"Container-Write", "Container-Sync-Key", "Versions-Location", "History-Location"} {
		changes = changes || req.Header["X-"+name] != nil || req.Header["X-Remove-"+name] != nil
		admits = admits || grantsWrites(req.Header.Get("X-"+name))
	}
	if !f.s3ACL || !changes {
		return
	}
	if have := info.Container(ctx, f.next, req, path.Account, path.Container); admits || admitsWriters(have) || have.Status >= http.StatusInternalServerError {
		req.Header.Set(acl.HadWritersHeader, "true")
	}
}

// admitsWriters reports whether other users can store objects in a container: by its write ACL, or through
// another container from which container sync or legacy versioning copies them.
func admitsWriters(have *info.ContainerInfo) bool {
	return grantsWrites(have.WriteACL) || have.SyncKey != "" || have.HasArchive()
}

func grantsWrites(acl string) bool { return acl != "" && acl != privateACL }
