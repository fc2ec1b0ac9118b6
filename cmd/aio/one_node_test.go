//go:build linux && !portable

package aio_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
)

// Deleted objects leave no files, and conditional writes still see their deletion.
func TestOneNodeFreesSpace(t *testing.T) {
	for _, consistency := range []aio.Consistency{aio.Eventual, aio.Strong} {
		t.Run(string(consistency), func(t *testing.T) {
			t.Parallel()
			cfg := aio.Config{Dir: t.TempDir(), Reconfigure: true, Nodes: 1, Consistency: consistency, Buckets: oneBucket()}
			c := aiotest.Start(t, cfg)
			owner(t, c).want(200, "PUT /versioned", "")
			owner(t, c).want(200, "PUT /versioned?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
			each := func(status int, method string, headers ...string) {
				for i := range 20 {
					owner(t, c).want(status, fmt.Sprint(method, " /bucket/", i), map[string]string{"PUT": "data"}[method], headers...)
				}
			}
			each(200, "PUT", "If-None-Match", "*")
			each(412, "PUT", "If-None-Match", "*")
			each(204, "DELETE")
			owner(t, c).multipart("/bucket/parts", 1)
			owner(t, c).want(204, "DELETE /bucket/parts", "")
			id := owner(t, c).want(200, "PUT /versioned/key", "data").header.Get("X-Amz-Version-Id")
			owner(t, c).want(204, "DELETE /versioned/key?versionId="+id, "")
			require.NoError(t, c.Close())

			conf := filepath.Join(cfg.Dir, "etc/node1/object-server.conf")
			text, err := os.ReadFile(conf)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(conf, regexp.MustCompile(`(?m)^(\w*(interval|grace)) = ([12].|5)$`).ReplaceAll(text, []byte("$1 = 1")), 0o600))
			c = aiotest.Start(t, cfg)
			require.EventuallyWithT(t, func(t *assert.CollectT) {
				suffixes, _ := filepath.Glob(filepath.Join(cfg.Dir, "srv/node1/d1/objects/*/???"))
				files, _ := filepath.Glob(filepath.Join(cfg.Dir, "srv/node1/d1/objects/*/???/*/*"))
				assert.Empty(t, suffixes, files)
			}, time.Minute, 100*time.Millisecond)
			each(404, "GET")
			assert.NotContains(t, owner(t, c).want(200, "GET /bucket", "").body, "<Key>")
			each(200, "PUT", "If-None-Match", "*")
			each(412, "PUT", "If-None-Match", "*")
		})
	}
}
