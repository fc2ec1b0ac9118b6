package s3api

import (
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

func corsDocument(origin string) string {
	return "<CORSConfiguration><CORSRule><ID>a  rule</ID><AllowedMethod>PUT</AllowedMethod><AllowedOrigin>" + origin +
		"</AllowedOrigin><ExposeHeader>ETag</ExposeHeader></CORSRule></CORSConfiguration>"
}

func TestCORS(t *testing.T) {
	w := newWorld(t, "cors_preflight_allow_origin = http://a, http://b", "bucket")
	w.fails("NoSuchCORSConfiguration", "GET", "/bucket?cors", "")
	w.fails("NotImplemented", "PUT", "/bucket?cors", corsDocument("http://c"))
	w.ok("PUT", "/bucket?cors", corsDocument("http://a"))
	if got := w.ok("GET", "/bucket?cors", "").Body; !strings.Contains(got, "<ID>a  rule</ID><AllowedMethod>PUT</AllowedMethod>") {
		t.Error(got)
	}
	for origin, want := range map[string]string{"http://a": "http://a", "http://b": "", "": ""} {
		h := w.ok("PUT", "/bucket/o", "x", "Origin", origin).Header
		if h.Get("Access-Control-Allow-Origin") != want || want != "" && h.Get("Access-Control-Expose-Headers") != "ETag" {
			t.Errorf("%q: %v", origin, h)
		}
	}
	for _, url := range []string{
		"/bucket/o?AWSAccessKeyId=test:tester&Signature=x&Expires=2000000000",
		// A preflight request lacks the signed headers.
		"/bucket/o?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=test:tester%2F20170714%2Fus-east-1%2Fs3%2Faws4_request&X-Amz-Date=20170714T024000Z" +
			"&X-Amz-Expires=9000&X-Amz-SignedHeaders=content-type%3Bhost%3Bx-amz-acl&X-Amz-Signature=x",
	} {
		for _, c := range []struct {
			origin, method string
			status         int
		}{{"http://a", "PUT", 200}, {"http://a", "GET", 403}, {"http://b", "PUT", 403}} {
			got := filtertest.Do(w.h, filtertest.Request("OPTIONS", url, "Origin", c.origin, "Access-Control-Request-Method", c.method))
			if got.Status != c.status || (got.Header.Get("Access-Control-Allow-Origin") == c.origin) != (c.status == 200) ||
				c.status == 200 && got.Header.Get("Access-Control-Allow-Methods") != "PUT" {
				t.Errorf("%s from %s: %d %v", c.method, c.origin, got.Status, got.Header)
			}
		}
		if got := filtertest.Do(w.h, filtertest.Request("OPTIONS", url)); got.Status != 400 {
			t.Errorf("preflight without an origin: %d", got.Status)
		}
	}
	w.ok("DELETE", "/bucket?cors", "")
	w.fails("NoSuchCORSConfiguration", "GET", "/bucket?cors", "")
}

// A preflight request succeeds exactly if the script may then read the response.
func TestCORSWithoutRules(t *testing.T) {
	const origin, presigned = "http://app.test", "?AWSAccessKeyId=test:tester&Signature=x&Expires=2000000000"
	filtertest.TrackBodies(t)
	for _, tt := range []struct {
		options, bucket string
		allowed         bool
	}{
		{"", "plain", false},
		{"cors_preflight_allow_origin = *", "plain", false},
		{"default_cors_origins = *", "plain", true},
		{"default_cors_origins = *", "missing", true},
		{"default_cors_origins = *", "ruled", false},
		{"default_cors_origins = http://b, http://*.test", "plain", true},
		{"default_cors_origins = http://b\ncors_preflight_allow_origin = *", "plain", false},
	} {
		w := newWorldUntracked(t, tt.options, "plain", "ruled")
		if tt.bucket == "ruled" {
			w.ok("PUT", "/ruled?cors", corsDocument("http://b"))
		}
		path := "/" + tt.bucket + "/o"
		preflight := filtertest.Do(w.h, filtertest.Request("OPTIONS", path+presigned, "Origin", origin, "Access-Control-Request-Method", "PUT"))
		put := w.s3("PUT", path, "x", "Origin", origin)
		for _, got := range []filtertest.Result{preflight, put} {
			if (got.Header.Get("Access-Control-Allow-Origin") == origin) != tt.allowed {
				t.Errorf("%+v: %d %v", tt, got.Status, got.Header)
			}
		}
		if exposed := put.Header.Get("Access-Control-Expose-Headers"); tt.allowed && put.Status == 200 && !strings.Contains(exposed, "ETag") {
			t.Errorf("%+v exposes only %s", tt, exposed)
		}
	}
}

func TestDefaultCORSForUnknownAccount(t *testing.T) {
	w := newWorld(t, "default_cors_origins = *", "bucket")
	for _, tt := range []struct{ method, path, headers, want string }{
		{"PUT", "/bucket/o", "authorization, x-amz-date", "http://a"},
		{"POST", "/bucket", "", "http://a"},
		{"POST", "/v1/a/bucket", "x-auth-token", ""},
	} {
		got := filtertest.Do(w.h, filtertest.Request("OPTIONS", tt.path,
			"Origin", "http://a", "Access-Control-Request-Method", tt.method, "Access-Control-Request-Headers", tt.headers))
		if got.Header.Get("Access-Control-Allow-Origin") != tt.want {
			t.Errorf("%+v: %d %v", tt, got.Status, got.Header)
		}
	}
}

// The bucket becomes unavailable at each of the lookups in turn.
func TestPreflightWhenLookupFails(t *testing.T) {
	filtertest.TrackBodies(t)
	for _, options := range []string{"cors_preflight_allow_origin = *", "default_cors_origins = *"} {
		for failing, lookups := 1, 1; failing <= lookups; failing++ {
			w := newWorldUntracked(t, options, "bucket")
			lookups = 0
			w.Fail = func(req *web.Request) int {
				if !swiftPath(req).IsContainer() {
					return 0
				} else if lookups++; lookups < failing {
					return 0
				}
				return 503
			}
			got := filtertest.Do(w.h, filtertest.Request("OPTIONS", "/bucket/o?AWSAccessKeyId=test:tester&Signature=x&Expires=2000000000",
				"Origin", "http://a", "Access-Control-Request-Method", "PUT"))
			if lookups < failing {
				break
			} else if got.Status != 503 {
				t.Errorf("%s, from lookup %d: %d, want 503", options, failing, got.Status)
			}
			lookups++
		}
	}
}
