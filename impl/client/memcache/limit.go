package memcache

import (
	"context"
	"time"

	"apus/impl/host"
)

// probeWait is how long operations wait for a probe after it has started. A server that is back
// responds within that time, and one that hangs holds up no operation for longer.
const probeWait = 20 * time.Millisecond

// probe is a request that shows whether an error-limited server is back.
type probe struct {
	started host.Stopwatch
	done    chan struct{}
}

// limited reports whether a server is error-limited and has not responded to a probe.
func (c *Client) limited(n *node) bool {
	p := c.probeIfLimited(n)
	if p == nil {
		return false
	}
	if left := probeWait - p.started.Elapsed(); left > 0 {
		select {
		case <-p.done:
		case <-time.After(left):
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return c.watch.Elapsed() < n.mu.limitedUntil
}

// probeIfLimited returns the probe of an error-limited server, which it starts if necessary, or nil.
func (c *Client) probeIfLimited(n *node) *probe {
	n.mu.Lock()
	defer n.mu.Unlock()
	if c.watch.Elapsed() >= n.mu.limitedUntil {
		return nil
	}
	if n.mu.probe == nil {
		p := &probe{started: host.StartStopwatch(), done: make(chan struct{})}
		n.mu.probe = p
		c.probes.Go(func() {
			defer close(p.done)
			n.endProbe(c.exchange(context.Background(), n, true, func(cn *conn) error { return get(cn, []*lookup{{hash: "probe"}}) }))
		})
	}
	return n.mu.probe
}

func (n *node) endProbe(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.mu.probe = nil; err == nil {
		n.mu.errors, n.mu.limitedUntil = nil, 0
	}
}

func (n *node) recordError(now time.Duration, limit int, interval time.Duration) {
	if interval < 0 {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	recent := n.mu.errors[:0]
	for _, at := range n.mu.errors {
		if at > now-interval {
			recent = append(recent, at)
		}
	}
	n.mu.errors = append(recent, now)
	if len(n.mu.errors) > limit {
		n.mu.limitedUntil = now + interval
	}
}
