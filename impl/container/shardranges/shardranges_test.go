package shardranges

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/swift"
)

// bounds are the bounds of random ranges. names has one name between each two of them.
var (
	bounds = []string{"", "b", "d", "f", "h", "j", ""}
	names  = []string{"a", "c", "e", "g", "i", "k"}
)

func holds(r broker.ShardRange, name string) bool {
	return r.Lower < name && (r.Upper == "" || name <= r.Upper)
}

func at(seconds int) swift.Timestamp { return swift.NewTimestamp(int64(seconds)*100000, 0) }

func newRange(name, lower, upper string, state int, objects int64) broker.ShardRange {
	r := broker.NewShardRange(".shards_a/"+name, lower, upper, at(1))
	r.State, r.ObjectCount = state, objects
	return r
}

func randomRanges(rng *rand.Rand, n int) (ranges []broker.ShardRange) {
	states := []int{broker.ShardCreated, broker.ShardCleaved, broker.ShardActive, broker.ShardActive, broker.ShardShrinking}
	for i := range n {
		lower := rng.IntN(len(names))
		upper := min(lower+1+rng.IntN(3), len(names))
		r := newRange(fmt.Sprint(i), bounds[lower], bounds[upper], states[rng.IntN(len(states))], rng.Int64N(2))
		r.Timestamp = at(1 + rng.IntN(4)).Normal()
		ranges = append(ranges, r)
	}
	return broker.CombineShardRanges(ranges)
}

func forSeeds(t *testing.T, test func(*rand.Rand)) {
	seed := uint64(0)
	t.Cleanup(func() { t.Log("last seed:", seed) })
	for ; seed < 300; seed++ {
		test(rand.New(rand.NewPCG(seed, 0)))
	}
}

// A name is in a gap if and only if it is in the namespace and no range covers it.
func TestGaps(t *testing.T) {
	forSeeds(t, func(rng *rand.Rand) {
		ranges, within := randomRanges(rng, rng.IntN(7)), broker.ShardRange{}
		if rng.IntN(2) == 0 {
			within = randomRanges(rng, 1)[0]
		}
		gaps := Gaps(ranges, within)
		for _, name := range names {
			covered := slices.ContainsFunc(ranges, func(r broker.ShardRange) bool { return r.State != broker.ShardShrinking && holds(r, name) })
			inGap := slices.ContainsFunc(gaps, func(g Gap) bool { return holds(broker.ShardRange{Lower: g.Lower, Upper: g.Upper}, name) })
			require.Equal(t, holds(within, name) && !covered, inGap, name)
		}
		for i, g := range gaps {
			require.True(t, g.Upper == "" || g.Lower < g.Upper, "empty gap")
			require.True(t, i == 0 || gaps[i-1].Upper < g.Lower, "adjacent gaps")
		}
	})
}

func TestNeighbor(t *testing.T) {
	const active, created = broker.ShardActive, broker.ShardCreated
	for _, tt := range []struct {
		gap           Gap
		before, after int
		want          string
	}{
		{Gap{"b", "d"}, active, active, "after"}, {Gap{"b", "d"}, active, created, "before"}, {Gap{"b", "d"}, created, created, ""},
		{Gap{"b", ""}, active, active, "before"}, {Gap{"", "d"}, active, created, ""}, {Gap{"", ""}, active, active, ""},
	} {
		r, ok := tt.gap.Neighbor([]broker.ShardRange{newRange("before", "", "b", tt.before, 0), newRange("after", "d", "", tt.after, 0)})
		require.Equal(t, tt.want, r.Path().Container, tt)
		require.Equal(t, tt.want != "", ok, tt)
	}
}

// Each pair of ranges that share a name is reported exactly once, unless it is expected.
func TestOverlaps(t *testing.T) {
	pair := func(a, b broker.ShardRange) string { return min(a.Name, b.Name) + " " + max(a.Name, b.Name) }
	expected := func(a, b broker.ShardRange) bool { return a.Timestamp == b.Timestamp }
	forSeeds(t, func(rng *rand.Rand) {
		ranges := randomRanges(rng, rng.IntN(7))
		var want, got []string
		for i, a := range ranges {
			for _, b := range ranges[:i] {
				if slices.ContainsFunc(names, func(n string) bool { return holds(a, n) && holds(b, n) }) && !expected(a, b) {
					want = append(want, pair(a, b))
				}
			}
		}
		for _, group := range Overlaps(ranges, expected) {
			for _, r := range group[1:] {
				got = append(got, pair(group[0], r))
			}
		}
		require.ElementsMatch(t, want, got)
	})
}

// However the search is interrupted, the ranges cover the namespace and have the right sizes.
func TestFind(t *testing.T) {
	forSeeds(t, func(rng *rand.Rand) {
		var objects []string
		for i := range rng.IntN(40) {
			objects = append(objects, fmt.Sprintf("c%02d", i))
		}
		nth := func(after string, n int64) (string, error) {
			i, _ := slices.BinarySearch(objects, after+"\x00")
			if i += int(n) - 1; i < len(objects) {
				return objects[i], nil
			}
			return "", nil
		}
		l := Limits{RowsPerShard: 1 + rng.Int64N(9)}
		l.MinimumShardSize = 1 + rng.Int64N(l.RowsPerShard)
		s := Search{Own: broker.ShardRange{Lower: bounds[rng.IntN(2)], Upper: bounds[5+rng.IntN(2)]}, Objects: int64(len(objects)), Limit: rng.IntN(4)}
		for lower := s.Own.Lower; !s.Complete(); {
			found, err := l.Find(s, nth)
			require.NoError(t, err)
			require.True(t, len(found) > 0 && (s.Limit == 0 || len(found) <= s.Limit))
			for _, f := range found {
				r := newRange("r", f.Lower, f.Upper, broker.ShardFound, f.Objects)
				held := int64(len(slices.DeleteFunc(slices.Clone(objects), func(name string) bool { return !holds(r, name) })))
				require.Equal(t, Found{len(s.Existing), lower, f.Upper, held}, f)
				if f.Upper != s.Own.Upper {
					require.Equal(t, l.RowsPerShard, held)
				} else {
					require.True(t, held < l.RowsPerShard+l.MinimumShardSize && (f.Index == 0 || held >= l.MinimumShardSize))
				}
				s.Existing, lower = append(s.Existing, r), f.Upper
			}
		}
	})
}

// line returns adjacent ranges with the given numbers of objects. A negative number is that of a
// shrinking range.
func line(objects ...int64) (ranges []broker.ShardRange) {
	for i, n := range objects {
		r := newRange(fmt.Sprint(i), bounds[i], bounds[i+1], broker.ShardActive, max(n, -n))
		if n < 0 {
			r.State = broker.ShardShrinking
		}
		ranges = append(ranges, r)
	}
	ranges[len(ranges)-1].Upper = ""
	return ranges
}

func TestCompactions(t *testing.T) {
	root := newRange("root", "", "", broker.ShardSharded, 0)
	for _, tt := range []struct {
		shards               []broker.ShardRange
		shrinking, expanding int
		want                 string
	}{
		{line(10, 10), 1, -1, ""}, {line(9, 10), 1, -1, "0>1"}, {line(10, 9), 1, -1, ""},
		{line(9, 41), 1, -1, "0>1"}, {line(9, 42), 1, -1, ""},
		{line(1), 1, -1, "0>root"}, {line(1, 1), 1, -1, "0>1"}, {line(1, 1), 2, -1, "0>1>root"},
		{line(1, 1, 1, 1), 1, -1, "0>1 2>3"}, {line(1, 1, 1, 1), 1, 1, "0>1"}, {line(1, 1, 1, 20), -1, -1, "0>1>2>3"},
		{line(-1, 20, 1, 20), 1, 1, "begun0>1"},
		{slices.Delete(line(1, 1, 1), 1, 2), 2, -1, ""}, // a gap
	} {
		var got []string
		for _, c := range (Limits{ShrinkThreshold: 10, ExpansionLimit: 50, MaxShrinking: tt.shrinking, MaxExpanding: tt.expanding}).Compactions(root, tt.shards) {
			text := ""
			if c.Begun() {
				text = "begun"
			}
			for _, r := range c.Donors {
				text += r.Path().Container + ">"
			}
			got = append(got, text+c.Acceptor.Path().Container)
		}
		require.Equal(t, tt.want, strings.Join(got, " "), tt)
	}
}

// Compactions respect the limits, and leave neither gaps nor overlaps.
func TestCompactionsKeepCover(t *testing.T) {
	root := newRange("root", "", "", broker.ShardSharded, 0)
	forSeeds(t, func(rng *rand.Rand) {
		objects := make([]int64, 1+rng.IntN(len(names)))
		for i := range objects {
			objects[i] = rng.Int64N(15)
		}
		l := Limits{ShrinkThreshold: 10, ExpansionLimit: 10 + rng.Int64N(30), MaxShrinking: 1 + rng.IntN(4), MaxExpanding: 1 + rng.IntN(3)}
		after := line(objects...)
		found := l.Compactions(root, after)
		require.LessOrEqual(t, len(found), l.MaxExpanding)
		for _, c := range found {
			rows := c.Acceptor.Rows()
			for _, r := range c.Donors {
				require.Less(t, r.Rows(), l.ShrinkThreshold)
				rows += r.Rows()
			}
			require.LessOrEqual(t, rows, l.ExpansionLimit)
			require.LessOrEqual(t, len(c.Donors), l.MaxShrinking)
			after = broker.CombineShardRanges(after, c.Ranges(at(0))) // even if the clock is behind
			require.False(t, slices.ContainsFunc(after, func(r broker.ShardRange) bool { return r.Name == c.Donors[0].Name && r.Epoch == nil }))
		}
		after = slices.DeleteFunc(after, func(r broker.ShardRange) bool { return r.State != broker.ShardActive })
		require.Empty(t, Gaps(after, root))
		require.Empty(t, Overlaps(after, nil))
	})
}

// rank returns a text that sorts complete paths by preference.
func rank(path []broker.ShardRange) string {
	cleaved, objects, stamps := "~", int64(0), []string{}
	for _, r := range slices.Backward(path) {
		if !IsCleaved(r) {
			cleaved = cmp.Or(r.Lower, "0")
		}
		objects, stamps = objects+r.ObjectCount, append(stamps, r.Timestamp)
	}
	stamps = slices.Compact(slices.Sorted(slices.Values(stamps)))
	return fmt.Sprint(cleaved, objects, 9-len(stamps), slices.Max(stamps))
}

// BestPath is as good as the best that an exhaustive search finds.
func TestBestPath(t *testing.T) {
	key := func(path []broker.ShardRange) (text string) {
		for _, r := range path {
			text += r.Name
		}
		return text
	}
	complete := 0
	forSeeds(t, func(rng *rand.Rand) {
		ranges, ranks := randomRanges(rng, rng.IntN(24)), map[string]string{}
		best := ""
		var walk func(path []broker.ShardRange, lower string)
		walk = func(path []broker.ShardRange, lower string) {
			for _, r := range ranges {
				switch next := append(slices.Clone(path), r); {
				case r.Lower != lower || r.State == broker.ShardShrinking:
				case r.Upper == "":
					ranks[key(next)], best = rank(next), max(best, rank(next))
				default:
					walk(next, r.Upper)
				}
			}
		}
		walk(nil, "")
		got := BestPath(ranges)
		require.Equal(t, best, ranks[key(got)])
		require.Equal(t, best == "", got == nil)
		complete += min(len(got), 1)
	})
	require.Greater(t, complete, 100)
}

// Two sets of ranges with the same bounds form 2^n paths.
func TestBestPathAmongMany(t *testing.T) {
	const n = 300
	var ranges []broker.ShardRange
	for i := range 2 * n {
		r := newRange(fmt.Sprint(i), fmt.Sprintf("%03d", i/2), fmt.Sprintf("%03d", i/2+1), broker.ShardActive, 1)
		if i%2 == 1 {
			r.Timestamp = at(1 + i).Normal()
		}
		ranges = append(ranges, r)
	}
	ranges[0].Lower, ranges[1].Lower, ranges[2*n-2].Upper, ranges[2*n-1].Upper = "", "", "", ""
	got := BestPath(ranges)
	require.Len(t, got, n)
	for _, r := range got {
		require.Equal(t, at(1).Normal(), r.Timestamp)
	}
}

func TestNames(t *testing.T) {
	forSeeds(t, func(rng *rand.Rand) {
		root := swift.Path{Account: "a-b"}
		for range 1 + rng.IntN(5) {
			root.Container += []string{"-", "c", "é", "7", ".", " "}[rng.IntN(6)]
		}
		name := ChildName(root, root.Container, swift.NewTimestamp(rng.Int64N(1e14), 0), rng.IntN(1000))
		got, ok := ParseName(name.String())
		require.True(t, ok, name)
		require.Equal(t, name, got)

		parent, child := broker.ShardRange{Name: root.Account + "/" + root.Container}, broker.ShardRange{Name: name.String()}
		grandchild := broker.ShardRange{Name: ChildName(root, child.Path().Container, name.Timestamp, 0).String()}
		require.True(t, IsChild(child, parent) && IsChild(grandchild, child))
		require.False(t, IsChild(parent, child) || IsChild(grandchild, parent))
		related := RelatedTo([]broker.ShardRange{child})
		require.True(t, related(parent) && related(grandchild))
		require.False(t, related(child) || RelatedTo([]broker.ShardRange{parent})(grandchild))
	})
	for _, text := range []string{"", "a/c", "a/h-1-2", "a/c-h-x-2", "a/c-h-1-x", "c-h-1-2"} {
		_, ok := ParseName(text)
		require.False(t, ok, text)
	}
}

func TestLimits(t *testing.T) {
	read := func(text string) Limits {
		f, err := config.Parse("[s]\n"+text, "x.conf")
		require.NoError(t, err)
		return ReadLimits(f.Section("s"))
	}
	for text, want := range map[string]Limits{
		"":                                 {1000000, 500000, 100000, 100000, 750000, 1, -1},
		"shard_container_threshold = 1000": {1000, 500, 100, 100, 750, 1, -1},
		"shard_shrink_point = 5\nshard_shrink_merge_point = 5\nexpansion_limit = 9\nrows_per_shard = 250000": {1000000, 250000, 50000, 50000, 9, 1, -1},
	} {
		require.Equal(t, want, read(text))
		require.NoError(t, want.Validate())
	}
	for _, text := range []string{"minimum_shard_size = 500001", "shrink_threshold = 100001", "rows_per_shard = 1000000", "expansion_limit = 1000000"} {
		require.ErrorContains(t, read(text).Validate(), strings.Replace(text, "= ", "(", 1)+") must be <")
	}
}
