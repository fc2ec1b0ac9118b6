package target

import (
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"time"

	"apus/impl/client/amqp"
	"apus/impl/host"
)

// batchSize is the number of messages that wait for a broker's acknowledgement at once.
const batchSize = amqp.MaxBatch

// producer is the protocol of a broker.
type producer interface {
	// produce connects if necessary, and returns an error for each message, promptly after ctx has ended.
	produce(ctx context.Context, batch []Message) []error
	// isTooLarge reports whether an error is due to the size of the batch, or of any of its messages.
	isTooLarge(error) bool
	// Close disconnects, until the next produce.
	Close()
}

// broker sends messages in batches.
type broker struct {
	producer
	timeout time.Duration
}

// newBroker calls create, which records the errors in its parameters in u.
func newBroker(h *host.Host, c Config, timeout time.Duration, create func(n host.Net, u *brokerURL, settings *tls.Config) producer) (Sender, error) {
	u, err := parseBrokerURL(c.URL)
	if err != nil {
		return nil, err
	}
	hasTLS := u.scheme == "amqps" || u.scheme == "kafka" && u.bool("tls", false)
	settings, err := c.tls(h, u.bool("insecure", false))
	switch {
	case err != nil:
		return nil, err
	case c.Token != "":
		u.fail("only a webhook has a token; put the broker's user and password into the URL")
	case c.CA != "" && !hasTLS:
		u.fail("the target has a CA, but its URL does not select TLS; use amqps:// for AMQP, or tls=true for Kafka")
	case !hasTLS:
		settings = nil
	}
	p := create(h.Net, u, settings)
	if err := u.check(); err != nil {
		return nil, err
	}
	return &broker{p, timeout}, nil
}

// Send implements Sender. It stops at the first error other than a rejection.
func (b *broker) Send(ctx context.Context, messages []Message) (errs []error) {
	for batch := range slices.Chunk(messages, batchSize) {
		results, unavailable := b.send(ctx, batch)
		if errs = append(errs, results...); unavailable != nil {
			return append(errs, slices.Repeat([]error{unavailable}, len(messages)-len(errs))...)
		}
	}
	return errs
}

// send sends one batch. A message that is too large makes its neighbours fail too, so it sends each of those again alone.
func (b *broker) send(ctx context.Context, batch []Message) (errs []error, unavailable error) {
	errs = b.attempt(ctx, batch)
	for i := range errs {
		if b.isTooLarge(errs[i]) && unavailable != nil {
			errs[i] = unavailable
		} else if b.isTooLarge(errs[i]) {
			errs[i] = b.attempt(ctx, batch[i:i+1])[0]
		}
		if b.isTooLarge(errs[i]) {
			errs[i] = fmt.Errorf("%w: %w", ErrRejected, errs[i])
		} else if errs[i] != nil {
			unavailable = errs[i]
		}
	}
	if unavailable != nil {
		b.Close() // a new connection declares the exchange or creates the topic again
	}
	return errs, unavailable
}

func (b *broker) attempt(ctx context.Context, batch []Message) []error {
	if ctx.Err() != nil {
		return slices.Repeat([]error{context.Cause(ctx)}, len(batch))
	}
	ctx, cancel := withTimeout(ctx, b.timeout)
	defer cancel()
	return b.produce(ctx, batch)
}
