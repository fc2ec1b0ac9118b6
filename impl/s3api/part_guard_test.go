package s3api

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/web"
)

// The object servers and the proxy each send the part's row, with the same timestamp.
func TestCopiedPartHasTheContentTypeOfItsRow(t *testing.T) {
	w := newWorldUntracked(t, "min_segment_size = 1", "bucket")
	w.ok("PUT", "/bucket/source", "text", "Content-Type", "text/plain")
	_, id := w.uploadParts("/bucket/o", nil)
	var types []string
	w.before = func(req *web.Request) {
		if req.Method == http.MethodPut && strings.HasPrefix(req.Path, "/v1/a/bucket+segments/") {
			types = append(types, req.Header.Get("Content-Type"))
		}
	}
	w.ok("PUT", "/bucket/o?partNumber=1&uploadId="+id, "", "X-Amz-Copy-Source", "/bucket/source")
	require.Equal(t, []string{"application/octet-stream"}, types)
}
