package containers

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/ory/dockertest/v3"
	"github.com/ory/dockertest/v3/docker"

	"apus/faults/budget"
	"apus/faults/catalog"
	"apus/faults/plan"
)

// topology describes the machines for the fault budget.
func (d *deployment) topology() budget.Topology {
	t := budget.Topology{{Name: "proxy1", Processes: []string{"proxy"}}}
	for _, n := range d.layout.Nodes {
		t = append(t, budget.Node{Name: n.Name, Zone: n.Zone, Devices: n.Devices,
			Processes: []string{"account", "container", "object", "container-updater", "object-updater"}})
	}
	return t
}

var _ plan.Driver = (*deployment)(nil)

// drainTimeout is how long a machine may take to drain.
const drainTimeout = 30 * time.Second

// fault implements one kind of fault with the container engine.
type fault struct {
	begin, end func() error
	// active reports whether the container's state shows the fault in effect.
	active func(*docker.Container) bool
}

// Apply implements plan.Driver for kill, restart, pause and partition. A partition isolates
// the target from all other machines, because a container's network can only be connected or
// disconnected entirely. A fault has fired once the engine reports the container as stopped,
// paused or disconnected.
func (d *deployment) Apply(ctx context.Context, e plan.Event) (func(context.Context) error, error) {
	if err := (catalog.Vocabulary{}).Check(e); err != nil {
		return nil, err
	}
	r := d.machines[e.Target]
	if r == nil {
		return nil, fmt.Errorf("unknown target %q; the machines are %s", e.Target, strings.Join(d.names(), ", "))
	}
	f, ok := d.faults(r)[e.Kind]
	if !ok {
		return nil, fmt.Errorf("fault kind %q is not supported with containers; use kill, restart, pause or partition", e.Kind)
	}
	if err := f.begin(); err != nil {
		return nil, err
	}
	undo := func(context.Context) error { return f.end() }
	if err := d.awaitState(ctx, r, f.active); err != nil {
		return undo, err
	}
	d.counter.Hit(e)
	return undo, nil
}

func (d *deployment) faults(r *dockertest.Resource) map[string]fault {
	id, engine := r.Container.ID, d.pool.Client
	start := func() error { return engine.StartContainer(id, nil) }
	isDown := func(c *docker.Container) bool { return !c.State.Running }
	return map[string]fault{
		"kill": {
			begin: func() error {
				return engine.KillContainer(docker.KillContainerOptions{ID: id, Signal: docker.SIGKILL})
			},
			end: start, active: isDown,
		},
		"restart": {
			begin: func() error { return d.terminate(r) },
			end:   start, active: isDown,
		},
		"pause": {
			begin:  func() error { return engine.PauseContainer(id) },
			end:    func() error { return engine.UnpauseContainer(id) },
			active: func(c *docker.Container) bool { return c.State.Paused },
		},
		"partition": {
			begin: func() error {
				return engine.DisconnectNetwork(d.network.Network.ID, docker.NetworkConnectionOptions{Container: id, Force: true})
			},
			end: func() error {
				return engine.ConnectNetwork(d.network.Network.ID, docker.NetworkConnectionOptions{Container: id})
			},
			active: func(c *docker.Container) bool {
				_, on := c.NetworkSettings.Networks[d.network.Network.Name]
				return !on
			},
		},
	}
}

// terminate sends SIGTERM and waits for a clean exit. (The engine's stop command would send
// SIGWINCH, which the client configures as the stop signal to implement container expiry.)
func (d *deployment) terminate(r *dockertest.Resource) error {
	ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	id := r.Container.ID
	if err := d.pool.Client.KillContainer(docker.KillContainerOptions{ID: id, Signal: docker.SIGTERM}); err != nil {
		return err
	}
	code, err := d.pool.Client.WaitContainerWithContext(id, ctx)
	if err != nil {
		return fmt.Errorf("still running %v after SIGTERM: %w", drainTimeout, err)
	}
	if code != 0 {
		return fmt.Errorf("exited with status %d after SIGTERM", code)
	}
	return nil
}

// awaitState waits briefly until the container satisfies cond.
func (d *deployment) awaitState(ctx context.Context, r *dockertest.Resource, cond func(*docker.Container) bool) error {
	const limit, every = 5 * time.Second, 50 * time.Millisecond
	for begun := time.Now(); ; time.Sleep(every) {
		c, err := d.pool.Client.InspectContainerWithContext(r.Container.ID, ctx)
		switch {
		case err != nil:
			return err
		case cond(c):
			return nil
		case time.Since(begun) > limit:
			return fmt.Errorf("%s is %s after %v", r.Container.Name, c.State.String(), limit)
		}
	}
}

// Fired implements plan.Driver.
func (d *deployment) Fired() map[string]int { return d.counter.Fired() }
