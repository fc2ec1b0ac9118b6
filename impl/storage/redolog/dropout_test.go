package redolog_test

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"

	"apus/impl/host"
	"apus/impl/storage/redolog"
	"apus/sim/disk"
)

// mounted returns a device on its own disk.
func mounted(t *testing.T, m *machine) *device {
	must(t, m.proc.Mkdir("/a/mnt", 0o755))
	m.Mount("/a/mnt", disk.New("first", rand.New(rand.NewPCG(1, 1)), disk.Config{}))
	return newDevice(m, "/a/mnt")
}

// After another disk is mounted in a device's place, new records go to that disk, where
// recovery will look for them.
func TestOtherDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t, 1)
		dev := mounted(t, m)
		must(t, dev.write("one"))
		m.Unmount("/a/mnt")
		m.Mount("/a/mnt", disk.New("second", rand.New(rand.NewPCG(1, 1)), disk.Config{}))
		must(t, dev.write("two"))
		if n := dev.segments(t); n != 1 {
			t.Errorf("%d segments on the new disk", n)
		}
		if err := dev.Checkpoint(); err == nil || len(dev.failed) == 0 {
			t.Errorf("the device was not notified (%v) that writes to the first disk may be lost", err)
		}
		must(t, dev.Ready())
		if n := dev.segments(t); n != 0 {
			t.Errorf("%d segments on the new disk after it was recovered", n)
		}
	})
}

// A copy of a disk that is mounted over it has segments with the same names. A checkpoint of
// the covered disk must not remove them, because their writes may not have been applied on the
// copy.
func TestCopyMountedOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t, 1)
		must(t, m.a.write("one"))
		entries, err := m.proc.ReadDir("/a/log")
		must(t, err)
		m.Mount("/a", disk.New("copy", rand.New(rand.NewPCG(1, 1)), disk.Config{}))
		must(t, m.proc.Mkdir("/a/log", 0o755))
		for _, e := range entries {
			f, err := m.proc.OpenFile("/a/log/"+e.Name(), host.ReadWrite|host.Create, 0o600)
			must(t, err)
			must(t, f.Close())
		}
		had := m.a.segments(t)
		must(t, m.a.Checkpoint())
		if n := m.a.segments(t); had != 1 || n != had {
			t.Errorf("%d of %d segments are left on the copy", n, had)
		}
	})
}

// A remounted device has lost its unsynced data. Replay restores it before any read.
func TestDropsOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t, 1)
		dev := mounted(t, m)
		must(t, dev.Ready())
		must(t, dev.write("one"))
		again := m.Disk("/a/mnt").PowerCut(disk.DropUnsynced)
		m.Unmount("/a/mnt")
		m.Mount("/a/mnt", again)
		must(t, dev.Ready())
		if got := dev.files(t); !slices.Equal(got, []string{"one"}) {
			t.Errorf("found %q", got)
		}
		must(t, dev.write("two"))
		_ = dev.Checkpoint() // fails for the first segment
		must(t, errors.Join(dev.Ready(), dev.Checkpoint()))
		if n := dev.segments(t); n != 0 {
			t.Errorf("%d segments are left", n)
		}
	})
}

// A lookup that fails does not keep the log from noticing a later remount.
func TestDropsOutAfterFailedLookup(t *testing.T) {
	for skip := range 6 {
		synctest.Test(t, func(t *testing.T) {
			m := newMachine(t, 1)
			dev := mounted(t, m)
			must(t, errors.Join(dev.Ready(), dev.write("one")))
			m.Disk("/a/mnt").SetRule("sick", disk.Rule{Ops: disk.OpStat, Err: syscall.ENOMEM, Skip: skip, Count: 1})
			_ = dev.Ready() // it may fail
			m.Disk("/a/mnt").ClearRule("sick")
			m.DropOut("/a/mnt", disk.DropUnsynced)
			must(t, dev.Ready())
			if got := dev.files(t); !slices.Equal(got, []string{"one"}) {
				t.Errorf("lookup %d has failed: found %q", skip, got)
			}
			_ = dev.Checkpoint() // fails for the first segment
		})
	}
}

// A write after a remount starts a new segment. The previous segment's records must still be
// replayed, whether or not it was sealed.
func TestDropsOutUnderAWrite(t *testing.T) {
	for name, size := range map[string]int64{"open": config.SegmentSize, "full": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := config
				cfg.SegmentSize = size
				m := boot(newMachine(t, 1).Machine, cfg)
				dev := mounted(t, m)
				must(t, dev.Ready())
				e, err := dev.Append([]byte("one")) // blocks checkpoints until Done
				must(t, err)
				must(t, dev.apply([]byte("one")))
				m.DropOut("/a/mnt", disk.DropUnsynced)
				must(t, dev.write("two"))
				must(t, dev.Ready())
				if got := dev.files(t); !slices.Equal(got, []string{"one", "two"}) {
					t.Errorf("found %q", got)
				}
				e.Done()
			})
		})
	}
}

// closeHookFS calls do before and after a segment is closed.
type closeHookFS struct {
	host.FS
	do func()
}

func (c *closeHookFS) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	f, err := c.FS.OpenFile(name, flag, perm)
	if err != nil || flag&host.Create == 0 {
		return f, err
	}
	return &closeHookFile{f, c}, nil
}

type closeHookFile struct {
	host.File
	fs *closeHookFS
}

func (f *closeHookFile) Close() error {
	f.fs.do()
	defer f.fs.do()
	return f.File.Close()
}

// A log whose checkpoint failed never appears checkpointed, not even briefly.
func TestReadyWhileItIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t, 1)
		checks, written := 0, []string{"one"}
		var dev *device
		m.writer = redolog.NewWriter(&closeHookFS{m.proc, func() {
			m.DropOut("/a/mnt", disk.DropUnsynced)
			must(t, dev.Ready())
			if got := dev.files(t); !slices.Equal(got, written) {
				t.Errorf("check %d: found %q, not %q", checks, got, written)
			}
			checks++
		}}, config)
		dev = mounted(t, m)
		must(t, errors.Join(dev.write("one"), dev.Checkpoint())) // the log directory now exists durably
		must(t, dev.Ready())
		must(t, dev.write("two"))
		written = append(written, "two")
		m.Disk("/a/mnt").SetRule("sick", disk.Rule{Ops: disk.OpSyncAll, Err: host.ErrIO, Count: 1})
		if err := dev.Checkpoint(); err == nil || checks != 4 {
			t.Errorf("checked %d times, the checkpoint returned %v", checks, err)
		}
	})
}

// readDirHookFS calls hooks before and after a directory is listed.
type readDirHookFS struct {
	host.FS
	before, after func()
}

func (l *readDirHookFS) ReadDir(name string) ([]fs.DirEntry, error) {
	l.before()
	defer l.after()
	return l.FS.ReadDir(name)
}

// A log whose device is unmounted during the scan is not treated as empty.
func TestVanishesDuringScan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t, 1)
		must(t, mounted(t, m).write("one"))
		again := m.Disk("/a/mnt").PowerCut(disk.DropUnsynced)
		m.Mount("/a/mnt", again)
		away := &readDirHookFS{FS: m.proc, before: func() { m.Unmount("/a/mnt") }, after: func() { m.Mount("/a/mnt", again) }}
		dev := newDevice(m, "/a/mnt")
		dev.Log = redolog.NewLog(away, "/a/mnt/log", dev, config, nil)
		_ = dev.Ready()
		away.before, away.after = func() {}, func() {}
		must(t, dev.Ready())
		if got := dev.files(t); !slices.Equal(got, []string{"one"}) {
			t.Errorf("found %q", got)
		}
	})
}

// Nor is a log treated as empty if its device first returns errors and then disappears.
func TestFailsAndVanishes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t, 1)
		must(t, mounted(t, m).write("one"))
		again := m.Disk("/a/mnt").PowerCut(disk.DropUnsynced)
		m.Mount("/a/mnt", again)
		away := &readDirHookFS{FS: m.proc, before: func() { m.Unmount("/a/mnt") }, after: func() { m.Mount("/a/mnt", again) }}
		dev := newDevice(m, "/a/mnt")
		dev.Log = redolog.NewLog(away, "/a/mnt/log", dev, config, nil)
		again.SetRule("sick", disk.Rule{Ops: disk.OpStat, Err: host.ErrIO})
		if err := dev.Ready(); err == nil {
			t.Error("the device is ready although the state of its log is unknown")
		}
		again.ClearRule("sick")
		away.before, away.after = func() {}, func() {}
		must(t, dev.Ready())
		if got := dev.files(t); !slices.Equal(got, []string{"one"}) {
			t.Errorf("found %q", got)
		}
	})
}

// Records that were checkpointed while their file system was covered by another mount are not
// replayed when it reappears, so files removed since stay removed.
func TestCheckpointWhileCovered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t, 1)
		must(t, errors.Join(m.a.write("one"), m.a.write("two")))
		m.Mount("/a", disk.New("over", rand.New(rand.NewPCG(1, 1)), disk.Config{}))
		must(t, m.a.Checkpoint())
		m.Unmount("/a")
		must(t, errors.Join(m.proc.Remove("/a/one"), m.proc.SyncDir("/a")))
		m = boot(m.PowerCut(disk.DropUnsynced), config)
		must(t, m.a.Ready())
		if got := m.a.files(t); !slices.Equal(got, []string{"two"}) {
			t.Errorf("found %q", got)
		}
	})
}

// Occasional sync failures during recovery are retried. A persistent failure blocks nothing
// and keeps the records.
func TestSyncFailsInRecovery(t *testing.T) {
	for name, tt := range map[string]struct {
		failures int // 0: all
		pending  bool
	}{"once": {1, false}, "three times": {3, false}, "always": {0, true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMachine(t, 1)
				must(t, m.a.write("one"))
				m = boot(m.PowerCut(disk.DropUnsynced), config)
				// The first sync only clears earlier errors.
				m.Disk("/").SetRule("sick", disk.Rule{Ops: disk.OpSyncAll, Err: host.ErrIO, Skip: 1, Count: tt.failures})
				must(t, m.a.Ready())
				if behind, left := m.a.ReplayPending(), m.a.segments(t); behind != tt.pending || (left > 0) != tt.pending {
					t.Errorf("replay pending: %v, with %d segments", behind, left)
				}
				m.Disk("/").ClearRule("sick")
				must(t, m.a.Recover())
				if got := boot(m.PowerCut(disk.DropUnsynced), config).a.files(t); !slices.Equal(got, []string{"one"}) {
					t.Errorf("found %q", got)
				}
			})
		})
	}
}
