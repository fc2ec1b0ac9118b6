package s3api

import (
	"maps"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/s3/s3err"
)

// A writer that loses a compare-and-swap reads the key and tries again at once. With n of them, each success would cost n
// attempts, and these take the time that the winner needs. So a proxy lets the losers go one at a time.
const (
	// refusalPause is the time between refusals as a multiple of the time that one takes.
	refusalPause    = 4
	maxRefusalPause = 50 * time.Millisecond
	// maxRefusalDelay is well below the timeouts of clients.
	maxRefusalDelay = 5 * time.Second
)

// paceRefusal sleeps before the response to a write whose If-Match has failed, if other writers of the same key are
// failing too. took is how long the write has taken.
func (c *call) paceRefusal(err error, took time.Duration) {
	lost := hasErrorCode(err, s3err.PreconditionFailed) || hasErrorCode(err, s3err.ConditionalRequestConflict)
	if lost && !isRead(c.client.Method) && c.header.Get("If-Match") != "" {
		_ = host.Sleep(c.ctx, c.refusals.schedule(c.account()+"/"+c.bucket+"/"+c.key, took)) // it ends early if the client has left
	}
}

// pacer schedules the refusals of each key.
type pacer struct {
	mu    sync.Mutex
	last  map[string]refusal // by key
	swept host.Stopwatch
}

// refusal is a response that is sent some time after it was scheduled.
type refusal struct {
	scheduled    host.Stopwatch
	delay, pause time.Duration
}

// age returns how long ago the response was sent. It is negative until then.
func (r refusal) age() time.Duration { return r.scheduled.Elapsed() - r.delay }

// schedule returns how long to delay the refusal of a write to key, so that it follows the key's previous refusal after a
// pause. took is how long the write has taken.
func (p *pacer) schedule(key string, took time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last == nil {
		p.last, p.swept = map[string]refusal{}, host.StartStopwatch()
	} else if p.swept.Elapsed() > time.Second {
		maps.DeleteFunc(p.last, func(_ string, r refusal) bool { return r.age() > r.pause })
		p.swept = host.StartStopwatch()
	}
	own := refusal{scheduled: host.StartStopwatch(), pause: min(refusalPause*took, maxRefusalPause)}
	// Delay only a request that began before the previous refusal was sent. A later one may be the same client's retry.
	if last, ok := p.last[key]; ok && last.age() < took {
		own.delay = min(max(last.pause-last.age(), 0), maxRefusalDelay)
	}
	p.last[key] = own
	return own.delay
}
