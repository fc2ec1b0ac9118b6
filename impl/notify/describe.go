package notify

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/multipart"
	"apus/impl/s3/notification"
	"apus/impl/swift"
	"apus/impl/versioning"
	"apus/impl/web"
)

// isBackdated reports whether a tombstone is ordered at an earlier time than that of its deletion, as those of the
// object-expirer are.
func isBackdated(tombstone swift.Timestamp) bool { return tombstone.DeletedAt() != tombstone }

// removalSequencer returns the sequencer for the deletion of a version. key is the timestamp of the key's latest write. h
// is the header of the response to the deletion, or to a later read of the version. In a strong policy it tells when the
// deletion has committed. Otherwise the current time is used.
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
