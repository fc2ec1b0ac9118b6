package aio

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"

	"apus/impl/client/s3"
	"apus/impl/host/real"
	"apus/impl/s3/anonymous"
	"apus/impl/web"
)

// Bucket is a bucket that exists when a cluster has started.
type Bucket struct {
	Name string
	// Anonymous, if set, replaces the bucket's policy with one that gives this access to everyone.
	Anonymous Access
}

// Access is what unsigned requests may do in a bucket. The values are those of "mc anonymous set".
type Access string

// The kinds of anonymous access.
const (
	AccessNone     Access = "none"     // nothing; the bucket has no policy
	AccessDownload Access = "download" // list and read objects
	AccessUpload   Access = "upload"   // write and delete objects
	AccessPublic   Access = "public"   // both
)

func (a Access) reads() bool  { return a == AccessDownload || a == AccessPublic }
func (a Access) writes() bool { return a == AccessUpload || a == AccessPublic }

func (b Bucket) hasPolicy() bool { return b.Anonymous.reads() || b.Anonymous.writes() }

// hasAnonymousAccess reports whether a bucket may get a public policy at the start.
func (c *Config) hasAnonymousAccess() bool {
	return c.Apply != "" || slices.ContainsFunc(c.Buckets, Bucket.hasPolicy)
}

var validBucket = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)

func (b Bucket) validate() error {
	if !validBucket.MatchString(b.Name) {
		return fmt.Errorf("%q cannot be a bucket name: it must have 3 to 63 lower-case letters, digits, dots and hyphens, and begin and end with a letter or digit", b.Name)
	}
	if b.Anonymous != "" && b.Anonymous != AccessNone && !b.hasPolicy() {
		return fmt.Errorf("anonymous access to bucket %s should be public, download, upload or none; was %q", b.Name, b.Anonymous)
	}
	return nil
}

// policy returns the bucket policy for b.Anonymous.
func (b Bucket) policy() []byte {
	var p anonymous.Policy
	p.Grant(b.Name, "", b.Anonymous.reads(), b.Anonymous.writes())
	return p.Encode()
}

// createBucket creates a bucket for the first user, unless it exists, and sets its policy.
func (c *Cluster) createBucket(ctx context.Context, b Bucket) (err error) {
	req := web.NewRequest(http.MethodPut, "/v1/"+c.SwiftUser+"/"+b.Name)
	req.Proof = &web.Proof{AccessKey: c.SwiftUser, Check: func(string) bool { return true }}
	if err := c.send(ctx, req); err != nil {
		return fmt.Errorf("bucket %s cannot be created: %w", b.Name, err)
	}
	if b.hasPolicy() {
		err = c.sendPolicy(ctx, http.MethodPut, b.Name, b.policy())
	} else if b.Anonymous == AccessNone {
		err = c.sendPolicy(ctx, http.MethodDelete, b.Name, nil)
	}
	if err != nil {
		return fmt.Errorf("the policy of bucket %s cannot be set: %w", b.Name, err)
	}
	return nil
}

// sendPolicy sends an S3 request for a bucket's policy.
func (c *Cluster) sendPolicy(ctx context.Context, method, bucket string, body []byte) error {
	req := web.NewRequest(method, "/"+bucket)
	req.RawQuery, req.Body, req.ContentLength = "policy", bytes.NewReader(body), int64(len(body))
	if err := c.sign(req); err != nil {
		return err
	}
	return c.send(ctx, req)
}

// sign signs an S3 request as the first user.
func (c *Cluster) sign(req *web.Request) error {
	req.Host = "localhost"
	address := &url.URL{Host: req.Host, Path: req.Path, RawQuery: req.RawQuery}
	keys := aws.Credentials{AccessKeyID: c.SwiftUser, SecretAccessKey: c.SwiftKey}
	// The two requests share the header, which gets the signature.
	return s3.Sign(&http.Request{Method: req.Method, URL: address, Header: req.Header}, keys, c.Region, real.Clock{}.Now())
}

// send passes a request to the proxy before clients are admitted.
func (c *Cluster) send(ctx context.Context, req *web.Request) error {
	resp := c.front.proxy.Serve(ctx, req)
	text, _ := resp.ReadAll(1 << 10) // only used in the error message
	if !resp.OK() {
		return fmt.Errorf("status %d: %s", resp.Status, text)
	}
	return nil
}
