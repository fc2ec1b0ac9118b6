package mc

import (
	"context"
	"crypto/tls"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"apus/impl/client/s3"
	"apus/impl/host/real"
)

// target is a server, a bucket, or a key or prefix in it.
type target struct {
	Alias
	name, bucket, key string
	client            *http.Client
	// s3 is the client of the bucket. All targets that come from one operand share it, so it learns the region once.
	s3 *s3.Bucket
}

func (s *session) target(a Alias, name string) target {
	u, err := url.Parse(a.URL) // a certificate need not name the container's own address
	insecure := s.insecure || err == nil && (u.Hostname() == "localhost" || u.Hostname() == "127.0.0.1")
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: insecure}, DisableKeepAlives: true, DisableCompression: true,
		ResponseHeaderTimeout: 5 * time.Minute, ExpectContinueTimeout: time.Second,
	}
	store := &s3.Store{
		Endpoint: a.URL, Transport: transport, Clock: real.Clock{},
		Credentials:    aws.Credentials{AccessKeyID: a.AccessKey, SecretAccessKey: a.SecretKey},
		NoStallTimeout: true, // a download may be written to a pipe that is read slowly
	}
	return target{Alias: a, name: name, client: &http.Client{Transport: transport}, s3: store.Bucket("")}
}

func (t target) String() string {
	return strings.Join(slices.DeleteFunc([]string{t.name, t.bucket, t.key}, func(s string) bool { return s == "" }), "/")
}

// at returns the target with another key in the same bucket.
func (t target) at(key string) target {
	t.key = key
	return t
}

// inBucket returns the target for a bucket of the same server.
func (t target) inBucket(name string) target {
	t.bucket, t.key, t.s3 = name, "", t.s3.Store.Bucket(name)
	return t
}

// refusal is an error response to a request for a target.
type refusal struct {
	target string
	cause  *s3.Error
}

func (e refusal) Error() string {
	return e.target + ": " + strings.TrimSuffix(e.cause.Code+": "+e.cause.Message, ": ")
}

func (e refusal) Unwrap() error { return e.cause }

// explain gives an error of a request for the target the text that mc prints. It returns nil for nil.
func (t target) explain(err error) error {
	if cause, ok := errors.AsType[*s3.Error](err); ok {
		return refusal{t.String(), cause}
	}
	if failed, ok := errors.AsType[*s3.RequestError](err); ok {
		method := failed.Method[:1] + strings.ToLower(failed.Method[1:]) // as net/http spells it in errors
		err = &url.Error{Op: method, URL: failed.FullURL, Err: failed.Err}
	}
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		return fmt.Errorf("%w; name its CA in SSL_CERT_FILE, or add --insecure", err)
	}
	return err
}

// setting returns the document of a subresource of the target's bucket, such as "policy".
func (t target) setting(ctx context.Context, name string) ([]byte, error) {
	text, err := t.s3.Subresource(ctx, name)
	return text, t.explain(err)
}

// setSetting replaces the document of a subresource of the target's bucket, or deletes it if text is nil.
func (t target) setSetting(ctx context.Context, name string, text []byte) error {
	return t.explain(t.s3.SetSetting(ctx, name, text))
}

// checkHealth requests MinIO's health check, which is not part of S3 and needs no keys.
func (t target) checkHealth(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 4*time.Second)
	defer cancel()
	const path = "/minio/health/live"
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, t.URL+path, nil)
	if err != nil {
		return err
	}
	resp, err := t.client.Do(req)
	if err != nil {
		return t.explain(err)
	}
	defer resp.Body.Close() // only read from
	if resp.StatusCode/100 == 2 {
		return nil
	}
	cause := &s3.Error{Status: resp.StatusCode, Code: resp.Status}
	_ = xml.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(cause) // the status suffices
	return refusal{t.name + path, cause}
}

// buckets returns the server's buckets as items whose keys end in a slash.
func (t target) buckets(ctx context.Context) (all []s3.Item, err error) {
	listed, err := t.s3.ListBuckets(ctx)
	if err != nil {
		return nil, t.explain(err)
	}
	for _, b := range listed {
		created, _ := time.Parse(time.RFC3339, b.CreationDate) // zero if the server omits it
		all = append(all, s3.Item{Key: b.Name + "/", LastModified: created})
	}
	return all, nil
}

// walk visits the objects whose keys begin with t.key and, unless it is recursive, the common prefixes.
func (t target) walk(ctx context.Context, recursive bool, visit func(s3.Item) error) error {
	delimiter := "/"
	if recursive {
		delimiter = ""
	}
	for item, err := range t.s3.List(ctx, t.key, delimiter) {
		if err != nil {
			return t.at("").explain(err)
		}
		if item.IsPrefix {
			item.LastModified = time.Now()
		}
		if err := visit(item); err != nil {
			return err
		}
	}
	return nil
}
