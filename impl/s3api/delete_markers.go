package s3api

import (
	"errors"
	"net/http"
	"slices"

	"apus/impl/client/info"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// isDeleteMarker reports whether a response concerns a delete marker. Swift responds 404 for
// an object behind a marker, and also when it creates a marker for a missing object.
func isDeleteMarker(h http.Header) bool {
	return h.Get("Content-Type") == archive.DeleteMarker || h.Get(swift.BackendContentType) == archive.DeleteMarker
}

// isDeleteMarkerError reports whether err means that the requested version exists but is a
// delete marker.
func isDeleteMarkerError(err error) bool {
	var f *s3err.Error
	return errors.As(err, &f) && f.Code == s3err.NoSuchKey && isDeleteMarker(f.Header)
}

// findDeleteMarker reports whether a missing object still has versions, and returns the ID of
// the delete marker that hides them. A caller that evaluates a condition must ask for a majority read.
// The ID is "null" also if the listing shows an object, which a concurrent upload may have stored.
func (h *versioningHandler) findDeleteMarker(key string, majority bool) (marker string, found bool, err error) {
	c := h.call
	have, err := c.container(c.bucket)
	if err != nil || have.VersionsContainer() == "" {
		return "", false, err
	}
	r := c.request(http.MethodGet, c.bucket, "")
	r.Header.Set(info.IncidentalListingHeader, "true")
	if majority {
		info.RequireMajority(r)
	}
	rows, err := c.listWith(r, map[string]string{"prefix": key, "versions": "true", "limit": "1"})
	if err != nil || len(rows) == 0 || rows[0].Name != key {
		return "", false, err
	}
	switch row := rows[0]; {
	case row.ContentType == archive.DeleteMarker:
		return versionID(row.VersionID), true, nil
	case row.IsLatest && versionID(row.VersionID) == "null": // the row of the missing object itself, which its deletion has yet to remove
		return "null", false, nil
	}
	return "null", true, nil // the Swift API deleted it without a marker
}

// explainMissing turns a NoSuchKey error into the one for a missing version, or adds delete marker details to it.
// The only operation allowed on a marker named by its ID is DeleteObject, which never fails this way.
func (h *versioningHandler) explainMissing(f *s3err.Error) *s3err.Error {
	c := h.call
	if f.Code != s3err.NoSuchKey || c.key == "" {
		return f
	}
	if c.query.Has("versionId") {
		// Only the 404 for a delete marker has a content type.
		if f.Header.Get(swift.BackendContentType) == "" {
			return c.object().noSuchVersion()
		}
		notAllowed := s3err.MethodNotAllowed.New("Method", c.client.Method, "ResourceType", "DeleteMarker")
		notAllowed.Header = f.Header
		notAllowed.Header.Set("Allow", http.MethodDelete)
		return notAllowed
	}
	if c.client.Method != http.MethodGet && c.client.Method != http.MethodHead {
		return f
	}
	var refusal *s3err.Error // the client may lack the right to list versions
	if marker, is, err := h.findDeleteMarker(c.key, false); is {
		f.Header = markerHeader(marker)
	} else if err != nil && (!errors.As(err, &refusal) || refusal.Status >= http.StatusInternalServerError) {
		return s3err.ServiceUnavailable.WithReason("delete_marker")
	}
	return f
}

func markerHeader(id string) http.Header {
	return http.Header{swift.BackendContentType: {archive.DeleteMarker}, "X-Object-Version-Id": {id}}
}

// hasSpecificCondition reports whether r has a condition beyond the object's existence.
func hasSpecificCondition(r *web.Request) bool {
	for _, name := range [...]string{swift.BackendIfSize, swift.BackendIfLastModified} {
		if r.Header.Get(name) != "" {
			return true
		}
	}
	match := r.Header[swift.BackendIfMatch]
	return len(match) > 0 && !slices.Equal(match, []string{"*"})
}
