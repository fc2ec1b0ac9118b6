package versioning_test

import (
	"crypto/md5"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"apus/impl/lib/quorum"
	"apus/impl/swift"
	"apus/impl/versioning"
	"apus/impl/web"
)

// Another proxy stores a version under the id that a DELETE has chosen for its marker.
func TestDeleteMarkerWhoseIDIsTaken(t *testing.T) {
	for _, condition := range [][]string{nil, {swift.BackendIfNoneMatch, "*"}} {
		w := newS3Fixture(t)
		var at string
		w.before(func(req *web.Request) bool {
			at = req.Header.Get("X-Timestamp")
			return req.Method == http.MethodPut
		}, func() { w.s3("PUT", "c/o", "a", "X-Timestamp", at) })
		got := w.s3("DELETE", "c/o", "", condition...)
		if got.Status != http.StatusServiceUnavailable || w.read() != "a" || !slices.Equal(w.Data(hidden), []string{"a"}) {
			t.Errorf("condition %q: status %d, object %q, versions %q", condition, got.Status, w.read(), w.Data(hidden))
		}
	}
}

// CompleteMultipartUpload repeats its write with one timestamp, which another write can have too.
func TestRepeatableWriteWhoseIDIsTaken(t *testing.T) {
	for body, want := range map[string]int{"a": http.StatusAccepted, "b": http.StatusServiceUnavailable} {
		w := newS3Fixture(t)
		etag := fmt.Sprintf("%x", md5.Sum([]byte(body)))
		got := w.s3("PUT", "c/o", body, "X-Timestamp", w.play("a")[0], "Etag", etag, swift.BackendRequireQuorum, "true")
		if superseded := got.Header.Get(quorum.SupersededHeader) != ""; got.Status != want || superseded != (body == "b") || w.history() != "a" {
			t.Errorf("body %q: status %d, superseded %t, versions %q", body, got.Status, superseded, w.history())
		}
	}
}

// While the proxy's clock is behind the object, a retry chooses the id of the first attempt's marker.
func TestRetriedDeleteReusesItsMarker(t *testing.T) {
	w := newS3Fixture(t)
	w.s3("PUT", "c/o", "a", "X-Timestamp", swift.TimestampOf(w.clock.Now().Add(time.Hour)).Internal())
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if req.Method == http.MethodDelete {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		return serve()
	}
	w.play("-")
	w.intercept = nil
	if got := w.s3("DELETE", "c/o", ""); got.Status != http.StatusNoContent || w.history() != "- a" {
		t.Errorf("status %d, versions %q", got.Status, w.history())
	}
}

// A DELETE with a timestamp of its own must not roll back the version that has this timestamp.
func TestTimestampedDeleteKeepsVersionWithItsID(t *testing.T) {
	w := newS3Fixture(t)
	id := w.play("a")[0]
	got := w.s3("DELETE", "c/o", "", "X-Timestamp", id, swift.BackendIfMatch, "other")
	if got.Status/100 == 2 || w.read() != "a" || !slices.Equal(w.Data(hidden), []string{"a"}) {
		t.Errorf("status %d, object %q, versions %q", got.Status, w.read(), w.Data(hidden))
	}
}

func TestFirstAttemptWhoseIDIsDeleted(t *testing.T) {
	for first, want := range map[string]int{"false": http.StatusAccepted, "true": http.StatusServiceUnavailable} {
		w := newS3Fixture(t)
		id := w.play("a")[0]
		w.s3("DELETE", "c/o?version-id="+id, "")
		if got := w.s3("PUT", "c/o", "b", "X-Timestamp", id, swift.BackendRequireQuorum, "true", versioning.FirstAttemptHeader, first); got.Status != want {
			t.Errorf("first attempt %s: status %d", first, got.Status)
		}
	}
}

func TestRestoreArchivesPlainObject(t *testing.T) {
	w := newFixture(t)
	v1 := w.write("PUT", "c/o", "one")
	w.do(201, "POST", "c", "", "X-Versions-Enabled", "false")
	w.do(201, "PUT", "c/o", "plain")
	w.do(201, "POST", "c", "", "X-Versions-Enabled", "true")
	w.do(404, "PUT", "c/o?version-id=1", "")
	w.want(hidden, "one")
	w.do(201, "PUT", "c/o?version-id="+v1, "")
	w.want(hidden, "plain", "one")
	if got := w.do(200, "GET", "c/o", "").Body; got != "one" {
		t.Errorf("restored %q", got)
	}
}

// A version is deleted before its link is written, and the HEAD that would show it fails.
func TestLinkIsRepairedIfNewVersionCannotBeChecked(t *testing.T) {
	w := newS3Fixture(t)
	w.play("a")
	w.before(isLinkWrite, func() {
		var rows []struct {
			ID string `json:"version_id"`
		}
		if err := json.Unmarshal([]byte(w.s3("GET", "c?versions", "").Body), &rows); err != nil {
			t.Fatal(err)
		}
		w.s3("DELETE", "c/o?version-id="+rows[0].ID, "")
		w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
			if req.Method != http.MethodHead {
				return serve()
			}
			w.intercept = nil
			return web.NewResponse(http.StatusServiceUnavailable)
		}
	})
	if got := w.s3("PUT", "c/o", "b"); got.Status != http.StatusCreated || w.read() != "a" {
		t.Errorf("status %d, and the object is %q", got.Status, w.read())
	}
}
