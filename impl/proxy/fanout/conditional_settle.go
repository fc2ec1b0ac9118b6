package fanout

import (
	"context"
	"net/http"
	"slices"

	"apus/impl/lib/caspaxos"
	"apus/impl/rare"
	"apus/impl/swift"
)

// votersOf prepares VOTE requests about an entity of a strongly consistent policy, or about the partition if
// entity is empty. h is the header of a request to the nodes.
func (f *Fanout) votersOf(ctx context.Context, nodes *Nodes, entity string, h http.Header, txn string) *conditional {
	stamp := TimestampOf(h, "X-Timestamp")
	c := &conditional{f: f, ctx: ctx, server: nodes.Server, includeLimited: true, log: nodes.opts.Log, r: &ConditionalRequest{
		Method: http.MethodHead, Entity: entity, Headers: []http.Header{h}, Ring: nodes.ring, Partition: nodes.part,
		Replication: nodes.opts.Replication, Now: func() swift.Timestamp { return stamp }, TxnID: txn, Strong: true,
	}}
	c.loadPrimaries()
	return c
}

// withdraw tells the nodes that have promised a ballot that it will not be used. In a strongly consistent policy, reads would
// otherwise need the nodes that were sent the ballot and have not responded.
func (c *conditional) withdraw(promised []int, ballot swift.Timestamp, proposer string) {
	if !c.r.Strong || len(promised) == 0 {
		return
	}
	detached := *c
	detached.ctx = context.WithoutCancel(c.ctx) // the client may have gone
	detached.collectVotes(caspaxos.OpWithdraw, promised, func(a *caspaxos.Request) { a.Ballot, a.By = ballot, proposer })
}

// settle ends the doubt that a race has left on some nodes, if their votes show which write is chosen. Until
// then a read may need all of them.
func (c *conditional) settle(ids []int) {
	if len(ids) == 0 || c.ctx.Err() != nil {
		return
	}
	votes := c.collectVotes(caspaxos.OpQuery, ids, nil)
	if votes == nil {
		return
	}
	if chosen, to := votes.Settlement(); len(to) > 0 {
		rare.RaceSettled.Hit()
		c.collectVotes(caspaxos.OpSettle, to, func(a *caspaxos.Request) { a.Ballot = chosen })
	}
}

// endDoubt settles a race whose proxies have not, if the replies to a read show one.
func (s *strongRead) endDoubt(replies []reply) {
	data := s.served.Data
	if !slices.ContainsFunc(replies, func(a reply) bool { return a.Doubt || a.Data.Before(data) && a.Promised.After(data) }) {
		return
	}
	var ids []int
	for _, a := range replies {
		ids = append(ids, a.node.ID)
	}
	s.f.votersOf(s.ctx, s.r.Nodes, s.r.Entity, s.r.Header, s.r.TxnID).settle(ids)
}
