package fragments

import (
	"maps"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/proxy/fanout"
)

func (w *cluster) getNewest(method string, majority bool) (status int, etag string) {
	resp := w.engine.Get(w.Context(), fanout.GetRequest{
		Method: method, Entity: "/a/c/o", Header: http.Header{}, Nodes: w.nodeIter(fanout.Reading), Server: fanout.ServerObject, Newest: true, Majority: majority,
	})
	resp.Discard()
	return resp.Status, resp.Header.Get("Etag")
}

// With 2+4, three nodes acknowledge a write while the other three can still decode the previous one.
func TestMajorityAndNewestReadsIgnoreDecodableOldWrite(t *testing.T) {
	run(t, 2, 4, 1, func(w *cluster) {
		require.Equal(t, 201, w.put(content(100, 1)))
		stale := w.nodes[:3]
		var kept []func()
		for _, n := range stale {
			old := maps.Clone(n.archives)
			kept = append(kept, func() { n.archives = old })
		}
		body := content(100, 2)
		require.Equal(t, 201, w.put(body))
		for _, restore := range kept {
			restore()
		}
		for _, method := range []string{"GET", "HEAD"} {
			for i := range 40 {
				status, etag := w.getNewest(method, i%2 == 0)
				require.Equal(t, 200, status)
				require.Equal(t, etagOf(body), etag)
			}
		}
		for _, n := range w.nodes[3:6] {
			n.stop()
		}
		for _, method := range []string{"GET", "HEAD"} {
			status, _ := w.getNewest(method, true)
			require.Equal(t, 503, status)
		}
	})
}
