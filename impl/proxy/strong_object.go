package proxy

import (
	"net/http"
	"slices"
	"strconv"

	"apus/impl/assert"
	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/db/merge"
	"apus/impl/lib/quorum"
	"apus/impl/proxy/fanout"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/web"
)

// This file serves the objects of strongly consistent policies; see package quorum.

// askForVote makes a request to the servers of a ring ask for their vote.
func askForVote(h http.Header, r *ring.Ring) {
	h[quorum.Header] = []string{strconv.Itoa(r.PartPower())}
}

// decide ends an atomic metadata update that was aborted on some replica, so that a read
// finds no stable state. It reports whether it has succeeded.
func (c *call) decide(t target) bool {
	p := c.replicas(t)
	responses := p.Head(c.ctx)
	v, err := metaupdate.Inspect(responses)
	if err != nil {
		return false
	}
	if v.Object == nil { // a DELETE has ended it
		return true
	}
	votes := make([]quorum.Vote, len(responses))
	for i, r := range responses {
		votes[i], _ = quorum.Parse(r.Header)
		votes[i].Device = p.devices[i].ID
	}
	inDoubt := slices.ContainsFunc(votes, func(v quorum.Vote) bool { return v.Doubt })
	if inDoubt && !quorum.Stable(votes, quorum.State{Data: metaupdate.DataTimestamp(v.Object)}) {
		return false
	}
	_, err = metaupdate.Update(c.ctx, p, v, func(*metaupdate.View) (http.Header, error) { return nil, nil })
	return err == nil
}

// settle returns the response to a HEAD of the object, without a body, after a quorum has its newest state.
func (c *call) settle(t target, h http.Header) *web.Response {
	head := c.derive(http.MethodHead, c.path, h)
	if info.RequireMajority(head.req); c.prechecked() {
		head.req.Header.Set(swift.BackendPrechecked, "true")
	}
	resp := head.getObject(t, head.objectHeader(t))
	resp.Discard()
	return resp
}

// settlesAt reports whether a quorum has, or has been given, the data with a timestamp or a later write.
func (c *call) settlesAt(t target, data swift.Timestamp) bool {
	head := c.settle(t, http.Header{})
	return head.Status < http.StatusInternalServerError && !metaupdate.DataTimestamp(head.Header).Before(data)
}

// settlesDeletion reports whether reads agree that the object in v is gone. An update may have found its
// tombstone on only one replica.
func (c *call) settlesDeletion(t target, v *metaupdate.View) bool {
	c.stamp = swift.TimestampOf(c.host.Clock.Now()) // it may have expired during the update
	head := c.settle(t, http.Header{})
	return head.Status == http.StatusNotFound || head.OK() && v.Object == nil && metaupdate.DataTimestamp(head.Header).After(v.Deleted)
}

// order is the first phase of a write, if that needs one. Unless a filter has chosen the timestamp, it takes one after those of
// a quorum.
func (c *call) order(t target) *web.Response {
	if c.omitsFirstPhase(t) {
		return nil
	}
	h := c.objectHeader(t)
	if c.req.Method != http.MethodPost && c.req.Header["X-If-Delete-At"] == nil { // the write does not depend on the object
		h.Set(quorum.OverwriteHeader, "true")
	}
	c.firstPhase, c.voters = c.queryVotes(t, h, swift.Timestamp{})
	if len(c.firstPhase) == 0 {
		return c.noQuorum("object")
	} else if c.abortsAfterOrder() {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return c.stampAfter(quorum.Newest(c.firstPhase))
}

func (c *call) abortsAfterOrder() bool { return c.req.AfterOrder != nil && c.req.AfterOrder() != nil }

// maxUnqueriedSize is the size of the largest body that costs less to send in vain than the first phase costs.
const maxUnqueriedSize = 64 << 10

// omitsFirstPhase reports whether a write is sent at once. One whose timestamp is final needs the first phase only to
// find the voters.
func (c *call) omitsFirstPhase(t target) bool {
	isFinal := !c.isOrdered() && c.prechecked() && c.req.Method != http.MethodPost
	isCheap := t.policy.EC == nil && c.req.ContentLength >= 0 && c.req.ContentLength <= maxUnqueriedSize
	return isFinal && isCheap && c.fan.Steady(t.ring, t.ring.Partition(c.swift.Hasher.Hash(c.path)))
}

// storedLate reports whether a quorum has a write without a first phase, although its results have not shown one. The
// proxy's ring may be outdated, or a voter emptied. The read finds the voters, and writes back to them.
func (c *call) storedLate(t target) bool {
	return c.firstPhase == nil && c.settlesAt(t, c.stamp)
}

func (c *call) queryVotes(t target, h http.Header, stored swift.Timestamp) ([]quorum.Vote, []int) {
	return c.fan.QueryStored(c.ctx, fanout.GetRequest{
		Entity: c.path.String(), Header: h, Nodes: c.objectNodes(t, fanout.Reading), Server: fanout.ServerObject, TxnID: c.req.Meta.TxnID,
	}, stored)
}

// votesOnWrite returns the votes in the results of a write. If the voters were between two configurations, it asks again.
func (c *call) votesOnWrite(t target, results []fanout.Result) []quorum.Vote {
	votes := slices.DeleteFunc(fanout.Votes(results), func(v quorum.Vote) bool { return v.Config == "" })
	grown := len(votes) > 0 && quorum.IsSole(c.firstPhase)
	if len(votes) < swift.Majority(t.ring.Replicas()) && !grown || quorum.Exists(votes) {
		return votes
	}
	if quorum.Has(c.laterVotes, func(v quorum.Vote) bool { return !v.Meta.Before(c.stamp) }) {
		return c.laterVotes // another query could reach a node that is still writing
	}
	var stored swift.Timestamp
	if grown { // only the former sole voter has got the write, and the write-back waits only for a quorum
		c.settle(t, http.Header{})
		stored = c.stamp
	}
	votes, _ = c.queryVotes(t, c.objectHeader(t), stored)
	for i, v := range votes { // unlike a vote on a write, these ignore the promises in a device's floor
		votes[i].Doubt = v.Doubt || v.Promised.After(v.Data)
	}
	c.laterVotes = votes
	return votes
}

func (c *call) stampAfter(newest swift.Timestamp) *web.Response {
	if c.stamped {
		return nil
	}
	choose := quorum.Stamp
	if c.path.IsObject() && c.req.Method == http.MethodPost {
		choose = quorum.After
	}
	stamp, ok := choose(newest, c.stamp)
	if !ok {
		c.log().Error("a stored timestamp is too far ahead of this proxy's clock; synchronize the clocks of all proxies",
			"path", c.path.String(), "stored", newest.ISO(), "now", c.stamp.ISO(), "txn", c.req.Meta.TxnID)
		return web.Plain(http.StatusServiceUnavailable, "The last write is dated %s, more than %v ahead of this proxy's clock", newest.ISO(), quorum.MaxLead)
	}
	if err := assert.Check(stamp.Ticks()-newest.Ticks() >= quorum.Margin, "a write follows the stored timestamps by the margin", stamp, newest); err != nil {
		return web.FromError(err)
	}
	c.stamp = stamp
	c.req.Header.Set("X-Timestamp", stamp.Internal())
	return nil
}

func (c *call) noQuorum(of string) *web.Response {
	if c.ctx.Err() == nil && c.refusals.FullDevice() == "" {
		c.log().Warn("no quorum of voters for strong consistency", "of", of, "method", c.req.Method, "path", c.path.String(), "txn", c.req.Meta.TxnID)
		c.events.Tick("", of+".no_quorum")
		c.req.Meta.Failures.Add(web.NoQuorum)
	}
	return web.NewResponse(http.StatusServiceUnavailable)
}

// noteQuorum logs the cause of a 503 from the object servers of a strong policy.
func (c *call) noteQuorum(t target, status int) {
	if t.policy.Strong && status == http.StatusServiceUnavailable {
		c.noQuorum("object").Discard()
	}
}

// stored returns the test of whether the results of the call's PUT or DELETE make it stable, or nil if
// the policy is not strong.
func (c *call) stored(t target) func([]fanout.Result) bool {
	if !t.policy.Strong {
		return nil
	}
	return func(results []fanout.Result) bool {
		assert.That(!c.isOrdered() || quorum.Exists(c.firstPhase), "an ordered write has read the timestamps of a quorum")
		assert.That(c.stamped || c.stamp.After(quorum.Newest(c.firstPhase)), "a strong write is newer than all that its first phase has seen")
		votes := c.votesOnWrite(t, results)
		if !c.isOrdered() {
			return quorum.Has(votes, func(v quorum.Vote) bool { return !v.Data.Before(c.stamp) })
		}
		c.overtaken = quorum.Has(votes, func(v quorum.Vote) bool { return v.Data.Before(c.stamp) && v.Meta.After(c.stamp) })
		return quorum.Stored(c.firstPhase, votes, c.stamp)
	}
}

// isOrdered reports whether a write must follow all earlier ones. Any other is a copy that takes the place of its timestamp.
func (c *call) isOrdered() bool { return !c.stamped || c.req.Header[quorum.OrderedHeader] != nil }

// orderPut prepares a PUT. A stale replica must not evaluate its If-None-Match.
func (c *call) orderPut(t target) *web.Response {
	if _, ok := c.req.Header["If-None-Match"]; ok {
		if delete(c.req.Header, "If-None-Match"); !c.stamped {
			c.req.Header.Set(swift.BackendIfNoneMatch, "*")
		} else if resp := c.settle(t, http.Header{}); resp.OK() {
			return web.NewResponse(http.StatusPreconditionFailed)
		} else if resp.Status != http.StatusNotFound {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
	}
	if c.condition() != nil {
		return nil
	}
	if c.isOrdered() {
		c.req.Header.Set(quorum.FollowsPostsHeader, "true")
	}
	return c.order(t)
}

// writeStrong sends a DELETE or POST to all replicas, and returns the best result and whether stable accepts them.
func (c *call) writeStrong(t target, headers []http.Header, stable func([]fanout.Result) bool) (*web.Response, bool) {
	results := c.fan.Each(c.ctx, fanout.EachRequest{
		Method: c.req.Method, Entity: c.path.String(), Headers: headers, Nodes: c.objectNodes(t, fanout.Reading), Stable: stable, TxnID: c.req.Meta.TxnID,
	})
	// A stale replica accepts a POST too, but its response has the sysmeta of an older object.
	slices.SortStableFunc(results, func(a, b fanout.Result) int { return dataTimestamp(b).Compare(dataTimestamp(a)) })
	best := fanout.Best(results, swift.WriteQuorum(len(results)), nil)
	ok := stable(results)
	expired := quorum.Exists(fanout.Votes(slices.DeleteFunc(slices.Clone(results), func(a fanout.Result) bool { return !hadExpired(a) })))
	if i := slices.IndexFunc(results, func(a fanout.Result) bool { return a.Status/100 == 2 }); ok && i >= 0 && !expired && (!c.stamped || best.Status >= 500) {
		best = results[i]
	} else if i := slices.IndexFunc(results, hadExpired); i >= 0 && best.Status == http.StatusNotFound {
		best = results[i] // the others may have missed the object
	}
	resp := clientResponse(best)
	resp.Header[quorum.RowsHeader] = fanout.RowVotes(results)
	delete(resp.Header, quorum.Header)
	return resp, ok
}

func dataTimestamp(a fanout.Result) swift.Timestamp {
	v, _ := quorum.Parse(a.Header)
	return v.Data
}

// hadExpired reports whether the response to a DELETE is that for an expired object.
func hadExpired(a fanout.Result) bool {
	return a.Status == http.StatusNotFound && a.Header.Get(swift.BackendContentType) != ""
}

// checkDeleteAt evaluates X-If-Delete-At on the newest state in a strong policy. A stale replica would
// otherwise write a tombstone although the others refuse.
func (c *call) checkDeleteAt(t target) *web.Response {
	want, err := swift.ParseTimestamp(c.req.Header.Get("X-If-Delete-At"))
	if !t.policy.Strong || err != nil {
		return nil
	}
	object := c.settle(t, http.Header{swift.BackendOpenExpired: {"true"}})
	at, _ := swift.ParseTimestamp(object.Header.Get("X-Delete-At")) // zero if there is none
	switch {
	case object.OK() && at != want:
		return web.HTML(http.StatusPreconditionFailed, "X-If-Delete-At and X-Delete-At do not match")
	case !object.OK() && object.Status != http.StatusNotFound:
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return nil
}

// deleteStrong writes a tombstone.
func (c *call) deleteStrong(t target, headers []http.Header) *web.Response {
	resp, stable := c.writeStrong(t, headers, c.stored(t))
	switch {
	case !stable && c.storedLate(t), stable && c.firstPhase == nil && resp.Status >= 500:
		return withStatus(resp, http.StatusNoContent)
	case !stable && (resp.OK() || resp.Status == http.StatusConflict || resp.Status == http.StatusNotFound && c.req.Header["X-If-Delete-At"] == nil):
		resp.Discard()
		return c.noQuorum("object")
	case !stable, c.stamped && resp.Status < 500:
		return resp
	}
	last := slices.MaxFunc(c.firstPhase, func(a, b quorum.Vote) int { return a.Data.Compare(b.Data) })
	lastMetadata := slices.MaxFunc(c.firstPhase, func(a, b quorum.Vote) int { return a.CompareMetadata(b.State) })
	if last.Deleted || lastMetadata.Expired {
		return withStatus(resp, http.StatusNotFound)
	}
	return withStatus(resp, http.StatusNoContent)
}

// withStatus returns the standard response for a status, with the internal headers of resp.
func withStatus(resp *web.Response, status int) *web.Response {
	resp.Discard()
	return clientResponse(fanout.Result{Status: status, Header: resp.Header})
}

// postStrong serves a POST, for which a quorum must first have the object's data.
func (c *call) postStrong(t target, x queueEntry) *web.Response {
	object, errResp := c.orderPost(t)
	var headers []http.Header
	if errResp == nil {
		headers, errResp = c.objectWriteHeaders(t, t.ring.Replicas(), x)
	}
	if errResp != nil {
		return errResp
	}
	var refused, deleted, superseded, tied bool
	stored := func(results []fanout.Result) bool {
		votes := c.votesOnWrite(t, results)
		refusals := slices.DeleteFunc(onlyVoters(slices.Clone(results)), func(a fanout.Result) bool { return a.Status != http.StatusNotFound })
		refused = len(refusals) >= t.ring.Replicas()
		deleted = quorum.Has(votes, func(v quorum.Vote) bool { return v.Deleted })
		superseded = quorum.Has(votes, func(v quorum.Vote) bool { return v.Deleted && !v.Data.Before(c.stamp) })
		tied = slices.ContainsFunc(results, func(a fanout.Result) bool {
			return a.Status == http.StatusConflict && fanout.TimestampOf(a.Header, swift.BackendTimestamp) == c.stamp
		})
		return quorum.Has(votes, func(v quorum.Vote) bool { return !v.Meta.Before(c.stamp) && !v.Deleted })
	}
	resp, stable := c.writeStrong(t, headers, stored)
	if tied && !c.stamped { // with another proxy's POST, which would leave the replicas different
		resp.Discard()
		c.stamp, _ = quorum.After(c.stamp, c.stamp) // which is within MaxLead
		for i := range headers {
			headers[i] = headers[i].Clone() // a slow node may still be receiving the first request
			headers[i].Set("X-Timestamp", c.stamp.Internal())
		}
		resp, stable = c.writeStrong(t, headers, stored)
		refused = false // a replica may have stored the first attempt
	}
	changed, settled := fanout.TimestampOf(resp.Header, swift.BackendDataTimestamp), metaupdate.DataTimestamp(object)
	if resp.OK() && (changed.Before(settled) || changed.After(settled) && !c.settlesAt(t, changed)) {
		copySysmeta(resp.Header, object) // a link that reads do not follow would send the POST on to the wrong version
	}
	// A replica that has stored the POST keeps it through an older deletion, and can apply it to a later object.
	// Before a newer deletion, a client may have read it.
	switch {
	case stable && resp.Status == http.StatusConflict && (!c.stamped || c.prechecked()): // a concurrent write, or the same, has superseded it
		copySysmeta(resp.Header, object)
		return withStatus(resp, http.StatusAccepted)
	case stable && resp.Status != http.StatusNotFound, resp.Status == http.StatusBadRequest:
		return resp
	case deleted && refused, superseded && c.stamped:
		return withStatus(resp, http.StatusNotFound)
	case superseded:
		copySysmeta(resp.Header, object)
		return withStatus(resp, http.StatusAccepted)
	}
	resp.Discard()
	return c.noQuorum("object")
}

// orderPost is the first phase of a POST. It returns the header of the object.
func (c *call) orderPost(t target) (object http.Header, errResp *web.Response) {
	settle := func() *web.Response {
		head := c.settle(t, http.Header{swift.BackendOpenExpired: {c.req.Header.Get(swift.BackendOpenExpired)}})
		switch object = head.Header; {
		case head.Status == http.StatusNotFound:
			return web.NewResponse(head.Status)
		case !head.OK():
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		return nil
	}
	if errResp = settle(); errResp == nil {
		errResp = c.order(t)
	}
	if errResp == nil && quorum.Has(c.firstPhase, func(v quorum.Vote) bool { return v.Deleted }) { // just now, so the POST can still be refused
		errResp = settle()
	}
	return object, errResp
}

// ensureRow lets the response to a write pass once a quorum of container replicas has its row, or a newer one.
func (c *call) ensureRow(t target, resp *web.Response) *web.Response {
	rows := resp.Header[quorum.RowsHeader]
	delete(resp.Header, quorum.RowsHeader)
	written := resp.OK() || resp.Status == http.StatusNotFound && c.req.Method == http.MethodDelete && c.req.Header["X-If-Delete-At"] == nil
	if !t.policy.Strong || !written || c.unlisted() || quorum.RowIsStable(rows) {
		return resp
	}
	return c.sendRowToQuorum(t, resp)
}

// sendRowToQuorum returns resp if it can make a quorum of container replicas store the row of the call's write, and 503 otherwise.
func (c *call) sendRowToQuorum(t target, resp *web.Response) *web.Response {
	containers, errResp := c.ring(fanout.ServerContainer)
	if errResp != nil {
		resp.Discard()
		return errResp
	}
	// Listings of a strong policy include the root's rows, so the root can stand in for a shard.
	for _, to := range slices.Compact([]swift.Path{c.updateTarget(t.container), c.path.Parent()}) {
		if c.sendRow(t, containers, to) || c.fan.EstablishVoters(c.ctx, c.nodes(containers, to), c.backendHeader(), c.req.Meta.TxnID) && c.sendRow(t, containers, to) {
			return resp
		}
	}
	resp.Discard()
	return c.noQuorum("container")
}

// ensureRowOfEarlierDelete is ensureRow for a conditional DELETE that has found no object. S3 reports that as a
// success, and it may be the retry of a request that has stored the tombstone but not its row.
func (c *call) ensureRowOfEarlierDelete(t target, resp *web.Response) *web.Response {
	head := c.derive(http.MethodHead, c.path, http.Header{})
	state := head.getObject(t, head.objectHeader(t))
	if state.Discard(); state.Status >= http.StatusInternalServerError {
		resp.Discard()
		return c.noQuorum("object")
	}
	if c.stamp = fanout.TimestampOf(state.Header, swift.BackendTimestamp); c.stamp.IsZero() {
		return resp
	}
	return c.ensureRow(t, resp)
}

// sendRow has an object server with the call's write send its row to all replicas of a container. It reports
// whether a quorum has stored the row.
func (c *call) sendRow(t target, containers *ring.Ring, to swift.Path) bool {
	h := c.derive(quorum.MethodSendRow, c.path, http.Header{}).objectHeader(t)
	if to != c.path.Parent() {
		h.Set(swift.BackendQuotedContainerPath, swift.QuotePath(to.Account+"/"+to.Container))
	}
	if c.req.Method != http.MethodDelete {
		h.Set(merge.RequireContainer, "true")
	}
	part := containers.Partition(c.swift.Hasher.Hash(to))
	for _, d := range c.fan.Primaries(containers, part) {
		assignContainerUpdate(h, d, part, t.container)
	}
	r := &fanout.GetRequest{Method: quorum.MethodSendRow, Entity: c.path.String(), Nodes: c.objectNodes(t, fanout.Reading).Primaries(), TxnID: c.req.Meta.TxnID}
	var rows []string
	s := c.fan.Search(c.ctx, r)
	defer s.Close()
	for more := true; more && !quorum.RowIsStable(rows); {
		if s.Wants(1, r.Nodes.Replicas()) {
			if node, ok := r.Nodes.Next(); ok {
				s.Begin(node, h)
			}
		}
		var resp *web.Response
		if _, resp, more = s.Await(false); resp != nil {
			if resp.Discard(); resp.OK() && !t.policy.Strong { // it has been switched off: no server votes, and async_pending suffices
				return true
			}
			rows = append(rows, resp.Header[quorum.RowsHeader]...)
		}
	}
	return quorum.RowIsStable(rows)
}

// onlyVoters removes the responses of the nodes that are not in the quorum's configuration.
func onlyVoters(results []fanout.Result) []fanout.Result {
	config := quorum.Of(fanout.Votes(results), quorum.Any)
	for i, a := range results {
		if v, _ := quorum.Parse(a.Header); (config == "" || v.Config != config) && a.Status != http.StatusBadRequest {
			results[i] = fanout.Result{}
		}
	}
	return results
}
