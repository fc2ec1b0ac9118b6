package replicator

import (
	"encoding/json"
	"io"
	"net/http"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/backend"
	"apus/impl/db/replicatorrpc"
	"apus/impl/host"
)

// sendReplicate sends a REPLICATE for a database that the node does not have. A length of -1
// means that the body's length is not declared.
func (n *node) sendReplicate(body io.Reader, length int64, header http.Header) (status int, text string) {
	n.t.Helper()
	client := backend.New(n.net.Process("stranger", "10.0.9.1"), backend.Config{})
	defer client.Close()
	resp, err := client.Do(bg, &backend.Request{
		Method: "REPLICATE", Addr: n.ip() + ":" + "6201", Path: "/" + n.device() + "/77/" + strings.Repeat("0", 31) + "1",
		Header: header, Body: body, ContentLength: length,
	})
	require.NoError(n.t, err)
	b, err := resp.ReadAll(1 << 20)
	require.NoError(n.t, err)
	return resp.Status, string(b)
}

func (n *node) call(args ...any) (status int, text string) {
	body, err := json.Marshal(args)
	require.NoError(n.t, err)
	return n.sendReplicate(strings.NewReader(string(body)), int64(len(body)), nil)
}

// tree lists all paths on the node's device.
func (n *node) tree() (all []string) {
	fsys := n.machine.Inspector("judge")
	var walk func(dir string)
	walk = func(dir string) {
		entries, err := fsys.ReadDir(dir)
		require.NoError(n.t, err)
		for _, e := range entries {
			name := path.Join(dir, e.Name())
			all = append(all, strings.TrimPrefix(name, "/srv/"+n.device()+"/"))
			if e.IsDir() {
				walk(name)
			}
		}
	}
	walk("/srv/" + n.device())
	return all
}

// zeros is an endless reader of zero bytes.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

// A file of undeclared length cannot use up the reserved space, and is removed.
func TestEndlessFile(t *testing.T) {
	sim(t, 1, 1, func(t *testing.T, c *cluster) {
		n := c.nodes[0]
		n.disk.SetSize(256 << 20)
		n.options = "fallocate_reserve = 50%"
		n.stop()
		n.start()
		status, text := n.sendReplicate(io.LimitReader(zeros{}, 200<<20), -1, http.Header{replicatorrpc.IDHeader: {"x"}})
		require.Equal(t, 507, status, text)
		require.Equal(t, []string{"tmp"}, n.tree())
	})
}

// A received file that does not become a database is removed. Otherwise a node that two others
// fill at the same time would keep every database twice.
func TestUnusedFileIsRemoved(t *testing.T) {
	sim(t, 2, 1, func(t *testing.T, c *cluster) {
		n := c.nodes[0]
		c.nodes[1].put("c", 1, "a")
		var database string
		for _, file := range c.nodes[1].tree() {
			if strings.HasSuffix(file, ".db") {
				database = "/srv/" + c.nodes[1].device() + "/" + file
			}
		}
		f, err := c.nodes[1].machine.Inspector("judge").OpenFile(database, host.ReadOnly, 0)
		require.NoError(t, err)
		good, err := io.ReadAll(f)
		require.NoError(t, err)
		require.NoError(t, f.Close())
		send := func(call, content string) int {
			status, text := n.sendReplicate(strings.NewReader(content), int64(len(content)), http.Header{replicatorrpc.IDHeader: {"x"}})
			require.Equal(t, 201, status, text)
			status, _ = n.call(call, "x")
			require.NotContains(t, n.tree(), "tmp/x", "%s of %.20q: %d", call, content, status)
			return status
		}
		bad := []string{"", "hello", "SQLite format 3\x00" + strings.Repeat("x", 9000)}
		for _, content := range bad {
			require.NotEqual(t, 2, send("complete_rsync", content)/100)
		}
		require.Equal(t, 404, send("rsync_then_merge", string(good)))
		require.Equal(t, 204, send("complete_rsync", string(good)))
		require.Equal(t, 404, send("complete_rsync", string(good)), "another node was faster")
		for _, content := range bad {
			require.NotEqual(t, 2, send("rsync_then_merge", content)/100)
		}
		require.Equal(t, 204, send("rsync_then_merge", string(good)))
	})
}

// A partial file left by a killed server is removed soon, but one that is still being received
// is kept.
func TestPartialFileIsRemoved(t *testing.T) {
	sim(t, 1, 1, func(t *testing.T, c *cluster) {
		n := c.nodes[0]
		fsys := n.machine.Process("server before")
		put := func(name string) {
			require.NoError(t, fsys.MkdirAll("/srv/d0/tmp", 0o755))
			f, err := fsys.OpenFile("/srv/d0/tmp/"+name, host.ReadWrite|host.Create, 0o600)
			require.NoError(t, err)
			_, err = f.Write([]byte("half"))
			require.NoError(t, err)
			require.NoError(t, f.Close())
		}
		put("whole")
		put("x.OLD" + replicatorrpc.PartSuffix)
		time.Sleep(2 * time.Hour)
		put("x.NEW" + replicatorrpc.PartSuffix)
		n.pass()
		require.Equal(t, []string{"tmp", "tmp/whole", "tmp/x.NEW" + replicatorrpc.PartSuffix}, n.tree())
	})
}
