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
