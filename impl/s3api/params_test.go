package s3api

import (
	"encoding/base64"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"apus/impl/web"
)

func TestBadParametersAreClientErrors(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.Fail = func(r *web.Request) int { // as a storage node does
		if len(r.Path)+len(r.RawQuery) > web.DefaultMaxLine {
			return http.StatusRequestURITooLong
		}
		return 0
	}
	long, wide := strings.Repeat("a", 5000), strings.Repeat("%C3%A4", 512)
	paths := []string{
		"/bucket/" + long, "/bucket/o?versionId=" + long, "/bucket/o?uploadId=" + long, "/?prefix=" + long,
		"/bucket?prefix=" + long, "/bucket?marker=" + long, "/bucket?delimiter=" + long, "/bucket?list-type=2&start-after=" + long,
		"/bucket?versions&key-marker=" + long, "/bucket?uploads&key-marker=a&upload-id-marker=" + long,
		"/bucket?prefix=" + wide + "&marker=" + wide + "&delimiter=" + wide,
	}
	for _, marker := range []string{long[:3750], strings.Repeat("ä", 1800), "a\x00", "\xff"} {
		token := "continuation-token=" + url.QueryEscape(base64.StdEncoding.EncodeToString([]byte(marker)))
		paths = append(paths, "/?"+token, "/bucket?list-type=2&"+token)
	}
	for _, path := range paths {
		if got := w.s3("GET", path, ""); got.Status != 400 {
			t.Errorf("%.60s: %d", path, got.Status)
		}
	}
	w.fails("InvalidArgument", "PUT", "/bucket/o", "", copySource, "/bucket/"+long)
	w.fails("InvalidArgument", "GET", "/bucket/o", "", "If-Match", strings.Repeat("a-N,", 2000))
}

func TestMalformedNames(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket/o", "kept")
	for _, bad := range []string{"%zz", "a%", "%ff", "%00"} {
		for _, name := range nameParams {
			w.fails("InvalidArgument", "GET", "/bucket?"+name+"="+bad, "")
		}
		w.fails("InvalidArgument", "PUT", "/bucket/o", "", copySource, "bucket/"+bad)
	}
	w.ok("PUT", "/bucket/100% a+b", "")
	w.ok("PUT", "/bucket/copy", "", copySource, "bucket/100% a+b")
	w.fails("InvalidURI", "PUT", "/bucket/a\x00b", "")
	w.ok("PUT", "/bucket/50% off é", "")
	w.ok("PUT", "/bucket/copy", "", copySource, "bucket/50% off %C3%A9") // as boto 2 sends it
	for _, source := range []string{"", "bucket/p?versionId=", "bucket/p?versionId=x", "bucket/p?versionId=1&versionId=2"} {
		w.fails("InvalidArgument", "PUT", "/bucket/o", "", copySource, source)
	}
	for _, tags := range []string{"a=%zz", "a=%ff"} {
		w.fails("InvalidArgument", "PUT", "/bucket/o", "", tagHeader, tags)
	}
	if got := w.ok("GET", "/bucket/o", "").Body; got != "kept" {
		t.Errorf("a refused request has changed the object to %q", got)
	}
}

// A request must not run another operation than the one that the client has asked for.
func TestUnsupportedRequestsChangeNothing(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket/o", "kept")
	for _, name := range []string{
		"Content-Range", "X-Amz-Object-Lock-Event-Hold", "X-Amz-Object-Lock-Event-Hold-Duration-Days",
		"X-Amz-Server-Side-Encryption-Customer-Key-Md5", "X-Amz-Copy-Source-Server-Side-Encryption-Customer-Key",
	} {
		if got := w.s3("PUT", "/bucket/o", "new", name, "1"); got.Status != 501 || !strings.Contains(got.Body, "<Header>"+strings.ToLower(name)+"<") {
			t.Errorf("%s: %d %s", name, got.Status, got.Body)
		}
	}
	w.fails("NotImplemented", "GET", "/bucket?nextYearsFeature", "")
	w.fails("NotImplemented", "GET", "/bucket?metadataJournalTable", "")
	w.fails("NotImplemented", "POST", "/bucket/o?nextYearsFeature", "")
	w.fails("NotImplemented", "PUT", "/bucket/o?encryption", "")
	w.fails("InvalidArgument", "DELETE", "/bucket/o?partNumber=1", "")
	w.ok("GET", "/bucket?prefix=&delimiter=&list-type=2&continuation-token=&1500000000", "")
	w.ok("HEAD", "/bucket?nocache", "")
	for _, listing := range []string{"list-type=2", "prefix=", "versions", "max-keys=5"} {
		w.ok("GET", "/bucket?nocache&"+listing, "")
	}
	if got := w.ok("GET", "/bucket/o?download", "").Body; got != "kept" {
		t.Errorf("the object is now %q", got)
	}
}
