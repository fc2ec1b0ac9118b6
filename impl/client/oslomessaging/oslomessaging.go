// Package oslomessaging sends notifications as the Python library oslo.messaging does: to RabbitMQ,
// or to the log.
//
// Callers never wait. Notifications go into a bounded queue, and are dropped and counted when it
// is full. One goroutine publishes them in batches, and repeats those that the broker has not
// confirmed. A consumer may therefore receive a notification twice, with the same message_id.
//
// The counters sent, dropped and errors are emitted under Config.Scope.
package oslomessaging

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/panics"
)

const (
	// maxBatch limits the unconfirmed messages. A batch fits into the buffers of a connection.
	maxBatch = 64
	// After a failure the sender pauses for minPause. The pause doubles up to maxPause.
	minPause = 100 * time.Millisecond
	maxPause = 30 * time.Second
	// FlushTimeout limits the time that Stop spends sending queued notifications.
	FlushTimeout = 3 * time.Second
	// flushFailures is the number of failures after which Stop gives up. The first may be due to
	// an idle connection that has broken.
	flushFailures = 2
	// dropLogInterval is the least time between two log lines about dropped notifications.
	dropLogInterval = time.Minute
)

// Notifier queues and sends notifications.
type Notifier struct {
	cfg    Config
	clock  host.Clock
	log    *slog.Logger
	events *event.Sink
	out    output
	queue  chan notification

	unlogged atomic.Int64  // dropped notifications that are not in the log yet
	dropped  chan struct{} // signals that unlogged has grown
	stopping chan struct{}
	abort    context.CancelFunc // nil before Start
	running  sync.WaitGroup
}

// output is where messages go. Only the sending goroutine uses it.
type output interface {
	// send returns the messages that may not have arrived, and an error if there are any.
	send(ctx context.Context, messages [][]byte) (unconfirmed [][]byte, err error)
	close()
}

// New returns a notifier. It reads the TLS files, but does not use the network.
func New(h *host.Host, events *event.Sink, cfg Config) (*Notifier, error) {
	n := &Notifier{
		cfg: cfg, clock: h.Clock, log: h.Log, events: events, out: logOutput{h.Log},
		queue: make(chan notification, cfg.QueueSize), dropped: make(chan struct{}, 1), stopping: make(chan struct{}),
	}
	var err error
	if cfg.Driver != DriverLog {
		n.out, err = newPublisher(h, cfg)
	}
	return n, err
}

// Notify queues a notification with the priority INFO. payload is called later, on another
// goroutine, and its result is sent as JSON.
func (n *Notifier) Notify(eventType string, payload func() any) {
	select {
	case n.queue <- notification{eventType, n.clock.Now(), payload}:
	default:
		n.drop(1)
	}
}

// Start starts sending. The first connection is made for the first notification.
func (n *Notifier) Start(ctx context.Context) error {
	ctx, n.abort = context.WithCancel(context.WithoutCancel(ctx))
	n.running.Go(func() { n.run(ctx) })
	n.running.Go(n.logDrops)
	return nil
}

// Stop sends what it can within FlushTimeout, and drops the rest.
func (n *Notifier) Stop(context.Context) {
	if n.abort == nil {
		return
	}
	defer n.abort()
	defer time.AfterFunc(FlushTimeout, n.abort).Stop()
	close(n.stopping)
	n.running.Wait()
	n.logUnlogged()
}

func (n *Notifier) run(ctx context.Context) {
	defer n.closeOutput()
	var batch [][]byte
	pause, failuresLeft := minPause, flushFailures
	for failuresLeft > 0 && ctx.Err() == nil {
		if batch = n.fill(batch); len(batch) == 0 {
			return
		}
		unconfirmed, err := n.send(ctx, batch)
		n.count("sent", len(batch)-len(unconfirmed))
		if batch = unconfirmed; err == nil {
			pause = minPause
			continue
		}
		n.count("errors", 1)
		n.log.Error("cannot send notifications", "error", err, "waiting", len(batch)+len(n.queue))
		select {
		case <-n.stopping:
			failuresLeft--
		case <-time.After(pause):
			pause = min(2*pause, maxPause)
		}
	}
	n.drop(len(batch) + len(n.queue))
}

// send is like output.send. After a panic, the whole batch is unconfirmed and the connection is closed.
func (n *Notifier) send(ctx context.Context, batch [][]byte) (unconfirmed [][]byte, err error) {
	if p := panics.Catch(n.log, "sending notifications", func() error { unconfirmed, err = n.out.send(ctx, batch); return nil }); p != nil {
		n.closeOutput()
		return batch, p
	}
	return unconfirmed, err
}

func (n *Notifier) closeOutput() { panics.Run(n.log, "closing the notifier's connection", n.out.close) }

// add appends a notification to a batch, or drops it if it cannot be encoded.
func (n *Notifier) add(batch [][]byte, m notification) [][]byte {
	if panics.Catch(n.log, "encoding a notification", func() error { batch = append(batch, m.encode(n.cfg)); return nil }) != nil {
		n.count("dropped", 1)
	}
	return batch
}

// fill adds queued notifications to a batch. If there are none it waits for one, unless the
// notifier is stopping.
func (n *Notifier) fill(batch [][]byte) [][]byte {
	for stopping := false; len(batch) == 0 && !stopping; {
		select {
		case first := <-n.queue:
			batch = n.add(batch, first)
		case <-n.stopping:
			stopping = true
		}
	}
	for len(batch) < maxBatch && len(n.queue) > 0 {
		batch = n.add(batch, <-n.queue)
	}
	return batch
}

func (n *Notifier) count(name string, value int) {
	if value > 0 {
		n.events.EmitCount(event.Count{Scope: n.cfg.Scope, Name: name, Value: int64(value)})
	}
}

func (n *Notifier) drop(notifications int) {
	n.count("dropped", notifications)
	n.unlogged.Add(int64(notifications))
	select {
	case n.dropped <- struct{}{}:
	default:
	}
}

func (n *Notifier) logDrops() {
	for {
		select {
		case <-n.dropped:
		case <-n.stopping:
			return
		}
		n.logUnlogged()
		select {
		case <-time.After(dropLogInterval):
		case <-n.stopping:
			return
		}
	}
}

func (n *Notifier) logUnlogged() {
	if dropped := n.unlogged.Swap(0); dropped > 0 {
		n.log.Warn("dropped notifications that could not be sent in time", "count", dropped, "send_queue_size", cap(n.queue))
	}
}

// logOutput is the driver log.
type logOutput struct{ log *slog.Logger }

func (o logOutput) send(_ context.Context, messages [][]byte) ([][]byte, error) {
	for _, m := range messages {
		o.log.Info(string(m))
	}
	return nil, nil
}

func (logOutput) close() {}
