//go:build linux && !portable

package real

import (
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"

	"apus/impl/host"
)

var _ host.Prober = (*Net)(nil)

// Probe implements host.Prober with poll(2), without allocating.
func (n *Net) Probe(c net.Conn) (quiet func() bool) {
	if inner, ok := c.(*inprocConn); ok {
		return inner.quiet
	}
	sc, ok := c.(syscall.Conn)
	if !ok {
		panic("real: Probe called with a connection of another Net")
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return func() bool { return false }
	}
	var ready int
	var perr error
	set := make([]unix.PollFd, 1)
	poll := func(fd uintptr) {
		set[0] = unix.PollFd{Fd: int32(fd), Events: unix.POLLIN | unix.POLLRDHUP}
		ready, perr = unix.Poll(set, 0)
		for perr == unix.EINTR {
			ready, perr = unix.Poll(set, 0)
		}
	}
	return func() bool { return raw.Control(poll) == nil && perr == nil && ready == 0 }
}

// Descriptors returns the limit on this process's open files and connections.
func (n *Net) Descriptors() int {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 0
	}
	return int(min(limit.Cur, 1<<30))
}

// setBacklog calls listen again, which changes only the backlog. Package net requests the
// system's maximum.
func setBacklog(l *net.TCPListener, backlog int) error {
	raw, err := l.SyscallConn()
	if err == nil {
		cerr := raw.Control(func(fd uintptr) { err = unix.Listen(int(fd), backlog) })
		err = errors.Join(err, cerr)
	}
	return err
}

// maxUnsent bounds the bytes that wait in a socket, apart from those in flight. Linux otherwise queues megabytes
// for each slow client, which takes kernel memory and hides the client's progress from write timeouts.
const maxUnsent = 128 << 10

// limitUnsent applies maxUnsent. A connection works without it, so errors are ignored.
func limitUnsent(c *net.TCPConn) {
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent) })
	}
}
