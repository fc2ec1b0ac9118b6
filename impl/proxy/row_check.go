package proxy

import (
	"context"
	"net/http"
	"slices"

	"apus/impl/client/info"
	"apus/impl/db/merge"
	"apus/impl/lib/quorum"
	"apus/impl/proxy/fanout"
	"apus/impl/web"
)

// rowReport is what the object servers have reported about the row of a PUT.
type rowReport struct {
	refused bool // a container server has refused it, because its replica is deleted
	pending bool // it has not reached every container server
	// superseded means that a newer write has the name, and the PUT needs a row of its own nevertheless.
	superseded bool
	// strict means that the PUT has succeeded, and that its container must list the object.
	strict bool
	// unseen means that the reports do not show whether the container exists. A shard does not know that
	// its root is deleted, a superseded PUT may have lost to an undone one, and a pending row may yet be refused.
	unseen bool
}

func (c *call) rowReport(t target, resp *web.Response) rowReport {
	r := rowReport{
		refused: resp.Header.Get(merge.ContainerDeleted) != "", pending: resp.Header.Get(merge.RowPending) != "",
		superseded: resp.Status == http.StatusAccepted && c.needsOwnRow(t), unseen: isSharded(t.container.ShardingState),
	}
	if c.req.Meta.StrictContainers {
		r.strict, r.unseen = resp.OK(), r.unseen || r.pending || resp.Status == http.StatusAccepted
	} else if t.policy.Strong {
		r.strict, r.unseen = resp.OK(), r.unseen || r.pending && !quorum.RowIsStable(resp.Header[quorum.RowsHeader])
	}
	return r
}

// containerState is what the replicas of a container show after a PUT.
type containerState struct {
	answered, live bool // on a majority
	deleted        bool // on a majority, and for good
	deletedOnAny   bool
	recreated      bool // it has been deleted since the PUT began
	dropped        bool // a failed DELETE has held back rows
}

func (m *mergedRead) containerState(t target) containerState {
	deleted := slices.DeleteFunc(slices.Clone(m.responses), func(a fanout.Result) bool { return !headOf(a).Deleted() })
	live := slices.DeleteFunc(slices.Clone(m.responses), func(a fanout.Result) bool { return !headOf(a).Live() })
	_, lastDeletion := merge.Timestamps(heads(m.responses))
	return containerState{
		answered: m.poll.HasMajority(m.responses), live: m.poll.HasMajority(live), deletedOnAny: len(deleted) > 0,
		deleted:   m.poll.HasMajority(deleted) && merge.Exists(heads(m.responses), m.poll.Majority()) == merge.Absent,
		recreated: lastDeletion.After(t.container.DeleteTimestamp),
		dropped:   slices.ContainsFunc(m.responses, func(a fanout.Result) bool { return a.Header.Get(merge.Reservation) == merge.DroppedRows }),
	}
}

// putFate is what becomes of a PUT whose container may have been deleted.
type putFate int

const (
	putStands putFate = iota
	putStandsIfListed
	putInDoubt // the next DELETE of the container might not see the object
	putUndone
)

func (r rowReport) fate(s containerState) putFate {
	// What has superseded a PUT in a container that was deleted meanwhile may be the undoing of another PUT.
	unlisted := r.superseded && (r.pending || s.recreated)
	mayLackRow := r.refused || r.pending && (s.dropped || s.recreated)
	mayBeDeleted := r.refused || unlisted || s.deletedOnAny
	switch {
	case s.live && unlisted:
		return putInDoubt
	case s.live && r.strict && mayLackRow:
		return putStandsIfListed
	case s.live, s.answered && !mayBeDeleted:
		return putStands
	case s.deleted:
		return putUndone
	}
	return putInDoubt
}

// checkContainer completes an object PUT. If a majority confirms that the container is deleted, the object is removed again and the response is 404.
func (c *call) checkContainer(t target, resp *web.Response) *web.Response {
	if c.unlisted() {
		return resp
	}
	row := c.rowReport(t, resp)
	if delete(resp.Header, merge.RowPending); !row.refused && !(row.strict && row.unseen) {
		return resp
	}
	delete(resp.Header, merge.ContainerDeleted)
	c.ctx = context.WithoutCancel(c.ctx)
	m, errResp := c.headPrimaries(c.path.Parent(), http.Header{info.MajorityHeader: {"true"}})
	if errResp != nil {
		resp.Discard()
		return errResp
	}
	state, status := m.containerState(t), http.StatusServiceUnavailable
	state.dropped = state.dropped && !t.policy.Strong // ensureRow sends the row again
	switch row.fate(state) {
	case putStands:
		return resp
	case putStandsIfListed:
		if unverifiable := state.dropped && m.inShards(); !unverifiable && m.lists(c.path.Object) {
			return resp
		}
	case putUndone:
		if info.Clear(c.ctx, c.req, c.path.Parent()); c.undoPut(t) {
			status = http.StatusNotFound
		}
	}
	resp.Discard()
	return web.NewResponse(status)
}

// lists reports whether the merged listing has an object. It does not examine shards.
func (m *mergedRead) lists(object string) bool {
	base := m.base()
	if base == nil || m.inShards() {
		return true
	}
	entries, err := m.entries(merge.Query{Prefix: object, Limit: 1}, base)
	return err == nil && len(entries) > 0 && entries[0].Name == object
}

// undoPut deletes the object that the call has stored, but no later one.
func (c *call) undoPut(t target) bool {
	undo := &call{Server: c.Server, ctx: c.ctx, path: c.path, stamped: c.stamped, policy: c.policy, objectRing: c.objectRing, voters: c.voters, undoes: true}
	undo.req = c.req.Sub(http.MethodDelete, c.req.Path, c.req.Source)
	undo.stamp = c.stamp.WithOffset(c.stamp.Offset() + 1)
	nodes := undo.objectNodes(t, fanout.Deleting)
	headers, resp := undo.objectWriteHeaders(t, nodes.Replicas()+nodes.DeleteHandoffs(), queueEntry{})
	if resp == nil {
		resp = undo.sendToAll(nodes, c.path, http.MethodDelete, headers, map[int]int{http.StatusNotFound: http.StatusNoContent})
	}
	resp.Discard()
	return resp.Status < 500
}
