package fanout

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAgreed(t *testing.T) {
	type script = func(*storage, http.ResponseWriter, *http.Request)
	says := func(rule, other string) script {
		return func(_ *storage, w http.ResponseWriter, _ *http.Request) {
			if rule != "" {
				w.Header().Set("X-Rule-1", rule)
			}
			w.Header().Set("X-Other", other)
			w.WriteHeader(http.StatusNoContent)
		}
	}
	for _, c := range []struct {
		name      string
		primaries [3]script
		status    int
		rule      string
	}{
		{"all alike in what counts", [3]script{says("new", "a"), says("new", "b"), says("new", "c")}, 204, "new"},
		{"one has missed a change", [3]script{says("old", ""), says("new", ""), says("new", "")}, 204, "new"},
		{"one has missed a removal", [3]script{says("", ""), says("old", ""), says("", "")}, 204, ""},
		{"one is away", [3]script{says("new", ""), hang, says("new", "")}, 204, "new"},
		{"one is away and the others differ", [3]script{says("old", ""), status(507), says("new", "")}, 503, ""},
		{"two are away", [3]script{says("old", ""), hang, status(500)}, 503, ""},
		{"most have nothing", [3]script{says("old", ""), status(404), status(404)}, 404, ""},
		{"one has nothing and two are away", [3]script{status(404), status(503), status(503)}, 503, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			run(t, func(t *testing.T, w *world) {
				w.all(says("old", "")) // handoffs do not count
				for i, s := range c.primaries {
					w.nodes[i].script = s
				}
				resp := w.f.Agreed(t.Context(), w.getRequest(nil), []string{"X-Rule-"})
				resp.Discard()
				require.Equal(t, c.status, resp.Status)
				require.Equal(t, c.rule, resp.Header.Get("X-Rule-1"))
			})
		})
	}
}

func TestNewestOfMost(t *testing.T) {
	for away, want := range []int{200, 200, 503} {
		run(t, func(t *testing.T, w *world) {
			w.all(serving("data", never)) // handoffs do not count
			for i := range away {
				w.nodes[i].script = status(500)
			}
			r := w.getRequest(nil)
			r.Newest, r.Most = true, true
			resp := w.f.Get(t.Context(), r)
			resp.Discard()
			require.Equal(t, want, resp.Status, "%d away", away)
		})
	}
}
