package store

import (
	"fmt"
	"io/fs"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/lib/panics"
	"apus/impl/swift"
	"apus/sim/disk"
)

// stepFS calls before ahead of most operations in the directories of containers.
type stepFS struct {
	host.FS
	before func(op, name string)
}

func (h stepFS) call(op, name string) {
	if strings.Contains(name, "/containers/") {
		h.before(op, name)
	}
}

func (h stepFS) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	h.call("open", name)
	f, err := h.FS.OpenFile(name, flag, perm)
	if err == nil {
		f = stepFile{f, h}
	}
	return f, err
}

func (h stepFS) SyncDir(name string) error {
	h.call("syncdir", name)
	return h.FS.SyncDir(name)
}

type stepFile struct {
	host.File
	fs stepFS
}

func (f stepFile) WriteAt(p []byte, off int64) (int, error) {
	f.fs.call("write", f.Name())
	return f.File.WriteAt(p, off)
}

func (f stepFile) Sync() error {
	f.fs.call("sync", f.Name())
	return f.File.Sync()
}

func (f stepFile) TryLockRange(mode host.LockMode, offset, length int64) error {
	if mode == host.Exclusively {
		f.fs.call("lock", f.Name())
	}
	return f.File.TryLockRange(mode, offset, length)
}

// putFile renames a new file to name, as a process does that dies before it syncs the directory.
func putFile(t *testing.T, fsys host.FS, name string, content []byte) {
	f, err := fsys.OpenFile(name+".new", host.ReadWrite|host.Create, 0o600)
	require.NoError(t, err)
	_, err = f.Write(content)
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	require.NoError(t, f.Close())
	require.NoError(t, fsys.Rename(name+".new", name))
}

func contentOf(t *testing.T, fsys host.FS, name string) []byte {
	content, err := host.ReadFile(fsys, name, 1<<20)
	require.NoError(t, err)
	return content
}

// Another process replaces the database before each step of a write in turn.
func TestWriteToReplacedDatabaseFails(t *testing.T) {
	for n, replaced := 1, true; replaced; n++ {
		m, _ := simDisk(t, 1)
		other, left := m.Process("other"), 0
		var file string
		var content []byte
		onDisk(t, stepFS{m.Process("server"), func(op, _ string) {
			if op == "syncdir" { // the last one follows the commit
				return
			}
			if left--; left == 0 {
				putFile(t, other, file, content)
			}
		}}, func(p *Pool) {
			c := newContainer(t, p, "c")
			file = c.File()
			content, left = contentOf(t, other, file), n
			meta := broker.Metadata{}
			meta.Set("X-Container-Meta-K", "v", at(1))
			err := c.UpdateMetadata(bg, meta, nil)
			if replaced, left = left <= 0, 0; err != nil {
				require.True(t, swift.Is(err, swift.Unavailable), "step %d: %v", n, err)
				return
			}
			require.NoError(t, c.View(bg, func(x *broker.ContainerTx) (err error) { meta, err = x.Metadata(); return err }))
			require.Equal(t, "v", meta["X-Container-Meta-K"].Value, "step %d", n)
		})
	}
}

func TestRowSurvivesPowerCutAfterFileWasRecreated(t *testing.T) {
	for suffix, logSize := range map[string]int64{"": DefaultConfig().LogSize, ".pending": 0} {
		m, d := simDisk(t, 1)
		server, other := m.Process("server"), m.Process("other")
		p := simPoolOf(t, server, logSize)
		c := newContainer(t, p, "c")
		require.NoError(t, c.PutObject(bg, object("a", 1)))
		require.Equal(t, []string{"a"}, names(t, c, broker.ListOptions{}))

		name := c.File() + suffix
		content := contentOf(t, other, name)
		require.NoError(t, other.Remove(name))
		require.NoError(t, other.SyncDir(path.Dir(name)))
		putFile(t, other, name, content)
		require.NoError(t, c.PutObject(bg, object("b", 2)))
		server.Fence()
		require.NoError(t, p.Close())

		after := disk.NewMachine(real.Clock{})
		after.Mount("/", d.PowerCut(disk.DropUnsynced))
		onDisk(t, after.Process("after"), func(p *Pool) {
			require.Equal(t, []string{"a", "b"}, names(t, p.Container("sda", "7", "AUTH_test", "c"), broker.ListOptions{}), name)
		})
	}
}

// A replicator repairs the database after a reader has found damage, and before that has the lock.
func TestReplacementOfDamagedDatabaseIsNotQuarantined(t *testing.T) {
	for name, view := range map[string]func(*Container) error{
		"View":      func(c *Container) error { return c.View(bg, readInfo) },
		"ViewStale": func(c *Container) error { return c.ViewStale(bg, readInfo) },
	} {
		m, _ := simDisk(t, 1)
		other := m.Process("other")
		var file string
		onDisk(t, other, func(p *Pool) { file = newContainer(t, p, "c").File() })
		good := contentOf(t, other, file)
		putFile(t, other, file, []byte(strings.Repeat("x", len(good))))
		onDisk(t, stepFS{m.Process("server"), func(_, name string) {
			if path.Base(name) == lockName {
				putFile(t, other, file, good)
			}
		}}, func(p *Pool) {
			err := view(p.ContainerFile(file))
			require.True(t, swift.Is(err, swift.Unavailable), "%s: %v", name, err)
			require.NoError(t, view(p.ContainerFile(file)), name)
		})
	}
}

func readInfo(x *broker.ContainerTx) error {
	_, err := x.Info()
	return err
}

// Each operation panics in turn, in a request or in the background. No lock or file stays behind.
func TestPanicAtEveryOperation(t *testing.T) {
	for _, logSize := range []int64{DefaultConfig().LogSize, 0} {
		for n, hit := int64(1), true; hit; n++ {
			t.Run(fmt.Sprintf("log of %d, operation %d", logSize, n), func(t *testing.T) {
				m, _ := simDisk(t, 1)
				var left atomic.Int64
				proc := m.Process("server")
				p := simPoolOf(t, stepFS{proc, func(op, _ string) {
					// Only SQLite writes at offsets and takes range locks.
					if (op == "write" || op == "lock" || op == "open") && left.Add(-1) == 0 {
						panic(panics.Injected)
					}
				}}, logSize)
				p.caps.merge = 20
				left.Store(n)
				s := &script{rows: map[string]int64{}}
				panics.Run(p.host.Log, "a request", func() { s.run(p) })
				hit = left.Swap(0) <= 0
				s.check(t, p)
				require.NoError(t, p.Close())
				require.Empty(t, proc.OpenFiles())
			})
		}
	}
}

// Batches end anywhere in an entry, and garbage may be longer than a batch.
func TestPendingFileIsReadInBatches(t *testing.T) {
	for batch := int64(200); batch < 400; batch += 13 {
		m, _ := simDisk(t, 1)
		onDisk(t, m.Process("server"), func(p *Pool) {
			c := newContainer(t, p, "c")
			var text []byte
			var want []string
			for i := range 20 {
				row := object(fmt.Sprintf("o%02d", i), 1)
				text, want = appendEntry(text, row.Fields()), append(want, row.Name)
				if i == 10 {
					text = append(append(text, ':'), make([]byte, 1000)...)
				}
			}
			putFile(t, p.host.FS, c.File()+".pending", text)
			p.caps.batch = batch
			rest, _, err := newDB(p, broker.Containers, c.File()).readPending(0, func(rows []broker.Row) error {
				require.Less(t, len(rows), 5)
				return nil
			})
			require.NoError(t, err)
			require.Less(t, len(rest), 5)
			require.Equal(t, want, names(t, c, broker.ListOptions{}))
		})
	}
}
