package driver

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"apus/impl/client/iamclient"
	"apus/impl/s3/iamapi"
	"apus/sim/reference"
)

// administrator returns a client for the reseller administrator.
func (e *Endpoint) administrator() *iamclient.Client {
	return &iamclient.Client{
		Endpoint: "http://" + e.Proxies[0], HTTP: e.Client, Clock: clock(e.Now),
		Credentials: iamapi.Credentials{AccessKeyID: "admin:admin", SecretAccessKey: "admin"},
	}
}

// AddTarget registers a target of event notifications for the owner's account.
func (e *Endpoint) AddTarget(ctx context.Context, name, url string) error {
	if _, err := e.administrator().Call(ctx, "PutTarget", "Target", name, "Url", url, "Accounts", "test"); err != nil {
		return fmt.Errorf("registering the target %s: %w", name, err)
	}
	return nil
}

// CheckBacklogs returns an error unless the queues of all targets are empty.
func (e *Endpoint) CheckBacklogs(ctx context.Context) error {
	result, err := e.administrator().Call(ctx, "ListTargets")
	if err != nil {
		return fmt.Errorf("listing the targets: %w", err)
	}
	var targets []struct {
		Name, LastError string
		Backlog         int
	}
	if err := json.Unmarshal([]byte(result.JSON), &targets); err != nil {
		return fmt.Errorf("listing the targets: %w", err)
	}
	for _, t := range targets {
		if t.Backlog > 0 {
			return fmt.Errorf("the target %s has a backlog of %d; its last error is %q", t.Name, t.Backlog, t.LastError)
		}
	}
	return nil
}

// PutNotification stores the bucket's notification configuration, which the model does not know.
func (b *Bucket) PutNotification(ctx context.Context, document string, proxy int, tag string) reference.Result {
	c := &call{Bucket: b, ctx: ctx, op: &reference.Op{Kind: reference.PutSetting}, Proxy: proxy, Tag: tag, start: b.Now()}
	return c.upload(c.request(http.MethodPut, "").subresource("notification"), document).Result
}
