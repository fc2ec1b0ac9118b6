package events

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"apus/impl/client/target"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/queue/rows"
	"apus/impl/swift"
)

const (
	// checkInterval is how often each proxy looks for rows that no one delivers, such as the object-expirer's.
	checkInterval = 10 * time.Second
	// pollInterval is the pause between two passes of the holder, and idleTime how long it makes them after the last row.
	pollInterval = 200 * time.Millisecond
	idleTime     = 15 * time.Second
	// The pause after a failure doubles from firstBackoff to maxBackoff.
	firstBackoff = 500 * time.Millisecond
	maxBackoff   = 30 * time.Second
	pageSize     = 1000
	// concurrentLooks is the number of doubts that a sender reads at once.
	concurrentLooks = 8
	// releaseTimeout limits the release of the lease by a proxy that is stopping.
	releaseTimeout = time.Second
)

// sender delivers the events of one target, whenever its proxy holds the lease.
type sender struct {
	*Service
	target Target
	queue  *queue
	lease  lease
	mu     struct {
		sync.Mutex
		status  Status
		backlog int64
	}
}

// run works until ctx ends.
func (s *sender) run(ctx context.Context) {
	for {
		var err error
		panics.Run(s.host.Log, "the delivery of events", func() { err = s.check(ctx) })
		if err == nil {
			err = s.queue.added.await(ctx, checkInterval)
		} else {
			if !errors.Is(err, errLeaseLost) {
				s.warn(ctx, "cannot deliver events; retrying", err, "target", s.target.Name)
			}
			err = host.Sleep(ctx, renewInterval/2+rand.N(renewInterval))
		}
		if err != nil {
			return
		}
	}
}

// check delivers the queue if it has work, or a status that outlasts its cause, and no other proxy does.
func (s *sender) check(ctx context.Context) error {
	r, isDue, err := s.report(ctx, s.target)
	if err != nil {
		return err
	}
	if s.publish(r); !isDue && !r.Full && !r.Failing {
		s.lease.watching = false
		return nil
	}
	status, err := s.lease.acquire(ctx)
	if err != nil {
		return err
	}
	s.mu.status, s.mu.backlog = status, r.Backlog
	return s.hold(ctx)
}

// hold delivers events and renews the lease, until the queue is idle or the lease is lost.
func (s *sender) hold(ctx context.Context) error {
	var to target.Sender
	if !s.target.Removed {
		var err error
		if to, err = target.New(s.host, s.target.Config); err != nil {
			return err
		}
		defer to.Close()
	}
	work, stop := context.WithCancel(ctx)
	defer stop()
	var g panics.Group
	g.Go(func() error {
		defer stop()
		s.deliver(work, to)
		return nil
	})
	var err error
	for err == nil && host.Sleep(work, renewInterval) == nil {
		err = s.renew(ctx)
	}
	stop()
	if _ = g.Wait(); err != nil && ctx.Err() == nil { // deliver has no error
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	status := s.status()
	status.Holder = ""
	_ = s.lease.write(ctx, status, true) // otherwise the lease expires
	s.queue.added.notify()               // the next check publishes the result
	return nil
}

func (s *sender) status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.status.Full = s.mu.backlog >= s.target.Limit && !s.target.Removed
	return s.mu.status
}

// renew writes the status. It fails only if another proxy has taken over.
func (s *sender) renew(ctx context.Context) error {
	r, _, err := s.report(ctx, s.target)
	if err == nil {
		s.mu.Lock()
		s.mu.backlog = r.Backlog
		s.mu.Unlock()
		s.publish(r)
	}
	if err = s.lease.write(ctx, s.status(), true); !errors.Is(err, errLeaseLost) {
		s.warn(ctx, "cannot record the status of a target", err, "target", s.target.Name)
		return nil
	}
	return err
}

// note records the outcome of an attempt. It logs only a change, since a target can be down for days.
func (s *sender) note(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	status := &s.mu.status
	switch {
	case err == nil && status.Failing:
		s.host.Log.Info("events are delivered again", "target", s.target.Name)
	case err != nil && !status.Failing:
		s.host.Log.Warn("cannot deliver events; keeping them and retrying", "target", s.target.Name, "error", err)
	}
	if status.Failing = err != nil; status.Failing {
		const maxError = 1000
		text := err.Error()
		status.LastError, status.LastErrorAt = text[:min(len(text), maxError)], s.host.Clock.Now().UTC()
		s.targetsChanged.notify() // an administrator may have corrected it
	}
}

// pass is one pass over the rows that are due.
type pass struct {
	*sender
	to target.Sender // nil if the events are discarded
	// sawRows reports that there were any, and rejection is the error of one that a working target has refused.
	sawRows   bool
	rejection error
	// lastRejected is the name of the last such row.
	lastRejected string
}

// deliver makes passes until the queue has been idle for idleTime. After a rejection, passes begin behind that row until
// the backoff has elapsed, so that later events go on.
func (s *sender) deliver(ctx context.Context, to target.Sender) {
	idle, backoff := host.StartStopwatch(), time.Duration(0)
	after, retried := "", host.StartStopwatch()
	for idle.Elapsed() < idleTime {
		if retried.Elapsed() >= backoff {
			after, retried = "", host.StartStopwatch()
		}
		p, now := &pass{sender: s, to: to}, s.host.Clock.Now
		due := rows.Range{After: after, Before: laterPrefix + swift.TimestampOf(now()).Normal(), Limit: pageSize}
		err := s.queue.Drain(ctx, due, now, func(page rows.Page) ([]rows.Row, error) { return p.consume(ctx, page) })
		failure, pause := cmp.Or(err, p.rejection), pollInterval
		switch {
		case failure != nil && after == "":
			backoff = min(max(2*backoff, firstBackoff), maxBackoff)
		case after == "":
			backoff = 0
		}
		if failure != nil || after == "" {
			s.note(ctx, failure)
		}
		if after = max(after, p.lastRejected); err != nil {
			pause = max(pause, backoff)
		}
		if host.Sleep(ctx, pause) != nil {
			return
		} else if p.sawRows || failure != nil || after != "" {
			idle = host.StartStopwatch()
		}
	}
}

// consume sends the events of a page, and looks at its old open rows. It returns the rows that are done with.
func (p *pass) consume(ctx context.Context, page rows.Page) (done []rows.Row, err error) {
	p.mu.Lock()
	p.mu.backlog = page.Total
	p.mu.Unlock()
	if p.sawRows = true; p.to == nil {
		return page.Rows, nil
	}
	var events, doubts []rows.Row
	var messages []target.Message
	var open []entry
	for _, r := range page.Rows {
		at, isNew := queuedAt(r)
		switch e, err := p.decode(r); {
		case err != nil:
			p.rejection, p.lastRejected = err, r.Name
		case e.Doubt == nil:
			events, messages = append(events, r), append(messages, target.Message{Key: e.Bucket + "/" + e.Key, Body: e.Rule.Message(&e.Event)})
		case !isNew || p.host.Clock.Now().Sub(at).Abs() >= doubtAge: // the writer's clock may be ahead
			doubts, open = append(doubts, r), append(open, e)
		}
	}
	if done, err = p.send(ctx, events, messages); err != nil || len(doubts) == 0 {
		return done, err
	}
	if err := p.resolve(ctx, open); err != nil {
		return done, err
	}
	return append(done, doubts...), nil
}

// send returns the rows whose messages the target has acknowledged, and an error if it is unavailable.
func (p *pass) send(ctx context.Context, events []rows.Row, messages []target.Message) (done []rows.Row, unavailable error) {
	if len(messages) == 0 {
		return nil, nil
	}
	for i, err := range p.to.Send(ctx, messages) {
		switch {
		case err == nil:
			done = append(done, events[i])
		case errors.Is(err, target.ErrRejected):
			p.rejection, p.lastRejected = err, max(p.lastRejected, events[i].Name)
		default:
			unavailable = err
		}
	}
	p.metrics.EmitCount(event.Count{Name: "events.delivered", Value: int64(len(done))})
	if unavailable != nil { // the rows before a rejected one must not be skipped
		p.lastRejected = ""
	}
	return done, unavailable
}

// resolve stores the rows that take the place of doubts.
func (p *pass) resolve(ctx context.Context, open []entry) error {
	next := make([][]rows.Row, len(open))
	var g panics.Group
	g.SetLimit(concurrentLooks)
	for i, e := range open {
		g.Go(func() (err error) {
			next[i], err = p.look(ctx, e)
			return err
		})
	}
	p.warn(ctx, "cannot tell whether a write has taken effect; looking again later", g.Wait(), "target", p.target.Name)
	return p.queue.Store(ctx, slices.Concat(next...)...)
}
