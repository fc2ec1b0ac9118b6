package e2e

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// session is an authenticated client.
type session struct{ storage, token string }

func login(t *testing.T, a *aio) *session {
	t.Helper()
	req, err := http.NewRequest("GET", a.Auth, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("X-Auth-User", a.User)
	req.Header.Set("X-Auth-Key", a.Key)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		t.Fatalf("authentication returned %s", resp.Status)
	}
	return &session{resp.Header.Get("X-Storage-Url"), resp.Header.Get("X-Auth-Token")}
}

func (s *session) want(t *testing.T, status int, method, path, body string) string {
	t.Helper()
	got, _, text := s.do(t, method, path, "", body)
	if got != status {
		t.Fatalf("%s %s returned %d, want %d: %s", method, path, got, status, text)
	}
	return text
}

// s3Request sends a signed S3 request with the credentials that the cluster reported. The
// format of headers is "Name: value|Name: value".
func (a *aio) s3Request(t *testing.T, method, path, headers, body string) (int, http.Header, string) {
	t.Helper()
	resp, err := http.DefaultClient.Do(a.signed(t, method, path, headers, body))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, resp.Header, string(text)
}

func (a *aio) signed(t *testing.T, method, path, headers, body string) *http.Request {
	t.Helper()
	req, err := http.NewRequest(method, a.Environment["AWS_ENDPOINT_URL_S3"]+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for h := range strings.SplitSeq(headers, "|") {
		if name, value, ok := strings.Cut(h, ": "); ok {
			req.Header.Set(name, value)
		}
	}
	const unsigned = "UNSIGNED-PAYLOAD"
	req.Header.Set("X-Amz-Content-Sha256", unsigned)
	creds := aws.Credentials{AccessKeyID: a.Environment["AWS_ACCESS_KEY_ID"], SecretAccessKey: a.Environment["AWS_SECRET_ACCESS_KEY"]}
	if err := v4.NewSigner().SignHTTP(t.Context(), creds, req, unsigned, "s3", a.Environment["AWS_REGION"], time.Now()); err != nil {
		t.Fatal(err)
	}
	return req
}
