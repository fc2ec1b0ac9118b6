package container

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// X-Versions-Location is stored and returned only with allow_versions.
func TestAllowVersions(t *testing.T) {
	const path, header = " /sda/0/a/c", "X-Versions-Location"
	opts := options(t, "sda")
	withOption := func(value string, steps func(s *Server, want func(string))) {
		t.Run(value, func(t *testing.T) {
			opts.Set("allow_versions", value)
			s := serverOf(t, opts)
			steps(s, func(location string) {
				for _, method := range []string{"HEAD", "GET"} {
					status, h, _ := do(t, s, method+path)
					require.Equal(t, 204, status)
					require.Equal(t, location, h.Get(header), method)
				}
			})
		})
	}
	withOption("true", func(s *Server, want func(string)) {
		do(t, s, "PUT"+path, ts(1), header+": first")
		want("first")
		do(t, s, "POST"+path, ts(2), header+": ")
		want("")
		do(t, s, "POST"+path, ts(3), header+": second")
		want("second")
	})
	withOption("false", func(s *Server, want func(string)) {
		do(t, s, "POST"+path, ts(4), header+": ignored")
		want("")
	})
	withOption("yes", func(_ *Server, want func(string)) { want("second") })
}
