package fragments

import (
	"net/http"
	"slices"

	"apus/impl/proxy/fanout"
	"apus/impl/swift"
	"apus/impl/web"
)

// search queries nodes until their responses suffice. One goroutine uses it.
type search struct {
	*fanout.Search
	g      *getter
	found  *responseSet
	header http.Header
	begun  int
}

// maxRequestsPerNode bounds a search's requests per node of the partition. A node may keep
// reporting a fragment that it never delivers.
const maxRequestsPerNode = 4

// find queries nodes for the fragments that found lacks. It keeps one request in flight per
// missing fragment, plus extra initially. The caller owns the sources in found.
func (g *getter) find(found *responseSet, header http.Header, extra int) {
	s := &search{Search: g.fan.Search(g.ctx, &g.r), g: g, found: found, header: header}
	defer s.Close()
	for width := found.requestsNeeded() + extra; width > 0; width = found.requestsNeeded() {
		for s.Wants(width, found.nodes-found.data) && s.begin() {
		}
		node, resp, ok := s.Await(found.showsAbsence(s.Reported()))
		if !ok {
			break
		}
		if resp != nil {
			s.take(node, resp)
		}
	}
	g.deferred = append(g.deferred, s.Pending()...) // they can still replace a source that fails
}

// begin sends a request to the next node and reports whether there was one.
func (s *search) begin() bool {
	if s.begun >= maxRequestsPerNode*s.found.nodes {
		return false
	}
	node := s.next()
	if node == nil {
		return false
	}
	s.begun++
	h := s.header.Clone()
	h.Set(swift.BackendFragmentPreferences, s.found.preferences(node))
	s.Begin(node, h)
	return true
}

// next returns the next node to query, or nil. Nodes known to hold a needed fragment take priority,
// once enough other nodes have been queried to spread the load.
func (s *search) next() *fanout.Node {
	if s.g.queried >= s.found.data {
		if node := s.found.nextHolder(); node != nil {
			return node
		}
	}
	node := s.g.next(s.expected)
	if node != nil {
		s.g.queried++
	}
	return node
}

// expected reports whether a fragment has been received or requested.
func (s *search) expected(index int) bool {
	if slices.ContainsFunc(s.Pending(), func(n *fanout.Node) bool { return s.g.indexOf(n) == index }) {
		return true
	}
	w := s.found.best()
	return w != nil && w.sources[index] != nil
}

func (s *search) take(node *fanout.Node, resp *web.Response) {
	switch {
	case s.found.add(node, resp) != nil:
	case resp.OK():
		resp.Abandon()
	default:
		resp.Discard()
	}
}
