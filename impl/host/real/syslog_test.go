//go:build linux && !portable

package real_test

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"apus/impl/host/real"
)

// Lines reach every kind of syslog socket, datagram or stream.
func TestLogSockets(t *testing.T) {
	dir := t.TempDir()
	datagrams, stream := filepath.Join(dir, "datagrams"), filepath.Join(dir, "stream")
	u, err := net.ListenPacket("unixgram", datagrams)
	if err != nil {
		t.Fatal(err)
	}
	defer u.Close()
	l, err := net.Listen("unix", stream)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	udp, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	for addr, read := range map[string]func(b []byte) (int, error){
		datagrams:                func(b []byte) (int, error) { n, _, err := u.ReadFrom(b); return n, err },
		udp.LocalAddr().String(): func(b []byte) (int, error) { n, _, err := udp.ReadFrom(b); return n, err },
		stream: func(b []byte) (int, error) {
			c, err := l.Accept()
			if err != nil {
				return 0, err
			}
			defer c.Close()
			return c.Read(b)
		},
	} {
		w, err := real.LogSockets{}.Dial(addr)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(w, "<134>a: b\x00"); err != nil {
			t.Fatal(err)
		}
		for _, c := range []interface{ SetDeadline(time.Time) error }{u, udp, l.(*net.UnixListener)} {
			_ = c.SetDeadline(time.Now().Add(10 * time.Second))
		}
		b := make([]byte, 100)
		if n, err := read(b); err != nil || string(b[:n]) != "<134>a: b\x00" {
			t.Errorf("%s: %q, %v", addr, b[:n], err)
		}
		w.Close()
	}
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{datagrams: true, stream: true, file: false, dir + "/absent": false} {
		if got := (real.LogSockets{}).IsSocket(path); got != want {
			t.Errorf("%s is a socket: %t", path, got)
		}
	}
}
