package target

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"apus/impl/host"
)

const (
	// kafkaDialTimeout leaves time for the other brokers of the URL.
	kafkaDialTimeout = 5 * time.Second
	// The client repeats a record kafkaRetries times, kafkaBackoff apart. That covers the creation of a topic and the move of
	// a leader. The caller repeats it after that, and can show the error meanwhile.
	kafkaRetries = 4
	kafkaBackoff = 250 * time.Millisecond
)

var validTopic = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`)

// kafkaProducer produces records for one topic. Kafka's usual hash of the key selects the partition.
type kafkaProducer struct {
	net     host.Net
	tls     *tls.Config // nil without TLS
	options []kgo.Opt
	client  *kgo.Client // nil while disconnected
	stop    func()      // closes client, once
	// connectErr is why a connection has last failed during this batch. The client does not always report that.
	connectErr atomic.Pointer[error]
}

func newKafka(n host.Net, u *brokerURL, settings *tls.Config) producer {
	k := &kafkaProducer{net: n, tls: settings}
	k.options = []kgo.Opt{
		kgo.SeedBrokers(u.addrs...), kgo.Dialer(k.dial), kgo.WithHooks(k), kgo.ClientID("apus"), kgo.DisableClientMetrics(),
		kgo.DefaultProduceTopic(u.path), kgo.AllowAutoTopicCreation(), kgo.RequiredAcks(kgo.AllISRAcks()),
		// Events can be repeated anyway, and idempotence needs a further permission. One request at a time keeps the order.
		kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(1),
		kgo.ProducerBatchCompression(kgo.NoCompression()), // some consumers need an extra library for each codec
		kgo.RecordRetries(kafkaRetries), kgo.MetadataMinAge(kafkaBackoff), kgo.RetryBackoffFn(func(int) time.Duration { return kafkaBackoff }),
	}
	mechanism := u.choice("sasl", "plain", "scram-sha-256", "scram-sha-512")
	switch {
	case !validTopic.MatchString(u.path) || u.path == "." || u.path == "..":
		u.fail("the topic %.64q is invalid; use kafka://host:port/TOPIC, with 1 to 249 letters, digits and ._-", u.path)
	case u.user != "" && u.password != "":
		login := scram.Auth{User: u.user, Pass: u.password}
		k.options = append(k.options, kgo.SASL(map[string]sasl.Mechanism{
			"plain":         plain.Auth{User: u.user, Pass: u.password}.AsMechanism(),
			"scram-sha-256": login.AsSha256Mechanism(), "scram-sha-512": login.AsSha512Mechanism(),
		}[mechanism]))
	case u.user != "" || u.password != "" || u.query.Get("sasl") != "":
		u.fail("sasl=%s needs a user and a password; use kafka://user:password@host:port/TOPIC", mechanism)
	}
	return k
}

// dial connects to a broker of the URL, or to one that those have named.
func (k *kafkaProducer) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, kafkaDialTimeout)
	defer cancel()
	tcp, err := k.net.Dial(ctx, addr)
	if err != nil || k.tls == nil {
		return tcp, err
	}
	settings := k.tls.Clone()
	settings.ServerName, _, _ = net.SplitHostPort(addr)
	secured := tls.Client(tcp, settings)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = tcp.Close() // has no data
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}
	return secured, nil
}

var _ kgo.HookBrokerConnect = (*kafkaProducer)(nil)

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (k *kafkaProducer) OnBrokerConnect(b kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err != nil && !errors.Is(err, kgo.ErrClientClosed) && !errors.Is(err, context.Canceled) {
		k.connectErr.Store(new(fmt.Errorf("connecting and logging in to %s:%d: %w", b.Host, b.Port, err)))
	}
}

func (k *kafkaProducer) produce(ctx context.Context, batch []Message) []error {
	if k.client == nil {
		client, err := kgo.NewClient(k.options...)
		if err != nil {
			return slices.Repeat([]error{err}, len(batch))
		}
		k.client, k.stop = client, sync.OnceFunc(client.Close)
	}
	k.connectErr.Store(nil)
	records, index := make([]*kgo.Record, len(batch)), map[*kgo.Record]int{}
	for i, m := range batch {
		records[i] = &kgo.Record{Key: []byte(m.Key), Value: m.Body}
		index[records[i]] = i
	}
	detach := context.AfterFunc(ctx, k.stop) // a context does not interrupt a request that has been sent
	results := k.client.ProduceSync(ctx, records...)
	if !detach() {
		k.Close()
	}
	errs := make([]error, len(batch))
	for _, r := range results { // in the order of the responses
		errs[index[r.Record]] = k.explain(ctx, r.Err)
	}
	return errs
}

func (k *kafkaProducer) explain(ctx context.Context, err error) error {
	if err == nil || k.isTooLarge(err) {
		return err
	} else if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	switch connectErr := k.connectErr.Load(); {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return fmt.Errorf("the topic does not exist, and the broker has not created it: %w", err)
	case connectErr != nil && ctx.Err() != nil: // that may be another broker than the silent one
		return fmt.Errorf("%w; %w", err, *connectErr)
	case connectErr != nil && !errors.As(err, new(*kerr.Error)):
		return *connectErr
	}
	return err
}

func (k *kafkaProducer) isTooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

func (k *kafkaProducer) Close() {
	if k.client != nil {
		k.client = nil
		k.stop()
	}
}
