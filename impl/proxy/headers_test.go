package proxy

import (
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/proxy/fanout"
	"apus/impl/web"
)

// Clients receive the body of a storage server's 4xx response, but not of any other response.
func TestClientResponse(t *testing.T) {
	text := func(r *web.Response) string {
		b, err := io.ReadAll(r.Body)
		require.NoError(t, err)
		return string(b)
	}
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{http.StatusConflict, "why", "why"},
		{http.StatusConflict, "", text(web.NewResponse(http.StatusConflict))},
		{http.StatusServiceUnavailable, "which disk", text(web.NewResponse(http.StatusServiceUnavailable))},
		{http.StatusCreated, "x", ""},
		{http.StatusAccepted, "x", text(web.NewResponse(http.StatusAccepted))},
	} {
		got := clientResponse(fanout.Result{Status: c.status, Body: []byte(c.body)})
		require.Equal(t, c.status, got.Status)
		require.Equal(t, c.want, text(got), "%d %q", c.status, c.body)
	}
}

// Filters pass on the header of their caller, which may use it again for a write.
func TestObjectReadLeavesRequestHeaderUnchanged(t *testing.T) {
	run(t, "", func(t *testing.T, c *cluster) {
		c.scriptExisting()
		c.scripts["object GET"] = object{content: "hello world", etag: "tag", modified: writtenAt}.serve
		req := c.request("GET", "/v1/a/c/o", "")
		sent := req.Header.Clone()
		require.Equal(t, http.StatusOK, c.serve(t, req).status)
		require.Equal(t, sent, req.Header)
		require.NotEmpty(t, c.requestsTo("object", "GET")[0].header.Get("X-Timestamp"))
	})
}
