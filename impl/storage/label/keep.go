package label

import (
	"context"
	"log/slog"
	"path"
	"slices"
	"sync"
	"time"

	"apus/impl/host"
)

const (
	// maxPoll bounds the time until Keep notices a jump of the clock, or a new device that has been used.
	maxPoll = 5 * time.Second
	// maxRetryDelay bounds the time between attempts to write a label or to reach the peers.
	maxRetryDelay = time.Minute
	// stopTimeout is how long Keep waits for a disk after its context has ended.
	stopTimeout = 5 * time.Second
)

// Keep writes the labels of a server's devices until ctx ends. A label that cannot be written is logged,
// and does not affect requests.
func (g *Guard) Keep(ctx context.Context) {
	g.keeping.Store(true)
	var running sync.WaitGroup
	known := map[string]bool{}
	names, listed := g.names(), host.StartStopwatch()
	for more := true; more; more = host.Sleep(ctx, g.poll()) == nil {
		if listed.Elapsed() >= g.timing.heartbeat() {
			names, listed = g.names(), host.StartStopwatch()
		}
		for _, name := range slices.Concat(names, g.judged()) {
			if !known[name] {
				known[name] = true
				running.Go(func() { (&keeper{Guard: g, name: name}).run(ctx) }) // a hung disk delays no other
			}
		}
	}
	stopped := make(chan struct{})
	go func() {
		running.Wait()
		close(stopped)
	}()
	timer := time.NewTimer(stopTimeout)
	defer timer.Stop()
	select {
	case <-stopped:
	case <-timer.C:
	}
}

// judged returns the names of the devices that have a verdict.
func (g *Guard) judged() (names []string) {
	for dir := range g.verdicts.Range {
		names = append(names, path.Base(dir.(string)))
	}
	slices.Sort(names)
	return names
}

func (g *Guard) poll() time.Duration { return min(g.timing.heartbeat(), maxPoll) }

// keeper keeps the label of one device.
type keeper struct {
	*Guard
	name            string
	failed          bool // the last write has failed
	written, asking host.Stopwatch
}

func (k *keeper) run(ctx context.Context) {
	for more := true; more; more = host.Sleep(ctx, k.poll()) == nil {
		k.update(ctx)
	}
	k.update(ctx)
}

// update writes the label if that is due. Once ctx has ended, only unrecorded deletions make it so.
func (k *keeper) update(ctx context.Context) {
	dir := path.Join(k.cfg.Devices.Root, k.name)
	v, now := k.previous(dir), k.host.Clock.Now()
	if ctx.Err() == nil && k.isCurrent(v, now) { // an idle server does no I/O between two heartbeats
		return
	}
	if k.failed && k.written.Elapsed() < k.retryDelay() || k.cfg.Devices.Present(k.host.FS, k.name) != nil {
		return
	}
	if ctx.Err() != nil {
		if at := k.deletedAt.Load(); v != nil && at != nil && !v.Label.Deleted.overlaps(*at, *at) {
			k.record(dir, nil)
		}
		return
	}
	if v = k.current(dir); v.unproven || v.Refusal != nil && !v.unrecorded {
		return
	}
	var s *survey
	if v.Refusal == nil && k.needsPeers(v, now) {
		s, k.asking = k.survey(), host.StartStopwatch()
	}
	if k.isOutdated(v, now) || s != nil && (s.majority || s.missed(v.Label.History, now) != nil) {
		k.record(dir, s)
	}
}

func (k *keeper) retryDelay() time.Duration { return min(k.timing.heartbeat(), maxRetryDelay) }

// isCurrent reports whether the last verdict, which may be nil, leaves the keeper nothing to do.
func (k *keeper) isCurrent(v *verdict, now time.Time) bool {
	admitted := v != nil && v.Refusal == nil && !v.unproven
	return admitted && !k.isOutdated(v, now) && !k.needsPeers(v, now)
}

// isOutdated reports whether the label must be written.
func (k *keeper) isOutdated(v *verdict, now time.Time) bool {
	return v.sampled || v.unrecorded || now.Sub(v.Label.Served.Last(now)) >= k.timing.heartbeat()
}

// needsPeers reports whether it is time to ask the peers for their histories.
func (k *keeper) needsPeers(v *verdict, now time.Time) bool {
	renew := now.Sub(v.Label.Joined.Last(now)) >= k.timing.renewal() && k.asking.Elapsed() >= k.retryDelay()
	return renew || k.timing.absent(v.Label.Joined, now)
}

// record judges the device, and writes the outcome to its label. s may be nil.
func (k *keeper) record(dir string, s *survey) {
	v := k.judge(dir, s)
	if v.unproven || v.Refusal != nil && !v.unrecorded {
		return
	}
	l, tolerance := v.Label, k.timing.tolerance()
	if v.Refusal == nil {
		l.Served = l.Served.with(v.at, tolerance)
		if s != nil && s.majority {
			l.Joined = l.Joined.with(v.at, tolerance)
		}
		if at := k.deletedAt.Load(); at != nil {
			l.Deleted = l.Deleted.with(*at, tolerance)
		}
	}
	err := k.cfg.Devices.Present(k.host.FS, k.name)
	if err == nil {
		err = k.device(dir).write(l)
	}
	if err != nil && !k.failed {
		k.host.Log.Warn("cannot write the label of a device", slog.String("device", k.name), slog.Any("error", err))
	}
	if k.failed, k.written = err != nil, host.StartStopwatch(); err == nil {
		k.judge(dir, s)
	}
}
