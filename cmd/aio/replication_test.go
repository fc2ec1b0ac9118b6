package aio_test

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
)

func TestReplicaOfPrivateObjectIsPrivate(t *testing.T) {
	c := aiotest.Start(t, aio.Config{Nodes: 1, Users: []aio.User{{AccessKey: "me", SecretKey: "secret"}}})
	s3 := owner(t, c)
	for _, bucket := range []string{"/data", "/copy"} {
		s3.want(200, "PUT "+bucket, "", "X-Amz-Acl", "public-read")
		s3.want(200, "PUT "+bucket+"?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	}
	address := "s3+" + strings.Replace(c.Endpoint, "://", "://me@", 1)
	target := url.Values{"Action": {"PutTarget"}, "Target": {"site"}, "Url": {address}, "Token": {"secret"}, "Accounts": {"*"}}
	s3.want(200, "GET /?"+target.Encode(), "")
	s3.want(200, "PUT /data?replication", "<ReplicationConfiguration><Rule><Status>Enabled</Status><Prefix/>"+
		"<Destination><Bucket>arn:minio:replication::site:copy</Bucket></Destination></Rule></ReplicationConfiguration>")

	s3.want(200, "PUT /data/public", "text")
	s3.want(200, "PUT /data/private", "secret", "X-Amz-Acl", "private")
	_, id, _ := strings.Cut(s3.want(200, "POST /data/parts?uploads", "", "X-Amz-Acl", "private").body, "<UploadId>")
	id, _, _ = strings.Cut(id, "<")
	etag := s3.want(200, "PUT /data/parts?partNumber=1&uploadId="+id, "secret").header.Get("Etag")
	s3.want(200, "POST /data/parts?uploadId="+id,
		"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+"</ETag></Part></CompleteMultipartUpload>")

	for key, status := range map[string]int{"public": 200, "private": 403, "parts": 403} {
		hasArrived := func() bool { return s3.do("HEAD /copy/"+key, "").status == 200 }
		require.Eventually(t, hasArrived, 30*time.Second, 50*time.Millisecond, key)
		assert.Equal(t, status, anonymous(t, c).do("GET /copy/"+key, "").status, key)
	}
}
