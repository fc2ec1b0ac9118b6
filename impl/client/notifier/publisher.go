package notifier

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"apus/impl/client/tlsconfig"
	"apus/impl/host"
)

const (
	// connectTimeout limits the time to connect, log in and declare the queue.
	connectTimeout = 10 * time.Second
	// heartbeat is the AMQP heartbeat timeout. A broker that is silent for one and a half times
	// as long counts as dead.
	heartbeat = 20 * time.Second
	// slowConfirm is the time after which a missing confirmation is logged.
	slowConfirm  = 10 * time.Second
	closeTimeout = time.Second
	maxFrame     = 128 << 10
)

// publisher sends messages to one of several RabbitMQ nodes, and moves to the next on failure.
type publisher struct {
	cfg  Config
	net  host.Net
	log  *slog.Logger
	tls  *tls.Config // nil without TLS
	next int         // index of the current broker
	link *link       // nil while disconnected
}

// link is a connection with a channel in confirm mode.
type link struct {
	tcp     net.Conn
	conn    *amqp.Connection
	channel *amqp.Channel
	closed  chan *amqp.Error // receives the reason for which the channel was closed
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

func (p *publisher) connect(ctx context.Context, broker Broker) (*link, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, connectTimeout, fmt.Errorf("no response within %v", connectTimeout))
	defer cancel()
	tcp, err := p.net.Dial(ctx, broker.Addr)
	if err != nil {
		return nil, err
	}
	l := &link{tcp: tcp}
	detach := context.AfterFunc(ctx, l.abort)
	if err = p.open(l, broker); !detach() {
		err = context.Cause(ctx)
	}
	if err != nil {
		l.abort()
		return nil, err
	}
	return l, nil
}

func (p *publisher) open(l *link, broker Broker) (err error) {
	stream := l.tcp
	if p.tls != nil {
		settings := p.tls.Clone()
		settings.ServerName, _, _ = net.SplitHostPort(broker.Addr)
		secured := tls.Client(l.tcp, settings)
		if err := secured.Handshake(); err != nil {
			return fmt.Errorf("TLS handshake: %w", err)
		}
		stream = secured
	}
	login := amqp.Authentication(&amqp.PlainAuth{Username: broker.Username, Password: broker.Password})
	if p.cfg.CertificateLogin {
		login = &amqp.ExternalAuth{}
	}
	l.conn, err = amqp.Open(stream, amqp.Config{
		SASL: []amqp.Authentication{login}, Vhost: p.cfg.VirtualHost, Heartbeat: heartbeat, FrameSize: maxFrame,
		Locale: "en_US", Properties: amqp.Table{"product": "apus"},
	})
	if err != nil {
		return fmt.Errorf("logging in to virtual host %q as %q: %w", p.cfg.VirtualHost, broker.Username, err)
	}
	if l.channel, err = l.conn.Channel(); err != nil {
		return err
	}
	if err := p.declare(l); err != nil {
		return fmt.Errorf("declaring exchange %q and queue %q: %w", p.cfg.Exchange, p.cfg.routingKey(), err)
	}
	l.closed = l.channel.NotifyClose(make(chan *amqp.Error, 1))
	return l.channel.Confirm(false)
}

// declare creates the exchange and a queue that is named after the routing key, so that
// notifications are kept until a consumer appears. If they exist with other properties, they are
// used as they are.
func (p *publisher) declare(l *link) error {
	tolerate := func(err error) error {
		if e, ok := errors.AsType[*amqp.Error](err); ok && e.Code == amqp.PreconditionFailed {
			p.log.Warn("using an exchange or a queue whose properties differ from [oslo_messaging_rabbit]", "reason", e.Reason)
			l.channel, err = l.conn.Channel() // the broker has closed the previous one
		}
		return err
	}
	c, queue := p.cfg, p.cfg.routingKey()
	if err := tolerate(l.channel.ExchangeDeclare(c.Exchange, amqp.ExchangeTopic, c.Durable, c.AutoDelete, false, false, nil)); err != nil {
		return err
	}
	_, err := l.channel.QueueDeclare(queue, c.Durable, c.AutoDelete, false, false, c.QueueArguments)
	if err := tolerate(err); err != nil {
		return err
	}
	return l.channel.QueueBind(queue, queue, c.Exchange, false, nil)
}

// publish waits for confirmations as long as the broker sends heartbeats. A broker that is short
// of memory or disk space stops reading, but processes what it has received once it recovers, so
// sending the messages again would duplicate them.
func (p *publisher) publish(ctx context.Context, broker Broker, messages [][]byte) (unconfirmed [][]byte, err error) {
	l := p.link
	defer context.AfterFunc(ctx, l.abort)()
	defer time.AfterFunc(slowConfirm, func() {
		p.log.Warn("RabbitMQ has not confirmed notifications; check it for a memory or disk alarm", "broker", broker.Addr, "after", slowConfirm)
	}).Stop()
	var pending []*amqp.DeferredConfirmation
	for _, body := range messages {
		var confirmation *amqp.DeferredConfirmation
		confirmation, err = l.channel.PublishWithDeferredConfirm(p.cfg.Exchange, p.cfg.routingKey(), false, false, amqp.Publishing{
			ContentType: "application/json", ContentEncoding: "utf-8", DeliveryMode: amqp.Persistent, Body: body,
		})
		if err != nil {
			break
		}
		pending = append(pending, confirmation)
	}
	for i, body := range messages {
		if i >= len(pending) || !confirmed(ctx, pending[i]) {
			unconfirmed = append(unconfirmed, body)
		}
	}
	switch {
	case len(unconfirmed) == 0:
		return nil, nil
	case ctx.Err() != nil:
		err = fmt.Errorf("no confirmation within %v of the shutdown", FlushTimeout)
	case len(l.closed) > 0:
		err = <-l.closed
	case err == nil:
		err = errors.New("the broker rejected messages; check the length limit of the queue")
	}
	return unconfirmed, err
}

func confirmed(ctx context.Context, c *amqp.DeferredConfirmation) bool {
	select {
	case <-c.Done():
	case <-ctx.Done():
	}
	return c.Acked()
}

func (p *publisher) close() {
	if l := p.link; l != nil {
		p.link = nil
		defer l.abort()
		defer time.AfterFunc(closeTimeout, l.abort).Stop()
		_ = l.conn.Close() // unconfirmed messages are sent again or counted as dropped
	}
}

// abort interrupts all operations, and ends the goroutines of the AMQP library.
func (l *link) abort() { _ = l.tcp.Close() }
