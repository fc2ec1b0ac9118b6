package diskfile_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/sim/disk"
)

// eighth returns an object that is in partition n at power 3, located for a ring of the given powers.
func (w *world) eighth(t testing.TB, n, power, next int) *diskfile.Object {
	for i := 0; ; i++ {
		name := swift.Path{Account: "a", Container: "c", Object: fmt.Sprint(i)}
		if top := w.hasher.Hash(name)[0]; int(top>>5) == n {
			o := w.device(t).Object(pol, uint32(top>>(8-power)), name)
			o.NextPartPower = next
			return o
		}
	}
}

func voteAt(t testing.TB, o *diskfile.Object, power int, a caspaxos.Request) caspaxos.Response {
	t.Helper()
	a.Power = power
	resp, err := o.Vote(&a, readLocalState(o))
	must(t, err)
	return resp
}

// votingWorld returns a device that has an incarnation in both partitions of power 1, and has
// promised ballot n+1 for the object of each eighth n.
func votingWorld(t *testing.T, seed uint64) *world {
	w := simWorld(t, disk.Config{}, seed)
	for n := range 8 {
		o := w.eighth(t, n, 1, 0)
		voteAt(t, o, 1, caspaxos.Request{Op: caspaxos.OpInit, By: fmt.Sprint("m", n/4)})
		voteAt(t, o, 1, caspaxos.Request{Op: caspaxos.OpPromise, Ballot: stamp(int64(n + 1)), By: "a"})
	}
	return w
}

// Two increases in a row keep every promise and membership, for proxies with any of the rings,
// whichever disk operation fails.
func TestBallotsSplitAnywhere(t *testing.T) {
	for _, cut := range []bool{false, true} {
		for n, over := int64(1), false; !over; n++ {
			w := votingWorld(t, uint64(n))
			first, at := w.eighth(t, 2, 3, 0), w.disk().Ops()+n // its file needs the name of the other partition's
			if cut {
				w.disk().SetCrashAt(at)
			} else {
				w.disk().FailAt(at, host.ErrIO)
			}
			_, _ = first.Vote(&caspaxos.Request{Op: caspaxos.OpQuery, Power: 3}, readLocalState(first))
			over = w.disk().Ops() < at
			w.boot(t, w.machine.PowerCut(cutModes["random"]))
			for _, power := range []int{1, 2, 3, 1} {
				for i := range 8 {
					a := voteAt(t, w.eighth(t, i, power, 0), power, caspaxos.Request{Op: caspaxos.OpQuery})
					if a.Incarnation != fmt.Sprint("m", i/4) || a.Seen != stamp(int64(i+1)) {
						t.Fatalf("cut %v, operation %d, power %d, object %d: %+v", cut, n, power, i, a)
					}
				}
			}
		}
	}
}

// Proxies with rings of different powers compete for the same promise and see each other's writes.
func TestVotesAcrossPowers(t *testing.T) {
	w := votingWorld(t, 1)
	before, after := w.eighth(t, 5, 1, 2), w.eighth(t, 5, 2, 2)
	ask := func(o *diskfile.Object, power int, second int64, by string) caspaxos.Response {
		return voteAt(t, o, power, caspaxos.Request{Op: caspaxos.OpPromise, Ballot: stamp(second), By: by})
	}
	ask(before, 1, 10, "old")
	if ask(after, 2, 10, "new").Done || !ask(after, 2, 11, "new").Done {
		t.Error("the new partition does not have the promise of the old one")
	}
	if err := putPromised(before, 10, "old", "ten"); !errors.Is(err, diskfile.ErrPromiseBroken) {
		t.Errorf("a write with the old ring and an outdated promise: %v", err)
	}
	must(t, putPromised(after, 11, "new", "eleven"))
	if a := ask(before, 1, 12, "old"); !a.Done || a.State.Time != stamp(11) {
		t.Errorf("the old ring does not see the write of the new one: %+v", a)
	}
	must(t, put(after, stamp(11).WithOffset(1), "unconditional"))
	if err := putPromised(before, 12, "old", "twelve"); !errors.Is(err, diskfile.ErrPromiseBroken) {
		t.Errorf("a write whose object has changed in the other partition: %v", err)
	}

	d := w.device(t)
	if _, err := d.VotePartition(pol, 1, &caspaxos.Request{Op: caspaxos.OpFence, Power: 1}); !swift.Is(err, swift.Unavailable) {
		t.Errorf("a request for an entire partition that is split: %v", err)
	}
	if parts, err := d.BallotPartitions(pol, 2); err != nil || !slices.Equal(parts, []uint32{0, 1, 2, 3}) {
		t.Errorf("partitions with voting state: %v, %v", parts, err)
	}
	_, err := d.Purge(context.Background(), pol, 2, []diskfile.RemoteState{{Hash: w.hasher.Hash(after.Path)}})
	must(t, err)
	for n, want := range []string{"m0", "m0", "m0", "m0", "", "", "m1", "m1"} {
		if a := voteAt(t, w.eighth(t, n, 2, 0), 2, caspaxos.Request{Op: caspaxos.OpQuery}); a.Incarnation != want {
			t.Errorf("after partition 2 is reverted, object %d has the incarnation %q", n, a.Incarnation)
		}
	}
}

// A first vote with the old ring must not create a second state for a half that has one.
func TestFirstVotesAcrossPowers(t *testing.T) {
	w := simWorld(t, disk.Config{}, 1)
	voteAt(t, w.eighth(t, 4, 2, 2), 2, caspaxos.Request{Op: caspaxos.OpInit, By: "new"})
	voteAt(t, w.eighth(t, 6, 1, 2), 1, caspaxos.Request{Op: caspaxos.OpInit, By: "old"})
	for _, power := range []int{1, 2} {
		for n, want := range map[int]string{4: "new", 6: "old"} {
			if a := voteAt(t, w.eighth(t, n, power, 2), power, caspaxos.Request{Op: caspaxos.OpQuery}); a.Incarnation != want {
				t.Errorf("power %d: object %d has the incarnation %q", power, n, a.Incarnation)
			}
		}
	}
}

// A file that format version 4 wrote keeps its membership and its promise, also when it is split.
func TestBallotsOfVersion4(t *testing.T) {
	text, err := os.ReadFile("testdata/ballots-version-4")
	must(t, err)
	w := simWorld(t, disk.Config{}, 1)
	const dir = "/srv/node/d1/ballots/objects"
	must(t, w.host.FS.MkdirAll(dir, 0o755))
	f, err := w.host.FS.OpenFile(dir+"/1", host.ReadWrite|host.Create, 0o600)
	must(t, err)
	_, err = f.Write(text)
	must(t, errors.Join(err, f.Close()))
	for power := 1; power <= 2; power++ {
		o := w.device(t).ObjectByHash(pol, 0xa0>>(8-power), swift.Hash{0xa0})
		got := voteAt(t, o, power, caspaxos.Request{Op: caspaxos.OpQuery})
		if !got.Joined || got.Incarnation != "m0" || len(got.Config.Members) != 3 || got.Seen != stamp(6) {
			t.Errorf("power %d: %+v", power, got)
		}
	}
}
