package fanout

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/swift"
)

// loadPrimaries sets c.nodes to the partition's primaries, ignoring preferences and error
// limiting, because only primaries vote.
func (c *conditional) loadPrimaries() {
	c.iter = c.f.NodesFor(c.r.Ring, c.r.Partition, NodeOptions{
		Replication: c.r.Replication, Failures: c.r.Failures, Refusals: c.r.Refusals, Strong: c.r.Strong,
	})
	c.iter.Server, c.iter.Method = cmp.Or(c.server, ServerObject), c.r.Method
	c.nodes = nil
	for i, d := range c.iter.primaries {
		c.nodes = append(c.nodes, c.iter.withAddr(&Node{Device: d, Index: i, load: c.f.loads.counter(d)}))
	}
	slices.SortFunc(c.nodes, func(a, b *Node) int { return cmp.Compare(a.ID, b.ID) })
}

// maxConfigRounds bounds the rounds needed to establish the voter configuration.
const maxConfigRounds = 8

// establishConfig reads the object's state and ensures that there is a voter configuration
// able to decide. The configuration is nil if there is none, and the votes may then be nil too.
func (c *conditional) establishConfig() (*caspaxos.Votes, *caspaxos.Config) {
	survey := sync.OnceValue(c.survey)
	for range maxConfigRounds {
		v := c.collectVotes(caspaxos.OpQuery, nil, nil)
		if v != nil && v.Stuck() {
			v = c.collectVotes(caspaxos.OpQuery, nil, nil)
		}
		if v == nil || c.unsupported {
			return nil, nil
		}
		if c.followVoters(v) {
			continue
		}
		next := v.NextStep()
		if next.NeedsSurvey() && c.r.Strong && survey() != nil {
			return nil, nil
		}
		switch next.Op {
		case caspaxos.Wait:
			if c.includeLimited && !c.awaitHeir(v) {
				return v, nil
			}
			c.includeLimited = true
		case caspaxos.Ready:
			if len(next.To) > 0 {
				c.collectVotes(caspaxos.OpJoin, next.To, func(a *caspaxos.Request) { a.Config = &next.Config })
			}
			c.members = len(next.Config.Members)
			return v, &next.Config
		case caspaxos.OpJoin: // sequentially, and only until a node refuses; see caspaxos.Step
			for _, id := range next.To {
				got := c.collectVotes(caspaxos.OpJoin, []int{id}, func(a *caspaxos.Request) { a.Config = &next.Config })
				if got == nil || dropRejections(got) {
					break
				}
			}
		default:
			c.collectVotes(next.Op, next.To, func(a *caspaxos.Request) { a.Config, a.By = &next.Config, rand.Text() })
		}
	}
	return nil, nil
}

// followVoters replaces c.nodes if the votes show that other devices vote, and reports whether it has.
func (c *conditional) followVoters(v *caspaxos.Votes) bool {
	if !c.r.Strong {
		return false
	}
	c.f.substitutes.learn(partitionKey{c.r.Ring, c.r.Partition}, v.Latest(), true)
	if !c.iter.outdated() {
		return false
	}
	c.loadPrimaries()
	return true
}

// heirPollInterval is how often a request that needs the vote of an heir asks whether it has one.
const heirPollInterval = 50 * time.Millisecond

// awaitHeir waits for the end of a handover, if one is in progress. It reports whether there was one, and it has ended.
func (c *conditional) awaitHeir(v *caspaxos.Votes) bool {
	if !v.AwaitsHeir() {
		return false
	}
	responders := slices.Sorted(maps.Keys(v.Responses))
	for sw := host.StartStopwatch(); sw.Elapsed() < c.f.cfg.NodeTimeout && host.Sleep(c.ctx, heirPollInterval) == nil; {
		if v = c.collectVotes(caspaxos.OpQuery, responders, nil); v != nil && !v.AwaitsHeir() {
			return true
		}
	}
	return false
}

// surveyConcurrency limits the concurrent requests of a survey, which covers all devices of the ring.
const surveyConcurrency = 32

// survey returns an error unless the partition may get its first configuration; see caspaxos.Survey.
func (c *conditional) survey() error {
	now := c.r.Now()
	send := func(id int, req *caspaxos.Request) (caspaxos.Response, bool) {
		d := c.r.Ring.Slots()[id]
		req.Device, req.Power = id, c.r.Ring.PartPower()
		node := c.iter.withAddr(&Node{Device: d, Handoff: true, Index: -1, load: c.f.loads.counter(d)})
		var r voteReply
		c.f.confine(func() { r = c.requestVote(c.ctx, node, req, now) })
		return r.vote, r.received
	}
	g, failed := errgroup.WithContext(context.Background())
	g.SetLimit(surveyConcurrency)
	for id := range c.r.Ring.NonPrimaryIDs(c.r.Partition) {
		if failed.Err() != nil {
			break
		}
		g.Go(func() error { return caspaxos.Survey(id, c.r.Ring.Info().Version, send) })
	}
	err := g.Wait()
	if err != nil && c.log != nil && c.ctx.Err() == nil {
		c.log.Warn(err.Error(), "of", c.iter.Server, "partition", c.r.Partition, "txn", c.r.TxnID)
	}
	return err
}

// voteReply is a node's response to VOTE. received is false if the node did not respond.
type voteReply struct {
	id       int
	vote     caspaxos.Response
	received bool
	// unsupported is set if the node does not implement VOTE.
	unsupported bool
}

// collectVotes sends a VOTE request to the nodes concurrently, to all of them if to is nil.
// Once a majority has responded, it waits PostQuorumTimeout for the rest. It returns nil if
// the client disconnects.
func (c *conditional) collectVotes(op caspaxos.Op, to []int, fill func(*caspaxos.Request)) *caspaxos.Votes {
	v := &caspaxos.Votes{Ring: c.r.Ring.Info().Version, Responses: map[int]caspaxos.Response{}, Substituted: c.iter.substituted()}
	p := phase[voteReply]{first: len(c.nodes), method: c.r.Method, writes: true, all: to != nil || c.includeLimited}
	requests, now := map[*Node]*caspaxos.Request{}, c.r.Now()
	for _, n := range c.nodes {
		if v.IDs = append(v.IDs, n.ID); to != nil && !slices.Contains(to, n.ID) {
			continue
		}
		p.nodes, requests[n] = append(p.nodes, n), &caspaxos.Request{Op: op, Device: n.ID, Power: c.r.Ring.PartPower()}
		if fill != nil {
			fill(requests[n])
		}
	}
	// The majority that has responded may be no quorum of voters. The next round then waits for all.
	// With erasure coding, a write needs more than a majority.
	p.sparesSlow = func() bool { return !c.includeLimited && !c.retried && len(v.Responses) >= c.needed() }
	p.request = func(ctx context.Context, n *Node) *voteReply { return new(c.requestVote(ctx, n, requests[n], now)) }
	p.evaluate = func(replies []*voteReply) progress {
		for _, r := range replies {
			if r != nil && r.received {
				v.Responses[r.id] = r.vote
			}
			c.unsupported = c.unsupported || r != nil && r.unsupported
		}
		return sufficientIf(len(v.Responses) >= swift.Majority(len(c.nodes)))
	}
	if gather(c.ctx, c.f, p); c.ctx.Err() != nil {
		return nil
	}
	return v
}

// requestVote sends a VOTE request to one node.
func (c *conditional) requestVote(ctx context.Context, n *Node, req *caspaxos.Request, now swift.Timestamp) voteReply {
	body, err := json.Marshal(req)
	if err != nil {
		return voteReply{id: n.ID}
	}
	sw := c.f.startRequest(n, c.r.Method)
	resp, err := c.f.client.Do(ctx, &backend.Request{
		Method: caspaxos.MethodVote, Addr: n.addr, Path: n.of.path(n, c.r.Entity), Header: c.voteHeader(now),
		Body: bytes.NewReader(body), ContentLength: int64(len(body)),
	})
	var text []byte
	if err == nil {
		text, err = resp.ReadAll(maxResultBody)
	}
	if err != nil {
		c.f.recordFailure(n, caspaxos.MethodVote, c.r.Entity, c.r.TxnID, sw, err)
		return voteReply{id: n.ID}
	}
	c.f.recordResponse(n, caspaxos.MethodVote, c.r.Entity, c.r.TxnID, sw, resp)
	c.f.paces.record(n, voteRequest, resp.Status, sw)
	r := voteReply{id: n.ID}
	switch resp.Status {
	case http.StatusOK:
		r.received = json.Unmarshal(text, &r.vote) == nil
	case http.StatusMethodNotAllowed:
		r.unsupported = true
	}
	return r
}

// voteHeader returns the headers of a VOTE request, including those that affect the reported
// state of the object.
func (c *conditional) voteHeader(now swift.Timestamp) http.Header {
	h := http.Header{"X-Timestamp": {now.Internal()}}
	for _, name := range []string{
		swift.BackendStoragePolicyIndex, swift.BackendNextPartPower, swift.BackendEtagIsAt, "X-Trans-Id", "User-Agent", "Referer",
	} {
		if v, ok := c.r.Headers[0][name]; ok {
			h[name] = v
		}
	}
	return h
}
