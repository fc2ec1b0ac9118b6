package s3api

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	"apus/impl/access"
	"apus/impl/client/info"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/swift/acl"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// Parts are never more visible than their object. Each access to a part or an upload marker
// is authorized by the ACLs that the bucket has at that time, not by those of the parts
// container. That container only gets a copy of them for Python Swift proxies.

// sloSource is the Source of the slo filter's sub-requests.
const sloSource = access.ManifestSource

// partsBucket returns the bucket whose parts a container holds.
func partsBucket(container string) (bucket string, ok bool) {
	bucket, role := objectlock.BucketOf(container)
	return bucket, role == objectlock.Parts
}

// isPart reports whether a path is that of a part or an upload marker. Swift clients may
// keep segments of their own in the same container.
func isPart(path swift.Path) bool {
	_, inParts := partsBucket(path.Container)
	_, id := objectlock.SplitPartName(path.Object)
	return inParts && objectlock.IsUploadID(id)
}

// partsUse is how a request comes to touch a parts container.
type partsUse int

const (
	direct    partsUse = iota // through the Swift API, or a link or manifest of another key
	s3Reading                 // an S3 operation reads the parts of its own key
	s3Writing                 // an S3 operation writes its own key, and inspects the upload for that
)

// review applies the auth filter's decision to a sub-request of an S3 request. It first determines whether the sub-request
// serves the operation's own key, and whether for reading or writing, because that selects the ACL for parts (see
// reviewAccess). If a link has led the sub-request elsewhere, it notes the target; see foreign_links.go.
func (a *authorizer) review(ctx context.Context, req *web.Request, authorize web.Authorizer) *web.Response {
	c := a.call
	use := direct
	if _, path, _ := req.Swift(); a.inScope(req) {
		use = s3Reading
		if own := (resourceRef{bucket: c.bucket, key: c.key}); !isRead(c.client.Method) && !a.readsSource && own.contains(path) {
			use = s3Writing
		}
	} else {
		a.noteTarget(path)
	}
	return c.reviewAccess(ctx, req, authorize, use)
}

// reviewAccess calls authorize, the auth filter's decision, with the container ACL that should govern req in place of
// req.ACL. It returns the denial, or nil. For most containers that is their own ACL, without the public elements if the
// public access block ignores them. For a parts container it is the ACL of the bucket, so that a part is never more
// accessible than its object.
func (f *filter) reviewAccess(ctx context.Context, req *web.Request, authorize web.Authorizer, use partsUse) *web.Response {
	_, path, _ := req.Swift()
	bucket, inParts := partsBucket(path.Container)
	own := req.ACL
	defer func() { req.ACL = own }()
	// Other containers are governed by their own ACL, and so is a write to the parts container itself.
	if !inParts || path.IsContainer() && !isRead(req.Method) {
		if own != "" && acl.IsPublic(own) {
			req.ACL = effectiveACL(info.Container(ctx, f.next, req, path.Account, path.Container), own)
		}
		return authorize(ctx, req)
	}
	// Owners, account ACLs and TempURLs need no container ACL. Otherwise the ACL of the parts
	// container still applies to objects that are not S3 parts, in addition to the bucket's.
	req.ACL = ""
	denial := authorize(ctx, req)
	if denial == nil {
		return nil
	}
	denial.Discard()
	have := info.Container(ctx, f.next, req, path.Account, bucket)
	if have.Status >= http.StatusInternalServerError {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	if !isPart(path) && (use == direct || path.IsObject() && isRead(req.Method)) {
		req.ACL = effectiveACL(have, own)
		if denial := authorize(ctx, req); denial != nil || !have.OK() {
			return denial
		}
	}
	req.ACL = effectiveACL(have, aclForParts(have, req.Method, path, use))
	if denial := authorize(ctx, req); denial != nil {
		return denial
	}
	if use == direct && isPart(path) && isRead(req.Method) {
		return f.reviewPartRead(ctx, req, bucket, path)
	}
	// The write ACL of a bucket does not include destroying versions.
	if use == direct && isPart(path) && !isRead(req.Method) && keepsVersions(have) {
		return web.NewResponse(http.StatusForbidden)
	}
	return nil
}

// keepsVersions reports whether a bucket has object versioning, enabled or suspended, or legacy versioning.
func keepsVersions(bucket *info.ContainerInfo) bool {
	return bucket.VersionsContainer() != "" || bucket.HasArchive()
}

// aclForParts returns the ACL of a bucket that governs a request to its parts container. A client that may only write must
// still be able to HEAD the marker and the parts of its upload, and to list them, so either ACL allows that.
func aclForParts(bucket *info.ContainerInfo, method string, path swift.Path, use partsUse) string {
	switch {
	case !isRead(method):
		return bucket.WriteACL
	case use == s3Writing && (method == http.MethodHead || path.IsContainer()):
		return joinACLs(bucket.ReadACL, bucket.WriteACL)
	}
	return bucket.ReadACL
}

// reviewPartRead checks a read of a part that the bucket's read ACL has allowed, and returns the denial or nil. That ACL
// covers only current objects that are not private. reviewPartRead therefore looks up the part's key, and denies the read
// if the part belongs to a private object, an older version or an incomplete upload. In the last two cases, the slo filter
// may still read the part for a manifest that the client was allowed to read.
func (f *filter) reviewPartRead(ctx context.Context, req *web.Request, bucket string, part swift.Path) *web.Response {
	viaManifest := req.Source == sloSource && req.Method == http.MethodGet
	if viaManifest && req.Meta.Permit.Covers(req.Target(), false) { // the manifest is that of the part's key
		return nil
	}
	key, id := objectlock.SplitPartName(part.Object)
	r := req.PreAuthorized(http.MethodHead, "", source)
	r.SetSwift("v1", swift.Path{Account: part.Account, Container: bucket, Object: key})
	r.SetQuery(url.Values{"multipart-manifest": {"get"}})
	info.RequireMajority(r)
	resp := f.next.Serve(ctx, r)
	resp.Discard()
	current := resp.OK() && resp.Header.Get(uploadIDSysmeta) == id
	switch {
	case resp.Status >= http.StatusInternalServerError:
		return web.NewResponse(http.StatusServiceUnavailable)
	case current && access.IsPrivate(resp.Header), !current && !viaManifest:
		return web.NewResponse(http.StatusForbidden)
	}
	return nil
}

// copyACLsToParts copies the Swift ACL headers in given, which a request has set on the bucket, to the bucket's parts
// containers. Only Python Swift proxies need the copy: they authorize access to parts by that container's ACLs.
func (s *aclStore) copyACLsToParts(given http.Header) error {
	c := s.call
	have, err := c.container(c.bucket)
	if err != nil {
		return err
	}
	for _, suffix := range slices.Compact([]string{"", have.Sysmeta[partsKey]}) {
		r := c.request(http.MethodPost, c.bucket+uploadsSuffix+suffix, "")
		for _, name := range [...]string{"X-Container-Read", "X-Container-Write"} {
			if v, ok := given[name]; ok {
				r.Header[name] = v
			}
		}
		if err := c.doDiscard(r); err != nil && !hasErrorCode(err, s3err.NoSuchBucket) {
			return err
		}
	}
	return nil
}
