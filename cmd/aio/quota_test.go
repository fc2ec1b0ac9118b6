package aio_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
	"apus/impl/host/real"
)

// uploadPart begins a multipart upload, and returns the response to the upload of its first part.
func (c client) uploadPart(path, body string) response {
	_, id, _ := strings.Cut(c.want(200, "POST "+path+"?uploads", "").body, "<UploadId>")
	id, _, _ = strings.Cut(id, "<")
	return c.do(fmt.Sprintf("PUT %s?uploadId=%s&partNumber=1", path, id), body)
}

func (c swiftClient) asReseller() swiftClient {
	login := c.http.want(200, "GET /auth/v1.0", "", "X-Auth-User", "admin:admin", "X-Auth-Key", "admin")
	c.token = login.header.Get("X-Auth-Token")
	return c
}

func TestBucketQuotaCountsEveryByte(t *testing.T) {
	c, s := startForSwift(t, aio.Config{Consistency: aio.Strong})
	s3, six := owner(t, c), "sixsix"
	s3.want(200, "PUT /source", "")
	s3.want(200, "PUT /source/o", six)
	// Each function adds 6 bytes to a bucket with a quota of 10.
	for bucket, upload := range map[string]func(path string) response{
		"objects":  func(path string) response { return s3.do("PUT "+path, six) },
		"versions": func(string) response { return s3.do("PUT /versions/same", six) },
		"parts":    func(path string) response { return s3.uploadPart(path, six) },
		"locked":   func(path string) response { return s3.uploadPart(path, six) },
		"copies":   func(path string) response { return s3.do("PUT "+path, "", "X-Amz-Copy-Source", "source/o") },
		"chunks": func(path string) response {
			return s.http.do("PUT "+s.account+path, six, "X-Auth-Token", s.token, "Transfer-Encoding", "chunked")
		},
	} {
		s3.want(200, "PUT /"+bucket, "", "X-Amz-Bucket-Object-Lock-Enabled", fmt.Sprint(bucket == "locked"))
		if bucket == "versions" {
			s.want(204, "POST /versions", "", "X-Versions-Enabled", "true")
		}
		s.want(204, "POST /"+bucket, "", "X-Container-Meta-Quota-Bytes", "10")
		assert.Less(t, upload("/"+bucket+"/first").status, 300, bucket)
		assert.Contains(t, upload("/"+bucket+"/second").body, "Upload exceeds quota.", bucket)
		total := s.want(204, "HEAD /"+bucket, "", "X-Container-Want-Total-Bytes", "true").header.Get("X-Container-Total-Bytes-Used")
		assert.Equal(t, "6", total, bucket)
		s3.want(200, "PUT /"+bucket+"/rest", "four")
		s3.want(400, "PUT /"+bucket+"/more", "1")
	}
}

func TestAccountQuotaCountsEveryByte(t *testing.T) {
	c, s := startForSwift(t, aio.Config{Consistency: aio.Strong})
	s3 := owner(t, c)
	reseller := s.asReseller()
	s.want(201, "PUT /plain", "")
	s.want(201, "PUT /versioned", "", "X-Versions-Enabled", "true")
	reseller.want(204, "POST ", "", "X-Account-Quota-Bytes", "10")

	s.want(201, "PUT /versioned/o", "123")
	s.want(201, "PUT /versioned/o", "123")
	assert.Equal(t, 200, s3.uploadPart("/plain/large", "12").status)
	assert.Contains(t, s3.uploadPart("/plain/large", "123").body, "Upload exceeds quota.")
	s.want(413, "PUT /plain/o", "123", "Transfer-Encoding", "chunked")
	s.want(201, "PUT /plain/o", "12", "Transfer-Encoding", "chunked")
	s.want(413, "PUT /plain/p", "1")
	s.want(204, "DELETE /plain/o", "")
	s.want(201, "PUT /plain/p", "12")
}

func TestQuotaOfArchive(t *testing.T) {
	c, s := startForSwift(t, aio.Config{Consistency: aio.Strong})
	s.want(201, "PUT /stack-archive", "", "X-Container-Meta-Quota-Bytes", "10")
	s.want(201, "PUT /stack", "", "X-Versions-Location", "stack-archive")
	s.want(201, "PUT /stack/o", "first.")
	s.want(201, "PUT /stack/o", "second")
	assert.Contains(t, s.want(413, "PUT /stack/o", "third").body, `"stack-archive"`)
	assert.Contains(t, owner(t, c).want(400, "PUT /stack/o", "third").body, "stack-archive")
	s.want(201, "PUT /stack/new", "needs no archive")
	s.want(204, "DELETE /stack/o", "")
	assert.Equal(t, "first.", s.want(200, "GET /stack/o", "").body)
	s.want(201, "PUT /stack/o", "third")

	// A DELETE may exceed the quota, so the uploads that would feed further ones must end.
	s.want(201, "PUT /history-archive", "", "X-Container-Meta-Quota-Bytes", "10")
	s.want(201, "PUT /history", "", "X-History-Location", "history-archive")
	for _, name := range []string{"a", "b", "c"} {
		s.want(201, "PUT /history/"+name, "sixsix")
	}
	for _, name := range []string{"a", "b", "c"} {
		s.want(204, "DELETE /history/"+name, "")
	}
	time.Sleep(time.Second) // a measurement allows uploads for that long
	s.want(413, "PUT /history/d", "sixsix")
}

func TestAccountQuotaCountsArchives(t *testing.T) {
	_, s := startForSwift(t, aio.Config{Consistency: aio.Strong})
	reseller := s.asReseller()
	s.want(201, "PUT /archive", "")
	s.want(201, "PUT /data", "", "X-History-Location", "archive")
	reseller.want(204, "POST ", "", "X-Account-Quota-Bytes", "10")
	for range 3 {
		s.want(201, "PUT /data/o", "123")
	}
	s.want(413, "PUT /data/o", "123")
	s.want(204, "DELETE /data/o", "")
	s.want(413, "PUT /data/o", "123")
}

func TestPolicyQuotaCountsArchiveOfAnotherPolicy(t *testing.T) {
	if real.Portable {
		t.Skip("a cluster in a directory needs Linux")
	}
	cfg := aio.Config{Dir: t.TempDir(), Nodes: 1}
	require.NoError(t, aiotest.Start(t, cfg).Close())
	etc := cfg.Dir + "/etc/"
	text, err := os.ReadFile(etc + "swift.conf")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(etc+"swift.conf", append(text, "\n[storage-policy:1]\nname = silver\n"...), 0o600))
	require.NoError(t, os.Link(etc+"object.ring.gz", etc+"object-1.ring.gz"))
	_, s := startForSwift(t, cfg)
	reseller := s.asReseller()
	s.want(201, "PUT /archive", "", "X-Storage-Policy", "silver")
	s.want(201, "PUT /data", "", "X-History-Location", "archive")
	reseller.want(204, "POST ", "", "X-Account-Quota-Bytes-Policy-Silver", "10")
	s.want(201, "PUT /data/o", "first.")
	s.want(201, "PUT /data/o", "second")
	s.want(413, "PUT /data/o", "third")
	s.want(204, "DELETE /data/o", "")
}
