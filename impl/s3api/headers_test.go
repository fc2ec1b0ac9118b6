package s3api

import (
	"net/http"
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// Swift's own headers are ignored in an S3 request: they could turn the object into a link to
// one that the client may not read.
func TestSetObjectHeaders(t *testing.T) {
	req := filtertest.Request("PUT", "/bucket/key",
		"X-Amz-Meta-Colour", "red", "X-Amz-Meta-Name", "grün", "X-Amz-Meta-(", "odd", "X-Amz-Meta-=", "ignored",
		"Content-Type", "text/x", "X-Delete-After", "60", "X-Object-Manifest", "c/o", "X-Symlink-Target", "c/o", "X-Copy-From", "c/o",
		"X-Object-Meta-A", "b", "X-Object-Sysmeta-A", "b", "X-Static-Large-Object", "true", "X-Timestamp", "1")
	c := &call{client: req, header: req.Header}
	r := web.NewRequest("PUT", "/v1/a/bucket/key")
	c.setObjectHeaders(r)
	want := map[string]string{
		"X-Object-Meta-Colour": "red", "X-Object-Meta-Name": "=?UTF-8?B?Z3LDvG4=?=", "X-Object-Meta-(": "odd",
		"Content-Type": "text/x", "X-Delete-After": "60",
	}
	for name, v := range want {
		if got := r.Header[name]; len(got) != 1 || got[0] != v {
			t.Errorf("%s: %q, want %q", name, got, v)
		}
	}
	if len(r.Header) != len(want) {
		t.Errorf("%v", r.Header)
	}
}

// aws-chunked is a transport coding, and is dropped for an empty body. For a non-empty body
// without that framing, Content-Encoding is stored as sent.
func TestContentEncoding(t *testing.T) {
	for sent, want := range map[string]string{
		"gzip": "gzip", "deflate,gzip": "deflate,gzip", "gzip, aws-chunked": "gzip", "aws-chunked, gzip": "gzip",
		"aws-chunked": "", "aws-chunked,aws-chunked": "",
	} {
		req := filtertest.Request("PUT", "/bucket/key", "Content-Encoding", sent)
		r := web.NewRequest("PUT", "/v1/a/bucket/key")
		(&call{client: req, header: req.Header}).setObjectHeaders(r)
		if got, is := r.Header["Content-Encoding"]; is != (want != "") || is && got[0] != want || req.Header.Get("Content-Encoding") != sent {
			t.Errorf("%q is stored as %q, want %q", sent, got, want)
		}
		req.ContentLength = 4
		r = web.NewRequest("PUT", "/v1/a/bucket/key")
		(&call{client: req, header: req.Header}).setObjectHeaders(r)
		if got := r.Header.Get("Content-Encoding"); got != sent {
			t.Errorf("%q of data without frames is stored as %q", sent, got)
		}
	}
}

// Metadata names with underscores stay distinct from those with dashes, in both directions.
func TestUnderscores(t *testing.T) {
	req := filtertest.Request("PUT", "/bucket/key", "X-Amz-Meta-A-B", "both,both")
	req.Sent = http.Header{"X-Amz-Meta-A-B": {"dash"}, "X-Amz-Meta-A_b": {"under"}}
	c := &call{filter: &filter{}, client: req, header: req.Header}
	r := web.NewRequest("PUT", "/v1/a/bucket/key")
	c.setObjectHeaders(r)
	resp := &web.Response{Status: 200, Header: r.Header}
	c.translateHeaders(resp)
	for name, want := range map[string]string{"x-amz-meta-a-b": "dash", "x-amz-meta-a_b": "under"} {
		if got := resp.Header[name]; len(got) != 1 || got[0] != want {
			t.Errorf("%s is %q: %v became %v", name, got, r.Header, resp.Header)
		}
	}
}

func TestTranslateHeaders(t *testing.T) {
	for _, c := range []struct {
		name   string
		swift  []string
		expect map[string]string // "" for none
	}{
		{"plain", []string{"Etag", "abc", "X-Object-Version-Id", "null", "X-Timestamp", "1", "X-Backend-Timestamp", "1"},
			map[string]string{"ETag": `"abc"`, "x-amz-version-id": "null", "X-Timestamp": "", "X-Backend-Timestamp": ""}},
		{"upload", []string{"Etag", `"abc"`, "X-Static-Large-Object", "True", "X-Object-Sysmeta-S3api-Etag", "def-2", "X-Parts-Count", "2"},
			map[string]string{"ETag": `"def-2"`, "x-amz-mp-parts-count": "2", "X-Object-Sysmeta-S3api-Etag": ""}},
		{"old upload", []string{"Etag", "abc", "X-Object-Sysmeta-Swift3-Etag", "def-2"}, map[string]string{"ETag": `"def-2"`}},
		{"large object", []string{"Etag", `"abc"`, "X-Static-Large-Object", "True"}, map[string]string{"ETag": `"abc-N"`}},
		{"deleted", []string{"X-Backend-Content-Type", "application/x-deleted;swift_versions_deleted=1"}, map[string]string{"x-amz-delete-marker": "true"}},
		{"expires", []string{"X-Delete-At", "1800000000"}, map[string]string{
			"x-amz-expiration": `expiry-date="Fri, 15 Jan 2027 08:00:00 GMT", rule-id="swift-object-expiration"`}},
		{"cors", []string{"Access-Control-Allow-Methods", "HEAD, GET, PUT, POST, COPY, OPTIONS, DELETE", "Access-Control-Expose-Headers", "etag, x-object-meta-a"},
			map[string]string{"Access-Control-Allow-Methods": "HEAD, GET, PUT, POST, OPTIONS, DELETE",
				"Access-Control-Expose-Headers": "etag, x-amz-meta-a, x-amz-request-id, x-amz-id-2"}},
	} {
		resp := filtertest.Response(200, "", c.swift...)
		(&call{filter: &filter{}, client: web.NewRequest("GET", "/")}).translateHeaders(resp)
		_ = resp.Body.Close()
		for name, want := range c.expect {
			got := ""
			if v := resp.Header[name]; len(v) > 0 {
				got = v[0]
			}
			if got != want {
				t.Errorf("%s: %s is %q, want %q", c.name, name, got, want)
			}
		}
	}
}

func TestBucketStoragePolicy(t *testing.T) {
	w := newWorld(t, "")
	policy := ""
	w.before = func(r *web.Request) {
		if r.Method == "PUT" {
			policy = r.Header.Get("X-Storage-Policy")
		}
	}
	w.ok("PUT", "/bucket", "", "X-Storage-Policy", "gold")
	if policy != "gold" {
		t.Errorf("the container has the policy %q", policy)
	}
}

func TestUnsupportedStorageClass(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket/source", "")
	for class, code := range map[string]string{
		"GLACIER": "NotImplemented", "STANDARD_IA": "NotImplemented", "INTELLIGENT_TIERING": "NotImplemented",
		"INVALID": "InvalidStorageClass", "glacier": "InvalidStorageClass",
	} {
		wants := []string{"<Code>" + code + "<", "STANDARD or REDUCED_REDUNDANCY"}
		if code == "InvalidStorageClass" {
			wants = append(wants, "<StorageClassRequested>"+class+"<")
		}
		for operation, got := range map[string]string{
			"PutObject":             w.s3("PUT", "/bucket/o", "", storageClassHeader, class).Body,
			"CopyObject":            w.s3("PUT", "/bucket/o", "", storageClassHeader, class, copySource, "/bucket/source").Body,
			"CreateMultipartUpload": w.s3("POST", "/bucket/o?uploads", "", storageClassHeader, class).Body,
		} {
			for _, want := range wants {
				if !strings.Contains(got, want) {
					t.Errorf("%s with %s: %s lacks %q", operation, class, got, want)
				}
			}
		}
	}
}

// TempURL's header rules may forbid the ASCII name, so no other name may be returned as that one.
func TestNonASCIIMetadataNameStaysDistinct(t *testing.T) {
	for stored, want := range map[string]string{"Kind": "kind", "\u212aind": "\u212aind", "K\u0130nd": "k\u0130nd", "Été": "été"} {
		if got, _ := translateHeader(objectMeta+stored, "x"); got != "x-amz-meta-"+want {
			t.Errorf("%+q: %+q, want the suffix %+q", stored, got, want)
		}
	}
}
