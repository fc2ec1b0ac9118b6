package signature_test

import (
	"strings"
	"testing"
	"time"

	"apus/impl/s3/signature"
	"apus/impl/s3/signature/signtest"
	"apus/impl/web"
)

var settings = signature.Settings{Region: "us-east-1", Skew: 15 * time.Minute}

const (
	emptySHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	v4start     = "Authorization: AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request,SignedHeaders="
)

// The examples of Amazon's documentation.
var examples = []struct {
	name, bucket string
	now          time.Time
	lines        []string
}{
	{"a range", "", day(24), []string{
		"GET /test.txt HTTP/1.1", "Host: examplebucket.s3.amazonaws.com", "Range: bytes=0-9",
		"x-amz-content-sha256: " + emptySHA256, "x-amz-date: 20130524T000000Z",
		v4start + "host;range;x-amz-content-sha256;x-amz-date,Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41",
	}},
	{"an upload", "", day(24), []string{
		"PUT /test$file.text HTTP/1.1", "Host: examplebucket.s3.amazonaws.com", "Date: Fri, 24 May 2013 00:00:00 GMT",
		"x-amz-date: 20130524T000000Z", "x-amz-storage-class: REDUCED_REDUNDANCY",
		"x-amz-content-sha256: 44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072",
		v4start + "date;host;x-amz-content-sha256;x-amz-date;x-amz-storage-class,Signature=98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd",
	}},
	{"a subresource", "", day(24), []string{
		"GET /?lifecycle HTTP/1.1", "Host: examplebucket.s3.amazonaws.com", "x-amz-date: 20130524T000000Z",
		"x-amz-content-sha256: " + emptySHA256,
		v4start + "host;x-amz-content-sha256;x-amz-date,Signature=fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543",
	}},
	{"a listing", "", day(24), []string{
		"GET /?max-keys=2&prefix=J HTTP/1.1", "Host: examplebucket.s3.amazonaws.com", "x-amz-date: 20130524T000000Z",
		"x-amz-content-sha256: " + emptySHA256,
		v4start + "host;x-amz-content-sha256;x-amz-date,Signature=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7",
	}},
	{"a URL", "", day(24), []string{
		"GET /test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F20130524%2Fus-east-1%2Fs3%2Faws4_request" +
			"&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host" +
			"&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404 HTTP/1.1",
		"Host: examplebucket.s3.amazonaws.com",
	}},
	{"version 2: a download", "johnsmith", time.Date(2007, 3, 27, 19, 36, 42, 0, time.UTC), []string{
		"GET /photos/puppy.jpg HTTP/1.1", "Host: johnsmith.s3.amazonaws.com", "Date: Tue, 27 Mar 2007 19:36:42 +0000",
		"Authorization: AWS AKIAIOSFODNN7EXAMPLE:bWq2s1WEIj+Ydj0vQ697zp+IXMU=",
	}},
	{"version 2: an upload", "johnsmith", time.Date(2007, 3, 27, 21, 15, 45, 0, time.UTC), []string{
		"PUT /photos/puppy.jpg HTTP/1.1", "Content-Type: image/jpeg", "Host: johnsmith.s3.amazonaws.com",
		"Date: Tue, 27 Mar 2007 21:15:45 +0000", "Authorization: AWS AKIAIOSFODNN7EXAMPLE:MyyxeRY7whkBe+bq8fHCL/2kKUg=",
	}},
	{"version 2: a listing", "johnsmith", time.Date(2007, 3, 27, 19, 42, 41, 0, time.UTC), []string{
		"GET /?prefix=photos&max-keys=50&marker=puppy HTTP/1.1", "User-Agent: Mozilla/5.0", "Host: johnsmith.s3.amazonaws.com",
		"Date: Tue, 27 Mar 2007 19:42:41 +0000", "Authorization: AWS AKIAIOSFODNN7EXAMPLE:htDYFYduRNen8P9ZfE/s9SuKy0U=",
	}},
	{"version 2: a subresource", "johnsmith", time.Date(2007, 3, 27, 19, 44, 46, 0, time.UTC), []string{
		"GET /?acl HTTP/1.1", "Host: johnsmith.s3.amazonaws.com", "Date: Tue, 27 Mar 2007 19:44:46 +0000",
		"Authorization: AWS AKIAIOSFODNN7EXAMPLE:c2WLPFtWHVgbEmeEG93a4cG37dM=",
	}},
	{"version 2: many headers", "", time.Date(2007, 3, 27, 21, 6, 8, 0, time.UTC), []string{
		"PUT /static.johnsmith.net/db-backup.dat.gz HTTP/1.1", "User-Agent: curl/7.15.5", "Host: static.johnsmith.net:8080",
		"Date: Tue, 27 Mar 2007 21:06:08 +0000", "x-amz-acl: public-read", "content-type: application/x-download",
		"Content-MD5: 4gJE4saaMU4BqNR0kLY+lw==", "X-Amz-Meta-ReviewedBy: joe@johnsmith.net", "X-Amz-Meta-ReviewedBy: jane@johnsmith.net",
		"X-Amz-Meta-FileChecksum: 0x02661779", "X-Amz-Meta-ChecksumAlgorithm: crc32",
		"Content-Disposition: attachment; filename=database.dat", "Content-Encoding: gzip",
		"Authorization: AWS AKIAIOSFODNN7EXAMPLE:ilyl83RwaSoYIEdixDQcA4OnAnc=",
	}},
}

func day(d int) time.Time { return time.Date(2013, 5, d, 0, 0, 0, 0, time.UTC) }

func TestAmazonsExamples(t *testing.T) {
	for _, c := range examples {
		t.Run(c.name, func(t *testing.T) {
			signtest.Receive(t, strings.Join(c.lines, "\r\n")+"\r\n\r\n", func(req *web.Request) {
				s, f := signature.Read(req, c.bucket, settings, c.now)
				if f != nil {
					t.Errorf("refused: %v %v", f, f.Fields)
					return
				}
				p := s.Proof()
				if p.AccessKey != "AKIAIOSFODNN7EXAMPLE" || !p.Check(signtest.Example().Secret) {
					t.Errorf("verification failed for %s:\n%s\n%v", p.AccessKey, p.StringToSign, s.Mismatch().Fields)
				}
				if p.Check("wJalrXUtnFEMI") || p.Check("") {
					t.Error("verified with a wrong secret")
				}
			})
		})
	}
}
