package journal

import (
	"context"
	"maps"
	"slices"
	"time"

	"apus/impl/client/target"
	"apus/impl/event"
	"apus/impl/queue/rows"
	"apus/impl/swift"
)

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

// report reads the state of a target from its queue and its status. isDue reports whether the queue has a row that the
// consumer should handle now. Rows under LaterPrefix do not count until their time has come.
func (j *Journal) report(ctx context.Context, t Target) (r Report, isDue bool, err error) {
	r = t.settings()
	for _, prefix := range []string{"", RetryPrefix} {
		page, err := j.Queue(t.Name).List(ctx, rows.Range{Prefix: prefix, Limit: 1})
		if err != nil {
			return r, false, err
		}
		if len(page.Rows) == 0 {
			break
		}
		if t.Replicates { // a removed one is shown for as long as rules use it
			r.Type, r.Backlog, r.removed, isDue = target.Store, max(page.Total, 1), false, true
			break
		}
		first := page.Rows[0]
		at, isEvent := QueuedAt(first)
		r.Backlog, isDue = max(page.Total, 1), isDue || isEvent || first.Name < j.DueBefore()
		if isEvent && (r.Oldest.IsZero() || at.Before(r.Oldest)) {
			r.Oldest = at.UTC()
		}
	}
	status, _, _ := j.ReadStatus(ctx, t.Name) // the events must be delivered without it
	if t.Replicates && isDue {
		r.Oldest = status.Oldest
	}
	r.Full, r.Failing, r.LastError, r.LastErrorAt = status.Full, status.Failing, status.LastError, status.LastErrorAt
	return r, isDue, nil
}

// publish makes a report known to Reports and to the metrics.
func (j *Journal) publish(r Report) {
	j.mu.Lock()
	j.mu.reports[r.Name] = r
	if r.removed {
		delete(j.mu.reports, r.Name)
	}
	j.mu.Unlock()
	e := event.Target{Name: r.Name, Removed: r.removed, Backlog: r.Backlog, Limit: r.Limit, Failing: r.Failing}
	if !r.Oldest.IsZero() {
		e.Oldest = r.Oldest.Unix()
	}
	j.metrics.EmitTarget(e)
}

// Reports returns the targets as this proxy has last seen them, at most checkInterval ago if it can reach their queues.
func (j *Journal) Reports() (all []Report) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(j.mu.reports)) {
		all = append(all, j.mu.reports[name])
	}
	return all
}
