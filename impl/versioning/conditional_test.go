package versioning_test

import (
	"net/http"
	"testing"
	"time"

	"apus/impl/swift"
	"apus/impl/web"
)

func isLinkWrite(req *web.Request) bool {
	return req.Path == "/v1/a/c/o" && (req.Method == http.MethodPut || req.Method == http.MethodDelete)
}

// The proxy app refuses a link that replaces a newer object, so the id must be after the object's
// timestamp, however far ahead that is.
func TestConditionalWriteNamesItsVersion(t *testing.T) {
	for _, method := range []string{"PUT", "DELETE"} {
		for _, lead := range []time.Duration{-time.Second, 20 * time.Millisecond, time.Hour} {
			w := newS3Fixture(t)
			base := swift.TimestampOf(w.clock.Now().Add(lead))
			w.s3("PUT", "c/o", "a", "X-Timestamp", base.Internal())
			var named string
			w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
				if v := req.Header.Get(swift.BackendVersionID); isLinkWrite(req) {
					named = v
				} else if v != "" {
					t.Errorf("%s %q has the version id", req.Method, req.Path)
				}
				return serve()
			}
			got := w.s3(method, "c/o", "b", swift.BackendIfMatch, "*")
			id, _ := swift.ParseTimestamp(named)
			if got.Status/100 != 2 || got.Header.Get("X-Object-Version-Id") != named || !id.After(base) {
				t.Errorf("%s, lead %v: status %d, id %q after %v", method, lead, got.Status, named, base)
			}
		}
	}
}

// A multipart completion cannot change its id, and must not be refused while the clock catches up.
func TestConditionalPutWithTimestampBehindClock(t *testing.T) {
	w := newS3Fixture(t)
	w.s3("PUT", "c/o", "a", "X-Timestamp", swift.TimestampOf(w.clock.Now().Add(time.Hour)).Internal())
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if req.Header.Get(swift.BackendVersionID) != "" {
			t.Errorf("%s %q has the version id", req.Method, req.Path)
		}
		return serve()
	}
	w.s3("PUT", "c/o", "b", swift.BackendIfMatch, "*", "X-Timestamp", swift.TimestampOf(w.clock.Now()).Internal())
}

// Otherwise the link could be older than its version, and the next write would take an id between them.
func TestConditionalPutWithTimestampAheadOfClock(t *testing.T) {
	w := newS3Fixture(t)
	w.s3("PUT", "c/o", "a", "X-Timestamp", swift.TimestampOf(w.clock.Now().Add(time.Hour)).Internal())
	id, named := swift.TimestampOf(w.clock.Now().Add(time.Hour+time.Second)).Internal(), ""
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if isLinkWrite(req) {
			named = req.Header.Get(swift.BackendVersionID)
		}
		return serve()
	}
	if w.s3("PUT", "c/o", "b", swift.BackendIfMatch, "*", "X-Timestamp", id); named != id {
		t.Errorf("the link names the version %q, want %q", named, id)
	}
}

// The fixture gives a conditional link the current time, as a proxy does if a higher ballot was promised.
func TestWriteThatBeganLaterReplacesConditionalLink(t *testing.T) {
	for step, want := range map[string]string{"b": "b a", "-": "- a"} {
		w := newS3Fixture(t)
		early := swift.TimestampOf(w.clock.Now()).Internal()
		w.before(isLinkWrite, func() { w.s3("PUT", "c/o", "a", swift.BackendIfNoneMatch, "*", "X-Timestamp", early) })
		if w.play(step); w.history() != want {
			t.Errorf("versions %q, want %q", w.history(), want)
		}
	}
}

// After a 412 the client may assume that nothing was written.
func TestRefusedVersionThatRemainsIsReported(t *testing.T) {
	w := newS3Fixture(t)
	w.play("a")
	w.Fail = func(req *web.Request) int { return map[string]int{"DELETE": 503}[req.Method] }
	if got := w.s3("PUT", "c/o", "b", swift.BackendIfNoneMatch, "*"); got.Status != http.StatusServiceUnavailable {
		t.Errorf("status %d, with the versions %q", got.Status, w.Data(hidden))
	}
}

// A deletion at the time of this proxy's clock would lose to a version whose id is ahead of it.
func TestRefusedVersionAheadOfClockIsRemoved(t *testing.T) {
	for _, method := range []string{"PUT", "DELETE"} {
		w := newS3Fixture(t)
		w.s3("PUT", "c/o", "a", "X-Timestamp", swift.TimestampOf(w.clock.Now().Add(time.Hour)).Internal())
		got := w.s3(method, "c/o", "b", swift.BackendIfNoneMatch, "*")
		if got.Status != http.StatusPreconditionFailed || len(w.Names(hidden)) != 1 {
			t.Errorf("%s: status %d, with the versions %q", method, got.Status, w.Data(hidden))
		}
	}
}

// The deletion of the current version makes a new one current, whose condition then fails.
func TestRefusalIsNotReportedIfLinkCannotBeRepaired(t *testing.T) {
	for failing, want := range map[string]int{"": 412, "HEAD": 503, "GET": 503, "PUT": 503} {
		w := newS3Fixture(t)
		current := w.play("a b")[1]
		w.before(isLinkWrite, func() {
			w.do(201, "PUT", "c/o?version-id="+current, "") // dates the link after the new version
			w.s3("DELETE", "c/o?version-id="+current, "")
			w.Fail = func(req *web.Request) int { return map[string]int{failing: 503}[req.Method] }
		})
		got := w.s3("PUT", "c/o", "c", swift.BackendIfNoneMatch, "*")
		if w.Fail = nil; got.Status != want || failing == "" && w.read() != "a" {
			t.Errorf("if %q fails the status is %d, want %d; the object is %q", failing, got.Status, want, w.read())
		}
	}
}

// Another upload overtakes a Swift creation, and an S3 deletion of that upload makes the version of the creation current.
func TestOvertakenSwiftCreationLeavesNoDanglingLink(t *testing.T) {
	withCopy(t, func(w *s3Fixture, _ string) {
		status, object, versions := http.StatusAccepted, "created", "created" // the condition is not atomic, and the upload is only superseded
		w.s3("DELETE", "c/o?version-id=null", "")
		w.before(isLinkWrite, func() {
			w.clock.Advance(time.Second)
			w.s3("DELETE", "c/o?version-id="+w.play("overtaking")[0], "")
		})
		w.do(status, "PUT", "c/o", "created", "If-None-Match", "*")
		if got := w.read(); got != object || w.history() != versions {
			w.t.Errorf("the object is %q and its versions are %q", got, w.history())
		}
	})
}

// The deletion of a marker leaves the link to a newer version, whose condition then fails.
func TestRefusedPutRestoresLinkThatItsVersionHasHeldBack(t *testing.T) {
	w := newS3Fixture(t)
	marker := w.play("a -")[1]
	w.before(func(req *web.Request) bool { return req.Method == http.MethodPut }, func() {
		w.s3("DELETE", "c/o?version-id="+w.play("-")[0], "")
		w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
			if !isLinkWrite(req) {
				return serve()
			}
			w.intercept = nil
			w.s3("DELETE", "c/o?version-id="+marker, "")
			return web.NewResponse(http.StatusConflict)
		}
	})
	if got := w.s3("PUT", "c/o", "b", swift.BackendIfNoneMatch, "*").Status; got != http.StatusConflict || w.history() != "a" {
		t.Errorf("status %d, versions %q", got, w.history())
	}
}
