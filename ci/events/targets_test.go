package events

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"apus/ci/interop/peer"
	"apus/impl/client/target"
)

// receiver is a running target.
type receiver struct {
	url         string
	stop, start func()
	// take returns the messages that have arrived since the last call. It is not called before the last start.
	take func() []target.Message
}

func startWebhook(t *testing.T) receiver {
	var down atomic.Bool
	var mu sync.Mutex
	var got []target.Message
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil || down.Load() {
			panic(http.ErrAbortHandler)
		}
		mu.Lock()
		defer mu.Unlock()
		got = append(got, target.Message{Body: body})
	}))
	t.Cleanup(s.Close)
	return receiver{s.URL + "/events", func() { down.Store(true) }, func() { down.Store(false) }, func() (taken []target.Message) {
		mu.Lock()
		defer mu.Unlock()
		taken, got = got, nil
		return taken
	}}
}

// startKafka starts three brokers of kfake in this process. They keep their records in files.
func startKafka(t *testing.T) receiver {
	var numbers [3]int
	for i := range numbers {
		numbers[i], _ = strconv.Atoi(freePort(t))
	}
	var cluster *kfake.Cluster
	dir := t.TempDir()
	start := func() {
		var err error
		cluster, err = kfake.NewCluster(kfake.Ports(numbers[:]...), kfake.DataDir(dir), kfake.AllowAutoTopicCreation())
		require.NoError(t, err)
	}
	start()
	t.Cleanup(func() { cluster.Close() })
	addrs := cluster.ListenAddrs()
	consumer := sync.OnceValue(func() *kgo.Client {
		c, err := kgo.NewClient(kgo.SeedBrokers(addrs...), kgo.ConsumeTopics("events"))
		require.NoError(t, err)
		t.Cleanup(c.Close)
		return c
	})
	return receiver{"kafka://" + addrs[0] + "," + addrs[1] + "/events", func() { cluster.Close() }, start, func() (taken []target.Message) {
		for {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			records := consumer().PollFetches(ctx).Records()
			if cancel(); len(records) == 0 {
				return taken
			}
			for _, r := range records {
				taken = append(taken, target.Message{Key: string(r.Key), Body: r.Value})
			}
		}
	}}
}

const (
	maxMessageSize = 100_000
	rabbitConf     = `listeners.tcp.1 = 127.0.0.1:%s
default_user = apus
default_pass = secret
max_message_size = %d
log.console = true
log.file = false
`
)

type rabbit struct{ *process }

func startRabbitMQ(t *testing.T) rabbit {
	dir, port, epmd := t.TempDir(), freePort(t), freePort(t)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "rabbitmq.conf"), fmt.Appendf(nil, rabbitConf, port, maxMessageSize), 0o600))
	mapper, server := peer.RabbitMQ(dir, epmd, freePort(t))
	startProcess(t, epmd, mapper...)
	return rabbit{startProcess(t, port, server...)}
}

func (r rabbit) url(query string) string { return "amqp://apus:secret@" + r.addr + "/?" + query }

func (r rabbit) take(queue string) (taken []target.Message) {
	conn, err := amqp091.Dial(r.url(""))
	require.NoError(r.t, err)
	defer conn.Close()
	channel, err := conn.Channel()
	require.NoError(r.t, err)
	for {
		m, found, err := channel.Get(queue, true)
		if require.NoError(r.t, err); !found {
			return taken
		}
		taken = append(taken, target.Message{Body: m.Body})
	}
}

// receiver stops RabbitMQ with SIGKILL, so that only confirmed and persistent messages are sure to remain.
func (r rabbit) receiver() receiver {
	return receiver{r.url("exchange=s3&queue=events"), func() { r.daemon.Kill() }, r.start, func() []target.Message { return r.take("events") }}
}

// TestRabbitMQ checks the responses that the unit tests of package target get from a simulated broker.
func TestRabbitMQ(t *testing.T) {
	r := startRabbitMQ(t)
	send := func(url string, bodies ...[]byte) []error {
		s, err := target.New(realHost, target.Config{URL: url})
		require.NoError(t, err)
		defer s.Close()
		var messages []target.Message
		for _, body := range bodies {
			messages = append(messages, target.Message{Key: "b/k", Body: body})
		}
		return s.Send(t.Context(), messages)
	}
	small := []byte(`{"EventName":"s3:ObjectCreated:Put"}`)
	for _, query := range []string{
		"queue=q", "routing_key=q", "exchange=amq.topic&queue=q&routing_key=a.b", "exchange=f&exchange_type=fanout&queue=q",
		"exchange=f&durable=false", "exchange=h&exchange_type=headers&auto_delete=true&queue=q",
	} {
		require.NoError(t, send(r.url(query), small)[0], query)
		require.Len(t, r.take("q"), 1, query)
	}
	require.ErrorContains(t, send(r.url("exchange=unbound"), small)[0], "no queue")
	require.NoError(t, send(r.url("exchange=unbound&mandatory=false"), small)[0])
	require.ErrorContains(t, send("amqp://apus:wrong@"+r.addr+"?queue=q", small)[0], "username or password")
	require.ErrorContains(t, send("amqp://apus:secret@"+r.addr+"/missing?queue=q", small)[0], "NOT_ALLOWED")

	errs := send(r.url("queue=q"), []byte("before"), make([]byte, maxMessageSize+1), []byte("after"))
	require.ErrorIs(t, errs[1], target.ErrRejected)
	require.Equal(t, []error{nil, nil}, []error{errs[0], errs[2]})
	require.Subset(t, r.take("q"), []target.Message{{Body: []byte("before")}, {Body: []byte("after")}})
}
