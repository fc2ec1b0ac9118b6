package oslomessaging

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"apus/impl/client/amqp"
	"apus/impl/client/tlsconfig"
	"apus/impl/host"
)

// slowConfirm is the time after which a missing confirmation is logged.
const slowConfirm = 10 * time.Second

// publisher sends messages to one of several RabbitMQ nodes, and moves to the next on failure.
type publisher struct {
	cfg  Config
	net  host.Net
	log  *slog.Logger
	tls  *tls.Config     // nil without TLS
	next int             // index of the current broker
	link *amqp.Publisher // nil while disconnected
}

func newPublisher(h *host.Host, cfg Config) (*publisher, error) {
	p := &publisher{cfg: cfg, net: h.Net, log: h.Log}
	if len(cfg.Brokers) > 1 {
		p.next = rand.IntN(len(cfg.Brokers)) // spreads the proxies over the brokers
	}
	if !cfg.TLS {
		return p, nil
	}
	var err error
	if p.tls, err = tlsconfig.Load(h, cfg.TLSFiles); err != nil {
		return nil, fmt.Errorf("TLS files for RabbitMQ: %w", err)
	}
	if cfg.IgnoreHostName {
		tlsconfig.IgnoreHostName(p.tls)
	}
	return p, nil
}

func (p *publisher) send(ctx context.Context, messages [][]byte) (unconfirmed [][]byte, err error) {
	broker := p.cfg.Brokers[p.next]
	if p.link == nil {
		p.link, err = p.connect(ctx, broker)
	}
	if err == nil {
		messages, err = p.publish(ctx, broker, messages)
	}
	if err == nil {
		return nil, nil
	}
	p.close()
	p.next = (p.next + 1) % len(p.cfg.Brokers)
	return messages, fmt.Errorf("RabbitMQ at %s: %w", broker.Addr, err)
}

// connect declares the exchange and a queue that is named after the routing key, so that
// notifications are kept until a consumer appears. If they exist with other properties, they are
// used as they are.
func (p *publisher) connect(ctx context.Context, broker Broker) (*amqp.Publisher, error) {
	c := p.cfg
	return amqp.Connect(ctx, p.net, amqp.Config{
		Addr: broker.Addr, VirtualHost: c.VirtualHost, Username: broker.Username, Password: broker.Password,
		TLS: p.tls, CertificateLogin: c.CertificateLogin, ExchangeType: amqp091.ExchangeTopic, RoutingKey: c.routingKey(),
		Exchange: amqp.Declaration{Name: c.Exchange, Durable: c.Durable, AutoDelete: c.AutoDelete},
		Queue:    amqp.Declaration{Name: c.routingKey(), Durable: c.Durable, AutoDelete: c.AutoDelete, Arguments: c.QueueArguments},
		Tolerate: func(e *amqp091.Error) bool {
			if e.Code != amqp091.PreconditionFailed {
				return false
			}
			p.log.Warn("using an exchange or a queue whose properties differ from [oslo_messaging_rabbit]", "reason", e.Reason)
			return true
		},
	})
}

// publish waits for confirmations as long as the broker sends heartbeats. A broker that is short
// of memory or disk space stops reading, but processes what it has received once it recovers, so
// sending the messages again would duplicate them.
func (p *publisher) publish(ctx context.Context, broker Broker, messages [][]byte) (unconfirmed [][]byte, err error) {
	defer time.AfterFunc(slowConfirm, func() {
		p.log.Warn("RabbitMQ has not confirmed notifications; check it for a memory or disk alarm", "broker", broker.Addr, "after", slowConfirm)
	}).Stop()
	var batch []amqp091.Publishing
	for _, body := range messages {
		batch = append(batch, amqp091.Publishing{ContentType: "application/json", ContentEncoding: "utf-8", Body: body})
	}
	for i, failure := range p.link.Publish(ctx, batch) {
		if failure != nil {
			unconfirmed, err = append(unconfirmed, messages[i]), failure
		}
	}
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("no confirmation within %v of the shutdown", FlushTimeout)
	}
	return unconfirmed, err
}

func (p *publisher) close() {
	if l := p.link; l != nil {
		p.link = nil
		l.Close()
	}
}
