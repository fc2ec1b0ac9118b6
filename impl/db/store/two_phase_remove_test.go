package store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/swift"
	"apus/sim/disk"
)

func TestReadSnapshot(t *testing.T) {
	p := newPool(t, nil)
	c := newContainer(t, p, "c")
	require.NoError(t, c.PutObject(bg, object("a", 1)))
	other := poolAt(t, p.cfg.Devices, nil) // another server, whose row is in its log
	require.NoError(t, other.Container("sda", "7", "AUTH_test", "c").PutObject(bg, object("b", 2)))
	require.NoError(t, other.Close())
	var content []byte
	require.NoError(t, c.ReadSnapshot(bg, func(w Snapshot) (err error) {
		require.Equal(t, c.File(), c.File()[:len(c.File())-len(w.Name)]+w.Name)
		content, err = io.ReadAll(io.NewSectionReader(w, 0, w.Size))
		return err
	}))
	q := newPool(t, nil)
	f, err := q.host.FS.OpenFile(q.cfg.Devices+"/sda/x", host.ReadWrite|host.Create, 0o600)
	require.NoError(t, err)
	_, err = f.Write(content)
	require.NoError(t, errors.Join(err, f.Close()))
	copied := q.Container("sda", "7", "AUTH_test", "c")
	require.NoError(t, copied.Replace(bg, f.Name(), "remote", ""))
	require.Equal(t, []string{"a", "b"}, names(t, copied, broker.ListOptions{}))
}

func TestRemoveIf(t *testing.T) {
	p := newPool(t, nil)
	c := newContainer(t, p, "c")
	require.NoError(t, c.PutObject(bg, object("a", 1)))
	confirm := func(result bool) func(*broker.ReplicationInfo) bool {
		return func(now *broker.ReplicationInfo) bool {
			require.EqualValues(t, 1, now.Count)
			exists, err := c.Exists(bg)
			require.NoError(t, err)
			require.False(t, exists, "peers must not rely on it now")
			require.True(t, hasHiddenFile(t, c))
			missing, err := c.Missing(bg)
			require.NoError(t, err)
			require.False(t, missing, "peers must not take it for empty either")
			require.True(t, swift.Is(c.PutObject(bg, object("b", 2)), swift.NotFound))
			return result
		}
	}
	removed, err := c.RemoveIf(bg, confirm(false))
	require.NoError(t, err)
	require.False(t, removed)
	require.Equal(t, []string{"a"}, names(t, c, broker.ListOptions{}))
	removed, err = c.RemoveIf(bg, confirm(true))
	require.NoError(t, err)
	require.True(t, removed)
	_, err = p.host.FS.Stat(p.cfg.Devices + "/sda/containers/7")
	require.True(t, notExist(err), "empty directories are removed too")
}

// Rows that another process has acknowledged, and a database created meanwhile, are not lost.
func TestRemoveIfWithConcurrentServer(t *testing.T) {
	p := newPool(t, nil)
	c := newContainer(t, p, "c")
	server := poolAt(t, p.cfg.Devices, nil)
	other := server.Container("sda", "7", "AUTH_test", "c")
	for i := range 20 {
		name := fmt.Sprint("row ", i)
		require.NoError(t, other.PutObject(bg, object(name, int64(i+1))))
		_, err := c.RemoveIf(bg, func(now *broker.ReplicationInfo) bool { return now.Count == int64(i)+1000 })
		require.NoError(t, err)
		removed, err := c.RemoveIf(bg, func(now *broker.ReplicationInfo) bool { return now.Count < int64(i)+1 })
		require.NoError(t, err)
		require.False(t, removed)
		require.Contains(t, names(t, other, broker.ListOptions{}), name)
	}
	removed, err := c.RemoveIf(bg, func(*broker.ReplicationInfo) bool {
		require.NoError(t, other.Create(bg, broker.ContainerInit{PutTimestamp: at(50), Limits: swift.DefaultLimits()}))
		require.NoError(t, other.PutObject(bg, object("new", 51)))
		return false
	})
	require.NoError(t, err)
	require.False(t, removed)
	require.Len(t, names(t, other, broker.ListOptions{}), 21)
	removed, err = c.RemoveIf(bg, func(*broker.ReplicationInfo) bool {
		require.NoError(t, other.Create(bg, broker.ContainerInit{PutTimestamp: at(60), Limits: swift.DefaultLimits()}))
		return true
	})
	require.NoError(t, err)
	require.True(t, removed)
	require.Empty(t, names(t, other, broker.ListOptions{}), "the new one stays")
}

// A replicator was killed while the database was hidden, and a server has created another.
func TestRemovalKeepsHiddenDatabase(t *testing.T) {
	for name, remove := range map[string]func(*Container) error{
		"Remove": func(c *Container) error { return c.Remove(bg) },
		"RemoveIf": func(c *Container) error {
			_, err := c.RemoveIf(bg, func(*broker.ReplicationInfo) bool { return true })
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPool(t, nil)
			c := newContainer(t, p, "c")
			require.NoError(t, c.PutObject(bg, object("a", 1)))
			err := c.with("hide", func(d *db) error {
				_, _, err := d.hide(bg, func(*broker.Tx) (bool, error) { return true, nil })
				return err
			})
			require.NoError(t, err)
			require.NoError(t, newContainer(t, p, "c").PutObject(bg, object("b", 2)))
			err = remove(c)
			require.True(t, swift.Is(err, swift.Conflict), "%v", err)
			require.NoError(t, c.Unhide(bg))
			require.Equal(t, []string{"a", "b"}, names(t, c, broker.ListOptions{}))
			require.NoError(t, remove(c))
		})
	}
}

func TestCorruptHiddenFileIsQuarantinedAlone(t *testing.T) {
	for name, damage := range map[string]func([]byte) []byte{
		"empty":     func([]byte) []byte { return nil },
		"truncated": func(b []byte) []byte { return b[:len(b)/2] },
		"header":    func(b []byte) []byte { clear(b[:100]); return b },
		"rows":      func(b []byte) []byte { clear(b[bytes.Index(b, []byte("hidden row"))&^4095:][:4096]); return b },
	} {
		t.Run(name, func(t *testing.T) {
			p := newPool(t, nil)
			c := newContainer(t, p, "c")
			require.NoError(t, c.PutObject(bg, object("hidden row", 1)))
			require.NoError(t, c.with("hide", func(d *db) error {
				_, _, err := d.hide(bg, func(*broker.Tx) (bool, error) { return true, nil })
				return err
			}))
			content, err := os.ReadFile(c.File() + hiddenSuffix)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(c.File()+hiddenSuffix, damage(content), 0o600))
			require.NoError(t, newContainer(t, p, "c").PutObject(bg, object("b", 2)))
			require.NoError(t, c.Unhide(bg))
			require.Equal(t, []string{"b"}, names(t, c, broker.ListOptions{}))
			quarantined, err := filepath.Glob(p.cfg.Devices + "/sda/quarantined/containers/*/*")
			require.NoError(t, err)
			require.Len(t, quarantined, 1)
			require.True(t, IsHidden(quarantined[0]))
			require.NoError(t, c.Remove(bg))
		})
	}
}

// An object whose row comes late, as from an object-updater, brings a deleted container back.
func TestRemoveIfReclaimedWithConcurrentServer(t *testing.T) {
	p := newPool(t, nil)
	c := newContainer(t, p, "c")
	require.NoError(t, c.Update(bg, func(x *broker.ContainerTx) error {
		if err := x.MarkDeleted(at(10)); err != nil {
			return err
		}
		info, err := x.Info()
		return errors.Join(err, x.SetReported(info))
	}))
	other := poolAt(t, p.cfg.Devices, nil).Container("sda", "7", "AUTH_test", "c")
	require.NoError(t, other.PutObject(bg, object("late", 5)))
	removed, err := c.RemoveIfReclaimed(bg, at(10).Time().Add(time.Hour), time.Minute)
	require.NoError(t, err)
	require.False(t, removed)
	require.Equal(t, []string{"late"}, names(t, other, broker.ListOptions{}))
}

// A container in policy 0 was deleted and hidden, and has since been created in policy 1. A late row revives the old one.
func TestUnhideKeepsPolicyOfLiveContainer(t *testing.T) {
	for lateRow, policy := range map[bool]int{false: 1, true: 0} {
		c := newContainer(t, newPool(t, nil), "c")
		require.NoError(t, c.Update(bg, func(x *broker.ContainerTx) error { return x.MarkDeleted(at(10)) }))
		if lateRow {
			require.NoError(t, c.PutObject(bg, object("late", 5)))
		}
		_, _ = c.RemoveIf(bg, func(*broker.ReplicationInfo) bool {
			require.NoError(t, c.Create(bg, broker.ContainerInit{PutTimestamp: at(20), Policy: 1, Limits: swift.DefaultLimits()}))
			return false
		})
		require.NoError(t, c.Unhide(bg))
		info, err := c.ReplicationInfo(bg)
		require.NoError(t, err)
		require.Equal(t, []any{policy, at(20).Internal(), at(10).Internal()}, []any{info.Policy, info.PutTimestamp, info.DeleteTimestamp})
	}
}

// While a live replica in policy 0 is hidden, the container is deleted and created in policy 1.
func TestUnhideKeepsPolicyOfRecreatedContainer(t *testing.T) {
	c := newContainer(t, newPool(t, nil), "c")
	_, _ = c.RemoveIf(bg, func(*broker.ReplicationInfo) bool {
		require.NoError(t, c.Create(bg, broker.ContainerInit{PutTimestamp: at(20), Policy: 1, Limits: swift.DefaultLimits()}))
		require.NoError(t, c.MergeTimestamps(bg, at(20), at(20), at(10)))
		return false
	})
	info, err := c.ReplicationInfo(bg)
	require.NoError(t, err)
	require.Equal(t, 1, info.Policy)
}

// The hidden replica's policy wins only as long as its late row counts, which the new database has deleted.
func TestUnhideOfContainerThatTheMergeEmpties(t *testing.T) {
	c := newContainer(t, newPool(t, nil), "c")
	require.NoError(t, c.Update(bg, func(x *broker.ContainerTx) error { return x.MarkDeleted(at(10)) }))
	require.NoError(t, c.PutObject(bg, object("late", 5)))
	_, err := c.RemoveIf(bg, func(*broker.ReplicationInfo) bool {
		require.NoError(t, c.Create(bg, broker.ContainerInit{PutTimestamp: at(20), Policy: 1, Limits: swift.DefaultLimits()}))
		require.NoError(t, c.MergeItems(bg, []broker.Item{broker.ObjectItem(0, broker.DeletedObject("late", at(25), 0))}, ""))
		require.NoError(t, c.Update(bg, func(x *broker.ContainerTx) error { return x.MarkDeleted(at(30)) }))
		return false
	})
	require.NoError(t, err)
	require.False(t, hasHiddenFile(t, c))
}

// A row acknowledged just before its container is hidden is present after Unhide.
func TestRowSurvivesHiding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := slowDisk(t, bubbleClock{})
		p := bubblePool(t, m.Process("server"))
		defer p.Close()
		c := newContainer(t, p, "c")
		require.NoError(t, c.PutObject(bg, object("a", 1)))
		require.NoError(t, m.Process("replicator").Rename(c.File(), c.File()+hiddenSuffix))
		time.Sleep(time.Minute) // the row leaves the log
		require.NoError(t, c.Unhide(bg))
		require.Equal(t, []string{"a"}, names(t, c, broker.ListOptions{}))
	})
}

// Every operation fails in turn, followed by a power failure. The replica is intact unless its
// removal was confirmed.
func TestRemoveIfAnywhere(t *testing.T) {
	for _, agree := range []bool{false, true} {
		for _, cut := range []disk.CutMode{disk.DropUnsynced, disk.KeepAll} {
			for i := int64(1); ; i++ {
				m, d := simDisk(t, 3)
				proc := m.Process("before")
				p := simPool(t, proc)
				c := newContainer(t, p, "c")
				require.NoError(t, c.PutObject(bg, object("a", 1)))
				first := d.Ops()
				d.FailAt(first+i, host.ErrIO)
				agreed := false
				removed, err := c.RemoveIf(bg, func(*broker.ReplicationInfo) bool { agreed = agree; return agree })
				done := d.Ops() < first+i
				require.NoError(t, p.Close())
				proc.Fence()
				after := disk.NewMachine(real.Clock{})
				after.Mount("/", d.PowerCut(cut))
				proc = after.Process("after")
				p = simPool(t, proc)
				c = p.Container("sda", "7", "AUTH_test", "c")
				when := fmt.Sprintf("operation %d: agreed %v, removed %v, %v", i, agreed, removed, err)
				require.NoError(t, c.Unhide(bg), when)
				exists, err := c.Exists(bg)
				require.NoError(t, err, when)
				if exists {
					require.Equal(t, []string{"a"}, names(t, c, broker.ListOptions{}), when)
				} else {
					require.True(t, agreed, when)
				}
				require.NoError(t, p.Close())
				if done {
					require.Equal(t, agree, removed)
					require.Greater(t, i, int64(3))
					break
				}
			}
		}
	}
}

// A restored database is merged with one created meanwhile, even if that has begun to shard.
// Every operation fails in turn, followed by a power failure, and the rows of both survive.
func TestUnhideAnywhere(t *testing.T) {
	for _, sharding := range []bool{false, true} {
		for _, cut := range []disk.CutMode{disk.DropUnsynced, disk.KeepAll} {
			operations := int64(1)
			for !unhideFailingAt(t, operations, cut, sharding) {
				operations++
			}
			require.Greater(t, operations, int64(10))
		}
	}
}

// unhideFailingAt fails operation i, and returns true if there were fewer operations than
// that.
func unhideFailingAt(t *testing.T, i int64, cut disk.CutMode, sharding bool) (done bool) {
	m, d := simDisk(t, 5)
	proc := m.Process("before")
	p := simPool(t, proc)
	c := newContainer(t, p, "c")
	require.NoError(t, c.PutObject(bg, object("a", 1)))
	first := int64(0)
	_, _ = c.RemoveIf(bg, func(*broker.ReplicationInfo) bool {
		newContainer(t, p, "c")
		require.NoError(t, c.PutObject(bg, object("b", 2)))
		if sharding {
			require.NoError(t, c.MergeShardRanges(bg, []broker.ShardRange{
				shard(".shards_a/1", "", "d", broker.ShardCreated), epoch(shard("AUTH_test/c", "", "", broker.ShardSharding), 9),
			}))
		}
		first = d.Ops()
		d.FailAt(first+i, host.ErrIO)
		return false
	})
	done = d.Ops() < first+i
	require.NoError(t, p.Close())
	proc.Fence()
	after := disk.NewMachine(real.Clock{})
	after.Mount("/", d.PowerCut(cut))
	p = simPool(t, after.Process("after"))
	c = p.Container("sda", "7", "AUTH_test", "c")
	when := fmt.Sprintf("operation %d, sharding: %v", i, sharding)
	require.NoError(t, c.Unhide(bg), when)
	require.Equal(t, []string{"a", "b"}, names(t, c, broker.ListOptions{}), when)
	require.False(t, hasHiddenFile(t, c), when)
	missing, err := c.Missing(bg)
	require.NoError(t, err)
	require.False(t, missing, when)
	require.NoError(t, p.Close())
	return done
}

func hasHiddenFile(t *testing.T, c *Container) bool {
	t.Helper()
	var file string
	require.NoError(t, c.with("test", func(d *db) (err error) { file, err = d.hiddenFile(); return err }))
	return file != ""
}
