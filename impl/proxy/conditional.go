package proxy

import (
	"net/http"
	"strconv"
	"strings"

	"apus/impl/lib/caspaxos"
	"apus/impl/lib/quorum"
	"apus/impl/proxy/fanout"
	"apus/impl/swift"
	"apus/impl/web"
)

// condition returns the request's write precondition, or nil if it has none.
func (c *call) condition() func(caspaxos.State) bool {
	match, must := c.req.Header[swift.BackendIfMatch]
	none, mustNot := c.req.Header[swift.BackendIfNoneMatch]
	size, date := c.req.Header.Get(swift.BackendIfSize), c.req.Header.Get(swift.BackendIfLastModified)
	if !must && !mustNot && size == "" && date == "" {
		return nil
	}
	written := fanout.TimestampOf(c.req.Header, swift.BackendIfWritten)
	matches := func(s caspaxos.State, lists []string) bool {
		return s.Exists && web.MatchesAny(strings.Join(lists, ","), []string{s.ETag})
	}
	return func(s caspaxos.State) bool {
		return (!must || matches(s, match)) && (!mustNot || !matches(s, none)) && (written.IsZero() || !s.Time.After(written)) &&
			(size == "" || s.Exists && size == strconv.FormatInt(s.Size, 10)) &&
			(date == "" || s.Exists && date == strconv.FormatInt(s.Time.CeilSeconds(), 10))
	}
}

// writeIf performs a conditional PUT or DELETE.
func (c *call) writeIf(holds func(caspaxos.State) bool, t target, headers []http.Header) *web.Response {
	part := t.ring.Partition(c.swift.Hasher.Hash(c.path))
	if n := len(t.ring.Primaries(part)); n < 3 && len(t.ring.Devices()) > 1 && !t.policy.Strong && !c.prechecked() {
		return web.Plain(http.StatusNotImplemented, "Conditional writes need a storage policy of 3 replicas; %s has %d", t.policy.Name, n)
	}
	for _, h := range headers {
		delete(h, swift.BackendIfMatch)
		delete(h, swift.BackendIfNoneMatch)
		delete(h, swift.BackendIfSize)
		delete(h, swift.BackendIfLastModified)
		delete(h, swift.BackendIfWritten)
		delete(h, swift.BackendVersionID)
		delete(h, quorum.NewestHeader)
	}
	var margin int64
	if t.policy.Strong {
		margin = quorum.Margin
	}
	if t.policy.Strong && !c.prechecked() { // otherwise the filter has just read it
		// The read's write-back lets a quorum that includes a stale replica decide the condition.
		head := c.derive(http.MethodHead, c.path, http.Header{})
		head.getObject(t, head.objectHeader(t)).Discard()
	}
	var read *swift.Timestamp
	if t.policy.Strong && c.prechecked() && c.req.Header[quorum.NewestHeader] != nil {
		read = new(fanout.TimestampOf(c.req.Header, quorum.NewestHeader))
	}
	// The write gets the timestamp of its ballot. If a filter has ordered it at an earlier one, a later write must
	// still supersede it: that may be the deletion of what another attempt of the same write has stored.
	ordered, stamp, superseded := c.stamped && c.isOrdered(), c.stamp, false
	holdsInOrder := func(s caspaxos.State) bool {
		if holds(s) && (ordered && s.Time.After(stamp) || c.abortsAfterOrder()) {
			superseded = true
			return false
		}
		return holds(s)
	}
	a, at, err := t.engine.Conditional(c.ctx, fanout.ConditionalRequest{
		Method: c.req.Method, Entity: c.path.String(), Headers: headers, Ring: t.ring, Partition: part,
		Replication: isTrue(c.req.Header.Get(swift.BackendUseReplicationNetwork)), Failures: &c.req.Meta.Failures, Refusals: &c.refusals,
		Holds: holdsInOrder, Margin: margin, Strong: t.policy.Strong, ReadNewest: read, Now: c.nextStamp, Body: c.req.Body, Length: c.req.ContentLength, Footers: c.footers.source(),
		MaxSize: c.swift.Limits.MaxFileSize, TxnID: c.req.Meta.TxnID, VersionID: fanout.TimestampOf(c.req.Header, swift.BackendVersionID),
	})
	if err != nil {
		return c.abortedWrite(err)
	}
	if superseded && a.Status/100 == 4 {
		return supersededWrite("The object has changed during the upload. Repeat it.")
	}
	if c.noteQuorum(t, a.Status); t.policy.Strong && (a.Status == http.StatusConflict || a.Status == http.StatusServiceUnavailable) {
		c.settle(t, http.Header{}) // or the client may keep reading the state before an unfinished write
	}
	resp := clientResponse(a)
	if resp.OK() {
		c.stamp = at
	}
	if resp.Status == http.StatusCreated {
		resp.Header.Set("Last-Modified", web.LastModified(at))
		resp.Header.Set(swift.BackendTimestamp, at.Internal())
	}
	return resp
}
