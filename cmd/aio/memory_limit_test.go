package aio_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
)

func TestWritesBeyondMemoryLimit(t *testing.T) {
	for name, cfg := range map[string]aio.Config{"default": {}, "eventual": {Consistency: aio.Eventual}, "fragments": {ErasureCoding: "2+2"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel() // each refusal takes a second
			cfg.MemoryLimit, cfg.Buckets = 64<<20, publicBuckets("bucket")
			c := aiotest.Start(t, cfg)
			storageURL, token := login(t, c)
			swiftPath := strings.TrimPrefix(storageURL, c.Endpoint) + "/bucket"
			large, chunked := strings.Repeat("x", 36<<20), []string{"Transfer-Encoding", "chunked"}
			for _, who := range []client{owner(t, c), anonymous(t, c)} {
				assert.Contains(t, who.want(507, "PUT /bucket/large", large, chunked...).body, "<Code>XMinioStorageFull</Code>")
			}
			r := anonymous(t, c).want(507, "PUT "+swiftPath+"/large", large, append(chunked, "X-Auth-Token", token)...)
			assert.True(t, strings.HasPrefix(r.body, "The memory of this cluster is full"), r.body)
			owner(t, c).want(404, "HEAD /bucket/large", "")

			owner(t, c).want(200, "PUT /bucket/fits", large[:18<<20], chunked...)
			owner(t, c).want(507, "PUT /bucket/copy", "", "X-Amz-Copy-Source", "bucket/fits")
			owner(t, c).want(204, "DELETE /bucket/fits", "")
		})
	}
}

// Each SQLite connection maps memory that neither the capacity nor the Go runtime accounts for.
func TestConnectionsDoNotGrowWithBuckets(t *testing.T) {
	mappings := func() int {
		text, err := os.ReadFile("/proc/self/maps")
		require.NoError(t, err)
		return strings.Count(string(text), "\n")
	}
	c, before := aiotest.Start(t, aio.Config{}), mappings()
	const buckets = 150
	for i := range buckets {
		owner(t, c).want(200, fmt.Sprint("PUT /bucket", i), "")
	}
	assert.Less(t, mappings()-before, 3*buckets, "an open replica has two mappings")
}
