package fanout

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/event"
	"apus/impl/ring"
	"apus/impl/swift"
)

func resultsOf(statuses ...int) []Result {
	var out []Result
	for i, s := range statuses {
		out = append(out, Result{Status: s, Header: http.Header{"X-I": {fmt.Sprint(i)}}})
	}
	return out
}

func TestBest(t *testing.T) {
	deleted := map[int]int{404: 204}
	for _, c := range []struct {
		name      string
		statuses  []int
		overrides map[int]int
		want      int
		index     string
	}{
		{"all agree", []int{201, 201, 201}, nil, 201, "0"},
		{"highest of the class", []int{201, 202, 201}, nil, 202, "1"},
		{"majority", []int{503, 201, 201}, nil, 201, "1"},
		{"success wins over equal failure", []int{201, 404, 404, 201}, nil, 201, "0"},
		{"one of two", []int{201, 503}, nil, 201, "0"},
		{"redirection", []int{304, 304, 404}, nil, 304, "0"},
		{"no quorum", []int{201, 404, 503}, nil, 503, ""},
		{"all failed", []int{503, 503, 503}, nil, 503, ""},
		{"none", nil, nil, 503, ""},
		{"404 counts as deleted", []int{204, 404, 503}, deleted, 204, "0"},
		{"404 alone stays 404", []int{404, 404, 204}, deleted, 404, "0"},
		{"a remapped 404 is never returned", []int{404, 503, 503}, deleted, 503, ""},
		{"conflict", []int{409, 204, 409}, deleted, 409, "0"},
		{"mixed failures", []int{404, 409, 503}, deleted, 409, "1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := Best(resultsOf(c.statuses...), swift.WriteQuorum(len(c.statuses)), c.overrides)
			require.Equal(t, c.want, a.Status)
			require.Equal(t, c.index, a.get("X-I"))
		})
	}
}

func TestHaveQuorum(t *testing.T) {
	require.False(t, HaveQuorum(resultsOf(201), 2))
	require.True(t, HaveQuorum(resultsOf(201, 202), 2))
	require.False(t, HaveQuorum(resultsOf(201, 404), 2))
	require.True(t, HaveQuorum(resultsOf(201, 404, 409), 2))
	require.False(t, HaveQuorum(resultsOf(503, 503, 503), 2), "failures never agree")
}

func TestEarlyPutResult(t *testing.T) {
	for _, c := range []struct {
		name     string
		statuses []int
		ready    int
		inm      bool
		done     bool
		want     int
	}{
		{"all ready", nil, 3, false, false, 0},
		{"quorum ready", nil, 2, false, false, 0},
		{"one ready", nil, 1, false, true, 503},
		{"If-None-Match fails on one node", []int{412}, 2, true, true, 412},
		{"412 without a condition is one node's failure", []int{412}, 2, false, false, 0},
		{"one node has a newer object", []int{409}, 2, false, true, 202},
		{"condition beats newer", []int{409, 412}, 1, true, true, 412},
		{"quorum rejects", []int{422, 422}, 1, false, true, 422},
		{"one rejects, one failed", []int{422}, 1, false, true, 503},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, done := EarlyPutResult(resultsOf(c.statuses...), c.ready, 3, 2, c.inm)
			require.Equal(t, c.done, done)
			require.Equal(t, c.want, a.Status)
		})
	}
}

func TestPutResult(t *testing.T) {
	etag := func(status int, e string) Result {
		return Result{Status: status, Header: http.Header{"Etag": {e}}}
	}
	for _, c := range []struct {
		name    string
		results []Result
		want    int
		etag    string
	}{
		{"all", []Result{etag(201, "a"), etag(201, `"a"`), etag(201, "a")}, 201, "a"},
		{"quorum", []Result{etag(201, "a"), etag(201, "a")}, 201, "a"},
		{"one short of a quorum", []Result{etag(201, "a")}, 503, ""},
		{"one short, others failed", []Result{etag(201, "a"), {Status: 500}, {Status: 507}}, 503, ""},
		{"different contents", []Result{etag(201, "a"), etag(201, "b")}, 500, ""},
		{"newer ones", []Result{{Status: 409}, {Status: 409}, etag(201, "a")}, 202, "a"},
		{"newer ones after the body", []Result{etag(409, "a"), etag(409, "a"), {Status: 409}}, 202, "a"},
		{"another content that was not stored", []Result{etag(409, "b"), etag(201, "a"), etag(201, "a")}, 202, "a"},
		{"one has a newer one, and one is down", []Result{etag(201, "a"), etag(409, "a")}, 202, "a"},
		{"only one has a newer one", []Result{etag(409, "a")}, 503, ""},
		{"bad etag", []Result{{Status: 422}, {Status: 422}}, 422, ""},
		{"none", nil, 503, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := putResult(c.results, 3)
			require.Equal(t, c.want, a.Status)
			require.Equal(t, c.etag, a.get("Etag"))
		})
	}
}

// nodeResponse is a response fed to a selector: its status, whether it came from a handoff,
// and its timestamps.
type nodeResponse struct {
	status  int
	handoff bool
	stamp   string
	put     string
}

func stampOf(n int) string { return fmt.Sprintf("%010d.00000", n) }

func (s nodeResponse) header() http.Header {
	h := http.Header{}
	if s.stamp != "" {
		h.Set("X-Backend-Timestamp", s.stamp)
	}
	if s.put != "" {
		h.Set("X-Put-Timestamp", s.put)
	}
	return h
}

func TestSelector(t *testing.T) {
	for _, c := range []struct {
		name      string
		server    string
		responses []nodeResponse
		source    int // index of the source, or -1
		want      int // status if there is no source
	}{
		{"first has it", ServerObject, []nodeResponse{{status: 200}}, 0, 0},
		{"second has it", ServerObject, []nodeResponse{{status: 404}, {status: 200}}, 1, 0},
		{"304 is found", ServerObject, []nodeResponse{{status: 304}}, 0, 0},
		{"416 is found for objects", ServerObject, []nodeResponse{{status: 416}}, 0, 0},
		{"416 is not for containers", ServerContainer, []nodeResponse{{status: 416}, {status: 416}}, -1, 416},
		{"412 from all nodes", ServerObject, []nodeResponse{{status: 412}, {status: 412}, {status: 412}}, -1, 412},
		{"404 from all primaries", ServerObject, []nodeResponse{{status: 404}, {status: 404}, {status: 404}}, -1, 404},
		{"404 of handoffs proves nothing", ServerObject, []nodeResponse{{status: 404, handoff: true}, {status: 404, handoff: true}}, -1, 503},
		{"errors of handoffs do not outvote", ServerObject, []nodeResponse{{status: 404}, {status: 404}, {status: 503, handoff: true}, {status: 500, handoff: true}}, -1, 404},
		{"one primary's 404 is ignored", ServerObject, []nodeResponse{{status: 404}, {status: 404, handoff: true}}, -1, 503},
		{"a handoff's tombstone counts", ServerObject, []nodeResponse{{status: 404, handoff: true, stamp: stampOf(5)}}, -1, 404},
		{"a newer tombstone beats an old object", ServerObject, []nodeResponse{{status: 404, stamp: stampOf(5)}, {status: 200, stamp: stampOf(3)}, {status: 404, stamp: stampOf(5)}}, -1, 404},
		{"an older tombstone does not hide a newer object", ServerObject, []nodeResponse{{status: 404, stamp: stampOf(5)}, {status: 200, stamp: stampOf(7)}}, 1, 0},
		{"a condition that fails on a deleted object does not count", ServerObject,
			[]nodeResponse{{status: 404, stamp: stampOf(5)}, {status: 404, stamp: stampOf(5)}, {status: 412, stamp: stampOf(3), handoff: true}}, -1, 404},
		{"a condition that fails on a newer object counts", ServerObject, []nodeResponse{{status: 404, stamp: stampOf(5)}, {status: 412, stamp: stampOf(7)}}, -1, 412},
		{"a container that was never put is missing", ServerContainer, []nodeResponse{{status: 204, put: stampOf(0)}, {status: 204, put: stampOf(0)}}, -1, 404},
		{"server errors", ServerObject, []nodeResponse{{status: 500}, {status: 503}, {status: 507}}, -1, 503},
		{"no responses", ServerObject, nil, -1, 503},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newSelector(c.server, false, 3, 1)
			at := -1
			for i, s := range c.responses {
				node := newNode(&ring.Device{IP: "10.0.0.1", Port: i}, s.handoff)
				if h.classify(node, s.status, s.header()) == source {
					at = i
					break
				}
			}
			require.Equal(t, c.source, at)
			if at < 0 {
				require.Equal(t, c.want, h.fallback().Status)
			}
		})
	}
}

func TestNewestOf(t *testing.T) {
	h := newSelector(ServerObject, true, 3, 1)
	head := func(s string) http.Header { return http.Header{"X-Backend-Timestamp": {s}} }
	require.Equal(t, 1, h.newestOf([]http.Header{head(stampOf(3)), head(stampOf(9)), nil, head(stampOf(4))}))
	require.Equal(t, -1, h.newestOf([]http.Header{nil, nil}))
	posted := head(stampOf(9))
	posted.Set("X-Backend-Timestamp", stampOf(11))
	posted.Set("X-Backend-Data-Timestamp", stampOf(3))
	plain := posted.Clone()
	plain.Set("X-Backend-Timestamp", stampOf(3))
	require.Equal(t, 1, h.newestOf([]http.Header{plain, posted, plain}), "a POST that the others missed")
	require.Equal(t, 0, h.newestOf([]http.Header{head(stampOf(4)), posted}), "newer data")
	node := newNode(&ring.Device{}, false)
	h.classify(node, 404, head(stampOf(9)))
	require.Equal(t, 0, h.newestOf([]http.Header{head(stampOf(9))}), "equal to the tombstone")
	h.classify(node, 404, head(stampOf(10)))
	require.Equal(t, -1, h.newestOf([]http.Header{head(stampOf(9))}))
}

// Metrics count error-limited primaries and the handoffs used in their place.
func TestCountsHandoffs(t *testing.T) {
	run(t, func(t *testing.T, w *cluster) {
		counts := map[string]int{}
		w.f.events = &event.Sink{Count: func(e event.Count) { counts[e.Name]++ }, ErrorLimit: func(e event.ErrorLimit) {
			if !e.Forced {
				t.Errorf("limited by %+v", e)
			}
		}}
		w.f.limiter.events = w.f.events
		w.f.cfg.RequestNodes = func(n int) int { return n }
		iterate := func() int {
			n := w.f.Nodes(w.ring, 0)
			n.Server = ServerObject
			returned := 0
			for _, ok := n.Next(); ok; _, ok = n.Next() {
				returned++
			}
			return returned
		}
		require.Equal(t, 3, iterate())
		require.Empty(t, counts)
		w.f.limiter.noStorage(newNode(w.ring.Primaries(0)[0], false), http.MethodGet)
		require.Equal(t, 4, iterate())
		require.Equal(t, map[string]int{"error_limiter.is_limited": 1, "object.handoff_count": 1}, counts)
		for _, d := range w.ring.Primaries(0)[1:] {
			w.f.limiter.noStorage(newNode(d, false), http.MethodGet)
		}
		clear(counts)
		require.Equal(t, 6, iterate())
		require.Equal(t, map[string]int{"error_limiter.is_limited": 3, "object.handoff_count": 3, "object.handoff_all_count": 1}, counts)
	})
}
