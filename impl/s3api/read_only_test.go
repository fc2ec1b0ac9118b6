package s3api

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/readonly"
	"apus/impl/web"
)

// addReadOnly restarts the pipeline with a read_only filter that follows s3api. It precedes
// ownerAuth, which does not pass TEST requests on.
func (w *world) addReadOnly(options string) {
	w.start("[filter:s3api]\nlifecycle = true\n[filter:auth]\n"+options, func(env *middleware.Env, opts *config.Section) (web.Filter, error) {
		f, err := readonly.New(env, opts)
		return func(next web.Handler) web.Handler { return f(ownerAuth{next}) }, err
	})
}

func TestAbortInReadOnlyClusterThatAllowsDeletes(t *testing.T) {
	w := newWorld(t, "", "bucket")
	_, id := w.uploadParts("/bucket/key", nil, "part")
	w.addReadOnly("read_only = true\nallow_deletes = true")
	w.ok("DELETE", "/bucket/key?uploadId="+id, "")
	assert.Empty(t, w.Names("bucket+segments"))
}

func TestWriteToReadOnlyAccountChangesNothing(t *testing.T) {
	const rules = "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>"
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket/o", "data")
	list, id := w.uploadParts("/bucket/key", nil, "part")
	upload := "/bucket/key?uploadId=" + id
	w.addReadOnly("read_only = true")
	for _, tt := range [][3]string{
		{"PUT", "/bucket/o", "new"}, {"DELETE", "/bucket/o"}, {"PUT", "/other"}, {"DELETE", "/bucket"}, {"PUT", "/bucket?lifecycle", rules},
		{"POST", "/bucket/new?uploads"}, {"PUT", upload + "&partNumber=1"}, {"POST", upload, list}, {"DELETE", upload},
	} {
		w.before = func(r *web.Request) {
			assert.Contains(t, []string{http.MethodGet, http.MethodHead}, r.Method, "%s %s writes %s", tt[0], tt[1], r.Path)
		}
		w.fails("AccessDenied", tt[0], tt[1], tt[2])
	}
	w.before = nil
	w.addReadOnly("")
	w.ok("POST", upload, list)
}

func TestBlacklistedAccountIsDenied(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.Fail = func(r *web.Request) int {
		if swiftPath(r).IsObject() {
			return 497
		}
		return 0
	}
	w.fails("AccessDenied", "GET", "/bucket/o", "")
}
