package apply

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"

	"apus/impl/client/iamclient"
	"apus/impl/client/s3"
	"apus/impl/lib/panics"
	"apus/impl/s3/cors"
	"apus/impl/s3/iamapi"
)

// concurrency is the number of resources that are read or changed at once.
const concurrency = 8

// Store is the account of a client.
type Store struct {
	iam *iamclient.Client
	s3  *s3.Store
	who *iamapi.Result // of GetCallerIdentity
	// swiftToken and info ask once.
	swiftToken func() (string, error)
	info       func() clusterInfo
}

// Connect identifies a client. ctx limits all later requests.
func Connect(ctx context.Context, c *iamclient.Client) (*Store, error) {
	keys := aws.Credentials{AccessKeyID: c.Credentials.AccessKeyID, SecretAccessKey: c.Credentials.SecretAccessKey, SessionToken: c.Credentials.SessionToken}
	s := &Store{iam: c, s3: &s3.Store{Endpoint: c.Endpoint, Transport: c.HTTP.Transport, Clock: c.Clock, Credentials: keys}}
	s.swiftToken = sync.OnceValues(func() (string, error) { return c.SwiftToken(ctx) })
	s.info = sync.OnceValue(func() clusterInfo { return s.readInfo(ctx) })
	var err error
	s.who, err = c.Call(ctx, "GetCallerIdentity")
	return s, err
}

func (s *Store) managesTargets() bool { return slices.Contains(s.who.Actions, "ListTargets") }

// each calls f concurrently for the items, and begins no further call after an error.
func each[T any](items []T, f func(T) error) error {
	var g panics.Group
	var failed atomic.Bool
	g.SetLimit(concurrency)
	for _, item := range items {
		g.Go(func() error {
			if failed.Load() {
				return nil
			}
			err := f(item)
			failed.CompareAndSwap(false, err != nil)
			return err
		})
	}
	return g.Wait()
}

type storagePolicy struct {
	Name, Aliases string
	Default       bool
}

func (p storagePolicy) isCalled(name string) bool {
	return slices.Contains(strings.Split(strings.ToLower(p.Name+", "+p.Aliases), ", "), strings.ToLower(name))
}

// clusterInfo is the response to GET /info. A cluster can hide any part of it.
type clusterInfo struct {
	Swift struct{ Policies []storagePolicy }
	IAM   struct {
		MaxGroups int `json:"max_groups"`
	}
	S3API *struct {
		Lifecycle bool
		Origins   cors.Default `json:"cors_origins"`
	}
}

func (s *Store) readInfo(ctx context.Context) (info clusterInfo) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.iam.Endpoint+"/info", nil)
	if err != nil {
		return info
	}
	resp, err := s.iam.HTTP.Do(req)
	if err != nil {
		return info
	}
	defer resp.Body.Close()                                             // only read from
	_ = json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&info) // it is then empty
	return info
}

const quotaHeader = "X-Container-Meta-Quota-Bytes"

// container sends a request for a bucket to the Swift API.
func (s *Store) container(ctx context.Context, method, bucket string, h http.Header) (http.Header, error) {
	token, err := s.swiftToken()
	if err != nil {
		return nil, err
	}
	h.Set("X-Auth-Token", token)
	resp, err := s.iam.Swift(ctx, method, "/v1/"+url.PathEscape(s.who.SwiftAccount)+"/"+url.PathEscape(bucket), h)
	if err != nil {
		return nil, err
	} else if resp.StatusCode/100 != 2 {
		return nil, &iamapi.Error{Status: resp.StatusCode, Code: resp.Status, Message: fmt.Sprintf("the Swift API, which has the quota and the storage policy, refuses a %s of %s", method, bucket)}
	}
	return resp.Header, nil
}

// readBucket returns nil if the bucket does not exist. It reads the settings for which needs is true.
func (s *Store) readBucket(ctx context.Context, name string, needs func(setting string) bool) (*Bucket, error) {
	client, b := s.s3.Bucket(name), &Bucket{}
	versioning, _, err := client.Versioning(ctx, nil)
	if s3.HasCode(err, "NoSuchBucket") {
		return nil, nil
	}
	b.Versioning = strings.ToLower(versioning)
	for i := 0; i < len(settings) && err == nil; i++ {
		var text []byte
		if needs(settings[i].name) {
			if text, err = client.Setting(ctx, settings[i].subresource); text != nil && err == nil {
				err = settings[i].parse(b, text)
			}
		}
	}
	if err != nil || !needs("quota") {
		return b, err
	}
	h, err := s.container(ctx, http.MethodHead, name, http.Header{})
	if quota, bad := strconv.ParseInt(h.Get(quotaHeader), 10, 64); bad == nil {
		b.Quota = (*Size)(&quota)
	}
	b.StoragePolicy = h.Get("X-Storage-Policy")
	return b, err
}

// lacksSwift reports whether the client's key does not work in the Swift API, as those of Keystone do not.
func (s *Store) lacksSwift() bool {
	_, err := s.swiftToken()
	refusal, ok := errors.AsType[*iamapi.Error](err)
	return ok && refusal.Status < http.StatusInternalServerError
}
