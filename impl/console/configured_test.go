package console_test

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
)

func TestStoragePolicy(t *testing.T) {
	cfg := aio.Config{Dir: t.TempDir(), Nodes: 1}
	require.NoError(t, aiotest.Start(t, cfg).Close())
	etc := filepath.Join(cfg.Dir, "etc")
	text, err := os.ReadFile(filepath.Join(etc, "swift.conf"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(etc, "swift.conf"), append(text, "\n[storage-policy:1]\nname = silver\n"...), 0o600))
	require.NoError(t, os.Link(filepath.Join(etc, "object.ring.gz"), filepath.Join(etc, "object-1.ring.gz")))
	b := start(t, cfg)
	b.want(200, "POST /bucket/create", "bucket", "cold", "storage_policy", "silver", "versioning", "true")
	assert.Equal(t, "silver", b.api("HEAD /cold").Get("X-Storage-Policy"))
	page := b.want(200, "GET /")
	assert.Contains(t, page, `<select name="storage_policy"><option>gold</option><option>silver</option>`)
	assert.Contains(t, page, ">silver</td>")
	for _, name := range []string{"absent", "</LocationConstraint>"} {
		assert.Contains(t, b.want(400, "POST /bucket/create", "bucket", "other", "storage_policy", name), "Choose one of: gold, silver")
	}
}

func TestProxyServesWhileThePortIsTaken(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	cfg := aio.Config{Dir: t.TempDir(), Nodes: 1}
	require.NoError(t, aiotest.Start(t, cfg).Close())
	conf := filepath.Join(cfg.Dir, "etc/proxy-server.conf")
	text, err := os.ReadFile(conf)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(conf, fmt.Appendf(text, "\n[console]\naddress = %s\n", other.Addr()), 0o600))
	b := browser{t: t, cluster: aiotest.Start(t, cfg)}.anonymous()
	b.api("PUT /data")

	require.NoError(t, other.Close())
	require.Eventually(t, func() bool {
		resp, err := b.client.Get("http://" + other.Addr().String() + "/login")
		return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
	}, 10*time.Second, 50*time.Millisecond, "the console opens its port once that is free")
}
