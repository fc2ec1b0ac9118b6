package store

import (
	"path"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/sim/disk"
)

// Unmerged rows are removed or kept together with their database, even if they cannot be
// merged and their file cannot be removed. A database created later does not inherit them.
func TestRemoveWithRowsThatCannotBeMerged(t *testing.T) {
	for name, logSize := range map[string]int64{"pending": 0, "logged": DefaultConfig().LogSize} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, d := simDisk(t, 1)
				p := simPoolOf(t, m.Process("p"), logSize)
				defer func() { require.NoError(t, p.Close()) }()
				c := newContainer(t, p, "c")
				require.NoError(t, c.PutObject(bg, object("old", 1)))
				d.SetRule("merge", disk.Rule{Ops: disk.OpWrite, Path: "**.db-journal", Err: host.ErrNoSpace})
				d.SetRule("litter", disk.Rule{Ops: disk.OpRemove, Path: "**.pending", Err: host.ErrIO})
				removed := c.Remove(bg)
				require.NotZero(t, d.Fired()["merge"])
				d.ClearRule("merge")
				d.ClearRule("litter")
				exists, err := c.Exists(bg)
				require.NoError(t, err)
				if exists {
					require.Error(t, removed)
					require.Equal(t, []string{"old"}, names(t, c, broker.ListOptions{}))
					require.NoError(t, c.Remove(bg))
				}
				require.Empty(t, names(t, newContainer(t, p, "c"), broker.ListOptions{}))
			})
		})
	}
}

// unlockingFS calls unlocked when a lock file has been removed.
type unlockingFS struct {
	host.FS
	unlocked func()
}

func (f unlockingFS) Remove(name string) error {
	if path.Base(name) == lockName {
		defer f.unlocked()
	}
	return f.FS.Remove(name)
}

func TestRemoveKeepsRowsOfNextDatabase(t *testing.T) {
	server := poolWithLogSize(t, newPool(t, nil).cfg.Devices, nil, 0)
	c := newContainer(t, server, "c")
	require.NoError(t, c.PutObject(bg, object("old", 1)))
	replicator := poolAt(t, server.cfg.Devices, func(fsys host.FS) host.FS {
		return unlockingFS{fsys, sync.OnceFunc(func() { require.NoError(t, newContainer(t, server, "c").PutObject(bg, object("new", 2))) })}
	})
	removed, err := replicator.Container("sda", "7", "AUTH_test", "c").RemoveIf(bg, func(*broker.ReplicationInfo) bool { return true })
	require.Equal(t, []string{"new"}, names(t, c, broker.ListOptions{}))
	require.NoError(t, err)
	require.True(t, removed)
}
