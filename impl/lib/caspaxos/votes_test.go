package caspaxos

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A lagging member is sent OpJoin if and only if it would accept: the first configuration must
// have been offered, and a later one must list the member's incarnation.
func TestLaggingMembersAreSentJoin(t *testing.T) {
	first, rival, second := newConfig(1, 1, "a", "b", "c"), newConfig(1, 2, "a", "x", "c"), newConfig(2, 2, "a", "b", "c")
	for name, c := range map[string]struct {
		cfg        Config
		membership Membership // of device 2
		wantJoin   bool
	}{
		"offered the first config":     {first, Membership{Incarnation: "c", Config: &first}, true},
		"offered nothing":              {first, Membership{Incarnation: "c"}, false},
		"offered another first config": {first, Membership{Incarnation: "c", Config: &rival}, false},
		"joined another first config":  {first, Membership{Incarnation: "c"}.joined(rival), false},
		"joined an earlier config":     {second, Membership{Incarnation: "c"}.joined(first), true},
		"offered an earlier config":    {second, Membership{Incarnation: "c", Config: &first}, true},
		"new in a later config":        {second, Membership{Incarnation: "c"}, true},
		"wiped":                        {second, Membership{}, false},
		"wiped and reinitialized":      {second, Membership{Incarnation: "new"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			_, joins := c.membership.Join(2, c.cfg)
			require.Equal(t, c.wantJoin, joins)
			v := Votes{IDs: []int{0, 1, 2}, Ring: c.cfg.Ring, Responses: map[int]Response{
				0: {Incarnation: "a", Config: &c.cfg, Joined: true},
				1: {Incarnation: "b", Config: &c.cfg, Joined: true},
				2: c.membership.Response(Promise{}, State{}, at(0)),
			}}
			with, without := Step{Ready, c.cfg, nil}, Step{Op: Wait}
			if c.wantJoin {
				with.To, without = []int{2}, Step{OpJoin, c.cfg, []int{2}}
			}
			if c.membership.Joined && c.membership.Config.Equal(&rival) { // both configurations give way to a new one
				next := newConfig(2, 1, "a", "b", "c")
				with, without = Step{OpJoin, next, []int{0, 1, 2}}, Step{OpJoin, next, []int{0, 2}}
			}
			require.Equal(t, with, v.NextStep(), "with a quorum of other members")
			delete(v.Responses, 1)
			require.Equal(t, without, v.NextStep(), "where the quorum depends on it")
		})
	}
}

// Replicas of an encrypted object report different ETags while only some have been rewrapped.
func TestEvaluateIdentifiesEncryptedWritesByIV(t *testing.T) {
	cfg := newConfig(1, 1, "a", "b", "c")
	for name, c := range map[string]struct {
		etag, iv string // of device 2; the others have "old" and "1"
		want     Verdict
	}{
		"identical":                      {"old", "1", Holds},
		"rewrapped":                      {"new", "1", Holds},
		"another write at the same time": {"other", "2", Indeterminate},
		"the same plaintext again":       {"old", "2", Indeterminate},
		"no IV reported":                 {"old", "", Holds},
		"no IV and another ETag":         {"new", "", Indeterminate},
	} {
		t.Run(name, func(t *testing.T) {
			v := Votes{IDs: []int{0, 1, 2}, Responses: map[int]Response{}}
			for id, s := range []State{{ETag: "old", IV: "1"}, {ETag: "old", IV: "1"}, {ETag: c.etag, IV: c.iv}} {
				s.Time, s.Exists = at(1), true
				v.Responses[id] = Response{Config: &cfg, Joined: true, State: s}
			}
			got, _ := v.Evaluate(cfg, func(State) bool { return true })
			require.Equal(t, c.want, got)
		})
	}
}

func TestUnanimous(t *testing.T) {
	first, second, sole := newConfig(1, 1, "a", "b", "c"), newConfig(2, 2, "a", "b", "c"), newConfig(1, 1, "a")
	in := func(c *Config) Response { return Response{Config: c, Joined: true} }
	for name, c := range map[string]struct {
		ids       []int
		responses map[int]Response
		want      *Config
	}{
		"all vote":               {[]int{0, 1, 2}, map[int]Response{0: in(&first), 1: in(&first), 2: in(&first)}, &first},
		"one is down":            {[]int{0, 1, 2}, map[int]Response{0: in(&first), 2: in(&first)}, &first},
		"two are down":           {[]int{0, 1, 2}, map[int]Response{0: in(&first)}, nil},
		"one has been emptied":   {[]int{0, 1, 2}, map[int]Response{0: in(&first), 1: in(&first), 2: {}}, nil},
		"one lags":               {[]int{0, 1, 2}, map[int]Response{0: in(&second), 1: in(&second), 2: in(&first)}, nil},
		"the ring has moved one": {[]int{0, 1, 3}, map[int]Response{0: in(&first), 1: in(&first)}, nil},
		"the ring has grown":     {[]int{0, 1, 2}, map[int]Response{0: in(&sole)}, nil},
		"there are no voters":    {[]int{0, 1, 2}, map[int]Response{0: {}, 1: {}, 2: {}}, nil},
	} {
		require.Equal(t, c.want, (&Votes{IDs: c.ids, Responses: c.responses}).Unanimous(), name)
	}
}
