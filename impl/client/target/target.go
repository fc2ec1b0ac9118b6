// Package target sends event notifications to webhooks and message brokers.
package target

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	"apus/impl/host"
)

// Config describes a target. Its JSON is part of the storage format of package events.
type Config struct {
	// URL selects the type by its scheme. It may have a password.
	URL string `json:"url"`
	// Token is the bearer token of a webhook, or the whole value of its Authorization header if it has a space.
	Token string `json:"token,omitempty"`
	// CA holds the certificates to trust, in PEM. The default is the system's.
	CA string `json:"ca,omitempty"`
}

// Type returns "webhook", or "" for an unknown scheme.
func (c Config) Type() string {
	u, err := url.Parse(c.URL)
	if err != nil {
		return ""
	}
	return map[string]string{"http": "webhook", "https": "webhook"}[u.Scheme]
}

// Address returns the part of the URL that has no secrets.
func (c Config) Address() string {
	u, err := url.Parse(c.URL)
	if err != nil {
		return ""
	}
	return u.Scheme + "://" + u.Host
}

// Message is one notification.
type Message struct {
	// Key is "bucket/key". Messages with the same one are sent in order.
	Key  string
	Body []byte
}

// ErrRejected marks the error for a message that a working target has refused. It may accept others.
var ErrRejected = errors.New("the target has rejected the event")

// Sender is the connection to a target. One goroutine uses it.
type Sender interface {
	// Send returns an error for each message, which is nil only if the target has acknowledged it. It returns within a bounded
	// time for each message, and promptly after ctx has ended. No error contains a secret.
	Send(ctx context.Context, messages []Message) []error
	// Close ends the sender's connections and goroutines.
	Close()
}

// New returns a sender, or an error that says what is wrong with the configuration. It does not use the network.
func New(h *host.Host, c Config) (Sender, error) {
	u, err := url.Parse(c.URL)
	switch {
	case err != nil, u.Host == "", c.Type() == "":
		return nil, fmt.Errorf("the URL of a target must begin with http:// or https://, and name a host")
	}
	return newWebhook(h, c)
}
