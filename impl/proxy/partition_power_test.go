package proxy_test

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/ring"
	"apus/impl/web"
)

// A write is acknowledged only if it has reached the partition of the ring that the proxy has by then.
func TestWriteThatOutlastsItsRing(t *testing.T) {
	for _, tc := range []struct {
		name             string
		next, powerAtEnd int // the ring begins with power 2
		want             int
	}{
		{"no increase", 0, 2, 2},
		{"began with the prepared ring", 3, 3, 2},
		{"began before", 0, 3, 5},
	} {
		for _, method := range []string{http.MethodPut, http.MethodPost, http.MethodDelete} {
			a := start(t)
			a.do(t, "PUT", "/c", nil)
			a.do(t, "PUT", "/c/o", strings.NewReader("body"))
			first, _ := a.rings.Ring("object")
			a.rings.set("object", first.WithInfo(ring.Info{NextPartPower: tc.next}))
			row := make([]uint16, 1<<tc.powerAtEnd)
			replace := sync.OnceFunc(func() {
				a.rings.set("object", ring.New(first.Devices(), uint(tc.powerAtEnd), [][]uint16{row, row, row}))
			})
			f := func(server string, _ *web.Request) *web.Response {
				if strings.HasPrefix(server, "object") {
					replace()
				}
				return nil
			}
			a.intercept.Store(&f)
			require.Equal(t, tc.want, a.do(t, method, "/c/o", nil).status/100, "%s: %s", tc.name, method)
		}
	}
}
