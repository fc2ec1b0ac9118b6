package access

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"encoding/json"
	"mime/multipart"
	"net/http"
	"strings"
	"time"
)

// withForm sets a body with some fields and one file.
func (q *request) withForm(fields map[string]string, fileName, file string) *request {
	var body strings.Builder
	form := multipart.NewWriter(&body) // writing to a strings.Builder cannot fail
	_ = form.SetBoundary("boundary")
	for _, name := range names(fields) {
		_ = form.WriteField(name, fields[name])
	}
	w, _ := form.CreateFormFile("file", fileName)
	_, _ = w.Write([]byte(file))
	_ = form.Close()
	return q.withHeader("Content-Type", form.FormDataContentType()).withBody(body.String())
}

// postForm returns an upload through formpost.
func (c *testCase) postForm(t subject) *request {
	const maxSize, maxFiles = "1000", "1"
	directory, file, _ := strings.Cut(t.key, "/")
	q, expires := newRequest(swiftAPI, http.MethodPost, t.bucket.name, directory), c.inAnHour()
	signature := signLines(t.bucket.settings[tempURLKey], q.path(), "", maxSize, maxFiles, expires)
	fields := map[string]string{"max_file_size": maxSize, "max_file_count": maxFiles, "expires": expires, "signature": signature}
	if oneIn(c.rng, 3) {
		fields["x_delete_after"] = expiryDelaySeconds
	}
	return q.withForm(fields, "/"+file, c.newMarker())
}

// browserUpload returns an upload through S3's PostObject, with Signature Version 2.
func (c *testCase) browserUpload(t subject) *request {
	fields, keys := map[string]string{"key": t.key, "x-amz-meta-note": c.newMarker()}, t.client.keys
	needs := []need{onKey("PutObject", t.bucket.name, t.key).with(copySourceKey, "").with(requestTagKey, "")}
	if oneIn(c.rng, 2) {
		tags := c.drawTags()
		put := needs[0].with(requestTagKey, tags[classTag])
		fields["tagging"], needs = tagsDocument(tags), []need{put, put.as("PutObjectTagging")}
	}
	if keys.SessionToken != "" {
		fields["x-amz-security-token"] = keys.SessionToken
	}
	if !t.client.isAnonymous() {
		conditions := []map[string]string{{"bucket": t.bucket.name}}
		for _, name := range names(fields) {
			conditions = append(conditions, map[string]string{name: fields[name]})
		}
		expiration := c.clock.Now().Add(time.Hour).UTC().Format(time.RFC3339)
		document, _ := json.Marshal(map[string]any{"expiration": expiration, "conditions": conditions}) // strings cannot fail
		fields["policy"] = base64.StdEncoding.EncodeToString(document)
		mac := hmac.New(sha1.New, []byte(keys.SecretAccessKey))
		mac.Write([]byte(fields["policy"]))
		fields["AWSAccessKeyId"], fields["signature"] = keys.AccessKeyID, base64.StdEncoding.EncodeToString(mac.Sum(nil))
	}
	q := newRequest(s3API, http.MethodPost, t.bucket.name, "").withForm(fields, "file", c.newMarker())
	return q.plainIf(t.isWritable(), needs...)
}
