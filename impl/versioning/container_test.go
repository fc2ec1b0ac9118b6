package versioning_test

import (
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// A PUT with an expiry time in the past is rejected and leaves no version behind.
func TestInvalidExpiryLeavesNoVersion(t *testing.T) {
	w := newFixture(t)
	w.do(201, "PUT", "c/o", "kept")
	before := len(w.Names(hidden))
	w.do(400, "PUT", "c/o", "expired", "X-Delete-At", "1")
	if after := len(w.Names(hidden)); after != before {
		t.Errorf("%d versions, want %d", after, before)
	}
}

// s3Request is a request with the settings of the s3api filter.
func s3Request(method, path, body string, header ...string) *web.Request {
	req := request(method, path, body, header...)
	req.Meta.S3Versioning, req.Meta.StrictContainers = true, true
	return req
}

func TestListBucketsOmitsOrphanedVersionsContainer(t *testing.T) {
	w := newFixture(t)
	filtertest.Do(w.Store, request("DELETE", "c", ""))
	if got := filtertest.Do(w.h, s3Request("GET", "", "")); got.Status != 200 || strings.Contains(got.Body, `"c"`) {
		t.Errorf("got %d %s", got.Status, got.Body)
	}
}

func TestPutIntoDeletedBucketLeavesNoVersion(t *testing.T) {
	w := newS3Fixture(t)
	w.before(isLinkWrite, func() { filtertest.Do(w.Store, request("DELETE", "c", "")) })
	if got := filtertest.Do(w.h, s3Request("PUT", "c/o", "a")); got.Status != 404 || len(w.Names(hidden)) > 0 {
		t.Errorf("status %d, versions %q", got.Status, w.Names(hidden))
	}
}

// DeleteBucket deletes the versions container first.
func TestDeleteObjectWhileBucketIsDeleted(t *testing.T) {
	w := newFixture(t)
	filtertest.Do(w.Store, request("DELETE", hidden, "", "X-Backend-Allow-Reserved-Names", "true"))
	if got := filtertest.Do(w.h, s3Request("DELETE", "c/o", "")); got.Status != 503 {
		t.Errorf("status %d, want 503", got.Status)
	}
}

func TestDeleteObjectInDeletedBucketLeavesNoMarker(t *testing.T) {
	w := newS3Fixture(t)
	w.before(isLinkWrite, func() { filtertest.Do(w.Store, request("DELETE", "c", "")) })
	if got := filtertest.Do(w.h, s3Request("DELETE", "c/o", "")); got.Status != 404 || len(w.Names(hidden)) > 0 {
		t.Errorf("status %d, versions %q", got.Status, w.Names(hidden))
	}
}
