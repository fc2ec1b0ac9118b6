package s3api

import (
	"encoding/json"
	"reflect"
	"testing"

	"apus/impl/middleware/filtertest"
)

func TestListingRewriter(t *testing.T) {
	filtertest.TrackBodies(t)
	const rows = `[{"name":"a","hash":"abc; s3_etag=def-2; slo_etag=x"},{"subdir":"b/"},{"name":"c","hash":"abc","bytes":1}]`
	var want any
	_ = json.Unmarshal([]byte(`[{"name":"a","hash":"abc; slo_etag=x","s3_etag":"\"def-2\""},{"subdir":"b/"},{"name":"c","hash":"abc","bytes":1}]`), &want)
	l := &listingRewriter{filtertest.NewNext(
		filtertest.Respond(200, rows, "Content-Type", "application/json; charset=utf-8"),
		filtertest.Respond(200, rows, "Content-Type", "text/plain"),
		filtertest.Respond(200, `{"s3_etag=`, "Content-Type", "application/json"),
	)}
	var got any
	result := filtertest.Do(l, filtertest.Request("GET", "/v1/a/c"))
	if err := json.Unmarshal([]byte(result.Body), &got); err != nil || !reflect.DeepEqual(got, want) || result.ContentLength != int64(len(result.Body)) {
		t.Errorf("%s: %v", result.Body, err)
	}
	for _, same := range []string{rows, `{"s3_etag=`} {
		if result := filtertest.Do(l, filtertest.Request("GET", "/v1/a/c")); result.Body != same {
			t.Errorf("%s became %s", same, result.Body)
		}
	}
}
