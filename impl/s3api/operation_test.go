package s3api

import (
	"strings"
	"testing"
)

// An unknown operation is not mistaken for one that overwrites or deletes the resource.
func TestUnknownOperations(t *testing.T) {
	w := newWorld(t, "", "bucket", "empty")
	w.ok("PUT", "/bucket/o", "data")
	for _, param := range []string{"annotation&annotationName=n", "renameObject", "metadataConfiguration", "versions", "ofNextYear", "ofNextYear="} {
		for _, method := range []string{"PUT", "DELETE"} {
			w.fails("NotImplemented", method, "/bucket/o?"+param, "other")
			w.fails("NotImplemented", method, "/empty?"+param, "")
		}
	}
	for _, name := range []string{"X-Amz-Write-Offset-Bytes", "X-Amz-Rename-Source"} {
		w.fails("NotImplemented", "PUT", "/bucket/o", "other", name, "4")
	}
	if got := w.ok("GET", "/bucket/o?ofNextYear", "").Body; got != "data" {
		t.Errorf("the object is %q", got)
	}
	w.ok("PUT", "/bucket/o?x-id=PutObject", "other")
	w.ok("DELETE", "/empty", "")
}

// A repeated element is rejected: ignoring it could leave a filter that matches everything.
func TestRepeatedElements(t *testing.T) {
	w := newWorld(t, "lifecycle = yes", "bucket")
	w.fails("MalformedXML", "PUT", "/bucket?lifecycle", lifecycleDocument("<Filter><And><Prefix>a</Prefix><Prefix>b</Prefix></And></Filter>"+afterADay))
	w.fails("NotImplemented", "PUT", "/bucket?lifecycle", lifecycleDocument("<Filter/>"+strings.Repeat("<Transition><Days>1</Days></Transition>", 2)))
}

func TestPreflightWithoutCORSRules(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.fails("BadRequest", "OPTIONS", "/bucket/o", "")
	w.fails("AccessForbidden", "OPTIONS", "/bucket/o", "", "Origin", "http://a.example", "Access-Control-Request-Method", "PUT")
}
