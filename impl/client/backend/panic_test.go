package backend_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/client/backend"
	"apus/impl/client/backend/backendtest"
	"apus/impl/host"
	"apus/impl/lib/panics"
)

// panickingNet makes connections that panic when they are to write a text.
type panickingNet struct {
	host.Net
	text string
}

func (n panickingNet) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := n.Net.Dial(ctx, addr)
	return panickingConn{c, n.text}, err
}

type panickingConn struct {
	net.Conn
	text string
}

func (c panickingConn) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(c.text)) {
		panic(panics.Injected)
	}
	return c.Conn.Write(b)
}

func TestPanicFailsOnlyTheUpload(t *testing.T) {
	for _, text := range []string{"PUT /", "last"} {
		withNode(t, func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }, func(t *testing.T, n *backendtest.Net, _ *backend.Client) {
			var out bytes.Buffer
			c := backend.New(panickingNet{n, text}, backend.Config{Log: slog.New(slog.NewTextHandler(&out, nil))})
			defer c.Close()
			p, _, err := start(t, c, -1)
			if err == nil {
				_ = send(t, p, append(strings.Split(strings.Repeat(strings.Repeat("x", 1000)+" ", 20), " "), "last")...)
				p.Finish()
				_, err = p.Response(t.Context())
				p.Abort()
			}
			require.Error(t, err)
			require.Contains(t, out.String(), "panic in an upload to a node")
		})
	}
}
