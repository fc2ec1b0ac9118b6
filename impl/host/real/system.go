//go:build linux && !portable

package real

import (
	"io"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"apus/impl/host"
)

// Portable reports that hosts have no FS, Rsync and Operator.
const Portable = false

// system is what the hosts of a Machine share besides their listeners.
type system struct {
	volumes   volumes
	pipes     idlePipes
	initPipes sync.Once
}

type idlePipes chan *pipe

func newIdlePipes() idlePipes { return make(idlePipes, maxPipes) }

func (s *system) complete(h *host.Host, n *Net) {
	s.initPipes.Do(func() { s.pipes = n.pipes })
	n.pipes, h.FS, h.Rsync, h.Operator = s.pipes, SharedFS{volumes: &s.volumes}, rsync, operator{}
}

func (s *system) close() {
	for len(s.pipes) > 0 {
		(<-s.pipes).close()
	}
}

// Yield yields the CPU to any other runnable thread (sched_yield).
func Yield() { _, _, _ = unix.Syscall(unix.SYS_SCHED_YIELD, 0, 0, 0) }

// TryLockDir locks a directory against other processes until the result is closed. It returns
// host.ErrWouldBlock if one has the lock.
func TryLockDir(dir string) (io.Closer, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		_ = f.Close() // nothing was written
		return nil, wrap("flock", dir, err)
	}
	return f, nil
}
