package quorum

import (
	"math/rand/v2"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/lib/caspaxos"
	"apus/impl/swift"
)

func parse(text string) (Vote, bool) { return Parse(http.Header{Header: {text}}) }

// wireForms are fixed, because servers of different releases exchange them.
var wireForms = map[string]Vote{
	",,,,,,":                                 {},
	"3.1.a,d,,,,,":                           voter(deleted(0)),
	"3.1.a,,0000000000.00005,,,,":            voter(written(5)),
	"3.1.a,dl,,,,0000000000.00005,":          {State: State{Deleted: true}, LostIn: first, Promised: at(5)},
	",c,,,,,a,b":                             {State: State{Commit: true, Digest: "a,b"}},
	"3.1.a,u,,,,0000000000.00099,":           inDoubt(State{}),
	",,0000000000.00005,,0000000000.00000,,": {State: State{Data: at(5), Meta: at(5)}},
	"3.2.b,dcur.0.17,0000000000.00001_5c00000000070000,0000000000.00003,0000000000.00002,0000000000.00004,etag": {
		State{at(1).WithNonce(7), at(3), at(2), true, true, false, "etag"}, second, at(4), true, ".0.17", true, false, "", 0,
	},
}

func TestWireFormat(t *testing.T) {
	for text, want := range wireForms {
		require.Equal(t, text, want.String())
		got, ok := parse(text)
		require.True(t, ok, text)
		require.Equal(t, want, got, text)
	}
}

func TestInvalidVoteCountsForNothing(t *testing.T) {
	for _, text := range []string{
		"", "10", "3.1.a,,,,,", "3.1.a,,x,,,,", "3.1.a,,1,x,,,", "3.1.a,,1,,x,,", "3.1.a,,1,,,x,", "3.1.a,,-1,,,,", "3.1.a,,1_g,,,,",
	} {
		v, ok := parse(text)
		require.False(t, ok, text)
		require.Zero(t, v, text)
	}
	_, ok := Parse(http.Header{})
	require.False(t, ok, "Python Swift sends no vote")
}

func TestRandomVotesRoundTrip(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	flag := func() bool { return rng.IntN(2) == 0 }
	for range 2000 {
		// There are few choices, so that timestamps are often equal and are omitted.
		choices := []swift.Timestamp{
			{}, at(swift.MaxTicks), at(rng.Int64N(swift.MaxTicks)), swift.NewTimestamp(rng.Int64N(2), rng.Uint64()),
		}
		timestamp := func() swift.Timestamp { return choices[rng.IntN(len(choices))] }
		want := Vote{
			State{timestamp(), timestamp(), timestamp(), flag(), flag(), flag(), []string{"", "dcu", ",a,"}[rng.IntN(3)]},
			[]Config{"", first}[rng.IntN(2)], timestamp(), flag(), []string{"", ".3.12"}[rng.IntN(2)], flag(), flag(), "", 0,
		}
		got, ok := parse(want.String())
		require.True(t, ok, "%v", want)
		require.Equal(t, want, got)
	}
}

func FuzzParse(f *testing.F) {
	for text := range wireForms {
		f.Add(text)
	}
	f.Add("x,?,1.5,1e3,2_f, 7 ,")
	f.Add("3.1.a,,NaN,,,,")
	f.Fuzz(func(t *testing.T, text string) {
		v, ok := parse(text)
		if !ok {
			require.Zero(t, v)
			return
		}
		again, ok := parse(v.String())
		require.True(t, ok)
		require.Equal(t, v, again)
	})
}

func TestConfigOf(t *testing.T) {
	joined := func(change func(*caspaxos.Config)) Config {
		c := caspaxos.Config{Epoch: 2, Ring: 7, Members: []caspaxos.Member{{ID: 0, Incarnation: "a"}, {ID: 1, Incarnation: "b"}, {ID: 2}}}
		change(&c)
		return ConfigOf(caspaxos.Membership{Config: &c, Joined: true})
	}
	base := joined(func(*caspaxos.Config) {})
	require.Equal(t, Config("3.2.21335b34b0c7ea71"), base, "devices of different releases must agree")
	require.Equal(t, 3, base.size())
	require.Equal(t, base, joined(func(c *caspaxos.Config) { c.Ring++ }), "the ring version does not identify a configuration")
	for name, change := range map[string]func(*caspaxos.Config){
		"epoch":       func(c *caspaxos.Config) { c.Epoch++ },
		"device":      func(c *caspaxos.Config) { c.Members[2].ID++ },
		"incarnation": func(c *caspaxos.Config) { c.Members[2].Incarnation = "c" },
		"size":        func(c *caspaxos.Config) { c.Members = c.Members[:2] },
	} {
		require.NotEqual(t, base, joined(change), name)
	}
	require.Empty(t, ConfigOf(caspaxos.Membership{}))
	known := caspaxos.Config{Epoch: 12, Members: []caspaxos.Member{{ID: 1, Incarnation: "a"}, {ID: 20, Incarnation: "b"}}}
	require.EqualValues(t, "2.12.3e307eefb72f065d", ConfigOf(caspaxos.Membership{Config: &known, Joined: true}), "servers of all releases must agree")
	require.Empty(t, ConfigOf(caspaxos.Membership{Config: &caspaxos.Config{Epoch: 1}}), "it has only been offered")
}

func TestRowIsStable(t *testing.T) {
	row := func(replica string, c Config) string { return RowVote(replica, Vote{Config: c}) }
	a, b := row("10.0.0.1:6201/d1", first), row("10.0.0.1:6201/d2", first)
	for name, c := range map[string]struct {
		values []string
		want   bool
	}{
		"no header":                         {nil, false},
		"one replica":                       {[]string{a, ""}, false},
		"two replicas, one object server":   {[]string{a + " " + b}, true},
		"two replicas, two object servers":  {[]string{a, b}, true},
		"one replica, three object servers": {[]string{a, a, a}, false},
		"two configurations":                {[]string{a, row("10.0.0.2:6201/d1", second)}, false},
		"replicas that are not voters":      {[]string{a, row("10.0.0.2:6201/d1", ""), row("10.0.0.3:6201/d1", "")}, false},
	} {
		require.Equal(t, c.want, RowIsStable(c.values), name)
	}
}
