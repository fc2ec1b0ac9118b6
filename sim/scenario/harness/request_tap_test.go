package harness

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"

	"apus/impl/host"

	"github.com/stretchr/testify/require"
)

// pipeNet connects to a server that responds "yes!" to every write.
type pipeNet struct{ host.Net }

func (pipeNet) Dial(context.Context, string) (net.Conn, error) {
	here, there := net.Pipe()
	go func() {
		buf := make([]byte, 1000)
		for {
			if _, err := there.Read(buf); err != nil {
				return
			}
			if _, err := there.Write([]byte("yes!")); err != nil {
				return
			}
		}
	}()
	return here, nil
}

func TestTap(t *testing.T) {
	const request = "DELETE /d1/3/a/c/o?q HTTP/1.1\r\nX-Timestamp: 5\r\n\r\n"
	var seen []TappedRequest
	var refusal error
	c, err := Tap(pipeNet{}, func(r TappedRequest) error { seen = append(seen, r); return refusal }).Dial(t.Context(), "node2:1")
	require.NoError(t, err)
	for _, text := range []string{request, "a body"} {
		_, err = io.WriteString(c, text)
		require.NoError(t, err)
		_, err = io.ReadFull(c, make([]byte, len("yes!")))
		require.NoError(t, err)
	}
	require.Equal(t, []TappedRequest{{Addr: "node2:1", Method: "DELETE", Path: "/d1/3/a/c/o?q", Timestamp: "5"}}, seen)
	require.Equal(t, "/a/c/o", seen[0].Object())

	refusal = errors.New("refused")
	_, err = io.WriteString(c, request)
	require.ErrorIs(t, err, refusal)
	_, err = c.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.ErrClosedPipe)
}
