package diskfile_test

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/sim/disk"
)

// failEachOperation runs test for i = 0, 1, 2... until no operation fails. test passes its first
// attempt to fail, which fails count disk operations from the i-th on, or all of them if count is 0.
func failEachOperation(t *testing.T, test func(t *testing.T, w *world, fail func(attempt func()))) {
	for _, count := range []int{1, 0} {
		for i, fired := 0, true; fired; i++ {
			fired = false
			t.Run(fmt.Sprintf("count %d/operation %d", count, i), func(t *testing.T) {
				w := deviceWorld(t, device{noLog: true}, 1)
				test(t, w, func(attempt func()) {
					w.disk().SetRule("fault", disk.Rule{Skip: i, Count: count, Err: host.ErrIO})
					attempt()
					fired = w.disk().Fired()["fault"] > 0
					w.disk().ClearRule("fault")
				})
			})
		}
	}
}

// A repeated DELETE, or the missing check of SSYNC, relies on a tombstone that it finds.
func TestVisibleDeleteInPlaceIsDurable(t *testing.T) {
	failEachOperation(t, func(t *testing.T, w *world, fail func(func())) {
		o := w.object(t)
		must(t, put(o, stamp(1), "body"))
		w.disk().SetRule("full", disk.Rule{Ops: disk.OpCreate | disk.OpMkdir | disk.OpWrite, Err: host.ErrNoSpace})
		fail(func() { _ = o.Delete(stamp(2)) })
		wantDurable(t, w)
	})
}

// wantDurable checks that a power cut does not change the state that the next request sees.
func wantDurable(t *testing.T, w *world) {
	t.Helper()
	seen := state(t, w.object(t))
	w.boot(t, w.machine.PowerCut(disk.DropUnsynced))
	if got := state(t, w.object(t)); got != seen {
		t.Errorf("found %q before the power cut and %q after it", seen, got)
	}
}

// The missing check of SSYNC confirms any object that it can open.
func TestVisibleFailedPutIsDurable(t *testing.T) {
	failEachOperation(t, func(t *testing.T, w *world, fail func(func())) {
		o := w.object(t)
		fail(func() { _ = put(o, stamp(1), "body") })
		wantDurable(t, w)
	})
}

// rsyncObject writes the object as rsync does, without any sync.
func rsyncObject(t *testing.T, w *world) (suffixes []string) { return rsyncVersion(t, w, stamp(1)) }

func rsyncVersion(t *testing.T, w *world, at swift.Timestamp) (suffixes []string) {
	o := w.object(t)
	must(t, w.host.FS.MkdirAll(o.Dir, 0o755))
	f, err := w.host.FS.OpenFile(path.Join(o.Dir, at.Internal()+".data"), host.ReadWrite|host.Create, 0o600)
	must(t, err)
	_, err = f.Write([]byte("body"))
	must(t, errors.Join(err, diskfile.WriteXattrs(f, metadata(at, "body", "name", object.String()), 4), f.Close()))
	return []string{path.Base(path.Dir(o.Dir))}
}

func TestVisibleRsyncedFileIsDurable(t *testing.T) {
	failEachOperation(t, func(t *testing.T, w *world, fail func(func())) {
		d, suffixes := w.device(t), rsyncObject(t, w)
		fail(func() { _ = d.SyncSuffixes(t.Context(), pol, part, suffixes) })
		if w.disk().Fired()["fault"] > 1 {
			// The device may have lost the content and been unable to audit it. The sender repeats its request.
			_ = d.SyncSuffixes(t.Context(), pol, part, suffixes)
		}
		wantDurable(t, w)
	})
}

func TestOldVersionOutlivesUnsyncedFileFromRsync(t *testing.T) {
	for name, cleanUp := range map[string]func(*testing.T, *world, []string){
		"rehash": func(t *testing.T, w *world, suffixes []string) {
			_, err := w.device(t).Hashes(t.Context(), pol, part, suffixes)
			must(t, err)
		},
		"POST": func(t *testing.T, w *world, _ []string) { post(t, w, 3) },
	} {
		t.Run(name, func(t *testing.T) {
			w := deviceWorld(t, device{noLog: true}, 1)
			must(t, put(w.object(t), stamp(1), "old"))
			cleanUp(t, w, rsyncVersion(t, w, stamp(2)))
			must(t, w.host.FS.SyncDir(w.object(t).Dir))
			wantDurable(t, w)
		})
	}
}

func TestRepeatedVoteIsDurable(t *testing.T) {
	for i, step := range ballotSteps()[:3] { // repeating these changes nothing
		t.Run(step.name, func(t *testing.T) {
			failEachOperation(t, func(t *testing.T, w *world, fail func(func())) {
				o := w.object(t)
				for _, earlier := range ballotSteps()[:i] {
					must(t, earlier.do(o))
				}
				fail(func() { _ = step.do(o) })
				must(t, step.do(w.object(t)))
				w.boot(t, w.machine.PowerCut(disk.DropUnsynced))
				if a, err := vote(w.object(t), caspaxos.Request{Op: caspaxos.OpQuery}); err != nil || !step.holds(a, nil) {
					t.Errorf("the device reports %+v, %v", a, err)
				}
			})
		})
	}
}

// A device must not become a voter again after it has removed the partition's objects.
func TestRepeatedPurgeEndsMembership(t *testing.T) {
	failEachOperation(t, func(t *testing.T, w *world, fail func(func())) {
		d, o := w.device(t), w.object(t)
		for _, step := range ballotSteps() {
			must(t, step.do(o))
		}
		purge := func() error {
			_, err := d.Purge(t.Context(), pol, part, remoteStates(w, stamp(5), object))
			return err
		}
		fail(func() { _ = purge() })
		must(t, purge())
		w.boot(t, w.machine.PowerCut(disk.DropUnsynced))
		if a, err := vote(w.object(t), caspaxos.Request{Op: caspaxos.OpQuery}); err != nil || a.Joined {
			t.Errorf("the device reports %+v, %v", a, err)
		}
	})
}

// A write succeeds if its synced file cannot be examined, but is listed.
func TestCommitWithoutStatOfLinkedFile(t *testing.T) {
	for _, listed := range []bool{true, false} {
		w := deviceWorld(t, device{noLog: true}, 1)
		o := w.object(t)
		w.disk().SetRule("stat", disk.Rule{Ops: disk.OpStat, Path: "**.data", Err: host.ErrIO})
		if !listed { // the first listing precedes the link
			w.disk().SetRule("list", disk.Rule{Ops: disk.OpReadDir, Path: "**" + path.Base(o.Dir), Skip: 1, Err: host.ErrIO})
		}
		if err := put(o, stamp(1), "body"); (err == nil) != listed || w.disk().Fired()["stat"] == 0 {
			t.Errorf("listed = %t: the write returned %v; faults: %v", listed, err, w.disk().Fired())
		}
		w.disk().ClearRule("stat")
		w.disk().ClearRule("list")
		w.boot(t, w.machine.PowerCut(disk.DropUnsynced))
		wantBody(t, w.object(t), "body")
	}
}

func TestMakeLogDirRepeatsFailedSync(t *testing.T) {
	failEachOperation(t, func(t *testing.T, w *world, fail func(func())) {
		d := w.device(t)
		fail(func() { _ = d.MakeLogDir() })
		must(t, d.MakeLogDir())
		syncs := w.disk().Stats().Syncs
		if must(t, d.MakeLogDir()); w.disk().Stats().Syncs != syncs {
			t.Error("a durable directory was synced again")
		}
		w.boot(t, w.machine.PowerCut(disk.DropUnsynced))
		_, err := w.host.FS.Stat(d.Path + "/redo_log")
		must(t, err)
	})
}

// Another process has created the directories for a write that is durable only in its write-ahead log.
func TestLargeWriteSyncsDirectoriesOfOtherProcess(t *testing.T) {
	w := deviceWorld(t, device{}, 1)
	w.device(t) // the first use syncs the device
	must(t, put(w.otherProcess(t).object(t), stamp(1), "small"))
	large := strings.Repeat("x", 100<<10)
	must(t, put(w.object(t), stamp(2), large))
	w.boot(t, w.machine.PowerCut(disk.DropUnsynced))
	wantBody(t, w.object(t), large)
}
