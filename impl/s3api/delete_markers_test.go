package s3api

import (
	"strings"
	"testing"

	"apus/impl/client/info"
	"apus/impl/web"
)

// An object behind a delete marker satisfies no condition on its attributes, and is not
// deleted again.
func TestConditionsOnHiddenObjects(t *testing.T) {
	for name, test := range map[string]struct {
		header []string
		hidden bool
		status int
	}{
		"an ETag":               {[]string{"If-Match", `"0123"`}, true, 412},
		"a size":                {[]string{"X-Amz-If-Match-Size", "4"}, true, 412},
		"a date":                {[]string{"X-Amz-If-Match-Last-Modified-Time", "2015-01-01T00:00:00Z"}, true, 412},
		"anything":              {[]string{"If-Match", "*"}, true, 204},
		"an ETag, never there":  {[]string{"If-Match", `"0123"`}, false, 204},
		"anything, never there": {[]string{"If-Match", "*"}, false, 204},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "", "bucket")
			w.ok("PUT", "/bucket?versioning", keepVersions)
			if test.hidden {
				w.ok("PUT", "/bucket/o", "text")
				w.ok("DELETE", "/bucket/o", "")
			}
			before := w.ok("GET", "/bucket?versions", "").Body
			if got := w.s3("DELETE", "/bucket/o", "", test.header...); got.Status != test.status {
				t.Errorf("%d %s, want %d", got.Status, got.Body, test.status)
			}
			if after := w.ok("GET", "/bucket?versions", "").Body; after != before {
				t.Errorf("a refused deletion has left %s, before it there was %s", after, before)
			}
		})
	}
}

// The condition of a deletion that has missed a concurrent upload applies to that, since it may have replaced a delete marker.
func TestConditionalDeleteMeetsNewNullVersion(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket?versioning", keepVersions)
	w.ok("PUT", "/bucket?versioning", strings.Replace(keepVersions, "Enabled", "Suspended", 1))
	w.ok("PUT", "/bucket/o", "text")
	const etag = `"1cb251ec0d568de6a929b520c4aed8d1"`
	listed := false
	w.Fail = func(req *web.Request) int {
		if listed = listed || req.Header[info.IncidentalListingHeader] != nil; swiftPath(req).Object == "o" && !listed {
			return 404
		}
		return 0
	}
	w.ok("DELETE", "/bucket/o", "", "If-Match", etag)
	if got := w.s3("GET", "/bucket/o", ""); got.Status != 404 || !listed {
		t.Errorf("GET after the deletion: %d, want 404; listed = %t", got.Status, listed)
	}
}

// The listing can still have an unversioned object whose deletion is under way. That row is no sign of a delete marker.
func TestRowOfDeletedNullVersionHidesNothing(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket/o", "text")
	w.ok("PUT", "/bucket?versioning", keepVersions)
	w.Fail = func(req *web.Request) int {
		if swiftPath(req).Object != "" {
			return 404
		}
		return 0
	}
	if got := w.s3("GET", "/bucket/o", ""); got.Status != 404 || got.Header.Get("X-Amz-Delete-Marker") != "" {
		t.Errorf("GET: %d %v, want 404 without a marker", got.Status, got.Header)
	}
}

// A failed read reports a delete marker only if it hit one.
func TestReadsReportDeleteMarkers(t *testing.T) {
	w := newWorld(t, "", "bucket", "plain")
	w.ok("PUT", "/bucket?versioning", keepVersions)
	w.ok("PUT", "/bucket/deleted", "text")
	marker := w.ok("DELETE", "/bucket/deleted", "").Header.Get("X-Amz-Version-Id")
	w.ok("PUT", "/bucket/suspended", "text")
	w.ok("PUT", "/bucket/never-more", "text")
	w.ok("PUT", "/bucket?versioning", strings.Replace(keepVersions, "Enabled", "Suspended", 1))
	w.ok("DELETE", "/bucket/suspended", "")
	for path, want := range map[string]struct {
		status int
		marker string // id
	}{
		"/bucket/deleted":                        {404, marker},
		"/bucket/deleted?versionId=" + marker:    {405, marker},
		"/bucket/deleted?tagging":                {404, marker},
		"/bucket/suspended":                      {404, "null"},
		"/bucket/never":                          {404, ""},
		"/bucket/deleted?versionId=1.00000":      {404, ""},
		"/plain/never":                           {404, ""},
		"/bucket/deleted?versionId=null":         {404, ""},
		"/bucket/never-more?versionId=" + marker: {404, ""},
	} {
		got := w.s3("GET", path, "")
		reported := got.Header.Get("X-Amz-Delete-Marker") == "true"
		if got.Status != want.status || reported != (want.marker != "") || reported && got.Header.Get("X-Amz-Version-Id") != want.marker {
			t.Errorf("GET %s: %d %v, want %d and the marker %q", path, got.Status, got.Header, want.status, want.marker)
		}
	}
}

// A client that may not list the versions gets no marker. A failed listing must not look like that.
func TestReadWhenVersionListingFails(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket?versioning", keepVersions)
	w.ok("PUT", "/bucket/o", "text")
	w.ok("DELETE", "/bucket/o", "")
	for listing, want := range map[int]int{503: 503, 500: 503, 403: 404} {
		w.Fail = func(req *web.Request) int {
			if req.Method == "GET" && swiftPath(req).IsContainer() {
				return listing
			}
			return 0
		}
		for _, method := range []string{"GET", "HEAD"} {
			if got := w.s3(method, "/bucket/o", ""); got.Status != want {
				t.Errorf("%s after a listing with %d: %d, want %d", method, listing, got.Status, want)
			}
		}
	}
}
