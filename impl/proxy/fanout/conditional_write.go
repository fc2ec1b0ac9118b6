package fanout

import (
	"context"
	"crypto/rand"
	"io"
	"maps"
	"net/http"
	"strings"
	"time"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/swift"
)

// stagedUpload is the body of a conditional PUT, sent to the primaries. They keep it
// uncommitted until they receive the ballot.
type stagedUpload struct {
	p          *putter
	mime       backend.MIMEBody
	footers    http.Header // of the request, sent with the ballot
	ballotSent bool        // the ballot has been sent
}

// stage sends the client's body to the primaries. done is set if the write cannot proceed, in
// which case a is the result.
func (c *conditional) stage() (a Result, done bool, err error) {
	u := &stagedUpload{mime: backend.MIMEBody{Boundary: rand.Text()}}
	u.p = &putter{
		Uploads: c.f.Uploads(c.ctx, c.iter, c.r.Entity, c.r.TxnID, c.r.Length, len(c.nodes)), n: len(c.nodes),
		in: &ClientBody{Body: c.r.Body, Entity: c.r.Entity, Length: c.r.Length, Max: c.r.MaxSize},
	}
	c.upload = u
	for i, n := range c.nodes {
		u.begin(c, n, c.r.Headers[i%len(c.r.Headers)])
	}
	if err := u.p.AwaitContinue(nil); err != nil {
		return a, true, err
	}
	if len(u.p.live) < swift.Majority(u.p.n) {
		return rejectedBodyResult(u.p.results, u.p.n), true, nil
	}
	u.p.feedFraming(u.mime.Preamble())
	if err := u.transfer(); err != nil {
		return a, true, err
	}
	u.p.reap(nil)
	if len(u.p.live) < swift.Majority(u.p.n) {
		return rejectedBodyResult(u.p.results, u.p.n), true, nil
	}
	if c.r.Footers != nil {
		u.footers, err = c.r.Footers()
	}
	return a, err != nil, err
}

// rejectedBodyResult returns the result when too few nodes accept the body: their client error
// if a majority agrees on it, otherwise 503.
func rejectedBodyResult(results []Result, n int) Result {
	if a := Best(pad(results, n), swift.Majority(n), nil); a.Status/100 == 4 && a.Status != http.StatusConflict {
		return a
	}
	return unavailable()
}

func (u *stagedUpload) begin(c *conditional, n *Node, header http.Header) {
	h := header.Clone()
	h.Del("Expect")
	h.Set(caspaxos.HeaderAccept, http.MethodPut)
	u.mime.SetHeaders(h, c.r.Length)
	u.p.Uploads.begin(n, backend.Request{Method: caspaxos.MethodAccept, Header: h, ContentLength: -1})
}

// transfer sends the client's body for as long as a majority of the nodes accepts it.
func (u *stagedUpload) transfer() error {
	for len(u.p.live) >= swift.Majority(u.p.n) {
		switch err := u.p.feed(u.p.in); {
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		}
	}
	return nil
}

// commit sends the ballot to the nodes that promised it and aborts the other uploads. It
// returns the number of nodes that may perform the write.
func (u *stagedUpload) commit(votes *caspaxos.Votes, at swift.Timestamp, proposer string) (notified int, err error) {
	u.p.reap(nil)
	u.p.results = nil
	live := u.p.live[:0]
	for _, l := range u.p.live {
		if _, ok := votes.Responses[l.Node.ID]; ok {
			live = append(live, l)
		} else {
			l.Abort()
		}
	}
	clear(u.p.live[len(live):])
	u.p.live = live
	footers := http.Header{caspaxos.HeaderBallot: {at.Internal()}, caspaxos.HeaderBy: {proposer}}
	maps.Copy(footers, u.footers)
	footer, err := u.mime.Footer(footers)
	if err != nil {
		return 0, err
	}
	u.ballotSent, notified = true, len(live)
	u.p.feedFraming(footer)
	for _, l := range u.p.live {
		l.Finish()
	}
	return notified, nil
}

// close ends the remaining uploads. Nodes that received the ballot may finish in the
// background.
func (u *stagedUpload) close() { u.p.Close(u.ballotSent) }

// write performs the write on the nodes that promised the ballot.
func (c *conditional) write(votes *caspaxos.Votes, voters caspaxos.Config, at swift.Timestamp, proposer string) (a Result, err error) {
	var o tally
	good := Result{Status: http.StatusNoContent}
	if c.r.Method == http.MethodPut {
		good.Status = http.StatusCreated
		err = c.finishPut(votes, voters, at, proposer, &o, &good)
	} else {
		err = c.delete(votes, voters, at, proposer, &o)
	}
	if err != nil {
		return a, err
	}
	a, final := o.result(swift.Majority(len(voters.Members)), good)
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
	p := c.upload.p
	notified, err := c.upload.commit(votes, at, proposer)
	if err != nil {
		return err
	}
	seen := 0
	var late <-chan time.Time
	for {
		p.reap(nil)
		for ; seen < len(p.results); seen++ {
			a := &p.results[seen]
			o.add(a, isVoter(votes, &voters, a.Node.ID))
			if a.Status == http.StatusCreated {
				good.Header = StoredHeader(strings.Trim(a.get("Etag"), `"`), p.results)
			}
		}
		if len(p.live) == 0 {
			break
		}
		if late == nil && o.voters >= swift.Majority(len(voters.Members)) {
			t := time.NewTimer(c.f.cfg.PostQuorumTimeout)
			defer t.Stop()
			late = t.C
		}
		select {
		case <-p.events:
			continue
		case <-late:
		case <-c.ctx.Done():
			return clientGoneError(c.ctx)
		}
		break
	}
	o.unknown += notified - seen
	return nil
}

func (c *conditional) delete(votes *caspaxos.Votes, voters caspaxos.Config, at swift.Timestamp, proposer string, o *tally) error {
	shared, keep, cancel := c.f.detach(c.ctx)
	type result struct {
		id     int
		result *Result
	}
	results, pending := make(chan result, len(c.nodes)), 0
	left := newCountdown(len(votes.Responses), cancel)
	for i, n := range c.nodes {
		if _, ok := votes.Responses[n.ID]; !ok {
			continue
		}
		h := c.r.Headers[i%len(c.r.Headers)].Clone()
		h.Set(caspaxos.HeaderAccept, http.MethodDelete)
		h.Set(caspaxos.HeaderBy, proposer)
		h.Set("X-Timestamp", at.Internal())
		pending++
		c.f.background.Go(func() {
			defer left.done()
			results <- result{n.ID, c.sendDelete(shared, n, h)}
		})
	}
	defer keep()
	var late <-chan time.Time
	for ; pending > 0; pending-- {
		if late == nil && o.voters >= swift.Majority(len(voters.Members)) {
			t := time.NewTimer(c.f.cfg.PostQuorumTimeout)
			defer t.Stop()
			late = t.C
		}
		select {
		case r := <-results:
			o.add(r.result, isVoter(votes, &voters, r.id))
			continue
		case <-late:
		}
		break
	}
	return nil
}

// sendDelete sends a DELETE to one node as an accept request. It returns nil if the outcome is
// unknown.
func (c *conditional) sendDelete(ctx context.Context, n *Node, h http.Header) *Result {
	sw := host.StartStopwatch()
	resp, err := c.f.client.Do(ctx, &backend.Request{
		Method: caspaxos.MethodAccept, Addr: n.addr, Path: c.iter.path(n, c.r.Entity), Header: h,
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
	return &Result{Status: resp.Status, Header: resp.Header, Body: body, Node: n}
}
