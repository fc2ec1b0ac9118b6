package s3api

import (
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
	"apus/impl/multipart"
)

func TestValidBucket(t *testing.T) {
	for name, want := range map[string][2]bool{ // under the DNS-compliant and the legacy rules
		"abc": {true, true}, "a-b.c1": {true, true}, "1ab": {true, true}, strings.Repeat("a", 63): {true, true},
		"ab": {false, false}, "": {false, false}, "-ab": {false, false}, "ab.": {false, false}, "a/b": {false, false},
		"a b": {false, false}, "1.2.3.4": {false, false}, "a\x00b": {false, false}, "äbc": {false, false},
		"Abc": {false, true}, "a_b": {false, true}, "a..b": {false, true}, "a.-b": {false, true}, "a-.b": {false, true}, "ab-": {false, true},
		strings.Repeat("a", 64): {false, true}, strings.Repeat("a", 256): {false, false},
	} {
		if got := [2]bool{validBucket(name, true), validBucket(name, false)}; got != want {
			t.Errorf("%q: %v, want %v", name, got, want)
		}
	}
}

func TestTarget(t *testing.T) {
	s := &settings{domains: []string{".s3.example.com", ".other.net"}, compliantNames: true}
	for _, c := range []struct{ host, path, bucket, key, fails string }{
		{"127.0.0.1:8080", "/", "", "", ""},
		{"s3.example.com", "/bucket", "bucket", "", ""},
		{"s3.example.com", "/bucket/", "bucket", "", ""},
		{"s3.example.com", "/bucket/a/b//c ü", "bucket", "a/b//c ü", ""},
		{"bucket.s3.example.com:80", "/a/b", "bucket", "a/b", ""},
		{"bucket.S3.Example.COM", "/a", "bucket", "a", ""},
		{"my.bucket.other.net", "/", "my.bucket", "", ""},
		{"x", "/Bad_One/a", "", "", "InvalidBucketName"},
		{"bucket+segments.other.net", "/a/id/1", "", "", "InvalidBucketName"},
		{"a/b.other.net", "/", "", "", "InvalidBucketName"},
		{"x", "//a", "", "", "InvalidURI"},
		{"x", "/bucket/\xff", "", "", "InvalidURI"},
	} {
		req := filtertest.Request("GET", c.path)
		bucket, key, err := s.target(req, s.hostBucket(c.host))
		if bucket != c.bucket || key != c.key || (err == nil) != (c.fails == "") || err != nil && !strings.HasPrefix(err.Error(), c.fails) {
			t.Errorf("%s%s: %q %q %v", c.host, c.path, bucket, key, err)
		}
	}
}

func TestSplitUpload(t *testing.T) {
	for name, want := range map[string][3]string{
		"a/id": {"a", "id", "true"}, "a/b/id": {"a/b", "id", "true"}, "a/id/1": {"", "", "false"}, "a": {"", "", "false"}, "a/12x": {"a", "12x", "true"},
	} {
		key, id, ok := multipart.SplitMarker(name)
		if got := [3]string{key, id, map[bool]string{true: "true", false: "false"}[ok]}; got != want {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
}
