package sweep

import (
	"context"
	"time"

	"apus/impl/host"
)

// Limiter limits a pass to a number of items per second, including the time spent on them. It
// is not safe for concurrent use.
type Limiter struct {
	perSecond float64
	watch     host.Stopwatch
	due       time.Duration // when the next item may proceed
	minSleep  time.Duration
}

// NewLimiter returns a Limiter. A rate of 0 means no limit.
func NewLimiter(perSecond float64) *Limiter {
	return &Limiter{perSecond: perSecond, watch: host.StartStopwatch()}
}

// NewCoarseLimiter is like NewLimiter, for items that cost less than a wakeup. It lets them run up to 50 ms ahead.
func NewCoarseLimiter(perSecond float64) *Limiter {
	p := NewLimiter(perSecond)
	p.minSleep = 50 * time.Millisecond
	return p
}

// maxBurst is the amount of idle time that can be made up for by a burst.
const maxBurst = time.Second

// Wait accounts for n items and sleeps as long as the rate is exceeded. Call it consistently
// either before or after processing them. It returns ctx's error.
func (p *Limiter) Wait(ctx context.Context, n int) error {
	if p.perSecond <= 0 {
		return ctx.Err()
	}
	now := p.watch.Elapsed()
	p.due = max(p.due, now-maxBurst) + time.Duration(float64(n)/p.perSecond*float64(time.Second))
	if ahead := p.due - now; ahead > 0 && ahead < p.minSleep {
		return ctx.Err()
	}
	return host.Sleep(ctx, p.due-now)
}
