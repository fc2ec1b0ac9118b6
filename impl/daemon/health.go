package daemon

import (
	"context"
	"slices"
	"sync"

	"apus/impl/policy"
	"apus/impl/storage/devices"
	"apus/impl/storage/health"
)

// recordReplication adds health recording to a replicator, and stores the recorder in
// observer.
func (p *buildEnv) recordReplication(observer *health.Observer, kind health.Kind, b background, types ...policy.Type) healthRecording {
	return p.recordHealth(observer, kind, health.Compare, b, types...)
}

// recordHealth adds health recording to a daemon, and stores the recorder in observer. For
// objects it covers the policies of the given types.
func (p *buildEnv) recordHealth(observer *health.Observer, kind health.Kind, task health.Task, b background, types ...policy.Type) healthRecording {
	var policies []int
	for _, one := range p.swift.Policies.All() {
		if slices.Contains(types, one.Type) {
			policies = append(policies, one.Index)
		}
	}
	l := health.NewRecorder(p.host, devices.ReadConfig(p.own), kind, task, policies, p.events)
	l.Risks = p.risks()
	*observer = l
	return healthRecording{b, l}
}

// healthRecording is a daemon together with its health recorder.
type healthRecording struct {
	background
	recorder *health.Recorder
}

func (n healthRecording) run(ctx context.Context, ready chan<- struct{}, finish <-chan struct{}) error {
	return n.withRecorder(ctx, func() error { return n.background.run(ctx, ready, finish) })
}

func (n healthRecording) once(ctx context.Context) error {
	return n.withRecorder(ctx, func() error { return n.background.once(ctx) })
}

// withRecorder runs the recorder while work runs, and lets it save one last time afterwards.
func (n healthRecording) withRecorder(ctx context.Context, work func() error) error {
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	wg.Go(func() { n.recorder.Run(ctx) })
	defer wg.Wait()
	defer stop()
	return work()
}
