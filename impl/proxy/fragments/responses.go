package fragments

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"apus/impl/assert"
	"apus/impl/proxy/fanout"
	"apus/impl/swift"
	"apus/impl/web"
)

// scheme holds the EC parameters needed to decide whether the responses suffice.
type scheme struct {
	data, parity int
	nodes        int // of the partition
	// decodes reports whether these distinct fragments, at least data of them, can decode the
	// object. Some codes need more for certain combinations.
	decodes func(indexes []int) bool
}

// write holds the nodes' reports about one write of the object.
type write struct {
	at          swift.Timestamp
	durable     bool
	etag        string                    // of the object; "" until there is a source
	header      http.Header               // of the source with the newest metadata
	sources     map[int]*source           // open fragment streams, by fragment index
	others      map[int][]*fanout.Node    // nodes that have a fragment but are not streaming it
	tried       map[int]int               // number of requests to others, by fragment index
	broken      map[nodeFragment]bool     // fragments that turned out to be unusable
	conflicting map[string][]nodeFragment // fragments of other objects with the same timestamp, by etag
}

// nodeFragment identifies a fragment on a node, which may hold other fragments too.
type nodeFragment struct {
	node  *fanout.Node
	index int
}

// responseSet groups the nodes' responses by write. It sends no requests.
type responseSet struct {
	scheme
	writes   map[swift.Timestamp]*write
	only     *write // if not nil, other writes are ignored
	deleted  swift.Timestamp
	failures []fanout.Result
}

func newResponseSet(s scheme) *responseSet {
	return &responseSet{scheme: s, writes: map[swift.Timestamp]*write{}}
}

// responseSetFor returns a responseSet that collects further fragments of w only.
func responseSetFor(s scheme, w *write) *responseSet {
	a := newResponseSet(s)
	a.only, a.writes[w.at] = w, w
	return a
}

func (a *responseSet) writeAt(at swift.Timestamp) *write {
	if a.writes[at] == nil {
		a.writes[at] = &write{
			at: at, sources: map[int]*source{}, others: map[int][]*fanout.Node{}, tried: map[int]int{}, broken: map[nodeFragment]bool{},
			conflicting: map[string][]nodeFragment{},
		}
	}
	return a.writes[at]
}

// add records a response. It returns a source if the fragments in the body are needed, and nil
// otherwise.
func (a *responseSet) add(node *fanout.Node, resp *web.Response) *source {
	index, err := strconv.Atoi(resp.Header.Get(metaIndex))
	etag := resp.Header.Get(metaETag)
	switch {
	case !resp.OK() && resp.Status != http.StatusRequestedRangeNotSatisfiable:
		a.addFailure(node, resp)
		return nil
	case err != nil || index < 0 || index >= a.data+a.parity || etag == "" || resp.Header.Get(metaLength) == "":
		return nil // not a fragment archive
	}
	at := a.recordFragments(node, resp.Header)
	w := a.writeAt(at)
	if w.etag != "" && w.etag != etag {
		a.vote(w, etag, nodeFragment{node, index})
	}
	if a.only != nil && w != a.only || w.broken[nodeFragment{node, index}] {
		return nil
	}
	if w.sources[index] != nil {
		w.others[index] = append(w.others[index], node)
		return nil
	}
	assert.That(w.etag == "" || w.etag == etag, "the fragments of two objects are never mixed")
	s := newSource(node, index, resp)
	w.etag, w.sources[index] = etag, s
	if stamp := metaTimestamp(resp.Header); w.header == nil || stamp.After(metaTimestamp(w.header)) {
		w.header = resp.Header
	}
	return s
}

// vote records a fragment of a different object with the same timestamp as the current
// sources. Two proxies may have written simultaneously, but only one object can have reached a
// quorum. If the other object gets more responses, it replaces the current one, unless the
// client has already received data.
func (a *responseSet) vote(w *write, etag string, h nodeFragment) {
	votes := w.conflicting[etag]
	if a.only != nil || len(votes) < len(w.sources) {
		w.conflicting[etag], w.broken[h] = append(votes, h), true
		return
	}
	for i, s := range w.sources {
		s.close()
		lost := nodeFragment{s.node, i}
		w.conflicting[w.etag], w.broken[lost] = append(w.conflicting[w.etag], lost), true
	}
	clear(w.sources)
	for _, v := range votes {
		delete(w.broken, v)
		w.others[v.index] = append(w.others[v.index], v.node)
	}
	delete(w.conflicting, etag)
	w.etag, w.header = etag, nil
}

// recordFragments records which fragments a node has and which write is durable. It returns
// the timestamp of the write that the response belongs to.
func (a *responseSet) recordFragments(node *fanout.Node, h http.Header) swift.Timestamp {
	at := fanout.TimestampOf(h, swift.BackendDataTimestamp, swift.BackendTimestamp, "X-Timestamp")
	durable := fanout.TimestampOf(h, swift.BackendDurableTimestamp)
	if durable.IsZero() && h.Get(swift.BackendDataTimestamp) == "" {
		durable = at // old object servers served only durable fragments
	}
	if !durable.IsZero() {
		a.writeAt(durable).durable = true
	}
	var has map[string][]int
	if json.Unmarshal([]byte(h.Get(swift.BackendFragments)), &has) != nil {
		return at
	}
	for stamp, indexes := range has {
		t, err := swift.ParseTimestamp(stamp)
		if err != nil {
			continue
		}
		for _, i := range indexes {
			if w := a.writeAt(t); !w.broken[nodeFragment{node, i}] && (t != at || h.Get(metaIndex) != strconv.Itoa(i)) {
				w.others[i] = append(w.others[i], node)
			}
		}
	}
	return at
}

// metaTimestamp returns the timestamp of a response's metadata.
func metaTimestamp(h http.Header) swift.Timestamp {
	return fanout.TimestampOf(h, swift.BackendTimestamp, "X-Timestamp")
}

// addFailure records a response without fragments. A handoff's 404 or 5xx without a timestamp
// is ignored.
func (a *responseSet) addFailure(node *fanout.Node, resp *web.Response) {
	at := fanout.TimestampOf(resp.Header, swift.BackendTimestamp)
	if at.IsZero() && node.Handoff && (resp.Status >= 500 || resp.Status == http.StatusNotFound) {
		return
	}
	if resp.Status == http.StatusNotFound && at.After(a.deleted) {
		a.deleted = at
	}
	a.failures = append(a.failures, fanout.Result{Status: resp.Status, Header: resp.Header, Node: node})
}

// missing returns the minimum number of further fragments that w needs.
func (a *responseSet) missing(w *write) int {
	n := a.data - len(w.sources)
	if n <= 0 && !a.decodes(w.indexes()) {
		return 1
	}
	return max(n, 0)
}

func (w *write) indexes() []int { return slices.Sorted(maps.Keys(w.sources)) }

// shortfall returns how many fragments would still be missing if the nodes sent all that they
// have.
func (a *responseSet) shortfall(w *write) int {
	n := len(w.sources)
	for i := range w.others {
		if w.sources[i] == nil {
			n++
		}
	}
	return max(a.data-n, 0)
}

// ranked returns the writes that may be served, best first: durable, then decodable or closest
// to it, then newest.
func (a *responseSet) ranked() []*write {
	var out []*write
	for _, w := range a.writes {
		if !w.at.Before(a.deleted) {
			out = append(out, w)
		}
	}
	first := func(x, y bool) int {
		switch {
		case x == y:
			return 0
		case x:
			return -1
		}
		return 1
	}
	slices.SortFunc(out, func(x, y *write) int {
		return cmp.Or(
			first(x.durable, y.durable), first(a.missing(x) == 0, a.missing(y) == 0),
			cmp.Compare(a.shortfall(x), a.shortfall(y)), y.at.Compare(x.at),
		)
	})
	return out
}

// best returns the top-ranked write, or nil if there is none.
func (a *responseSet) best() *write {
	if a.only != nil {
		return a.only
	}
	if r := a.ranked(); len(r) > 0 {
		return r[0]
	}
	return nil
}

// overtakenBy reports whether w is durable, and some node responded with an earlier state.
func (a *responseSet) overtakenBy(w *write) bool {
	notFound := func(r fanout.Result) bool { return r.Status == http.StatusNotFound }
	return w != nil && w.durable && (len(a.writes) > 1 || slices.ContainsFunc(a.failures, notFound))
}

// requestsNeeded returns how many requests should be in flight, or 0 if there are enough
// fragments. For a non-durable write it keeps querying, because another node may report it as
// durable.
func (a *responseSet) requestsNeeded() int {
	w := a.best()
	if w == nil {
		return a.data
	}
	n := a.missing(w)
	if w.durable {
		return n
	}
	return max(n, min(a.nodes-len(w.sources), a.parity), 1)
}

// showsAbsence reports whether the responses of some primaries prove that the others have no object to serve.
func (a *responseSet) showsAbsence(primaries int) bool {
	w := a.best()
	return (w == nil || !w.durable) && primaries >= max(swift.Majority(a.nodes), a.nodes-a.data)
}

// preferences returns the X-Backend-Fragment-Preferences value that lists the fragments needed
// from node.
func (a *responseSet) preferences(node *fanout.Node) string {
	type preference struct {
		Timestamp string `json:"timestamp"`
		Exclude   []int  `json:"exclude"`
	}
	out, wanted := []preference{}, a.ranked()
	if a.only != nil {
		wanted = []*write{a.only}
	}
	for _, w := range wanted {
		if !w.at.IsZero() {
			exclude := append([]int{}, w.indexes()...)
			for i := range a.data + a.parity {
				if w.sources[i] == nil && w.broken[nodeFragment{node, i}] {
					exclude = append(exclude, i)
				}
			}
			out = append(out, preference{w.at.Internal(), exclude})
		}
	}
	text, _ := json.Marshal(out) // cannot fail for strings and numbers
	return string(text)
}

// nextHolder returns a node that reported having a missing fragment, or nil. Each report is
// used only once.
func (a *responseSet) nextHolder() *fanout.Node {
	w := a.best()
	if w == nil || !w.durable || a.missing(w) == 0 {
		return nil
	}
	at := -1
	for _, i := range slices.Sorted(maps.Keys(w.others)) {
		if w.sources[i] == nil && len(w.others[i]) > 0 && (at < 0 || w.tried[i] < w.tried[at]) {
			at = i
		}
	}
	if at < 0 {
		return nil
	}
	node := w.others[at][0]
	w.others[at] = w.others[at][1:]
	w.tried[at]++
	return node
}

// fallback returns the client's result when no write can be served. It ignores up to
// suppressed 404s without a timestamp.
func (a *responseSet) fallback(suppressed int) fanout.Result {
	w := a.best()
	var out []fanout.Result
	for _, r := range a.failures {
		at := metaTimestamp(r.Header)
		if w != nil && w.durable && !at.After(w.at) {
			continue // the object exists, though not on this node
		}
		if r.Status == http.StatusNotFound && at.IsZero() && suppressed > 0 {
			suppressed--
			continue
		}
		out = append(out, r)
	}
	if len(out) == 0 && w != nil && !w.durable {
		return fanout.Result{Status: http.StatusNotFound}
	}
	return fanout.Best(out, swift.WriteQuorum(len(out)), nil)
}

// spare returns the sources that are not needed, highest index first, because decoding from
// the data fragments requires no computation.
func (a *responseSet) spare(w *write) []*source {
	keep := w.indexes()
	var out []*source
	for at := len(keep) - 1; at >= 0 && len(keep) > a.data; at-- {
		rest := slices.Delete(slices.Clone(keep), at, at+1)
		if a.decodes(rest) {
			out, keep = append(out, w.sources[keep[at]]), rest
		}
	}
	return out
}
