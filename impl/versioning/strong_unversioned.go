package versioning

import (
	"context"
	"net/http"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// Unversioned writes have no record, so enabling versioning must exclude them by other means. Package bucket first
// sets versioned.PendingSysmeta, which takes until every proxy's lease on the old settings has expired. While that is
// set, a write trusts no lease. So once any proxy has seen versioning enabled, no write can find the bucket unversioned.

// whileUnversioned calls serve for a write to a strongly consistent bucket that has never been versioned. It returns
// 503 if versioning is enabled meanwhile, for which it checks the settings twice more:
//   - When the write has its timestamp and has only the end of its body to send, if any. This ensures that it is not
//     ordered after a versioned write.
//   - After the write. If the bucket is still unversioned then, every versioned write will see this one.
func (f *Filter) whileUnversioned(ctx context.Context, client *web.Request, bucket swift.Path, serve func() *web.Response) *web.Response {
	stillUnversioned := func() error {
		now := info.Latest(ctx, f.next, client, bucket)
		if now.Sysmeta[versioned.PendingKey] != "" {
			now = info.RefreshContainer(ctx, f.next, client, bucket.Account, bucket.Container)
		}
		if now.VersionsContainer() != "" || now.Status >= http.StatusInternalServerError {
			return errSettingsChanged
		}
		return nil
	}
	body := &web.GatedBody{Reader: client.Body, Length: client.ContentLength, Gate: stillUnversioned}
	if client.Method == http.MethodPut && body.Length != 0 {
		client.Body = body
		defer func() { client.Body = body.Reader }()
	} else {
		client.AfterOrder = stillUnversioned
		defer func() { client.AfterOrder = nil }()
	}
	resp := serve()
	// A DELETE leaves a tombstone even if it gets 404, and a lock that has been placed meanwhile can cause a 403.
	mayHaveRaced := resp.Status < http.StatusBadRequest || resp.Status == http.StatusNotFound || resp.Status == http.StatusPreconditionFailed ||
		resp.Status == http.StatusForbidden && resp.Header[swift.BackendStoragePolicyIndex] != nil
	if body.Err != nil || mayHaveRaced && stillUnversioned() != nil {
		resp.Discard()
		return web.Plain(http.StatusServiceUnavailable, "The versioning of the container has changed during the request. Repeat it.")
	}
	return resp
}
