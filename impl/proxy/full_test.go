package proxy_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/web"
)

func TestPutToFullDevices(t *testing.T) {
	for name, c := range map[string]struct {
		consistency string
		refuse      func(device string) *web.Response
		spared      int // primaries that have space
		size        int
		want        []int // for repeated requests
	}{
		"all":              {"strong", web.DeviceFull, 0, 1, []int{507, 507}},
		"majority":         {"strong", web.DeviceFull, 1, 1 << 20, []int{507, 507}},
		"majority, inline": {"strong", web.DeviceFull, 1, 1, []int{503, 507}}, // a replica stores the first
		"minority":         {"strong", web.DeviceFull, 2, 1, []int{201, 201}},
		"unmounted":        {"strong", web.NoStorage, 0, 1, []int{503}},
		"as in Swift":      {"eventual,strong", web.DeviceFull, 0, 1, []int{503}},
	} {
		t.Run(name, func(t *testing.T) {
			a := scheme{2, 1, 1, c.consistency}.start(t)
			require.Equal(t, 201, a.do(t, "PUT", "/c", nil).status)
			replicas := a.replicas(t, "/c/o")
			intercept := func(server string, req *web.Request) *web.Response {
				if req.Method != "PUT" || !strings.HasPrefix(server, "object") {
					return nil
				}
				if slices.ContainsFunc(replicas[:c.spared], func(r replica) bool { return r.server == server }) {
					return nil
				}
				return c.refuse("sda")
			}
			a.intercept.Store(&intercept)
			stored := func() string { return replicas[0].send(t, "HEAD", "", "").header.Get("X-Timestamp") }
			for _, want := range c.want {
				before := stored()
				require.Equal(t, want, a.do(t, "PUT", "/c/o", strings.NewReader(strings.Repeat("x", c.size))).status)
				if want == 507 {
					require.Equal(t, before, stored())
				}
			}
		})
	}
}
