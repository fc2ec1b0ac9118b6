package store

import (
	"fmt"
	"io/fs"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/sim/disk"
)

// Logged rows are visible at once through the Pool that logged them, and soon to other
// processes. An idle log is checkpointed and removed.
func TestLoggedRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := slowDisk(t, bubbleClock{})
		p, other := bubblePool(t, m.Process("server")), bubblePool(t, m.Process("replicator"))
		defer p.Close()
		defer other.Close()
		c := newContainer(t, p, "c")
		viaOther := other.ContainerFile(c.File())
		for i := range int64(3) {
			require.NoError(t, c.PutObject(bg, object(fmt.Sprint(i), 1)))
			require.Equal(t, i+1, info(t, c).ObjectCount)
			require.NoError(t, c.PutObject(bg, broker.DeletedObject(fmt.Sprint(i), at(2), 0)))
			time.Sleep(100 * time.Millisecond)
			require.Equal(t, i, info(t, viaOther).ObjectCount)
			require.NoError(t, c.PutObject(bg, object(fmt.Sprint(i), 3)))
		}
		time.Sleep(5 * time.Second)
		logs, err := p.host.FS.ReadDir(path.Join("/sda", logDir))
		require.NoError(t, err)
		for _, l := range logs {
			require.Equal(t, ".lock", l.Name(), "the log has been checkpointed")
		}
		require.Equal(t, int64(3), info(t, viaOther).ObjectCount)
	})
}

// Readers see rows that are being moved from the log to the files.
func TestRowsInTransitAreVisible(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := slowDisk(t, bubbleClock{})
		p := bubblePool(t, m.Process("server"))
		defer p.Close()
		c := newContainer(t, p, "c")
		for i := range int64(100) {
			require.NoError(t, c.PutObject(bg, object(fmt.Sprint(i), 1)))
			time.Sleep(20*time.Millisecond + time.Duration(i)*100*time.Microsecond)
			require.Equal(t, i+1, info(t, c).ObjectCount)
		}
	})
}

// Rows that cannot be written to the files are still visible, and are persisted when the disk
// recovers.
func TestLoggedRowsFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, d := slowDisk(t, bubbleClock{})
		p := bubblePool(t, m.Process("server"))
		c := newContainer(t, p, "c")
		require.NoError(t, c.PutObject(bg, object("one", 1)))
		d.FailAt(d.Ops()+1, host.ErrIO)
		time.Sleep(100 * time.Millisecond)
		d.FailAt(0, nil)
		require.Equal(t, int64(1), info(t, c).ObjectCount)
		require.NoError(t, c.PutObject(bg, object("two", 1)))
		d.FailAt(d.Ops()+1, host.ErrIO)
		require.NoError(t, p.Close())
		d.FailAt(0, nil)
		p = bubblePool(t, m.Process("again"))
		defer p.Close()
		require.Equal(t, int64(2), info(t, p.ContainerFile(c.File())).ObjectCount)
	})
}

// Rows that cannot be written to the files do not accumulate in memory without bound: the
// client gets an error.
func TestLoggedRowsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, d := simDisk(t, 1)
		p := bubblePool(t, m.Process("server"))
		c := newContainer(t, p, "c")
		d.SetRule("refuse", disk.Rule{Path: "/**.pending", Ops: disk.OpOpen | disk.OpCreate, Err: host.ErrIO})
		rows := int64(0)
		for rows <= maxLoggedRows && c.PutObject(bg, object(fmt.Sprint(rows), 1)) == nil {
			rows++
		}
		require.Equal(t, int64(maxLoggedRows), rows)
		d.ClearRule("refuse")
		require.Equal(t, rows, info(t, c).ObjectCount, "those that were acknowledged are there")
		require.NoError(t, p.Close())
	})
}

// A row whose writeback failed, and that the page cache has dropped, is still visible while
// the log has it, and is persisted afterwards.
func TestRowsSurviveWritebackFailure(t *testing.T) {
	for name, read := range map[string]func(*testing.T, *Container) []string{
		"view":       func(t *testing.T, c *Container) []string { return names(t, c, broker.ListOptions{}) },
		"view stale": listStale,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, d := slowDisk(t, bubbleClock{})
				p := bubblePool(t, m.Process("server"))
				c := newContainer(t, p, "c")
				require.NoError(t, c.PutObject(bg, object("a", 1)))
				require.Equal(t, []string{"a"}, read(t, c))
				require.NoError(t, c.PutObject(bg, object("b", 1)))
				time.Sleep(100 * time.Millisecond) // until the row is in the pending file
				d.SetRule("bad blocks", disk.Rule{Ops: disk.OpWriteback, Path: "/**.pending", Err: host.ErrIO})
				d.SetWriteback(time.Nanosecond)
				d.DropCaches()
				require.NotZero(t, d.Fired()["bad blocks"])
				d.ClearRule("bad blocks")
				require.NoError(t, c.PutObject(bg, object("c", 1)))
				require.Equal(t, []string{"a", "b", "c"}, read(t, c))
				time.Sleep(time.Minute)
				require.Equal(t, []string{"a", "b", "c"}, read(t, c))
				require.NoError(t, p.Close())
			})
		})
	}
}

// Acknowledged rows are replayed however old they seem, since the clock may have been wrong.
func TestRowsOfAnyAge(t *testing.T) {
	for _, test := range []struct {
		name     string
		downtime time.Duration
		want     int64
	}{{"an hour", time.Hour, 1}, {"a month", 30 * 24 * time.Hour, 1}} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, d := slowDisk(t, bubbleClock{})
				p := bubblePool(t, m.Process("server"))
				c := newContainer(t, p, "c")
				require.NoError(t, c.PutObject(bg, object("o", 1)))
				after := disk.NewMachine(bubbleClock{})
				after.Mount("/", d.PowerCut(disk.DropUnsynced))
				_ = p.Close() // its disk is gone
				time.Sleep(test.downtime)
				p = bubblePool(t, after.Process("server"))
				defer p.Close()
				require.Equal(t, test.want, info(t, p.ContainerFile(c.File())).ObjectCount)
			})
		})
	}
}

func FuzzRedo(f *testing.F) {
	m, _ := simDisk(f, 1)
	p := simPoolOf(f, m.Process("p"), 0)
	f.Cleanup(func() { require.NoError(f, p.Close()) })
	d := &device{pool: p, path: "/sda"}
	c := p.Container("sda", "7", "AUTH_test", "c")
	require.NoError(f, c.Create(bg, broker.ContainerInit{PutTimestamp: at(0)}))
	o := object("o", 1)
	f.Add(append(d.recordHead(c.File()), appendEntry(nil, o.Fields())...))
	f.Add(append(d.recordHead("/sda/../x"), ":"...))
	f.Add([]byte{recordVersion})
	f.Fuzz(func(t *testing.T, record []byte) {
		_, _ = d.Replay(record, false)
		_, err := m.Inspector("look").ReadDir("/sda")
		require.NoError(t, err)
		require.NoError(t, c.View(bg, func(x *broker.ContainerTx) error { _, err := x.Info(); return err }), "the database is readable whatever the log contains")
	})
}

// An existing log is replayed even if logging has been disabled.
func TestLogThatIsTurnedOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := slowDisk(t, bubbleClock{})
		before := m.Process("before")
		p := bubblePool(t, before)
		c := newContainer(t, p, "c")
		require.NoError(t, c.PutObject(bg, object("a", 1)))
		before.Fence()
		require.NoError(t, p.Close())
		p = bubblePool(t, m.Process("after"))
		p.cfg.LogSize = 0
		c = p.ContainerFile(c.File())
		require.NoError(t, c.PutObject(bg, object("b", 1)))
		require.Equal(t, []string{"a", "b"}, names(t, c, broker.ListOptions{}))
		require.NoError(t, p.Close())
	})
}

// A daemon with a long-lived pool replays the log of a server that was still alive at the
// daemon's last check.
func TestLogOfServerThatDiesLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := slowDisk(t, bubbleClock{})
		server := m.Process("server")
		p, daemon := bubblePool(t, server), bubblePool(t, m.Process("daemon"))
		defer daemon.Close()
		c := newContainer(t, p, "c")
		require.NoError(t, c.PutObject(bg, object("a", 1)))
		for range 2 { // the first call creates a file, so the second one scans again
			daemon.Recover(bg, []string{"sda"})
		}
		require.NoError(t, c.PutObject(bg, object("b", 1)))
		server.Fence()
		_ = p.Close() // its process is gone
		time.Sleep(time.Minute)
		daemon.Recover(bg, []string{"sda"})
		require.Equal(t, []string{"a", "b"}, names(t, daemon.ContainerFile(c.File()), broker.ListOptions{}))
	})
}

// A database whose lock delays the replay is unavailable, but its device has not failed.
func TestReplayWaitsForLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := slowDisk(t, bubbleClock{})
		server := m.Process("server")
		p, next := bubblePool(t, server), bubblePool(t, m.Process("next server"))
		defer next.Close()
		c := newContainer(t, p, "c")
		for range 5 {
			require.NoError(t, c.PutObject(bg, object("a", 1)))
		}
		server.Fence()
		_ = p.Close() // its process is gone
		lock, err := m.Process("other").OpenFile(path.Join(path.Dir(c.File()), ".lock"), host.ReadWrite|host.Create, lockPerm)
		require.NoError(t, err)
		require.NoError(t, lock.TryLock(host.Exclusively))

		c = next.ContainerFile(c.File())
		start := time.Now()
		err = c.PutObject(bg, object("b", 1))
		require.Less(t, time.Since(start), 2*next.cfg.LockTimeout, "only one record waits for the lock")
		require.ErrorIs(t, err, errReplayPending)
		require.True(t, swift.Is(err, swift.Unavailable), "%v", err)

		require.NoError(t, lock.Close())
		daemon := bubblePool(t, m.Process("daemon"))
		defer daemon.Close()
		require.Equal(t, []string{"a"}, names(t, daemon.ContainerFile(c.File()), broker.ListOptions{}))
		time.Sleep(time.Minute)
		_, timedOut := next.deviceOf(broker.Containers, c.File()).timedOut.Load(path.Dir(c.File()))
		require.False(t, timedOut, "after another process has replayed the log, the next replay waits again")
		require.NoError(t, c.PutObject(bg, object("b", 1)))
		require.Equal(t, []string{"a", "b"}, names(t, c, broker.ListOptions{}))
	})
}

// readDirCounter counts how often directories are listed.
type readDirCounter struct {
	host.FS
	n atomic.Int64
}

func (l *readDirCounter) ReadDir(name string) ([]fs.DirEntry, error) {
	l.n.Add(1)
	return l.FS.ReadDir(name)
}

// The database's directory is listed once and whenever rows are written to the files, not for
// each row.
func TestPutDoesNotListDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := slowDisk(t, bubbleClock{})
		l := &readDirCounter{FS: m.Process("server")}
		p := bubblePool(t, l)
		defer p.Close()
		c := newContainer(t, p, "c")
		const rows = 50
		for i := range rows {
			require.NoError(t, c.PutObject(bg, object(fmt.Sprint(i), 1)))
		}
		require.Less(t, l.n.Load(), int64(rows))
	})
}

// The rows of an unmounted device stay in its log, and leave the server's memory.
func TestLoggedRowsOfUnmountedDevice(t *testing.T) {
	for _, name := range []string{"idle", "during a merge", "after disk errors"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, _ := slowDisk(t, bubbleClock{})
				fsys := &lazilyUnmounted{FS: m.Process("server")}
				p := bubblePool(t, fsys)
				defer p.Close()
				c := newContainer(t, p, "c")
				require.NoError(t, c.PutObject(bg, object("a", 1)))
				d := p.get(broker.Containers, c.File())
				d.files <- struct{}{}
				d.mergeHoldsLock = name == "during a merge"
				d.files.unlock()
				p.release(d)
				if name == "after disk errors" {
					fsys.fail(host.ErrIO)
					time.Sleep(time.Minute)
				}
				fsys.fail(fs.ErrNotExist)
				time.Sleep(2 * time.Minute)
				require.Zero(t, p.NumOpen())
				fsys.fail(nil)
				time.Sleep(time.Minute)
				require.Equal(t, []string{"a"}, names(t, c, broker.ListOptions{}))
			})
		})
	}
}

// lazilyUnmounted can fail for the paths of databases, while open files keep working.
type lazilyUnmounted struct {
	host.FS
	err atomic.Pointer[error]
}

func (u *lazilyUnmounted) fail(err error) { u.err.Store(&err) }

func (u *lazilyUnmounted) check(name string) error {
	if err := u.err.Load(); err != nil && strings.HasPrefix(name, "/sda/") {
		return *err
	}
	return nil
}

func (u *lazilyUnmounted) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	if err := u.check(name); err != nil {
		return nil, err
	}
	return u.FS.OpenFile(name, flag, perm)
}

func (u *lazilyUnmounted) Stat(name string) (fs.FileInfo, error) {
	if err := u.check(name); err != nil {
		return nil, err
	}
	return u.FS.Stat(name)
}

func (u *lazilyUnmounted) ReadDir(name string) ([]fs.DirEntry, error) {
	if err := u.check(name); err != nil {
		return nil, err
	}
	return u.FS.ReadDir(name)
}

// During a reload every majority read calls MergeLogged, which must not merge the whole log each time.
func TestLoggedRowsOfOtherProcessAreMergedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, d := simDisk(t, 1)
		old, current := bubblePool(t, m.Process("old")), bubblePool(t, m.Process("current"))
		defer old.Close()
		defer current.Close()
		c := newContainer(t, old, "c")
		require.NoError(t, c.PutObject(bg, object("a", 1)))
		other := current.ContainerFile(c.File())
		require.NoError(t, other.MergeLogged(bg))
		d.SetRule("no lock", disk.Rule{Path: "/**/containers/**.lock", Ops: disk.OpOpen, Err: host.ErrIO})
		require.NoError(t, other.MergeLogged(bg))
		require.NoError(t, c.PutObject(bg, object("b", 1)))
		require.ErrorIs(t, other.MergeLogged(bg), host.ErrIO, "a new row needs the lock")
		d.ClearRule("no lock")
	})
}
