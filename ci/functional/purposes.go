package main

import "strings"

// purpose is a test that demands a refusal of something that apus does.
type purpose struct {
	test    string // its function, in whatever class
	failure string // how it ends here
	why     string
}

func purposes() []purpose {
	return []purpose{
		{"test_bucket_put_object_lock_configuration", "400 != 501", "there is object lock, and an empty rule is malformed"},
		{"test_complete_multi_upload_conditional", "404 != 501", "If-Match is judged, and there is no object"},
		{"test_put_object_conditional_requests", "200 != 501", "If-None-Match is judged, and holds"},
	}
}

// differs is the outcome of such a test.
const differs = "differs"

// weigh tells a test that fails on purpose from others. One that fails in another way has failed.
func weigh(r result) result {
	for _, p := range purposes() {
		if r.outcome == "failed" && strings.HasPrefix(r.id, "test/functional/s3api/") &&
			strings.HasSuffix(r.id, "::"+p.test) && r.reason == "AssertionError: "+p.failure {
			return result{differs, r.id, p.why}
		}
	}
	return r
}
