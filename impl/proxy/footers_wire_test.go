package proxy

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
)

// The scripted nodes do not advertise support for footers in their 100 Continue.
func TestMIMEIsSentOnlyIfNeededAndSupported(t *testing.T) {
	for _, tc := range []struct {
		size    int
		footers bool
		want    int
	}{{10, false, 201}, {10, true, 201}, {inlinePut + 1, false, 201}, {inlinePut + 1, true, 503}} {
		run(t, "", func(t *testing.T, c *cluster) {
			c.scriptExisting()
			c.on("object PUT", 201)
			body := strings.Repeat("x", tc.size)
			req := c.request("PUT", "/v1/a/c/o", body)
			if tc.footers {
				req.Footers = func(http.Header) error { return nil }
			}
			require.Equal(t, tc.want, c.serve(t, req).status, "%+v", tc)
			for _, r := range c.requestsTo("object", "PUT") {
				if tc.want == 503 {
					require.Empty(t, r.body)
					continue
				}
				require.True(t, r.body == body, "%+v", tc)
				require.NotContains(t, r.header, swift.BackendObjMetadataFooter)
			}
		})
	}
}
