package groupcommit

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// addAll adds the items 0 to n-1 at the same instant, in order. It returns the size of each batch, and each item's error and latency.
func addAll(ctx context.Context, n int, send func(batch []int) error) (sizes []int, errs []error, took []time.Duration) {
	var b Batcher[int]
	var mu sync.Mutex
	var callers sync.WaitGroup
	errs, took = make([]error, n), make([]time.Duration, n)
	begun := time.Now()
	for i := range n {
		callers.Go(func() {
			defer func() { _, took[i] = recover(), time.Since(begun) }()
			errs[i] = b.Add(ctx, i, func(ctx context.Context, batch []int) error {
				mu.Lock()
				sizes = append(sizes, len(batch))
				mu.Unlock()
				return errors.Join(send(batch), ctx.Err())
			})
		})
		synctest.Wait()
	}
	callers.Wait()
	return sizes, errs, took
}

func TestBatchesShareTheirResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failed := errors.New("failed")
		sizes, errs, took := addAll(t.Context(), 1+MaxBatch+2, func(batch []int) error {
			time.Sleep(time.Millisecond)
			return map[int]error{1: failed}[batch[0]]
		})
		require.Equal(t, []int{1, MaxBatch, 2}, sizes)
		require.Equal(t, time.Millisecond, took[0])
		for i, err := range errs {
			assert.Equal(t, i >= 1 && i <= MaxBatch, errors.Is(err, failed), i)
		}
	})
}

func TestSlowBatchDelaysTheNextOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, _, took := addAll(t.Context(), 3, func(batch []int) error {
			time.Sleep(map[int]time.Duration{0: time.Hour}[batch[0]])
			return nil
		})
		require.Equal(t, []time.Duration{time.Hour, maxWait, maxWait}, took)
	})
}

func TestBatchIsSentAlthoughItsCallersLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		sizes, errs, _ := addAll(ctx, 3, func([]int) error { time.Sleep(time.Second); return nil })
		require.Equal(t, []int{1, 2}, sizes)
		require.Equal(t, []error{nil, nil, context.DeadlineExceeded}, errs)
	})
}

func TestPanicFailsTheBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, errs, _ := addAll(t.Context(), 3, func([]int) error { time.Sleep(time.Millisecond); panic("bug") })
		require.ErrorIs(t, errs[2], errPanicked)
	})
}
