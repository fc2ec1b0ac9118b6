//go:build !linux || portable

package real

import (
	"io"
	"net"
	"runtime"

	"apus/impl/host"
)

// Portable reports that hosts have no FS, Rsync and Operator.
const Portable = true

type (
	system    struct{}
	idlePipes struct{}
)

func newIdlePipes() idlePipes { return idlePipes{} }

func (*system) complete(*host.Host, *Net) {}
func (*system) close()                    {}

// Sockets keep the system's defaults.
func setBacklog(*net.TCPListener, int) error { return nil }
func limitUnsent(*net.TCPConn)               {}

// Yield yields the CPU to any other runnable goroutine.
func Yield() { runtime.Gosched() }

// TryLockDir returns ErrNeedsLinux.
func TryLockDir(string) (io.Closer, error) { return nil, ErrNeedsLinux }
