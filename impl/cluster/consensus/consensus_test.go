package consensus

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/host/memory"
	"apus/impl/host/real"
)

// The simulator and the tests of package clustercmd run the protocol.

func TestNextChangeOfTheGroup(t *testing.T) {
	ids := func(digits string) (all []uint64) {
		for _, d := range digits {
			all = append(all, uint64(d-'0'))
		}
		return all
	}
	for name, c := range map[string]struct {
		// zones has a letter for each member from 1: a capital if it is leaving, and "-" if it has left. Node 1 leads.
		zones, voters, learners, down string
		do                            action
		id                            uint64
	}{
		"alone":                        {"a", "1", "", "", wait, 0},
		"a new node learns first":      {"ab", "1", "", "", addLearner, 2},
		"two nodes have one voter":     {"ab", "1", "2", "", wait, 0},
		"three nodes vote":             {"abc", "1", "23", "", promoteTwo, 0},
		"only a current node does":     {"abcde", "123", "45", "4", promote, 5},
		"a second voter needs a third": {"abc", "1", "23", "3", wait, 0},
		"or it stops voting again":     {"abc", "12", "3", "3", demote, 2},
		"five voters suffice":          {"abcdef", "12345", "6", "", wait, 0},
		"a voter that is down stays":   {"abcdef", "12345", "6", "5", wait, 0},
		"a new zone gets a voter":      {"aaabbc", "12345", "6", "", promote, 6},
		"and a crowded one loses one":  {"aaabbc", "123456", "", "", demote, 3},
		"the successor comes first":    {"abCd", "123", "4", "", promote, 4},
		"a leaving node stops voting":  {"abCd", "1234", "", "", demote, 3},
		"unless that ends the quorum":  {"abC", "123", "", "2", demote, 2},
		"a leaving leader hands over":  {"Abcd", "1234", "", "2", handOver, 3},
		"so does a locked-out leader":  {"-bc", "123", "", "", handOver, 2},
		"a failed voter is removed":    {"ab-d", "1234", "", "3", remove, 3},
		"a former learner is removed":  {"abc-", "123", "4", "4", remove, 4},
		"the last live peer is needed": {"a-cd", "1234", "", "34", wait, 0},
	} {
		g, members := group{1, ids(c.voters), ids(c.learners), map[uint64]bool{}}, []Member(nil)
		for i, zone := range c.zones {
			if g.current[uint64(i+1)] = true; zone != '-' {
				members = append(members, Member{ID: uint64(i + 1), Zone: string(zone | 0x20), Leaving: zone < 'a'})
			}
		}
		for _, id := range ids(c.down) {
			g.current[id] = false
		}
		do, id := g.next(members)
		assert.Equal(t, []any{c.do, c.id}, []any{do, id}, name)
	}
}

func TestDamagedStateIsRefused(t *testing.T) {
	fsys := memory.New(1<<20, real.Clock{})
	require.NoError(t, Bootstrap(fsys, "/raft", 7, Value{Version: 1, Data: []byte("first")}))
	s, err := load(fsys, "/raft")
	require.NoError(t, err)
	snapshot, err := s.Snapshot()
	require.NoError(t, err)
	first, _ := decode(snapshot.GetData())
	require.Equal(t, Value{Version: 1, Data: []byte("first")}, first.Value)

	good, err := host.ReadFile(fsys, "/raft", maxFile)
	require.NoError(t, err)
	for i := range good {
		flipped := append([]byte{}, good...)
		flipped[i] ^= 1
		for _, bad := range [][]byte{flipped, good[:i]} {
			require.NoError(t, host.ReplaceFile(fsys, "/raft", bad))
			_, err := load(fsys, "/raft")
			require.ErrorContains(t, err, "damaged")
		}
	}
}
