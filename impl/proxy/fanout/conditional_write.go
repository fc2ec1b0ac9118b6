package fanout

import (
	"context"
	"crypto/rand"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/swift"
)

// Encoder sends the body of a conditional PUT to the nodes in the form that the storage policy requires.
type Encoder interface {
	// Quorum returns how many nodes the storage policy requires. A write needs that many or a majority, whichever is more.
	Quorum() int
	// Request returns the request for a node.
	Request(http.Header) backend.Request
	// Send sends the body. done is set if the write cannot proceed, in which case a is the result.
	Send(*Uploads) (a Result, done bool, err error)
	// Commit sends the ballot. sent is false if no node can have accepted the write.
	Commit(ballot http.Header) (sent bool, err error)
	// ETag returns the MD5 of the body once a node has accepted it.
	ETag() string
}

// replicaEncoder is the Encoder of replicated policies.
type replicaEncoder struct {
	r       *ConditionalRequest
	nodes   *Uploads
	in      *ClientBody
	needed  int
	mime    backend.MIMEBody
	sums    *checksums  // nil if the nodes compute the MD5
	footers http.Header // of the request, sent with the ballot
}

func (e *replicaEncoder) Quorum() int { return e.needed }

func (e *replicaEncoder) Request(h http.Header) backend.Request {
	e.mime.SetHeaders(h, e.r.Length)
	e.sums.announce(h)
	return backend.Request{Header: h, ContentLength: -1, Queue: queueFor(e.r.Length)}
}

func (e *replicaEncoder) Send(nodes *Uploads) (a Result, done bool, err error) {
	e.nodes = nodes
	nodes.feedFraming(e.mime.Preamble())
	e.in = &ClientBody{Body: e.r.Body, Entity: e.r.Entity, Length: e.r.Length, Max: e.r.MaxSize}
	for err == nil && len(nodes.live) >= e.needed {
		err = nodes.feed(e.in, e.sums)
	}
	if err != nil && err != io.EOF {
		return a, true, err
	}
	if nodes.reap(nil); e.r.Footers == nil || len(nodes.live) < e.needed {
		return a, false, nil
	}
	e.footers, err = e.r.Footers()
	return a, err != nil, err
}

func (e *replicaEncoder) Commit(ballot http.Header) (sent bool, err error) {
	if err := e.in.CheckComplete(); err != nil {
		return false, err
	}
	maps.Copy(ballot, e.footers)
	footer, err := e.mime.Footer(e.sums.footers(ballot))
	if err != nil {
		return false, err
	}
	e.nodes.feedFraming(footer)
	for _, l := range e.nodes.live {
		l.Finish()
	}
	return true, nil
}

func (e *replicaEncoder) ETag() string {
	i := slices.IndexFunc(e.nodes.results, func(a Result) bool { return a.Status == http.StatusCreated })
	return strings.Trim(e.nodes.results[i].get("Etag"), `"`)
}

// stagedUpload is the body of a conditional PUT, sent to the primaries. They keep it
// uncommitted until they receive the ballot.
type stagedUpload struct {
	*Uploads
	encoder   Encoder
	committed bool // nodes may accept the write
}

// stage sends the client's body to the primaries with the given IDs. done is set if the write cannot proceed, in
// which case a is the result.
func (c *conditional) stage(to []int) (a Result, done bool, err error) {
	n := len(c.nodes)
	u := &stagedUpload{Uploads: c.f.Uploads(c.ctx, c.iter, c.r.Entity, c.r.TxnID, c.r.Length, n), encoder: c.r.Encoder}
	if c.upload = u; u.encoder == nil {
		u.encoder = &replicaEncoder{r: c.r, needed: c.needed(), mime: backend.MIMEBody{Boundary: rand.Text()}, sums: c.f.newChecksums(c.r.Length)}
	}
	u.Require(c.needed(), true)
	for i, node := range c.nodes {
		if !slices.Contains(to, node.ID) {
			continue
		}
		h := c.r.Headers[i%len(c.r.Headers)].Clone()
		h.Del("Expect")
		h.Set(caspaxos.HeaderAccept, http.MethodPut)
		req := u.encoder.Request(h)
		req.Method = caspaxos.MethodAccept
		u.begin(node, req)
	}
	if err := u.AwaitContinue(nil); err != nil {
		return a, true, err
	}
	needed := c.needed()
	if len(u.live) >= needed {
		if a, done, err = u.encoder.Send(u.Uploads); done {
			return a, true, err
		}
	}
	if u.reap(nil); len(u.live) < needed {
		return rejectedBodyResult(u.results, n), true, nil
	}
	return Result{}, false, nil
}

// rejectedBodyResult returns the result when too few nodes accept the body: their client error
// if a majority agrees on it, otherwise 503.
func rejectedBodyResult(results []Result, n int) Result {
	if a := Best(pad(results, n), swift.Majority(n), nil); a.Status/100 == 4 && a.Status != http.StatusConflict {
		return a
	}
	return unavailable()
}

// receivers returns the IDs of the nodes that have asked for the body, in order.
func (u *stagedUpload) receivers() (ids []int) {
	for _, l := range continued(u.live) {
		ids = append(ids, l.Node.ID)
	}
	return ids
}

// holders returns those of the IDs whose nodes have the body or are still receiving it.
func (u *stagedUpload) holders(ids []int) []int {
	u.reap(nil)
	return slices.DeleteFunc(ids, func(id int) bool {
		return !slices.ContainsFunc(u.live, func(l *Upload) bool { return l.Node.ID == id })
	})
}

// promised counts the nodes that have the body and have promised the ballot.
func (u *stagedUpload) promised(votes *caspaxos.Votes) (n int) {
	for _, l := range u.live {
		if _, ok := votes.Responses[l.Node.ID]; ok {
			n++
		}
	}
	return n
}

// commit sends the ballot to the nodes that promised it and aborts the other uploads. It
// returns the number of nodes that may perform the write.
func (u *stagedUpload) commit(votes *caspaxos.Votes, at swift.Timestamp, proposer string) (notified int, err error) {
	u.reap(nil)
	u.results = nil
	u.live = slices.DeleteFunc(u.live, func(l *Upload) bool {
		_, promised := votes.Responses[l.Node.ID]
		if !promised {
			l.Abort()
		}
		return !promised
	})
	notified = len(u.live)
	u.committed, err = u.encoder.Commit(http.Header{caspaxos.HeaderBallot: {at.Internal()}, caspaxos.HeaderBy: {proposer}})
	return notified, err
}

// close ends the remaining uploads. Nodes that may accept the write finish in the background.
func (u *stagedUpload) close() { u.Close(u.committed) }

// write performs the write on the nodes that promised the ballot.
func (c *conditional) write(votes *caspaxos.Votes, voters caspaxos.Config, at swift.Timestamp, proposer string) (a Result, err error) {
	var o tally
	good := Result{Status: http.StatusNoContent}
	if c.r.Method == http.MethodPut {
		good.Status = http.StatusCreated
		err = c.finishPut(votes, voters, at, proposer, &o, &good)
	} else {
		o = c.delete(votes, voters, at, proposer)
	}
	if err != nil {
		return a, err
	}
	if o.stored+o.unknown == 0 {
		c.withdraw(slices.Sorted(maps.Keys(votes.Responses)), at, proposer)
	}
	if o.stored == len(c.unsettled) {
		c.unsettled = nil
	}
	a, final := o.result(swift.Majority(len(voters.Members)), good)
	if o.check(a, &voters, len(votes.Responses)) != nil {
		return unavailable(), nil
	}
	if final {
		return a, nil
	}
	current, config := c.establishConfig() // the writer that won may have decided the condition
	if config == nil {
		return a, nil
	}
	if verdict, state := current.Evaluate(*config, c.r.Holds); verdict == caspaxos.Fails {
		return verdictResult(verdict, state), nil
	}
	return a, nil
}

// isVoter reports whether a node's promise shows it to be a voting member of the
// configuration.
func isVoter(votes *caspaxos.Votes, voters *caspaxos.Config, id int) bool {
	a, ok := votes.Responses[id]
	return ok && a.Joined && a.Config.Equal(voters) && !a.Lost
}

func (c *conditional) finishPut(votes *caspaxos.Votes, voters caspaxos.Config, at swift.Timestamp, proposer string, o *tally, good *Result) error {
	p := c.upload
	notified, err := p.commit(votes, at, proposer)
	if err != nil {
		return err
	}
	if !p.committed { // too few nodes have stored a fragment
		for i := range p.results {
			o.add(&p.results[i], false)
		}
		return nil
	}
	seen := 0
	count := func() {
		for ; seen < len(p.results); seen++ {
			a := &p.results[seen]
			o.add(a, isVoter(votes, &voters, a.Node.ID))
			if a.Status == http.StatusCreated {
				good.Header = StoredHeader(p.encoder.ETag(), p.results)
			}
		}
	}
	err = p.Await(nil, func() bool {
		count()
		return len(p.live) == 0
	}, func() bool { return o.voters >= swift.Majority(len(voters.Members)) })
	o.unknown += notified - seen
	return err
}

func (c *conditional) delete(votes *caspaxos.Votes, voters caspaxos.Config, at swift.Timestamp, proposer string) tally {
	p := phase[Result]{first: len(c.nodes), method: c.r.Method, writes: true, all: true, sparesSlow: always}
	headers := map[*Node]http.Header{}
	for i, n := range c.nodes {
		if _, ok := votes.Responses[n.ID]; !ok {
			continue
		}
		h := c.r.Headers[i%len(c.r.Headers)].Clone()
		h.Set(caspaxos.HeaderAccept, http.MethodDelete)
		h.Set(caspaxos.HeaderBy, proposer)
		h.Set("X-Timestamp", at.Internal())
		p.nodes, headers[n] = append(p.nodes, n), h
	}
	count := func(results []*Result) (o tally) {
		for i, a := range results {
			o.add(a, isVoter(votes, &voters, p.nodes[i].ID))
		}
		return o
	}
	p.request = func(ctx context.Context, n *Node) *Result { return c.sendDelete(ctx, n, headers[n]) }
	p.evaluate = func(results []*Result) progress {
		return sufficientIf(count(results).voters >= swift.Majority(len(voters.Members)))
	}
	return count(gather(c.ctx, c.f, p))
}

// sendDelete sends a DELETE to one node as an accept request. It returns nil if the outcome is
// unknown.
func (c *conditional) sendDelete(ctx context.Context, n *Node, h http.Header) *Result {
	sw := host.StartStopwatch()
	resp, err := c.f.client.Do(ctx, &backend.Request{
		Method: caspaxos.MethodAccept, Addr: n.addr, Path: n.of.path(n, c.r.Entity), Header: h,
	})
	var body []byte
	if err == nil {
		body, err = resp.ReadAll(maxResultBody)
	}
	if err != nil {
		c.f.recordFailure(n, caspaxos.MethodAccept, c.r.Entity, c.r.TxnID, sw, err)
		return nil
	}
	c.f.recordResponse(n, caspaxos.MethodAccept, c.r.Entity, c.r.TxnID, sw, resp)
	c.f.paces.recordWrite(n, h, resp.Status, sw)
	return &Result{Status: resp.Status, Header: resp.Header, Body: body, Node: n}
}
