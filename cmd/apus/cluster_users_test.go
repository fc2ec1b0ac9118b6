//go:build linux && !portable

package main

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRootFollowsNoLinkOfTheServers(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give a file to another user")
	}
	u, dir := nodeUsers{agent: 60001, servers: 60002, group: 60002}, t.TempDir()
	link, conf := filepath.Join(dir, "tls"), filepath.Join(dir, "swift.conf")
	require.NoError(t, os.Symlink(t.TempDir(), link))
	root, err := openOwnRoot(link)
	require.NoError(t, err)
	require.NoError(t, root.Close())

	require.NoError(t, os.Lchown(link, u.servers, u.group))
	_, err = openOwnRoot(link + "/")
	require.ErrorContains(t, err, "symbolic link that root has not made")
	require.ErrorContains(t, u.protect(dir), "symbolic link that root has not made")

	require.NoError(t, os.Remove(link))
	require.NoError(t, os.Mkdir(filepath.Join(dir, "cluster"), 0o700))
	require.NoError(t, os.WriteFile(conf, nil, 0o600))
	require.NoError(t, os.Chown(conf, u.servers, u.group))
	require.NoError(t, u.protect(dir))
	var st syscall.Stat_t
	require.NoError(t, syscall.Stat(conf, &st))
	require.Equal(t, []int{u.agent, 0o640}, []int{int(st.Uid), int(st.Mode & 0o777)})
}

func TestDataOfAnotherUserIsRefused(t *testing.T) {
	own, empty := t.TempDir(), t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(own, "objects-1"), 0o755))
	require.NoError(t, os.Mkdir(filepath.Join(empty, "lost+found"), 0o700))
	require.NoError(t, nodeUsers{servers: os.Geteuid()}.checkOwner([]string{own, empty}))
	require.ErrorContains(t, nodeUsers{servers: os.Geteuid() + 1}.checkOwner([]string{own, empty}), `run "chown -RH swift: `+own+`", and`)
}
