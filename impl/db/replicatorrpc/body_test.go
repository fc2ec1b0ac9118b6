package replicatorrpc

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
	"apus/impl/web"
)

// Senders that stall in a large call hold only a bounded amount of memory, and small calls are
// served meanwhile.
func TestManyLargeCalls(t *testing.T) {
	n := newNode(t, "containers")
	call := func(body io.Reader) error {
		req := web.NewRequest("REPLICATE", "/sda/0/"+n.hash)
		req.Body, req.ContentLength = body, -1
		resp, err := n.s.Serve(bg, "sda", "0", n.hash, req)
		if err == nil {
			resp.Discard()
		}
		return err
	}
	large := `["merge_syncs",[]` + strings.Repeat(" ", smallCall)
	ended := make(chan error)
	var held []*io.PipeWriter
	for range maxLargeCalls {
		r, w := io.Pipe()
		held = append(held, w)
		go func() { ended <- call(r) }()
		_, err := io.WriteString(w, large+"   ")
		require.NoError(t, err)
	}
	err := call(strings.NewReader(large + "]"))
	require.True(t, swift.Is(err, swift.Unavailable), "%v", err)
	require.NoError(t, call(strings.NewReader(`["merge_syncs",[]]`)))
	for _, w := range held {
		_, err := io.WriteString(w, "]")
		require.NoError(t, err)
		require.NoError(t, w.Close())
		require.NoError(t, <-ended)
	}
	for range maxLargeCalls { // an aborted request releases its slot
		require.Error(t, call(io.MultiReader(strings.NewReader(large+"   "), iotest.ErrReader(io.ErrUnexpectedEOF))))
	}
	require.NoError(t, call(strings.NewReader(large+"]")))
}
