// Package target sends event notifications to webhooks and message brokers, and connects to the S3 stores of replication.
// The URL of a target has one of these forms:
//
//	s3[+http]://ACCESS_KEY[:SECRET_KEY]@host[:port]
//	http[s]://[user:password@]host[:port][/PATH][?QUERY]
//	kafka://[user:password@]host[:port][,host[:port]…]/TOPIC[?tls=true][&sasl=plain|scram-sha-256|scram-sha-512][&insecure=true]
//	amqp[s]://[user:password@]host[:port][/VHOST][?exchange=X][&exchange_type=direct|fanout|topic|headers][&routing_key=K]
//		[&queue=Q][&durable=false][&auto_delete=true][&mandatory=false][&insecure=true]
//
// A webhook acknowledges a message with a 2xx status, Kafka when all in-sync replicas have it, and an AMQP broker with a
// publisher confirm. insecure=true accepts any certificate. durable and auto_delete describe the exchange; a queue is always durable.
package target

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"apus/impl/host"
)

const (
	// defaultTimeout limits the wait for a target's acknowledgement.
	defaultTimeout = 30 * time.Second
	// dialTimeout limits the wait for a connection to a webhook or an S3 store. Linux sends at least four SYNs in that time.
	dialTimeout = 10 * time.Second
)

// Config describes a target. Its JSON is part of the storage format of package journal.
type Config struct {
	// URL selects the type by its scheme. It may have a password.
	URL string `json:"url"`
	// Token is the bearer token of a webhook, or the whole value of its Authorization header if it has a space. For an S3 store it is the secret key.
	Token string `json:"token,omitempty"`
	// CA holds the certificates to trust, in PEM. The default is the system's.
	CA string `json:"ca,omitempty"`
}

// Type returns "webhook", "kafka", "amqp" or Store, or "" for an unknown scheme.
func (c Config) Type() string {
	scheme, _, _ := strings.Cut(c.URL, "://")
	return map[string]string{"http": "webhook", "https": "webhook", "kafka": "kafka", "amqp": "amqp", "amqps": "amqp", "s3": Store, "s3+http": Store}[strings.ToLower(scheme)]
}

// Address returns the part of the URL that has no secrets, or "" if the URL is malformed.
func (c Config) Address() string {
	switch c.Type() {
	case "webhook", Store:
		if u, err := url.Parse(c.URL); err == nil {
			return u.Scheme + "://" + u.Host
		}
	case "kafka", "amqp":
		if u, err := parseBrokerURL(c.URL); err == nil {
			return strings.TrimSuffix(u.scheme+"://"+strings.Join(u.addrs, ",")+"/"+url.PathEscape(u.path), "/")
		}
	}
	return ""
}

func (c Config) tls(h *host.Host, insecure bool) (*tls.Config, error) {
	settings := &tls.Config{MinVersion: tls.VersionTLS12, Time: h.Clock.Now, InsecureSkipVerify: insecure}
	if c.CA != "" {
		if settings.RootCAs = x509.NewCertPool(); !settings.RootCAs.AppendCertsFromPEM([]byte(c.CA)) {
			return nil, errors.New("the CA of a target must be certificates in PEM")
		}
	}
	return settings, nil
}

// Message is one notification.
type Message struct {
	// Key is "bucket/key". Messages with the same one are sent in order.
	Key  string
	Body []byte
}

// ErrRejected marks the error for a message that a working target has refused. It may accept others.
var ErrRejected = errors.New("the target has rejected the event")

// ErrNoResponse marks the error for a message that a webhook has been sent, and has not responded to in time. It may respond to others.
var ErrNoResponse = errors.New("the webhook hangs")

// ErrDeferred is the error for a message that has not been sent, because it would have had to wait for overdue ones.
var ErrDeferred = errors.New("the event waits for the responses to earlier ones")

// Overdue is the error for a message whose request goes on after Send has returned, so that it delays no others.
type Overdue struct {
	// Result gets the error for the message, within a bounded time and promptly after the context of Send has ended.
	Result <-chan error
}

func (Overdue) Error() string { return "the target has yet to respond" }

// Await returns the result of an Overdue, and any other error as it is.
func Await(err error) error {
	if overdue, ok := errors.AsType[Overdue](err); ok {
		return <-overdue.Result
	}
	return err
}

// Sender is the connection to a target. One goroutine uses it.
type Sender interface {
	// Send returns an error for each message, which is nil only if the target has acknowledged it. It returns within a bounded
	// time for each message, and promptly after ctx has ended. No error contains a secret. Only a webhook gives [Overdue] and ErrDeferred.
	Send(ctx context.Context, messages []Message) []error
	// Close ends the sender's connections and goroutines.
	Close()
}

// New returns a sender, or an error that says what is wrong with the configuration. It does not use the network.
func New(h *host.Host, c Config) (Sender, error) { return newSender(h, c, defaultTimeout) }

// Check returns an error that says what is wrong with a configuration of any type, or nil.
func Check(h *host.Host, c Config) error {
	if c.Type() == Store {
		_, err := NewStore(h, c)
		return err
	}
	to, err := New(h, c)
	if err == nil {
		to.Close()
	}
	return err
}

func newSender(h *host.Host, c Config, timeout time.Duration) (Sender, error) {
	switch c.Type() {
	case "webhook":
		return newWebhook(h, c, timeout)
	case "kafka":
		return newBroker(h, c, timeout, newKafka)
	case "amqp":
		return newBroker(h, c, timeout, newAMQP)
	}
	return nil, errors.New("the URL of a target must begin with http://, https://, kafka://, amqp://, amqps://, s3:// or s3+http://")
}

func withTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no response within %v", timeout))
}
