package journal

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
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
	// inherits reports that the last holder of the lease has left with work in progress.
	inherits bool
	// hasRetries keeps the lease while the second courier has work.
	hasRetries atomic.Bool
	trials     trials
	mu         struct {
		sync.Mutex
		status  Status
		backlog int64
		reread  host.Stopwatch // since the targets were read for an error
		failing map[bool]bool  // by courier.retries
		// delivered is the time since the target has last taken an event, or since the lease was taken.
		delivered host.Stopwatch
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
	if s.publish(r); !isDue && !r.Failing && !r.Full && !s.target.isFull(r.Backlog) {
		s.lease.watching = false
		return nil
	}
	status, err := s.lease.acquire(ctx)
	if errors.Is(err, errLeaseLost) {
		status, err = s.takeOver(ctx, status)
	}
	if err != nil {
		return err
	}
	s.mu.delivered = host.StartStopwatch()
	s.mu.status, s.mu.backlog, s.mu.failing = status, r.Backlog, map[bool]bool{false: status.Failing, true: status.Failing && !s.target.Replicates}
	s.mu.reread, s.inherits = host.StartStopwatch(), !status.Oldest.IsZero() || s.lease.hasExpired
	return s.hold(ctx)
}

// workers returns what works off the queue, and a function that closes its connections.
func (s *sender) workers() (all []func(context.Context), closeAll func(), err error) {
	if s.target.Replicates {
		return []func(context.Context){s.replicate}, func() {}, nil
	}
	setAside := newSignal()
	first, second := &courier{sender: s, setAside: setAside}, &courier{sender: s, setAside: setAside, retries: true}
	all = []func(context.Context){first.deliver, second.retry}
	if s.target.Removed {
		return all, func() {}, nil
	} else if first.to, err = target.New(s.host, s.target.Config); err != nil {
		return nil, nil, err
	}
	second.to, _ = target.New(s.host, s.target.Config) // the same settings
	return all, func() { first.to.Close(); second.to.Close() }, nil
}

// hold works off the queue and renews the lease, until the queue is idle or the lease is lost.
func (s *sender) hold(ctx context.Context) error {
	workers, closeAll, err := s.workers()
	if err != nil {
		return err
	}
	defer closeAll()
	work, stop := context.WithCancel(ctx)
	defer stop()
	var g panics.Group
	for _, run := range workers {
		g.Go(func() error {
			defer stop()
			run(work)
			return nil
		})
	}
	for err == nil && host.Sleep(work, renewInterval) == nil {
		err = s.renew(ctx)
	}
	stop()
	if _ = g.Wait(); err != nil && ctx.Err() == nil { // the workers have no error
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
	s.mu.status.Full = s.target.isFull(s.mu.backlog)
	return s.mu.status
}

// noteDelivery records whether the target has taken any event of an attempt.
func (s *sender) noteDelivery(hasDelivered bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if hasDelivered {
		s.mu.delivered = host.StartStopwatch()
	}
	s.mu.status.Stalled = s.mu.delivered.Elapsed() >= stallTime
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

// note records the outcome of an attempt, which is a retry for the second courier. It logs only a change, since a target can be down for days.
func (s *sender) note(ctx context.Context, isRetry bool, err error) {
	if ctx.Err() != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.failing[isRetry] = err != nil
	status, failing := &s.mu.status, s.mu.failing[false] || s.mu.failing[true]
	switch {
	case !failing && status.Failing:
		s.host.Log.Info("a target works again", "target", s.target.Name)
	case failing && !status.Failing:
		s.host.Log.Warn("cannot deliver to a target; keeping its backlog and retrying", "target", s.target.Name, "error", err)
	}
	if status.Failing = failing; err != nil {
		status.LastError, status.LastErrorAt = errorText(err), s.host.Clock.Now().UTC()
		if !s.target.Replicates || s.mu.reread.Elapsed() >= checkInterval { // replication reports its state much more often
			s.mu.reread = host.StartStopwatch()
			s.targetsChanged.notify() // an administrator may have corrected it
		}
	}
}

// errorText shortens an error in the middle, where a long key would be.
func errorText(err error) string {
	const half = 500
	text := err.Error()
	if len(text) > 2*half {
		text = strings.ToValidUTF8(text[:half]+"…"+text[len(text)-half:], "")
	}
	return text
}
