package notify

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"apus/impl/client/target"
	"apus/impl/event"
	"apus/impl/journal"
	"apus/impl/lib/wake"
	"apus/impl/queue/rows"
)

// consumer delivers the events of one target.
type consumer struct {
	*Service
	runner *journal.Runner
	target journal.Target
	queue  *journal.Queue
	// hasRetries keeps the lease while the second courier has work.
	hasRetries atomic.Bool
}

// NewConsumer returns the consumer for a target of events.
func (s *Service) NewConsumer(r *journal.Runner) journal.Consumer {
	return &consumer{Service: s, runner: r, target: r.Target, queue: r.Queue}
}

// Workers implements journal.Consumer. They are the two couriers.
func (c *consumer) Workers() (all []func(context.Context), closeAll func(), err error) {
	setAside := wake.New()
	first := &courier{consumer: c, setAside: setAside}
	second := &courier{consumer: c, setAside: setAside, retries: true}
	all = []func(context.Context){first.deliver, second.retry}
	if c.target.Removed {
		return all, func() {}, nil
	}
	if first.to, err = target.New(c.host, c.target.Config); err != nil {
		return nil, nil, err
	}
	second.to, _ = target.New(c.host, c.target.Config) // the same settings
	return all, func() { first.to.Close(); second.to.Close() }, nil
}

// Reaches implements journal.Consumer. It sends an event that the holder of the lease has not delivered, and reports
// whether the target has taken it.
func (c *consumer) Reaches(ctx context.Context, _ journal.Status) bool {
	letters := append(c.stalledLetters(ctx, rows.Range{Before: journal.LaterPrefix}), c.stalledLetters(ctx, rows.Range{Prefix: journal.RetryPrefix})...)
	if len(letters) == 0 {
		return false
	}
	key := letters[rand.N(len(letters))].Key // the target may refuse some events whoever sends them
	first := letters[slices.IndexFunc(letters, func(l letter) bool { return l.Key == key })]
	to, err := target.New(c.host, c.target.Config)
	if err != nil {
		return false
	}
	defer to.Close()
	if target.Await(to.Send(ctx, []target.Message{first.Message})[0]) != nil {
		return false
	}
	c.metrics.EmitCount(event.Count{Name: "events.delivered", Value: 1})
	c.journal.Warn(ctx, "cannot remove a delivered event; repeating it", c.queue.Remove(ctx, c.host.Clock.Now(), first.row), "target", c.target.Name)
	return true
}

// stalledLetters returns the events on the first page of a range that have waited for at least journal.StallTime. It
// omits newer ones, because the holder of the lease may be about to send them, and the target would get them twice.
func (c *consumer) stalledLetters(ctx context.Context, r rows.Range) (letters []letter) {
	r.Limit = retryPageSize
	page, _ := c.queue.List(ctx, r) // empty after an error
	for _, row := range page.Rows {
		at, _ := journal.QueuedAt(row)
		isOld := c.host.Clock.Now().Sub(at).Abs() >= journal.StallTime // the writer's clock may be ahead
		if e, err := c.decode(row); err == nil && e.Doubt == nil && isOld {
			letters = append(letters, letterOf(row, e))
		}
	}
	return letters
}
