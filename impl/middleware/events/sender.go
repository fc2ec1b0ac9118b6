package events

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/client/target"
	"apus/impl/host"
	"apus/impl/lib/panics"
)

const (
	// checkInterval is how often each proxy looks for rows that no one delivers, such as the object-expirer's.
	checkInterval = 10 * time.Second
	// releaseTimeout limits the release of the lease by a proxy that is stopping.
	releaseTimeout = time.Second
)

// sender delivers the events of one target, whenever its proxy holds the lease.
type sender struct {
	*Service
	target Target
	queue  *queue
	lease  lease
	// hasRetries keeps the lease while the second courier has work.
	hasRetries atomic.Bool
	mu         struct {
		sync.Mutex
		status  Status
		backlog int64
		failing map[bool]bool // by courier.retries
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
	if s.publish(r); !isDue && !r.Failing && !r.Full && (r.Backlog < r.Limit || s.target.Removed) {
		s.lease.watching = false
		return nil
	}
	status, err := s.lease.acquire(ctx)
	if err != nil {
		return err
	}
	s.mu.status, s.mu.backlog, s.mu.failing = status, r.Backlog, map[bool]bool{false: status.Failing, true: status.Failing}
	return s.hold(ctx)
}

// hold delivers events and renews the lease, until the queue is idle or the lease is lost.
func (s *sender) hold(ctx context.Context) error {
	setAside := newSignal()
	first, second := &courier{sender: s, setAside: setAside}, &courier{sender: s, setAside: setAside, retries: true}
	for _, c := range []*courier{first, second} {
		if s.target.Removed {
			break
		}
		to, err := target.New(s.host, s.target.Config)
		if c.to = to; err != nil {
			return err
		}
		defer to.Close()
	}
	work, stop := context.WithCancel(ctx)
	defer stop()
	var g panics.Group
	g.Go(func() error {
		defer stop()
		first.deliver(work)
		return nil
	})
	g.Go(func() error {
		defer stop()
		second.retry(work)
		return nil
	})
	var err error
	for err == nil && host.Sleep(work, renewInterval) == nil {
		err = s.renew(ctx)
	}
	stop()
	if _ = g.Wait(); err != nil && ctx.Err() == nil { // the couriers have no error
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

// note records the outcome of a courier's attempt. It logs only a change, since a target can be down for days.
func (s *sender) note(ctx context.Context, c *courier, err error) {
	if ctx.Err() != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.failing[c.retries] = err != nil
	status, failing := &s.mu.status, s.mu.failing[false] || s.mu.failing[true]
	switch {
	case !failing && status.Failing:
		s.host.Log.Info("events are delivered again", "target", s.target.Name)
	case failing && !status.Failing:
		s.host.Log.Warn("cannot deliver events; keeping them and retrying", "target", s.target.Name, "error", err)
	}
	if status.Failing = failing; err != nil {
		const maxError = 1000
		text := err.Error()
		status.LastError, status.LastErrorAt = text[:min(len(text), maxError)], s.host.Clock.Now().UTC()
		s.targetsChanged.notify() // an administrator may have corrected it
	}
}
