package proxy

import (
	"cmp"
	"net/http"

	"apus/impl/web"
)

// reportFull turns the 503 of a write that full devices have refused, and that no node has stored, into 507.
// Eventually consistent policies keep Swift's 503. Accounts and containers follow the default policy.
func (c *call) reportFull(resp *web.Response) *web.Response {
	device := c.refusals.FullDevice()
	refused := device != "" && c.ctx.Err() == nil // a canceled write does not wait for all nodes
	if resp.Status != http.StatusServiceUnavailable || !refused || !cmp.Or(c.policy, c.swift.Policies.Default()).Strong {
		return resp
	}
	resp.Discard()
	c.req.Meta.Failures.SetFullDevice(device)
	return web.NoStorage(device)
}
