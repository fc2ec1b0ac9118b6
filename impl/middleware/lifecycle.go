package middleware

import (
	"context"
	"slices"
)

// Lifecycle holds the work that filters do when their daemon starts and stops. A constructor
// must not use the network or start goroutines, because pipelines are also built to check a
// configuration. It registers such work here instead. The zero value is ready to use.
type Lifecycle struct {
	start []func(context.Context) error
	stop  []func(context.Context)
}

// OnStart registers a function that runs before the first request. If it fails, the daemon
// exits with its error. A goroutine that it starts must be ended by an OnStop function.
func (l *Lifecycle) OnStart(start func(context.Context) error) { l.start = append(l.start, start) }

// OnStop registers a function that runs after the last request, and also after a failed
// Start. It must return promptly, whether or not its context has a deadline.
func (l *Lifecycle) OnStop(stop func(context.Context)) { l.stop = append(l.stop, stop) }

// Start runs the OnStart functions until one fails. The caller must call Stop in either case.
func (l *Lifecycle) Start(ctx context.Context) error {
	for _, start := range l.start {
		if err := start(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Stop runs the OnStop functions, the last registered first. They run even if ctx is canceled.
func (l *Lifecycle) Stop(ctx context.Context) {
	for _, stop := range slices.Backward(l.stop) {
		stop(context.WithoutCancel(ctx))
	}
}
