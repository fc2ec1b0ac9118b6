package api

import (
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"time"

	"apus/sim/scenario/harness"
)

// signed returns a copy of f that signs its requests as an S3 client.
func (f *features) signed() *features {
	own := *f
	own.Session = *f.Session.Signed()
	return &own
}

// disconnectCase returns a case in which the client disconnects before the response. Whether
// or not the request took effect, verify must then succeed, if it is not nil.
func (f *features) disconnectCase(name, method, path, body string, h harness.Header, verify func(context.Context) error) featureCase {
	return featureCase{name: "the client leaves " + name, run: func(ctx context.Context) error {
		if err := f.AbortAfter(ctx, method, path, body, f.abortDelay(), h); err != nil || verify == nil {
			return err
		}
		time.Sleep(harness.LeakTimeout)
		return verify(ctx)
	}}
}

// contentMD5 returns the Content-MD5 header for a body.
func contentMD5(body string) harness.Header {
	sum := md5.Sum([]byte(body))
	return harness.Header{"Content-Md5": base64.StdEncoding.EncodeToString(sum[:])}
}

// awsChunked returns text as an unsigned aws-chunked body, with its headers. The trailer holds
// the checksum of sum.
func awsChunked(text, sum string) (string, harness.Header) {
	digest := sha256.Sum256([]byte(sum))
	const trailer = "x-amz-checksum-sha256"
	return fmt.Sprintf("%x\r\n%s\r\n0\r\n%s:%s\r\n\r\n", len(text), text, trailer, base64.StdEncoding.EncodeToString(digest[:])), harness.Header{
		"X-Amz-Content-Sha256": "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "X-Amz-Decoded-Content-Length": fmt.Sprint(len(text)),
		"X-Amz-Trailer": trailer, "Content-Encoding": "aws-chunked",
	}
}

// s3 returns the cases for single-part objects in the S3 API.
func (f *features) s3(ctx context.Context) ([]featureCase, error) {
	f = f.signed()
	t := harness.Resource{Description: "an object", Path: "/s3-objects/object", Content: f.RandomText(3 * minSegmentSize)}
	_, err := f.Expect(ctx, 200, "PUT", "/s3-objects", "", nil)
	_, putErr := f.Expect(ctx, 200, "PUT", t.Path, t.Content, nil)
	cases := append(f.readCases(t), f.s3Writes(t)...)
	return cases, errors.Join(err, putErr)
}

// s3Writes returns the cases for uploading and copying objects. The object t must exist.
func (f *features) s3Writes(t harness.Resource) []featureCase {
	const other = "/s3-objects/other"
	frames, h := awsChunked(t.Content, t.Content)
	wrongFrames, _ := awsChunked(t.Content, "else")
	cut := func(name, body string, h harness.Header) featureCase {
		return featureCase{name: name, run: func(ctx context.Context) error {
			path := f.uniquePath("s3-objects")
			return errors.Join(f.AbortUpload(ctx, "PUT", path, body, f.Rand.IntN(len(body)), h), f.expectAbsent(ctx, path))
		}}
	}
	source := harness.Header{"X-Amz-Copy-Source": t.Path}
	return []featureCase{
		cut("an upload that is cut", t.Content, nil), cut("an upload in frames that is cut", frames, h),
		f.statusCase("an upload in frames", 200, "PUT", "/s3-objects/framed", frames, h),
		f.statusCase("a wrong checksum behind frames", 400, "PUT", other, wrongFrames, h),
		f.statusCase("frames that are none", 400, "PUT", other, t.Content, h),
		f.statusCase("a wrong Content-MD5", 400, "PUT", other, t.Content, contentMD5("else")),
		f.statusCase("another body than was signed", 400, "PUT", other, t.Content, harness.Header{"X-Amz-Content-Sha256": fmt.Sprintf("%x", sha256.Sum256(nil))}),
		f.statusCase("an upload that is too large", 400, "PUT", other, f.RandomText(featureFileSize+1), nil),
		f.statusCase("an upload that may not replace", 412, "PUT", t.Path, f.RandomText(minSegmentSize), harness.Header{"If-None-Match": "*"}),
		f.statusCase("an upload without a bucket", 404, "PUT", "/s3-nowhere/object", t.Content, nil),
		f.statusCase("a header that is refused", 501, "PUT", other, t.Content, harness.Header{"X-Amz-Server-Side-Encryption-Customer-Algorithm": "AES256"}),
		f.statusCase("none of this was stored", 404, "GET", other, "", nil),
		f.statusCase("a copy", 200, "PUT", "/s3-objects/copy", "", source),
		f.statusCase("a copy on a condition that does not hold", 412, "PUT", other, "", harness.Header{"X-Amz-Copy-Source": t.Path, "X-Amz-Copy-Source-If-Match": "other"}),
		f.statusCase("a copy of what is not there", 404, "PUT", other, "", harness.Header{"X-Amz-Copy-Source": "/s3-objects/none"}),
		f.disconnectCase("a copy", "PUT", "/s3-objects/left", "", source, func(ctx context.Context) error {
			_, err := f.Expect(ctx, 200, "PUT", "/s3-objects/left", "", source)
			return errors.Join(err, f.expectContent(ctx, "/s3-objects/left", t.Content))
		}),
	}
}
