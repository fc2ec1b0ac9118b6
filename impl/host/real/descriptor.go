//go:build linux && !portable

package real

import "sync/atomic"

// descriptor is a reference-counted file descriptor. The last call that uses it closes it, so
// that no call sees its number closed or reused for another file.
type descriptor struct {
	fd    int
	state atomic.Int64 // number of calls in progress, plus the closing bit
}

// closing is set in the state once Close was called.
const closing = 1 << 62

// acquire takes a reference and returns the descriptor. It fails after close.
func (d *descriptor) acquire() (fd int, ok bool) {
	for {
		n := d.state.Load()
		if n&closing != 0 {
			return -1, false
		}
		if d.state.CompareAndSwap(n, n+1) {
			return d.fd, true
		}
	}
}

// release drops a reference. If last is true, the caller must close the descriptor.
func (d *descriptor) release() (last bool) { return d.state.Add(-1) == closing }

// close prevents further acquires. ok is false on the second call.
func (d *descriptor) close() (last, ok bool) {
	n := d.state.Or(closing)
	return n == 0, n&closing == 0
}
