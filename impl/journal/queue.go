package journal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/lib/groupcommit"
	"apus/impl/lib/panics"
	"apus/impl/lib/wake"
	"apus/impl/queue/rows"
	"apus/impl/swift"
)

const (
	// LaterPrefix begins the names of the doubts that wait for their next look. It sorts after the timestamps.
	LaterPrefix = "later/"
	// RetryPrefix begins the names of the events that were set aside. It sorts last.
	RetryPrefix = "retry/"
	// QueuePolicy is the storage policy of the queues.
	QueuePolicy = 0
	// maxStatusAge is how long writers use what a status says about the limit.
	maxStatusAge = 2 * time.Second
)

// NewRow returns a row named "<prefix><at>/<random>", so that the rows with one prefix are listed in the order of at. It
// does not store the row.
func (j *Journal) NewRow(prefix string, at time.Time, value string) rows.Row {
	name := prefix + swift.TimestampOf(at).Normal() + "/" + RandomName()
	return rows.Row{Name: name, At: swift.TimestampOf(j.host.Clock.Now()), Value: value}
}

// QueuedAt returns the time at which an event was queued, which is in the name of its row. It returns false for a row
// under LaterPrefix, whose name has the time of its next check instead.
func QueuedAt(r rows.Row) (time.Time, bool) {
	first, _, _ := strings.Cut(strings.TrimPrefix(r.Name, RetryPrefix), "/")
	t, err := swift.ParseTimestamp(first)
	return t.Time(), err == nil
}

// DueBefore returns the end marker for a listing of the rows that are due: "later/<now>". New rows are named by their
// timestamp and sort before it, as do the rows under LaterPrefix whose time has come. Those under RetryPrefix sort after
// it.
func (j *Journal) DueBefore() string {
	return LaterPrefix + swift.TimestampOf(j.host.Clock.Now()).Normal()
}

// Queue is the queue of a target, or that of the listeners.
type Queue struct {
	rows.Queue
	journal *Journal
	target  string // empty for the listeners
	batcher groupcommit.Batcher[[]rows.Row]
	// added tells the target's runner in this process about new rows.
	added wake.Signal
	mu    struct {
		sync.Mutex
		read      bool // age is valid
		age       host.Stopwatch
		isFull    bool
		hasRunner bool
	}
}

// Queue returns the queue of a target.
func (j *Journal) Queue(target string) *Queue {
	j.mu.Lock()
	defer j.mu.Unlock()
	q := j.mu.queues[target]
	if q == nil {
		path := swift.Path{Account: swift.EventsAccount, Container: "listeners"}
		if target != "" {
			path.Container = "target-" + target
		}
		q = &Queue{Proxy: j.proxy, NewRequest: j.Request, Path: path, Majority: true, journal: j, target: target, added: wake.New()}
		j.mu.queues[target] = q
	}
	return q
}

// ListenerQueue returns the queue that the listeners of all proxies share.
func (j *Journal) ListenerQueue() *Queue { return j.Queue("") }

// Submit stores rows, in one batch with those of concurrent requests, and wakes the target's runner. For the queue of the
// listeners it only logs a failure, because their delivery is best effort and must not fail a client's write.
func (q *Queue) Submit(ctx context.Context, list []rows.Row) error {
	err := q.batcher.Add(ctx, list, func(ctx context.Context, all [][]rows.Row) error {
		return q.Store(ctx, slices.Concat(all...)...)
	})
	q.added.Wake()
	if q.target == "" { // listeners have no promise, so they fail no write
		q.journal.Warn(ctx, "cannot queue an event for listeners", err)
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.mu.hasRunner { // another proxy has just registered the target
		q.journal.ReloadTargets()
	}
	return err
}

// ErrFull marks the error for a write whose event would exceed the limit of a backlog.
var ErrFull = errors.New("the backlog of event notifications is full")

// CheckLimit returns an error if the status of a target says that its backlog is full. One caller at a time reads the status, and
// the others use the last result.
func (q *Queue) CheckLimit(ctx context.Context) error {
	q.mu.Lock()
	isFull, isStale := q.mu.isFull, !q.mu.read || q.mu.age.Elapsed() > maxStatusAge
	if isStale {
		q.mu.read, q.mu.age = true, host.StartStopwatch()
	}
	q.mu.Unlock()
	if isStale {
		if status, _, err := q.journal.ReadStatus(ctx, q.target); err == nil {
			isFull = status.Full
		}
		q.mu.Lock()
		q.mu.isFull = isFull
		q.mu.Unlock()
	}
	if isFull {
		return fmt.Errorf("%w for the target %q", ErrFull, q.target)
	}
	return nil
}

// Batch holds the rows of one write, by queue. The zero value is empty.
type Batch struct{ queues []queueRows }

type queueRows struct {
	queue *Queue
	rows  []rows.Row
}

// Add adds a row for a queue.
func (b *Batch) Add(q *Queue, r rows.Row) {
	if i := slices.IndexFunc(b.queues, func(o queueRows) bool { return o.queue == q }); i >= 0 {
		b.queues[i].rows = append(b.queues[i].rows, r)
	} else {
		b.queues = append(b.queues, queueRows{q, []rows.Row{r}})
	}
}

// IsEmpty reports whether the batch has no rows.
func (b *Batch) IsEmpty() bool { return len(b.queues) == 0 }

// Submit submits the rows to all their queues at once.
func (b *Batch) Submit(ctx context.Context) error {
	if len(b.queues) == 1 {
		return b.queues[0].queue.Submit(ctx, b.queues[0].rows)
	}
	var g panics.Group
	for _, one := range b.queues {
		g.Go(func() error { return one.queue.Submit(ctx, one.rows) })
	}
	return g.Wait()
}
