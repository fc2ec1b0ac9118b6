// Package rabbitmqtest is the contract suite that real and simulated RabbitMQ servers must pass.
// It drives them with package oslomessaging, and inspects them with a client of its own.
package rabbitmqtest

import (
	"encoding/json"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"apus/impl/client/oslomessaging"
	"apus/impl/event"
	"apus/impl/host"
)

// Service is a running server.
type Service struct {
	Host        *host.Host
	Broker      oslomessaging.Broker
	VirtualHost string
	// SetBlocked raises or clears a resource alarm.
	SetBlocked func(blocked bool)
}

// Contract checks a server. run runs a case with a Service; cases may share one.
func Contract(t *testing.T, run func(*testing.T, func(*testing.T, Service))) {
	for _, c := range []struct {
		name string
		test func(*testing.T, Service)
	}{
		{"delivery", testDelivery}, {"declaration", testDeclaration}, {"other properties", testOtherProperties},
		{"deleted exchange", testDeletedExchange}, {"refused login", testRefusedLogin}, {"alarm", testAlarm},
	} {
		t.Run(c.name, func(t *testing.T) { run(t, c.test) })
	}
}

// Config returns the configuration of a notifier whose exchange and topic are called name.
func (s Service) Config(name string) oslomessaging.Config {
	return oslomessaging.Config{
		Driver: oslomessaging.DriverMessaging, Exchange: name, Topic: name, QueueSize: 1000,
		Brokers: []oslomessaging.Broker{s.Broker}, VirtualHost: s.VirtualHost,
	}
}

// Channel opens a connection, which is closed when the test ends.
func (s Service) Channel(t *testing.T) *amqp.Channel {
	tcp, err := s.Host.Net.Dial(t.Context(), s.Broker.Addr)
	require.NoError(t, err)
	conn, err := amqp.Open(tcp, amqp.Config{
		SASL: []amqp.Authentication{&amqp.PlainAuth{Username: s.Broker.Username, Password: s.Broker.Password}}, Vhost: s.VirtualHost,
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	channel, err := conn.Channel()
	require.NoError(t, err)
	return channel
}

// Take removes all messages from a queue.
func (s Service) Take(t *testing.T, queue string) (messages []amqp.Delivery) {
	for channel := s.Channel(t); ; {
		m, found, err := channel.Get(queue, true)
		require.NoError(t, err)
		if !found {
			return messages
		}
		messages = append(messages, m)
	}
}

// Payloads returns the payloads of messages in format 1.0.
func Payloads[T any](t *testing.T, bodies ...[]byte) (payloads []T) {
	for _, body := range bodies {
		var m struct{ Payload T }
		require.NoError(t, json.Unmarshal(body, &m))
		payloads = append(payloads, m.Payload)
	}
	return payloads
}

func (s Service) takePayloads(t *testing.T, queue string) (payloads []string) {
	for _, m := range s.Take(t, queue) {
		payloads = append(payloads, Payloads[string](t, m.Body)...)
	}
	return payloads
}

// Sender is a running notifier, with its log and its counters.
type Sender struct {
	// Stop stops the notifier. It is also called when the test ends.
	Stop     func()
	notifier *oslomessaging.Notifier
	mu       sync.Mutex
	log      strings.Builder
	counts   map[string]int
}

// Start starts a notifier.
func Start(t *testing.T, h *host.Host, cfg oslomessaging.Config) *Sender {
	s := &Sender{counts: map[string]int{}}
	own := *h
	own.Log = slog.New(slog.NewTextHandler(s, nil))
	var err error
	s.notifier, err = oslomessaging.New(&own, &event.Sink{Count: func(e event.Count) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.counts[e.Name] += int(e.Value)
	}}, cfg)
	require.NoError(t, err)
	require.NoError(t, s.notifier.Start(t.Context()))
	s.Stop = sync.OnceFunc(func() { s.notifier.Stop(t.Context()) })
	t.Cleanup(s.Stop)
	return s
}

// Send queues a notification for each payload.
func (s *Sender) Send(payloads ...string) {
	for _, payload := range payloads {
		s.notifier.Notify("test", func() any { return payload })
	}
}

// Write appends to the log.
func (s *Sender) Write(line []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Write(line)
}

// Log returns the log so far.
func (s *Sender) Log() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.String()
}

// Count returns the value of a counter.
func (s *Sender) Count(name string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts[name]
}

// Await waits until a counter has reached a value.
func (s *Sender) Await(t *testing.T, name string, value int) {
	t.Helper()
	for waited := host.StartStopwatch(); s.Count(name) < value; time.Sleep(10 * time.Millisecond) {
		require.Less(t, waited.Elapsed(), 2*time.Minute, "%s is %d, not %d\n%s", name, s.Count(name), value, s.Log())
	}
}
