package mutant

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// Of two bugs in one function only the first acts, so they must run apart.
func TestPoolSeparatesConflicts(t *testing.T) {
	pool := NewPool([]uint32{1, 2, 3})
	pool.Conflict = func(a, b uint32) bool { return a+b == 3 }
	pool.Try(1, func(b []uint32, _ int64) Outcome {
		return Outcome{Failed: slices.Contains(b, 2) && !slices.Contains(b, 1), Reached: b}
	}, func(uint32) {})
	require.Equal(t, []uint32{1, 3}, pool.Remaining())
}

func TestPool(t *testing.T) {
	var all []uint32
	for n := range uint32(64) {
		all = append(all, n+1)
	}
	has := slices.Contains[[]uint32]
	for _, c := range []struct {
		name    string
		fails   func([]uint32) bool
		found   []uint32
		maxRuns int
	}{
		{"no bug shows", func([]uint32) bool { return false }, nil, 1},
		{"the seed fails anyway", func([]uint32) bool { return true }, nil, 2},
		{"one bug shows", func(b []uint32) bool { return has(b, 7) }, []uint32{7}, 10},
		{"three bugs show", func(b []uint32) bool { return has(b, 1) || has(b, 30) || has(b, 64) }, []uint32{1, 30, 64}, 26},
		{"two bugs fail only together", func(b []uint32) bool { return has(b, 3) && has(b, 4) }, nil, 48},
	} {
		for seed := range uint64(20) {
			pool, runs := NewPool(all), 0
			var found, last []uint32
			pool.Try(seed, func(b []uint32, _ int64) Outcome {
				runs, last = runs+1, b
				return Outcome{Failed: c.fails(b), Reached: b}
			}, func(bug uint32) {
				require.Equal(t, []uint32{bug}, last, c.name)
				found = append(found, bug)
			})
			require.ElementsMatch(t, c.found, found, c.name)
			require.Len(t, pool.Remaining(), len(all)-len(found), c.name)
			require.LessOrEqual(t, runs, c.maxRuns, c.name)
		}
	}
}

// A bug whose code was not executed has not caused the failure.
func TestPoolBisectsOnlyReachedBugs(t *testing.T) {
	pool, runs := NewPool([]uint32{1, 2, 3, 4, 5, 6, 7, 8}), 0
	pool.Try(1, func(b []uint32, _ int64) Outcome {
		runs++
		return Outcome{Failed: slices.Contains(b, 5), Reached: slices.DeleteFunc(slices.Clone(b), func(bug uint32) bool { return bug != 5 })}
	}, func(uint32) {})
	require.Equal(t, []uint32{1, 2, 3, 4, 6, 7, 8}, pool.Remaining())
	require.Equal(t, 4, runs)
}

// A bug that a run executes for the first time is tried before those that earlier seeds have passed with.
func TestPoolSuspectsNewlyReachedBugs(t *testing.T) {
	var all []uint32
	for n := range uint32(32) {
		all = append(all, n+1)
	}
	pool := NewPool(all)
	for seed := range uint64(40) {
		pool.Try(seed, func(b []uint32, _ int64) Outcome {
			return Outcome{Reached: slices.DeleteFunc(slices.Clone(b), func(bug uint32) bool { return bug == 9 })}
		}, nil)
	}
	var limits []int64
	pool.Try(40, func(b []uint32, maxEvents int64) Outcome {
		limits = append(limits, maxEvents)
		return Outcome{Failed: slices.Contains(b, 9), Reached: b, Events: 1000}
	}, func(uint32) {})
	require.NotContains(t, pool.Remaining(), uint32(9))
	require.Equal(t, []int64{0, 0, 1200, 0}, limits, "all bugs, none, bug 9 until shortly after the failure, and the rest")
}
