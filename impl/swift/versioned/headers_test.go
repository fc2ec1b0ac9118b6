package versioned

import (
	"net/http"
	"testing"

	"apus/impl/swift"
)

func TestArchiveID(t *testing.T) {
	const put, post = "1700000000.00000", "1700000009.00000"
	for name, c := range map[string]struct {
		header http.Header
		want   string
	}{
		"missing":      {http.Header{swift.BackendTimestamp: {post}}, ""},
		"plain":        {http.Header{IDHeader: {NullID}, "X-Timestamp": {put}}, put},
		"with offset":  {http.Header{IDHeader: {NullID}, swift.BackendDataTimestamp: {put + "_0000000000000001"}}, put},
		"after a POST": {http.Header{IDHeader: {NullID}, "X-Timestamp": {post}, swift.BackendDataTimestamp: {put}}, put},
		"archived":     {http.Header{IDHeader: {NullID}, "X-Timestamp": {post}, StoredIDHeader: {put}}, put},
	} {
		if got := ArchiveID(c.header); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
