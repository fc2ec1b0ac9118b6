package quorum

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
)

// Two successive configurations of three devices.
const (
	first  Config = "3.1.a"
	second Config = "3.2.b"
)

func at(ticks int64) swift.Timestamp { return swift.NewTimestamp(ticks, 0) }

// written returns the state after a PUT.
func written(ticks int64) State { return State{Data: at(ticks), Meta: at(ticks), Type: at(ticks)} }

// deleted returns the state after a DELETE, or with 0 that of an object that was never written.
func deleted(ticks int64) State {
	s := written(ticks)
	s.Deleted = true
	return s
}

// posted returns the state after a PUT and a POST.
func posted(data, meta int64) State { return State{Data: at(data), Meta: at(meta), Type: at(data)} }

func voter(s State) Vote { return Vote{State: s, Config: first} }

// promised returns the vote of a device that has promised a ballot to a proposer that knows s.
func promised(s State, ballot int64) Vote { return Vote{State: s, Config: first, Promised: at(ballot)} }

// inDoubt returns the vote of a device that received s after it had promised a higher ballot.
func inDoubt(s State) Vote { return Vote{State: s, Config: first, Promised: at(99), Doubt: true} }

func TestQuorumIsMajorityOfOneConfig(t *testing.T) {
	for name, c := range map[string]struct {
		configs []Config
		want    Config
	}{
		"no votes":                    {nil, ""},
		"one of one":                  {[]Config{"1.1.a"}, "1.1.a"},
		"one of two":                  {[]Config{"2.1.a"}, ""},
		"one of three":                {[]Config{first}, ""},
		"two of three":                {[]Config{first, first}, first},
		"two of four":                 {[]Config{"4.1.a", "4.1.a"}, ""},
		"three of four":               {[]Config{"4.1.a", "4.1.a", "4.1.a"}, "4.1.a"},
		"a voter and two handoffs":    {[]Config{"", first, ""}, ""},
		"only handoffs":               {[]Config{"", "", ""}, ""},
		"two epochs":                  {[]Config{first, second}, ""},
		"one epoch, other members":    {[]Config{first, "3.1.b"}, ""},
		"after a vote of another":     {[]Config{first, second, "", second}, second},
		"a size that is not a number": {[]Config{"x.1.a", "x.1.a"}, ""},
		"a negative size":             {[]Config{"-3.1.a", "-3.1.a"}, ""},
	} {
		var votes []Vote
		for _, config := range c.configs {
			votes = append(votes, Vote{Config: config})
		}
		require.Equal(t, c.want, Of(votes, Any), name)
		require.Equal(t, c.want != "", Exists(votes), name)
	}
}

func TestOnlyMatchingVotesCount(t *testing.T) {
	live, gone := voter(written(1)), voter(deleted(2))
	isDeleted := func(v Vote) bool { return v.Deleted }
	require.True(t, Has([]Vote{live, gone, gone}, isDeleted))
	require.False(t, Has([]Vote{live, live, gone}, isDeleted))
}

func TestCovers(t *testing.T) {
	digest := func(ticks int64, text string) State {
		s := written(ticks)
		s.Digest = text
		return s
	}
	commit, retyped, nonce := posted(1, 3), posted(1, 2), written(1)
	commit.Commit, retyped.Type, nonce.Data = true, at(2), at(1).WithNonce(0)
	for name, c := range map[string]struct {
		a, b               State
		aCoversB, bCoversA bool
	}{
		"equal":                            {written(1), written(1), true, true},
		"newer data":                       {written(2), written(1), true, false},
		"newer by its offset":              {nonce, written(1), true, false},
		"newer metadata":                   {posted(1, 2), written(1), true, false},
		"newer content type":               {retyped, posted(1, 2), true, false},
		"newer data, older metadata":       {written(2), posted(1, 3), false, false},
		"newer metadata, older type":       {posted(1, 3), retyped, false, false},
		"data and no write":                {written(1), deleted(0), true, false},
		"data after a tombstone":           {written(3), deleted(2), true, false},
		"a tombstone before a POST":        {deleted(2), posted(1, 3), true, false},
		"a commit and its abort":           {commit, posted(1, 3), false, false},
		"a POST after a commit":            {posted(1, 4), commit, true, false},
		"the same digest":                  {digest(1, "x"), digest(1, "x"), true, true},
		"different data at one timestamp":  {digest(1, "x"), digest(1, "y"), false, false},
		"different data at two timestamps": {digest(2, "x"), digest(1, "y"), true, false},
		"a missing digest":                 {digest(1, "x"), written(1), true, true},
	} {
		require.Equal(t, c.aCoversB, c.a.Covers(c.b), name)
		require.Equal(t, c.bCoversA, c.b.Covers(c.a), "%s, reversed", name)
	}
}

func TestFreshAndStable(t *testing.T) {
	s := written(5)
	has, older, newer := voter(s), voter(written(4)), voter(written(6))
	for name, c := range map[string]struct {
		votes         []Vote
		fresh, stable bool
	}{
		"no votes":                     {nil, false, false},
		"on all":                       {[]Vote{has, has, has}, true, true},
		"on the two that respond":      {[]Vote{has, has}, true, true},
		"on the only one to respond":   {[]Vote{has}, false, false},
		"on a minority":                {[]Vote{has, older, older}, true, false},
		"on a voter and two handoffs":  {[]Vote{has, {State: s}, {State: s}}, false, false},
		"in two configurations":        {[]Vote{has, {State: s, Config: second}}, false, false},
		"overwritten on a minority":    {[]Vote{has, has, newer}, true, true},
		"overwritten on one of two":    {[]Vote{has, newer}, false, true},
		"overwritten on a majority":    {[]Vote{has, newer, newer}, false, true},
		"deleted on a majority":        {[]Vote{has, voter(deleted(6)), voter(deleted(6))}, false, true},
		"newer metadata on a majority": {[]Vote{has, voter(posted(5, 6)), voter(posted(5, 6))}, false, true},
		"between two other states":     {[]Vote{older, has, newer}, true, true},

		"promised to who knows it":       {[]Vote{promised(s, 9), promised(s, 9)}, true, true},
		"one of two in doubt":            {[]Vote{has, inDoubt(s)}, true, false},
		"one of three in doubt":          {[]Vote{has, inDoubt(s), has}, true, true},
		"in doubt, and the third is old": {[]Vote{has, inDoubt(s), older}, true, false},
		"all in doubt":                   {[]Vote{inDoubt(s), inDoubt(s), inDoubt(s)}, true, true},
		"in doubt, and the third is new": {[]Vote{inDoubt(s), inDoubt(s), newer}, true, false},
		"passed after an older ballot":   {[]Vote{has, promised(written(6), 4)}, false, true},
		"passed by a conditional write":  {[]Vote{has, promised(written(6), 6)}, false, false},
		"passed after an equal ballot":   {[]Vote{has, promised(written(6), 5)}, false, false},
	} {
		require.Equal(t, c.fresh, Fresh(c.votes, s), "fresh: %s", name)
		require.Equal(t, c.stable, Stable(c.votes, s), "stable: %s", name)
	}
}

// A state that is fresh among the replicas that a read reaches covers every stable state. This test
// tries all combinations of some states on three replicas.
func TestFreshStateCoversStableStates(t *testing.T) {
	states := []State{deleted(0), written(1), posted(1, 2), written(3), posted(3, 4), deleted(5), written(6)}
	n, pairs := len(states), 0
	for i := range n * n * n {
		all := []Vote{voter(states[i%n]), voter(states[i/n%n]), voter(states[i/n/n])}
		for _, reached := range [][]Vote{all, all[:1], all[:2], all[1:], {all[0], all[2]}} {
			for j := range n * n {
				if read, acked := states[j%n], states[j/n]; Stable(all, acked) && Fresh(reached, read) {
					if pairs++; !read.Covers(acked) {
						t.Fatalf("%v is fresh in %v, but %v is stable in %v", read, reached, acked, all)
					}
				}
			}
		}
	}
	require.NotZero(t, pairs)
}

func TestNewest(t *testing.T) {
	require.Zero(t, Newest(nil))
	for name, v := range map[string]Vote{
		"data":         {State: State{Data: at(9)}},
		"metadata":     {State: State{Meta: at(9)}},
		"content type": {State: State{Type: at(9)}},
		"ballot":       {Promised: at(9)},
	} {
		require.Equal(t, at(9), Newest([]Vote{voter(written(8)), v, voter(written(7))}), name)
	}
}

const (
	nowTicks  = 1_790_000_000 * swift.TicksPerSecond
	leadTicks = int64(MaxLead/time.Second) * swift.TicksPerSecond
)

func TestStamp(t *testing.T) {
	for name, c := range map[string]struct {
		newest, want int64 // ticks after now
		ok           bool
	}{
		"no earlier write":    {-nowTicks, 0, true},
		"at the margin":       {-Margin, 0, true},
		"within the margin":   {-Margin + 1, 1, true},
		"the same tick":       {0, Margin, true},
		"at the longest lead": {leadTicks - Margin, leadTicks, true},
		"too far ahead":       {leadTicks - Margin + 1, leadTicks + 1, false},
	} {
		newest := swift.NewTimestamp(nowTicks+c.newest, 1<<64-1)
		got, ok := Stamp(newest, at(nowTicks))
		require.Equal(t, c.ok, ok, name)
		require.Equal(t, c.want, got.Ticks()-nowTicks, name)
		require.True(t, got.After(newest), name)
	}
}

func TestConcurrentStampsDiffer(t *testing.T) {
	seen := map[swift.Timestamp]bool{}
	for range 20 {
		got, _ := Stamp(at(nowTicks), at(nowTicks))
		require.False(t, seen[got], "%v was returned twice", got)
		seen[got] = true
	}
}

func TestAfter(t *testing.T) {
	for name, c := range map[string]struct {
		newest, low, high int64 // ticks after now
		ok                bool
	}{
		"no earlier write":    {-nowTicks, 0, 0, true},
		"at the margin":       {-Margin, 0, 0, true},
		"within the margin":   {-Margin + 1, 1, jitter, true},
		"at the longest lead": {leadTicks - Margin - jitter + 1, leadTicks - jitter + 1, leadTicks, true},
		"too far ahead":       {leadTicks - Margin + 1, leadTicks + 1, leadTicks + jitter, false},
	} {
		seen := map[int64]bool{}
		for range 100 {
			got, ok := After(at(nowTicks+c.newest).WithNonce(7), at(nowTicks))
			lead := got.Ticks() - nowTicks
			require.Equal(t, c.ok, ok, name)
			require.True(t, c.low <= lead && lead <= c.high, "%s: %d ticks after now", name, lead)
			require.Zero(t, got.Offset(), name)
			seen[lead] = true
		}
		require.Equal(t, c.low < c.high, len(seen) > 1, "%s: concurrent writes are spread", name)
	}
}
