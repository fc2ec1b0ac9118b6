package reaper

import (
	"fmt"
	"slices"
	"testing"
)

// The expected values come from reap_account in OpenStack Swift's account-reaper.
func TestSlice(t *testing.T) {
	for name, want := range map[string]int{"c0": 2, "c1": 1, "c2": 2, "ä": 1, "\x00x\x00y": 2} {
		if got := slice(name, 3); got != want {
			t.Errorf("%q: %d, want %d", name, got, want)
		}
	}
}

// Every slice is assigned to a node, and to only one if the nodes agree on which of them have
// the deletion.
func TestAssignSlices(t *testing.T) {
	for bits := 1; bits < 8; bits++ {
		states, owners := []replicaState{missedDeletion, unavailable, recreated}, make([]int, 3)
		for i := range states {
			if bits&(1<<i) != 0 {
				states[i] = deleted
			}
		}
		for own, v := range states {
			if v != deleted {
				continue
			}
			for i, mine := range assignSlices(states, own) {
				if mine {
					owners[i]++
				}
			}
		}
		if fmt.Sprint(owners) != "[1 1 1]" {
			t.Errorf("%v: %v", states, owners)
		}
	}
}

func TestSafeToReap(t *testing.T) {
	for _, c := range []struct {
		want   bool
		states []replicaState
	}{
		{true, []replicaState{deleted}},
		{true, []replicaState{deleted, deleted, deleted}},
		{true, []replicaState{deleted, missedDeletion, missedDeletion}},
		{false, []replicaState{deleted, deleted, recreated}},
		{true, []replicaState{deleted, missedDeletion, unavailable}},
		{false, []replicaState{deleted, unavailable}},
		{false, []replicaState{deleted, unavailable, unavailable}},
		{false, []replicaState{deleted, recreated, unavailable}},
		{false, []replicaState{deleted, recreated, missedDeletion}},
		{false, []replicaState{deleted, recreated, recreated}},
		{false, []replicaState{deleted, recreated}},
	} {
		if got := safeToReap(c.states, false); got != c.want {
			t.Errorf("%v: %v", c.states, got)
		}
		unanimous := !slices.ContainsFunc(c.states, func(s replicaState) bool { return s != deleted })
		if got := safeToReap(c.states, true); got != unanimous {
			t.Errorf("%v with a newer put timestamp: %v", c.states, got)
		}
	}
}

func TestTooEarly(t *testing.T) {
	for _, c := range []struct {
		early, nodes int
		want         bool
	}{{0, 1, false}, {0, 3, false}, {1, 3, false}, {2, 3, true}, {1, 2, true}, {2, 4, true}} {
		if got := tooEarly(c.early, c.nodes); got != c.want {
			t.Errorf("%d of %d: %v", c.early, c.nodes, got)
		}
	}
}

func TestTally(t *testing.T) {
	var a tally
	for name, n := range map[string]int{"containers_deleted": 2, "objects_deleted": 3, "objects_remaining": 1, "return_codes.2": 9, "return_codes.4": 1, "objects_failures": 4} {
		for range n {
			a.add(name)
		}
	}
	if got, want := a.String(), ", 2 containers deleted, 3 objects deleted, 1 objects remaining, return codes: 9 2xxs, 1 4xxs"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
