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

// In this file, a link is a symlink or a large object, and it is foreign if someone other than the account's owner has
// made it. A grant on a link extends to its target or segments only if the link is not foreign. Otherwise a user who may
// write one object could read any other through it.
//
// Foreign links have a mark ([web.Request.MarkForeignLink]), unless Python Swift or an earlier release has stored them.
// So every object counts as foreign in a bucket whose settings have let others store links.

// writersKey is the key of [acl.HadWritersHeader] in the container's sysmeta.
const writersKey = "s3api-swift-writers"

// noteTarget is called when a symlink or a manifest has led the request to the object at path. That object can itself be
// a link. If someone other than the account's owner may have made it, noteTarget sets Meta.ForeignLink, so that grants do
// not extend to where it leads.
func (a *authorizer) noteTarget(path swift.Path) {
	c := a.call
	if c.swiftOwner || !path.IsObject() {
		return
	}
	// A Swift client's segment in a parts container depends on that container's settings as well as on the bucket's.
	ownSettings := strings.Contains(path.Container, uploadsSuffix) && !isPart(path)
	if path.Account != c.account() || a.mayBeForeign(bucketOf(path.Container), path.Object) || ownSettings && a.mayBeForeign(path.Container, "") {
		c.client.Meta.ForeignLink.Store(true)
	}
}

// mayFollowForeignLink reports whether the request may be following a link that someone other than the account's owner
// has made. That is so if it has passed a link with the mark, or if mayBeForeign holds for its key or its copy source.
func (a *authorizer) mayFollowForeignLink() bool {
	c := a.call
	return c.client.Meta.ForeignLink.Load() || !a.readsSource && a.mayBeForeign(c.bucket, c.key) || a.mayBeForeign(a.copySource.bucket, a.copySource.key)
}

// downloadsAllowedSegment reports whether a sub-request gets a segment of a static large object, and a policy lets the
// client download that segment directly. Such a read is harmless even if another user has made the manifest.
//
// Symlinks do not qualify, because they would also reveal the target's grants and tags. Nor does a request for which a
// policy has looked at tags: the download may reach a replica with another object than the one whose tags were read.
func (a *authorizer) downloadsAllowedSegment(req *web.Request, path swift.Path) bool {
	return req.Source == sloSource && req.Method == http.MethodGet && a.policyAllowsRead(path) && !a.call.authorizedBy.usedTags.Load()
}

// mayBeForeign reports whether someone other than the account's owner may have made an object a link. That is so if the
// container admits other writers, has done so, or cannot be looked up. It is also so if the key looks like a name in an
// archive of legacy versioning. An archive receives the links that the writers of another container have made, with their
// grants, and has no setting by which it could be recognized.
func (a *authorizer) mayBeForeign(container, key string) bool {
	if container == "" {
		return false
	}
	have, err := a.call.container(container)
	return err != nil || admitsWriters(have) || have.Sysmeta[writersKey] != "" || isArchivedName(key)
}

var archivedName = regexp.MustCompile(`(?s)^([0-9a-f]{3})(.+)/[0-9]{10}\.[0-9]{5}(_[0-9a-f]+)?$`)

// isArchivedName reports whether a name has the form that legacy versioning gives to an old version in its archive: the
// length of the original name in hexadecimal, that name, a slash and a timestamp. For example, a version of "cat.jpg" is
// named "007cat.jpg/1767225600.00001".
func isArchivedName(name string) bool {
	m := archivedName.FindStringSubmatch(name)
	if m == nil {
		return false
	}
	length, _ := strconv.ParseInt(m[1], 16, 0)
	// The length of a name beyond 0xfff bytes has more than the three digits that the pattern captures, so it is not
	// compared.
	return int(length) == len(m[2]) || len(m[2]) > 0xfff
}

// noteAuthor sets Meta.ForeignLink if a user other than the account's owner stores a link, so that the link gets the
// mark. Static large objects count as links because the segments of nested ones are not authorized. noteAuthor returns an
// error response, or nil.
//
// A POST must repeat X-Object-Manifest to keep a dynamic large object. If the owner's POST repeats the stored value, the
// object keeps its mark, because the owner has not chosen the segments.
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

// noteSwiftWriters adds [acl.HadWritersHeader] to a container PUT or POST that sets, replaces or removes a setting that
// admits other writers. The links that they store outlast the setting, so the container must remember that it had one.
// The header is also added if the old settings cannot be read.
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

// grantsWrites reports whether a write ACL, a sync key or an archive location is set. The ACL "." admits no one.
func grantsWrites(acl string) bool { return acl != "" && acl != privateACL }
