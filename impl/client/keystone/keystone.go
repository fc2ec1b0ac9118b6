// Package keystone is a client for version 3 of the API of Keystone, OpenStack's identity service.
//
// A [Client] logs in as a service user when it first needs a token, and again shortly before
// the token expires or when a server refuses it. Each call has one deadline. The client uses no
// HTTP proxy and follows no redirect, so tokens go only to the configured URL and to endpoints in
// the catalog.
//
// A call that checks someone's credential returns [ErrInvalid] if Keystone refused that
// credential. Any other error means that it could not be checked, including when Keystone
// refuses the service user. Errors never contain a password, a token or a response body.
package keystone

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"strings"

	"apus/impl/client/tlsconfig"
	"apus/impl/host"
)

// ErrInvalid means that Keystone refused a token or a signature.
var ErrInvalid = errors.New("the credential is invalid")

// Client makes requests to Keystone, and to other services with a token from Keystone. It is
// safe for concurrent use.
type Client struct {
	cfg       Config
	transport *transport
	login     login
}

// New returns a client. It reads the TLS files, but does not use the network.
func New(h *host.Host, cfg Config) (*Client, error) {
	tlsConfig, err := tlsconfig.Load(h, cfg.TLS)
	if errors.Is(err, fs.ErrNotExist) && strings.HasPrefix(cfg.AuthURL, "http:") {
		// DevStack names a CA file even without TLS. It is missed only if an endpoint uses TLS.
		missing := err
		tlsConfig, err = &tls.Config{VerifyConnection: func(tls.ConnectionState) error { return missing }}, nil
	}
	if err != nil {
		return nil, err
	}
	tlsConfig.InsecureSkipVerify = cfg.Insecure
	cfg.Timeout = cmp.Or(cfg.Timeout, DefaultTimeout)
	return &Client{cfg: cfg, transport: newTransport(h.Net, tlsConfig, cfg), login: login{lock: make(chan struct{}, 1)}}, nil
}

// Close closes idle connections, and those of calls in progress as they end. Its signature suits
// Lifecycle.OnStop of package middleware.
func (c *Client) Close(context.Context) { c.transport.http.CloseIdleConnections() }

// ValidateOptions modify [Client.Validate].
type ValidateOptions struct {
	// Catalog requests the service catalog.
	Catalog bool
	// AllowExpired accepts a token that expired within Keystone's allow_expired_window.
	AllowExpired bool
}

// Validate returns the description of a token, or ErrInvalid. The caller must enforce the access
// rules in the result.
func (c *Client) Validate(ctx context.Context, token string, o ValidateOptions) (*Token, error) {
	if !WellFormed(token) {
		return nil, ErrInvalid
	}
	resp, err := c.Do(ctx, validation(token, o))
	if err != nil {
		return nil, err
	}
	if resp.Status == http.StatusNotFound && resp.fromKeystone() {
		return nil, ErrInvalid
	}
	return resp.token()
}

func validation(token string, o ValidateOptions) Request {
	query := url.Values{}
	if !o.Catalog {
		query.Set("nocatalog", "")
	}
	if o.AllowExpired {
		query.Set("allow_expired", "1")
	}
	// Without the second header, Keystone refuses tokens that have access rules.
	header := http.Header{"X-Subject-Token": {token}, "Openstack-Identity-Access-Rules": {"1"}}
	return Request{Method: http.MethodGet, URL: "/auth/tokens", Query: query, Header: header}
}

// maxToken is several times the size of Fernet and JWS tokens, and within the header size limit
// of common web servers.
const maxToken = 4096

// WellFormed reports whether Keystone could have issued token.
func WellFormed(token string) bool {
	for i := range len(token) {
		if token[i] <= ' ' || token[i] > '~' {
			return false
		}
	}
	return token != "" && len(token) <= maxToken
}

// CheckS3Signature has Keystone verify the signature of an S3 request. It returns the identity
// of the access key's owner, or ErrInvalid.
func (c *Client) CheckS3Signature(ctx context.Context, accessKey string, stringToSign []byte, signature string) (*Token, error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	resp, err := c.do(ctx, Request{Method: http.MethodPost, URL: "/s3tokens", Body: object{"credentials": object{
		"access": accessKey, "token": base64.URLEncoding.EncodeToString(stringToSign), "signature": signature,
	}}}, c.stillValid)
	if err != nil {
		return nil, err
	}
	if (resp.Status == http.StatusUnauthorized || resp.Status == http.StatusNotFound) && resp.fromKeystone() {
		return nil, ErrInvalid
	}
	return resp.token()
}

// stillValid reports whether Keystone accepts the session's token. POST /s3tokens responds 401
// both to a wrong signature and to an invalid service token.
func (c *Client) stillValid(ctx context.Context, s *Session) (bool, error) {
	resp, err := c.send(ctx, s, validation(s.ID, ValidateOptions{}))
	if err != nil {
		return false, err
	}
	if resp.Status >= http.StatusInternalServerError {
		return false, resp.Err()
	}
	return resp.Status != http.StatusUnauthorized && resp.Status != http.StatusNotFound, nil
}

// EC2Secret returns the secret of a user's access key. By default Keystone reveals it only to
// the user and to administrators.
func (c *Client) EC2Secret(ctx context.Context, userID, accessKey string) (string, error) {
	var result struct {
		Credential struct {
			Secret string `json:"secret"`
		} `json:"credential"`
	}
	path := "/users/" + url.PathEscape(userID) + "/credentials/OS-EC2/" + url.PathEscape(accessKey)
	if err := c.get(ctx, path, nil, &result); err != nil {
		return "", err
	}
	if result.Credential.Secret == "" {
		return "", errors.New("the EC2 credential that Keystone returned has no secret")
	}
	return result.Credential.Secret, nil
}

// FindEC2Secret is like EC2Secret for an access key whose user is unknown. It returns ErrInvalid
// if there is no such key.
func (c *Client) FindEC2Secret(ctx context.Context, accessKey string) (string, error) {
	resp, err := c.Do(ctx, Request{Method: http.MethodGet, URL: fmt.Sprintf("/credentials/%x", sha256.Sum256([]byte(accessKey)))})
	if err != nil {
		return "", err
	}
	if resp.Status == http.StatusNotFound && resp.fromKeystone() {
		return "", ErrInvalid
	}
	var result struct {
		Credential struct{ Type, Blob string }
	}
	if err := resp.Decode(&result); err != nil {
		return "", err
	}
	var blob struct{ Secret string }
	if result.Credential.Type != "ec2" || json.Unmarshal([]byte(result.Credential.Blob), &blob) != nil || blob.Secret == "" {
		return "", ErrInvalid
	}
	return blob.Secret, nil
}

// ProjectIDs returns nameOrID if a project has that ID, and otherwise the IDs of the projects
// with that name in all domains.
func (c *Client) ProjectIDs(ctx context.Context, nameOrID string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	var result struct {
		Project  Ref   `json:"project"`
		Projects []Ref `json:"projects"`
	}
	err := c.get(ctx, "/projects/"+url.PathEscape(nameOrID), nil, &result)
	if err == nil && result.Project.ID != "" {
		return []string{result.Project.ID}, nil
	}
	if err != nil && Status(err) != http.StatusNotFound {
		return nil, err
	}
	err = c.get(ctx, "/projects", url.Values{"name": {nameOrID}}, &result)
	var ids []string
	for _, project := range result.Projects {
		ids = append(ids, project.ID)
	}
	return ids, err
}

func (c *Client) get(ctx context.Context, path string, query url.Values, result any) error {
	resp, err := c.Do(ctx, Request{Method: http.MethodGet, URL: path, Query: query})
	if err != nil {
		return err
	}
	return resp.Decode(result)
}

// Endpoint returns the URL of a service, such as "key-manager", from the catalog. An empty
// region matches any. interfaces are in order of preference.
func (c *Client) Endpoint(ctx context.Context, serviceType, region string, interfaces ...string) (string, error) {
	s, err := c.Session(ctx)
	if err != nil {
		return "", err
	}
	if found := s.Catalog.Find(serviceType, region, interfaces...); found != "" {
		return found, nil
	}
	where := ""
	if region != "" {
		where = " in region " + region
	}
	return "", fmt.Errorf("the Keystone catalog has no %s endpoint with interface %v%s", serviceType, interfaces, where)
}

// fromKeystone reports whether the response is an error document of Keystone's API. A 404 from
// a web server or from a mistyped URL says nothing about a credential.
func (r *Response) fromKeystone() bool {
	var document struct {
		Error struct {
			Code int `json:"code"`
		} `json:"error"`
	}
	return json.Unmarshal(r.Body, &document) == nil && document.Error.Code == r.Status
}

func (r *Response) token() (*Token, error) {
	if err := r.Err(); err != nil {
		return nil, err
	}
	token, err := ParseToken(r.Body)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r.request, err)
	}
	return token, nil
}
