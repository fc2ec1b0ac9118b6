package journal

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/lib/panics"
)

const (
	// IdleTime is how long the holder of a lease keeps it after the last row.
	IdleTime = 15 * time.Second
	// checkInterval is how often each proxy looks for rows that no one delivers, such as the object-expirer's.
	checkInterval = 10 * time.Second
	// releaseTimeout limits the release of the lease by a proxy that is stopping.
	releaseTimeout = time.Second
)

// Consumer works off the queue of one target. Packages notify and replicate each have one.
type Consumer interface {
	// Workers returns the functions to run while this proxy holds the lease, and one that closes their connections.
	// A worker returns when its context ends, or when the queue has been idle for IdleTime. That ends the other workers.
	Workers() (all []func(context.Context), closeAll func(), err error)
	// Reaches reports whether this proxy succeeds where the holder of the lease has failed, according to its status.
	Reaches(ctx context.Context, status Status) bool
}

// Runner runs the Consumer of one target whenever its proxy holds the lease. The consumer calls the Record methods, and
// the runner writes what they say into the Status.
type Runner struct {
	Target Target
	Queue  *Queue

	journal  *Journal
	consumer Consumer
	lease    lease
	inherits bool
	trials   trials
	mu       struct {
		sync.Mutex
		status  Status
		backlog int64
		reread  host.Stopwatch // since the targets were read for an error
		failing map[bool]bool  // by the isRetry of RecordAttempt
		// delivered is the time since the target has last taken an event, or since the lease was taken.
		delivered host.Stopwatch
	}
}

// Inherits reports whether the previous holder of the lease may have left work unfinished: it did not release the lease,
// or its status showed pending tasks. Its requests may then still arrive at the target.
func (r *Runner) Inherits() bool { return r.inherits }

// run calls check whenever this proxy adds rows to the queue, and otherwise every checkInterval, until ctx ends. After an
// error, or while another proxy holds the lease, it tries again after about renewInterval.
func (r *Runner) run(ctx context.Context) {
	for {
		var err error
		panics.Run(r.journal.host.Log, "the delivery of events", func() { err = r.check(ctx) })
		if err == nil {
			err = r.Queue.added.Wait(ctx, checkInterval)
		} else {
			if !errors.Is(err, errLeaseLost) {
				r.journal.Warn(ctx, "cannot deliver events; retrying", err, "target", r.Target.Name)
			}
			err = host.Sleep(ctx, renewInterval/2+rand.N(renewInterval))
		}
		if err != nil {
			return
		}
	}
}

// check reads and publishes the state of the target. If rows are due, it takes the lease and consumes the queue until
// that is idle. It also does so if the target is failing or full, because only a holder of the lease updates these flags
// in the status. It returns errLeaseLost if another proxy holds the lease.
func (r *Runner) check(ctx context.Context) error {
	report, isDue, err := r.journal.report(ctx, r.Target)
	if err != nil {
		return err
	}
	r.journal.publish(report)
	needsNewStatus := report.Failing || report.Full || r.Target.isFull(report.Backlog)
	if !isDue && !needsNewStatus {
		r.lease.watching = false
		return nil
	}
	status, err := r.lease.acquire(ctx)
	if errors.Is(err, errLeaseLost) {
		status, err = r.takeOver(ctx, status)
	}
	if err != nil {
		return err
	}
	r.mu.delivered = host.StartStopwatch()
	r.mu.status, r.mu.backlog = status, report.Backlog
	r.mu.failing = map[bool]bool{false: status.Failing, true: status.Failing && !r.Target.Replicates}
	r.mu.reread = host.StartStopwatch()
	r.inherits = !status.Oldest.IsZero() || r.lease.hasExpired
	return r.hold(ctx)
}

// hold runs the consumer's workers and renews the lease, until the queue is idle, ctx ends or the lease is lost. In the
// first two cases it releases the lease, so that the next proxy need not wait for it to expire.
func (r *Runner) hold(ctx context.Context) error {
	workers, closeAll, err := r.consumer.Workers()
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
		err = r.renew(ctx)
	}
	stop()
	_ = g.Wait() // the workers have no error
	if err != nil && ctx.Err() == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	status := r.status()
	status.Holder = ""
	_ = r.lease.write(ctx, status, true) // otherwise the lease expires
	r.Queue.added.Wake()                 // the next check publishes the result
	return nil
}

// status returns the Status to store, with Full set from the latest backlog.
func (r *Runner) status() Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.status.Full = r.Target.isFull(r.mu.backlog)
	return r.mu.status
}

// renew extends the lease by writing the status, and publishes a new report. It returns an error only if the lease must
// be presumed lost, and logs any other failure of the write.
func (r *Runner) renew(ctx context.Context) error {
	report, _, err := r.journal.report(ctx, r.Target)
	if err == nil {
		r.RecordBacklog(report.Backlog)
		r.journal.publish(report)
	}
	if err = r.lease.write(ctx, r.status(), true); !errors.Is(err, errLeaseLost) {
		r.journal.Warn(ctx, "cannot record the status of a target", err, "target", r.Target.Name)
		return nil
	}
	return err
}

// RecordBacklog records the number of rows in the queue.
func (r *Runner) RecordBacklog(rows int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.backlog = rows
}

// RecordDelivery records whether the target has accepted any event of an attempt. Once it has accepted none for
// StallTime, the status is marked as Stalled, which asks the other proxies to try the target.
func (r *Runner) RecordDelivery(hasDelivered bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if hasDelivered {
		r.mu.delivered = host.StartStopwatch()
	}
	r.mu.status.Stalled = r.mu.delivered.Elapsed() >= StallTime
}

// RecordReplication sets Oldest, Errors and Unreachable in the [Status]. The next renewal of the lease stores them.
func (r *Runner) RecordReplication(oldest time.Time, laneErrors map[string]string, unreachable string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.status.Oldest, r.mu.status.Errors, r.mu.status.Unreachable = oldest, laneErrors, unreachable
}

// RecordAttempt records the outcome of an attempt to deliver. isRetry tells retries of refused events from first
// attempts. The target counts as failing while the latest attempt of either kind has failed. Only a change between
// failing and working is logged, since a target can be down for days.
func (r *Runner) RecordAttempt(ctx context.Context, isRetry bool, err error) {
	if ctx.Err() != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.failing[isRetry] = err != nil
	status, failing := &r.mu.status, r.mu.failing[false] || r.mu.failing[true]
	switch {
	case !failing && status.Failing:
		r.journal.host.Log.Info("a target works again", "target", r.Target.Name)
	case failing && !status.Failing:
		r.journal.host.Log.Warn("cannot deliver to a target; keeping its backlog and retrying", "target", r.Target.Name, "error", err)
	}
	status.Failing = failing
	if err != nil {
		status.LastError, status.LastErrorAt = ErrorText(err), r.journal.host.Clock.Now().UTC()
		if !r.Target.Replicates || r.mu.reread.Elapsed() >= checkInterval { // replication reports its state much more often
			r.mu.reread = host.StartStopwatch()
			r.journal.ReloadTargets() // an administrator may have corrected it
		}
	}
}

// ErrorText shortens an error in the middle, where a long key would be.
func ErrorText(err error) string {
	const half = 500
	text := err.Error()
	if len(text) > 2*half {
		text = strings.ToValidUTF8(text[:half]+"…"+text[len(text)-half:], "")
	}
	return text
}
