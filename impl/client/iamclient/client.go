// Package iamclient is a client of the IAM and STS APIs of apus. Package iamapi has their documents.
package iamclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"apus/impl/host"
	"apus/impl/s3/iamapi"
)

// Client calls IAM and STS at an S3 endpoint. It does not retry.
type Client struct {
	Endpoint string // such as https://s3.example.com
	HTTP     *http.Client
	Clock    host.Clock
	// Credentials sign the requests. They are empty for AssumeRoleWithWebIdentity.
	Credentials iamapi.Credentials
	// Account, if not empty, is the account that a reseller administrator acts in.
	Account string
}

const maxResponse = 16 << 20

// Blank stands for a parameter that is sent although it is empty.
const Blank = "\x00"

// Call performs an action. params alternates names and values, and omits those that are empty. A refusal is an [*iamapi.Error].
func (c *Client) Call(ctx context.Context, action string, params ...string) (*iamapi.Result, error) {
	form, service := url.Values{"Action": {action}, "Version": {"2010-05-08"}}, "iam"
	if iamapi.IsSTS(action) {
		form["Version"], service = []string{"2011-06-15"}, "sts"
	} else {
		params = append([]string{"Account", c.Account}, params...)
	}
	for pair := range slices.Chunk(params, 2) {
		if pair[1] == Blank {
			form.Set(pair[0], "")
		} else if pair[1] != "" {
			form.Set(pair[0], pair[1])
		}
	}
	body := []byte(form.Encode())
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(c.Endpoint, "/")+"/", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if keys, sum := c.Credentials, sha256.Sum256(body); keys.AccessKeyID != "" {
		signing := aws.Credentials{AccessKeyID: keys.AccessKeyID, SecretAccessKey: keys.SecretAccessKey, SessionToken: keys.SessionToken}
		if err := v4.NewSigner().SignHTTP(ctx, signing, req, hex.EncodeToString(sum[:]), service, "us-east-1", c.Clock.Now()); err != nil {
			return nil, err
		}
	}
	resp, err := c.HTTP.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close() // only read from
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if err != nil {
		return nil, err
	}
	return decode(resp.StatusCode, text)
}

func decode(status int, text []byte) (*iamapi.Result, error) {
	if status != http.StatusOK {
		e := &iamapi.Error{Status: status}
		_ = xml.Unmarshal(text, e) // another server may have responded
		e.Code, e.Message = cmp.Or(e.Code, http.StatusText(status)), cmp.Or(e.Message, "The endpoint does not serve IAM or STS.")
		return nil, e
	}
	var doc struct {
		Result           iamapi.Result `xml:",any"`
		ResponseMetadata *struct{}
	}
	if err := xml.Unmarshal(text, &doc); err != nil || doc.ResponseMetadata == nil {
		return nil, fmt.Errorf("the endpoint does not serve IAM or STS; its response begins with %.40q", text)
	}
	return &doc.Result, nil
}

// Pages calls a List action, and page with each page of its result.
func (c *Client) Pages(ctx context.Context, action string, page func(*iamapi.Result), params ...string) error {
	for marker := ""; ; {
		r, err := c.Call(ctx, action, append([]string{"Marker", marker}, params...)...)
		if err != nil {
			return err
		}
		if page(r); r.Marker == "" {
			return nil
		}
		marker = r.Marker
	}
}

// Operate performs an action on the cluster, and decodes its result into out.
func (c *Client) Operate(ctx context.Context, out any, action string, params ...string) error {
	r, err := c.Call(ctx, action, params...)
	if err == nil && json.Unmarshal([]byte(r.JSON), out) != nil {
		return fmt.Errorf("the response to %s is incomplete; check that %s is a proxy of apus", action, c.Endpoint)
	}
	return err
}

// NewUser describes a user with its rights and its first key.
type NewUser struct {
	Name     string
	Policies []string // as iamapi.PolicyARN takes them
	Buckets  []string // as iamapi.BucketsPolicy takes them
	ReadOnly bool     // applies to Buckets
	Expires  string   // when the key does, in RFC 3339; may be empty
}

// AddUser creates a user with its policies and a key. If a step fails, it tries to delete the user again.
func (c *Client) AddUser(ctx context.Context, u NewUser) (*iamapi.AccessKey, error) {
	r, err := c.Call(ctx, "CreateUser", "UserName", u.Name)
	if err != nil {
		return nil, err
	}
	step := func(action string, params ...string) {
		if err == nil {
			r, err = c.Call(ctx, action, append(params, "UserName", u.Name)...)
		}
	}
	for _, name := range u.Policies {
		step("AttachUserPolicy", "PolicyArn", iamapi.PolicyARN(name))
	}
	if len(u.Buckets) > 0 {
		step("PutUserPolicy", "PolicyName", iamapi.BucketsPolicyName, "PolicyDocument", string(iamapi.BucketsPolicy(u.Buckets, u.ReadOnly)))
	}
	if step("CreateAccessKey", "Expiration", u.Expires); err == nil {
		return r.AccessKey, nil
	}
	if _, failed := c.Call(context.WithoutCancel(ctx), "DeleteUser", "UserName", u.Name, "Force", "true"); failed != nil {
		return nil, fmt.Errorf("%w (the user %s exists without a key; delete it)", err, u.Name)
	}
	return nil, err
}
