package aio_test

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
)

func TestDownloadOutlastsItsObject(t *testing.T) {
	const parts, partSize = 8, 5 << 20 // more than sockets buffer
	for request, status := range map[string]int{"PUT /bucket/key": 200, "DELETE /bucket/key": 204} {
		t.Run(request, func(t *testing.T) {
			t.Parallel()
			c := aiotest.Start(t, aio.Config{Nodes: 1, Consistency: aio.Strong, Buckets: publicBuckets("bucket")})
			s3 := owner(t, c)
			storageURL, token := login(t, c)
			storedParts := func() string {
				return anonymous(t, c).do("GET "+strings.TrimPrefix(storageURL, c.Endpoint)+"/bucket+segments", "", "X-Auth-Token", token).body
			}
			_, id, _ := strings.Cut(s3.want(200, "POST /bucket/key?uploads", "").body, "<UploadId>")
			id, _, _ = strings.Cut(id, "<")
			manifest := ""
			for i := range parts {
				etag := s3.want(200, fmt.Sprintf("PUT /bucket/key?uploadId=%s&partNumber=%d", id, i+1), strings.Repeat("x", partSize)).header.Get("ETag")
				manifest += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, etag)
			}
			s3.want(200, "POST /bucket/key?uploadId="+id, "<CompleteMultipartUpload>"+manifest+"</CompleteMultipartUpload>")
			download, err := c.Client().Get(c.Endpoint + "/bucket/key")
			require.NoError(t, err)
			defer download.Body.Close()
			s3.want(status, request, "")

			// The parts of an object that is deleted later show when the collector has had its turn.
			s3.multipart("/bucket/witness", 1)
			s3.want(204, "DELETE /bucket/witness", "")
			require.Eventually(t, func() bool { return !strings.Contains(storedParts(), "witness/") }, time.Minute, 100*time.Millisecond)
			n, err := io.Copy(io.Discard, download.Body)
			require.NoError(t, err)
			require.EqualValues(t, parts*partSize, n)
			assert.Eventually(t, func() bool { return !strings.Contains(storedParts(), "key/") }, time.Minute, 100*time.Millisecond)
		})
	}
}
