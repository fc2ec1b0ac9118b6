package store

import (
	"fmt"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/db/sqlitevfs"
	"apus/impl/host"
	"apus/sim/disk"
)

// listStale lists the container with ViewStale, which must take no longer than staleWait plus
// the latency of a slow disk.
func listStale(t *testing.T, c *Container) (names []string) {
	t.Helper()
	start := time.Now()
	require.NoError(t, c.ViewStale(bg, func(x *broker.ContainerTx) error {
		entries, err := x.List(0, broker.ListOptions{Limit: 100})
		for _, e := range entries {
			names = append(names, e.Name)
		}
		return err
	}))
	require.Less(t, time.Since(start), 2*staleWait)
	return names
}

// lockedBy returns a function that begins a transaction in another process.
func lockedBy(sql string) func(*testing.T, *disk.Machine, *disk.Disk, *Container) func() {
	return func(t *testing.T, m *disk.Machine, _ *disk.Disk, c *Container) func() {
		v := sqlitevfs.Register(m.Process("other"))
		conn, err := v.OpenConn(c.File(), false)
		require.NoError(t, err)
		require.NoError(t, conn.Exec(sql))
		return func() {
			require.NoError(t, conn.Exec("ROLLBACK"))
			require.NoError(t, conn.Close())
			v.Close()
		}
	}
}

// ViewStale sees all rows that were put, as View does, even while they cannot be merged.
func TestViewStale(t *testing.T) {
	for _, test := range []struct {
		name string
		// block prevents merges into the container until clear is called.
		block func(t *testing.T, m *disk.Machine, d *disk.Disk, c *Container) (clear func())
	}{
		{"lock", func(t *testing.T, m *disk.Machine, _ *disk.Disk, c *Container) func() {
			p := m.Process("other")
			f, err := p.OpenFile(path.Join(path.Dir(c.File()), ".lock"), host.ReadWrite|host.Create, 0o644)
			require.NoError(t, err)
			require.NoError(t, f.TryLock(host.Exclusively))
			return p.Fence
		}},
		{"SQLite's lock", lockedBy("BEGIN IMMEDIATE")},
		{"SQLite's lock against readers", lockedBy("BEGIN EXCLUSIVE")},
		{"a long transaction", lockedBy(`PRAGMA cache_size = 1; BEGIN EXCLUSIVE; DROP TRIGGER object_delete_policy_stat; DELETE FROM object;
			CREATE TABLE x (a); WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 500)
			INSERT INTO x SELECT zeroblob(1000) FROM n`)},
		{"full disk", func(t *testing.T, _ *disk.Machine, d *disk.Disk, _ *Container) func() {
			d.SetRule("full", disk.Rule{Ops: disk.OpWrite | disk.OpCreate, Err: host.ErrNoSpace})
			return func() { d.ClearRule("full") }
		}},
		{"read-only disk", func(t *testing.T, _ *disk.Machine, d *disk.Disk, _ *Container) func() {
			d.SetRule("ro", disk.Rule{Ops: disk.OpPersistent, Err: host.ErrReadOnly})
			return func() { d.ClearRule("ro") }
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, d := slowDisk(t, bubbleClock{})
				p := bubblePool(t, m.Process("server"))
				c := newContainer(t, p, "c")
				require.NoError(t, c.PutObject(bg, object("a", 1)))
				require.Equal(t, []string{"a"}, listStale(t, c))
				require.NoError(t, c.PutObject(bg, object("b", 1)))
				clear := test.block(t, m, d, c)
				for range 3 {
					require.Equal(t, []string{"a", "b"}, listStale(t, c))
				}
				clear()
				require.Equal(t, []string{"a", "b"}, names(t, c, broker.ListOptions{}))
				require.Equal(t, []string{"a", "b"}, listStale(t, c))
				require.NoError(t, p.Close())
			})
		})
	}
}

// With nothing to merge, concurrent readers of a locked database do not wait either, and each
// sees the last committed state.
func TestViewStaleOfLockedDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := slowDisk(t, bubbleClock{})
		p := bubblePool(t, m.Process("server"))
		c := newContainer(t, p, "c")
		v := sqlitevfs.Register(m.Process("other"))
		conn, err := v.OpenConn(c.File(), false)
		require.NoError(t, err)
		for _, step := range []struct {
			sql  string
			sync int64
		}{
			{"BEGIN EXCLUSIVE", -1},
			{"UPDATE container_info SET x_container_sync_point1 = 5", -1},
			{"COMMIT; BEGIN EXCLUSIVE", 5},
		} {
			require.NoError(t, conn.Exec(step.sql))
			var all sync.WaitGroup
			start := time.Now()
			for range 5 {
				all.Go(func() {
					if err := c.ViewStale(bg, func(x *broker.ContainerTx) error {
						info, err := x.Info()
						if err == nil && info.SyncPoint1 != step.sync {
							err = fmt.Errorf("%s: %d", step.sql, info.SyncPoint1)
						}
						return err
					}); err != nil {
						t.Error(err)
					}
				})
			}
			all.Wait()
			require.Less(t, time.Since(start), 2*staleWait)
		}
		require.NoError(t, conn.Exec("ROLLBACK"))
		require.NoError(t, conn.Close())
		v.Close()
		require.NoError(t, p.Close())
	})
}

// Only a few of many readers of a locked database have a connection at a time.
func TestViewStaleLimitsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := slowDisk(t, bubbleClock{})
		p := bubblePool(t, m.Process("server"))
		c := newContainer(t, p, "c")
		defer lockedBy("BEGIN EXCLUSIVE")(t, m, nil, c)()
		var all sync.WaitGroup
		var now, peak, seen atomic.Int32
		for range 10 * maxStaleReaders {
			all.Go(func() {
				if err := c.ViewStale(bg, func(*broker.ContainerTx) error {
					if n := now.Add(1); n > peak.Load() {
						peak.Store(n)
					}
					defer now.Add(-1)
					time.Sleep(time.Millisecond)
					seen.Add(1)
					return nil
				}); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		require.EqualValues(t, 10*maxStaleReaders, seen.Load())
		require.LessOrEqual(t, peak.Load(), int32(maxStaleReaders))
		require.NoError(t, p.Close())
	})
}

// Waiting for a locked database does not mark the database that previously used the connection
// as blocked.
func TestLockBlocksOnlyOneDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := slowDisk(t, bubbleClock{})
		p := bubblePool(t, m.Process("server"))
		free, locked := newContainer(t, p, "free"), newContainer(t, p, "locked")
		v := sqlitevfs.Register(m.Process("other"))
		conn, err := v.OpenConn(locked.File(), false)
		require.NoError(t, err)
		require.NoError(t, conn.Exec("BEGIN EXCLUSIVE"))
		before, waiting := p.sqlite.File(broker.Containers, free.File(), free.File()), p.sqlite.File(broker.Containers, locked.File(), locked.File())
		idle := func(*broker.Tx) error { return nil }
		require.NoError(t, before.Transact(bg, false, idle))
		before.Close()
		opened := make(chan error)
		go func() { opened <- waiting.Transact(bg, false, idle) }()
		time.Sleep(staleWait)
		require.False(t, before.IsBlocked())
		require.NoError(t, conn.Exec("ROLLBACK"))
		require.NoError(t, <-opened)
		waiting.Close()
		require.NoError(t, conn.Close())
		v.Close()
		require.NoError(t, p.Close())
	})
}

// Many stale readers, concurrent with puts, share a few merges, and each sees the rows that
// were put before.
func TestConcurrentViewStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := slowDisk(t, bubbleClock{})
		p := bubblePool(t, m.Process("server"))
		c := newContainer(t, p, "c")
		done := make(chan bool)
		for w := range 20 {
			go func() {
				defer func() { done <- true }()
				for i := range 20 {
					name := fmt.Sprint(w, "-", i)
					if err := c.PutObject(bg, object(name, 1)); err != nil {
						t.Error(err)
					}
					if err := c.ViewStale(bg, func(x *broker.ContainerTx) error {
						if l, err := x.List(0, broker.ListOptions{Limit: 1, Prefix: name}); err != nil || len(l) != 1 {
							t.Errorf("%s is not listed: %v", name, err)
						}
						return nil
					}); err != nil {
						t.Error(err)
					}
				}
			}()
		}
		for range 20 {
			<-done
		}
		require.NoError(t, p.Close())
	})
}

// If a device's write-ahead log cannot be replayed, its rows are still read from the log.
func TestViewStaleWithUnreplayableLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, d := slowDisk(t, bubbleClock{})
		before := m.Process("before")
		p := bubblePool(t, before)
		c := newContainer(t, p, "c")
		require.NoError(t, c.PutObject(bg, object("a", 1)))
		require.Equal(t, []string{"a"}, listStale(t, c))
		require.NoError(t, c.PutObject(bg, object("b", 1)))
		before.Fence()
		require.NoError(t, p.Close())
		d.SetRule("ro", disk.Rule{Ops: disk.OpPersistent, Err: host.ErrReadOnly})
		p = bubblePool(t, m.Process("after"))
		c = p.ContainerFile(c.File())
		p.Recover(bg, []string{"sda"}) // as a server does before it listens
		require.Equal(t, []string{"a", "b"}, listStale(t, c))
		require.Error(t, c.PutObject(bg, object("c", 1)))
		d.ClearRule("ro")
		time.Sleep(5 * time.Minute) // the replay is retried meanwhile
		require.Equal(t, []string{"a", "b"}, listStale(t, c))
		require.NoError(t, p.Close())
	})
}

// ViewCurrent sees merged, pending and logged rows without writing, also after a restart.
func TestViewCurrentOnFullDevice(t *testing.T) {
	for _, refused := range []disk.OpSet{disk.OpWrite, disk.OpCreate} {
		synctest.Test(t, func(t *testing.T) {
			m, d := slowDisk(t, bubbleClock{})
			process := m.Process("server")
			p, restarted := bubblePool(t, process), bubblePool(t, m.Process("restarted"))
			c := newContainer(t, p, "c")
			requireRows := func(c *Container, want int64) {
				require.NoError(t, c.ViewCurrent(bg, func(x *broker.ContainerTx) error {
					info, err := x.Info()
					require.NoError(t, err)
					require.Equal(t, want, info.ObjectCount)
					return nil
				}))
			}
			require.NoError(t, c.PutObject(bg, object("merged", 1)))
			requireRows(c, 1)
			require.NoError(t, c.PutObject(bg, object("pending", 1)))
			time.Sleep(time.Minute)
			require.NoError(t, c.PutObject(bg, object("logged", 1)))
			d.SetRule("full", disk.Rule{Ops: refused, Err: host.ErrNoSpace})
			require.Error(t, c.View(bg, func(*broker.ContainerTx) error { return nil }))
			requireRows(c, 3)
			process.Fence()
			_ = p.Close() // its process is dead
			requireRows(restarted.ContainerFile(c.File()), 3)
			require.NoError(t, restarted.Close())
		})
	}
}
