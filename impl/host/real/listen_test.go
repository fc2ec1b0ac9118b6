//go:build linux && !portable

package real_test

import (
	"net"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"apus/impl/host"
)

// The listen options are applied to the sockets.
func TestListenOptions(t *testing.T) {
	for _, o := range []host.ListenOptions{{Backlog: 7, KeepIdle: 100 * time.Second}, {Backlog: 3}, {KeepIdle: time.Minute}, {}} {
		network := newHost().Net.(host.OptionListener)
		l, err := network.ListenOptions("127.0.0.1:0", o)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		s, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		control(t, s, func(fd int) {
			idle, err := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE)
			if want := int(o.KeepIdle.Seconds()); err != nil || want != 0 && idle != want {
				t.Errorf("%+v: probed after %d s, %v", o, idle, err)
			}
			if n, err := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT); err != nil || n != 128<<10 {
				t.Errorf("%+v: up to %d unsent bytes, %v", o, n, err)
			}
			if on, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE); err != nil || on == 0 {
				t.Errorf("%+v: never probed, %v", o, err)
			}
		})
		control(t, l, func(fd int) {
			// For a listening socket, "sacked" is the backlog.
			info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
			if err != nil || o.Backlog != 0 && int(info.Sacked) != o.Backlog || info.Sacked == 0 {
				t.Errorf("%+v: backlog %d, %v", o, info.Sacked, err)
			}
		})
	}
}

func control(t *testing.T, c any, inspect func(fd int)) {
	t.Helper()
	raw, err := c.(syscall.Conn).SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { inspect(int(fd)) })
	}
	if err != nil {
		t.Fatal(err)
	}
}
