package diskfile_test

import (
	"path"
	"strings"
	"testing"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/storage/diskfile"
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

// A vote sees the last write under either adjacent power: the device may have missed the relinker, and
// the request may have begun before the increase.
func TestVoteSeesAdjacentPowers(t *testing.T) {
	for _, tc := range []struct{ voter, writer int }{{2, 1}, {1, 2}} {
		for _, op := range []caspaxos.Op{caspaxos.OpQuery, caspaxos.OpPromise} {
			w := votingWorld(t, 1)
			must(t, put(w.eighth(t, 5, 1, 2), stamp(20), "first"))
			must(t, put(w.eighth(t, 5, tc.writer, 0), stamp(21), "second"))
			if got := voteAt(t, w.eighth(t, 5, tc.voter, 0), tc.voter, caspaxos.Request{Op: op, Ballot: stamp(30), By: "b"}); got.State.Time != stamp(21) {
				t.Errorf("%+v, %v: the device votes %+v", tc, op, got.State)
			}
		}
	}
}

// A vote has the last write whatever happens right before or after it reads the object.
func TestVoteDuringChangesOfLinks(t *testing.T) {
	move := func(partition uint32, power int) func(*testing.T, *world) {
		return func(t *testing.T, w *world) { must(t, w.device(t).MoveOtherLinks(t.Context(), pol, partition, power)) }
	}
	write := func(t *testing.T, w *world) { must(t, put(w.eighth(t, 5, 1, 0), stamp(21), "second")) }
	for _, tc := range []struct {
		name   string
		op     caspaxos.Op
		change func(*testing.T, *world)
		want   int64
	}{
		{"moved to the new partition", caspaxos.OpQuery, move(1, 2), 20},
		{"link removed by an outdated ring", caspaxos.OpQuery, move(2, 1), 20},
		{"overwritten", caspaxos.OpPromise, write, 21},
	} {
		for when := range 4 { // before and after the first two reads
			w, step := votingWorld(t, 1), 0
			must(t, put(w.eighth(t, 5, 1, 0), stamp(20), "first"))
			o := w.eighth(t, 5, 2, 0)
			tick := func() {
				if step++; step == when+1 {
					tc.change(t, w)
				}
			}
			got, err := o.Vote(&caspaxos.Request{Op: tc.op, Power: 2, Ballot: stamp(30), By: "b"}, func() (diskfile.LocalState, error) {
				tick()
				defer tick()
				return readLocalState(o)()
			})
			if err != nil || got.State.Time != stamp(tc.want) {
				t.Errorf("%s at %d: the device votes %+v, %v", tc.name, when, got.State, err)
			}
		}
	}
}

func TestVoteIgnoresExpiredTombstoneOfOtherPower(t *testing.T) {
	w := votingWorld(t, 1)
	must(t, w.eighth(t, 5, 1, 0).Delete(stamp(20)))
	w.clock.now = stamp(30 * 24 * 3600).Time()
	if got := voteAt(t, w.eighth(t, 5, 2, 0), 2, caspaxos.Request{Op: caspaxos.OpQuery}); got.State.Exists {
		t.Errorf("the device votes %+v", got.State)
	}
}

// A daemon with an outdated ring leaves the new link alone while a relinker may be removing the old one.
func TestMoveYieldsToRelinker(t *testing.T) {
	w := simWorld(t, disk.Config{}, 1)
	must(t, put(w.eighth(t, 5, 1, 2), stamp(1), "body"))
	relinker, err := w.device(t).Relinker(pol, diskfile.RelinkOptions{})
	must(t, err)
	must(t, w.device(t).MoveOtherLinks(t.Context(), pol, 2, 1))
	if objectFiles(t, w, w.eighth(t, 5, 2, 0)) == "" {
		t.Error("the link is gone")
	}
	relinker.Close()
}

// A corrupt directory under one power does not affect reads under the other, but may hide a write from a vote.
func TestCorruptDirectoryOfOtherPower(t *testing.T) {
	w := votingWorld(t, 1)
	old, o := w.eighth(t, 5, 1, 2), w.eighth(t, 5, 2, 2)
	must(t, put(old, stamp(20), "body"))
	w.disk().SetRule("sick", disk.Rule{Ops: disk.OpReadDir, Path: strings.TrimPrefix(old.Dir, "/srv/node/d1"), Err: host.ErrCorrupt})
	wantBody(t, o, "body")
	for _, voter := range []*diskfile.Object{o, w.eighth(t, 5, 2, 0)} {
		if got, err := voter.Vote(&caspaxos.Request{Op: caspaxos.OpQuery, Power: 2}, readLocalState(voter)); err == nil {
			t.Errorf("with next power %d the device votes %+v", voter.NextPartPower, got.State)
		}
	}
}

// A device that discards a directory of unknown objects does not vote as if they had never existed.
func TestDiscardedDirectoryEndsMembership(t *testing.T) {
	unlistable := func(w *world, dir string) {
		w.disk().SetRule("sick", disk.Rule{Ops: disk.OpReadDir, Path: strings.TrimPrefix(dir, "/srv/node/d1"), Err: host.ErrCorrupt})
		defer w.disk().ClearRule("sick")
		for _, err := range w.device(t).AuditPartition(pol, 1) {
			if !diskfile.Quarantined(err) {
				t.Errorf("%s: %v", dir, err)
			}
		}
	}
	becomesFile := func(w *world, dir string) {
		must(t, w.host.FS.RemoveAll(dir))
		f, err := w.host.FS.OpenFile(dir, host.ReadWrite|host.Create, 0o600)
		must(t, err)
		must(t, f.Close())
		_, err = w.device(t).Partitions(pol)
		must(t, err)
	}
	for _, tc := range []struct {
		levelsUp int // from the object's directory
		damage   func(w *world, dir string)
	}{{1, unlistable}, {2, unlistable}, {2, becomesFile}, {3, becomesFile}} {
		w := votingWorld(t, 1)
		o := w.eighth(t, 5, 1, 0)
		must(t, put(o, stamp(20), "body"))
		before, dir := voteAt(t, o, 1, caspaxos.Request{Op: caspaxos.OpQuery}), o.Dir
		for range tc.levelsUp {
			dir = path.Dir(dir)
		}
		tc.damage(w, dir)
		if after := voteAt(t, o, 1, caspaxos.Request{Op: caspaxos.OpQuery}); after.Incarnation == before.Incarnation {
			t.Errorf("without %s the device votes %+v", dir, after)
		}
	}
}
