package iam

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/host"
)

// source is a value that takes a while to read.
type source struct {
	value, reads atomic.Int64
	down         atomic.Bool
	delay        time.Duration
}

func (s *source) load(ctx context.Context) (*int64, int, error) {
	s.reads.Add(1)
	v := s.value.Load()
	if err := host.Sleep(ctx, s.delay); err != nil || s.down.Load() {
		return nil, 0, errors.New("down")
	}
	return &v, 0, nil
}

// However slow the reads are, no request that begins MaxAge after a change gets the old value.
func TestChangeIsSeenWithinMaxAge(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Second, loadTimeout - 1} {
		for changeAt := time.Millisecond; changeAt < 2*MaxAge; changeAt += 1700 * time.Millisecond {
			synctest.Test(t, func(t *testing.T) {
				c, s := newCache[int, int64](time.Hour, 1<<20), &source{delay: delay}
				time.AfterFunc(changeAt, func() { s.value.Store(1) })
				var g sync.WaitGroup
				for at := time.Duration(0); at < 4*MaxAge; at += 100 * time.Millisecond {
					g.Go(func() {
						time.Sleep(at)
						v, _, err := c.get(t.Context(), 0, 0, s.load)
						if assert.NoError(t, err) && at >= changeAt+MaxAge {
							assert.EqualValues(t, 1, *v, "delay %v, change at %v, request at %v", delay, changeAt, at)
						}
					})
				}
				g.Wait()
				assert.LessOrEqual(t, s.reads.Load(), int64(4*MaxAge/refreshAge))
			})
		}
	}
}

func TestGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s := newCache[int, int64](time.Minute, 1<<20), &source{}
		for at := range 700 {
			_, _, err := c.get(t.Context(), 0, 0, s.load)
			require.Equal(t, at >= 600, err != nil, "after %d tenths of a second", at)
			if s.down.Store(true); at == 599 {
				assert.Less(t, s.reads.Load(), int64(60))
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
}

func TestGracePeriodEndsWithTheOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s := newCache[int, int64](time.Hour, 1<<20), &source{delay: time.Second}
		for _, down := range []bool{false, true} {
			s.down.Store(down)
			_, _, err := c.get(t.Context(), 0, 0, s.load)
			require.NoError(t, err)
			time.Sleep(MaxAge)
		}
		s.down.Store(false)
		s.value.Store(1)
		time.Sleep(MaxAge)
		var g sync.WaitGroup
		for range 2 { // one of them finds the other's load in progress
			g.Go(func() {
				if v, _, err := c.get(t.Context(), 0, 0, s.load); assert.NoError(t, err) {
					assert.EqualValues(t, 1, *v)
				}
			})
		}
		g.Wait()
	})
}

func TestForgetOutlastsARead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s := newCache[int, int64](0, 1<<20), &source{delay: time.Second}
		time.AfterFunc(time.Millisecond, func() { s.value.Store(1); c.forget(0) })
		_, _, _ = c.get(t.Context(), 0, 0, s.load)
		v, _, err := c.get(t.Context(), 0, 0, s.load)
		require.NoError(t, err)
		assert.EqualValues(t, 1, *v)
	})
}

func TestUnknownKeysAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, known := newCache[int, int64](0, 1<<20), &source{}
		_, _, _ = c.get(t.Context(), -1, 0, known.load)
		var running atomic.Int64
		var g sync.WaitGroup
		for i := range 30_000 {
			g.Go(func() {
				_, _, _ = c.get(t.Context(), i, 0, func(context.Context) (*int64, int, error) {
					defer running.Add(-1)
					assert.LessOrEqual(t, running.Add(1), int64(maxMisses))
					time.Sleep(time.Millisecond)
					return nil, 0, nil
				})
			})
		}
		g.Wait()
		assert.LessOrEqual(t, c.absent.Len(), absentBytes/entryBytes)
		assert.Empty(t, c.loads)
		_, _, _ = c.get(t.Context(), -1, 0, known.load)
		assert.EqualValues(t, 1, known.reads.Load())
	})
}

func TestFailureIsRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s := newCache[int, int64](0, 1<<20), &source{}
		s.down.Store(true)
		for range 50 {
			_, _, err := c.get(t.Context(), 0, 0, s.load)
			require.Error(t, err)
		}
		assert.EqualValues(t, 1, s.reads.Load())
		s.down.Store(false)
		time.Sleep(retryAge)
		_, _, err := c.get(t.Context(), 0, 0, s.load)
		require.NoError(t, err)
	})
}
