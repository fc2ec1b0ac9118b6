//go:build linux && !portable

package real_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"testing"
	"time"

	"apus/impl/host"
	"apus/impl/host/real"
)

// inprocPair returns a connection between two hosts of one process.
func inprocPair(t *testing.T, m *real.Machine) (client, server net.Conn, n host.Net) {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	n = m.Host("client", log).Net
	client, server = connect(t, n, m.Host("server", log).Net)
	return client, server, n
}

func connect(t *testing.T, from, to host.Net) (client, server net.Conn) {
	t.Helper()
	l, err := to.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = from.Dial(context.Background(), l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if server, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = client.Close() // a test may have closed them
		_ = server.Close()
	})
	return client, server
}

// A file range arrives in order with the surrounding writes, whether it is read or spliced to
// a TCP connection.
func TestInprocFileRange(t *testing.T) {
	f, data := openSample(t, 1<<20)
	send := func(c net.Conn, failed chan<- error) {
		_, err := io.WriteString(c, "head")
		if err == nil {
			_, err = f.(host.RangeWriter).WriteRangeTo(c, 1000, 900_000)
		}
		if err == nil {
			_, err = io.WriteString(c, "tail")
		}
		failed <- err
	}
	want := append(append([]byte("head"), data[1000:901_000]...), "tail"...)
	for _, test := range []struct {
		name   string
		splice bool
	}{{"read", false}, {"spliced", true}} {
		t.Run(test.name, func(t *testing.T) {
			client, server, n := inprocPair(t, new(real.Machine))
			failed := make(chan error, 1)
			go send(server, failed)
			got := make([]byte, len(want))
			if test.splice {
				to, sink := connect(t, newHost().Net, newHost().Net)
				s := n.(host.Splicer).Splice(to, client)
				go func() {
					defer s.Close()
					for left := int64(len(want)); left > 0; {
						took, err := s.Take(left)
						for left -= took; took > 0 && err == nil; {
							var gave int64
							gave, err = s.Give()
							took -= gave
						}
						if err != nil {
							t.Error(err)
							return
						}
					}
				}()
				client = sink
			}
			if _, err := io.ReadFull(client, got); err != nil {
				t.Fatal(err)
			}
			if err := <-failed; err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(got, want) {
				t.Error("the bytes differ")
			}
		})
	}
}

// The sender of a file range is unblocked by its deadline, by the peer's Close and by its own
// Close.
func TestInprocFileRangeNotRead(t *testing.T) {
	f, _ := openSample(t, 1<<20)
	for _, test := range []struct {
		name string
		end  func(client, server net.Conn)
		want error
	}{
		{"deadline", func(_, server net.Conn) { _ = server.SetWriteDeadline(time.Now().Add(20 * time.Millisecond)) }, os.ErrDeadlineExceeded},
		{"gone", func(client, _ net.Conn) { _ = client.Close() }, nil},
		{"closed", func(_, server net.Conn) { _ = server.Close() }, net.ErrClosed},
	} {
		t.Run(test.name, func(t *testing.T) {
			client, server, _ := inprocPair(t, new(real.Machine))
			time.AfterFunc(20*time.Millisecond, func() { test.end(client, server) })
			begun := make([]byte, 10)
			go func() { _, _ = io.ReadFull(client, begun) }()
			n, err := f.(host.RangeWriter).WriteRangeTo(server, 0, 1<<20)
			if err == nil || n > 10 || test.want != nil && !errors.Is(err, test.want) {
				t.Errorf("sent %d bytes: %v", n, err)
			}
		})
	}
}

// A reset connection does not return io.EOF.
func TestInprocReset(t *testing.T) {
	client, server, _ := inprocPair(t, new(real.Machine))
	if err := server.(interface{ SetLinger(int) error }).SetLinger(0); err != nil {
		t.Fatal(err)
	}
	_ = server.Close()
	if n, err := client.Read(make([]byte, 1)); n > 0 || err == nil || err == io.EOF {
		t.Errorf("read %d bytes: %v", n, err)
	}
}

// A wildcard listener is reachable on loopback, and its port is free once it is closed.
func TestInprocWildcardListener(t *testing.T) {
	var m real.Machine
	n := m.Host("a", slog.New(slog.DiscardHandler)).Net
	l, err := n.Listen("0.0.0.0:0")
	if err != nil {
		t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(l.Addr().String())
	c, err := n.Dial(t.Context(), "127.0.0.3:"+port)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, system := c.(*net.TCPConn); system {
		t.Error("the connection goes through the kernel")
	}
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	for _, addr := range []net.Addr{c.RemoteAddr(), accepted.LocalAddr()} {
		if want := "127.0.0.3:" + port; addr.String() != want {
			t.Errorf("the listener is at %v, want %v", addr, want)
		}
	}
	if host, _, _ := net.SplitHostPort(accepted.RemoteAddr().String()); host != "127.0.0.1" {
		t.Errorf("the client is at %v, want 127.0.0.1, as with TCP", host)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if c, err := n.Dial(t.Context(), "127.0.0.3:"+port); err == nil {
		c.Close()
		t.Error("the dial to a closed listener succeeded")
	}
}
