package iamclient

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"apus/impl/s3/iamapi"
)

// This file lets a client use the Swift API with the same key, for the quotas and storage policies that S3 lacks.

// SwiftToken logs in to the Swift API. The iam filter takes an access key as the user, and tempauth only ACCOUNT:NAME.
// A refusal is an [*iamapi.Error].
func (c *Client) SwiftToken(ctx context.Context) (string, error) {
	keys := c.Credentials
	users := []string{keys.AccessKeyID}
	if !iamapi.IsGenerated(keys.AccessKeyID) && !strings.Contains(keys.AccessKeyID, ":") {
		r, err := c.Call(ctx, "GetCallerIdentity")
		if err != nil {
			return "", err
		}
		users = []string{r.Account + ":" + keys.AccessKeyID, keys.AccessKeyID}
	}
	var status int
	for _, user := range users {
		h := http.Header{"X-Auth-User": {user}, "X-Auth-Key": {keys.SecretAccessKey}}
		if keys.SessionToken != "" {
			h.Set("X-Amz-Security-Token", keys.SessionToken)
		}
		resp, err := c.Swift(ctx, http.MethodGet, "/auth/v1.0", h)
		if err != nil {
			return "", err
		} else if status = resp.StatusCode; resp.Header.Get("X-Auth-Token") != "" {
			return resp.Header.Get("X-Auth-Token"), nil
		}
	}
	const message = "the key %q cannot log in to the Swift API; use that of an IAM user with the policy admin"
	return "", &iamapi.Error{Status: status, Code: http.StatusText(status), Message: fmt.Sprintf(message, keys.AccessKeyID)}
}

// Swift sends a request without a body. The body of the response is closed.
func (c *Client) Swift(ctx context.Context, method, path string, h http.Header) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, c.Endpoint+path, nil)
	if err != nil {
		return nil, err
	}
	req.Header = h
	resp, err := c.HTTP.Do(req)
	if err != nil {
		return nil, err
	}
	return resp, resp.Body.Close()
}
