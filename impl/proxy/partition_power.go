package proxy

import (
	"net/http"

	"apus/impl/web"
)

// checkingPower responds with 503 to a write that began before an increase of the partition power was
// prepared and ended after the increase, as a long upload may. Only its old partition has it, and the
// relinker's cleanup may have passed that already.
func checkingPower(write func(*call) *web.Response) func(*call) *web.Response {
	return func(c *call) *web.Response {
		resp := write(c)
		used := c.objectRing
		if used == nil || !resp.OK() && resp.Status != http.StatusNotFound { // a DELETE leaves a tombstone even then
			return resp
		}
		now, err := c.rings.Ring(c.policy.RingName())
		if err != nil || now.PartPower() <= max(used.PartPower(), used.Info().NextPartPower) {
			return resp
		}
		resp.Discard()
		c.log().Warn("the partition power was increased during a write", "path", c.path.String(), "txn", c.req.Meta.TxnID)
		return web.NewResponse(http.StatusServiceUnavailable)
	}
}
