package store

import (
	"context"
	"errors"
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/swift"
)

// hookFS runs a function once, just before the first write to a file, even if the file has
// been renamed.
type hookFS struct {
	host.FS
	name string
	run  func()
}

type hookFile struct {
	host.File
	fs *hookFS
}

func (f *hookFS) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	inner, err := f.FS.OpenFile(name, flag, perm)
	if err != nil || name != f.name {
		return inner, err
	}
	return &hookFile{inner, f}, nil
}

func (f *hookFS) Rename(from, to string) error {
	if from == f.name {
		f.name = to
	}
	return f.FS.Rename(from, to)
}

func (x *hookFile) WriteAt(p []byte, off int64) (int, error) {
	if run := x.fs.run; run != nil {
		x.fs.run = nil
		run()
	}
	return x.File.WriteAt(p, off)
}

// receiveAs puts a database with rows into tmp, as a replica named id would send it.
func receiveAs(t *testing.T, p *Pool, id string, rows ...string) string {
	tmp := "/sda/tmp/" + id
	require.NoError(t, p.host.FS.MkdirAll("/sda/tmp", 0o755))
	r := p.Container("sda", "9", "AUTH_test", "c")
	require.NoError(t, r.Create(bg, broker.ContainerInit{PutTimestamp: at(0)}))
	for _, name := range rows {
		require.NoError(t, r.PutObject(bg, object(name, 20)))
	}
	require.Len(t, names(t, r, broker.ListOptions{}), len(rows), "all are in the file")
	require.NoError(t, p.host.FS.Rename(r.File(), tmp))
	return tmp
}

// Two replicas that find this one far behind may both send it their files.
func TestMergeFromTwoAtOnce(t *testing.T) {
	m, _ := simDisk(t, 1)
	f := &hookFS{FS: m.Process("p")}
	onDisk(t, f, func(p *Pool) {
		c := seed(t, p)
		first := receiveAs(t, p, "first", "of first 1", "of first 2", "of first 3", "of first 4", "of first 5")
		second := receiveAs(t, p, "second", "of second")
		f.name, f.run = second, func() { require.NoError(t, errOf(c.MergeFrom(bg, first, "first"))) }
		require.NoError(t, errOf(c.MergeFrom(bg, second, "second")))
		require.Nil(t, f.run)
		require.Equal(t, []string{"a", "b", "of first 1", "of first 2", "of first 3", "of first 4", "of first 5", "of second"},
			names(t, c, broker.ListOptions{}))
	})
}

// A replica that timed out waiting for the merge sends its file again.
func TestMergeFromWhileFileIsResent(t *testing.T) {
	m, _ := simDisk(t, 1)
	f := &hookFS{FS: m.Process("p")}
	onDisk(t, f, func(p *Pool) {
		c := seed(t, p)
		again := receiveAs(t, p, "again", "theirs", "new")
		tmp := receiveAs(t, p, "remote-id", "theirs")
		f.name, f.run = tmp, func() { require.NoError(t, f.FS.Rename(again, tmp)) }
		require.NoError(t, errOf(c.MergeFrom(bg, tmp, "remote-id")))
		require.Nil(t, f.run)
		require.Subset(t, names(t, c, broker.ListOptions{}), []string{"a", "b", "theirs"})
	})
}

// NewID turns a copy into a separate replica: it has its own ID, a sync point for all rows of
// the original, and has reported nothing to the account.
func TestNewID(t *testing.T) {
	p := newPool(t, nil)
	c := newContainer(t, p, "c")
	require.NoError(t, c.PutObject(bg, object("o", 1)))
	require.NoError(t, c.Update(bg, func(x *broker.ContainerTx) error {
		i, err := x.Info()
		if err != nil {
			return err
		}
		return x.SetReported(i)
	}))
	before := info(t, c)
	require.False(t, before.Unreported())

	require.NoError(t, c.NewID(bg, "remote"))
	after := info(t, c)
	require.NotEqual(t, before.ID, after.ID)
	require.True(t, after.Unreported())
	syncs, err := c.Syncs(bg, true)
	require.NoError(t, err)
	require.Equal(t, []broker.SyncPoint{{RemoteID: "remote", SyncPoint: 1}}, syncs)

	a := p.Account("sda", "7", "AUTH_test")
	require.NoError(t, a.Create(bg, at(0), nil, swift.DefaultLimits()))
	require.NoError(t, a.NewID(bg, "remote"), "an account has no reported state")
}

// The sender's timeout ends only a merge that runs beside another.
func TestMergeFromOutlastsRequest(t *testing.T) {
	m, _ := simDisk(t, 1)
	f := &hookFS{FS: m.Process("p")}
	onDisk(t, f, func(p *Pool) {
		c := seed(t, p)
		first, second := receiveAs(t, p, "first", "of first"), receiveAs(t, p, "second", "of second")
		timedOut, cancel := context.WithCancel(bg)
		cancel()
		f.name, f.run = first, func() { require.ErrorIs(t, errOf(c.MergeFrom(timedOut, second, "second")), context.Canceled) }
		require.NoError(t, errOf(c.MergeFrom(timedOut, first, "first")))
		require.Nil(t, f.run)
		require.Equal(t, []string{"a", "b", "of first"}, names(t, c, broker.ListOptions{}))
	})
}

// A replica that was offline while its account was reclaimed and created again must not delete the new one.
func TestMergeFromDeletedAccount(t *testing.T) {
	for created, deleted := range map[int64]bool{1: true, 3: false} {
		m, _ := simDisk(t, 1)
		onDisk(t, m.Process("p"), func(p *Pool) {
			limits := swift.DefaultLimits()
			theirs, own := p.Account("sda", "9", "AUTH_test"), p.Account("sda", "1", "AUTH_test")
			require.NoError(t, errors.Join(theirs.Create(bg, at(1), nil, limits), own.Create(bg, at(created), nil, limits),
				theirs.Update(bg, func(x *broker.AccountTx) error { return x.MarkDeleted(at(2)) }),
				p.host.FS.MkdirAll("/sda/tmp", 0o755), p.host.FS.Rename(theirs.File(), "/sda/tmp/id")))
			require.NoError(t, errOf(own.MergeFrom(bg, "/sda/tmp/id", "id")))
			require.NoError(t, own.View(bg, func(x *broker.AccountTx) error {
				info, err := x.Info()
				require.Equal(t, deleted, info.Status == broker.StatusDeleted, "created at %d", created)
				return err
			}))
		})
	}
}
