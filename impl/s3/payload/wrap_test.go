package payload_test

import (
	"errors"
	"io"
	"strconv"
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
	"apus/impl/s3/payload"
	"apus/impl/s3/signature/signtest"
	"apus/impl/swift"
	"apus/impl/web"
)

// The object server compares the MD5 of a PUT with the Etag; that of a POST is
// checked here.
func TestContentMD5(t *testing.T) {
	req, sig, _ := put(t, data, "Content-Md5", md5Of("other"))
	if _, f := readPayload(t, req, sig); f != nil || req.Header.Get("Etag") != "795f3202b17cb6bc3d4b771d8c6c9eaf" {
		t.Errorf("%v, Etag %q", f, req.Header.Get("Etag"))
	}
	for _, declared := range []string{data, "other"} {
		req, sig, _ := put(t, data, "Content-Md5", md5Of(declared))
		req.Method = "POST"
		got, f := readPayload(t, req, sig)
		want := ""
		if declared != data {
			want = "BadDigest: The Content-MD5 you specified did not match what we received."
		}
		check(t, got, f, want)
		if f != nil && (field(f, "ExpectedDigest") != md5Of(declared) || field(f, "CalculatedDigest") != md5Of(data)) {
			t.Error(f.Fields)
		}
	}
}

// S3 validates the syntax of a part list's checksum, but not its value.
func TestNotVerified(t *testing.T) {
	req, sig, _ := put(t, data, "X-Amz-Checksum-Crc32", crc("other"))
	p, f := payload.Wrap(req, sig, false)
	if f != nil {
		t.Fatal(f)
	}
	got, err := io.ReadAll(req.Body)
	if name, value := p.Checksum(); string(got) != data || err != nil || name+value != "" {
		t.Errorf("%q, %v, %s %s", got, err, name, value)
	}
	req, sig, _ = put(t, data, "X-Amz-Checksum-Crc32", "bad")
	if _, f := payload.Wrap(req, sig, false); errorText(f) != "InvalidRequest: Value for x-amz-checksum-crc32 header is invalid." {
		t.Error(f)
	}
}

// In a presigned URL, a STREAMING-* value is treated as a hash, which no body matches.
func TestFramesInAURL(t *testing.T) {
	const form = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
	req := filtertest.Request("PUT", "/b/o?AWSAccessKeyId=k&Signature=x&Expires="+strconv.FormatInt(client.Now.Unix()+9, 10),
		"X-Amz-Content-Sha256", form, "X-Amz-Decoded-Content-Length", "32")
	req.Body, req.ContentLength = strings.NewReader(data), 32
	_, f := readPayload(t, req, unverifiedSignature(t, req))
	if errorText(f) == "" || field(f, "ClientComputedContentSHA256") != form || field(f, "S3ComputedContentSHA256") != signtest.Sum(data) {
		t.Errorf("%v", f)
	}
}

// A corrupt body of unknown length ends in an error instead of io.EOF.
func TestUnknownLength(t *testing.T) {
	req, sig, _ := put(t, data, "X-Amz-Content-Sha256", signtest.Sum("other"))
	req.ContentLength = -1
	if _, f := readPayload(t, req, sig); f == nil {
		t.Error("a corrupt body ended without an error")
	}
}

// A connection failure is not a verification error.
func TestClientGone(t *testing.T) {
	req, sig, _ := put(t, "", "X-Amz-Content-Sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "X-Amz-Decoded-Content-Length", "32")
	gone := swift.E("web.Read", "", swift.ClientGone, errors.New("reset"))
	req.Body = filtertest.Body("20\r\n"+data[:9], gone)
	p, f := payload.Wrap(req, sig, true)
	if f != nil {
		t.Fatal(f)
	}
	if _, err := io.ReadAll(req.Body); !errors.Is(err, gone) || p.S3Error() != nil {
		t.Errorf("%v, fault %v", err, p.S3Error())
	}
}

// aws-chunked inside HTTP chunking, both complete and truncated.
func TestFramesInChunks(t *testing.T) {
	whole := signtest.Unsigned([]string{data}, "x-amz-checksum-crc32:"+crc(data))
	for _, body := range []string{whole, whole[:len(whole)-2], whole[:20]} {
		req, _, _ := put(t, "", "X-Amz-Content-Sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "X-Amz-Decoded-Content-Length", "32",
			"X-Amz-Trailer", "x-amz-checksum-crc32")
		text := "PUT /b/o HTTP/1.1\r\nHost: s3\r\nTransfer-Encoding: chunked\r\n"
		for name, values := range req.Header {
			text += name + ": " + values[0] + "\r\n"
		}
		text += "\r\n" + frame(body[:9]) + frame(body[9:]) + frame("")
		signtest.Receive(t, text, func(req *web.Request) {
			got, f := readPayload(t, req, read(t, req))
			want := ""
			if len(body) < 30 {
				want = ended
			}
			check(t, got, f, want)
			if req.ContentLength != 32 || req.Header.Get("Content-Length") != "32" || req.Header.Get("X-Amz-Decoded-Content-Length") != "" {
				t.Errorf("length %d, %v", req.ContentLength, req.Header)
			}
		})
	}
}

// Content-Encoding keeps aws-chunked if the body is not actually encoded that way.
func TestCodings(t *testing.T) {
	for coding, want := range map[string]string{"": "", "aws-chunked": "", "foo, aws-chunked,bar": "foo, bar", "gzip": "gzip"} {
		req, sig, _ := put(t, signtest.Unsigned([]string{data}), "X-Amz-Content-Sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
			"X-Amz-Decoded-Content-Length", "32", "Content-Encoding", coding)
		if got, f := readPayload(t, req, sig); got != data || f != nil || req.Header.Get("Content-Encoding") != want {
			t.Errorf("%q: %q, %v, %q", coding, got, f, req.Header.Get("Content-Encoding"))
		}
	}
	req, sig, _ := put(t, data, "Content-Encoding", "aws-chunked")
	if got, f := readPayload(t, req, sig); got != data || f != nil || req.Header.Get("Content-Encoding") != "aws-chunked" {
		t.Errorf("%q, %v, %v", got, f, req.Header)
	}
}
