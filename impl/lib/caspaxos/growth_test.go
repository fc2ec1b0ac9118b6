package caspaxos

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// sole returns a partition with the voter 0, and the given primaries.
func sole(t *testing.T, primaries ...int) *moving {
	p := &moving{partition: newPartition()}
	p.ids = []int{0}
	require.Empty(t, p.advance(t, 0))
	p.ids, p.ring = primaries, 5
	return p
}

func TestSoleVoterWaitsForAGroup(t *testing.T) {
	p := sole(t, 0, 1)
	p.passes(2)
	require.Equal(t, [6]int64{1}, p.epochs())
	require.Equal(t, Growing, p.condition())

	p.ids, p.ring, p.down[2] = []int{0, 1, 2}, 6, true
	p.passes(2)
	require.Equal(t, [6]int64{1}, p.epochs(), "a recruit is down")
	require.Equal(t, Ready, p.maintainer(0).Poll().NextStep().Op)

	p.down[2] = false
	p.pass(0)
	require.Equal(t, Complete, p.condition())
	require.Empty(t, p.states[0].Membership.Config.Recruits)
}

// Each device fails at each request of a growth. The partition serves without a recruit, and the sole voter continues when it returns.
func TestGrowthSurvivesOneFailure(t *testing.T) {
	for victim := range 3 {
		for failsAt, reached := 0, true; reached; failsAt++ {
			p, requests := sole(t, 0, 1, 2), 0
			p.before = func() { p.down[victim], requests = p.down[victim] || requests == failsAt, requests+1 }
			p.pass(0)
			where := fmt.Sprintf("device %d fails at request %d", victim, failsAt)
			if reached, p.before = p.down[victim], nil; victim == 0 {
				p.down[0] = false
				require.NotEqual(t, NeedsRepair, p.condition(), where)
			} else {
				p.down[victim], p.removed[victim] = true, true
				require.True(t, p.maintainer(0).Poll().HasQuorum(), where)
				p.ids, p.ring = append(slices.Delete(p.ids, victim, victim+1), 5), 6
			}
			p.passes(5)
			require.Equal(t, Complete, p.condition(), where)
		}
	}
}

// The first recruit votes, the voters move to a configuration that says so, and then that recruit is lost.
func TestSecondRecruitNeedsNoQuorum(t *testing.T) {
	p := sole(t, 0, 1, 2)
	p.before = func() { p.down[2] = p.epochs()[0] > 1 }
	p.pass(0)
	require.Equal(t, [6]int64{3, 3}, p.epochs())
	p.before, p.down[1], p.down[2] = nil, true, false
	require.True(t, p.maintainer(0).Poll().AwaitsHeir())
	p.pass(0)
	require.True(t, p.maintainer(0).Poll().HasQuorum())
}

// A second incarnation lacks the writes for which the first has voted.
func TestRecruitIsOneIncarnation(t *testing.T) {
	r := Config{Epoch: 2, Members: []Member{{0, "a"}, {ID: 1}, {ID: 2}}, Recruits: []Member{{1, "first"}}}
	for incarnation, joins := range map[string]bool{"first": true, "second": false} {
		s, _ := Membership{Incarnation: incarnation}.CatchUp(1, 0, incarnation, r, at(0))
		require.Equal(t, joins, s.Joined, incarnation)
	}
}

func TestSoleVoterOfAnEarlierRelease(t *testing.T) {
	const stored = `{"seat":{"mark":"a","power":3,"turn":2,"roll":{"epoch":1,"ring":1,"members":[{"id":0,"mark":"a"}]},"taken":true,"floor":"0000000000.00000"}}`
	p := sole(t, 0, 1, 2)
	var err error
	p.states[0], err = Parse(fmt.Appendf(nil, "%s %s\n", checksum([]byte(stored)), stored), "")
	require.NoError(t, err)
	p.pass(0)
	require.Equal(t, Complete, p.condition())
}

// A sole voter grows while clients write with any recent ring, messages are lost or late, and one recruit is wiped.
func TestGrowth(t *testing.T) {
	counts := map[string]int{}
	for seed := range seeds(*runs) {
		m := newModel(seed)
		m.n, m.rings, m.handovers, m.reliable = 3, [][]int{{0}}, true, true
		m.reachQuorum(proceed, 0)
		m.reliable = false
		for range 3000 {
			m.growthStep()
			m.checkQuorums()
		}
		m.finishTasks()
		m.hasty = true // the voters need not have reached the ring
		if problems := m.check(); len(problems) > 0 {
			t.Fatalf("seed %d: %s\n%s", seed, strings.Join(problems, "\n"), strings.Join(m.log, "\n"))
		}
		if m.addCounts(counts); len(m.rings) == 3 && m.healthy() {
			counts["grown"]++
		}
	}
	requireCovered(t, counts, "grown")
}

func (m *model) growthStep() {
	switch n := m.rng.IntN(300); {
	case n < 8:
		m.startClient()
	case n < 24:
		m.start(m.replicate)
	case n < 30:
		m.deliverLate()
	case n == 30 && len(m.rings) < 3:
		m.rings, m.powers = append(m.rings, []int{0, 1, 2}[:len(m.rings)+1]), append(m.powers, 1)
	case n == 31:
		m.down = max(m.rng.IntN(9)-6, -1)
	case n == 32 && m.lost == 0 && len(m.rings) == 3:
		id := 1 + m.rng.IntN(2)
		m.logf("%d is wiped", id)
		m.devices[id], m.lost = &device{incarnations: m.devices[id].incarnations + 1}, 1
	default:
		m.resumeTask()
	}
}
