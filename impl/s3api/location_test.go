package s3api

import (
	"strings"
	"testing"
)

func TestLocationBehindProxy(t *testing.T) {
	w := newWorld(t, "", "bucket")
	for _, tt := range []struct{ name, value, scheme string }{
		{"X-Forwarded-Proto", "HTTPS, http", "https"},
		{"X-Forwarded-Proto", "javascript", "http"},
		{"Forwarded", `for=192.0.2.1; Proto="https", proto=http`, "https"},
		{"Forwarded", "proto=http, proto=https", "http"},
	} {
		list, id := w.uploadParts("/bucket/o", nil, "x")
		if got := w.ok("POST", "/bucket/o?uploadId="+id, list, tt.name, tt.value).Body; !strings.Contains(got, ">"+tt.scheme+"://localhost/bucket/o<") {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}
