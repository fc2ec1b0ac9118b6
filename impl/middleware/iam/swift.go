package iam

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"apus/impl/client/info"
	"apus/impl/middleware"
	"apus/impl/middleware/s3api/policy"
	"apus/impl/queue/multipart"
	"apus/impl/swift"
	"apus/impl/swift/acl"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// need is an S3 action that a request of the Swift API amounts to.
type need struct {
	action      string // ownerOnly, if no policy can allow it
	bucket, key string
	prefix      bool       // key stands for all keys that begin with it
	listing     url.Values // the parameters of a listing
}

const ownerOnly = "owner"

// authorize is the caller's web.Grant.Authorize.
func (f *filter) authorize(ctx context.Context, c *Caller, req *web.Request) *web.Response {
	_, path, ok := req.Swift()
	changesAccount := path.IsAccount() && (req.Method == http.MethodPut || req.Method == http.MethodDelete)
	switch {
	case req.Method == http.MethodOptions:
		return nil
	case !ok || changesAccount || req.Header["X-Account-Access-Control"] != nil: // account ACLs name the users of tempauth
	case path.Account == c.Account && c.Owner:
		req.Owner = true
		return f.denialOfOwner(ctx, c, req, path)
	default:
		needs, errResp := f.needsInBucket(ctx, req, path)
		if errResp != nil {
			return errResp
		}
		d, reason := f.decideAll(c, nil, req, path.Account, needs)
		if d == policy.Allow || d == policy.NoDecision && IsPublic(req.ACL, req, path.IsObject()) {
			return nil
		}
		req.Meta.Explain(reason)
	}
	return web.NewResponse(http.StatusForbidden)
}

// BucketPolicies is the service of s3api that returns the policy of a bucket, or nil if it has none.
type BucketPolicies func(ctx context.Context, req *web.Request, account, bucket string) (*policy.Policy, *web.Response)

// denialOfOwner applies the Deny statements of bucket policies to an administrator's Swift request. To other users, s3api closes such a bucket.
func (f *filter) denialOfOwner(ctx context.Context, c *Caller, req *web.Request, path swift.Path) *web.Response {
	if req.Proof != nil || path.IsAccount() {
		return nil
	}
	policyOf := middleware.Provided[BucketPolicies](f.info)
	if policyOf == nil {
		return nil
	}
	needs, errResp := f.needsInBucket(ctx, req, path)
	for _, n := range needs {
		if n.bucket == "" { // the target of a link, which is checked when it is read
			continue
		} else if n.action == ownerOnly { // such settings give others access, as a policy does
			n.action = "PutBucketPolicy"
		}
		rules, errResp := policyOf(ctx, req, path.Account, n.bucket)
		if errResp != nil {
			return errResp
		}
		if d, reason := f.decideAll(c, rules, req, path.Account, []need{n}); d == policy.Deny {
			req.Meta.Explain(reason)
			return web.NewResponse(http.StatusForbidden)
		}
	}
	return errResp
}

// needsInBucket is needsOf with the needs that depend on the bucket's settings. In a versioned bucket, a POST changes
// a version for good: its metadata, its expiry and, with a manifest, what it returns.
func (f *filter) needsInBucket(ctx context.Context, req *web.Request, path swift.Path) ([]need, *web.Response) {
	needs := needsOf(req, path)
	if req.Method != http.MethodPost || !path.IsObject() {
		return needs, nil
	}
	bucket, key, _ := objectOf(path)
	switch have := info.ConfirmedContainer(ctx, f.next, req, path.Account, bucket); {
	case have.Status >= http.StatusInternalServerError:
		return nil, web.NewResponse(http.StatusServiceUnavailable)
	case have.VersionsContainer() != "":
		needs = append(needs, needsOn(bucket, key, "DeleteObjectVersion")...)
	}
	return needs, nil
}

// IsPublic reports whether a container's read ACL lets anyone make a request. ACLs cannot name IAM users.
func IsPublic(readACL string, req *web.Request, object bool) bool {
	list := acl.Parse(readACL)
	reads := req.Method == http.MethodGet || req.Method == http.MethodHead
	return reads && list.ReferrerAllowed(req.Header.Get("Referer")) && (object || list.HasGroup(acl.ReferrerListings))
}

var errTags = errors.New("the Swift API cannot evaluate a condition on an object's tags or version")

// decideAll returns Allow if the caller's policies allow all needs, and otherwise the reason. They allow nothing in other accounts.
// bucket is a bucket policy that applies too, or nil.
func (s *Service) decideAll(c *Caller, bucket *policy.Policy, req *web.Request, account string, needs []need) (_ policy.Decision, reason string) {
	all := policy.Allow
	for _, n := range needs {
		if n.action == ownerOnly {
			return policy.Deny, "Only an owner of the account can make this request."
		}
		r := &policy.Request{Action: n.action, Bucket: n.bucket, Key: n.key, Prefix: n.prefix, Principal: c.Principal}
		r.Value = func(key string) ([]string, error) {
			if strings.HasPrefix(key, policy.ExistingTag) || key == "s3:versionid" && strings.Contains(n.action, "ObjectVersion") {
				return nil, errTags
			} else if n.action == "PutObjectTagging" && strings.HasPrefix(key, "s3:requestobjecttag") {
				return nil, errTags
			} else if values, ok := policy.ClientValue(key, c.Principal, req, s.host.Clock.Now()); ok {
				return values, nil
			} else if key == "s3:x-amz-copy-source" && req.CopyOf != nil {
				return []string{req.CopyOf.Container + "/" + req.CopyOf.Object}, nil
			}
			return n.listing[key], nil
		}
		d, err := bucket.For(c.Rights).Decide(r)
		if err != nil {
			r.Reason = err.Error()
		}
		if d == policy.Deny {
			return d, c.Denial(r)
		} else if d != policy.Allow || account != c.Account {
			all, reason = policy.NoDecision, c.Denial(r)
		}
	}
	return all, reason
}

// Denial returns the message for a request that the caller's policies have not allowed.
func (c *Caller) Denial(r *policy.Request) string {
	resource := cmp.Or(r.ARN, strings.TrimSuffix("arn:aws:s3:::"+r.Bucket+"/"+r.Key, "/"))
	return fmt.Sprintf("%s is not authorized to perform %s:%s on %s: %s.", c.ARN(), cmp.Or(r.Service, "s3"), r.Action, resource, cmp.Or(r.Reason, "no policy allows it"))
}

// mayUseContainer is the caller's web.Meta.WithinLimit.
func (s *Service) mayUseContainer(c *Caller, req *web.Request, account, container string) bool {
	d, _ := s.decideAll(c, nil, req, account, needsOnEveryKey(container))
	return d == policy.Allow
}

func needsOnEveryKey(container string) []need {
	needs := needsOn(container, "", "GetObject", "PutObject", "DeleteObject")
	for i := range needs {
		needs[i].prefix = true
	}
	return needs
}

func needsOn(bucket, key string, actions ...string) (needs []need) {
	for _, action := range actions {
		needs = append(needs, need{action: action, bucket: bucket, key: key})
	}
	return needs
}

// needsOf returns what a request needs. It is never empty.
func needsOf(req *web.Request, path swift.Path) []need {
	reads := req.Method == http.MethodGet || req.Method == http.MethodHead
	switch {
	case path.IsObject():
		return objectNeeds(req, path)
	case path.IsContainer() && reads:
		return []need{listingNeed(req.Method, path.Container, req.Query())}
	case path.IsContainer():
		return containerNeeds(req, path.Container)
	case reads:
		return needsOn("*", "", "ListAllMyBuckets")
	}
	return needsOn("", "", ownerOnly)
}

func listingNeed(method, container string, query url.Values) need {
	bucket, role := objectlock.BucketOf(container)
	n := need{action: "ListBucket", bucket: bucket, listing: url.Values{}}
	if method == http.MethodGet { // a HEAD counts all objects
		n.listing = url.Values{"s3:prefix": query["prefix"], "s3:delimiter": query["delimiter"], "s3:max-keys": query["limit"]}
		if dir := strings.TrimRight(query.Get("path"), "/"); query.Has("path") { // it overrides both
			if query.Get("path") != "" {
				dir += "/"
			}
			n.listing["s3:prefix"], n.listing["s3:delimiter"] = []string{dir}, []string{"/"}
		}
	}
	switch {
	case query.Has("versions") && query.Has("path"): // the versioning filter ignores the path, and the proxy the versions
		n.action = ownerOnly
	case role == objectlock.Versions:
		n.action = "ListBucketVersions"
		if prefix := n.listing["s3:prefix"]; prefix != nil {
			key, _, _ := strings.Cut(strings.TrimPrefix(prefix[0], swift.Reserved), swift.Reserved)
			n.listing["s3:prefix"] = []string{key}
		}
	case role == objectlock.Parts, query.Has("versions"): // parts reveal the keys of all versions
		n.action = "ListBucketVersions"
	}
	return n
}

// containerNeeds returns what a write of a container needs. A setting that S3 lacks is left to the owner.
func containerNeeds(req *web.Request, container string) []need {
	action := map[string]string{http.MethodPut: "CreateBucket", http.MethodPost: "PutBucketTagging", http.MethodDelete: "DeleteBucket"}[req.Method]
	bucket, _ := objectlock.BucketOf(container)
	actions := []string{cmp.Or(action, ownerOnly)}
	for header := range req.Header {
		name := strings.TrimPrefix(strings.TrimPrefix(header, "X-"), "Remove-")
		has := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
		switch {
		case name == "Versions-Enabled", name == "Container-Sysmeta-Versions-Enabled":
			actions = append(actions, "PutBucketVersioning")
		case has("Container-Meta-Access-Control-"):
			actions = append(actions, "PutBucketCORS")
		case has("Container-Meta-Web-"):
			actions = append(actions, "PutBucketWebsite")
		case has("Container-Meta-Quota-"), has("Container-Meta-Temp-Url-"), has("Container-Sync-"), name == "Container-Read", name == "Container-Write",
			strings.HasSuffix(name, "Versions-Location"), name == "History-Location":
			actions = append(actions, ownerOnly)
		case has("Container-Meta-"):
			actions = append(actions, "PutBucketTagging")
		}
	}
	needs := needsOn(bucket, "", actions...)
	for _, header := range [...]string{"X-Versions-Location", "X-History-Location", "X-Container-Sysmeta-Versions-Location"} {
		if name, _, _ := strings.Cut(swift.Unquote(req.Header.Get(header)), "/"); name != "" { // versioning moves objects to and from it
			needs = append(needs, needsOnEveryKey(name)...)
		}
	}
	return needs
}

// objectOf returns the key that an object is, or is a version or a part of.
func objectOf(path swift.Path) (bucket, key string, role objectlock.Role) {
	bucket, role = objectlock.BucketOf(path.Container)
	if role == objectlock.Versions {
		return bucket, multipart.UploadOf(path, "").Key, role
	} else if key, id := multipart.SplitPartName(path.Object); role == objectlock.Parts && multipart.IsUploadID(id) {
		return bucket, key, role
	}
	return path.Container, path.Object, objectlock.Current
}

func objectNeeds(req *web.Request, path swift.Path) []need {
	bucket, key, role := objectOf(path)
	// A part can belong to any version. The slo filter reads it only for a manifest that the caller may read.
	viaManifest := role == objectlock.Parts && req.Source == "SLO" && req.Method == http.MethodGet
	version := ""
	if role != objectlock.Current && !viaManifest || req.Query().Get("version-id") != "" {
		version = "Version"
	}
	switch req.Method {
	case http.MethodGet, http.MethodHead:
		return needsOn(bucket, key, "GetObject"+version)
	case http.MethodDelete:
		return needsOn(bucket, key, "DeleteObject"+version)
	case http.MethodPut, http.MethodPost:
	default:
		return needsOn(bucket, key, ownerOnly)
	}
	needs := needsOn(bucket, key, "PutObject")
	if role == objectlock.Parts { // replacing one destroys a version
		needs = append(needs, needsOn(bucket, key, "DeleteObjectVersion")...)
	} else if req.Query().Get("version-id") != "" { // it becomes current
		needs = append(needs, needsOn(bucket, key, "GetObjectVersion")...)
	}
	if req.Header["X-Delete-At"] != nil || req.Header["X-Delete-After"] != nil {
		needs = append(needs, needsOn(bucket, key, "DeleteObject"+version)...)
	}
	if from := req.CopyOf; from != nil && req.Header.Get(objectlock.TagsPrefix) != "" {
		needs = append(needs, need{action: "PutObjectTagging", bucket: bucket, key: key}, sourceTagsNeed(from, path.Account))
	}
	return append(needs, linkNeeds(req.Header, path.Account)...)
}

// sourceTagsNeed returns what reading the tags of a copy's source needs.
func sourceTagsNeed(from *web.CopySource, account string) need {
	switch {
	case from.Account != account:
		return need{action: ownerOnly}
	case from.ByVersionID:
		return need{action: "GetObjectVersionTagging", bucket: from.Container, key: from.Object}
	}
	return need{action: "GetObjectTagging", bucket: from.Container, key: from.Object}
}

// linkNeeds returns what reading the targets of a new symlink or dynamic large object needs, because a TempURL
// or a grant can follow the link with other rights. The slo filter reads the segments of a new manifest itself.
func linkNeeds(h http.Header, account string) (needs []need) {
	target := func(header string) (p swift.Path) {
		p.Container, p.Object, _ = strings.Cut(strings.TrimPrefix(swift.Unquote(h.Get(header)), "/"), "/")
		return p
	}
	for _, header := range [...]string{"X-Symlink-Target", "X-Object-Sysmeta-Symlink-Target"} {
		switch bucket, key, role := objectOf(target(header)); {
		case h.Get(header) == "", role == objectlock.Versions: // only the versioning filter can name a version
		case cmp.Or(swift.Unquote(h.Get(header+"-Account")), account) != account, role == objectlock.Parts:
			needs = append(needs, need{action: ownerOnly})
		default:
			needs = append(needs, needsOn(bucket, key, "GetObject")...)
		}
	}
	if p := target("X-Object-Manifest"); h.Get("X-Object-Manifest") != "" {
		if _, role := objectlock.BucketOf(p.Container); role != objectlock.Current {
			return needsOn("", "", ownerOnly)
		}
		needs = append(needs, listingNeed(http.MethodGet, p.Container, url.Values{"prefix": {p.Object}}), need{action: "GetObject", bucket: p.Container, key: p.Object, prefix: true})
	}
	return needs
}
