package aio_test

import (
	"encoding/xml"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
)

// A client that deletes noncurrent versions beside uploads leaves the last version of every key.
func TestPruningBesideUploads(t *testing.T) {
	const keys = 30
	for _, consistency := range []aio.Consistency{aio.Eventual, aio.Strong} {
		t.Run(string(consistency), func(t *testing.T) {
			c := owner(t, aiotest.Start(t, aio.Config{Nodes: 1, Consistency: consistency, Buckets: oneBucket()}))
			c.want(200, "PUT /bucket?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
			done := make(chan struct{}, 1)
			go func() {
				for i := range 2 * keys {
					c.want(200, fmt.Sprint("PUT /bucket/", i/2), fmt.Sprint(i%2))
				}
				done <- struct{}{}
			}()
			for len(done) == 0 {
				var page struct {
					Version []struct {
						Key      string
						ID       string `xml:"VersionId"`
						IsLatest bool
					}
				}
				assert.NoError(t, xml.Unmarshal([]byte(c.want(200, "GET /bucket?versions", "").body), &page))
				for _, v := range page.Version {
					if !v.IsLatest {
						c.want(204, "DELETE /bucket/"+v.Key+"?versionId="+v.ID, "")
					}
				}
			}
			for i := range keys {
				assert.Equal(t, "1", c.want(200, fmt.Sprint("GET /bucket/", i), "").body)
			}
		})
	}
}
