package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"apus/impl/daemon"
	"apus/impl/event"
	"apus/impl/host"
	simnet "apus/sim/net"
)

// Once runs a single pass of a daemon on the i-th node, as its command does in once mode,
// whether or not another instance is running. tamper, if not nil, modifies the daemon's host.
func (c *Cluster) Once(ctx context.Context, node int, kind daemon.Kind, tamper func(*host.Host)) error {
	return c.OnceWith(ctx, node, kind, nil, tamper)
}

// OnceWith is like Once, with options that override the daemon's configuration file.
func (c *Cluster) OnceWith(ctx context.Context, node int, kind daemon.Kind, options map[string]string, tamper func(*host.Host)) error {
	return c.runUnmanaged(node, kind, options, nil, hostOnly(tamper), func(d *daemon.Daemon) error { return d.Once(ctx) })
}

// OnceKillable is like OnceWith, and also passes to tamper a function that kills the daemon as SIGKILL does.
func (c *Cluster) OnceKillable(ctx context.Context, node int, kind daemon.Kind, options map[string]string, tamper func(h *host.Host, kill func())) error {
	return c.runKillable(ctx, node, kind, options, tamper, (*daemon.Daemon).Once)
}

// RunKillable is like OnceKillable, but the daemon runs until ctx is done.
func (c *Cluster) RunKillable(ctx context.Context, node int, kind daemon.Kind, options map[string]string, tamper func(h *host.Host, kill func())) error {
	return c.runKillable(ctx, node, kind, options, tamper, (*daemon.Daemon).Run)
}

func (c *Cluster) runKillable(ctx context.Context, node int, kind daemon.Kind, options map[string]string, tamper func(*host.Host, func()), work func(*daemon.Daemon, context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	withCancel := func(h *host.Host, fence func()) { tamper(h, func() { fence(); cancel() }) }
	return c.runUnmanaged(node, kind, options, nil, withCancel, func(d *daemon.Daemon) error { return work(d, ctx) })
}

func hostOnly(tamper func(*host.Host)) func(*host.Host, func()) {
	return func(h *host.Host, _ func()) {
		if tamper != nil {
			tamper(h)
		}
	}
}

// RunDaemon is like OnceWith, but the daemon runs pass after pass until ctx is done.
func (c *Cluster) RunDaemon(ctx context.Context, node int, kind daemon.Kind, options map[string]string, tamper func(*host.Host)) error {
	return c.runUnmanaged(node, kind, options, nil, hostOnly(tamper), func(d *daemon.Daemon) error { return d.Run(ctx) })
}

// ErrOpen indicates that a daemon left a file open.
var ErrOpen = errors.New("still open after the pass")

// ErrNotConfigured indicates that a daemon did not start, because a file of its configuration is missing.
var ErrNotConfigured = errors.New("the daemon is not configured")

// runUnmanaged runs a daemon that process faults and Stop do not affect, and checks that it
// leaves no file open. events, if not nil, receives its events.
func (c *Cluster) runUnmanaged(node int, kind daemon.Kind, options map[string]string, events *event.Sink, tamper func(h *host.Host, fence func()), work func(*daemon.Daemon) error) error {
	m := c.nodes[node]
	name := fmt.Sprintf("%s/%s once", m.name, kind)
	files, net := m.disks.Process(name), c.net.Process(name, m.ip)
	fence := func() {
		net.Fence(simnet.Killed)
		files.Fence()
	}
	defer fence()
	h := m.host(name, kind, files, net)
	tamper(h, fence)
	g := &daemon.Group{Options: options}
	d, err := g.New(h, kind, swiftDir+"/"+confOf(kind), event.Tee(m.sink(), events))
	if err == nil {
		err = work(d)
	} else if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: %w", ErrNotConfigured, err)
	}
	for _, f := range files.OpenFiles() {
		err = errors.Join(err, fmt.Errorf("%s is %w: %s", f.Path, ErrOpen, f.Stack))
	}
	return err
}

// AdvanceClocks steps the wall clocks of all machines forward, as if that much idle time had
// passed.
func (c *Cluster) AdvanceClocks(by time.Duration) {
	for _, m := range slices.Concat(c.nodes, c.proxies, c.clients, c.caches) {
		m.clock.Step(by)
	}
	for _, s := range c.services {
		s.clock.Step(by)
	}
}

// Backdate calls do on the disks of the i-th node with the node's clock set back by age. do
// must not block.
func (c *Cluster) Backdate(node int, age time.Duration, do func(host.FS) error) error {
	m := c.nodes[node]
	m.clock.Step(-age)
	defer m.clock.Step(age)
	return do(m.disks.Inspector("judge"))
}
