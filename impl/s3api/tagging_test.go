package s3api

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

func tagDocument(pairs ...string) string {
	text := "<Tagging><TagSet>"
	for i := 0; i < len(pairs); i += 2 {
		text += "<Tag><Key>" + pairs[i] + "</Key><Value>" + pairs[i+1] + "</Value></Tag>"
	}
	return text + "</TagSet></Tagging>"
}

var tagElement = regexp.MustCompile(`<Key>(.*?)</Key><Value>(.*?)</Value>`)

// tags returns the tags of path as "key=value key=value".
func (w *world) tags(path string) string {
	w.t.Helper()
	query := "?tagging"
	if strings.Contains(path, "?") {
		query = "&tagging"
	}
	var out []string
	for _, m := range tagElement.FindAllStringSubmatch(w.ok("GET", path+query, "").Body, -1) {
		out = append(out, m[1]+"="+m[2])
	}
	return strings.Join(out, " ")
}

func (w *world) wantTags(path, want string) {
	w.t.Helper()
	if got := w.tags(path); got != want {
		w.t.Errorf("%s has the tags %q, want %q", path, got, want)
	}
}

func TestTagging(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.fails("NoSuchTagSet", "GET", "/bucket?tagging", "")
	w.ok("PUT", "/bucket?tagging", tagDocument("b", "2", "a", "1"))
	w.wantTags("/bucket", "a=1 b=2")
	w.ok("DELETE", "/bucket?tagging", "")
	w.fails("NoSuchTagSet", "GET", "/bucket?tagging", "")

	w.ok("PUT", "/bucket/o", "hello", "X-Amz-Tagging", "foo=b%20r&bar", "X-Amz-Meta-M", "1")
	w.wantTags("/bucket/o", "bar= foo=b r")
	w.ok("PUT", "/bucket/o?tagging", tagDocument("k", strings.Repeat("ü", 256)))
	w.wantTags("/bucket/o", "k="+strings.Repeat("ü", 256))
	if h := w.ok("HEAD", "/bucket/o", "").Header; h.Get("x-amz-tagging-count") != "1" || h.Get("x-amz-meta-m") != "1" {
		t.Errorf("the object has %v", h)
	}
	w.ok("DELETE", "/bucket/o?tagging", "")
	w.wantTags("/bucket/o", "")
	w.fails("NoSuchKey", "PUT", "/bucket/none?tagging", tagDocument())
	w.fails("InvalidArgument", "PUT", "/bucket/p", "x", "X-Amz-Tagging", "a=1&a=2")
	if _, exists := w.Object("bucket/p"); exists {
		t.Error("an object with wrong tags was stored")
	}
}

func TestTaggingVersions(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket/old", "0")
	w.ok("PUT", "/bucket?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	one := w.ok("PUT", "/bucket/o", "1", "X-Amz-Tagging", "v=1").Header.Get("x-amz-version-id")
	w.ok("PUT", "/bucket/o", "2", "X-Amz-Tagging", "v=2")
	if got := w.ok("PUT", "/bucket/o?tagging&versionId="+one, tagDocument("v", "one")).Header.Get("x-amz-version-id"); got != one {
		t.Errorf("tagged version %s, not %s", got, one)
	}
	w.wantTags("/bucket/o?versionId="+one, "v=one")
	w.wantTags("/bucket/o", "v=2")
	w.ok("PUT", "/bucket/o?tagging", tagDocument("v", "two"))
	w.wantTags("/bucket/o", "v=two")
	w.wantTags("/bucket/o?versionId="+one, "v=one")
	w.ok("PUT", "/bucket/old?tagging&versionId=null", tagDocument("v", "null"))
	w.wantTags("/bucket/old", "v=null")
	w.fails("NoSuchVersion", "PUT", "/bucket/o?tagging&versionId=1.0", tagDocument())
	w.fails("InvalidArgument", "PUT", "/bucket/o?tagging&versionId=x", tagDocument())
}

func TestTaggingCopies(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket/o", "hello", "X-Amz-Tagging", "a=1&b=2")
	for _, c := range []struct {
		name, want string
		header     []string
	}{
		{"all", "a=1 b=2", nil},
		{"other metadata", "a=1 b=2", []string{metaDirective, "REPLACE"}},
		{"other tags", "c=3", []string{tagDirective, "REPLACE", tagHeader, "c=3"}},
		{"no tags", "", []string{tagDirective, "REPLACE"}},
		{"nothing", "", []string{tagDirective, "REPLACE", metaDirective, "REPLACE"}},
	} {
		w.ok("PUT", "/bucket/copy", "", append(c.header, copySource, "bucket/o")...)
		if got := w.tags("/bucket/copy"); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
	w.fails("InvalidRequest", "PUT", "/bucket/copy", "", copySource, "bucket/o", tagHeader, "c=3")
	w.fails("InvalidArgument", "PUT", "/bucket/copy", "", copySource, "bucket/o", tagDirective, "MOVE")
}

// A write that lands between the HEAD and the POST of a metadata update is preserved.
func TestMetadataUpdateRacesWithWrite(t *testing.T) {
	for _, c := range []struct {
		name   string
		method string
		data   string
		meta   string
	}{
		{"a new object", "PUT", "new", "new"},
		{"new metadata", "POST", "old", "new"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t, "", "bucket")
			w.ok("PUT", "/bucket/o", "old", "X-Amz-Meta-M", "old")
			raced := false
			w.before = func(req *web.Request) {
				if raced || req.Method != http.MethodPost || !strings.HasSuffix(req.Path, "/o") {
					return
				}
				raced = true
				other := filtertest.Request(c.method, "/v1/a/bucket/o", "X-Object-Meta-M", "new", "Content-Length", "3")
				if c.method == "PUT" {
					other.Body, other.ContentLength = strings.NewReader("new"), 3
				}
				if got := filtertest.Do(web.HandlerFunc(w.cluster), other); got.Status/100 != 2 {
					t.Fatalf("%s: %d", c.name, got.Status)
				}
			}
			w.ok("PUT", "/bucket/o?tagging", tagDocument("k", "v"))
			w.wantTags("/bucket/o", "k=v")
			got := w.ok("GET", "/bucket/o", "")
			if got.Body != c.data || got.Header.Get("x-amz-meta-m") != c.meta || !raced {
				t.Errorf("%s: %q with %v", c.name, got.Body, got.Header)
			}
		})
	}
}

// A Swift API POST replaces the user metadata but keeps the tags.
func TestNativePost(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket/o", "x", "X-Amz-Meta-M", "old", "X-Amz-Tagging", "a=1")
	for _, path := range []string{"o", "none"} {
		got := filtertest.Do(w.h, filtertest.Request("POST", "/v1/a/bucket/"+path, "X-Object-Meta-N", "new"))
		if want := map[string]int{"o": 202, "none": 404}[path]; got.Status != want {
			t.Errorf("%s: %d, want %d", path, got.Status, want)
		}
	}
	w.wantTags("/bucket/o", "a=1")
	if h := w.ok("HEAD", "/bucket/o", "").Header; h.Get("x-amz-meta-m") != "" || h.Get("x-amz-meta-n") != "new" {
		t.Errorf("the metadata is %v", h)
	}
}

func TestNativePostKeepsTagsOfCopyInAnotherBucket(t *testing.T) {
	w := newWorld(t, "", "bucket", "other")
	w.upload("/bucket/o", []string{"X-Amz-Tagging", "a=1"}, "part")
	w.ok("PUT", "/other/o", "", "X-Amz-Copy-Source", "/bucket/o")
	if got := filtertest.Do(w.h, filtertest.Request("POST", "/v1/a/other/o", "X-Object-Meta-N", "new")); got.Status != 202 {
		t.Fatalf("POST: %d, want 202", got.Status)
	}
	w.wantTags("/other/o", "a=1")
}

func TestNativePostKeepsTagsOfMultipartUpload(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.upload("/bucket/o", []string{"X-Amz-Tagging", "a=1"}, "part")
	if got := filtertest.Do(w.h, filtertest.Request("POST", "/v1/a/bucket/o", "X-Object-Meta-N", "new")); got.Status != 202 {
		t.Fatalf("POST: %d, want 202", got.Status)
	}
	w.wantTags("/bucket/o", "a=1")
}

// One lookup of the bucket fails, and later ones succeed.
func TestNativeWritesKeepTagsIfLookupFails(t *testing.T) {
	filtertest.TrackBodies(t)
	for failing, lookups := 1, 1; failing <= lookups; failing++ {
		w := newWorldUntracked(t, "", "bucket", "other")
		w.ok("PUT", "/bucket/o", "x", "X-Amz-Tagging", "a=1")
		lookups = 0
		w.Fail = func(r *web.Request) int {
			if r.Method != "HEAD" || r.Path != "/v1/a/other" {
				return 0
			} else if lookups++; lookups != failing {
				return 0
			}
			return 503
		}
		copied := filtertest.Do(w.h, filtertest.Request("COPY", "/v1/a/bucket/o", "Destination", "other/o")).Status == 201
		filtertest.Do(w.h, filtertest.Request("POST", "/v1/a/other/o", "X-Object-Meta-N", "new"))
		if w.Fail = nil; copied {
			w.wantTags("/other/o", "a=1")
		} else {
			lookups++ // the POST is yet to meet the fault
		}
	}
}

func TestNativePostKeepsTagsOfNativeCopy(t *testing.T) {
	for _, versioned := range []bool{false, true} {
		t.Run(fmt.Sprint("versioned=", versioned), func(t *testing.T) {
			w := newWorld(t, "", "bucket", "other")
			if versioned {
				w.ok("PUT", "/other?versioning", enabled)
			}
			w.ok("PUT", "/bucket/o", "x", "X-Amz-Tagging", "a=1")
			w.ok("PUT", "/bucket/untagged", "x")
			native := func(want int, method, path string, header ...string) {
				t.Helper()
				if got := filtertest.Do(w.h, filtertest.Request(method, "/v1/a/"+path, header...)); got.Status != want {
					t.Fatalf("%s %s: %d, want %d", method, path, got.Status, want)
				}
			}
			native(201, "COPY", "bucket/untagged", "Destination", "other/o")
			if w.Container("other").Get(mutableMetaSysmeta) != "" {
				t.Error("a copy without tags has marked the bucket")
			}
			native(201, "COPY", "bucket/o", "Destination", "other/o")
			w.wantTags("/other/o", "a=1")
			native(202, "POST", "other/o", "X-Object-Meta-N", "new")
			w.wantTags("/other/o", "a=1")
		})
	}
}

func TestTaggingSymlink(t *testing.T) {
	filtertest.TrackBodies(t)
	for _, versioned := range []bool{false, true} {
		for _, target := range []string{"bucket/target", "other/target"} {
			w := newWorldUntracked(t, "", "bucket", "other")
			if versioned {
				w.ok("PUT", "/bucket?versioning", enabled)
			}
			w.ok("PUT", "/"+target, "x", tagHeader, "a=1")
			require.Equal(t, 201, w.asOwner("PUT", "link", "", "X-Symlink-Target", target))
			paths := []string{"/bucket/link?tagging"}
			if versioned {
				_, id, _ := strings.Cut(w.ok("GET", "/bucket?versions&prefix=link", "").Body, "<VersionId>")
				id, _, _ = strings.Cut(id, "<")
				paths = append(paths, "/bucket/link?tagging&versionId="+id)
			}
			for _, path := range paths {
				w.fails("NotImplemented", "PUT", path, tagDocument("k", "v"))
				w.fails("NotImplemented", "DELETE", path, "")
			}
			w.wantTags("/"+target, "a=1")
		}
	}
}
