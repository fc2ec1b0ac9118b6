package replicatorrpc

import (
	"crypto/md5"
	"encoding/hex"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/swift"
	"apus/impl/web"
)

func (n *node) file(id string, body io.Reader, length int64) (*web.Response, error) {
	req := web.NewRequest("REPLICATE", "/sda/0/"+n.hash)
	req.Body, req.ContentLength = body, length
	req.Header[IDHeader] = []string{id}
	return n.s.Serve(bg, "sda", "0", n.hash, req)
}

func TestReceive(t *testing.T) {
	n := newNode(t, broker.ContainersDir)
	content := string(receivedFile(t))
	sum := md5.Sum([]byte(content))
	for _, length := range []int64{int64(len(content)), -1} {
		resp, err := n.file("id-sdb", strings.NewReader(content), length)
		require.NoError(t, err)
		require.Equal(t, 201, resp.Status)
		require.Equal(t, hex.EncodeToString(sum[:]), resp.Header.Get("Etag"))
		resp.Discard()
	}
	status, text := n.call(body("complete_rsync", "id-sdb"))
	require.Equal(t, 204, status, text)
	require.Equal(t, []string{"sent"}, n.names())
	for _, id := range []string{"", "..", "../x", "a/b", "a\x00"} {
		_, err := n.file(id, strings.NewReader(content), -1)
		require.True(t, swift.Is(err, swift.Invalid), "%q: %v", id, err)
	}
	_, err := n.file("cut", io.MultiReader(strings.NewReader("half"), broken{}), -1)
	require.Error(t, err)
	left, err := filepath.Glob(filepath.Join(n.root, "sda", "tmp", "*"))
	require.NoError(t, err)
	require.Empty(t, left, "an incomplete file must be removed")
}

// broken is a reader that fails like a reset connection.
type broken struct{}

func (broken) Read([]byte) (int, error) { return 0, errors.New("connection reset") }

func TestVersions(t *testing.T) {
	for _, datadir := range []string{broker.AccountsDir, broker.ContainersDir} {
		n := newNode(t, datadir)
		call := body("versions", []string{n.hash, strings.Repeat("0", 32)})
		status, none := n.call(call)
		require.Equal(t, 200, status)
		require.Equal(t, `["",""]`, none)
		n.create(1, 0)
		_, first := n.call(call)
		require.NotEqual(t, none, first)
		_, again := n.call(call)
		require.Equal(t, first, again)
		require.NoError(t, n.database.UpdateMetadata(bg, broker.Metadata{"X": {Value: "y", Timestamp: at(5).Internal()}}, nil))
		_, changed := n.call(call)
		require.NotEqual(t, first, changed)
		_, elsewhere := n.call(body("versions", []string{"4000/" + n.hash, n.hash}))
		require.Regexp(t, `^\["","\w+"\]$`, elsewhere)
		for _, name := range []string{"../../../etc", "../" + n.hash, "1/../" + n.hash, "/" + n.hash} {
			status, _ = n.call(body("versions", []string{name}))
			require.Equal(t, 400, status, name)
		}
	}
}
