package e2e

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

var uploadIDElement = regexp.MustCompile(`<UploadId>([^<]+)</UploadId>`)

// multipartUpload stores an object with a multipart upload.
func (a *aio) multipartUpload(t *testing.T, path string, parts ...string) {
	t.Helper()
	status, _, text := a.s3Request(t, "POST", path+"?uploads", "", "")
	if status != 200 {
		t.Fatalf("CreateMultipartUpload: %d %s", status, text)
	}
	upload, list := path+"?uploadId="+url.QueryEscape(uploadIDElement.FindStringSubmatch(text)[1]), ""
	for i, part := range parts {
		status, header, text := a.s3Request(t, "PUT", fmt.Sprintf("%s&partNumber=%d", upload, i+1), "", part)
		if status != 200 {
			t.Fatalf("UploadPart: %d %s", status, text)
		}
		list += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, header.Get("ETag"))
	}
	status, _, text = a.s3Request(t, "POST", upload, "", "<CompleteMultipartUpload>"+list+"</CompleteMultipartUpload>")
	if status != 200 || strings.Contains(text, "<Error>") {
		t.Fatalf("CompleteMultipartUpload: %d %s", status, text)
	}
}

// With their replicas, the uploads total twelve times the memory limit.
func TestOverwrittenPartsAreCollected(t *testing.T) {
	if testing.Short() {
		t.Skip("uploads a gigabyte; run by make e2e")
	}
	a := startMemory(t, "--bucket", "bucket", "--memory-limit", "256MiB")
	defer a.stop(t)
	first, last := strings.Repeat("x", 5<<20), ""
	for i := range 100 {
		last = strings.Repeat(fmt.Sprintf("%05d", i), 1<<20)
		a.multipartUpload(t, "/bucket/key", first, last)
	}
	if status, _, text := a.s3Request(t, "GET", "/bucket/key", "", ""); status != 200 || text != first+last {
		t.Errorf("GetObject: %d with %d bytes", status, len(text))
	}
}

func TestNewClusterAllowsAmazonsPartNumbers(t *testing.T) {
	a := startAIO(t, t.TempDir())
	defer a.stop(t)
	a.s3Request(t, "PUT", "/bucket", "", "")
	_, _, text := a.s3Request(t, "POST", "/bucket/key?uploads", "", "")
	upload := "/bucket/key?uploadId=" + url.QueryEscape(uploadIDElement.FindStringSubmatch(text)[1])
	for number, want := range map[string]int{"10000": 200, "10001": 400} {
		if status, _, text := a.s3Request(t, "PUT", upload+"&partNumber="+number, "", "x"); status != want {
			t.Errorf("part %s: %d %s", number, status, text)
		}
	}
}

func TestLeakedPartsAreReportedAndRemoved(t *testing.T) {
	dir := t.TempDir()
	a := startAIO(t, dir)
	defer a.stop(t)
	s := login(t, a)
	s.want(t, 201, "PUT", "/bucket", "")
	a.multipartUpload(t, "/bucket/live", "live")
	uploadID := base64.URLEncoding.EncodeToString([]byte("d19ff187-96fc-4c1e-8a55-0b7a2f3c4d5e"))
	leaked := "/bucket+segments/old/" + uploadID + "/1"
	s.want(t, 201, "PUT", leaked, "leaked")
	conf := filepath.Join(t.TempDir(), "internal-client.conf")
	text := "[DEFAULT]\nswift_dir = " + filepath.Join(dir, "etc") + "\n[pipeline:main]\npipeline = app\n[app:app]\nuse = egg:swift#proxy\n"
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(want string, args ...string) {
		t.Helper()
		out, err := exec.Command(bin(t, "apus"), append([]string{"s3-parts", "--config", conf, "AUTH_test"}, args...)...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("apus s3-parts %q: %v: %s", args, err, out)
		}
	}
	run("1 orphaned parts of 1 uploads, 6 bytes")
	s.want(t, 200, "GET", leaked, "")
	run("Deleted 1 parts, 6 bytes", "--remove", "--grace", "0s")
	run("0 orphaned parts")
	s.want(t, 200, "GET", "/bucket/live", "")
}

// An erasure-coded cluster has no policy with conditional writes.
func TestMultipartUploadWithErasureCoding(t *testing.T) {
	a := startMemory(t, "--bucket", "bucket", "--erasure-coding", "2+1")
	defer a.stop(t)
	a.multipartUpload(t, "/bucket/key", "first")
	a.multipartUpload(t, "/bucket/key", "second")
	if status, _, text := a.s3Request(t, "GET", "/bucket/key", "", ""); status != 200 || text != "second" {
		t.Errorf("GetObject: %d %s", status, text)
	}
	s := login(t, a)
	for begun := time.Now(); strings.Count(s.want(t, 200, "GET", "/bucket+segments", ""), "\n") != 1; time.Sleep(100 * time.Millisecond) {
		if time.Since(begun) > 30*time.Second {
			t.Fatal("the part of the first upload is not collected")
		}
	}
}
