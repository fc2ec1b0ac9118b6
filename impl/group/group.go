// Package group runs several daemons in one process.
package group

import (
	"context"
	"fmt"
	"log/slog"

	"golang.org/x/sync/errgroup"

	"apus/impl/console"
	"apus/impl/daemon"
	"apus/impl/event"
	"apus/impl/host"
)

// Machine gives daemons their file system, network and clock.
type Machine interface {
	Host(name string, log *slog.Logger) *host.Host
}

// Group is a set of daemons that start and stop together.
type Group struct {
	Log   *slog.Logger
	Files host.FS // replaces the machine's file system; may be nil
	// Events receives the events of all daemons. It may be nil.
	Events *event.Sink
	// Overrides returns options that take precedence over a daemon's configuration section. It
	// may be nil.
	Overrides func(daemon.Kind) map[string]string
	// Started, if not nil, is closed when clients are admitted. Background daemons start only
	// then, so that their first passes do not delay the first response.
	Started <-chan struct{}
	// WhileReady, if not nil, runs from when all daemons are ready until they are told to stop. reload has a new process replace this one.
	WhileReady func(ctx context.Context, reload func())
	// Shared may be replaced before the first Add, so that several groups share metrics endpoints.
	Shared  *daemon.Group
	Daemons []Member

	machine Machine
	ctx     context.Context // canceled when a daemon fails
	errs    *errgroup.Group
}

// Member is a daemon of a Group.
type Member struct {
	*daemon.Daemon
	Name string // the kind and the configuration file, for messages
	Kind daemon.Kind
	host *host.Host
	done chan struct{} // closed when the daemon has exited
}

// New returns an empty group whose daemons run on machine.
func New(log *slog.Logger, machine Machine) *Group {
	return &Group{Log: log, Shared: &daemon.Group{Console: console.New}, machine: machine}
}

// Host returns a host with the given name. If tag is not empty, it is added to every log
// record.
func (g *Group) Host(name, tag string) *host.Host {
	log := g.Log
	if tag != "" {
		log = log.With("node", tag)
	}
	h := g.machine.Host(name, log)
	if g.Files != nil {
		h.FS = g.Files
	}
	return h
}

// Add creates a daemon and adds it to the group.
func (g *Group) Add(h *host.Host, kind daemon.Kind, conf string) (*daemon.Daemon, error) {
	if g.Overrides != nil {
		g.Shared.Options = g.Overrides(kind)
	}
	d, err := g.Shared.New(h, kind, conf, g.Events)
	if err != nil {
		return nil, fmt.Errorf("%s of %s: %w", kind, conf, err)
	}
	g.Daemons = append(g.Daemons, Member{d, fmt.Sprintf("%s of %s", kind, conf), kind, h, make(chan struct{})})
	return d, nil
}

// Start runs the daemons until ctx is canceled or one of them fails. Storage servers start
// first: if a proxy found the servers of its own node closed while they replay their
// write-ahead logs, its first requests would fail.
func (g *Group) Start(ctx context.Context) {
	g.errs, g.ctx = errgroup.WithContext(ctx)
	for _, d := range g.Daemons {
		g.errs.Go(func() error {
			defer close(d.done)
			if !isStorageServer(d.Kind) {
				g.awaitStorage()
			}
			if g.Started != nil && !d.Kind.IsServer() {
				<-g.Started
			}
			if err := d.Run(g.ctx); err != nil {
				return fmt.Errorf("%s: %w", d.Name, err)
			}
			return nil
		})
	}
}

// isStorageServer reports whether kind is an account, container or object server.
func isStorageServer(kind daemon.Kind) bool { return kind.IsServer() && kind != daemon.ProxyServer }

// awaitStorage waits until every storage server is ready or has exited.
func (g *Group) awaitStorage() {
	for _, d := range g.Daemons {
		if !isStorageServer(d.Kind) {
			continue
		}
		select {
		case <-d.Ready():
		case <-d.done:
		case <-g.ctx.Done():
		}
	}
}

// AwaitStorageExit waits until every storage server has exited.
func (g *Group) AwaitStorageExit() {
	for _, d := range g.Daemons {
		if isStorageServer(d.Kind) {
			<-d.done
		}
	}
}

// AwaitReady waits until every daemon is ready, and returns false if the group stops first. It
// skips background daemons that wait for g.Started.
func (g *Group) AwaitReady() bool {
	for _, d := range g.Daemons {
		if g.Started != nil && !d.Kind.IsServer() {
			continue
		}
		select {
		case <-d.Ready():
		case <-g.ctx.Done():
			return false
		}
	}
	return true
}

// Finish makes every daemon stop once its work in progress is done.
func (g *Group) Finish() {
	for _, d := range g.Daemons {
		d.Finish()
	}
}

// Stopping returns a channel that is closed when the daemons have been told to stop.
func (g *Group) Stopping() <-chan struct{} { return g.ctx.Done() }

// Wait waits until every daemon has exited.
func (g *Group) Wait() error { return g.errs.Wait() }
