package fanout

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all turns
		waits := func(ctx context.Context, entity string) time.Duration {
			begun := time.Now()
			all.take(ctx, entity)()
			return time.Since(begun)
		}
		end := all.take(t.Context(), "a")
		require.Zero(t, waits(t.Context(), "b"), "for another object")
		require.Equal(t, longestTurn, waits(t.Context(), "a"), "for one who does not end")
		leaves, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		require.Equal(t, time.Millisecond, waits(leaves, "a"), "of a client who leaves")
		time.AfterFunc(time.Second, end)
		require.Equal(t, time.Second, waits(t.Context(), "a"))
		synctest.Wait()
		require.Empty(t, all.lines)
	})
}
