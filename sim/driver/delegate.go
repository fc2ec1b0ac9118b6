package driver

import (
	"context"
	"fmt"
	"time"

	"apus/conformance/target"
	"apus/impl/client/iamclient"
	"apus/impl/s3/iamapi"
	"apus/sim/reference"
)

// AddDelegate creates an IAM user with all rights in the owner's account. It then sends half of the owner's S3 requests for objects.
func (e *Endpoint) AddDelegate(ctx context.Context) error {
	owner := users[reference.Owner]
	client := iamclient.Client{
		Endpoint: "http://" + e.Proxies[0], HTTP: e.Client, Clock: clock(e.Now),
		Credentials: iamapi.Credentials{AccessKeyID: owner.Name, SecretAccessKey: owner.Key},
	}
	key, err := client.AddUser(ctx, iamclient.NewUser{Name: "delegate", Policies: []string{"AmazonS3FullAccess"}})
	if err != nil {
		return fmt.Errorf("creating an IAM user: %w", err)
	}
	e.delegate = &target.User{Name: key.AccessKeyID, Key: key.SecretAccessKey}
	return nil
}

// clock implements host.Clock.
type clock func() time.Time

func (c clock) Now() time.Time { return c() }

func (c *call) isDelegated() bool {
	ofOwner := c.op.User == reference.Owner && c.op.Key != ""
	return c.delegate != nil && ofOwner && vary(c, "delegate", false, true)
}
