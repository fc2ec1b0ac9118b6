package hosttest

import (
	"errors"
	"net"
	"testing"

	"apus/impl/host"
)

var localCases = []testCase[NetEnv]{
	{"only DialLocal marks a connection as local", func(t *testing.T, e NetEnv) {
		server, ok := e.Server.(host.LocalDialer)
		if !ok {
			t.Skipf("%T is not a host.LocalDialer", e.Server)
		}
		l := e.listen(t)
		isMarked := func(c net.Conn, err error) bool {
			must(t, err)
			defer c.Close()
			accepted, err := l.Accept()
			must(t, err)
			defer accepted.Close()
			return server.DialedLocally(accepted)
		}
		want(t, "marked after Dial", isMarked(e.Server.Dial(t.Context(), l.Addr().String())), false)
		if c, err := server.DialLocal(t.Context(), l.Addr().String()); !errors.Is(err, host.ErrNotLocal) { // a Net may use the kernel for all
			want(t, "marked after DialLocal", isMarked(c, err), true)
		}
		must(t, l.Close())
		_, err := server.DialLocal(t.Context(), l.Addr().String())
		want(t, "ErrNotLocal without a listener", errors.Is(err, host.ErrNotLocal), true)
	}},
}
