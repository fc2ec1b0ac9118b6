package target

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/rabbitmq/amqp091-go"

	"apus/impl/client/amqp"
	"apus/impl/host"
)

// maxAMQPName is the protocol's limit on the bytes of a name.
const maxAMQPName = 255

// amqpProducer publishes to one exchange with one routing key.
type amqpProducer struct {
	net       host.Net
	cfg       amqp.Config
	publisher *amqp.Publisher // nil while disconnected
}

func newAMQP(n host.Net, u *brokerURL, settings *tls.Config) producer {
	c := amqp.Config{
		Addr: u.addrs[0], VirtualHost: cmp.Or(u.path, "/"), Username: u.user, Password: u.password, TLS: settings,
		Exchange:     amqp.Declaration{Name: u.text("exchange"), Durable: u.bool("durable", true), AutoDelete: u.bool("auto_delete", false)},
		ExchangeType: u.choice("exchange_type", "direct", "fanout", "topic", "headers"),
		Queue:        amqp.Declaration{Name: u.text("queue"), Durable: true},
		Mandatory:    u.bool("mandatory", true),
		// The exchange or the queue exists with other properties, or the user may only publish.
		Tolerate: func(e *amqp091.Error) bool {
			return e.Code == amqp091.PreconditionFailed || e.Code == amqp091.AccessRefused
		},
	}
	if c.RoutingKey = cmp.Or(u.text("routing_key"), c.Queue.Name); u.user == "" && u.password == "" {
		c.Username, c.Password = "guest", "guest"
	}
	switch longest := max(len(c.VirtualHost), len(c.Exchange.Name), len(c.Queue.Name), len(c.RoutingKey)); {
	case len(u.addrs) > 1:
		u.fail("the URL has %d addresses; an AMQP target has one, such as that of a load balancer", len(u.addrs))
	case longest > maxAMQPName:
		u.fail("the virtual host, exchange, queue or routing key has %d bytes; use at most %d", longest, maxAMQPName)
	case c.Exchange.Name != "":
	case c.RoutingKey == "":
		u.fail("the URL names no destination; add ?queue=NAME or ?exchange=NAME")
	case c.Queue.Name != "" && c.Queue.Name != c.RoutingKey:
		u.fail("the default exchange cannot route the key %q to the queue %q; add exchange=NAME, or remove routing_key", c.RoutingKey, c.Queue.Name)
	}
	return &amqpProducer{net: n, cfg: c}
}

func (a *amqpProducer) produce(ctx context.Context, batch []Message) []error {
	if a.publisher == nil || a.publisher.IsClosed() {
		a.Close()
		var err error
		if a.publisher, err = amqp.Connect(ctx, a.net, a.cfg); err != nil {
			return slices.Repeat([]error{err}, len(batch))
		}
	}
	messages := make([]amqp091.Publishing, len(batch))
	for i, m := range batch {
		messages[i] = amqp091.Publishing{ContentType: "application/json", Headers: minioHeaders(m), Body: m.Body}
	}
	return a.publisher.Publish(ctx, messages)
}

// minioHeaders returns the headers by which a headers exchange routes a message in MinIO's shape, and nil for any other.
func minioHeaders(m Message) amqp091.Table {
	var body struct{ EventName string }
	if json.Unmarshal(m.Body, &body) != nil || body.EventName == "" {
		return nil
	}
	bucket, _, _ := strings.Cut(m.Key, "/")
	return amqp091.Table{"minio-bucket": bucket, "minio-event": body.EventName}
}

func (a *amqpProducer) isTooLarge(err error) bool { return errors.Is(err, amqp.ErrTooLarge) }

func (a *amqpProducer) Close() {
	if p := a.publisher; p != nil {
		a.publisher = nil
		p.Close()
	}
}
