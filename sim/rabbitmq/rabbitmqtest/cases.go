package rabbitmqtest

import (
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"
)

// Messages arrive in order, also across batches and if they need several frames.
func testDelivery(t *testing.T, s Service) {
	want := []string{strings.Repeat("large", 40_000)}
	for i := range 150 {
		want = append(want, strconv.Itoa(i))
	}
	sender := Start(t, s.Host, s.Config("delivery"))
	sender.Send(want...)
	sender.Await(t, "sent", len(want))
	var got []string
	for _, m := range s.Take(t, "delivery.info") {
		require.Equal(t, []any{"delivery", "delivery.info", "application/json", "utf-8", amqp.Persistent},
			[]any{m.Exchange, m.RoutingKey, m.ContentType, m.ContentEncoding, m.DeliveryMode})
		got = append(got, Payloads[string](t, m.Body)...)
	}
	require.Equal(t, want, got)
	require.Empty(t, sender.Log())
}

// A consumer can repeat the notifier's declarations only with the same properties.
func testDeclaration(t *testing.T, s Service) {
	quorum := amqp.Table{"x-queue-type": "quorum"}
	for _, c := range []struct {
		name                string
		durable, autoDelete bool
		arguments           amqp.Table
	}{{"transient", false, false, nil}, {"auto-delete", false, true, nil}, {"durable", true, false, nil}, {"quorum", true, false, quorum}} {
		cfg := s.Config(c.name)
		cfg.Durable, cfg.AutoDelete, cfg.QueueArguments = c.durable, c.autoDelete, c.arguments
		sender := Start(t, s.Host, cfg)
		sender.Send("one")
		sender.Await(t, "sent", 1)
		channel := s.Channel(t)
		require.NoError(t, channel.ExchangeDeclare(c.name, "topic", c.durable, c.autoDelete, false, false, nil))
		_, err := channel.QueueDeclare(c.name+".info", c.durable, c.autoDelete, false, false, c.arguments)
		require.NoError(t, err)
		other := quorum
		if c.arguments != nil {
			other = nil
		}
		_, err = channel.QueueDeclare(c.name+".info", true, false, false, false, other)
		require.ErrorContains(t, err, "PRECONDITION_FAILED", c.name)
	}
}

// An exchange and a queue that a consumer has declared differently are used as they are.
func testOtherProperties(t *testing.T, s Service) {
	channel := s.Channel(t)
	require.NoError(t, channel.ExchangeDeclare("existing", "topic", true, false, false, false, nil))
	_, err := channel.QueueDeclare("existing.info", true, false, false, false, nil)
	require.NoError(t, err)
	sender := Start(t, s.Host, s.Config("existing"))
	sender.Send("one")
	sender.Await(t, "sent", 1)
	require.Equal(t, []string{"one"}, s.takePayloads(t, "existing.info"))
	require.Equal(t, 2, strings.Count(sender.Log(), "PRECONDITION_FAILED"))
}

func testDeletedExchange(t *testing.T, s Service) {
	sender := Start(t, s.Host, s.Config("deleted"))
	sender.Send("before")
	sender.Await(t, "sent", 1)
	require.NoError(t, s.Channel(t).ExchangeDelete("deleted", false, false))
	sender.Send("after", "later")
	sender.Await(t, "sent", 3)
	require.Equal(t, []string{"before", "after", "later"}, s.takePayloads(t, "deleted.info"))
	require.Contains(t, sender.Log(), "NOT_FOUND")
}

func testRefusedLogin(t *testing.T, s Service) {
	password, vhost := s.Config("refused"), s.Config("refused")
	password.Brokers[0].Password, vhost.VirtualHost = "wrong-password", "missing"
	senders := map[string]*Sender{"username or password": Start(t, s.Host, password), "NOT_ALLOWED": Start(t, s.Host, vhost)}
	for want, sender := range senders {
		sender.Send("one")
		sender.Await(t, "errors", 1)
		sender.Stop()
		require.Contains(t, sender.Log(), want)
		require.NotContains(t, sender.Log(), "wrong-password")
		require.NotContains(t, sender.Log(), s.Broker.Password)
		require.Equal(t, []int{0, 1}, []int{sender.Count("sent"), sender.Count("dropped")})
	}
}

// During an alarm nothing is confirmed. Afterwards each message arrives once.
func testAlarm(t *testing.T, s Service) {
	sender := Start(t, s.Host, s.Config("alarm"))
	sender.Send("before")
	sender.Await(t, "sent", 1)
	s.SetBlocked(true)
	defer s.SetBlocked(false)
	sender.Send("first") // RabbitMQ blocks a connection after its first message
	time.Sleep(time.Second)
	sender.Send("second")
	time.Sleep(time.Second)
	require.Less(t, sender.Count("sent"), 3)
	s.SetBlocked(false)
	sender.Await(t, "sent", 3)
	require.Equal(t, []string{"before", "first", "second"}, s.takePayloads(t, "alarm.info"))
	require.Zero(t, sender.Count("errors"))
}
