package harness

import (
	"context"
	"net/http"
	"net/url"
)

// S3Client is an S3 client with its own bucket. After the first unexpected response it sets
// Err and skips further requests.
type S3Client struct {
	*Session
	Ctx    context.Context
	Bucket string // "/name"
	Err    error
}

// Request sends a request for a key or query within the bucket, expects status and returns the
// query-escaped version ID of the response.
func (u *S3Client) Request(status int, method, rest, body string, h Header) (version string) {
	if u.Err != nil {
		return ""
	}
	got, err := u.ExpectHeader(u.Ctx, status, method, u.Bucket+rest, body, h)
	u.Err = err
	return url.QueryEscape(got.Get("X-Amz-Version-Id"))
}

// Put uploads an object and returns its version ID.
func (u *S3Client) Put(key, content string, h Header) (version string) {
	return u.Request(http.StatusOK, http.MethodPut, "/"+key, content, h)
}

// Delete sends a DELETE for a key or query within the bucket and returns the version ID.
func (u *S3Client) Delete(rest string) (version string) {
	return u.Request(http.StatusNoContent, http.MethodDelete, rest, "", nil)
}
