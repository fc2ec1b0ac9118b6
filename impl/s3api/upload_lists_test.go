package s3api

import (
	"strings"
	"testing"
)

// Uploads under one common prefix are a single entry, however many there are and wherever a
// page ends.
func TestPagesOfUploads(t *testing.T) {
	w := newWorld(t, "", "bucket")
	for _, key := range []string{"a/1", "a/2", "a/3", "b"} {
		w.ok("POST", "/bucket/"+key+"?uploads", "")
	}
	first := w.ok("GET", "/bucket?uploads&delimiter=/&max-uploads=1", "").Body
	if strings.Count(first, "<CommonPrefixes>") != 1 || !strings.Contains(first, "<IsTruncated>true<") {
		t.Errorf("first page: %s", first)
	}
	_, marker, _ := strings.Cut(first, "<NextKeyMarker>")
	marker, _, _ = strings.Cut(marker, "<")
	_, id, _ := strings.Cut(first, "<NextUploadIdMarker>")
	id, _, _ = strings.Cut(id, "<")
	second := w.ok("GET", "/bucket?uploads&delimiter=/&key-marker="+marker+"&upload-id-marker="+id, "").Body
	if strings.Contains(second, "<CommonPrefixes>") || !strings.Contains(second, "<Key>b<") || !strings.Contains(second, "<IsTruncated>false<") {
		t.Errorf("second page after %s: %s", marker, second)
	}
}

// ListParts with max-parts=0 is not reported as truncated.
func TestListPartsWithZeroMaxParts(t *testing.T) {
	w := newWorld(t, "", "bucket")
	_, id, _ := strings.Cut(w.ok("POST", "/bucket/o?uploads", "").Body, "<UploadId>")
	id, _, _ = strings.Cut(id, "<")
	w.ok("PUT", "/bucket/o?partNumber=1&uploadId="+id, "part")
	if got := w.ok("GET", "/bucket/o?max-parts=0&uploadId="+id, "").Body; !strings.Contains(got, "<IsTruncated>false<") {
		t.Error(got)
	}
}

func TestUploadPrefixMatchesOnlyTheKey(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("POST", "/bucket/dir?uploads", "")
	w.ok("POST", "/bucket/dir/o?uploads", "")
	if got := w.ok("GET", "/bucket?uploads&prefix=dir/", "").Body; strings.Count(got, "<Key>") != 1 || !strings.Contains(got, "<Key>dir/o<") {
		t.Error(got)
	}
}
