package fanout

import (
	"net/http"
	"slices"
	"sync/atomic"

	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/web"
)

// Refusals follows the requests of one write, to tell one that full devices have refused from one that may
// have taken effect. It is safe for concurrent use.
type Refusals struct {
	device  atomic.Pointer[string]
	inDoubt atomic.Bool
}

// Inherit notes the full device, if any, that has refused a step before the write.
func (r *Refusals) Inherit(step *Refusals) { r.device.CompareAndSwap(nil, step.device.Load()) }

// FullDevice returns the name of a device that had no space for the write, or "" if there is none or if
// any node may have stored the write.
func (r *Refusals) FullDevice() string {
	if name := r.device.Load(); name != nil && !r.inDoubt.Load() {
		return *name
	}
	return ""
}

// noteOutcome records a node's response, which is nil if it is unknown.
func (n *Node) noteOutcome(method string, resp *web.Response) {
	switch {
	case n.refusals == nil, isRead(method), method == caspaxos.MethodVote:
	case resp != nil && resp.Header[swift.BackendDeviceFull] != nil:
		n.refusals.device.CompareAndSwap(nil, &n.Device.Device)
	default:
		n.refusals.inDoubt.Store(true)
	}
}

// anyRefusesUploads reports whether one of the primaries has lately responded to a PUT with 507.
func (n *Nodes) anyRefusesUploads() bool {
	l := n.f.limiter
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.mu.nodes) > 0 && slices.ContainsFunc(n.primaries, func(d *ring.Device) bool {
		return l.mu.nodes[limitKey{n.withAddr(&Node{Device: d}).key, http.MethodPut}] != nil
	})
}
