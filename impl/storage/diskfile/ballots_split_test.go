package diskfile_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/health"
	"apus/impl/storage/voterindex"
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

// A grid has one object in each partition of gridPower. Its device begins with a membership in each partition
// of a lower power, and has promised ballot n+1 for object n.
type grid struct {
	*world
	power int
}

const gridPower = 5

func newGrid(t *testing.T, seed uint64, power int) grid {
	g := grid{simWorld(t, disk.Config{}, seed), power}
	for n := range 1 << gridPower {
		voteAt(t, g.object(t, n, power), power, caspaxos.Request{Op: caspaxos.OpInit, By: g.incarnation(n)})
		voteAt(t, g.object(t, n, power), power, caspaxos.Request{Op: caspaxos.OpPromise, Ballot: stamp(int64(n + 1)), By: "a"})
	}
	return g
}

func (g grid) incarnation(n int) string { return fmt.Sprint("m", n>>(gridPower-g.power)) }

func (g grid) object(t *testing.T, n, power int) *diskfile.Object {
	return g.device(t).ObjectByHash(pol, uint32(n>>(gridPower-power)), swift.Hash{byte(n << (8 - gridPower))})
}

func (g grid) query(t *testing.T, n, power int) (caspaxos.Response, error) {
	o := g.object(t, n, power)
	return o.Vote(&caspaxos.Request{Op: caspaxos.OpQuery, Power: power}, readLocalState(o))
}

func (w *world) pendingSplits(t *testing.T) (names []string) {
	entries, err := w.host.FS.ReadDir("/srv/node/d1/ballots/objects")
	must(t, err)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".split") {
			names = append(names, e.Name())
		}
	}
	return names
}

// failEach calls do with a new grid for each of its disk operations. That one fails or the power is cut, and check gets
// the rebooted device.
func failEach(t *testing.T, prepare func(seed uint64) grid, do func(grid), check func(g grid, when string)) {
	for _, cut := range []bool{false, true} {
		for n, over := int64(1), false; !over; n++ {
			g := prepare(uint64(n))
			at := g.disk().Ops() + n
			if cut {
				g.disk().SetCrashAt(at)
			} else {
				g.disk().FailAt(at, host.ErrIO)
			}
			do(g)
			over = g.disk().Ops() < at
			g.boot(t, g.machine.PowerCut(cutModes["random"]))
			check(g, fmt.Sprintf("cut %v, operation %d", cut, n))
		}
	}
}

// Increases in a row keep every promise and membership, for proxies with any of the rings,
// whichever disk operation fails.
func TestBallotsSplitAnywhere(t *testing.T) {
	type request struct{ object, power int }
	for name, requests := range map[string][]request{
		"the names are taken":               {{8, 4}},
		"a pending split has the next name": {{0, 3}, {0, 4}, {0, 5}},
		"a split follows one that failed":   {{8, 3}, {4, 4}, {24, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			failEach(t, func(seed uint64) grid { return newGrid(t, seed, 2) }, func(g grid) {
				var objects []*diskfile.Object
				for _, r := range requests {
					objects = append(objects, g.object(t, r.object, r.power))
				}
				for i, o := range objects {
					_, _ = o.Vote(&caspaxos.Request{Op: caspaxos.OpQuery, Power: requests[i].power}, readLocalState(o))
				}
			}, func(g grid, when string) {
				for _, power := range []int{2, 4} {
					for n := range 1 << gridPower {
						a, err := g.query(t, n, power)
						if err != nil || a.Incarnation != g.incarnation(n) || a.Seen != stamp(int64(n+1)) {
							t.Fatalf("%s, power %d, object %d: %+v, %v", when, power, n, a, err)
						}
					}
				}
			})
		})
	}
}

// Under any mix of ring versions, interruptions and discards, a device reports its latest promise or no membership,
// and discarded state does not return.
func TestBallotsSplitAtRandom(t *testing.T) {
	for seed := range uint64(50) {
		g, rng := newGrid(t, seed, 2), rand.New(rand.NewPCG(seed, 2))
		var promised [1 << gridPower]int64
		var mayBeGone, gone [1 << gridPower]bool
		check := func(n, power int) {
			a, err := g.query(t, n, power)
			require.NoError(t, err)
			if a.Incarnation == "" && mayBeGone[n] {
				gone[n] = true
				return
			}
			require.False(t, gone[n], "seed %d, object %d", seed, n)
			require.Equal(t, g.incarnation(n), a.Incarnation, "seed %d, object %d", seed, n)
			require.Equal(t, stamp(max(promised[n], int64(n+1))), a.Seen, "seed %d, object %d", seed, n)
		}
		for step := range int64(40) {
			n, power := rng.IntN(1<<gridPower), 2+rng.IntN(gridPower-1)
			switch o := g.object(t, n, power); rng.IntN(10) {
			case 0:
				if _, err := g.device(t).VotePartition(pol, uint32(n>>(gridPower-power)), &caspaxos.Request{Op: caspaxos.OpQuery, Power: power}); err != nil {
					continue // it is split further
				}
				must(t, g.device(t).DiscardBallots(pol, uint32(n>>(gridPower-power)), power))
				for i := range gone {
					if i>>(gridPower-power) == n>>(gridPower-power) {
						mayBeGone[i] = true
					}
				}
				gone[n>>(gridPower-power)<<(gridPower-power)] = true
			case 1, 2, 3, 4:
				g.disk().SetCrashAt(g.disk().Ops() + 1 + rng.Int64N(60))
				_, _ = o.Vote(&caspaxos.Request{Op: caspaxos.OpQuery, Power: power}, readLocalState(o))
				g.boot(t, g.machine.PowerCut(cutModes["random"]))
			case 5, 6, 7:
				if !mayBeGone[n] {
					promised[n] = 100 + step
					voteAt(t, o, power, caspaxos.Request{Op: caspaxos.OpPromise, Ballot: stamp(promised[n]), By: "a"})
				}
			default:
				check(n, power)
			}
		}
		for _, power := range []int{2, gridPower} {
			for n := range gone {
				check(n, power)
			}
		}
	}
}

// The loss of a partition directory ends the membership also if its split is pending or was interrupted.
func TestUnknownLossDuringSplit(t *testing.T) {
	for _, lost := range []struct{ object, power int }{{8, 2}, {12, 3}, {16, 2}, {24, 3}} {
		failEach(t, func(seed uint64) grid { return newGrid(t, seed, 2) }, func(g grid) { _, _ = g.query(t, 8, 3) }, func(g grid, when string) {
			must(t, g.device(t).RecordUnknownLoss(pol, uint32(lost.object>>(gridPower-lost.power))))
			a, err := g.query(t, lost.object, 3)
			require.NoError(t, err)
			require.Empty(t, a.Incarnation, "%s, %+v", when, lost)
		})
	}
}

// interruptedBelow fails each operation of a split whose halves find their names taken by a higher power, and so become
// the partitions 8 to 11 of power 4.
func interruptedBelow(t *testing.T, check func(g grid, when string)) {
	failEach(t, func(seed uint64) grid {
		g := newGrid(t, seed, 2)
		must(t, g.device(t).DiscardBallots(pol, 1, 2))
		for _, n := range []int{8, 10} {
			voteAt(t, g.object(t, n, 4), 4, caspaxos.Request{Op: caspaxos.OpInit, By: "new"})
		}
		return g
	}, func(g grid) { _, _ = g.query(t, 16, 3) }, check)
}

func TestResumedSplitKeepsLaterPromises(t *testing.T) {
	interruptedBelow(t, func(g grid, when string) {
		voteAt(t, g.object(t, 22, 4), 4, caspaxos.Request{Op: caspaxos.OpPromise, Ballot: stamp(50), By: "a"})
		must(t, g.device(t).DiscardBallots(pol, 5, 4)) // which frees the name of the upper half
		a, err := g.query(t, 22, 3)
		require.NoError(t, err)
		require.Equal(t, stamp(50), a.Seen, when)
	})
}

func TestResumedSplitRestoresNoLostState(t *testing.T) {
	interruptedBelow(t, func(g grid, when string) {
		if _, err := g.proc.Stat("/srv/node/d1/ballots/objects/2"); err == nil {
			return // the split has not begun, and a loss concerns only adjacent powers
		}
		must(t, g.device(t).RecordUnknownLoss(pol, 11))
		a, err := g.query(t, 22, 4)
		require.NoError(t, err)
		require.Empty(t, a.Incarnation, when)
	})
}

// A first vote with an old ring must not create a second state for a half whose split is pending.
func TestFirstVoteBesidePendingSplit(t *testing.T) {
	g := newGrid(t, 1, 2)
	must(t, g.device(t).DiscardBallots(pol, 0, 3))
	must(t, g.device(t).DiscardBallots(pol, 1, 3))
	require.Equal(t, []string{"1.split"}, g.pendingSplits(t))
	require.Equal(t, "new", voteAt(t, g.object(t, 0, 1), 1, caspaxos.Request{Op: caspaxos.OpInit, By: "new"}).Incarnation)
	require.Equal(t, "m1", voteAt(t, g.object(t, 8, 2), 2, caspaxos.Request{Op: caspaxos.OpQuery}).Incarnation)
}

// nameWatcher calls a function before a file is opened for creation.
type nameWatcher struct {
	host.FS
	creating func(name string)
}

func (w nameWatcher) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	if flag&host.Create != 0 {
		w.creating(name)
	}
	return w.FS.OpenFile(name, flag, perm)
}

func TestNameIsReusedAfterDurableRename(t *testing.T) {
	g, reused := newGrid(t, 1, 2), 0
	must(t, g.mgr.Close())
	g.start(t, nameWatcher{g.proc, func(name string) {
		if _, err := g.proc.Stat(name + ".split"); err == nil {
			reused++
			require.True(t, g.disk().KeepsName(strings.TrimPrefix(name, "/srv/node/d1/")+".split"), name)
		}
	}}, true)
	_, err := g.query(t, 8, 3)
	require.NoError(t, err)
	require.Equal(t, 2, reused)
}

// A split that lacks only the removal of its file must not wait for a request, which would never come.
func TestBallotPartitionsFinishesSplits(t *testing.T) {
	failEach(t, func(seed uint64) grid { return newGrid(t, seed, 2) }, func(g grid) { _, _ = g.query(t, 24, 3) }, func(g grid, when string) {
		parts, err := g.device(t).BallotPartitions(pol, 3)
		require.NoError(t, err)
		require.Subset(t, parts, []uint32{0, 1, 2, 3, 4, 5, 6, 7}, when)
		require.Empty(t, g.pendingSplits(t), when)
	})
}

// The replicator and "apus health" see a pending split whose name another file has taken.
func TestPendingSplitIsReported(t *testing.T) {
	w := joinedWorld(t, 2)
	d := w.device(t)
	_, err := d.VotePartition(pol, 2, &caspaxos.Request{Op: caspaxos.OpQuery, Power: 3})
	require.NoError(t, err)
	require.Equal(t, []string{"2.split", "3.split"}, w.pendingSplits(t))
	resp, err := d.VoterIndex(pol, &caspaxos.Request{})
	require.NoError(t, err)
	require.Equal(t, 3, resp.Index.Len())
	require.Zero(t, resp.Index.Standing(2), "the device must not look tidy")

	dev := &ring.Device{Device: "d1", Weight: 1}
	for _, cache := range []*voterindex.Cache{nil, {}} {
		status, err := new(health.Scanner).ReadPackedStatus(w.host, w.cfg.Devices, health.Objects, 0, cache)
		require.NoError(t, errors.Join(err, status.Unpack()))
		r := health.Ring{Ring: ring.New([]*ring.Device{dev}, 3, [][]uint16{make([]uint16, 8)}), Disks: map[int]health.DeviceStatus{0: status.Devices["d1"]}}
		for p := range uint32(8) {
			require.True(t, r.Membership(dev, p).Joined, "partition %d", p)
		}
	}
}

// joinedWorld returns a device that is the voter of all partitions of a ring.
func joinedWorld(t *testing.T, power int) *world {
	w, all := simWorld(t, disk.Config{}, 1), make([]uint32, 1<<power)
	for i := range all {
		all[i] = uint32(i)
	}
	for _, op := range []caspaxos.Op{caspaxos.OpInit, caspaxos.OpOffer, caspaxos.OpJoin} {
		_, err := w.device(t).VoteBatch(pol, batchOf(op, power, all...))
		must(t, err)
	}
	return w
}

// listingCounter counts the listings of ballots directories.
type listingCounter struct {
	host.FS
	listings int
}

func (c *listingCounter) ReadDir(name string) ([]fs.DirEntry, error) {
	if strings.Contains(name, "/ballots/objects") {
		c.listings++
	}
	return c.FS.ReadDir(name)
}

// The work of a request does not depend on the number of partitions. The lowest ones need the names of all others.
func TestSplitCostIsBounded(t *testing.T) {
	const power, maxCalls, maxSyncs = 10, 250, 30
	w := joinedWorld(t, power)
	must(t, w.mgr.Close())
	counter := &listingCounter{FS: w.proc}
	w.start(t, counter, true)
	d := w.device(t)
	var worst disk.Stats
	for p := range uint32(2 << power) {
		for _, ringPower := range []int{power + 1, power} {
			o := d.ObjectByHash(pol, p>>(power+1-ringPower), swift.Hash{byte(p >> 3), byte(p << 5)})
			before := w.disk().Stats()
			m, _, err := o.Voter(ringPower)
			require.NoError(t, err)
			require.True(t, m.Joined && m.Power == power+1, "partition %d: %+v", p, m)
			after := w.disk().Stats()
			worst.Calls, worst.Syncs = max(worst.Calls, after.Calls-before.Calls), max(worst.Syncs, after.Syncs-before.Syncs)
			require.LessOrEqual(t, worst.Calls, int64(maxCalls), "partition %d, power %d", p, ringPower)
			require.LessOrEqual(t, worst.Syncs, int64(maxSyncs), "partition %d, power %d", p, ringPower)
		}
	}
	t.Logf("at most %d calls and %d syncs", worst.Calls, worst.Syncs)
	require.Zero(t, counter.listings)
	require.Empty(t, w.pendingSplits(t))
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
