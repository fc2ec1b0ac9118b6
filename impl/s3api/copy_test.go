package s3api

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"testing"

	"apus/impl/web"
)

// The source is overwritten before the i-th backend request of a copy, for every i.
func TestCopyIsOfOneObject(t *testing.T) {
	const sumName = "X-Amz-Checksum-Sha256"
	checksum := func(text string) string {
		sum := sha256.Sum256([]byte(text))
		return base64.StdEncoding.EncodeToString(sum[:])
	}
	w := newWorld(t, "", "bucket")
	put := func(text string) {
		w.ok("PUT", "/bucket/source", text, sumName, checksum(text), "X-Amz-Tagging", text+"=1")
	}
	for _, condition := range []string{"", fmt.Sprintf("%x", md5.Sum([]byte("old")))} {
		for i, overwritten := 0, true; overwritten; i++ {
			put("old")
			overwritten = false
			left := i
			w.before = func(*web.Request) {
				if left--; left < 0 {
					w.before, overwritten = nil, true
					put("new")
				}
			}
			got := w.s3("PUT", "/bucket/copy", "", copySource, "bucket/source", copySource+"-If-Match", condition, metaDirective, "REPLACE")
			w.before = nil
			if condition != "" && got.Status == http.StatusPreconditionFailed {
				continue
			}
			stored := w.ok("GET", "/bucket/copy", "", "X-Amz-Checksum-Mode", "ENABLED")
			if got.Status != http.StatusOK || condition != "" && stored.Body != "old" || stored.Header.Get(sumName) != checksum(stored.Body) {
				t.Errorf("If-Match %q, overwritten before request %d: %d, the copy is %q with checksum %q",
					condition, i, got.Status, stored.Body, stored.Header.Get(sumName))
			}
		}
	}
}
