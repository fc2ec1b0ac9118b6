package journal

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/lib/groupcommit"
	"apus/impl/queue/rows"
	"apus/impl/s3/notification"
	"apus/impl/swift"
)

const (
	// laterPrefix begins the names of the doubts that wait for their next look. It sorts after the timestamps.
	laterPrefix = "later/"
	// retryPrefix begins the names of the events that were set aside. It sorts last.
	retryPrefix = "retry/"
	// queuePolicy is the storage policy of the queues.
	queuePolicy = 0
	// sealPurpose separates the keys of entries from those of other sealed values.
	sealPurpose = "event"
	// maxStatusAge is how long writers use what a status says about the limit.
	maxStatusAge = 2 * time.Second
)

// entry is the value of a row.
type entry struct {
	notification.Event
	// Rule is nil in the queue of the listeners.
	Rule *notification.Rule `json:"rule,omitempty"`
	// Doubt is nil in a done row. In an open row, the event is only an intention.
	Doubt *doubt `json:"doubt,omitempty"`
}

// encode returns the value of a row.
func (s *Service) encode(e entry) string {
	if e.Rule != nil && !e.Rule.IsMinIO() { // its records lack these
		e.ContentType, e.Metadata, e.UserAgent = "", nil, ""
	}
	if s.Enabled() {
		return base64.RawURLEncoding.EncodeToString(s.iam().Keys().Seal(sealPurpose, e))
	}
	e.ETag, e.Metadata = "", nil
	text, _ := json.Marshal(e) // plain data
	return base64.RawURLEncoding.EncodeToString(text)
}

// decode is the inverse of encode. The service must be enabled.
func (s *Service) decode(r rows.Row) (e entry, err error) {
	text, err := base64.RawURLEncoding.DecodeString(r.Value)
	if err == nil && len(text) > 0 && text[0] == '{' {
		err = json.Unmarshal(text, &e)
	} else if err == nil {
		err = s.iam().Keys().Open(sealPurpose, text, &e)
	}
	if err != nil {
		return e, fmt.Errorf("cannot read a queued event: %w; keep former secrets in retired_secrets of [filter:iam], or discard the backlog", err)
	}
	return e, nil
}

// newRow returns a row with a new name, which sorts by a time.
func (s *Service) newRow(prefix string, at time.Time, e entry) rows.Row {
	return s.rowOf(prefix, at, s.encode(e))
}

func (s *Service) rowOf(prefix string, at time.Time, value string) rows.Row {
	name := prefix + swift.TimestampOf(at).Normal() + "/" + randomName()
	return rows.Row{Name: name, At: swift.TimestampOf(s.host.Clock.Now()), Value: value}
}

// queuedAt returns the time at which the row of a target was queued, or false for a doubt that has been moved.
func queuedAt(r rows.Row) (time.Time, bool) {
	first, _, _ := strings.Cut(strings.TrimPrefix(r.Name, retryPrefix), "/")
	t, err := swift.ParseTimestamp(first)
	return t.Time(), err == nil
}

// queue is the queue of a target, or that of the listeners.
type queue struct {
	rows.Queue
	target  string // empty for the listeners
	batcher groupcommit.Batcher[[]rows.Row]
	// added tells the target's sender in this process about new rows.
	added signal
	mu    struct {
		sync.Mutex
		read      bool // age is valid
		age       host.Stopwatch
		isFull    bool
		hasSender bool
	}
}

// queue returns the queue of a target, or for "" that of the listeners.
func (s *Service) queue(target string) *queue {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.mu.queues[target]
	if q == nil {
		path := swift.Path{Account: swift.EventsAccount, Container: "listeners"}
		if target != "" {
			path.Container = "target-" + target
		}
		q = &queue{Proxy: s.proxy, NewRequest: s.request, Path: path, Majority: true, target: target, added: newSignal()}
		s.mu.queues[target] = q
	}
	return q
}

// store writes rows together with those of concurrent requests.
func (s *Service) store(ctx context.Context, q *queue, list []rows.Row) error {
	err := q.batcher.Add(ctx, list, func(ctx context.Context, all [][]rows.Row) error { return q.Store(ctx, slices.Concat(all...)...) })
	if q.added.notify(); q.target == "" { // listeners have no promise, so they fail no write
		s.warn(ctx, "cannot queue an event for listeners", err)
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.mu.hasSender { // another proxy has just registered it
		s.targetsChanged.notify()
	}
	return err
}

// errFull marks the error for a write whose event would exceed the limit of a backlog.
var errFull = errors.New("the backlog of event notifications is full")

// checkLimit returns an error if the status of a target says that its backlog is full. One caller at a time reads the status, and
// the others use the last result.
func (s *Service) checkLimit(ctx context.Context, q *queue) error {
	q.mu.Lock()
	isFull, isStale := q.mu.isFull, !q.mu.read || q.mu.age.Elapsed() > maxStatusAge
	if isStale {
		q.mu.read, q.mu.age = true, host.StartStopwatch()
	}
	q.mu.Unlock()
	if isStale {
		if status, _, err := s.readStatus(ctx, q.target); err == nil {
			isFull = status.Full
		}
		q.mu.Lock()
		q.mu.isFull = isFull
		q.mu.Unlock()
	}
	if isFull {
		return fmt.Errorf("%w for the target %q", errFull, q.target)
	}
	return nil
}
