package fragments

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/proxy/fanout"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/web"
)

func TestPlacement(t *testing.T) {
	for _, c := range []struct {
		name         string
		unique       int
		places, want []int
	}{
		{"all primaries", 3, []int{0, 1, 2}, []int{0, 1, 2}},
		{"in another order", 3, []int{2, 0, 1}, []int{2, 0, 1}},
		{"a handoff", 3, []int{0, 2, -1}, []int{0, 2, 1}},
		{"handoffs alone", 3, []int{-1, -1, -1}, []int{0, 1, 2}},
		{"fewer nodes", 3, []int{2, -1}, []int{2, 0}},
		{"copies", 2, []int{0, 1, 2, 3}, []int{0, 1, 0, 1}},
		{"scarcest fragments first", 3, []int{0, 1, 2, 3, -1, -1}, []int{0, 1, 2, 0, 1, 2}},
		{"both copies are missing", 3, []int{0, 1, 3, -1, -1}, []int{0, 1, 0, 2, 1}},
		{"no nodes", 3, nil, []int{}},
	} {
		require.Equal(t, c.want, placement(c.places, c.unique), c.name)
	}
}

// With segments of 100 bytes and 4 data fragments, a fragment has 80 + 26 bytes.
func TestFirstSpan(t *testing.T) {
	p := newPolicy(t, 4, 2, 1)
	p.Segment = 100
	e := &Engine{policy: p}
	require.EqualValues(t, 106, p.FragmentSize())
	for header, want := range map[string]string{
		"": "", "lines=1-2": "", "bytes=-0": "",
		"bytes=0-0": "bytes=0-105", "bytes=99-99": "bytes=0-105", "bytes=99-100": "bytes=0-211",
		"bytes=250-449": "bytes=212-529", "bytes=250-": "bytes=212-", "bytes=0-": "bytes=0-",
		"bytes=-1": "bytes=-212", "bytes=-100": "bytes=-212", "bytes=-101": "bytes=-318",
		"bytes=100-110,0-5": "bytes=106-211",
	} {
		require.Equal(t, want, e.firstSpan(header), header)
	}
}

// nodeResponse describes a node's response. Timestamps are small integers; 0 means none.
type nodeResponse struct {
	status, index int
	etag          string
	at, durable   int64
	fragments     string
}

func stampOf(n int64) swift.Timestamp { return swift.NewTimestamp(n*1e5+1e14, 0) }

func (s nodeResponse) response() *web.Response {
	resp := web.Empty(s.status)
	if s.etag != "" {
		resp.Header.Set(metaIndex, strconv.Itoa(s.index))
		resp.Header.Set(metaETag, s.etag)
		resp.Header.Set(metaLength, "9")
	}
	if s.at != 0 {
		resp.Header.Set("X-Backend-Timestamp", stampOf(s.at).Internal())
	}
	if s.at != 0 && s.etag != "" {
		resp.Header.Set("X-Backend-Data-Timestamp", stampOf(s.at).Internal())
	}
	if s.durable != 0 {
		resp.Header.Set("X-Backend-Durable-Timestamp", stampOf(s.durable).Internal())
	}
	if s.fragments != "" {
		resp.Header.Set("X-Backend-Fragments", s.fragments)
	}
	return resp
}

func nodeOf(id int) *fanout.Node { return &fanout.Node{Device: &ring.Device{ID: id}, Index: id} }

// twoOfFour returns a scheme in which any 2 of 4 fragments decode.
func twoOfFour() scheme {
	return scheme{data: 2, parity: 2, nodes: 4, decodes: func(i []int) bool { return len(i) >= 2 }}
}

func fragmentsHeader(at int64, indexes ...int) string {
	text := ""
	for i, n := range indexes {
		if i > 0 {
			text += ","
		}
		text += strconv.Itoa(n)
	}
	return fmt.Sprintf(`{%q: [%s]}`, stampOf(at).Internal(), text)
}

func TestResponseSet(t *testing.T) {
	missing := nodeResponse{status: 404}
	for _, c := range []struct {
		name      string
		responses []nodeResponse
		wanted    int   // further requests needed
		best      int64 // timestamp of the best write; 0 if none
		status    int   // status if no nodes remain; 0 if the write is served
		holder    int   // node known to have a missing fragment; -1 if none
		have      []int // fragments of the best write
	}{
		{name: "no responses", wanted: 2, status: 503, holder: -1},
		{name: "not found", responses: []nodeResponse{missing, missing, missing}, wanted: 2, status: 404, holder: -1},
		{name: "one 404 is ignored", responses: []nodeResponse{missing}, wanted: 2, status: 503, holder: -1},
		{name: "decodable", responses: []nodeResponse{{200, 0, "e", 5, 5, ""}, {206, 3, "e", 5, 5, ""}}, best: 5, holder: -1, have: []int{0, 3}},
		{name: "reported durable by another node", responses: []nodeResponse{{200, 0, "e", 5, 0, ""}, {200, 3, "e", 5, 5, ""}}, best: 5, holder: -1, have: []int{0, 3}},
		{name: "416 counts as found", responses: []nodeResponse{{416, 0, "e", 5, 5, ""}, {416, 1, "e", 5, 5, ""}}, best: 5, holder: -1, have: []int{0, 1}},
		{name: "not durable", responses: []nodeResponse{{200, 0, "e", 5, 0, ""}, {200, 3, "e", 5, 0, ""}}, wanted: 2, best: 5, status: 404, holder: -1, have: []int{0, 3}},
		{name: "too few fragments", responses: []nodeResponse{{200, 1, "e", 5, 5, ""}, missing, missing}, wanted: 1, best: 5, status: 503, holder: -1, have: []int{1}},
		{name: "duplicate fragment", responses: []nodeResponse{{200, 1, "e", 5, 5, ""}, {200, 1, "e", 5, 5, ""}}, wanted: 1, best: 5, status: 503, holder: -1, have: []int{1}},
		{name: "two objects with one timestamp", responses: []nodeResponse{{200, 1, "e", 5, 5, ""}, {200, 2, "f", 5, 5, ""}}, wanted: 1, best: 5, status: 503, holder: -1, have: []int{1}},
		{name: "no such fragment", responses: []nodeResponse{{200, 4, "e", 5, 5, ""}, {200, -1, "e", 5, 5, ""}, {status: 200, at: 5}}, wanted: 2, status: 503, holder: -1},
		{
			name: "decodable old write before incomplete new one", responses: []nodeResponse{{200, 0, "e", 5, 5, ""}, {200, 1, "e", 5, 5, ""}, {200, 2, "f", 6, 6, ""}},
			best: 5, holder: -1, have: []int{0, 1},
		},
		{
			name: "newer of two incomplete writes", responses: []nodeResponse{{200, 0, "e", 5, 5, ""}, {200, 2, "f", 6, 6, ""}},
			wanted: 1, best: 6, status: 503, holder: -1, have: []int{2},
		},
		{
			name: "incomplete durable write before non-durable one", responses: []nodeResponse{{200, 0, "f", 6, 5, ""}, {200, 1, "f", 6, 5, ""}, {200, 2, "e", 5, 5, ""}},
			wanted: 1, best: 5, status: 503, holder: -1, have: []int{2},
		},
		{name: "deleted later", responses: []nodeResponse{{200, 0, "e", 5, 5, ""}, {200, 1, "e", 5, 5, ""}, {status: 404, at: 6}}, wanted: 2, status: 404, holder: -1},
		{name: "deleted before", responses: []nodeResponse{{status: 404, at: 4}, {200, 0, "e", 5, 5, ""}, {200, 1, "e", 5, 5, ""}}, best: 5, holder: -1, have: []int{0, 1}},
		{
			name: "more on one node", responses: []nodeResponse{{200, 1, "e", 5, 5, fragmentsHeader(5, 1, 3)}, {200, 1, "e", 5, 5, ""}},
			wanted: 1, best: 5, status: 503, holder: 0, have: []int{1},
		},
		{
			name: "hidden by newer fragments", responses: []nodeResponse{{200, 1, "f", 6, 5, fragmentsHeader(5, 2)}, {200, 0, "e", 5, 5, ""}},
			wanted: 1, best: 5, status: 503, holder: 0, have: []int{0},
		},
		{name: "errors", responses: []nodeResponse{{status: 503}, {status: 500}, {status: 507}}, wanted: 2, status: 503, holder: -1},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := newResponseSet(twoOfFour())
			for i, s := range c.responses {
				a.add(nodeOf(i), s.response())
			}
			require.Equal(t, c.wanted, a.requestsNeeded(), "wanted")
			w := a.best()
			if c.best == 0 {
				require.Nil(t, w)
			} else {
				require.Equal(t, stampOf(c.best), w.at)
				require.Equal(t, c.have, w.indexes())
			}
			if c.wanted > 0 {
				v := a.fallback(1)
				require.Equal(t, c.status, v.Status)
			}
			node := a.nextHolder()
			if c.holder < 0 {
				require.Nil(t, node)
			} else {
				require.Equal(t, c.holder, node.ID)
				require.Nil(t, a.nextHolder(), "a holder is returned only once")
			}
		})
	}
}

// A handoff's plain 404 or 503 is ignored, but a tombstone counts on any node.
func TestHandoffResponses(t *testing.T) {
	a := newResponseSet(twoOfFour())
	handoff := &fanout.Node{Device: &ring.Device{}, Handoff: true, Index: -1}
	a.add(handoff, nodeResponse{status: 404}.response())
	a.add(handoff, nodeResponse{status: 503}.response())
	require.Empty(t, a.failures)
	a.add(handoff, nodeResponse{status: 404, at: 7}.response())
	require.Equal(t, stampOf(7), a.deleted)
}

func TestPreferences(t *testing.T) {
	a := newResponseSet(twoOfFour())
	require.Equal(t, "[]", a.preferences(nil))
	a.add(nodeOf(0), nodeResponse{200, 3, "f", 6, 5, ""}.response())
	a.add(nodeOf(1), nodeResponse{200, 1, "f", 6, 5, ""}.response())
	require.Equal(t, fmt.Sprintf(`[{"timestamp":%q,"exclude":[]},{"timestamp":%q,"exclude":[1,3]}]`, stampOf(5).Internal(), stampOf(6).Internal()), a.preferences(nil))
}

// When there are spare fragments, the data fragments are kept.
func TestSpare(t *testing.T) {
	for _, c := range []struct {
		decodes    func([]int) bool
		have, keep []int
	}{
		{func([]int) bool { return true }, []int{0, 1, 2, 3}, []int{0, 1}},
		{func(i []int) bool { return slices.Contains(i, 3) }, []int{0, 1, 2, 3}, []int{0, 3}},
		{func(i []int) bool { return len(i) == 3 }, []int{0, 1, 2}, []int{0, 1, 2}},
		{func([]int) bool { return true }, []int{1, 3}, []int{1, 3}},
	} {
		s := twoOfFour()
		s.decodes = c.decodes
		a := newResponseSet(s)
		for _, i := range c.have {
			a.add(nodeOf(i), nodeResponse{200, i, "e", 5, 5, ""}.response())
		}
		w := a.best()
		for _, s := range a.spare(w) {
			delete(w.sources, s.index)
		}
		require.Equal(t, c.keep, w.indexes())
	}
}

func TestObjectHeader(t *testing.T) {
	h := archiveMetadata(newPolicy(t, 4, 2, 1), 3, "archive", "object", 12, nil)
	require.Equal(t, "liberasurecode_rs_vand 4+2", h.Get(metaScheme))
	require.EqualValues(t, 12, objectHeader(h))
	require.Equal(t, http.Header{
		"Etag": {"object"}, "X-Backend-Container-Update-Override-Etag": {"object"}, "X-Backend-Container-Update-Override-Size": {"12"},
	}, h)
	require.Zero(t, objectHeader(http.Header{}))
}

// Whatever the order of the responses, the sources and the headers, which hold the key, belong to one ciphertext.
func TestSourcesHaveOneBody(t *testing.T) {
	for seed := range uint64(500) {
		r, a := rand.New(rand.NewPCG(seed, 0)), newResponseSet(twoOfFour())
		nodes := []*fanout.Node{nodeOf(0), nodeOf(1), nodeOf(2), nodeOf(3)}
		etags := map[*source]string{}
		for i := range 12 {
			etag := string(rune('e' + r.IntN(3)))
			etags[a.add(nodes[r.IntN(4)], nodeResponse{200, r.IntN(4), etag, 5, 5, ""}.response())] = etag
			w := a.writes[stampOf(5)]
			for _, s := range w.sources {
				require.Equal(t, w.header.Get(metaETag), etags[s], "seed %d", seed)
			}
			if i == 8 { // a download replaces a source
				a = responseSetFor(twoOfFour(), w)
			}
		}
	}
}
