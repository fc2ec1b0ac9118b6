package journal

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"apus/impl/assert"
	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/multipart"
	"apus/impl/queue/rows"
	"apus/impl/s3/notification"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/versioning"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

const (
	tokenSysmeta  = swift.EventToken
	versionHeader = "X-Object-Version-Id"
	storedHeader  = versioned.StoredIDHeader
	nullVersion   = "null"
)

// object is the result of a HEAD.
type object struct {
	exists bool
	// at is the timestamp of the data or the tombstone. It is zero if there is neither.
	at     swift.Timestamp
	header http.Header
	size   int64
}

// keyReader reads a key and its versions from a majority.
type keyReader struct {
	*Service
	key    swift.Path
	policy int
	// base is the request whose lookups of the bucket all reads share. The first read creates it.
	base *web.Request
	// incomplete reports that a primary has not responded to some read.
	incomplete bool
}

// head reads a version, or for "" what is stored under the key itself: a plain object or the link to a version. In a strong policy
// it first finishes the key's last write.
func (k *keyReader) head(ctx context.Context, version string) (object, error) {
	if k.base == nil {
		k.base = k.baseRequest()
	}
	req, query := k.base.PreAuthorized(http.MethodHead, "/v1"+k.key.String(), source), url.Values{"symlink": {"get"}}
	if version != "" {
		query.Set("version-id", version)
	} else { // the bucket may be gone
		swift.SetPolicyIndex(req.Header, k.policy)
	}
	req.SetQuery(query)
	req.Header.Set(swift.BackendOpenExpired, "true") // its deletion has an event of its own
	info.RequireMajority(req)
	resp := k.next.Serve(ctx, req)
	resp.Discard()
	isGone := resp.Status == http.StatusNotFound || resp.Status == http.StatusBadRequest && version != "" // the bucket has no versions any more
	if k.incomplete = k.incomplete || resp.Header[info.Incomplete] != nil; !resp.OK() && !isGone {
		return object{}, rows.Unexpected(req, resp)
	}
	linksTo := resp.Header.Get("X-Symlink-Target")
	if err := assert.Check(!strings.HasPrefix(swift.Unquote(linksTo), swift.Reserved), "the versioning filter has translated a link", linksTo); err != nil {
		return object{}, err
	}
	return object{resp.OK(), metaupdate.DataTimestamp(resp.Header), resp.Header, resp.ContentLength}, nil
}

func isMarker(h http.Header) bool {
	return h.Get(swift.BackendContentType) == archive.DeleteMarker || h.Get("Content-Type") == archive.DeleteMarker
}

func isBackdated(tombstone swift.Timestamp) bool { return tombstone.DeletedAt() != tombstone }

// removalSequencer returns the sequencer for the deletion of a version. h is from the response to that, or to a later read.
func (s *Service) removalSequencer(key swift.Timestamp, version string, h http.Header) string {
	id, _ := swift.ParseTimestamp(version) // zero for the null version
	commit, err := swift.ParseTimestamp(h.Get(versioning.PositionHeader))
	if err != nil { // an eventual policy
		commit = swift.TimestampOf(s.host.Clock.Now())
	}
	return notification.RemovalSequencer(key, id, commit)
}

// largeETag returns the ETag that clients see for the manifest of a large object, or "".
func largeETag(h http.Header) string {
	return cmp.Or(h.Get(multipart.ETagSysmeta), h.Get("X-Object-Sysmeta-Slo-Etag"))
}

func etagOf(h http.Header) string { return cmp.Or(largeETag(h), web.BareETag(h.Get("Etag"))) }

// describe adds the properties of an object to its event. h is the header of its PUT, or of the response to a HEAD.
func describe(e *notification.Event, h http.Header, size int64) {
	if total, err := strconv.ParseInt(h.Get("X-Object-Sysmeta-Slo-Size"), 10, 64); err == nil {
		size = total
	}
	e.Size, e.ETag, e.Metadata = &size, etagOf(h), map[string]string{}
	e.ContentType, _, _ = strings.Cut(h.Get("Content-Type"), ";swift_bytes=")
	e.ContentType = cmp.Or(e.ContentType, "application/octet-stream")
	for name, values := range h {
		if name, ok := strings.CutPrefix(name, "X-Object-Meta-"); ok && len(values) > 0 {
			e.Metadata["X-Amz-Meta-"+strings.NewReplacer("=5F", "_", "=5f", "_").Replace(name)] = values[0] // s3api encodes underscores
		}
	}
}
