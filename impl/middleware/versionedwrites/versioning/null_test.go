package versioning_test

import (
	"net/http"
	"testing"

	"apus/impl/client/info"
	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// A replica that has missed a PUT still links to the null version that the PUT has removed.
func TestNullVersionBehindStaleReplica(t *testing.T) {
	w := newS3Fixture(t)
	w.s3("DELETE", s3Path(w.play("off a on b off"), "1"), "")
	link, _ := w.Object("c/o")
	w.play("new")
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if req.Path != "/v1/a/c/o" || info.RequiresMajority(req) {
			return serve()
		}
		stale := filtertest.Response(http.StatusOK, "")
		stale.Header = link.Header.Clone()
		return stale
	}
	if got := w.s3("GET", "c/o?version-id=null", ""); got.Status != http.StatusOK || got.Body != "new" {
		t.Errorf("got %d %q", got.Status, got.Body)
	}
}

func TestNullVersionThatIsReplacedDuringRead(t *testing.T) {
	w := newS3Fixture(t)
	w.play("off a on b off")
	w.before(func(req *web.Request) bool { return req.Query().Has("prefix") }, func() { w.play("new") })
	if got := w.s3("GET", "c/o?version-id=null", ""); got.Status != http.StatusOK || got.Body != "new" {
		t.Errorf("got %d %q", got.Status, got.Body)
	}
}

// hideRows omits all rows from listings of versions, as if they were in async_pending.
func (w *s3Fixture) hideRows() {
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if req.Query().Has("prefix") {
			return filtertest.Response(http.StatusOK, "[]")
		}
		return serve()
	}
}

func TestDeletedNullVersionWithPendingRowStaysDeleted(t *testing.T) {
	for _, method := range []string{"PUT", "DELETE"} {
		w := newS3Fixture(t)
		w.play("off a on")
		w.hideRows()
		write := w.s3(method, "c/o", "b").Status
		if got := w.read(); write != http.StatusServiceUnavailable || got != "a" {
			t.Errorf("%s: status %d, the object is %q", method, write, got)
		}
		w.s3("DELETE", "c/o?version-id=null", "")
		w.intercept = nil
		if got := w.history(); got != "" {
			t.Errorf("%s: versions %q remain", method, got)
		}
	}
}

func TestWriteSucceedsOnceNullRowIsListed(t *testing.T) {
	for _, test := range []struct{ before, method, after, withoutNull string }{
		{"off a on", "PUT", "b a", "b"},
		{"off a on", "DELETE", "- a", "-"},
		{"a off", "DELETE", "- a", "a"},
	} {
		w := newS3Fixture(t)
		w.play(test.before)
		w.hideRows()
		if got := w.s3(test.method, "c/o", "b").Status; got != http.StatusServiceUnavailable || w.read() != "a" {
			t.Errorf("%v: status %d, the object is %q", test, got, w.read())
		}
		stable := false
		w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
			stable = stable || info.RequiresStableRows(req)
			return serve()
		}
		if got := w.s3(test.method, "c/o", "b").Status; got >= 500 || !stable || w.history() != test.after {
			t.Errorf("%v: retry has status %d, stable listing %v, versions %q", test, got, stable, w.history())
		}
		w.s3("DELETE", "c/o?version-id=null", "")
		if got := w.history(); got != test.withoutNull {
			t.Errorf("%v: versions %q remain", test, got)
		}
	}
}

func TestNullVersionThatIsDeletedWhileArchivedNeedsNoRow(t *testing.T) {
	w := newS3Fixture(t)
	w.play("off a on")
	w.before(info.RequiresStableRows, func() { w.s3("DELETE", "c/o?version-id=null", "") })
	if got := w.s3("PUT", "c/o", "b").Status; got != http.StatusCreated || w.history() != "b" {
		t.Errorf("status %d, versions %q", got, w.history())
	}
}
