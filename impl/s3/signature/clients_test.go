package signature_test

import (
	"bytes"
	"context"
	"net/http"
	"path"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"pgregory.net/rapid"

	"apus/impl/middleware/filtertest"
	"apus/impl/s3/signature"
	"apus/impl/s3/signature/signtest"
	"apus/impl/swift"
	"apus/impl/web"
)

// genHeader generates headers that clients send in many different ways.
func genHeader(t *rapid.T) http.Header {
	h := http.Header{}
	names := rapid.SampledFrom([]string{
		"X-Amz-Meta-Colour", "X-Amz-Meta-Two_words", "X-Amz-Meta-two-Words", "X_Custom", "X-Custom", "X-Amz-Acl", "Content-Type",
		"Content-Encoding", "X-Amz-Copy-Source",
	})
	values := rapid.StringMatching(`[a-z]([a-z,;="/% ]{0,12}[a-z])?`)
	for _, name := range rapid.SliceOfNDistinct(names, 0, 6, rapid.ID[string]).Draw(t, "names") {
		// The SDK signs a name that comes under two spellings as one.
		for range rapid.IntRange(1, 3).Draw(t, "times") {
			h.Add(name, values.Draw(t, name))
		}
	}
	return h
}

// Every request signed by Amazon's SDK verifies.
func TestAmazonsSDK(t *testing.T) {
	key := rapid.StringMatching(`[a-zA-Z0-9 _.~!*'()+&=:@$,;%?#é☃-]{1,12}(//?[a-z+ ]{0,5})?`)
	client := signtest.Example()
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	credentials := aws.Credentials{AccessKeyID: client.Key, SecretAccessKey: client.Secret}
	rapid.Check(t, func(rt *rapid.T) {
		req, err := http.NewRequest(http.MethodPut, "http://bucket.example.com:8080/", bytes.NewReader([]byte("body")))
		if err != nil {
			rt.Fatal(err)
		}
		req.URL.Path += key.Filter(sendable).Draw(rt, "key")
		req.URL.RawPath = swift.QuotePath(req.URL.Path) // as the SDK's S3 client writes it
		query := req.URL.Query()
		for _, name := range rapid.SliceOfNDistinct(key, 0, 3, rapid.ID[string]).Draw(rt, "parameters") {
			query[name] = rapid.SliceOfN(key, 1, 3).Draw(rt, name)
		}
		req.URL.RawQuery = query.Encode()
		req.Header = genHeader(rt)
		req.Header.Set("X-Amz-Content-Sha256", signature.Unsigned)
		presign := rapid.Bool().Draw(rt, "presign")
		if presign {
			query := req.URL.Query()
			query.Set("X-Amz-Expires", "60")
			req.URL.RawQuery = query.Encode()
			url, signed, err := signer.PresignHTTP(context.Background(), credentials, req, signature.Unsigned, "s3", "us-east-1", client.Now)
			if err != nil {
				rt.Fatal(err)
			}
			if req.URL, err = req.URL.Parse(url); err != nil {
				rt.Fatal(err)
			}
			req.Header = signed
		} else if err := signer.SignHTTP(context.Background(), credentials, req, signature.Unsigned, "s3", "us-east-1", client.Now); err != nil {
			rt.Fatal(err)
		}
		var text bytes.Buffer
		if err := req.Write(&text); err != nil {
			rt.Fatal(err)
		}
		var got *web.Request
		signtest.Receive(t, text.String(), func(req *web.Request) { got = req })
		s, f := signature.Read(got, "", settings, client.Now.Add(time.Second))
		if f != nil {
			rt.Fatalf("refused: %v %v\n%s", f, f.Fields, text.String())
		}
		if !s.Proof().Check(client.Secret) {
			rt.Fatalf("mismatch\n%s\n%s", text.String(), s.Mismatch().Fields[4].Value)
		}
	})
}

func TestRecorded(t *testing.T) {
	for _, c := range signtest.Recorded(t) {
		t.Run(c.Name, func(t *testing.T) {
			var got *web.Request
			signtest.Receive(t, c.Request, func(req *web.Request) { got = req })
			s, f := signature.Read(got, c.Bucket, settings, c.Now)
			if f != nil {
				t.Fatalf("refused: %v %v", f, f.Fields)
			}
			if !s.Proof().Check(signtest.Example().Secret) {
				t.Errorf("mismatch: %v", s.Mismatch().Fields)
			}
			if check := s.Proof().Check; check("another secret") || !check(signtest.Example().Secret) {
				t.Error("an earlier check has changed the result")
			}
		})
	}
}

// sendable reports whether Go's client sends a path with this key unchanged.
func sendable(key string) bool { return path.Clean("/"+key) == "/"+key }

// The server removes Transfer-Encoding, which botocore 1.36 signs. A reverse proxy may have
// replaced it by Content-Length.
func TestSignedTransferEncoding(t *testing.T) {
	client := signtest.Example()
	req := filtertest.Request("PUT", "/b/o", "Transfer-Encoding", "chunked")
	req.Host = "h"
	client.Sign(req)
	req.Header.Del("Transfer-Encoding")
	for _, rest := range []string{"Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n", "Content-Length: 0\r\n\r\n"} {
		text := bytes.NewBufferString("PUT /b/o HTTP/1.1\r\nHost: h\r\n")
		if err := req.Header.Write(text); err != nil {
			t.Fatal(err)
		}
		signtest.Receive(t, text.String()+rest, func(got *web.Request) {
			if s, f := signature.Read(got, "", settings, client.Now); f != nil || !s.Proof().Check(client.Secret) {
				t.Errorf("%q: refused: %v", rest, f)
			}
		})
	}
}

// botocore and minio-go collapse Unicode spaces in header values, and the SDK for Go does not.
func TestUnicodeSpaces(t *testing.T) {
	client := signtest.Example()
	for signed, want := range map[string]bool{"a b c d": true, "a\u3000b\u202fc d": true, "a\u3000b c d": false} {
		req := filtertest.Request("PUT", "/b/o", "X-Amz-Meta-Name", signed)
		client.Sign(req)
		req.Header.Set("X-Amz-Meta-Name", "a\u3000b\u202fc  d")
		s, f := signature.Read(req, "", settings, client.Now)
		if f != nil || s.Proof().Check(client.Secret) != want || s.Verified() != want || s.Proof().AltStringToSign == nil {
			t.Errorf("%q: %v, want %v", signed, f, want)
		}
	}
}

// Amazon's SDKs sort the values of a repeated parameter, and minio-go signs them in the order of the request.
func TestUnsortedEvents(t *testing.T) {
	client, req := signtest.Example(), filtertest.Request("GET", "/b?prefix=&events=b&events=a")
	client.Sign(req)
	s, f := signature.Read(req, "", settings, client.Now)
	if f != nil {
		t.Fatal(f)
	}
	for query, text := range map[string][]byte{"events=a&events=b": s.Proof().StringToSign, "events=b&events=a": s.Proof().AltStringToSign} {
		canonical := "GET\n/b\n" + query + "&prefix=\nhost:" + req.Host + "\nx-amz-content-sha256:" + signature.Unsigned +
			"\nx-amz-date:" + req.Header.Get("X-Amz-Date") + "\n\nhost;x-amz-content-sha256;x-amz-date\n" + signature.Unsigned
		if !bytes.HasSuffix(text, []byte(signtest.Sum(canonical))) {
			t.Errorf("%q is not the string to sign for %q", text, canonical)
		}
	}
}
