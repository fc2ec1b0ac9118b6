package e2e

import (
	"crypto/md5"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Every object and part in the archives has this body.
const (
	olderBody  = "123456789"
	olderCRC32 = "y/Q5Jg=="

	sendCRC32 = "X-Amz-Checksum-Crc32: " + olderCRC32
)

// Each archive is an encrypted cluster that an older version wrote through the S3 API; see
// makeOlder. Format version 6 stored checksums unencrypted, and did not list those of uploads.
func TestOlderS3Data(t *testing.T) {
	if version, program, ok := strings.Cut(*makeOlder, "="); ok {
		makeS3Archive(t, program, "testdata/s3/"+version+".tar.gz")
		return
	}
	archives, err := filepath.Glob("testdata/s3/*.tar.gz")
	if err != nil || len(archives) == 0 {
		t.Fatalf("%d archives, %v", len(archives), err)
	}
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) { checkS3Archive(t, archive) })
	}
}

func makeS3Archive(t *testing.T, program, archive string) {
	dir := filepath.Join(t.TempDir(), "aio")
	a := launch(t, exec.Command(program, "aio", dir, "--encrypt", "--port", "0", "--json"), dir)
	a.mustS3(t, "PUT", "/bucket", "", "")
	a.mustS3(t, "PUT", "/bucket/plain", "", olderBody)
	a.mustS3(t, "PUT", "/bucket/checked", sendCRC32, olderBody)
	for _, key := range []string{"completed", "open"} {
		a.mustS3(t, "POST", "/bucket/"+key+"?uploads", "X-Amz-Checksum-Algorithm: CRC32|X-Amz-Checksum-Type: FULL_OBJECT", "")
		a.mustS3(t, "PUT", a.uploadPath(t, key)+"&partNumber=1", sendCRC32, olderBody)
	}
	a.completeUpload(t, "completed")
	a.stop(t)
	pack(t, dir, archive)
}

func checkS3Archive(t *testing.T, archive string) {
	dir := filepath.Join(t.TempDir(), "aio")
	unpack(t, archive, dir)
	a := startAIO(t, dir)
	check := func(key, want string) {
		_, h, body := a.s3Request(t, "GET", "/bucket/"+key, "X-Amz-Checksum-Mode: ENABLED", "")
		if got := h.Get("X-Amz-Checksum-Crc32") + h.Get("X-Amz-Checksum-Crc64nvme"); body != olderBody || got != want {
			t.Errorf("%s has the body %q and the checksum %q, want %q and %q", key, body, got, olderBody, want)
		}
	}
	if parts := a.mustS3(t, "GET", a.uploadPath(t, "open"), "", ""); !strings.Contains(parts, olderCRC32) {
		t.Errorf("the part is listed without its checksum: %s", parts)
	}
	a.completeUpload(t, "open")
	a.mustS3(t, "PUT", "/bucket?versioning", "", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	for key, want := range map[string]string{"plain": "", "checked": olderCRC32, "completed": olderCRC32, "open": olderCRC32} {
		check(key, want)
		a.mustS3(t, "PUT", "/bucket/copy-"+key, "X-Amz-Copy-Source: bucket/"+key, "")
		check("copy-"+key, want) // an existing cluster computes no default checksum
		a.mustS3(t, "PUT", "/bucket/"+key, "", "archives the null version")
		check(key+"?versionId=null", want)
	}
}

// mustS3 is like s3Request, but requires status 200 and returns only the body.
func (a *aio) mustS3(t *testing.T, method, path, headers, body string) string {
	t.Helper()
	status, _, text := a.s3Request(t, method, path, headers, body)
	if status != 200 {
		t.Fatalf("%s %s returned %d: %s", method, path, status, text)
	}
	return text
}

// uploadPath returns the path and query of the open multipart upload for key.
func (a *aio) uploadPath(t *testing.T, key string) string {
	t.Helper()
	list := a.mustS3(t, "GET", "/bucket?uploads&prefix="+key, "", "")
	id := regexp.MustCompile("<UploadId>(.*?)</UploadId>").FindStringSubmatch(list)
	if id == nil {
		t.Fatalf("no upload of %s is listed: %s", key, list)
	}
	return "/bucket/" + key + "?uploadId=" + id[1]
}

func (a *aio) completeUpload(t *testing.T, key string) {
	t.Helper()
	const parts = "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>%x</ETag></Part></CompleteMultipartUpload>"
	a.mustS3(t, "POST", a.uploadPath(t, key), "", fmt.Sprintf(parts, md5.Sum([]byte(olderBody))))
}
