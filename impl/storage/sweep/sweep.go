// Package sweep provides scheduling and rate limiting for the daemons that repeatedly scan all
// of a node's disks.
package sweep

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/host/throttle"
	"apus/impl/lib/panics"
)

// Every calls sweep once per interval until ctx is done. The first call happens at a random
// point of the first interval, so that the nodes of a cluster do not all start together. A
// pass that overruns the interval is followed immediately by the next. Each pass that
// completes without an error is reported to ev. A panic ends only its pass.
func Every(ctx context.Context, interval time.Duration, log *slog.Logger, ev *event.Sink, sweep func() error) {
	wait := time.Duration(rand.Float64() * float64(interval))
	for host.Sleep(ctx, wait) == nil {
		watch := host.StartStopwatch()
		err := panics.Catch(log, "a pass", sweep)
		took := watch.Elapsed()
		if err == nil && ctx.Err() == nil {
			ev.EmitPass(event.Pass{Duration: took})
		}
		wait = interval - took
	}
}

const (
	defaultRate     = 50   // items per second
	defaultSlowdown = 0.01 // seconds
	assumedItemTime = 0.01 // seconds per item that the slowdown option assumes
)

// ReadPause returns how long to wait after each item to stay within the per-second limit in
// the option named rate, where 0 means no limit. The deprecated option slowdown gives the wait
// directly and applies if rate is not set.
func ReadPause(s *config.Section, rate string, log *slog.Logger) time.Duration {
	perSecond := float64(defaultRate)
	if _, old := s.Lookup("slowdown"); old {
		log.Warn("The slowdown option is deprecated in favor of " + rate)
		perSecond = 1 / (s.Float("slowdown", defaultSlowdown, 0, 1e6) + assumedItemTime)
	}
	if perSecond = s.Float(rate, perSecond, 0, 1e6); perSecond <= 0 {
		return 0
	}
	return time.Duration(float64(time.Second) / perSecond)
}

// NewLimiter returns the limiter for a pass over files or bytes. A rate of 0 means no limit.
func NewLimiter(perSecond float64) *throttle.Limiter {
	return throttle.New(throttle.Config{PerSecond: perSecond, CatchUp: time.Second})
}

// Quiet keeps the logs of an idle daemon short. The zero value is ready for concurrent use.
type Quiet struct{ wasIdle atomic.Bool }

// Level returns the log level for the statistics of a pass that has just ended. It is debug if that pass and the
// previous one were idle: they have changed nothing, and nothing has failed.
func (q *Quiet) Level(idle bool) slog.Level {
	if q.wasIdle.Swap(idle) && idle {
		return slog.LevelDebug
	}
	return slog.LevelInfo
}
