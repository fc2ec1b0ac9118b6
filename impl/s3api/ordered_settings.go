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

// Some settings of a bucket constrain each other: the public access block and the ownership limit the ACLs and the policy, and Object
// Lock and replication need versioning. In a strong policy, a change of one commits only if none has changed since the request read them, and
// is otherwise prepared again.

// interdependent returns the prefixes of the sysmeta keys of these settings.
func interdependent() []string {
	return []string{publicAccessKey, "s3api-ignored-read", "s3api-acl", ownershipKey, access.PolicyKey, lockKey, partsKey, "versions-enabled", replication.ConfigKey}
}

// maxSettingsAttempts bounds the attempts at a change of settings that others keep preceding.
const maxSettingsAttempts = 8

const settingsChanged = "settings_changed"

// changesInterdependent reports whether a container PUT or POST with this header changes one of these settings.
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

// basisOf returns the value of bucket.SettingsHeader for a change that is derived from the settings of a bucket, or nil if it needs none.
func basisOf(req *web.Request, bucket *info.ContainerInfo) []string {
	if !info.Strong(req, bucket) {
		return nil
	}
	return append([]string{bucket.Digest(interdependent())}, interdependent()...)
}

// orderChange makes a sub-request that changes an interdependent setting of the call's bucket depend on those that the call has read.
func (c *call) orderChange(r *web.Request, path swift.Path) {
	toBucket := r.Method == http.MethodPost && path.IsContainer() && path.Container == c.bucket
	if c.basis != nil && toBucket && changesInterdependent(r.Header) {
		r.Header[bucket.SettingsHeader] = c.basis
	}
}

// run runs an operation, and repeats it while the settings from which it has derived its change are out of date.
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

// writeNativeSettings passes on a container PUT or POST of the Swift API, and repeats it likewise.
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
