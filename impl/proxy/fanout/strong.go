package fanout

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"apus/impl/client/backend"
	"apus/impl/client/info"
	"apus/impl/lib/quorum"
	"apus/impl/swift"
	"apus/impl/web"
)

// maxRounds limits the rounds of requests in a strong read. Without concurrent writes it needs at most
// three: one that finds the newest replica, one that reads it, and one after the write-back.
const maxRounds = 8

// strongRead is a read of an object in a strongly consistent policy; see package quorum.
type strongRead struct {
	f     *Fanout
	r     GetRequest
	ctx   context.Context
	nodes []*Node
	// rounds holds the replies to each round of requests that has reached a quorum.
	rounds [][]reply
	// served is the response that the client gets if its state turns out to be fresh and stable.
	served    *reply
	widenings int
	// anyDigest accepts different data with one timestamp, which no write-back can resolve.
	anyDigest bool
}

// reply is a node's vote, and its response unless it was asked for the vote only.
type reply struct {
	quorum.Vote
	node *Node
	resp *web.Response
}

func (f *Fanout) newStrongRead(ctx context.Context, r GetRequest) *strongRead {
	r.Header = maps.Clone(r.Header) // stragglers may read it
	return &strongRead{f: f, r: r, ctx: ctx, nodes: r.votingNodes()}
}

// votingNodes takes the nodes of a strong read from r.Nodes: the primaries, and for a majority read the handoffs too.
func (r *GetRequest) votingNodes() (nodes []*Node) {
	for len(nodes) < r.Nodes.Replicas() || r.Majority {
		node, ok := r.Nodes.Next()
		if !ok || node.Handoff && !r.Majority {
			break
		}
		nodes = append(nodes, node)
	}
	return nodes
}

// Query returns the votes of a quorum on an object, and the IDs of the devices that have cast them. It
// returns none if there is no quorum.
func (f *Fanout) Query(ctx context.Context, r GetRequest) (votes []quorum.Vote, voters []int) {
	return f.QueryStored(ctx, r, swift.Timestamp{})
}

// QueryStored is like Query, but asks further nodes while no quorum has reached a timestamp, which may be zero.
func (f *Fanout) QueryStored(ctx context.Context, r GetRequest, stored swift.Timestamp) (votes []quorum.Vote, voters []int) {
	r.Method, r.Nodes.Method = http.MethodHead, http.MethodHead
	s := f.newStrongRead(ctx, r)
	replies := s.round(nil, func(replies []reply) bool {
		return quorum.Has(s.votes(replies), func(v quorum.Vote) bool { return stored.IsZero() || !v.Meta.Before(stored) })
	})
	for _, a := range replies {
		voters = append(voters, a.node.ID)
	}
	return s.votes(replies), voters
}

// getStrong reads an object from one node while others report their state. A majority read returns the
// newest state on any node, including handoffs, because its caller may delete what that state does not need.
func (f *Fanout) getStrong(ctx context.Context, r GetRequest) *web.Response {
	if r.Method == http.MethodGet {
		r.Header = WithCopyID(r.Header)
	}
	s := f.newStrongRead(ctx, r)
	defer s.drop()
	var source *Node
	if len(s.nodes) > 0 {
		source = s.nodes[0]
	}
	for n := range maxRounds {
		replies := s.round(source, s.decides)
		if replies == nil {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		if s.served != nil && s.fresh(nil, s.served.State) && s.stable(nil, s.served.State) {
			if err := s.checkServed(); err != nil {
				return web.FromError(err)
			}
			s.endDoubt(replies)
			return s.response()
		}
		if n > 1 && sameVotes(replies, s.rounds[n-1]) { // the write-back does not help
			if s.anyDigest {
				break
			}
			s.anyDigest, s.nodes = true, s.r.Nodes.withPrimaries(s.nodes)
		}
		source = s.prepareRound(replies)
	}
	resp := web.NewResponse(http.StatusServiceUnavailable)
	resp.Header.Set(quorum.UndecidedHeader, "true")
	return resp
}

// prepareRound writes back the newest state if none is stable. It returns the node to read from next, or
// nil if the response at hand only lacks confirmation.
func (s *strongRead) prepareRound(replies []reply) *Node {
	if i := slices.IndexFunc(replies, func(a reply) bool { return s.fresh(nil, a.State) && s.stable(nil, a.State) }); i >= 0 {
		s.drop()
		return replies[i].node
	}
	newest := slices.MaxFunc(replies, func(a, b reply) int {
		return cmp.Or(a.Data.Compare(b.Data), a.CompareMetadata(b.State))
	})
	for _, a := range replies { // a replica with older data may have newer metadata
		if !newest.Deleted && !a.Deleted && (a.Meta.After(newest.Meta) || a.Type.After(newest.Type)) {
			s.writeBack(a, []reply{newest}, 1)
		}
	}
	holders := slices.DeleteFunc(slices.Clone(replies), func(a reply) bool { return !a.Covers(newest.State) || a.Config == "" || a.Doubt })
	s.writeBack(newest, replies, max(1, swift.Majority(s.r.Nodes.Replicas())-len(holders)))
	if s.served != nil && s.served.Covers(newest.State) && s.fresh(nil, s.served.State) {
		return nil
	}
	s.drop()
	return newest.node
}

func sameVotes(a, b []reply) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(x reply) bool {
		return !slices.ContainsFunc(b, func(y reply) bool { return x.node == y.node && x.Vote == y.Vote })
	})
}

// writeBack copies a state to the primaries among replies that lack it, and waits until n voters have got it
// or all transfers have ended. Concurrent reads share a transfer. It goes on if their clients give up,
// because a large object may take longer than they wait.
func (s *strongRead) writeBack(from reply, replies []reply, n int) {
	counts, pending, r := make(chan bool, len(replies)), 0, s.r
	for _, to := range replies {
		if to.Covers(from.State) || to.node.Handoff {
			continue
		}
		h := transferHeader(r.Header)
		if delete(h, quorum.Header); !to.Data.IsZero() {
			h.Set(quorum.HasDataHeader, to.Data.Internal())
		}
		if r.Rebuilder != nil {
			h.Set(quorum.FragmentHeader, strconv.Itoa(r.Rebuilder.Index(to.node)))
		}
		pending++
		s.f.background.Go(func() {
			ok, _, _ := s.f.writeBacks.Do(fmt.Sprint(r.Entity, h[swift.BackendStoragePolicyIndex], to.node.ID, from.State), func() (any, error) {
				ok := false
				s.f.confine(func() { _, ok = s.f.transfer(s.f.baseCtx, &r, from.node, to.node, backend.Request{Header: h}) })
				return ok, nil
			})
			counts <- ok.(bool) && to.Config != ""
		})
	}
	for ; pending > 0 && n > 0 && s.ctx.Err() == nil; pending-- {
		select {
		case counted := <-counts:
			if counted {
				n--
			}
		case <-s.ctx.Done():
		}
	}
}

// decides reports whether the replies so far in a round make further ones unnecessary.
func (s *strongRead) decides(replies []reply) bool {
	if s.r.Majority {
		return len(replies) == len(s.nodes)
	}
	return slices.ContainsFunc(replies, func(a reply) bool { return s.fresh(replies, a.State) && s.stable(replies, a.State) })
}

// fresh reports whether a state is fresh according to any round, including one in progress.
func (s *strongRead) fresh(current []reply, state quorum.State) bool {
	if s.r.Majority {
		return !slices.ContainsFunc(s.votes(s.rounds[0]), func(v quorum.Vote) bool { return !state.Covers(v.State) })
	}
	return s.inAnyRound(current, state, quorum.Fresh)
}

func (s *strongRead) stable(current []reply, state quorum.State) bool {
	return s.inAnyRound(current, state, quorum.Stable)
}

func (s *strongRead) inAnyRound(current []reply, state quorum.State, holds func([]quorum.Vote, quorum.State) bool) bool {
	return holds(s.votes(current), state) || slices.ContainsFunc(s.rounds, func(r []reply) bool { return holds(s.votes(r), state) })
}

func (s *strongRead) votes(replies []reply) []quorum.Vote {
	votes := make([]quorum.Vote, len(replies))
	for i, a := range replies {
		votes[i] = a.Vote
		if votes[i].Device = a.node.ID; s.anyDigest {
			votes[i].Digest = ""
		}
	}
	return votes
}

// round reads the object from source, unless that is nil, and requests the votes of other nodes until
// a quorum has replied and enough is satisfied. It returns nil if there is no quorum.
func (s *strongRead) round(source *Node, enough func([]reply) bool) []reply {
	for {
		replies := s.poll(source, enough)
		if quorum.Exists(s.votes(replies)) {
			s.rounds = append(s.rounds, replies)
			return replies
		}
		if s.widenings++; s.widenings > maxWidenings || s.ctx.Err() != nil {
			return nil
		}
		primaries := len(slices.DeleteFunc(slices.Clone(replies), func(a reply) bool { return a.node.Handoff }))
		if s.nodes = s.f.widen(s.ctx, &s.r, s.nodes, primaries); s.nodes == nil {
			return nil
		}
		source = s.counterpart(source, replies)
	}
}

// counterpart returns the node to read from in place of source, after s.nodes may have been replaced. That is a voter that has replied, if any.
func (s *strongRead) counterpart(source *Node, replies []reply) *Node {
	if source == nil || slices.Contains(s.nodes, source) {
		return source
	}
	hasVoted := func(n *Node) bool {
		return slices.ContainsFunc(replies, func(a reply) bool { return a.node.ID == n.ID && a.Config != "" })
	}
	return s.nodes[max(0, slices.IndexFunc(s.nodes, hasVoted))]
}

func (s *strongRead) poll(source *Node, enough func([]reply) bool) []reply {
	if i := slices.Index(s.nodes, source); i > 0 {
		s.nodes[0], s.nodes[i] = source, s.nodes[0]
	}
	first := swift.Majority(s.r.Nodes.Replicas())
	if s.r.Majority || len(s.rounds) > 0 {
		first = len(s.nodes)
	}
	arrived := func(all []*web.Response) (replies []reply) {
		for i, resp := range all {
			if resp != nil {
				v, _ := quorum.Parse(resp.Header)
				replies = append(replies, reply{v, s.nodes[i], resp})
			}
		}
		forgetReclaimable(replies)
		s.countLost(replies)
		return replies
	}
	var replies []reply
	r := s.r // stragglers may read it
	gather(s.ctx, s.f, phase[web.Response]{
		nodes: s.nodes, first: first, method: s.r.Method, sparesSlow: always,
		request: func(ctx context.Context, node *Node) *web.Response { return s.request(ctx, r, node, node == source) },
		evaluate: func(all []*web.Response) progress {
			switch replies = arrived(all); {
			case !quorum.Exists(s.votes(replies)):
				return s.r.Nodes.withoutQuorum()
			case !enough(replies) && s.r.Majority && len(s.rounds) == 0:
				return sufficient
			case !enough(replies):
				return doubtful
			case source != nil && all[0] == nil && len(s.rounds) > 0: // the others have been quick before
				return insufficient
			}
			return finished
		},
	})
	if len(replies) > 0 && replies[0].node == source {
		s.drop()
		s.served = &replies[0]
	}
	return slices.Clone(replies)
}

// forgetReclaimable treats tombstones that are due to be reclaimed as gone, unless one may hide a stale object. A
// device that has reclaimed its own would remove it again after a write-back.
func forgetReclaimable(replies []reply) {
	if slices.ContainsFunc(replies, func(a reply) bool { return !a.Deleted }) {
		return
	}
	for i := range replies {
		if replies[i].Reclaimable {
			replies[i].State = quorum.State{Deleted: true}
		}
	}
}

// countLost counts the votes of the devices that have lost the object, if there is no quorum without them. They cast
// these only in the first phase of an overwrite, which must exceed the timestamp of every acknowledged write. A
// voter that had such a write reports that timestamp, whether it has lost the write or not. After a directory that
// could not be listed it reports only the time of the loss, so every primary must respond with what it still has.
func (s *strongRead) countLost(replies []reply) {
	if len(replies) < s.r.Nodes.Replicas() || quorum.Exists(s.votes(replies)) {
		return
	}
	for i := range replies {
		if v := &replies[i].Vote; v.LostIn != "" {
			v.Config, v.Deleted = v.LostIn, false // what was lost may have been an object
			if v.Promised.After(v.Data) {
				v.Data = v.Promised
			}
		}
	}
}

// request returns a response that has a vote, or nil. Only that of the source has a body.
func (s *strongRead) request(ctx context.Context, r GetRequest, node *Node, isSource bool) *web.Response {
	h := r.Header
	if !isSource {
		r.Method, r.RawQuery, h = http.MethodHead, "", transferHeader(h)
		if h[quorum.OnlyHeader] = []string{"true"}; r.Header[quorum.OverwriteHeader] != nil {
			h[quorum.OverwriteHeader], h["X-Timestamp"] = r.Header[quorum.OverwriteHeader], r.Header["X-Timestamp"]
		}
	}
	resp := s.f.RequestNode(ctx, &r, node, h)
	if resp == nil {
		return nil
	}
	_, ok := quorum.Parse(resp.Header)
	if !ok || r.Method == http.MethodHead {
		discardUnused(resp)
		resp.Body = http.NoBody
	}
	if !ok {
		return nil
	}
	return resp
}

// drop releases the response at hand.
func (s *strongRead) drop() {
	if s.served != nil {
		discardUnused(s.served.resp)
		s.served = nil
	}
}

// response hands the response at hand to the caller.
func (s *strongRead) response() *web.Response {
	a, last := s.served, s.rounds[len(s.rounds)-1]
	resp := a.resp
	switch {
	case !hasObject(resp) && resp.Status != http.StatusNotModified:
		resp = (&Result{Status: resp.Status, Header: resp.Header}).ErrorResponse()
	case s.r.Method == http.MethodHead:
		resp = &web.Response{Status: resp.Status, Header: resp.Header, Body: http.NoBody, ContentLength: resp.ContentLength}
	default:
		g := &getter{f: s.f, r: s.r, ctx: s.ctx}
		g.r.Header, g.r.Nodes = maps.Clone(s.r.Header), s.r.Nodes.without(a.node)
		delete(g.r.Header, quorum.Header)
		s.served, resp.Body = nil, g.resuming(resp, a.node)
	}
	delete(resp.Header, quorum.Header)
	resp.Header[quorum.NewestHeader] = []string{quorum.Newest(s.votes(last)).Internal()}
	if s.r.Majority && len(slices.DeleteFunc(slices.Clone(s.rounds[0]), func(a reply) bool { return a.node.Handoff })) < s.r.Nodes.Replicas() {
		resp.Header.Set(info.Incomplete, "true")
	}
	return resp
}
