package throttle_test

import (
	"context"
	"errors"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host/throttle"
)

func TestLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		p := throttle.New(throttle.Config{PerSecond: 10, CatchUp: time.Second})
		for range 20 {
			time.Sleep(30 * time.Millisecond) // processing time counts towards the rate
			if err := p.Wait(t.Context(), 1); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(start); took != 2*time.Second {
			t.Errorf("20 items at 10 per second took %v", took)
		}
		time.Sleep(time.Minute)
		start = time.Now()
		_ = p.Wait(t.Context(), 15)
		if took := time.Since(start); took != 500*time.Millisecond {
			t.Errorf("15 items after an idle minute took %v", took)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := p.Wait(ctx, 1000); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("at the end of the context: %v", err)
		}
		if err := throttle.New(throttle.Config{}).Wait(t.Context(), 1<<30); err != nil {
			t.Error(err)
		}
	})
}

func TestCoarseLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := throttle.New(throttle.Config{PerSecond: 200, CatchUp: time.Second, MinSleep: 50 * time.Millisecond})
		start, sleeps := time.Now(), 0
		for range 200 {
			before := time.Now()
			if err := p.Wait(t.Context(), 1); err != nil {
				t.Fatal(err)
			} else if time.Since(before) > 0 {
				sleeps++
			}
		}
		if took := time.Since(start); took != time.Second || sleeps != 20 {
			t.Errorf("200 items at 200 per second took %v and %d sleeps", took, sleeps)
		}
	})
}

func TestBursts(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		config throttle.Config
		// How long the first 3 items take, and then 30 items after an idle minute.
		first, afterIdle time.Duration
	}{
		"fixed gap":          {throttle.Config{PerSecond: 10, FirstIsFree: true}, 200 * ms, 2900 * ms},
		"catching up":        {throttle.Config{PerSecond: 4, CatchUp: 5 * time.Second, FirstIsFree: true}, 500 * ms, 2250 * ms},
		"under 1 per second": {throttle.Config{PerSecond: 0.5, CatchUp: time.Second}, 6000 * ms, 58000 * ms},
		"largest rate":       {throttle.Config{PerSecond: math.MaxFloat64, CatchUp: time.Second}, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := throttle.New(c.config)
			timeFor := func(items int) time.Duration {
				start := time.Now()
				for range items {
					require.NoError(t, l.Wait(t.Context(), 1))
				}
				return time.Since(start)
			}
			require.Equal(t, c.first, timeFor(3), name)
			time.Sleep(time.Minute)
			require.Equal(t, c.afterIdle, timeFor(30), name)
		})
	}
}

func TestConcurrentCallersShareTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, l := time.Now(), throttle.New(throttle.Config{PerSecond: 1000, CatchUp: 100 * time.Millisecond})
		var wg sync.WaitGroup
		for range 4 {
			wg.Go(func() { _ = l.Wait(t.Context(), 750) })
		}
		wg.Wait()
		require.Equal(t, 3*time.Second, time.Since(start))
	})
}
