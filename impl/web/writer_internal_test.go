package web

import (
	"bytes"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// slowConn sends some bytes until each deadline, and loses others that it has read.
type slowConn struct {
	net.Conn
	sends, loses int64
	sent         bytes.Buffer
}

func (*slowConn) SetWriteDeadline(time.Time) error { return nil }

func (c *slowConn) ReadFrom(r io.Reader) (int64, error) {
	n, _ := io.CopyN(&c.sent, r, c.sends)
	_, _ = io.CopyN(io.Discard, r, c.loses)
	return n, &net.OpError{Op: "readfrom", Err: os.ErrDeadlineExceeded}
}

func TestSendfileContinuesWhileTheClientReads(t *testing.T) {
	const file = "0123456789"
	for want, nc := range map[string]*slowConn{file: {sends: 3}, "": {}, "012": {sends: 3, loses: 1}} {
		w := &clientWriter{c: &conn{nc: nc, serving: &serveLoop{Server: &Server{}}}, left: int64(len(file))}
		_, err := w.sendfile(nc, strings.NewReader(file))
		require.Equal(t, want, nc.sent.String())
		require.Equal(t, want == file, err == nil, "%v", err)
	}
}
