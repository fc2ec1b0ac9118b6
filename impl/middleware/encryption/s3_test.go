package encryption_test

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/lib/atrest"
	"apus/impl/swift"
	"apus/sim/trial"
)

const versioningEnabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"

// s3 sends a request with a version 2 signature. Only its first header may be an x-amz-* header.
func (c cluster) s3(method, target, body string, header ...string) trial.Response {
	sum := md5.Sum([]byte(body))
	digest, date := base64.StdEncoding.EncodeToString(sum[:]), c.Proxy.Clock.Now().UTC().Format(http.TimeFormat)
	mac := hmac.New(sha1.New, []byte("key"))
	resource := regexp.MustCompile(`.legal-hold$`).ReplaceAllString(target, "") // which version 2 does not sign
	amz := ""
	if len(header) > 0 && strings.HasPrefix(header[0], "x-amz-") {
		amz = header[0] + ":" + header[1] + "\n"
	}
	mac.Write([]byte(method + "\n" + digest + "\n\n" + date + "\n" + amz + resource))
	return c.Do(method, target, body, append(header,
		"Content-Md5", digest, "Date", date, "Authorization", "AWS a:user:"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))...)
}

func (c cluster) mustS3(method, target, body string) trial.Response {
	got := c.s3(method, target, body)
	require.Less(c.t, got.Status, 300, got.Body)
	return got
}

// putBeforeObjectLock stores /bucket/o as the null version, and then enables Object Lock.
func (c cluster) putBeforeObjectLock(body string) {
	c.restartS3("keymaster encryption")
	c.mustS3("PUT", "/bucket", "")
	c.mustS3("PUT", "/bucket/o", body)
	c.mustS3("PUT", "/bucket?versioning", versioningEnabled)
	c.mustS3("PUT", "/bucket?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>")
}

// upload stores a multipart object of one part.
func (c cluster) upload(key, body string) trial.Response {
	id := regexp.MustCompile("<UploadId>(.*)</UploadId>").FindStringSubmatch(c.mustS3("POST", key+"?uploads", "").Body)[1]
	c.mustS3("PUT", key+"?partNumber=1&uploadId="+id, body)
	return c.mustS3("POST", key+"?uploadId="+id,
		"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag(body)+"</ETag></Part></CompleteMultipartUpload>")
}

// expire runs passes of the object-expirer, days apart, with these filters in its pipeline.
func (c cluster) expire(filters string) {
	for range 2 {
		for _, m := range append(c.Nodes, c.Proxy) {
			m.Clock.Step(3 * 24 * time.Hour)
		}
		c.Proxy.Once(c.t.Context(), daemon.ObjectExpirer, "[object-expirer]\ns3_lifecycle_interval = 1\n"+pipeline("symlink "+filters, first), nil)
	}
}

func (c cluster) parts() string {
	return c.Direct(c.Nodes[0], "container", "GET", swift.Path{Account: "AUTH_a", Container: "bucket+segments"}).Body
}

// An object-expirer that cannot decrypt deletes only the parts of objects that are gone. One that
// can also applies lifecycle rules, for which it archives objects.
func TestExpirer(t *testing.T) {
	run(t, func(t *testing.T, c cluster) {
		c.restartS3("keymaster encryption")
		c.mustS3("PUT", "/bucket", "")
		c.upload("/bucket/kept", "overwritten")
		c.upload("/bucket/kept", "oldest")
		c.mustS3("PUT", "/bucket/expiring", "body")
		c.mustS3("PUT", "/bucket?versioning", versioningEnabled)
		c.upload("/bucket/kept", "newest")
		c.mustS3("PUT", "/bucket?lifecycle", "<LifecycleConfiguration><Rule><Status>Enabled</Status><Prefix>expiring</Prefix>"+
			"<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>")
		require.Equal(t, 3, strings.Count(c.parts(), "swift_meta="))

		c.expire("")
		require.Equal(t, 2, strings.Count(c.parts(), "swift_meta="))
		c.mustS3("HEAD", "/bucket/expiring", "")

		c.expire("keymaster encryption")
		require.Equal(t, 2, strings.Count(c.parts(), "swift_meta="))
		require.Equal(t, 404, c.s3("HEAD", "/bucket/expiring", "").Status)
		require.Equal(t, "body", c.s3("GET", "/bucket/expiring?versionId=null", "", "If-Match", etag("body")).Body)
		require.Equal(t, "oldest", c.mustS3("GET", "/bucket/kept?versionId=null", "").Body)
		require.Equal(t, "newest", c.mustS3("GET", "/bucket/kept", "").Body)
	})
}

func TestConditionalWrites(t *testing.T) {
	run(t, func(t *testing.T, c cluster) {
		c.restartS3("keymaster encryption")
		c.mustS3("PUT", "/bucket", "")
		c.mustS3("PUT", "/bucket/a", "old")
		c.mustS3("PUT", "/bucket/b", "old")
		c.restartS3("keymaster disabled")
		for method, key := range map[string]string{"PUT": "/bucket/a", "DELETE": "/bucket/b"} {
			require.Equal(t, 412, c.s3(method, key, "", "If-Match", etag("other")).Status)
			require.Less(t, c.s3(method, key, "", "If-Match", etag("old")).Status, 300)
		}
	})
}

// Object lock lets a locked object be archived, also repeatedly, although its copies have
// different ciphertexts.
func TestLockedObjectIsArchived(t *testing.T) {
	run(t, func(t *testing.T, c cluster) {
		c.putBeforeObjectLock("locked")
		c.mustS3("PUT", "/bucket/o?legal-hold", "<LegalHold><Status>ON</Status></LegalHold>")
		require.Equal(t, 412, c.s3("PUT", "/bucket/o", "refused", "If-Match", etag("other")).Status)
		c.mustS3("PUT", "/bucket/o", "new")
		require.Equal(t, 403, c.s3("DELETE", "/bucket/o?versionId=null", "").Status)
		require.Equal(t, "locked", c.mustS3("GET", "/bucket/o?versionId=null", "").Body)
	})
}

// Object Lock marks the copy that a refused upload has archived before the next upload replaces it.
func TestArchivedObjectKeepsLaterTags(t *testing.T) {
	run(t, func(t *testing.T, c cluster) {
		c.putBeforeObjectLock("null")
		require.Equal(t, 400, c.s3("PUT", "/bucket/o", "refused", "x-amz-checksum-crc32", "AAAAAA==").Status)
		c.mustS3("PUT", "/bucket/o?tagging", "<Tagging><TagSet><Tag><Key>colour</Key><Value>blue</Value></Tag></TagSet></Tagging>")
		c.mustS3("PUT", "/bucket/o", "new")
		require.Contains(t, c.mustS3("GET", "/bucket/o?tagging&versionId=null", "").Body, "blue")
		c.mustS3("PUT", "/bucket/o?versionId=null&legal-hold", "<LegalHold><Status>ON</Status></LegalHold>")
	})
}

// Storage nodes see no checksum of an object, whether it was sent, computed or inherited.
func TestChecksumsAreEncrypted(t *testing.T) {
	run(t, func(t *testing.T, c cluster) {
		const data, md5Sum, crcSum = "123456789", "JfnnlDI7RTiF9RgfG2JNCw==", "rosUhgp5mIg="
		stored := func(container, key string) http.Header {
			got := c.Direct(c.Nodes[0], "object", "HEAD", swift.Path{Account: "AUTH_a", Container: container, Object: key})
			require.Equal(t, 200, got.Status)
			return got.Header
		}
		c.restartS3("keymaster encryption")
		c.mustS3("PUT", "/bucket", "")
		c.mustS3("PUT", "/bucket/computed", data)
		require.Equal(t, 200, c.s3("PUT", "/bucket/sent", data, "x-amz-checksum-md5", md5Sum).Status)
		require.Equal(t, 200, c.s3("PUT", "/bucket/inherited", "", "x-amz-copy-source", "bucket/sent").Status)
		require.NotContains(t, c.upload("/bucket/parts", data).Body, crcSum)
		part := "parts/" + stored("bucket", "parts").Get("X-Object-Sysmeta-S3api-Upload-Id") + "/1"
		require.Empty(t, stored("bucket+segments", part).Get(atrest.PlainChecksumHeader))

		c.mustS3("PUT", "/bucket?versioning", versioningEnabled)
		for key, sum := range map[string]string{"sent": md5Sum, "computed": crcSum, "inherited": md5Sum} {
			require.NotContains(t, fmt.Sprint(stored("bucket", key)), sum)
			c.mustS3("PUT", "/bucket/"+key, "archives the null version")
			require.Contains(t, fmt.Sprint(c.s3("HEAD", "/bucket/"+key+"?versionId=null", "", "x-amz-checksum-mode", "ENABLED").Header), sum)
		}
	})
}

func TestChecksumOfPartIsEncrypted(t *testing.T) {
	run(t, func(t *testing.T, c cluster) {
		const data, crcSum = "123456789", "rosUhgp5mIg="
		c.restartS3("keymaster encryption")
		c.mustS3("PUT", "/bucket", "")
		created := c.s3("POST", "/bucket/o?uploads", "", "x-amz-checksum-algorithm", "CRC64NVME")
		id := regexp.MustCompile("<UploadId>(.*)</UploadId>").FindStringSubmatch(created.Body)[1]
		require.Equal(t, 200, c.s3("PUT", "/bucket/o?partNumber=1&uploadId="+id, data, "x-amz-checksum-crc64nvme", crcSum).Status)

		part := swift.Path{Account: "AUTH_a", Container: "bucket+segments", Object: "o/" + id + "/1"}
		stored := c.Direct(c.Nodes[0], "object", "HEAD", part).Header
		require.NotEmpty(t, stored.Get(atrest.ChecksumHeader))
		require.NotContains(t, fmt.Sprint(stored), crcSum)

		require.Contains(t, c.mustS3("GET", "/bucket/o?uploadId="+id, "").Body, crcSum)
		completed := c.mustS3("POST", "/bucket/o?uploadId="+id, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>"+
			"<ETag>"+etag(data)+"</ETag><ChecksumCRC64NVME>"+crcSum+"</ChecksumCRC64NVME></Part></CompleteMultipartUpload>")
		require.Contains(t, completed.Body, crcSum)
	})
}
