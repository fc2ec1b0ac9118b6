package store

import (
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/swift"
)

// badSectors fails all reads of database files.
type badSectors struct{ host.FS }

func (b badSectors) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	f, err := b.FS.OpenFile(name, flag, perm)
	if err == nil && strings.HasSuffix(name, ".db") {
		f = unreadable{f}
	}
	return f, err
}

type unreadable struct{ host.File }

func (unreadable) ReadAt([]byte, int64) (int, error) { return 0, host.ErrIO }

// As in upstream, an unreadable database is quarantined, so that a copy from another replica
// can replace it.
func TestUnreadableDatabaseIsQuarantined(t *testing.T) {
	m, _ := simDisk(t, 1)
	onDisk(t, m.Process("before"), func(p *Pool) { seed(t, p) })
	onDisk(t, badSectors{m.Process("after")}, func(p *Pool) {
		_, err := container(p).ReplicationInfo(bg)
		require.True(t, swift.Is(err, swift.Corrupt), "%v", err)
		exists, err := container(p).Exists(bg)
		require.NoError(t, err)
		require.False(t, exists)
		entries, err := p.host.FS.ReadDir("/sda/quarantined/containers")
		require.NoError(t, err)
		require.Len(t, entries, 1)
	})
}

// A truncated database is quarantined as soon as a read reaches the missing part, even within
// its last page. SQLite reads long values, such as large metadata, without its page cache.
func TestTruncatedDatabaseIsQuarantined(t *testing.T) {
	m, _ := simDisk(t, 1)
	long := broker.Metadata{}
	for i := range 15 {
		long[fmt.Sprint("X-Container-Meta-", i)] = broker.MetaValue{Value: strings.Repeat("x", 240), Timestamp: at(5).Internal()}
	}
	const step = 1024
	for lost := int64(1); ; lost++ {
		name := fmt.Sprint("c", lost)
		var file string
		onDisk(t, m.Process("before"), func(p *Pool) {
			c := newContainer(t, p, name)
			require.NoError(t, c.UpdateMetadata(bg, long, nil))
			file = c.File()
		})
		f, err := m.Process("cut").OpenFile(file, host.ReadWrite, 0)
		require.NoError(t, err)
		full, err := f.Stat()
		require.NoError(t, err)
		left := full.Size() - lost*step + 1
		if left < 0 {
			require.NoError(t, f.Close())
			return
		}
		require.NoError(t, f.Truncate(left))
		require.NoError(t, f.Close())
		onDisk(t, m.Process("after"), func(p *Pool) {
			err := p.Container("sda", "7", "AUTH_test", name).View(bg, func(x *broker.ContainerTx) error {
				kept, err := x.Metadata()
				if err == nil {
					require.Equal(t, long, kept, "the rest of the last page is empty")
				}
				return err
			})
			if err != nil {
				require.True(t, swift.Is(err, swift.Corrupt), "%d of %d bytes are left: %v", left, full.Size(), err)
			}
		})
	}
}

// transientErrorFS fails reads of database files until their directory is listed again.
type transientErrorFS struct {
	host.FS
	failed, recovered *atomic.Bool
	unmounted         bool // the directory is missing at that listing
}

func (b transientErrorFS) ReadDir(name string) ([]fs.DirEntry, error) {
	if b.failed.Load() && !b.recovered.Swap(true) && b.unmounted {
		return nil, fs.ErrNotExist
	}
	return b.FS.ReadDir(name)
}

func (b transientErrorFS) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	f, err := b.FS.OpenFile(name, flag, perm)
	if err == nil && strings.HasSuffix(name, ".db") {
		f = transientErrorFile{f, b}
	}
	return f, err
}

type transientErrorFile struct {
	host.File
	owner transientErrorFS
}

func (r transientErrorFile) ReadAt(p []byte, off int64) (int, error) {
	if !r.owner.recovered.Load() {
		r.owner.failed.Store(true)
		return 0, host.ErrIO
	}
	return r.File.ReadAt(p, off)
}

// A database that was unreadable while its device briefly dropped out is not quarantined.
func TestTransientReadErrorDoesNotQuarantine(t *testing.T) {
	for _, unmounted := range []bool{false, true} {
		m, _ := simDisk(t, 1)
		onDisk(t, m.Process("before"), func(p *Pool) { seed(t, p) })
		onDisk(t, transientErrorFS{m.Process("after"), new(atomic.Bool), new(atomic.Bool), unmounted}, func(p *Pool) {
			_, err := container(p).ReplicationInfo(bg)
			require.True(t, swift.Is(err, swift.Unavailable), "%v", err)
			_, err = container(p).ReplicationInfo(bg)
			require.NoError(t, err)
		})
	}
}

// SQLite returns the rows of a page in their stored order, whatever their ROWIDs are. Sync points would then go back.
func TestDatabaseWithUnorderedRowsIsQuarantined(t *testing.T) {
	m, _ := simDisk(t, 1)
	rows := []broker.Object{object("first", 20), object("second", 20), object("third", 20)}
	var file string
	onDisk(t, m.Process("before"), func(p *Pool) {
		c := newContainer(t, p, "c")
		require.NoError(t, c.Update(bg, func(x *broker.ContainerTx) error { return x.MergeObjects(rows) }))
		file = c.File()
	})
	fsys := m.Process("damage")
	text, err := host.ReadFile(fsys, file, 1<<20)
	require.NoError(t, err)
	const recordHeader = 9 // its length and the types of eight columns
	rowID := strings.Index(string(text), rows[1].Name+rows[1].CreatedAt) - recordHeader - 1
	require.EqualValues(t, 2, text[rowID])
	f, err := fsys.OpenFile(file, host.ReadWrite, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte{100}, int64(rowID))
	require.NoError(t, err)
	require.NoError(t, f.Close())
	onDisk(t, m.Process("after"), func(p *Pool) {
		_, err := p.ContainerFile(file).ItemsSince(bg, -1, len(rows))
		require.True(t, swift.Is(err, swift.Corrupt), "%v", err)
	})
}

func TestDiskThatFailsAllReadsQuarantinesNoDatabase(t *testing.T) {
	m, _ := simDisk(t, 1)
	onDisk(t, m.Process("before"), func(p *Pool) {
		for i := range 10 {
			newContainer(t, p, fmt.Sprint("c", i))
		}
	})
	onDisk(t, badSectors{m.Process("after")}, func(p *Pool) {
		_, err := p.Container("sda", "7", "AUTH_test", "c0").ReplicationInfo(bg)
		require.ErrorContains(t, err, "its disk fails reads")
		_, err = p.host.FS.Stat("/sda/quarantined")
		require.ErrorIs(t, err, fs.ErrNotExist)
		_, err = p.host.FS.Stat("/sda/labels/container.unreadable")
		require.NoError(t, err)
	})
}
