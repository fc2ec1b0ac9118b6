package fragments

import (
	"context"
	"net/http"
	"time"

	"apus/impl/proxy/fanout"
	"apus/impl/swift"
	"apus/impl/web"
)

// search queries nodes until their responses suffice. One goroutine uses it, and each request
// runs in its own.
type search struct {
	g        *getter
	found    *responseSet
	header   http.Header
	arrivals chan arrival
	open     map[*request]bool
	begun    int
}

// maxRequestsPerNode bounds a search's requests per node of the partition. A node may keep
// reporting a fragment that it never delivers.
const maxRequestsPerNode = 4

// request is an in-flight request to a node.
type request struct {
	node   *fanout.Node
	index  int // of the fragment that the node should have; -1 unknown
	cancel context.CancelFunc
}

// arrival is the outcome of one request. resp is nil if there was no response.
type arrival struct {
	*request
	resp *web.Response
}

// find queries nodes for the fragments that found lacks. It keeps one request in flight per
// missing fragment, plus extra initially. The caller owns the sources in found.
func (g *getter) find(found *responseSet, header http.Header, extra int) {
	s := &search{g: g, found: found, header: header, arrivals: make(chan arrival), open: map[*request]bool{}}
	defer s.end()
	prefs := g.r.Nodes.Preferences()
	for width, more := found.requestsNeeded()+extra, true; width > 0; {
		for more && len(s.open) < width {
			more = s.begin()
		}
		if len(s.open) == 0 {
			return
		}
		a, ok := s.await(more && prefs.Concurrent, prefs.ConcurrencyTimeout)
		if !ok {
			more = s.begin()
			continue
		}
		s.take(a)
		width = found.requestsNeeded()
		more = true // the response may have revealed another holder
	}
}

// begin sends a request to the next node and reports whether there was one.
func (s *search) begin() bool {
	if s.g.ctx.Err() != nil || s.begun >= maxRequestsPerNode*s.found.nodes {
		return false
	}
	r := s.next()
	if r == nil {
		return false
	}
	var ctx context.Context
	ctx, r.cancel = context.WithCancel(s.g.ctx)
	s.open[r] = true
	s.begun++
	h := s.header.Clone()
	h.Set(swift.BackendFragmentPreferences, s.found.preferences(r.node))
	go func() { s.arrivals <- arrival{r, s.g.fan.RequestNode(ctx, &s.g.r, r.node, h)} }()
	return true
}

// next returns the next request to make. Nodes known to hold a needed fragment take priority,
// once enough other nodes have been queried to spread the load.
func (s *search) next() *request {
	if s.g.queried >= s.found.data {
		if node := s.found.nextHolder(); node != nil {
			return &request{node: node, index: -1}
		}
	}
	node := s.g.next(s.expected)
	if node == nil {
		return nil
	}
	s.g.queried++
	return &request{node: node, index: s.g.indexOf(node)}
}

// expected reports whether a fragment has been received or requested.
func (s *search) expected(index int) bool {
	for r := range s.open {
		if r.index == index {
			return true
		}
	}
	w := s.found.best()
	return w != nil && w.sources[index] != nil
}

// await returns the next arrival. If another is set, it returns false when it is time to query
// another node.
func (s *search) await(another bool, timeout time.Duration) (arrival, bool) {
	if !another {
		return <-s.arrivals, true
	}
	late := time.NewTimer(timeout)
	defer late.Stop()
	select {
	case a := <-s.arrivals:
		return a, true
	case <-late.C:
		return arrival{}, false
	}
}

func (s *search) take(a arrival) {
	delete(s.open, a.request)
	if a.resp == nil {
		a.cancel()
		return
	}
	if src := s.found.add(a.node, a.resp); src != nil {
		src.cancel = a.cancel
		return
	}
	if a.resp.OK() {
		a.resp.Abandon()
	} else {
		a.resp.Discard()
	}
	a.cancel()
}

// end cancels the requests in flight and waits for them. Their nodes can still replace a source that fails.
func (s *search) end() {
	for r := range s.open {
		r.cancel()
	}
	for range len(s.open) {
		a := <-s.arrivals
		if s.g.deferred = append(s.g.deferred, a.node); a.resp != nil {
			a.resp.Abandon()
		}
	}
}
