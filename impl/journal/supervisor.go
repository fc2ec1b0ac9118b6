package journal

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"time"

	"apus/impl/host"
	"apus/impl/lib/panics"
)

// The longest and the shortest time between two reads of the targets' records.
const (
	maxTargetsAge = 30 * time.Second
	minTargetsAge = 500 * time.Millisecond
)

// running is a runner that has been started.
type running struct {
	target Target
	stop   func()
}

// Run keeps one Runner going for each target, until ctx ends. newConsumer returns the consumer for a new runner.
func (j *Journal) Run(ctx context.Context, newConsumer func(*Runner) Consumer) {
	runners := map[string]running{}
	defer func() {
		for _, name := range slices.Sorted(maps.Keys(runners)) {
			runners[name].stop()
		}
	}()
	wait, failing := time.Second, false // the storage servers of this process may still be starting
	for j.targetsChanged.Wait(ctx, wait) == nil {
		targets, err := j.targets(ctx)
		wait = maxTargetsAge
		if err != nil {
			wait = checkInterval
		}
		if failing { // a single failure is usual while a cluster starts
			j.Warn(ctx, "cannot read the targets of event notifications", err)
		}
		failing = err != nil
		for _, t := range targets {
			old, ok := runners[t.Name]
			if ok && reflect.DeepEqual(old.target, t) {
				continue
			}
			if ok {
				old.stop()
			}
			runners[t.Name] = j.start(ctx, t, newConsumer)
		}
		if host.Sleep(ctx, minTargetsAge) != nil {
			return
		}
	}
}

// ReloadTargets makes Run read the records of the targets soon, because one may have changed.
func (j *Journal) ReloadTargets() { j.targetsChanged.Wake() }

// start runs a new Runner for a target in a goroutine. The stop function of the result cancels it and waits for it.
func (j *Journal) start(ctx context.Context, t Target, newConsumer func(*Runner) Consumer) running {
	one := &Runner{Target: t, Queue: j.Queue(t.Name), journal: j, lease: lease{Journal: j, target: t.Name}}
	one.consumer = newConsumer(one)
	one.Queue.mu.Lock()
	one.Queue.mu.hasRunner = true
	one.Queue.mu.Unlock()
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
