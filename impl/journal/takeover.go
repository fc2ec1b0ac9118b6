package journal

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"apus/impl/client/target"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/queue/rows"
)

// A holder that gets nowhere cannot tell whether the target is down, or only out of its own reach. So it says so in the status, and the
// other proxies try what has failed. The first that succeeds takes the lease. While the target is down for all, the lease stays where it is.

const (
	// stallTime is how long a holder has delivered nothing before it invites others, and how old an event must be for their trials.
	// A trial can repeat an event, which a target that only restarts should be spared.
	stallTime = 10 * time.Second
	// handoverTime is how long a proxy that has seized the lease waits, so that the former holder has noticed and stopped.
	handoverTime = renewInterval + time.Second
)

// invites reports whether the holder asks other proxies to try the target.
func (s Status) invites() bool { return s.Stalled || s.Unreachable != "" }

// trials spaces the trials of a proxy that does not hold the lease.
type trials struct {
	since host.Stopwatch // the last one, which has failed
	pause time.Duration  // zero if there is none
}

// takeOver takes the lease if its holder gets nowhere, and this proxy does. Otherwise it returns errLeaseLost.
func (s *sender) takeOver(ctx context.Context, status Status) (Status, error) {
	if !status.invites() || s.target.Removed {
		s.trials = trials{}
		return status, errLeaseLost
	}
	if s.trials.pause > 0 && s.trials.since.Elapsed() < s.trials.pause {
		return status, errLeaseLost
	}
	if !s.reaches(ctx, status) {
		s.trials = trials{host.StartStopwatch(), min(max(2*s.trials.pause, firstBackoff), maxBackoff)}
		return status, errLeaseLost
	}
	s.trials = trials{}
	status, err := s.lease.seize(ctx)
	if err != nil {
		return status, err
	}
	s.host.Log.Info("taking over a target that another proxy cannot reach", "target", s.target.Name, "its_error", status.LastError)
	return status, host.Sleep(ctx, handoverTime)
}

// reaches reports whether this proxy succeeds where the holder has failed.
func (s *sender) reaches(ctx context.Context, status Status) bool {
	if s.target.Replicates {
		return s.opens(ctx, status.Unreachable)
	}
	return s.deliversOne(ctx)
}

// opens reports whether the destination with an ID can be opened.
func (s *sender) opens(ctx context.Context, id string) bool {
	page, err := s.queue.List(ctx, rows.Range{Prefix: id + "/", Limit: 1})
	if err != nil {
		return false
	}
	tasks, err := tasksOf(page)
	if err != nil || len(tasks) == 0 {
		return false
	}
	bucket, rules, err := s.readRules(ctx, tasks[0].path())
	if err != nil {
		return false
	}
	d := rules.Destination(id)
	return d != nil && s.CheckDestination(ctx, tasks[0].path(), bucket, *d) == nil
}

// deliversOne sends an event that the holder has not delivered, and reports whether the target has taken it.
func (s *sender) deliversOne(ctx context.Context) bool {
	letters := append(s.stalledLetters(ctx, rows.Range{Before: laterPrefix}), s.stalledLetters(ctx, rows.Range{Prefix: retryPrefix})...)
	if len(letters) == 0 {
		return false
	}
	key := letters[rand.N(len(letters))].Key // the target may refuse some events whoever sends them
	first := letters[slices.IndexFunc(letters, func(l letter) bool { return l.Key == key })]
	to, err := target.New(s.host, s.target.Config)
	if err != nil {
		return false
	}
	defer to.Close()
	if target.Await(to.Send(ctx, []target.Message{first.Message})[0]) != nil {
		return false
	}
	s.metrics.EmitCount(event.Count{Name: "events.delivered", Value: 1})
	s.warn(ctx, "cannot remove a delivered event; repeating it", s.queue.Remove(ctx, s.host.Clock.Now(), first.row), "target", s.target.Name)
	return true
}

// stalledLetters returns the first events in a range that have waited for stallTime. The holder is about to send the others.
func (s *sender) stalledLetters(ctx context.Context, r rows.Range) (letters []letter) {
	r.Limit = retryPageSize
	page, _ := s.queue.List(ctx, r) // empty after an error
	for _, row := range page.Rows {
		at, _ := queuedAt(row)
		isOld := s.host.Clock.Now().Sub(at).Abs() >= stallTime // the writer's clock may be ahead
		if e, err := s.decode(row); err == nil && e.Doubt == nil && isOld {
			letters = append(letters, letterOf(row, e))
		}
	}
	return letters
}
