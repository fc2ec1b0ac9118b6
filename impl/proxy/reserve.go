package proxy

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"apus/impl/assert"
	"apus/impl/client/info"
	"apus/impl/db/merge"
	"apus/impl/host"
	"apus/impl/proxy/fanout"
	"apus/impl/swift"
	"apus/impl/web"
)

// headPrimaries sends a HEAD with the extra header to all primaries of the container.
func (c *call) headPrimaries(container swift.Path, extra http.Header) (*mergedRead, *web.Response) {
	r, errResp := c.ring(fanout.ServerContainer)
	if errResp != nil {
		return nil, errResp
	}
	h := http.Header{swift.BackendAllowReservedNames: {"true"}}
	c.identify(h)
	maps.Copy(h, extra)
	get := fanout.GetRequest{
		Method: http.MethodHead, Entity: container.String(), Header: h, Nodes: c.nodes(r, container),
		Server: fanout.ServerContainer, TxnID: c.req.Meta.TxnID,
	}
	m := c.newMergedRead(get)
	m.responses = m.poll.AllPrimaries(c.ctx)
	return m, nil
}

// reservation is the exclusive right to create or delete the call's container. It holds the
// primaries' responses to the reservation request; see merge.ReserveToCreate.
type reservation struct {
	*mergedRead
	token string
}

// reserve retries until no primary is reserved by another request, because that request's majority
// may be one of another ring. After the lease that a crashed proxy may hold, a majority suffices.
// From here on the call ignores client disconnects.
func (c *call) reserve(purpose string) (*reservation, *web.Response) {
	c.ctx = context.WithoutCancel(c.ctx)
	for sw, pause := host.StartStopwatch(), 4*time.Millisecond; ; pause = min(2*pause, time.Second/2) {
		r, errResp := c.tryToReserve(purpose)
		if errResp != nil {
			return nil, errResp
		}
		late := sw.Elapsed() > merge.Lease
		if len(r.with(merge.Busy)) == 0 || late && r.poll.HasMajority(r.without(merge.Busy)) {
			return r, nil
		}
		if r.release(); late {
			return nil, web.NewResponse(http.StatusServiceUnavailable)
		}
		time.Sleep(pause/2 + rand.N(pause))
	}
}

// tryToReserve requests a reservation. If a majority grants it, it briefly waits for the rivals on
// the other primaries to give up, so that one of many concurrent requests wins.
func (c *call) tryToReserve(purpose string) (*reservation, *web.Response) {
	const patience = merge.Lease / 20
	token := fmt.Sprintf("%016x", rand.Uint64())
	for sw := host.StartStopwatch(); ; time.Sleep(time.Millisecond + sw.Elapsed()/4) {
		m, errResp := c.headPrimaries(c.path, http.Header{purpose: {token}, info.MajorityHeader: {"true"}})
		if errResp != nil {
			return nil, errResp
		}
		r := &reservation{m, token}
		if len(r.with(merge.Busy)) == 0 || !m.poll.HasMajority(r.without(merge.Busy)) || sw.Elapsed() > patience {
			return r, nil
		}
	}
}

func (r *reservation) with(outcome string) []fanout.Result {
	return slices.DeleteFunc(slices.Clone(r.responses), func(a fanout.Result) bool { return a.Header.Get(merge.Reservation) != outcome })
}

func (r *reservation) without(outcome string) []fanout.Result {
	return slices.DeleteFunc(slices.Clone(r.responses), func(a fanout.Result) bool { return a.Header.Get(merge.Reservation) == outcome })
}

// release cancels a reservation without writing.
func (r *reservation) release() {
	h := http.Header{merge.Release: {r.token}}
	r.identify(h)
	r.poll.Requery(r.ctx, r.with(merge.Granted), http.MethodHead, "", h)
}

// restamp sets the write's timestamp later than every PUT and DELETE known to the replicas,
// regardless of this proxy's clock.
func (r *reservation) restamp() {
	put, deleted := merge.Timestamps(heads(r.responses))
	r.stamp = swift.NewTimestamp(max(r.nextStamp().Ticks(), put.Ticks()+1, deleted.Ticks()+1), 0)
}

// createContainer creates the container unless it exists. Of concurrent calls one responds with 201; the
// others respond with 202 and change nothing.
func (c *call) createContainer(fill func(http.Header)) *web.Response {
	r, errResp := c.reserve(merge.ReserveToCreate)
	if errResp != nil {
		return errResp
	}
	base := r.base()
	exists := base != nil && r.exists(base)
	switch {
	case !r.poll.HasMajority(r.responses) || r.unconfirmed != nil, exists && c.isStrong(r.responses) && !r.confirm():
		r.release()
		return web.NewResponse(http.StatusServiceUnavailable)
	case exists:
		r.release()
		info.Clear(c.ctx, c.req, c.path) // the cache may record the container as missing
		return web.NewResponse(http.StatusAccepted)
	}
	if err := assert.Check(r.poll.HasMajority(r.without(merge.Busy)), "a container is created only under the reservation of a majority"); err != nil {
		r.release()
		return web.FromError(err)
	}
	r.restamp()
	resp := c.writeContainer(func(h http.Header) {
		fill(h)
		h.Set(merge.Release, r.token)
	}, true)
	if resp.Status == http.StatusPreconditionFailed { // the reservation was lost, but a minority may have taken the PUT
		resp.Discard()
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	if resp.Status == http.StatusAccepted { // from a replica that has missed the last DELETE
		resp.Discard()
		return clientResponse(fanout.Result{Status: http.StatusCreated, Header: resp.Header})
	}
	return resp
}

// spreadSettings lets the live replicas exchange their settings if those differ. It reports whether all have got those of
// a majority. A replica saves its settings when it is deleted, and they win if rows bring the container back.
func (r *reservation) spreadSettings() bool {
	dead := func(a fanout.Result) bool { return !headOf(a).Live() }
	if merge.SameMetadata(heads(slices.DeleteFunc(slices.Clone(r.responses), dead))) {
		return true
	}
	saving := slices.DeleteFunc(r.without(""), dead) // Python servers know no reservations, and save nothing
	spread := slices.DeleteFunc(slices.Clone(r.responses), func(from fanout.Result) bool {
		to := otherNodes(saving, from)
		return !dead(from) && len(r.poll.WriteBack(r.ctx, from.Node, to, nil)) < len(to)
	})
	return r.poll.HasMajority(spread)
}

// deleteErrorStatus returns the error status for the DELETE, or 0 if enough replicas will
// accept it. A replica that accepts a DELETE removes the metadata, and replication spreads
// that, so no replica may receive a DELETE that the others reject.
func (r *reservation) deleteErrorStatus() int {
	needed := r.poll.Majority()
	if !r.poll.HasMajority(r.responses) {
		if r.req.Meta.StrictContainers || r.isStrong(r.responses) {
			return http.StatusServiceUnavailable
		}
		// As for any Swift write, handoffs that have the container stand in for primaries.
		r.responses = append(r.responses, withDatabase(r.poll.Handoffs(r.ctx))...)
		needed = swift.WriteQuorum(r.get.Nodes.Replicas())
	}
	empty, occupied := 0, 0
	for _, a := range r.responses {
		switch h, outcome := headOf(a), a.Header.Get(merge.Reservation); {
		case h.Live() && !r.stamp.After(h.PutTimestamp()):
			return http.StatusConflict // the container would come back without its metadata
		case h.HasObjects() || outcome == merge.NotEmpty:
			occupied++
		case outcome != merge.Busy && (a.Status/100 == 2 || a.Status == http.StatusNotFound):
			empty++
		}
	}
	// Each replica may have missed another deletion, which a strong policy must not report as an object.
	if occupied >= swift.WriteQuorum(r.get.Nodes.Replicas()) && (!r.isStrong(r.responses) || r.inShards()) {
		return http.StatusConflict
	}
	// The root's replicas cannot decide for a sharded container, whose tombstones are in its shards.
	if base := r.base(); occupied > 0 && base != nil && (empty < needed || !r.inShards() || !r.isStrict()) {
		// Either the replica missed the deletion of its objects, or the other replicas have
		// not received their rows yet.
		switch entries, err := r.entries(merge.Query{Limit: 1}, base); {
		case err != nil:
			return http.StatusServiceUnavailable
		case len(entries) > 0:
			return http.StatusConflict
		}
	}
	if empty < needed {
		return http.StatusServiceUnavailable
	}
	return 0
}

// confirmDeletion decides the DELETE of an existing container to which a quorum has responded with 404.
// A server does so if it has no database, and also if it has deleted the container but its account
// server has no database.
func (c *call) confirmDeletion() *web.Response {
	m, errResp := c.headPrimaries(c.path, http.Header{info.MajorityHeader: {"true"}})
	if errResp != nil {
		return errResp
	}
	gone := slices.DeleteFunc(slices.Clone(m.responses), func(a fanout.Result) bool {
		return a.Status != http.StatusNotFound && headOf(a).PutTimestamp().Before(c.stamp) // a newer one was created since
	})
	if _, deleted := merge.Timestamps(heads(m.responses)); deleted.Before(c.stamp) || !m.poll.HasMajority(gone) {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return web.NewResponse(http.StatusNoContent)
}

// survivesDelete reports whether a majority confirms that the container exists after a refused DELETE, and
// will do so after replication. A replica that has accepted the DELETE is overruled only by an object.
func (c *call) survivesDelete() bool {
	m, errResp := c.headPrimaries(c.path, nil)
	if errResp != nil {
		errResp.Discard()
		return false
	}
	base := m.base()
	if base == nil || !m.exists(base) {
		return false
	}
	if _, deleted := merge.Timestamps(heads(m.responses)); deleted.Before(c.stamp) && len(withDatabase(m.responses)) == m.get.Nodes.Replicas() {
		return true
	}
	entries, err := m.entries(merge.Query{Limit: 1}, base)
	return err == nil && len(entries) > 0
}

// existsOnAnyReplica reports whether the container exists, even if most of its primaries lack it, as
// after a creation for which handoffs stood in.
func (c *call) existsOnAnyReplica() bool {
	m, errResp := c.headPrimaries(c.path, nil)
	if errResp != nil {
		errResp.Discard()
		return false
	}
	if !slices.ContainsFunc(m.responses, func(a fanout.Result) bool { return headOf(a).Live() }) {
		m.responses = append(m.responses, m.poll.Handoffs(c.ctx)...)
	}
	base := m.base()
	return base != nil && m.exists(base)
}

// refuseIfDeleted returns an error response if the container is or may be deleted although a replica
// still has it. A POST would give that replica a put timestamp after the DELETE, and replication
// would resurrect the container without its metadata. A strict POST changes no timestamp, but a
// container that is being created would get the settings that were refused.
func (c *call) refuseIfDeleted() *web.Response {
	m, errResp := c.headPrimaries(c.path, nil)
	if errResp != nil {
		return errResp
	}
	switch base := m.base(); {
	case !m.poll.HasMajority(m.responses), base == nil && !m.poll.HasMajority(withDatabase(m.responses)):
	case (base == nil || !m.exists(base)) && c.isStrong(m.responses) && !m.confirm():
		return c.noQuorum("container")
	case base == nil || !m.exists(base):
		info.Clear(c.ctx, c.req, c.path)
		return web.NewResponse(http.StatusNotFound)
	case m.unconfirmed != nil:
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	if put, _ := merge.Timestamps(heads(m.responses)); c.req.Meta.StrictContainers && !c.stamped && !c.stamp.After(put) {
		c.stamp = swift.NewTimestamp(put.Ticks()+1, 0) // or it would lose to the creation that it has just seen
	}
	return nil
}
