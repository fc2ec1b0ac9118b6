package diskfile_test

import (
	"testing"
	"testing/synctest"
	"time"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/swift"
	"apus/sim/disk"
)

// otherProcess starts a second process on w's machine, with the write-ahead log disabled.
func (w *world) otherProcess(t *testing.T) *world {
	x := &world{root: w.root, noLog: true}
	x.boot(t, w.machine)
	return x
}

// A write in one process's log may be superseded by another process before a power cut. It is
// then not replayed.
func TestSupersededRecordIsSkipped(t *testing.T) {
	for name, test := range map[string]struct {
		then func(*world) error
		want string
	}{
		"deleted": {func(x *world) error { return x.object(t).Delete(stamp(3)) }, ""},
		"newer":   {func(x *world) error { return put(x.object(t), stamp(3), "newer", "X-Object-Meta-Color", "blue") }, "newer blue"},
		"nothing": {func(*world) error { return nil }, "body red"},
	} {
		t.Run(name, func(t *testing.T) {
			w := simWorld(t, disk.Config{}, 1)
			must(t, put(w.object(t), stamp(1), "old", "X-Object-Meta-Color", "green"))
			must(t, put(w.object(t), stamp(2), "body", "X-Object-Meta-Color", "red"))
			must(t, test.then(w.otherProcess(t)))
			for range 2 {
				w.boot(t, w.machine.PowerCut(disk.DropUnsynced))
				if got := state(t, w.object(t)); got != test.want {
					t.Errorf("found %q, not %q", got, test.want)
				}
			}
		})
	}
}

// Acknowledged writes are replayed regardless of the clock, which may have been wrong when the
// log was written or may be wrong now.
func TestLogAndClock(t *testing.T) {
	for name, off := range map[string]time.Duration{"a month later": 30 * 24 * time.Hour, "years earlier": -20 * 365 * 24 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			w := simWorld(t, disk.Config{}, 1)
			must(t, put(w.object(t), stamp(1), "body"))
			w.boot(t, w.machine.PowerCut(disk.DropUnsynced))
			w.clock.now = w.clock.now.Add(off)
			wantBody(t, w.object(t), "body")
		})
	}
}

// twoObjects writes one object that is still in the log and one that is checkpointed.
func twoObjects(t *testing.T, w *world) (logged, checkpointed swift.Path) {
	checkpointed = swift.Path{Account: "a", Container: "c", Object: "settled"}
	must(t, put(w.device(t).Object(pol, part, checkpointed), stamp(1), "settled"))
	must(t, w.mgr.Close())
	must(t, put(w.object(t), stamp(1), "old"))
	must(t, put(w.object(t), stamp(2), "body"))
	return object, checkpointed
}

// After a failed checkpoint, readable data may not be on disk. It is replayed before it is
// served; meanwhile the rest of the device stays readable.
func TestCheckpointFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := simWorld(t, disk.Config{}, 1)
		logged, checkpointed := twoObjects(t, w)
		w.disk().SetRule("sick", disk.Rule{Ops: disk.OpSyncAll, Err: host.ErrIO})
		time.Sleep(time.Minute)
		d := w.device(t)
		if _, _, err := get(d.Object(pol, part, logged)); !swift.Is(err, swift.NoDevice) {
			t.Errorf("an object that cannot be synced is served: %v", err)
		}
		wantBody(t, d.Object(pol, part, checkpointed), "settled")
		w.disk().ClearRule("sick")
		time.Sleep(time.Minute)
		wantBody(t, w.object(t), "body")
		w.boot(t, w.machine.PowerCut(disk.DropUnsynced))
		wantBody(t, w.object(t), "body")
	})
}

// A catch-up sends what the directories hold, so it must wait for the log.
func TestNoCatchUpWhileReplayIsPending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := simWorld(t, disk.Config{}, 1)
		d, send := w.device(t), func() error { return nil }
		_, err := d.VotePartition(pol, part, &caspaxos.Request{Op: caspaxos.OpInit, By: "a", Power: 10})
		must(t, err)
		must(t, put(w.object(t), stamp(1), "body"))
		w.disk().SetRule("sick", disk.Rule{Ops: disk.OpSyncAll, Err: host.ErrIO})
		time.Sleep(time.Minute)
		if d.WhileMounted(pol, send) == nil {
			t.Error("the catch-up has succeeded")
		}
		w.disk().ClearRule("sick")
		time.Sleep(time.Minute)
		must(t, d.WhileMounted(pol, send))
	})
}

// The replicator has scanned the log just before a remount loses a file of the server.
func TestCatchUpReplaysLogAfterRemount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := simWorld(t, disk.Config{}, 1)
		replicator := &world{root: w.root}
		replicator.boot(t, w.machine)
		d := replicator.device(t)
		_, err := d.VotePartition(pol, part, &caspaxos.Request{Op: caspaxos.OpInit, By: "a", Power: 10})
		must(t, err)
		must(t, put(w.object(t), stamp(1), "body"))
		must(t, d.WhileMounted(pol, func() error { return nil }))
		w.machine.DropOut("/srv/node/d1", disk.DropUnsynced)
		must(t, d.WhileMounted(pol, func() error {
			_, _, err := get(d.Object(pol, part, object))
			return err
		}))
	})
}

// noSpace and readOnly make a device reject all writes.
var (
	noSpace  = disk.Rule{Ops: disk.OpCreate | disk.OpWrite | disk.OpMkdir, Err: host.ErrNoSpace}
	readOnly = disk.Rule{Ops: disk.OpCreate | disk.OpWrite | disk.OpMkdir | disk.OpRemove | disk.OpRename | disk.OpLink, Err: host.ErrReadOnly}
)

// A device that is full or read-only at replay time serves the objects that it can, and
// recovers the rest once it is writable.
func TestReplayOnUnwritableDevice(t *testing.T) {
	for name, rule := range map[string]disk.Rule{"full": noSpace, "read-only": readOnly} {
		for after, want := range map[string]struct {
			machine func(*world) *disk.Machine
			shown   bool
		}{
			"power cut": {func(w *world) *disk.Machine { return w.machine.PowerCut(disk.DropUnsynced) }, false},
			"kill":      {func(w *world) *disk.Machine { w.proc.Fence(); return w.machine }, true},
		} {
			t.Run(name+" after a "+after, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := simWorld(t, disk.Config{}, 1)
					logged, checkpointed := twoObjects(t, w)
					w.boot(t, want.machine(w))
					w.disk().SetRule("dead end", rule)
					d := w.device(t)
					wantBody(t, d.Object(pol, part, checkpointed), "settled")
					if want.shown {
						wantBody(t, d.Object(pol, part, logged), "body")
					} else if _, _, err := get(d.Object(pol, part, logged)); !swift.Is(err, swift.NoDevice) {
						t.Errorf("reading an object whose replay is pending: %v", err)
					}
					w.disk().ClearRule("dead end")
					time.Sleep(time.Minute)
					wantBody(t, w.object(t), "body")
					w.boot(t, w.machine.PowerCut(disk.DropUnsynced))
					wantBody(t, w.object(t), "body")
				})
			})
		}
	}
}

// New writes are ordered against records that await replay: older ones conflict, and newer
// ones supersede the record.
func TestWriteWhileReplayIsPending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := simWorld(t, disk.Config{}, 1)
		must(t, put(w.object(t), stamp(2), "body"))
		w.boot(t, w.machine.PowerCut(disk.DropUnsynced))
		full := noSpace
		full.Path = "/tmp/*"
		w.disk().SetRule("full", full)
		if err := w.object(t).Delete(stamp(1)); !swift.Is(err, swift.Conflict) {
			t.Errorf("a DELETE older than the pending record: %v", err)
		}
		must(t, w.object(t).Delete(stamp(3)))
		w.disk().ClearRule("full")
		time.Sleep(time.Minute)
		if got := state(t, w.object(t)); got != "" {
			t.Errorf("%q is there again", got)
		}
	})
}

// A device that is remounted under a running server loses its unsynced data. Replay restores
// it before any read.
func TestDeviceDropsOut(t *testing.T) {
	for name, between := range map[string]func(*world){"at once": func(*world) {}, "after a failed checkpoint": func(w *world) { time.Sleep(time.Minute) }} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := simWorld(t, disk.Config{}, 1)
				must(t, put(w.object(t), stamp(1), "body"))
				w.machine.DropOut("/srv/node/d1", disk.DropUnsynced)
				between(w)
				wantBody(t, w.object(t), "body")
				must(t, put(w.object(t), stamp(2), "newer"))
				time.Sleep(time.Minute)
				w.boot(t, w.machine.PowerCut(disk.DropUnsynced))
				wantBody(t, w.object(t), "newer")
			})
		})
	}
}

// A read-only device is readable after a restart if its log was checkpointed.
func TestReadOnlyDevice(t *testing.T) {
	w := simWorld(t, disk.Config{}, 1)
	must(t, put(w.object(t), stamp(1), "body"))
	must(t, w.mgr.Close())
	w.disk().SetRule("remounted", readOnly)
	w.boot(t, w.machine)
	wantBody(t, w.object(t), "body")
}
