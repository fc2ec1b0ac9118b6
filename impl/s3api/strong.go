package s3api

import (
	"math/rand/v2"
	"net/http"
	"net/url"
	"time"

	"apus/impl/client/info"
	"apus/impl/lib/quorum"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/versioning/decision"
)

// The proxy app orders the writes of a strongly consistent bucket after earlier ones, whatever the clocks
// say. Multipart uploads choose their own timestamps, and so must do that themselves.

// checkStrong reports whether the bucket is strongly consistent, and fails if that is unknown.
func (c *call) checkStrong() (bool, error) {
	if !c.policies.HasStrong() {
		return false, nil
	}
	bucket := info.Container(c.ctx, c.next, c.client, c.account(), c.bucket)
	if bucket.Status >= http.StatusInternalServerError {
		return false, s3err.ServiceUnavailable.New()
	}
	return info.Strong(c.client, bucket), nil
}

// isStrong reports whether the bucket is known to be strongly consistent.
func (c *call) isStrong() bool {
	strong, _ := c.checkStrong()
	return strong
}

// timestampAfter returns the timestamp for a write that must supersede the one at newest. That is the current time if it
// is late enough, and otherwise a random timestamp shortly after newest. It returns 503 if that would be too far ahead of
// this proxy's clock.
func (c *call) timestampAfter(newest swift.Timestamp) (swift.Timestamp, error) {
	t, ok := quorum.After(newest, swift.TimestampOf(c.clock.Now()))
	if !ok {
		return t, s3err.ServiceUnavailable.WithReason("clock_behind")
	}
	return t, nil
}

// newestTimestamp returns the timestamp that a write of the object p in a strong policy must exceed. The proxy app reports
// it in the response to a HEAD.
func (c *call) newestTimestamp(p swift.Path) (swift.Timestamp, error) {
	r := c.uploadStore().NewRequest(http.MethodHead, p)
	r.SetQuery(url.Values{"symlink": {"get"}, "multipart-manifest": {"get"}})
	resp := c.next.Serve(c.ctx, r)
	if resp.Discard(); resp.Status >= http.StatusInternalServerError {
		return swift.Timestamp{}, s3err.ServiceUnavailable.WithReason("no_quorum")
	}
	newest, _ := swift.ParseTimestamp(resp.Header.Get(quorum.NewestHeader)) // missing if the container is gone
	return newest, nil
}

// objectTimestamp returns the timestamp for the manifest that completes a multipart upload to the request's key. An import
// chooses its own. In a strong policy the timestamp follows the key's last write; otherwise it is the current time.
func (c *call) objectTimestamp() (swift.Timestamp, error) {
	if !c.importedAt.IsZero() {
		return c.importedAt, nil
	} else if strong, err := c.checkStrong(); !strong {
		return swift.TimestampOf(c.clock.Now()), err
	}
	newest, err := c.newestTimestamp(swift.Path{Account: c.account(), Container: c.bucket, Object: c.key})
	if err != nil {
		return newest, err
	}
	t, err := c.timestampAfter(newest)
	// In a versioned bucket the timestamp becomes the version ID, which must not be one that an upload in progress can
	// have. Elsewhere a random offset keeps two proxies from storing different writes with one timestamp.
	if c.isVersioned() {
		return decision.Unstaged(t), err
	}
	return t.WithNonce(rand.Uint64()), err // see quorum.Stamp
}

// isVersioned reports whether the bucket is known to have a versions container: versioning is enabled or suspended.
func (c *call) isVersioned() bool {
	return info.Container(c.ctx, c.next, c.client, c.account(), c.bucket).VersionsContainer() != ""
}

// partTimestamp returns the timestamp for a new upload of a part. Of several uploads with one part number, the newest
// counts. In a strong policy the timestamp therefore follows those of all earlier ones, whether they have Swift's name or
// an immutable one.
func (c *call) partTimestamp(u *upload, number int64) (swift.Timestamp, error) {
	if strong, err := c.checkStrong(); !strong {
		return swift.TimestampOf(c.clock.Now()), err
	}
	newest, err := c.newestTimestamp(u.Path(u.PartName(number)))
	if err != nil {
		return newest, err
	}
	for row, err := range c.uploadStore().List(c.ctx, u.Marker().Parent(), u.PartName(number)+"/") { // the immutable names
		if err != nil {
			return newest, err
		}
		if at, err := time.Parse(listingTimeLayout, row.LastModified); err == nil && swift.TimestampOf(at).After(newest) {
			newest = swift.TimestampOf(at)
		}
	}
	return c.timestampAfter(newest)
}
