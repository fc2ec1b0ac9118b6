package s3api

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"apus/impl/access"
	"apus/impl/bucket"
	"apus/impl/client/info"
	"apus/impl/host"
	"apus/impl/s3/replication"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// Some settings of a bucket constrain each other: the public access block and the ownership limit the ACLs and the policy,
// and Object Lock and replication need versioning. In a strong policy, a change of one of these settings commits only if
// none of them has changed since the request read them. Otherwise the change is prepared again.

// interdependent returns the prefixes of the sysmeta keys of the settings that constrain each other.
func interdependent() []string {
	return []string{publicAccessKey, "s3api-ignored-read", "s3api-acl", ownershipKey, access.PolicyKey, lockKey, partsKey, "versions-enabled", replication.ConfigKey}
}

// maxSettingsAttempts limits how often a change of settings is attempted while other changes keep committing first.
const maxSettingsAttempts = 8

// settingsChanged is the Reason of the error for a change that was derived from settings which have since changed.
const settingsChanged = "settings_changed"

// changesInterdependent reports whether a container PUT or POST with this header changes an ACL, versioning, or another of
// the interdependent settings.
func changesInterdependent(h http.Header) bool {
	for name := range h {
		key, isSysmeta := strings.CutPrefix(strings.ToLower(name), "x-container-sysmeta-")
		switch strings.Replace(name, "X-Remove-", "X-", 1) {
		case "X-Container-Read", "X-Container-Write", "X-Versions-Enabled":
			return true
		}
		if isSysmeta && slices.ContainsFunc(interdependent(), func(prefix string) bool { return strings.HasPrefix(key, prefix) }) {
			return true
		}
	}
	return false
}

// basisOf returns the value of bucket.SettingsHeader: a digest of the bucket's interdependent settings, followed by the
// prefixes of their keys. A write with that header is refused if these settings have changed since they were read. basisOf
// returns nil unless the bucket is in a strong policy, because only that can enforce the condition.
func basisOf(req *web.Request, bucket *info.ContainerInfo) []string {
	if !info.Strong(req, bucket) {
		return nil
	}
	return append([]string{bucket.Digest(interdependent())}, interdependent()...)
}

// orderChange adds c.basis to a POST that changes an interdependent setting of the call's bucket. The POST then fails if
// another request has changed one of these settings since the call read them. Other sub-requests stay unchanged.
func (c *call) orderChange(r *web.Request, path swift.Path) {
	toBucket := r.Method == http.MethodPost && path.IsContainer() && path.Container == c.bucket
	if c.basis != nil && toBucket && changesInterdependent(r.Header) {
		r.Header[bucket.SettingsHeader] = c.basis
	}
}

// run checks the request's ACL headers and runs the operation. If the operation fails because another request has changed
// the bucket's interdependent settings meanwhile, run reads the settings again and repeats both steps. It may delay the
// response to a conditional write that has lost to another writer; see paceRefusal.
func (h *handlers) run(op operation) (*web.Response, error) {
	for attempt := 1; ; attempt++ {
		if h.call.bucket != "" {
			if err := h.acls.checkACLHeaders(op.createsBucket); err != nil {
				return nil, err
			}
		}
		sw := host.StartStopwatch()
		resp, err := op.run(h)
		if f := (*s3err.Error)(nil); !errors.As(err, &f) || f.Reason != settingsChanged || attempt == maxSettingsAttempts {
			h.call.paceRefusal(err, sw.Elapsed())
			return resp, err
		}
		if err := h.config.refreshSettings(); err != nil {
			return nil, err
		}
	}
}

// writeNativeSettings passes on a container PUT or POST of the Swift API, unless it sets a public ACL that the public
// access block forbids. In a strong policy, a change of an interdependent setting commits only if those settings are still
// as they were read here. Otherwise the response has bucket.SettingsHeader, and the request is checked and sent again.
func (f *filter) writeNativeSettings(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	for attempt := 1; ; attempt++ {
		if f.policies.HasStrong() && changesInterdependent(req.Header) {
			settings := info.RefreshContainer(ctx, f.next, req, path.Account, path.Container)
			if settings.Status >= http.StatusInternalServerError { // the change would not be ordered with the others
				return web.NewResponse(http.StatusServiceUnavailable)
			}
			if basis := basisOf(req, settings); basis != nil {
				req.Header[bucket.SettingsHeader] = basis
			}
		}
		if denial := f.denyNativePublicACL(ctx, req, path); denial != nil {
			return denial
		}
		if req.Header["X-Container-Read"] != nil || req.Header["X-Remove-Container-Read"] != nil {
			req.Header.Set(ignoredSysmeta, "") // or removing the public access block would restore the replaced ACL
		}
		f.noteSwiftWriters(ctx, req, path)
		resp := f.next.Serve(ctx, req)
		if delete(req.Header, bucket.SettingsHeader); resp.Header[bucket.SettingsHeader] == nil || attempt == maxSettingsAttempts {
			return resp
		}
		resp.Discard()
	}
}
