package proxy

import (
	"net/http"

	"apus/impl/db/merge"
	"apus/impl/swift"
	"apus/impl/web"
)

// A filter that commits a write in a record has it checked first, and then makes it in steps that must not be refused.

func (c *call) dryRun() bool { return c.req.Header[swift.BackendDryRun] != nil }

func (c *call) prechecked() bool { return c.req.Header[swift.BackendPrechecked] != nil }

func (c *call) unlisted() bool { return c.req.Header[swift.BackendUnlisted] != nil }

// listObject sends the row of an object that has been stored without one, at the request's timestamp or later, to a quorum of its container's replicas.
func listObject(c *call) *web.Response {
	t, errResp := c.writeTarget()
	if errResp != nil {
		return errResp
	}
	return c.sendRowToQuorum(t, web.NewResponse(http.StatusNoContent))
}

// endReservation releases the container that the dry run of a DELETE has reserved.
func (c *call) endReservation() *web.Response {
	if _, errResp := c.headPrimaries(c.path, http.Header{merge.Release: c.req.Header[merge.Release]}); errResp != nil {
		return errResp
	}
	return web.NewResponse(http.StatusNoContent)
}

// statusWithoutRecord returns the status of a DELETE with merge.UnlessStrong that must write nothing, or 0.
func (r *reservation) statusWithoutRecord(exists bool) int {
	switch {
	case r.req.Header[merge.UnlessStrong] == nil, !r.wasStrong(r.responses), exists && !r.isStrong(r.responses):
		return 0
	case merge.Exists(heads(r.responses), r.poll.Majority()) == merge.Absent && r.confirm():
		return http.StatusNotFound
	}
	return http.StatusServiceUnavailable
}
