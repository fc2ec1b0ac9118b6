package hosttest

import (
	"errors"
	"io"
	"testing"

	"apus/impl/host"
)

// FailingFS is a file system on which writeback can be made to fail.
type FailingFS struct {
	FS  host.FS
	Dir string // an empty, durable directory
	// Refuse turns writeback failures on or off. While they are on, all writeback of content
	// fails with Err.
	Refuse func(bool)
	Err    error
}

// WritebackErrors tests the contract of host.FS for writeback errors: which files report them,
// and how often.
func WritebackErrors(t *testing.T, make func(t *testing.T) FailingFS) {
	runAll(t, writebackCases, func(t *testing.T) failingEnv {
		r := make(t)
		return failingEnv{dirFS{r.FS, r.Dir}, r.Refuse, r.Err}
	})
}

type failingEnv struct {
	dirFS
	failWriteback func(bool)
	err           error
}

const lostText = "this never arrives"

// dirtyFile opens a file and writes data to it without syncing.
func (r failingEnv) dirtyFile(t *testing.T, name string) host.File {
	t.Helper()
	f := r.open(t, name, host.ReadWrite|host.Create)
	_, err := io.WriteString(f, lostText)
	must(t, err)
	return f
}

// wantErrOnce checks that the first call of check returns the writeback error and the second
// does not.
func (r failingEnv) wantErrOnce(t *testing.T, name string, check func() error) {
	t.Helper()
	if err := check(); !errors.Is(err, r.err) {
		t.Fatalf("%s: got %v, want %v", name, err, r.err)
	}
	if err := check(); err != nil {
		t.Fatalf("%s: the error was reported again: %v", name, err)
	}
}

var writebackCases = []testCase[failingEnv]{
	{"each open file reports the error once", func(t *testing.T, r failingEnv) {
		f := r.dirtyFile(t, "x")
		before := r.open(t, "x", host.ReadOnly)
		r.failWriteback(true)
		wantErr(t, f.Sync(), r.err)
		r.failWriteback(false)
		must(t, f.Sync())
		after := r.open(t, "x", host.ReadOnly)
		r.wantErrOnce(t, "open before", before.Sync)
		must(t, after.Sync())
		must(t, after.Settled())
	}},
	{"a shared sync does not consume the errors of open files", func(t *testing.T, r failingEnv) {
		f, g := r.dirtyFile(t, "x"), r.dirtyFile(t, "y")
		third := r.open(t, "z", host.ReadWrite|host.Create)
		r.failWriteback(true)
		wantErr(t, r.SyncAll(r.dir), r.err)
		r.failWriteback(false)
		must(t, r.SyncAll(r.dir))
		r.wantErrOnce(t, "the first writer", f.Settled)
		r.wantErrOnce(t, "the second writer", g.Sync)
		must(t, g.Settled())
		must(t, third.Settled())
	}},
	{"an open file reports errors of the entire file system", func(t *testing.T, r failingEnv) {
		before := r.open(t, "log", host.ReadWrite|host.Create)
		f := r.dirtyFile(t, "x")
		r.failWriteback(true)
		wantErr(t, r.SyncAll(r.dir), r.err)
		r.failWriteback(false)
		after := r.open(t, "log", host.ReadOnly)
		r.wantErrOnce(t, "open before", before.SyncAll)
		r.wantErrOnce(t, "the writer", f.SyncAll)
		r.wantErrOnce(t, "the writer, for its own file", f.Settled)
		must(t, after.SyncAll())
	}},
	{"a sync of one file does not consume the file system's error", func(t *testing.T, r failingEnv) {
		f := r.dirtyFile(t, "x")
		r.failWriteback(true)
		wantErr(t, f.Sync(), r.err)
		r.failWriteback(false)
		r.wantErrOnce(t, "a new descriptor", func() error { return r.SyncAll(r.dir) })
	}},
	{"an unreported error is reported to a file opened later", func(t *testing.T, r failingEnv) {
		f := r.dirtyFile(t, "x")
		early, ok := f.(host.Writeback)
		if !ok {
			t.Skip("no host.Writeback here")
		}
		r.failWriteback(true)
		early.StartWriteback(0, 0)
		late := r.open(t, "x", host.ReadOnly)
		r.wantErrOnce(t, "the file opened later", late.Settled)
		r.failWriteback(false)
		r.wantErrOnce(t, "the writer", f.Sync)
		must(t, r.open(t, "x", host.ReadOnly).Settled())
	}},
	{"lost data is readable until it leaves the cache", func(t *testing.T, r failingEnv) {
		f := r.dirtyFile(t, "x")
		r.failWriteback(true)
		wantErr(t, f.Sync(), r.err)
		r.failWriteback(false)
		must(t, f.Sync())
		want(t, "content", readAll(t, f), lostText)
		f.DropCache(0, 0)
		got := make([]byte, len(lostText))
		if _, err := f.ReadAt(got, 0); !errors.Is(err, host.ErrIO) && err != io.EOF { // ext4 in Linux 7.3 fails the read
			must(t, err)
		}
		if string(got) == lostText {
			t.Fatal("the disk has data whose writeback failed")
		}
	}},
}
