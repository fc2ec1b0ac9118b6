package s3api

import (
	"net/url"
	"testing"
	"time"
)

// Parameters of a presigned URL take effect, or are rejected, as if they were headers.
func TestHoistedHeaders(t *testing.T) {
	w := lockedBucket(t)
	signed := func(more string) string {
		at := w.clock.Now().UTC().Format("20060102T150405Z")
		return "/bucket/o?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=test:tester%2F" + at[:8] + "%2Fus-east-1%2Fs3%2Faws4_request&X-Amz-Date=" + at +
			"&X-Amz-Expires=60&X-Amz-SignedHeaders=host&X-Amz-Signature=x" + more
	}
	w.ok("PUT", signed("&x-amz-object-lock-mode=GOVERNANCE&X-Amz-Object-Lock-Retain-Until-Date="+url.QueryEscape(w.dateIn(time.Hour))+
		"&x-amz-meta-a_b=c&x-amz-tagging=k%3Dv&x-amz-checksum-crc32=AAAAAA%3D%3D&x-amz-sdk-checksum-algorithm=CRC32"), "data")
	h := w.ok("HEAD", "/bucket/o", "").Header
	if h.Get(lockModeHeader) != "GOVERNANCE" || h.Get("X-Amz-Meta-A_b") != "c" || h.Get("X-Amz-Tagging-Count") != "1" {
		t.Errorf("%v", h)
	}
	w.ok("PUT", signed("&Content-Type=image%2Fpng&x-amz-checksum-crc32="+url.QueryEscape(crcOfData)), "data")
	if got := w.ok("HEAD", "/bucket/o", "").Header.Get("Content-Type"); got != "image/png" {
		t.Errorf("the type is %s", got)
	}
	w.fails("BadDigest", "PUT", signed("&x-amz-checksum-crc32="+url.QueryEscape(crcOfData)), "other")
	w.fails("NotImplemented", "PUT", signed("&x-amz-server-side-encryption=AES256"), "data")
}
