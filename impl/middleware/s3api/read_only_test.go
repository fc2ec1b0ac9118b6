package s3api

import (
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
