package gocloud

import (
	"context"
	"net/http"
	"net/netip"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"gocloud.dev/blob/driver"
	"gocloud.dev/blob/drivertest"
	"gocloud.dev/blob/s3blob"
)

func TestListObjectsV2(t *testing.T) { runDriverTests(t, "gocloud-v2", s3blob.Options{}) }

func TestListObjects(t *testing.T) {
	runDriverTests(t, "gocloud-v1", s3blob.Options{UseLegacyList: true})
}

func runDriverTests(t *testing.T, bucket string, options s3blob.Options) {
	endpoint := os.Getenv("APUS_ENDPOINT")
	if at, err := netip.ParseAddrPort(strings.TrimPrefix(endpoint, "http://")); err != nil || !at.Addr().IsLoopback() {
		t.Fatalf("APUS_ENDPOINT=%q is not an endpoint on loopback; run make s3-gocloud", endpoint)
	}
	client := s3.New(s3.Options{
		BaseEndpoint: &endpoint, UsePathStyle: true, Region: "us-east-1",
		Credentials: credentials.NewStaticCredentialsProvider("test:tester", "testing", ""),
	})
	if _, err := client.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: aws.String(bucket)}); err != nil {
		t.Fatal(err)
	}
	drivertest.RunConformanceTests(t, func(context.Context, *testing.T) (drivertest.Harness, error) {
		return &harness{client, bucket, options}, nil
	}, nil)
}

type harness struct {
	client  *s3.Client
	bucket  string
	options s3blob.Options
}

func (h *harness) MakeDriver(ctx context.Context) (driver.Bucket, error) {
	return h.open(ctx, h.bucket)
}

func (h *harness) MakeDriverForNonexistentBucket(ctx context.Context) (driver.Bucket, error) {
	return h.open(ctx, "missing")
}

// open returns the driver of a bucket. Package s3blob exports only the blob.Bucket that wraps it.
func (h *harness) open(ctx context.Context, name string) (driver.Bucket, error) {
	bucket, err := s3blob.OpenBucket(ctx, h.client, name, &h.options)
	if err != nil {
		return nil, err
	}
	field := reflect.ValueOf(bucket).Elem().FieldByName("b")
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().Interface().(driver.Bucket), nil
}

func (*harness) HTTPClient() *http.Client         { return http.DefaultClient }
func (*harness) SupportsCopy() bool               { return true }
func (*harness) SupportsNonSlashDelimiters() bool { return true }
func (*harness) SkipDownloadAt() bool             { return false }
func (*harness) Close()                           {}
