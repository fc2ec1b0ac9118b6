package caspaxos

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
)

// batchWorld has the devices 0 to 3, of which the last is no primary, and the partitions 0 and 1.
type batchWorld struct {
	states  [4][2]*VoterState
	hasData bool                                  // device 3 has data of partition 1
	before  func(id int, b *Batch) (respond bool) // may be nil
}

func newBatchWorld() *batchWorld {
	w := &batchWorld{}
	for id := range w.states {
		w.states[id] = [2]*VoterState{NonVoter(1), NonVoter(1)}
	}
	return w
}

func (w *batchWorld) vote(id int, p uint32, req Request) Response {
	if req.Device, req.Power = id, 1; req.Survey {
		return Response{HasData: w.hasData && p == 1}
	}
	return w.states[id][p].Handle(&req, "", State{}, swift.Timestamp{})
}

func (w *batchWorld) bootstrap(t *testing.T) {
	b := Bootstrapper{Ring: 1, Devices: []int{0, 1, 2, 3}, Primaries: func(uint32) []int { return []int{0, 1, 2} }}
	b.Send = func(requests map[int]*Request) map[int]Response {
		responses := map[int]Response{}
		for id, req := range requests {
			if req.Power = 1; w.before != nil && !w.before(id, req.Batch) {
				responses[id] = Response{Done: true} // but without results
				continue
			}
			all, err := req.Unbatch()
			require.NoError(t, err)
			var results []*Response
			for i, p := range req.Batch.Partitions {
				results = append(results, new(w.vote(id, p, all[i])))
			}
			responses[id] = Response{Batch: results}
		}
		return responses
	}
	b.Bootstrap([]uint32{0, 1})
}

func (w *batchWorld) isSteady(p uint32, power int, ids ...int) bool {
	indexes := map[int]*Index{}
	for id, s := range w.states {
		indexes[id] = NewIndex([]uint32{0, 1}, []Standing{s[0].Membership.Standing(), s[1].Membership.Standing()})
	}
	return IsSteady(p, power, ids, indexes)
}

func TestBootstrapInBatches(t *testing.T) {
	// wipes replaces a device's state of partition 1 before it gets a step.
	wipes := func(device int, op Op) func(*batchWorld) {
		return func(w *batchWorld) {
			w.before = func(id int, b *Batch) bool {
				if id == device && b.Op == op {
					w.states[id][1] = NonVoter(1)
				}
				return true
			}
		}
	}
	omitsResults := func(device int) func(*batchWorld) {
		return func(w *batchWorld) { w.before = func(id int, _ *Batch) bool { return id != device } }
	}
	for name, c := range map[string]struct {
		prepare func(*batchWorld)
		voters  [2]int // by partition
	}{
		"a new ring":                          {func(*batchWorld) {}, [2]int{3, 3}},
		"a primary omits its results":         {omitsResults(1), [2]int{0, 0}},
		"another device omits them":           {omitsResults(3), [2]int{0, 0}},
		"data on another device":              {func(w *batchWorld) { w.hasData = true }, [2]int{3, 0}},
		"a device has seen a newer ring":      {func(w *batchWorld) { w.states[2][1].NewestRing = 2 }, [2]int{3, 0}},
		"a wipe before the offer":             {wipes(2, OpOffer), [2]int{3, 0}},
		"the first recipient refuses to join": {wipes(0, OpJoin), [2]int{3, 0}},
		"the last recipient refuses to join":  {wipes(2, OpJoin), [2]int{3, 2}},
		"a majority has been wiped":           {func(w *batchWorld) { w.bootstrap(t); w.states[0][1], w.states[1][1] = NonVoter(1), NonVoter(1) }, [2]int{3, 1}},
	} {
		w := newBatchWorld()
		c.prepare(w)
		w.bootstrap(t)
		for p, want := range c.voters {
			voters := slices.DeleteFunc(slices.Clone(w.states[:]), func(s [2]*VoterState) bool { return !s[p].Membership.Joined })
			require.Len(t, voters, want, "%s: partition %d", name, p)
			require.Equal(t, want == 3, w.isSteady(uint32(p), 1, 0, 1, 2), "%s: partition %d", name, p)
		}
	}
}

func TestIsSteady(t *testing.T) {
	membership := func(w *batchWorld, id int) *Membership { return &w.states[id][1].Membership }
	for name, c := range map[string]struct {
		change func(*batchWorld)
		power  int
		ids    []int
		steady bool
	}{
		"no change":           {func(*batchWorld) {}, 1, []int{0, 1, 2}, true},
		"a fence":             {func(w *batchWorld) { w.vote(1, 1, Request{Op: OpFence}) }, 1, []int{0, 1, 2}, true},
		"a wiped disk":        {func(w *batchWorld) { w.states[1][1] = NonVoter(1) }, 1, []int{0, 1, 2}, false},
		"a reset":             {func(w *batchWorld) { w.vote(1, 1, Request{Op: OpReset, By: "x"}) }, 1, []int{0, 1, 2}, false},
		"a caught-up disk":    {func(w *batchWorld) { membership(w, 1).Incarnation = "x" }, 1, []int{0, 1, 2}, false},
		"swapped disks":       {func(w *batchWorld) { w.states[0], w.states[1] = w.states[1], w.states[0] }, 1, []int{0, 1, 2}, false},
		"another epoch":       {func(w *batchWorld) { r := *membership(w, 1).Config; r.Epoch++; membership(w, 1).Config = &r }, 1, []int{0, 1, 2}, false},
		"a moved replica":     {func(*batchWorld) {}, 1, []int{0, 1, 3}, false},
		"fewer replicas":      {func(*batchWorld) {}, 1, []int{0, 1}, false},
		"a higher power":      {func(*batchWorld) {}, 2, []int{0, 1, 2}, false},
		"a device is unknown": {func(*batchWorld) {}, 1, []int{0, 1, 9}, false},
	} {
		w := newBatchWorld()
		w.bootstrap(t)
		c.change(w)
		require.Equal(t, c.steady, w.isSteady(1, c.power, c.ids...), name)
		if c.steady {
			m := Maintainer{IDs: c.ids, Ring: 2, Bootstrap: true, Send: func(id int, req *Request) (Response, bool) {
				require.Equal(t, OpQuery, req.Op, name)
				return w.vote(id, 1, *req), true
			}}
			lagging, err := m.Advance(nil)
			require.NoError(t, err, name)
			require.Empty(t, lagging, name)
		}
	}
}

func TestInvalidBatch(t *testing.T) {
	for _, batch := range []string{
		`{"errand":"reset","partitions":[1]}`, `{"errand":"offer","partitions":[1]}`, `{"errand":"open","survey":true,"partitions":[1]}`,
		`{"errand":"open","partitions":[1,1]}`, `{"errand":"look","partitions":[4]}`, `{"errand":"look","partitions":[1],"rolls":[{}]}`,
	} {
		req := Request{Power: 2}
		require.NoError(t, json.Unmarshal([]byte(batch), &req.Batch))
		_, err := req.Unbatch()
		require.ErrorIs(t, err, ErrBatch, batch)
	}
}

// A partition counts as steady without some devices only if Advance has nothing to do without them.
func TestIsSteadyWhileDown(t *testing.T) {
	for _, c := range []struct {
		ids, down []int
		wiped     bool // device 0
		steady    bool
	}{
		{[]int{0, 1, 2}, []int{1}, false, true},
		{[]int{0, 1, 2}, []int{1, 2}, false, true},
		{[]int{0, 1, 2}, []int{0, 1, 2}, false, false},
		{[]int{0, 1, 2}, []int{2}, true, false},
		{[]int{0, 1, 3}, []int{3}, false, false},
	} {
		w, indexes := newBatchWorld(), map[int]*Index{}
		if w.bootstrap(t); c.wiped {
			w.states[0][1] = NonVoter(1)
		}
		for id, s := range w.states {
			indexes[id] = NewIndex([]uint32{1}, []Standing{s[1].Membership.Standing()})
		}
		require.Equal(t, c.steady, IsSteady(1, 1, c.ids, indexes, c.down...), c)
		if !c.steady {
			continue
		}
		m := Maintainer{IDs: c.ids, Ring: 2, Bootstrap: true}
		m.Send = func(id int, req *Request) (Response, bool) {
			require.Equal(t, OpQuery, req.Op, c)
			return w.vote(id, 1, *req), !slices.Contains(c.down, id)
		}
		lagging, err := m.Advance(nil)
		require.NoError(t, err, c)
		require.Empty(t, lagging, c)
	}
}
