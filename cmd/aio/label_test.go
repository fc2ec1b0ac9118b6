package aio_test

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/impl/host/real"
	"apus/impl/tools"
	"apus/impl/tools/devicelabel"
)

// A directory that cannot be served is refused with the cause, with labels and without, and stays intact.
func TestRefusedDirectory(t *testing.T) {
	dir := t.TempDir()
	serve := func(dir string, use func(client)) error {
		c, err := aio.Start(t.Context(), aio.Config{Dir: dir, Buckets: oneBucket()})
		if err != nil {
			return err
		}
		use(owner(t, c))
		return c.Close()
	}
	read := func(c client) { c.want(200, "GET /bucket/key", "") }
	command := func(dir string, args ...string) (int, string) {
		var out bytes.Buffer
		devices, _ := filepath.Glob(dir + "/srv/*/d*")
		args = append(append(args, "--swift-dir", dir+"/etc"), devices...)
		run := devicelabel.Command(func([]string) error { return nil })
		return run(t.Context(), real.New("test", nil), args, tools.Std{Dir: "/", Out: &out, Err: &out}), out.String()
	}
	require.NoError(t, serve(dir, func(c client) { c.want(200, "PUT /bucket/key", "body") }))
	conf := filepath.Join(dir, "etc", "swift.conf")
	right, err := os.ReadFile(conf)
	require.NoError(t, err)
	quoted := regexp.MustCompile(`(swift_hash_path_suffix = )(.*)`).ReplaceAll(right, []byte(`$1"$2"`))

	var copied string
	for range 2 {
		copied = filepath.Join(t.TempDir(), "copy")
		require.NoError(t, os.CopyFS(copied, os.DirFS(dir))) // without extended attributes
		require.ErrorContains(t, serve(copied, read), "lost the extended attributes")

		require.NoError(t, os.WriteFile(conf, quoted, 0o600))
		require.ErrorContains(t, serve(dir, read), "swift_hash_path_suffix than those in "+conf)
		code, out := command(dir)
		require.Equal(t, 1, code, out)
		require.Contains(t, out, "0 intact, 1 with another hash")
		require.NoError(t, os.WriteFile(conf, right, 0o600))
		require.NoError(t, serve(dir, read))

		for _, root := range []string{dir, copied} {
			require.NoError(t, filepath.WalkDir(root, func(name string, _ fs.DirEntry, err error) error {
				require.False(t, strings.HasSuffix(name, "/quarantined"), name)
				return err
			}))
		}
		labels, _ := filepath.Glob(dir + "/srv/*/*/labels")
		require.NotEmpty(t, labels)
		for _, name := range labels {
			require.NoError(t, os.RemoveAll(name))
		}
	}
	code, out := command(copied, "--accept")
	require.Zero(t, code, out)
	require.NoError(t, serve(copied, func(client) {}))
}

func TestNodeMissesReclaimAge(t *testing.T) {
	t.Parallel()
	cfg := aio.Config{Dir: t.TempDir(), Nodes: 3, Consistency: aio.Eventual, Buckets: oneBucket()}
	c, err := aio.Start(t.Context(), cfg)
	require.NoError(t, err)
	owner(t, c).want(200, "PUT /bucket/key", "body")
	require.NoError(t, c.Close())
	files, _ := filepath.Glob(cfg.Dir + "/etc/node*/object-server.conf")
	for _, name := range files {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(name, bytes.Replace(text, []byte("[DEFAULT]\n"), []byte("[DEFAULT]\nreclaim_age = 4\n"), 1), 0o600))
	}
	c, err = aio.Start(t.Context(), cfg)
	require.NoError(t, err)
	defer func() { require.NoError(t, c.Close()) }()
	require.NoError(t, c.StopNode(2))
	owner(t, c).want(204, "DELETE /bucket/key", "")
	time.Sleep(5 * time.Second)
	require.ErrorContains(t, c.StartNode(2), "longer than reclaim_age")
}
