package diskfile_test

import (
	"fmt"
	"io"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"apus/impl/host"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/sim/disk"
)

// A device that is remounted under a running server loses all unsynced data, including that of
// writes in progress.
func TestDropOutAnywhere(t *testing.T) {
	for name, cfg := range deviceKinds {
		for when, after := range map[string]bool{"before": false, "after": true} {
			t.Run(name+"/"+when, func(t *testing.T) {
				for n, done := 1, false; !done; n++ {
					synctest.Test(t, func(t *testing.T) { done = dropAt(t, cfg, n, after) })
				}
			})
		}
	}
}

// A read fails when the device disappears. The object is not quarantined and is readable once
// the device returns.
func TestReadWhileDeviceDropsOut(t *testing.T) {
	for _, length := range []int{100, 1 << 20} {
		w := simWorld(t, disk.Config{}, 1)
		body := strings.Repeat("x", length)
		must(t, put(w.object(t), stamp(1), body))
		f, err := w.object(t).Open(diskfile.OpenOptions{Now: stamp(2)})
		must(t, err)
		w.machine.DropOut("/srv/node/d1", disk.DropUnsynced)
		b, err := f.Body(diskfile.BodyOptions{})
		if err == nil {
			var got []byte
			if got, err = io.ReadAll(b); err == nil && string(got) != body { // a short one may have been read already
				t.Errorf("%d of %d bytes", len(got), length)
			}
			_ = b.Close()
		}
		if swift.Is(err, swift.NotFound) || len(w.quar) > 0 {
			t.Errorf("%d bytes: %v, quarantined %v", length, err, w.quar)
		}
		wantBody(t, w.object(t), body)
	}
}

// A daemon that has not noticed a remount finds a torn file whose body is in the server's log.
func TestDaemonReplaysLogBeforeQuarantine(t *testing.T) {
	w := simWorld(t, disk.Config{}, 1)
	must(t, put(w.object(t), stamp(1), "body"))
	daemon := w.otherProcess(t)
	o := daemon.object(t)
	wantBody(t, o, "body") // it has scanned the log
	must(t, put(w.object(t), stamp(2), "newer"))
	w.machine.DropOut("/srv/node/d1", disk.KeepMetadata)
	wantBody(t, o, "newer")
	if len(daemon.quar) > 0 {
		t.Errorf("quarantined %v", daemon.quar)
	}
}

// forEachRemount calls do repeatedly, remounting the device before or after the nth path
// operation, until do finishes before that operation.
func forEachRemount(t *testing.T, cfg device, setUp func(*world), do func(t *testing.T, w *world, when string)) {
	for when, after := range map[string]bool{"before": false, "after": true} {
		for n, over := 1, false; !over; n++ {
			synctest.Test(t, func(t *testing.T) {
				w := deviceWorld(t, cfg, 1)
				setUp(w)
				must(t, w.mgr.Close())
				b := &disk.Before{FS: w.proc, N: n, After: after, Do: func() { w.machine.DropOut("/srv/node/d1", disk.DropUnsynced) }}
				w.start(t, b, true)
				do(t, w, fmt.Sprintf("remounted %s path operation %d", when, n))
				over = !b.Happened()
			})
		}
	}
}

// A saved container update survives a remount, whether or not its directory already existed.
func TestUpdateWhileDeviceDropsOut(t *testing.T) {
	u := &diskfile.Update{Op: "PUT", Account: "a", Container: "c", Object: "o"}
	for name, setUp := range map[string]func(*world){
		"first":  func(*world) {},
		"second": func(w *world) { must(t, w.device(t).SaveUpdate(pol, u, stamp(1))) },
	} {
		t.Run(name, func(t *testing.T) {
			forEachRemount(t, device{}, setUp, func(t *testing.T, w *world, when string) {
				d, err := w.mgr.Device("d1")
				if err != nil || d.SaveUpdate(pol, u, stamp(2)) != nil {
					return
				}
				for p, err := range d.Updates(pol) {
					must(t, err)
					if p.Timestamp == stamp(2) {
						return
					}
				}
				t.Errorf("%s: the update is lost", when)
			})
		})
	}
}

// A changed suffix is rehashed even if a remount interrupts the update of hashes.pkl.
func TestHashesWhileDeviceDropsOut(t *testing.T) {
	var want string
	setUp := func(w *world) {
		must(t, put(w.object(t), stamp(1), "old"))
		_ = w.hashesOf(t)
		must(t, put(w.object(t), stamp(2), "new"))
	}
	w := deviceWorld(t, device{noLog: true}, 1)
	setUp(w)
	want = fmt.Sprint(w.hashesOf(t))
	forEachRemount(t, device{noLog: true}, setUp, func(t *testing.T, w *world, when string) {
		if d, err := w.mgr.Device("d1"); err == nil {
			_, _ = d.Hashes(t.Context(), pol, part, nil)
		}
		if got := fmt.Sprint(w.hashesOf(t)); got != want {
			t.Errorf("%s: %s, not %s", when, got, want)
		}
	})
}

// A DELETE that was acknowledged on a full device leaves a tombstone.
func TestDeleteInPlaceWhileDeviceDropsOut(t *testing.T) {
	forEachRemount(t, device{}, func(w *world) { must(t, put(w.object(t), stamp(1), "body")) }, func(t *testing.T, w *world, when string) {
		w.disk().SetRule("full", disk.Rule{Ops: disk.OpCreate | disk.OpMkdir | disk.OpWrite, Err: host.ErrNoSpace})
		d, err := w.mgr.Device("d1")
		if err == nil {
			err = d.Object(pol, part, object).Delete(stamp(2))
		}
		w.disk().ClearRule("full")
		if got := objectFiles(t, w, w.object(t)); err == nil && got != stamp(2).Internal()+".ts" {
			t.Errorf("%s: files %q after it was deleted", when, got)
		}
	})
}

// dropAt reports whether the history ended before the nth path operation.
func dropAt(t *testing.T, cfg device, n int, after bool) (done bool) {
	w := deviceWorld(t, cfg, 1)
	b := &disk.Before{FS: w.proc, N: n, After: after, Do: func() { w.machine.DropOut("/srv/node/d1", disk.DropUnsynced) }}
	w.start(t, b, true)
	acked, pending, failed, err := run(begin(t, w, nil), history())
	if err == nil && !b.Happened() {
		return true
	}
	if got := state(t, w.object(t)); got != acked && got != pending {
		t.Errorf("remounted at path operation %d, in %q: found %.20q, acknowledged was %.20q, pending %.20q", n, failed, got, acked, pending)
	}
	must(t, put(w.object(t), stamp(9), "last"))
	wantBody(t, w.object(t), "last")
	return false
}

// A large write fails after its content and name have reached the disk. It may or may not take
// effect, but the previously acknowledged write must not be lost: neither by a rehash with
// cleanup, in any process, nor by a log replay after the device drops out and loses its
// content.
func TestFailedWriteLosesNothing(t *testing.T) {
	for name, next := range map[string]func(t *testing.T, w *world){
		"hashed":            func(t *testing.T, w *world) { _ = w.hashesOf(t) },
		"hashed by another": hashInOtherProcess,
		"hashed and failed again": func(t *testing.T, w *world) {
			hashInOtherProcess(t, w)
			failLinkedWrite(t, w, stamp(3))
		},
		"dropped out": func(*testing.T, *world) {},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(20) {
				synctest.Test(t, func(t *testing.T) {
					w := deviceWorld(t, device{noLog: seed%2 == 1}, seed)
					must(t, put(w.object(t), stamp(1), "acknowledged"))
					failLinkedWrite(t, w, stamp(2))
					next(t, w)
					if seed%4 < 2 && state(t, w.object(t)) == "" {
						t.Errorf("seed %d: the object is gone", seed)
					}
					w.machine.DropOut("/srv/node/d1", disk.RandomSubset)
					got := state(t, w.object(t))
					if got != "acknowledged " && !strings.HasPrefix(got, "xxx") {
						t.Errorf("seed %d: found %.20q", seed, got)
					}
					w.boot(t, w.machine.PowerCut(disk.DropUnsynced))
					if again := state(t, w.object(t)); again != got {
						t.Errorf("seed %d: read %.20q, after a power cut %.20q", seed, got, again)
					}
				})
			}
		})
	}
}

// hashInOtherProcess hashes the partition as an object-replicator in a separate process would.
func hashInOtherProcess(t *testing.T, w *world) {
	t.Helper()
	other := diskfile.New(w.host, w.hasher, w.cfg, nil)
	defer other.Close() // it only reads and cleans up
	d, err := other.Device("d1")
	must(t, err)
	_, err = d.Hashes(t.Context(), pol, part, nil)
	must(t, err)
}

// failLinkedWrite makes a write fail after its file is linked.
func failLinkedWrite(t *testing.T, w *world, at swift.Timestamp) {
	t.Helper()
	w.disk().SetRule("stuck", disk.Rule{Ops: disk.OpRemove, Err: host.ErrIO})
	failDirSyncs(t, w, at)
	clearFaults(w)
}

// failDirSyncs makes a write fail after its file is linked, and leaves syncs of the object's
// directories failing.
func failDirSyncs(t *testing.T, w *world, at swift.Timestamp) {
	t.Helper()
	dir := strings.TrimPrefix(w.object(t).Dir, "/srv/node/d1")
	w.disk().SetRule("names", disk.Rule{Ops: disk.OpSyncDir, Path: dir, Err: host.ErrIO})
	w.disk().SetRule("suffix", disk.Rule{Ops: disk.OpSyncDir, Path: path.Dir(dir), Err: host.ErrIO})
	if put(w.object(t), at, strings.Repeat("x", 100_000)) == nil {
		t.Fatal("the write did not fail")
	}
}

func clearFaults(w *world) {
	for _, rule := range []string{"names", "suffix", "stuck", "all"} {
		w.disk().ClearRule(rule)
	}
}

// worldWithFailedWrite returns a world with a large object, a POST to it, and a newer write
// that failed.
func worldWithFailedWrite(t *testing.T, seed uint64) *world {
	t.Helper()
	w := deviceWorld(t, device{}, seed)
	must(t, put(w.object(t), stamp(1), strings.Repeat("a", 100_000)))
	post(t, w, 2)
	_ = w.hashesOf(t)
	failDirSyncs(t, w, stamp(3))
	return w
}

func post(t *testing.T, w *world, second int64) {
	t.Helper()
	must(t, w.object(t).WriteMetadata(stamp(second), diskfile.Metadata{"X-Timestamp": stamp(second).Internal()}))
}

// A POST removes older metadata that a failed write would have replaced too. That must not be
// taken as a sign that another process relies on the failed write.
func TestPostAfterFailedWrite(t *testing.T) {
	for seed := range uint64(100) {
		synctest.Test(t, func(t *testing.T) {
			w := worldWithFailedWrite(t, seed)
			post(t, w, 4)
			if !strings.HasPrefix(state(t, w.object(t)), "aaa") {
				t.Error("it is read before it is durable")
			}
			post(t, w, 5)
			w.boot(t, w.machine.PowerCut(disk.RandomSubset))
			clearFaults(w)
			if state(t, w.object(t)) == "" {
				t.Errorf("seed %d: the object is gone", seed)
			}
		})
	}
}

// A restarted server does not know which writes failed, and replays the log while syncs still
// fail.
func TestRestartAfterFailedWrite(t *testing.T) {
	for seed := range uint64(100) {
		synctest.Test(t, func(t *testing.T) {
			w := worldWithFailedWrite(t, seed)
			post(t, w, 4)
			w.disk().SetRule("all", disk.Rule{Ops: disk.OpSyncAll, Err: host.ErrIO})
			w.proc.Fence()
			w.boot(t, w.machine)
			_, _ = w.mgr.Device("d1")
			w.boot(t, w.machine.PowerCut(disk.RandomSubset))
			clearFaults(w)
			if state(t, w.object(t)) == "" {
				t.Errorf("seed %d: the object is gone", seed)
			}
		})
	}
}

// A suffix that was hashed without a failed write is rehashed when that write takes effect.
func TestFailedWriteIsHashed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := worldWithFailedWrite(t, 1)
		_, _ = w.device(t).Hashes(t.Context(), pol, part, nil) // while syncs still fail
		clearFaults(w)
		if !strings.HasPrefix(state(t, w.object(t)), "xxx") {
			t.Error("the write is not visible although its name can be synced")
		}
		_ = w.hashesOf(t)
		if wrong, _, err := w.device(t).VerifyHashes(t.Context(), pol, part); wrong != 0 || err != nil {
			t.Errorf("%d suffixes have a stale hash, %v", wrong, err)
		}
	})
}

// A daemon cannot replay the log of a running server, so it leaves a corrupt file alone until the server's checkpoint.
func TestDaemonAwaitsCheckpointBeforeQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := simWorld(t, disk.Config{}, 1)
		must(t, put(w.object(t), stamp(1), "body"))
		daemon := w.otherProcess(t)
		o := daemon.object(t)
		must(t, w.disk().Corrupt(strings.TrimPrefix(o.Dir, "/srv/node/d1")+"/"+objectFiles(t, w, o), 0))
		if _, err := o.Audit(fullAudit()); err == nil || len(daemon.quar) > 0 {
			t.Errorf("before the checkpoint: %v, quarantined %v", err, daemon.quar)
		}
		time.Sleep(time.Minute)
		if _, err := o.Audit(fullAudit()); !diskfile.Quarantined(err) {
			t.Errorf("after the checkpoint: %v", err)
		}
	})
}
