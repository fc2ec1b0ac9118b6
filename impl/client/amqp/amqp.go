// Package amqp publishes persistent messages to an AMQP 0-9-1 broker such as RabbitMQ, and waits for publisher confirms.
package amqp

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"apus/impl/host"
)

const (
	// MaxBatch limits the messages of one Publish.
	MaxBatch = 256
	// connectTimeout limits the time to connect, log in and declare the queue.
	connectTimeout = 10 * time.Second
	// heartbeat is the AMQP heartbeat timeout. A broker that is silent for one and a half times
	// as long counts as dead.
	heartbeat    = 20 * time.Second
	closeTimeout = time.Second
	maxFrame     = 128 << 10
)

// Config describes a broker, and where it routes the messages.
type Config struct {
	Addr, VirtualHost, Username, Password string
	// TLS may be nil. CertificateLogin identifies the user by its client certificate instead of a password.
	TLS              *tls.Config
	CertificateLogin bool

	// Exchange and Queue are declared if they have a name. Without one, the exchange is the default exchange.
	Exchange, Queue          Declaration
	ExchangeType, RoutingKey string
	// Mandatory makes it an error that no queue gets a message.
	Mandatory bool
	// Tolerate reports whether to go on after the broker has refused a declaration.
	Tolerate func(*amqp091.Error) bool
}

// Declaration describes an exchange or a queue.
type Declaration struct {
	Name                string
	Durable, AutoDelete bool
	Arguments           amqp091.Table
}

// ErrTooLarge means that the broker has closed the channel because of the size of some message of the batch.
var ErrTooLarge = errors.New("a message is too large")

// Publisher is a connection with a channel in confirm mode. One goroutine uses it, and closes it after any error.
type Publisher struct {
	cfg      Config
	tcp      net.Conn
	conn     *amqp091.Connection
	channel  *amqp091.Channel
	closed   chan *amqp091.Error // receives the reason for which the channel was closed
	returned chan amqp091.Return // has room for a batch, because the library drops what does not fit
}

// Connect logs in, and declares the exchange and the queue.
func Connect(ctx context.Context, n host.Net, cfg Config) (*Publisher, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, connectTimeout, fmt.Errorf("no response within %v", connectTimeout))
	defer cancel()
	tcp, err := n.Dial(ctx, cfg.Addr)
	if err != nil {
		return nil, err
	}
	p := &Publisher{cfg: cfg, tcp: tcp}
	detach := context.AfterFunc(ctx, p.abort)
	if err = p.open(); !detach() {
		err = context.Cause(ctx)
	}
	if err != nil {
		p.abort()
		return nil, err
	}
	return p, nil
}

func (p *Publisher) open() (err error) {
	c, stream := p.cfg, p.tcp
	if c.TLS != nil {
		settings := c.TLS.Clone()
		settings.ServerName, _, _ = net.SplitHostPort(c.Addr)
		secured := tls.Client(p.tcp, settings)
		if err := secured.Handshake(); err != nil {
			return fmt.Errorf("TLS handshake: %w", err)
		}
		stream = secured
	}
	login := amqp091.Authentication(&amqp091.PlainAuth{Username: c.Username, Password: c.Password})
	if c.CertificateLogin {
		login = &amqp091.ExternalAuth{}
	}
	p.conn, err = amqp091.Open(stream, amqp091.Config{
		SASL: []amqp091.Authentication{login}, Vhost: c.VirtualHost, Heartbeat: heartbeat, FrameSize: maxFrame,
		Locale: "en_US", Properties: amqp091.Table{"product": "apus"},
	})
	if err != nil {
		return fmt.Errorf("logging in to virtual host %q as %q: %w", c.VirtualHost, c.Username, err)
	}
	if p.channel, err = p.conn.Channel(); err != nil {
		return err
	}
	if err := p.declare(); err != nil {
		return fmt.Errorf("declaring exchange %q and queue %q: %w", c.Exchange.Name, c.Queue.Name, err)
	}
	p.closed = p.channel.NotifyClose(make(chan *amqp091.Error, 1))
	p.returned = p.channel.NotifyReturn(make(chan amqp091.Return, MaxBatch))
	return p.channel.Confirm(false)
}

func (p *Publisher) declare() (err error) {
	tolerate := func(err error) error {
		if e, ok := errors.AsType[*amqp091.Error](err); ok && p.cfg.Tolerate(e) {
			p.channel, err = p.conn.Channel() // the broker has closed the previous one
		}
		return err
	}
	x, q := p.cfg.Exchange, p.cfg.Queue
	if x.Name != "" {
		err = tolerate(p.channel.ExchangeDeclare(x.Name, p.cfg.ExchangeType, x.Durable, x.AutoDelete, false, false, x.Arguments))
	}
	if err != nil || q.Name == "" {
		return err
	}
	_, err = p.channel.QueueDeclare(q.Name, q.Durable, q.AutoDelete, false, false, q.Arguments)
	if err = tolerate(err); err != nil || x.Name == "" { // the default exchange has a binding for each queue
		return err
	}
	return p.channel.QueueBind(q.Name, p.cfg.RoutingKey, x.Name, false, nil)
}

// Publish returns an error for each of at most MaxBatch messages, which is nil only if the broker has confirmed it. It waits
// until ctx ends, as long as the broker sends heartbeats.
func (p *Publisher) Publish(ctx context.Context, messages []amqp091.Publishing) []error {
	defer context.AfterFunc(ctx, p.abort)()
	var pending []*amqp091.DeferredConfirmation
	var writeErr error
	for _, m := range messages {
		m.DeliveryMode = amqp091.Persistent
		confirmation, err := p.channel.PublishWithDeferredConfirm(p.cfg.Exchange.Name, p.cfg.RoutingKey, p.cfg.Mandatory, false, m)
		if writeErr = err; err != nil {
			break
		}
		pending = append(pending, confirmation)
	}
	confirmed := make([]bool, len(messages))
	for i, c := range pending {
		confirmed[i], _ = c.WaitContext(ctx) // failure reports the end of ctx
	}
	// A broker returns an unroutable message and then confirms it. The library reports both in that order.
	unroutable := map[string]bool{}
	for len(p.returned) > 0 {
		unroutable[string((<-p.returned).Body)] = true
	}
	errs := make([]error, len(messages))
	var failure error
	for i, m := range messages {
		switch {
		case unroutable[string(m.Body)]:
			errs[i] = fmt.Errorf("exchange %q routes the key %q to no queue; bind one", p.cfg.Exchange.Name, p.cfg.RoutingKey)
		case !confirmed[i]:
			if failure == nil {
				failure = p.failure(ctx, writeErr)
			}
			errs[i] = failure
		}
	}
	return errs
}

// failure returns the reason for a missing confirmation.
func (p *Publisher) failure(ctx context.Context, writeErr error) error {
	var reason *amqp091.Error
	if p.channel.IsClosed() { // the library sets that before it sends the reason
		select {
		case reason = <-p.closed:
		case <-ctx.Done():
		}
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case reason != nil && reason.Code == amqp091.PreconditionFailed && strings.Contains(reason.Reason, "message size"):
		return fmt.Errorf("%w: %w", ErrTooLarge, reason)
	case reason != nil:
		return reason
	case writeErr != nil:
		return writeErr
	}
	return errors.New("the broker rejected messages; check the length limit of the queue")
}

// IsClosed reports whether the broker has closed the channel, or the connection has failed.
func (p *Publisher) IsClosed() bool { return p.channel.IsClosed() }

// Close closes the connection, within closeTimeout.
func (p *Publisher) Close() {
	defer p.abort()
	defer time.AfterFunc(closeTimeout, p.abort).Stop()
	_ = p.conn.Close() // Publish has reported all unconfirmed messages
}

// abort interrupts all operations, and ends the goroutines of the AMQP library.
func (p *Publisher) abort() { _ = p.tcp.Close() }
