// Package throttle slows work down to a number of items per second, such as files, requests or
// bytes. The time spent on the items counts toward the rate.
//
// It uses the token bucket of golang.org/x/time/rate. Unlike that package's Wait, [Limiter.Wait]
// accepts any number of items, and does not fail early when the context's deadline is near.
package throttle

import (
	"context"
	"math"
	"time"

	"golang.org/x/time/rate"

	"apus/impl/host"
)

// Config describes a Limiter.
type Config struct {
	// PerSecond is the rate. Zero means no limit.
	PerSecond float64
	// CatchUp is how much idle time a later burst can make up for. Even without it, one item may
	// proceed at once after an idle time.
	CatchUp time.Duration
	// FirstIsFree lets the first item proceed at once, as Swift's rate limiter does.
	FirstIsFree bool
	// MinSleep skips shorter sleeps, for items that cost less than a wakeup. A later sleep makes
	// up for them.
	MinSleep time.Duration
}

// Limiter limits a rate. It is safe for concurrent use.
type Limiter struct {
	bucket   *rate.Limiter // nil if there is no limit
	watch    host.Stopwatch
	minSleep time.Duration
}

// New returns a Limiter that has no idle time to make up for yet.
func New(c Config) *Limiter {
	if c.PerSecond <= 0 {
		return &Limiter{}
	}
	free := 0
	if c.FirstIsFree {
		free = 1
	}
	catchUp := int(min(c.PerSecond*c.CatchUp.Seconds(), math.MaxInt32-1))
	burst := max(catchUp+free, 1)
	bucket := rate.NewLimiter(rate.Limit(c.PerSecond), burst)
	l := &Limiter{bucket, host.StartStopwatch(), c.MinSleep}
	bucket.ReserveN(l.now(), burst-free) // a new bucket is full
	return l
}

// now returns the time for the bucket, which uses only differences between times.
func (l *Limiter) now() time.Time { return time.Unix(0, 0).Add(l.watch.Elapsed()) }

// Wait accounts for n items and sleeps as long as the rate is exceeded. Call it consistently
// either before or after processing them. It returns ctx's error.
func (l *Limiter) Wait(ctx context.Context, n int) error {
	if l.bucket == nil {
		return ctx.Err()
	}
	var delay time.Duration
	now, burst := l.now(), l.bucket.Burst()
	for ; n > 0; n -= burst { // the bucket refuses more than its burst at once
		delay = l.bucket.ReserveN(now, min(n, burst)).DelayFrom(now)
	}
	delay = delay.Round(time.Microsecond) // the bucket's floats can be off by a nanosecond
	if delay < l.minSleep {
		return ctx.Err()
	}
	return host.Sleep(ctx, delay)
}
