package web_test

import (
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/web"
)

func TestExplainUnavailable(t *testing.T) {
	for _, c := range []struct {
		resp         *web.Response
		failures     web.Failure
		header, text string
	}{
		{web.NewResponse(http.StatusServiceUnavailable), web.NoSpace, "no-space", "<p>Storage devices are full or out of service.</p></html>"},
		{web.NewResponse(http.StatusServiceUnavailable), web.NodeDown | web.KeystoneDown, "node-down, keystone-down", "respond. The proxy cannot reach Keystone."},
		{web.NewResponse(http.StatusServiceUnavailable), 0, "unsettled", "another request"},
		{web.Plain(http.StatusServiceUnavailable, "its own text"), web.NodeDown, "", "its own text"},
		{web.NewResponse(http.StatusNotFound), web.NodeDown, "", "could not be found.</p></html>"},
	} {
		c.resp.ExplainUnavailable(c.failures)
		body, err := io.ReadAll(c.resp.Body)
		require.NoError(t, err)
		require.NoError(t, c.resp.Body.Close())
		require.Contains(t, string(body), c.text)
		require.EqualValues(t, len(body), c.resp.ContentLength)
		require.Equal(t, c.header, c.resp.Header.Get(web.CauseHeader))
	}
}
