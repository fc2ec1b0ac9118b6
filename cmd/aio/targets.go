package aio

import (
	"context"
	"fmt"
	"strings"

	"apus/impl/client/target"
	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/journal"
)

// Target is a destination of event notifications. A bucket's notification configuration names it as
// arn:aws:sqs:REGION:ACCOUNT:NAME to get Amazon's records, or as arn:minio:sqs::NAME:TYPE to get MinIO's.
// A Go program can receive events without a target from [Cluster.Events].
type Target struct {
	// Name has up to 64 letters, digits and _.- and is not case-sensitive.
	Name string
	// URL begins with http, https, kafka, amqp or amqps. "apus target add --help" shows the forms.
	URL string
	// Token is the bearer token of a webhook.
	Token string
	// CACert holds the PEM certificates to trust instead of the system's.
	CACert []byte
}

func (c *Config) validateTargets() error {
	seen := map[string]bool{}
	for _, t := range c.Targets {
		name := strings.ToLower(t.Name)
		if !journal.IsTargetName(name) {
			return invalid("Targets", "%q cannot be the name of a target; use 1 to 64 letters, digits and _.- and begin with neither . nor -", t.Name)
		} else if seen[name] {
			return invalid("Targets", "target %s is given twice; rename one", name)
		}
		seen[name] = true
		sender, err := target.New(&host.Host{Clock: real.Clock{}}, target.Config{URL: t.URL, Token: t.Token, CA: string(t.CACert)})
		if err != nil {
			return invalid("Targets", "target %s is invalid: %w", name, err)
		}
		sender.Close()
	}
	return nil
}

// registerTargets registers the targets of the Config as the first user, before clients are admitted.
func (c *Cluster) registerTargets(ctx context.Context) error {
	for _, t := range c.config.Targets {
		if _, err := c.firstUser().Call(ctx, "PutTarget", "Target", t.Name, "Url", t.URL, "Token", t.Token, "Ca", string(t.CACert), "Accounts", "*"); err != nil {
			return fmt.Errorf("target %s cannot be registered: %w", t.Name, err)
		}
	}
	return nil
}
