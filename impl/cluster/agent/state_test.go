package agent

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/cluster"
	"apus/impl/host"
	"apus/impl/host/real"
)

func TestProxy(t *testing.T) {
	d, fsys := Dir(t.TempDir()), real.FS{}
	check := func(wantURL, wantKey string) {
		t.Helper()
		url, key, err := d.Proxy(fsys)
		require.NoError(t, err)
		require.Equal(t, []string{wantURL, wantKey}, []string{url, key})
	}
	check("", "")
	text, err := os.ReadFile("../testdata/document.json")
	require.NoError(t, err)
	doc, err := cluster.Decode(text)
	require.NoError(t, err)
	self := &doc.Nodes[1]
	require.NoError(t, doc.Set("proxy-server.conf", "filter:tempauth", "user_admin_admin", "secret .admin"))
	require.NoError(t, fsys.MkdirAll(d.file(StateDir), 0o700))
	require.NoError(t, host.ReplaceFile(fsys, d.file(identityFile), fmt.Appendf(nil, `{"id":%d}`, self.ID)))
	require.NoError(t, host.ReplaceFile(fsys, d.file(documentFile), doc.Encode()))
	check("http://"+self.IP+":8080", "secret")
	self.OwnConfig = true
	require.NoError(t, host.ReplaceFile(fsys, d.file(documentFile), doc.Encode()))
	check("", "")
}
