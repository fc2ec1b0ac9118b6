package journal

import (
	"context"
	"time"

	"apus/impl/host"
)

// A holder that gets nowhere cannot tell whether the target is down, or only out of its own reach. So it says so in the status, and the
// other proxies try what has failed. The first that succeeds takes the lease. While the target is down for all, the lease stays where it is.

const (
	// StallTime is how long a holder has delivered nothing before it invites others, and how old an event must be for their trials.
	// A trial can repeat an event, which a target that only restarts should be spared.
	StallTime = 10 * time.Second
	// handoverTime is how long a proxy that has seized the lease waits, so that the former holder has noticed and stopped.
	handoverTime = renewInterval + time.Second
	// The pause after a failed trial doubles from minTrialPause to maxTrialPause.
	minTrialPause = 500 * time.Millisecond
	maxTrialPause = 30 * time.Second
)

// invites reports whether the holder asks other proxies to try the target.
func (s Status) invites() bool { return s.Stalled || s.Unreachable != "" }

// trials spaces the trials of a proxy that does not hold the lease.
type trials struct {
	since host.Stopwatch // the last one, which has failed
	pause time.Duration  // zero if there is none
}

// takeOver is called while another proxy holds the lease. If that proxy reports that it cannot reach the target, takeOver
// tries the target from here, with growing pauses between the trials. After a successful trial it takes the lease, and
// waits for the former holder to stop. Otherwise it returns errLeaseLost.
func (r *Runner) takeOver(ctx context.Context, status Status) (Status, error) {
	if !status.invites() || r.Target.Removed {
		r.trials = trials{}
		return status, errLeaseLost
	}
	if r.trials.pause > 0 && r.trials.since.Elapsed() < r.trials.pause {
		return status, errLeaseLost
	}
	if !r.consumer.Reaches(ctx, status) {
		r.trials = trials{host.StartStopwatch(), min(max(2*r.trials.pause, minTrialPause), maxTrialPause)}
		return status, errLeaseLost
	}
	r.trials = trials{}
	status, err := r.lease.seize(ctx)
	if err != nil {
		return status, err
	}
	r.journal.host.Log.Info("taking over a target that another proxy cannot reach", "target", r.Target.Name, "its_error", status.LastError)
	return status, host.Sleep(ctx, handoverTime)
}
