package payload_test

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"io"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"pgregory.net/rapid"

	"apus/impl/middleware/filtertest"
	"apus/impl/s3/payload"
	"apus/impl/s3/s3err"
	"apus/impl/s3/signature"
	"apus/impl/s3/signature/signtest"
	"apus/impl/swift"
	"apus/impl/web"
)

var (
	client   = signtest.Example()
	settings = signature.Settings{Region: "us-east-1", Skew: 15 * time.Minute}
)

// put is a signed PUT; header comes in pairs.
func put(t testing.TB, body string, header ...string) (*web.Request, *signature.Signature, string) {
	t.Helper()
	req := filtertest.Request("PUT", "/b/o", header...)
	req.Host, req.Body, req.ContentLength = "s3", strings.NewReader(body), int64(len(body))
	seed := client.Sign(req)
	return req, read(t, req), seed
}

// read parses the signature and verifies it with the secret, as an auth filter does.
func read(t testing.TB, req *web.Request) *signature.Signature {
	t.Helper()
	sig, f := signature.Read(req, "", settings, client.Now)
	if f != nil {
		t.Fatalf("refused: %v %v", f, f.Fields)
	}
	if !sig.Proof().Check(client.Secret) {
		t.Fatal(sig.Mismatch())
	}
	return sig
}

// readPayload returns the data that a reader gets and the verification error, if any.
func readPayload(t testing.TB, req *web.Request, sig *signature.Signature) (string, *s3err.Error) {
	t.Helper()
	p, f := payload.Wrap(req, sig, true)
	if f != nil {
		return "", f
	}
	got, err := io.ReadAll(req.Body)
	if n, again := req.Body.Read(make([]byte, 9)); n != 0 || again == nil || err != nil && again != err {
		t.Errorf("after %v: %d bytes, %v", err, n, again)
	}
	if err != nil && (p.S3Error() == nil || swift.KindOf(err) != swift.Invalid) || err == nil && p.S3Error() != nil {
		t.Fatalf("error %v, fault %v", err, p.S3Error())
	}
	return string(got), p.S3Error()
}

func crc(s string) string {
	return base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE([]byte(s))))
}

func md5Of(s string) string {
	sum := md5.Sum([]byte(s))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// Amazon's examples of aws-chunked bodies.
func TestAmazonsExamples(t *testing.T) {
	head := []string{
		"PUT /examplebucket/chunkObject.txt HTTP/1.1", "Host: s3.amazonaws.com", "x-amz-date: 20130524T000000Z",
		"x-amz-storage-class: REDUCED_REDUNDANCY", "Content-Encoding: aws-chunked", "x-amz-decoded-content-length: 66560",
	}
	const credential = "Authorization: AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request,SignedHeaders="
	a, k := strings.Repeat("a", 65536), strings.Repeat("a", 1024)
	for name, lines := range map[string][]string{
		"chunks": {
			"x-amz-content-sha256: STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "Content-Length: 66824",
			credential + "content-encoding;content-length;host;x-amz-content-sha256;x-amz-date;x-amz-decoded-content-length;x-amz-storage-class,Signature=4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9",
			"", "10000;chunk-signature=ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648", a,
			"400;chunk-signature=0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497", k,
			"0;chunk-signature=b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9", "", "",
		},
		"trailers": {
			"x-amz-content-sha256: STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER", "x-amz-trailer: x-amz-checksum-crc32c", "Content-Length: 66946",
			credential + "content-encoding;host;x-amz-content-sha256;x-amz-date;x-amz-decoded-content-length;x-amz-storage-class;x-amz-trailer,Signature=106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e",
			"", "10000;chunk-signature=b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2", a,
			"400;chunk-signature=1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7", k,
			"0;chunk-signature=2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992",
			"x-amz-checksum-crc32c:sOO8/Q==",
			"x-amz-trailer-signature:d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435", "", "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			signtest.Receive(t, strings.Join(append(head[:len(head):len(head)], lines...), "\r\n"), func(req *web.Request) {
				sig := read(t, req)
				got, f := readPayload(t, req, sig)
				if f != nil || got != a+k {
					t.Errorf("%d bytes, %v %v", len(got), f, f.Fields)
				}
			})
		})
	}
}

// Complete requests recorded from minio-go and boto3.
func TestRecorded(t *testing.T) {
	for _, c := range signtest.Recorded(t) {
		if strings.HasPrefix(c.Request, "GET") {
			continue
		}
		t.Run(c.Name, func(t *testing.T) {
			signtest.Receive(t, c.Request, func(req *web.Request) {
				sig, f := signature.Read(req, c.Bucket, settings, c.Now)
				if f != nil || !sig.Proof().Check(client.Secret) {
					t.Errorf("refused: %v", f)
					return
				}
				framed, coding := sig.Content.Chunked, ""
				if strings.Contains(c.Request, "gzip") {
					coding = "gzip"
				}
				got, f := readPayload(t, req, sig)
				if f != nil || framed && got != strings.Repeat("0123456789abcdef", 600) || !framed && !strings.HasSuffix(c.Request, "\r\n\r\n"+got) {
					t.Errorf("%d bytes, %v", len(got), f)
				}
				if e := req.Header.Get("Content-Encoding"); e != coding {
					t.Errorf("Content-Encoding %q", e)
				}
			})
		})
	}
}

// Any body decodes unchanged, however it is split into chunks and reads.
func TestAnyBody(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		var chunks []string
		for i := range rapid.IntRange(0, 4).Draw(rt, "chunks") {
			letter := string(rune('a' + i))
			chunks = append(chunks, strings.Repeat(letter, rapid.IntRange(8192, 20_000).Draw(rt, letter)))
		}
		if tail := rapid.StringN(0, 40, 9000).Draw(rt, "tail"); tail != "" {
			chunks = append(chunks, tail)
		}
		body := strings.Join(chunks, "")
		form := rapid.SampledFrom([]string{
			"STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER", "STREAMING-UNSIGNED-PAYLOAD-TRAILER", signature.Unsigned, signtest.Sum(body),
		}).Draw(rt, "form")
		header := []string{"X-Amz-Content-Sha256", form}
		var trailers []string
		framed := strings.HasPrefix(form, "STREAMING")
		if framed {
			header = append(header, "X-Amz-Decoded-Content-Length", strconv.Itoa(len(body)))
		}
		if strings.HasSuffix(form, "TRAILER") {
			header, trailers = append(header, "X-Amz-Trailer", "x-amz-checksum-crc32"), []string{"x-amz-checksum-crc32:" + crc(body)}
		} else {
			header = append(header, "X-Amz-Checksum-Crc32", crc(body))
		}
		req, sig, seed := put(t, body, header...)
		text := body
		if framed && sig.Content.Signed {
			text = client.Chunks(seed, chunks, trailers...)
		} else if framed {
			text = signtest.Unsigned(chunks, trailers...)
		}
		req.Body = rapid.SampledFrom([]func(io.Reader) io.Reader{
			func(r io.Reader) io.Reader { return r }, iotest.HalfReader, iotest.DataErrReader, iotest.OneByteReader,
		}).Draw(rt, "pieces")(strings.NewReader(text))
		p, f := payload.Wrap(req, sig, true)
		if f != nil {
			rt.Fatal(f)
		}
		var got strings.Builder
		b := make([]byte, rapid.IntRange(1, 30_000).Draw(rt, "buffer"))
		for {
			n, err := req.Body.Read(b)
			got.Write(b[:n])
			if err == io.EOF {
				break
			}
			if err != nil {
				rt.Fatal(err)
			}
		}
		name, value := p.Checksum()
		if got.String() != body || req.ContentLength != int64(len(body)) || name != "x-amz-checksum-crc32" || value != crc(body) {
			rt.Fatalf("%d bytes, length %d, %s %s", got.Len(), req.ContentLength, name, value)
		}
	})
}

func unverifiedSignature(t testing.TB, req *web.Request) *signature.Signature {
	t.Helper()
	sig, f := signature.Read(req, "", settings, client.Now)
	if f != nil {
		t.Fatal(f)
	}
	return sig
}
