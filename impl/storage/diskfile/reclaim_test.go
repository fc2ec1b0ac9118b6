package diskfile_test

import (
	"path"
	"testing"
	"testing/synctest"
	"time"

	"apus/impl/host"
	"apus/impl/storage/diskfile"
	"apus/sim/disk"
)

// purgeTombstone removes the tombstone at stamp(2), as a handoff does that has reverted it.
func purgeTombstone(t *testing.T, w *world) {
	remote := []diskfile.RemoteState{{Hash: w.hasher.Hash(object), Data: stamp(2), Meta: stamp(2), ContentType: stamp(2)}}
	var err error
	if w.isEC {
		_, err = w.device(t).PurgeFragments(t.Context(), ecPolicy, part, diskfile.NoFragment, remote)
	} else {
		_, err = w.device(t).Purge(t.Context(), pol, part, remote)
	}
	must(t, err)
}

// One worker stores an old object and is killed after another worker has deleted it.
func TestTombstoneOutlivesLogOfAnotherWorker(t *testing.T) {
	rehash := func(t *testing.T, w *world) {
		o := w.object(t)
		_, err := w.device(t).Hashes(t.Context(), o.Policy, part, []string{path.Base(path.Dir(o.Dir))})
		must(t, err)
	}
	for name, test := range map[string]struct {
		isEC   bool
		age    time.Duration
		remove func(*testing.T, *world)
	}{
		"reclaimed": {false, month, rehash}, "reverted": {false, 0, purgeTombstone},
		"fragment reclaimed": {true, month, rehash}, "fragment reverted": {true, 0, purgeTombstone},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				first := deviceWorld(t, device{isEC: test.isEC}, 1)
				second := &world{root: first.root, isEC: test.isEC}
				second.boot(t, first.machine)
				second.clock.now = second.clock.now.Add(test.age)
				must(t, put(first.object(t), stamp(1), "body"))
				must(t, second.object(t).Delete(stamp(2)))
				test.remove(t, second)
				first.proc.Fence()
				time.Sleep(time.Minute) // the second worker checkpoints its log and finds the first one's abandoned
				if got := state(t, second.object(t)); got != "" {
					t.Errorf("the deleted object is %q", got)
				}
				test.remove(t, second)
				if got := objectFiles(t, second, second.object(t)); got != "" {
					t.Errorf("%q remains after the log was removed", got)
				}
			})
		})
	}
}

// A tombstone that is in the same segment as its object is replayed with it, and need not wait.
func TestTombstoneInSameSegmentIsReclaimed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := simWorld(t, disk.Config{}, 1)
		w.clock.now = w.clock.now.Add(month)
		must(t, put(w.object(t), stamp(1), "body"))
		must(t, w.object(t).Delete(stamp(2)))
		if got := objectFiles(t, w, w.object(t)); got != "" {
			t.Errorf("%q stays", got)
		}
		w.boot(t, w.machine.PowerCut(disk.DropUnsynced))
		if got := state(t, w.object(t)); got != "" {
			t.Errorf("the deleted object is %q", got)
		}
	})
}

// A tombstone that is reclaimed as soon as it arrives must outlast the data, whichever operation fails or is undone.
func TestReclaimedTombstoneOutlastsData(t *testing.T) {
	for seed := range uint64(40) {
		synctest.Test(t, func(t *testing.T) {
			w := simWorld(t, disk.Config{}, seed)
			w.clock.now = w.clock.now.Add(month)
			must(t, put(w.object(t), stamp(1), "body"))
			time.Sleep(time.Minute) // the log is checkpointed
			if seed%2 == 0 {
				w.disk().SetRule("stuck", disk.Rule{Ops: disk.OpRemove, Path: "**.data", Err: host.ErrIO})
			}
			must(t, w.object(t).Delete(stamp(2)))
			time.Sleep(time.Duration(seed%4/2) * time.Minute)
			w.boot(t, w.machine.PowerCut(disk.RandomSubset))
			if got := state(t, w.object(t)); got != "" {
				t.Errorf("seed %d: the deleted object is %q", seed, got)
			}
		})
	}
}

// A handoff that reverts a tombstone must not be left with the data that it hides.
func TestPurgedTombstoneOutlastsData(t *testing.T) {
	for seed := range uint64(60) {
		synctest.Test(t, func(t *testing.T) {
			w := deviceWorld(t, device{noLog: true, isEC: seed%2 == 1}, seed)
			must(t, put(w.object(t), stamp(1), "body"))
			if seed%4 < 2 {
				w.disk().SetRule("sick", disk.Rule{Ops: disk.OpRemove, Path: "**.data", Err: host.ErrIO})
			}
			must(t, w.object(t).Delete(stamp(2)))
			w.disk().SetRule("sick", disk.Rule{Ops: disk.OpSyncAll, Err: host.ErrIO})
			purgeTombstone(t, w)
			w.disk().ClearRule("sick")
			w.boot(t, w.machine.PowerCut(disk.RandomSubset))
			if got := state(t, w.object(t)); got != "" {
				t.Errorf("seed %d: the deleted object is %q", seed, got)
			}
		})
	}
}

// The data's removal need not be durable yet when a later cleanup reclaims the tombstone.
func TestTombstoneReclaimedLaterOutlastsData(t *testing.T) {
	for seed := range uint64(40) {
		synctest.Test(t, func(t *testing.T) {
			w := simWorld(t, disk.Config{}, seed)
			o := w.object(t)
			must(t, put(o, stamp(1), "body"))
			w.disk().SetRule("stuck", disk.Rule{Ops: disk.OpRemove, Path: "**.data", Err: host.ErrIO})
			must(t, o.Delete(stamp(2)))
			time.Sleep(time.Minute) // the log is checkpointed
			w.disk().ClearRule("stuck")
			w.disk().SetRule("unsynced", disk.Rule{Ops: disk.OpSync | disk.OpSyncAll, Err: host.ErrIO})
			for range 2 {
				_, _ = w.device(t).Hashes(t.Context(), pol, part, []string{path.Base(path.Dir(o.Dir))}) // it cannot save them
				w.clock.now = w.clock.now.Add(month)
			}
			w.disk().ClearRule("unsynced")
			w.boot(t, w.machine.PowerCut(disk.RandomSubset))
			if got := state(t, w.object(t)); got != "" {
				t.Errorf("seed %d: the deleted object is %q", seed, got)
			}
		})
	}
}
