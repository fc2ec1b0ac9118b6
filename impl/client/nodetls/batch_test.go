package nodetls_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/web/http1"
)

// tappedNet counts the writes below TLS of the one connection that it dials, and can make them fail.
type tappedNet struct {
	host.Net
	writes int
	err    error
}

func (n *tappedNet) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := n.Net.Dial(ctx, addr)
	return tappedConn{c, n}, err
}

type tappedConn struct {
	net.Conn
	net *tappedNet
}

func (c tappedConn) Write(p []byte) (int, error) {
	if c.net.writes++; c.net.err != nil {
		return 0, c.net.err
	}
	return c.Conn.Write(p)
}

func TestRecordsAreSentTogether(t *testing.T) {
	for size, writes := range map[int]int{1: 1, 16 << 10: 1, 16<<10 + 1: 1, 64 << 10: 1, 200_000: 1, 256 << 10: 1, 600_000: 3} {
		bubble(t, fmt.Sprint(size), func(t *testing.T, w *world) {
			w.serve(config.TLSRequire)
			tap := &tappedNet{Net: w.client.Net}
			w.client.Net = tap
			w.client.attach(config.TLSRequire)
			c := w.dial(w.client.NodeNet())
			_, err := fmt.Fprint(c, "PUT / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n")
			require.NoError(t, err)

			tap.writes = 0
			body := []byte(strings.Repeat("x", size))
			n, err := http1.NewChunkWriter(c).Write(body)
			require.NoError(t, err)
			require.Equal(t, []int{size, writes}, []int{n, tap.writes})

			tap.err = errors.New("injected")
			_, err = c.Write(body)
			require.ErrorIs(t, err, tap.err)
			tap.err = nil
			_, err = c.Write(body)
			require.Error(t, err, "no record follows a lost one")
		})
	}
}
