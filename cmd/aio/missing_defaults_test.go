package aio_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
	"apus/impl/host/real"
)

func TestExistingDirectoryGetsSafeDefaults(t *testing.T) {
	if real.Portable {
		t.Skip("a cluster in a directory needs Linux")
	}
	t.Parallel()
	dir := t.TempDir()
	public := []aio.Bucket{{Name: "bucket", Anonymous: aio.AccessDownload}}
	require.NoError(t, aiotest.Start(t, aio.Config{Dir: dir, Nodes: 1, Consistency: aio.Eventual, Buckets: public}).Close())
	conf := filepath.Join(dir, "etc", "proxy-server.conf")
	text, err := os.ReadFile(conf)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(conf, regexp.MustCompile(`(?m)^(lifecycle|anonymous_account) = .*\n`).ReplaceAll(text, nil), 0o600))

	c := aiotest.Start(t, aio.Config{Dir: dir})
	require.Equal(t, aio.Eventual, c.Config().Consistency)
	owner(t, c).want(200, "PUT /bucket/key", "data")
	require.Contains(t, owner(t, c).want(404, "GET /bucket?lifecycle", "").body, "NoSuchLifecycleConfiguration")
	anonymous(t, c).want(400, "GET /bucket/key", "")
}

// A plan may stop a node before the daemons have made a pass.
func TestNodeFailsAtTheStart(t *testing.T) {
	t.Parallel()
	c := aiotest.Start(t, aio.Config{Faults: "at 0s for 1h kill node1"})
	for _, bucket := range []string{"one", "two", "three", "four"} {
		owner(t, c).want(200, "PUT /"+bucket, "")
		owner(t, c).want(200, "PUT /"+bucket+"/key", "data")
	}
}
