package sweep_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"apus/impl/storage/sweep"
)

func TestLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		p := sweep.NewLimiter(10)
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
		if err := sweep.NewLimiter(0).Wait(t.Context(), 1<<30); err != nil {
			t.Error(err)
		}
	})
}

func TestCoarseLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, p, sleeps := time.Now(), sweep.NewCoarseLimiter(200), 0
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
