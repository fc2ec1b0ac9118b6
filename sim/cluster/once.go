package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"apus/impl/daemon"
	"apus/impl/event"
	"apus/impl/host"
	simnet "apus/sim/net"
)

// Once has a daemon of the i-th node make a single pass, as its command does when told so, whether
// or not another one runs. Tamper, if there is one, changes what it sees of the world.
func (c *Cluster) Once(ctx context.Context, node int, kind daemon.Kind, tamper func(*host.Host)) error {
	return c.OnceWith(ctx, node, kind, nil, tamper)
}

// OnceWith is Once with options that win over the daemon's file.
func (c *Cluster) OnceWith(ctx context.Context, node int, kind daemon.Kind, options map[string]string, tamper func(*host.Host)) error {
	return c.apart(node, kind, options, nil, tamper, func(d *daemon.Daemon) error { return d.Once(ctx) })
}

// Alone is Once for a daemon that makes pass after pass until ctx ends. Options win over its file.
func (c *Cluster) Alone(ctx context.Context, node int, kind daemon.Kind, options map[string]string, tamper func(*host.Host)) error {
	return c.apart(node, kind, options, nil, tamper, func(d *daemon.Daemon) error { return d.Run(ctx) })
}

// ErrOpen says that a daemon has left a file open.
var ErrOpen = errors.New("still open after the pass")

// apart runs a daemon that no fault and no Stop knows of, and looks that it leaves no file open. Events, if
// there are any, hears what it emits.
func (c *Cluster) apart(node int, kind daemon.Kind, options map[string]string, events *event.Sink, tamper func(*host.Host), work func(*daemon.Daemon) error) error {
	m := c.nodes[node]
	name := fmt.Sprintf("%s/%s once", m.name, kind)
	files, net := m.disks.Process(name), c.net.Process(name, m.ip)
	defer files.Fence()
	defer net.Fence(simnet.Killed)
	h := m.host(name, kind, files, net)
	if tamper != nil {
		tamper(h)
	}
	g := &daemon.Group{Options: options}
	d, err := g.New(h, kind, swiftDir+"/"+confOf(kind), event.Tee(m.sink(), events))
	if err == nil {
		err = work(d)
	}
	for _, f := range files.OpenFiles() {
		err = errors.Join(err, fmt.Errorf("%s is %w: %s", f.Path, ErrOpen, f.Stack))
	}
	return err
}

// Leap sets the wall clocks of all machines ahead, as if so much time had passed in which nothing happened.
func (c *Cluster) Leap(by time.Duration) {
	for _, m := range slices.Concat(c.nodes, c.proxies, c.clients) {
		m.clock.Step(by)
	}
}

// Ago lets do change the disks of the i-th node as if that was so long ago. It must not wait.
func (c *Cluster) Ago(node int, age time.Duration, do func(host.FS) error) error {
	m := c.nodes[node]
	m.clock.Step(-age)
	defer m.clock.Step(age)
	return do(m.disks.Inspector("judge"))
}
