package tenants

import (
	"sync"
	"sync/atomic"
	"time"
)

// OutageGap is the minimum time for which all nodes are up between outages. By then, proxies
// with an error_suppression_interval of one second use the restarted node again.
const OutageGap = 4 * time.Second

// OutageTracker tracks the periods in which all nodes are up. The zero value is ready to use.
type OutageTracker struct {
	mu      sync.Mutex
	changes int
	last    time.Time
}

// Toggle records that a node is about to stop, or is up again.
func (w *OutageTracker) Toggle() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.changes, w.last = w.changes+1, time.Now()
}

// count returns the number of calls of Toggle, which is odd during an outage.
func (w *OutageTracker) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.changes
}

// stablePeriod returns a number that identifies the current period in which all nodes are up
// and none is error-limited, or -1 outside such a period.
func (w *OutageTracker) stablePeriod() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.changes%2 == 1 || time.Since(w.last) < OutageGap/2 {
		return -1
	}
	return w.changes
}

// Endpoint is a proxy that tenants use. It may be stopped and restarted.
type Endpoint struct {
	Outages *OutageTracker // shared by the cluster
	// Older is set if the proxy returns the newest data, but not always the newest metadata.
	Older atomic.Bool
	// Python is set for the proxy of Swift 2.30. For X-Newest it discards a response that is older than a
	// later tombstone, but still counts its status. If the third node is down, it responds with those
	// headers and no body, and follows them if they are a symlink's.
	Python bool
	// LogLines, if set, returns the log lines of all nodes and proxies that contain a transaction ID.
	LogLines func(transID string) string
	// changes counts stops and restarts. The proxy is down while it is odd.
	changes atomic.Int64
}

// Toggle records that the endpoint and its node are about to stop, or are up again.
func (e *Endpoint) Toggle() {
	e.changes.Add(1)
	e.Outages.Toggle()
}
