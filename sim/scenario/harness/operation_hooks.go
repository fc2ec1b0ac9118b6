package harness

import (
	"cmp"
	"context"
	"io/fs"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/host"
)

// OperationHook runs a function before selected operations of a daemon: opening, renaming,
// removing or listing files, locking databases, dialing, and writing to connections.
type OperationHook struct {
	NetworkOnly bool             // ignore file operations
	When        func(int64) bool // selects the operations, numbered from 0
	Do          func()
	Touch       func(file string) // if set, is told the file of each operation before When, even with NetworkOnly
	Removed     func(file string) // if set, is told each file that the daemon has tried to remove
	Timeout     time.Duration     // after which the daemon continues although Do has not returned; default 100 ms
	Operations  atomic.Int64
	Running     sync.WaitGroup
	turn        chan struct{} // serializes calls of Do; waiting for a sync.Mutex would stop simulated time
}

// step counts an operation. If the operation is selected, it starts Do and waits for it, but not
// for ever: Do may need something that the daemon holds.
func (i *OperationHook) step() {
	if !i.When(i.Operations.Add(1) - 1) {
		return
	}
	done := make(chan struct{})
	i.Running.Go(func() {
		defer close(done)
		i.turn <- struct{}{}
		defer func() { <-i.turn }()
		i.Do()
	})
	select {
	case <-done:
	case <-time.After(cmp.Or(i.Timeout, 100*time.Millisecond)):
	}
}

// fileStep is like step for an operation on a file.
func (i *OperationHook) fileStep(name string) {
	if i.Touch != nil {
		i.Touch(name)
	}
	if !i.NetworkOnly {
		i.step()
	}
}

type hookFS struct {
	host.FS
	hook *OperationHook
}

// OpenFile implements host.FS.
func (f *hookFS) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	f.hook.fileStep(name)
	file, err := f.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return &hookFile{file, f.hook}, nil
}

// Rename implements host.FS.
func (f *hookFS) Rename(from, to string) error {
	f.hook.fileStep(from)
	return f.FS.Rename(from, to)
}

// Remove implements host.FS.
func (f *hookFS) Remove(name string) error {
	f.hook.fileStep(name)
	if f.hook.Removed != nil {
		defer f.hook.Removed(name)
	}
	return f.FS.Remove(name)
}

// ReadDir implements host.FS.
func (f *hookFS) ReadDir(name string) ([]fs.DirEntry, error) {
	f.hook.fileStep(name)
	return f.FS.ReadDir(name)
}

type hookFile struct {
	host.File
	hook *OperationHook
}

// TryLockRange implements host.File. A daemon that changes a database reads it under one such
// lock and again under the next.
func (f *hookFile) TryLockRange(mode host.LockMode, offset, length int64) error {
	if mode != host.Unlocked {
		f.hook.fileStep(f.Name())
	}
	return f.File.TryLockRange(mode, offset, length)
}

type hookNet struct {
	host.Net
	hook *OperationHook
}

// Dial implements host.Net.
func (n *hookNet) Dial(ctx context.Context, addr string) (net.Conn, error) {
	n.hook.step()
	c, err := n.Net.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return &hookConn{c, n.hook}, nil
}

type hookConn struct {
	net.Conn
	hook *OperationHook
}

// Write implements net.Conn.
func (c *hookConn) Write(p []byte) (int, error) {
	c.hook.step()
	return c.Conn.Write(p)
}

// Install wraps the network and the file system of a daemon's host with the hook.
func (i *OperationHook) Install(h *host.Host) {
	i.turn = make(chan struct{}, 1)
	if h.Net = (&hookNet{h.Net, i}); !i.NetworkOnly || i.Touch != nil {
		h.FS = &hookFS{h.FS, i}
	}
}
