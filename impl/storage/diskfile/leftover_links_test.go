package diskfile_test

import (
	"testing"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/sim/disk"
)

// A daemon whose ring is outdated takes nothing from the next power that only that location has.
func TestMoveWithLowerPower(t *testing.T) {
	for _, tc := range []struct {
		name           string
		linked, writer int // the next power of the first write, and the power of the second
		want           string
	}{
		{"canceled", 2, 0, ""},
		{"canceled and overwritten", 2, 1, ""},
		{"outdated ring", 0, 2, stamp(2).Internal() + ".data"},
	} {
		w := simWorld(t, disk.Config{}, 1)
		low, high := w.eighth(t, 5, 1, 0), w.eighth(t, 5, 2, 0)
		must(t, put(w.eighth(t, 5, 1, tc.linked), stamp(1), "first"))
		if tc.writer != 0 {
			must(t, put(w.eighth(t, 5, tc.writer, 0), stamp(2), "second"))
		}
		before := objectFiles(t, w, low)
		for range 2 {
			must(t, w.device(t).MoveOtherLinks(t.Context(), pol, 2, 1))
		}
		if l, h := objectFiles(t, w, low), objectFiles(t, w, high); l != before || h != tc.want {
			t.Errorf("%s: the lower power has %q, the higher %q", tc.name, l, h)
		}
	}
}

// A device that has missed the whole increase does not vote that its objects are absent.
func TestVoteAfterMissedRelink(t *testing.T) {
	w := votingWorld(t, 1)
	must(t, put(w.eighth(t, 5, 1, 0), stamp(20), "body"))
	if got := voteAt(t, w.eighth(t, 5, 2, 0), 2, caspaxos.Request{Op: caspaxos.OpQuery}); got.State.Time != stamp(20) {
		t.Errorf("the device votes %+v", got.State)
	}
}

// A tombstone that only one power has outlasts the object under the other, whichever operation fails.
func TestReclaimAcrossPowers(t *testing.T) {
	for _, power := range []int{1, 2} {
		for n, over := int64(1), false; !over; n++ {
			w := simWorld(t, disk.Config{}, 1)
			must(t, put(w.eighth(t, 5, 1, 2), stamp(1), "body"))
			deleted := w.eighth(t, 5, power, 0)
			must(t, deleted.Delete(stamp(2)))
			w.clock.now = stamp(30 * 24 * 3600).Time()
			dev, at := w.device(t), w.disk().Ops()+n
			w.disk().FailAt(at, host.ErrIO)
			_, err := dev.Hashes(t.Context(), pol, uint32(5>>(3-power)), nil)
			if over = w.disk().Ops() < at; over {
				w.disk().FailAt(0, nil)
				if files := objectFiles(t, w, deleted); err != nil || files != "" {
					t.Errorf("power %d: the rehash leaves %q, %v", power, files, err)
				}
			}
			if body, _, err := get(w.eighth(t, 5, 2, 2)); err == nil {
				t.Errorf("power %d, operation %d: the deleted object is back: %q", power, n, body)
			}
		}
	}
}
