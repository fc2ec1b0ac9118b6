package fanout

import (
	"cmp"
	"net/http"
	"slices"

	"apus/impl/assert"
	"apus/impl/lib/caspaxos"
	"apus/impl/lib/quorum"
	"apus/impl/swift"
	"apus/impl/web"
)

// distinct reports whether no device appears twice. node may return nil.
func distinct[T any](items []T, node func(T) *Node) bool {
	for i, item := range items {
		n := node(item)
		if n != nil && slices.ContainsFunc(items[:i], func(o T) bool { return node(o) != nil && node(o).ID == n.ID }) {
			return false
		}
	}
	return true
}

// checkDistinct asserts that a quorum of the results is a quorum of devices.
func checkDistinct(results []Result) {
	assert.That(distinct(results, func(a Result) *Node { return a.Node }), "no device counts twice toward a quorum")
}

// checkRole asserts that a node is what the ring or the voters say.
func (n *Nodes) checkRole(node *Node) {
	index := slices.Index(n.primaries, node.Device)
	assert.That(node.Index == index && node.Handoff == (index < 0), "a node has its role in the ring", node.key, node.Index, index)
	assert.That(!n.primariesOnly || index >= 0, "a request for the primaries reaches no handoff", node.key)
}

// checkBest asserts that a quorum of the results supports a, the result of Best.
func checkBest(a Result, results []Result, quorum int, overrides map[int]int) {
	support := 0
	for _, o := range results {
		if o.Status/100 == a.Status/100 || overrides[o.Status]/100 == a.Status/100 {
			support++
		}
	}
	assert.That(a.Status == http.StatusServiceUnavailable || support >= quorum, "only 503 needs no quorum")
}

// checkCreated returns an error if a PUT would be acknowledged with too few copies.
func (p *putter) checkCreated(a Result) error {
	checkDistinct(p.results)
	return assert.Check(a.Status != http.StatusCreated || 2*countClass(p.results, 2) >= p.n, "at least half of the nodes have stored a created object")
}

// checkNewest asserts that no response has newer data than the chosen one, or a tombstone that hides it.
func checkNewest(chosen *web.Response, responses []*web.Response) {
	data := sourceTimestamp(chosen.Header)
	for _, resp := range responses {
		switch {
		case hasObject(resp):
			assert.That(!sourceTimestamp(resp.Header).After(data), "a majority read returns the newest data")
		case resp != nil && resp.Status == http.StatusNotFound:
			assert.That(!TimestampOf(resp.Header, swift.BackendTimestamp).After(data), "a majority read returns no deleted object")
		}
	}
}

// checkServed returns an error unless the votes place the served write between the start of the read and its end.
func (s *strongRead) checkServed() error {
	data, fresh, stable := s.served.Data, false, false
	for _, replies := range s.rounds {
		votes := s.votes(replies)
		fresh = fresh || quorum.Has(votes, func(v quorum.Vote) bool { return !v.Data.After(data) })
		stable = stable || quorum.Has(votes, func(v quorum.Vote) bool { return !v.Data.Before(data) })
	}
	return cmp.Or(
		assert.Check(fresh, "a quorum had nothing newer than what a strong read returns"),
		assert.Check(stable, "a quorum has what a strong read returns, or a later write"),
	)
}

// checkProposal returns an error unless the nodes may be asked to accept the ballot at. seen is the highest timestamp
// that the query has found, and promises holds the responses to the ballot.
func (c *conditional) checkProposal(seen swift.Timestamp, promises *caspaxos.Votes, voters *caspaxos.Config, at swift.Timestamp) error {
	promised, members := 0, true
	for id, a := range promises.Responses {
		members = members && voters.Has(id)
		if a.Done && a.Joined && a.Config.Equal(voters) {
			promised++
		}
	}
	return cmp.Or(
		assert.Check(2*promised > len(voters.Members), "a majority of the voters has promised a ballot before any accepts it", promised, voters),
		assert.Check(members, "only members get a ballot", voters),
		assert.Check(at.After(seen), "a ballot exceeds every timestamp that the query has seen", at, seen),
		assert.Check(!c.r.VersionID.IsZero() || at.Ticks()-seen.Ticks() >= c.r.Margin, "a ballot leaves the margin for metadata updates", at, seen),
	)
}

// check returns an error unless the outcomes justify a, the result of a write that some number of nodes had promised.
func (o *tally) check(a Result, voters *caspaxos.Config, promised int) error {
	succeeded := a.Status/100 == 2
	refused := !succeeded && a.Status != http.StatusServiceUnavailable
	return cmp.Or(
		assert.Check(o.voters <= o.stored && o.stored+o.unknown <= promised, "only nodes that have promised a ballot accept it", *o, promised),
		assert.Check(succeeded == (2*o.voters > len(voters.Members)), "a conditional write succeeds exactly if a majority of the voters has it", *o, voters),
		assert.Check(!refused || o.stored == 0 && o.unknown == 0, "no node can have a refused conditional write", *o, a.Status),
	)
}
