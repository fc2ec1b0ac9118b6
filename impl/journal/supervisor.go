package journal

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"time"

	"apus/impl/client/target"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/queue/rows"
	"apus/impl/swift"
)

// The longest and the shortest time between two reads of the targets' records.
const (
	maxTargetsAge = 30 * time.Second
	minTargetsAge = 500 * time.Millisecond
)

// running is a sender that has been started.
type running struct {
	target Target
	stop   func()
}

// superviseSenders keeps one sender running for each target, until ctx ends.
func (s *Service) superviseSenders(ctx context.Context) {
	senders := map[string]running{}
	defer func() {
		for _, name := range slices.Sorted(maps.Keys(senders)) {
			senders[name].stop()
		}
	}()
	wait, failing := time.Second, false // the storage servers of this process may still be starting
	for s.targetsChanged.await(ctx, wait) == nil {
		targets, err := s.targets(ctx)
		if wait = maxTargetsAge; err != nil {
			wait = checkInterval
		}
		if failing { // a single failure is usual while a cluster starts
			s.warn(ctx, "cannot read the targets of event notifications", err)
		}
		failing = err != nil
		for _, t := range targets {
			if old, ok := senders[t.Name]; ok && reflect.DeepEqual(old.target, t) {
				continue
			} else if ok {
				old.stop()
			}
			senders[t.Name] = s.start(ctx, t)
		}
		if host.Sleep(ctx, minTargetsAge) != nil {
			return
		}
	}
}

func (s *Service) start(ctx context.Context, t Target) running {
	one := &sender{Service: s, target: t, queue: s.queue(t.Name), lease: lease{Service: s, target: t.Name}}
	one.queue.mu.Lock()
	one.queue.mu.hasSender = true
	one.queue.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	var g panics.Group
	g.Go(func() error {
		one.run(ctx)
		return nil
	})
	return running{t, func() {
		cancel()
		_ = g.Wait() // run has no error
	}}
}

// Report is the state of a target, without its secrets.
type Report struct {
	Name, Type, Address string
	Accounts            []string
	// Backlog counts the queued events or tasks, and the writes that may yet give one. A target of replication has no Limit.
	Backlog, Limit int64
	Rate           int64 `json:",omitempty"`
	// Moved is that of the Target.
	Moved swift.Timestamp `json:",omitzero"`
	// Oldest is when the first event of the backlog was queued. It is zero if there is none.
	Oldest        time.Time `json:",omitzero"`
	Full, Failing bool
	LastError     string    `json:",omitempty"`
	LastErrorAt   time.Time `json:",omitzero"`

	removed bool
}

// settings returns the part of a target's report that is in its record.
func (t Target) settings() Report {
	return Report{Name: t.Name, Type: t.Type(), Address: t.Address(), Accounts: t.Accounts, Limit: t.Limit, Rate: t.Rate, Moved: t.Moved, removed: t.Removed}
}

// report reads the state of a target. isDue reports whether its queue has a row for the sender.
func (s *Service) report(ctx context.Context, t Target) (r Report, isDue bool, err error) {
	r = t.settings()
	for _, prefix := range []string{"", retryPrefix} {
		page, err := s.queue(t.Name).List(ctx, rows.Range{Prefix: prefix, Limit: 1})
		if err != nil {
			return r, false, err
		} else if len(page.Rows) == 0 {
			break
		}
		if t.Replicates { // a removed one is shown for as long as rules use it
			r.Type, r.Backlog, r.removed, isDue = target.Store, max(page.Total, 1), false, true
			break
		}
		first := page.Rows[0]
		at, isEvent := queuedAt(first)
		r.Backlog, isDue = max(page.Total, 1), isDue || isEvent || first.Name < s.dueBefore()
		if isEvent && (r.Oldest.IsZero() || at.Before(r.Oldest)) {
			r.Oldest = at.UTC()
		}
	}
	status, _, _ := s.readStatus(ctx, t.Name) // the events must be delivered without it
	if t.Replicates && isDue {
		r.Oldest = status.Oldest
	}
	r.Full, r.Failing, r.LastError, r.LastErrorAt = status.Full, status.Failing, status.LastError, status.LastErrorAt
	return r, isDue, nil
}

// publish makes a report known to Reports and to the metrics.
func (s *Service) publish(r Report) {
	s.mu.Lock()
	if s.mu.statuses[r.Name] = r; r.removed {
		delete(s.mu.statuses, r.Name)
	}
	s.mu.Unlock()
	e := event.Target{Name: r.Name, Removed: r.removed, Backlog: r.Backlog, Limit: r.Limit, Failing: r.Failing}
	if !r.Oldest.IsZero() {
		e.Oldest = r.Oldest.Unix()
	}
	s.metrics.EmitTarget(e)
}

// Reports returns the targets as this proxy has last seen them, at most checkInterval ago if it can reach their queues. s may be nil.
func (s *Service) Reports() (all []Report) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.mu.statuses)) {
		all = append(all, s.mu.statuses[name])
	}
	return all
}
