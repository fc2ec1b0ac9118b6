package mc

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/tls"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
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
}

func (s *session) target(a Alias, name string) target {
	u, err := url.Parse(a.URL) // a certificate need not name the container's own address
	insecure := s.insecure || err == nil && (u.Hostname() == "localhost" || u.Hostname() == "127.0.0.1")
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: insecure}, DisableKeepAlives: true, DisableCompression: true,
		ResponseHeaderTimeout: 5 * time.Minute,
	}
	return target{Alias: a, name: name, client: &http.Client{Transport: transport}}
}

func (t target) String() string {
	return strings.Join(slices.DeleteFunc([]string{t.name, t.bucket, t.key}, func(s string) bool { return s == "" }), "/")
}

// at returns the target with another key in the same bucket.
func (t target) at(key string) target {
	t.key = key
	return t
}

// s3 returns a client of the target's bucket, for the operations that need a checksum or versions.
func (t target) s3() *s3.Bucket {
	keys := aws.Credentials{AccessKeyID: t.AccessKey, SecretAccessKey: t.SecretKey}
	return (&s3.Store{Endpoint: t.URL, Transport: t.client.Transport, Clock: real.Clock{}, Credentials: keys}).Bucket(t.bucket)
}

// request is what differs between the requests for one target.
type request struct {
	method      string
	subresource string
	query       url.Values
	header      http.Header
	body        io.Reader
	length      int64
}

// s3Error is a response with an error.
type s3Error struct{ Code, Message string }

func (e *s3Error) Error() string { return strings.TrimSuffix(e.Code+": "+e.Message, ": ") }

func hasCode(err error, code string) bool {
	e, ok := errors.AsType[*s3Error](err)
	return ok && e.Code == code
}

// do sends a request. Unless it fails, the caller closes the body.
func (t target) do(ctx context.Context, r request) (*http.Response, error) {
	resource := "/" + t.bucket
	if t.key != "" {
		resource += "/" + t.key
	}
	resource = (&url.URL{Path: resource}).EscapedPath()
	if r.subresource != "" {
		resource += "?" + r.subresource
	}
	if r.length == 0 {
		r.body = nil
	}
	req, err := http.NewRequestWithContext(ctx, r.method, t.URL+resource, r.body)
	if err != nil {
		return nil, err
	}
	req.URL.RawQuery, req.ContentLength = cmp.Or(req.URL.RawQuery, r.query.Encode()), r.length
	if maps.Copy(req.Header, r.header); t.AccessKey != "" {
		Sign(req.Method, resource, req.Header, t.AccessKey, t.SecretKey)
	}
	resp, err := t.client.Do(req)
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		return nil, fmt.Errorf("%w; name its CA in SSL_CERT_FILE, or add --insecure", err)
	} else if err != nil || resp.StatusCode/100 == 2 {
		return resp, err
	}
	defer resp.Body.Close()
	e := &s3Error{Code: resp.Status}
	_ = xml.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(e) // the status suffices
	return nil, fmt.Errorf("%s: %w", t, e)
}

// call sends a request with a small body, and returns that of the response.
func (t target) call(ctx context.Context, r request, body []byte) ([]byte, error) {
	r.body, r.length = bytes.NewReader(body), int64(len(body))
	resp, err := t.do(ctx, r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return io.ReadAll(io.LimitReader(resp.Body, 64<<20))
}

// Sign adds an S3 signature of version 2, which unlike version 4 does not depend on the server's
// region. resource is the escaped path, with the subresource if there is one.
func Sign(method, resource string, h http.Header, accessKey, secretKey string) {
	h.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	mac := hmac.New(sha1.New, []byte(secretKey))
	fmt.Fprintf(mac, "%s\n\n%s\n%s\n", method, h.Get("Content-Type"), h.Get("Date"))
	for _, name := range slices.Sorted(maps.Keys(h)) {
		if strings.HasPrefix(name, "X-Amz-") {
			fmt.Fprintf(mac, "%s:%s\n", strings.ToLower(name), h.Get(name))
		}
	}
	mac.Write([]byte(resource))
	h.Set("Authorization", "AWS "+accessKey+":"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
}

func (t target) checkHealth(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 4*time.Second)
	defer cancel()
	t.AccessKey, t.bucket, t.key = "", "minio", "health/live"
	_, err := t.call(ctx, request{method: http.MethodGet}, nil)
	return err
}

// entry is a bucket, an object or a common prefix. Only the key of an object can lack a final slash.
type entry struct {
	Key, ETag    string
	Size         int64
	LastModified time.Time
}

func (t target) buckets(ctx context.Context) (all []entry, err error) {
	var page struct {
		Buckets []struct {
			Name         string
			CreationDate time.Time
		} `xml:"Buckets>Bucket"`
	}
	text, err := t.call(ctx, request{method: http.MethodGet}, nil)
	if err == nil {
		err = xml.Unmarshal(text, &page)
	}
	for _, b := range page.Buckets {
		all = append(all, entry{Key: b.Name + "/", LastModified: b.CreationDate})
	}
	return all, err
}

// walk visits the objects whose keys begin with t.key and, unless it is recursive, the common prefixes.
func (t target) walk(ctx context.Context, recursive bool, visit func(entry) error) error {
	query := url.Values{"list-type": {"2"}, "encoding-type": {"url"}, "prefix": {t.key}}
	if !recursive {
		query.Set("delimiter", "/")
	}
	for {
		var page struct {
			XMLName               xml.Name `xml:"ListBucketResult"`
			Contents              []entry
			Prefixes              []string `xml:"CommonPrefixes>Prefix"`
			NextContinuationToken string
			EncodingType          string
			IsTruncated           bool
		}
		text, err := t.at("").call(ctx, request{method: http.MethodGet, query: query}, nil)
		if err == nil {
			err = xml.Unmarshal(text, &page)
		}
		if next := page.NextContinuationToken; page.IsTruncated && (next == "" || next == query.Get("continuation-token")) {
			return fmt.Errorf("a page of the listing of %s is truncated, but names no later one", t)
		}
		for _, prefix := range page.Prefixes {
			page.Contents = append(page.Contents, entry{Key: prefix, LastModified: time.Now()})
		}
		for _, e := range page.Contents {
			if err == nil && strings.EqualFold(page.EncodingType, "url") {
				e.Key, err = url.QueryUnescape(e.Key)
			}
			if err == nil {
				err = visit(e)
			}
		}
		if err != nil || page.NextContinuationToken == "" {
			return err
		}
		query.Set("continuation-token", page.NextContinuationToken)
	}
}
