package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"apus/faults/catalog"
	"apus/faults/plan"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/ring/builder"
)

// ringChange changes the weight of a device in every ring, as an operator does by rebalancing
// and distributing the ring files. Half of the machines get the files at once, the others when
// the fault ends. A device with weight 0 stays in the rings, so that its node moves its data
// away. Setting 0 a second time removes it, and it can then be added again.
func (c *Cluster) ringChange(e plan.Event, m *machine, device string) (func(context.Context) error, error) {
	rings, distributed := c.beginRingChange()
	for i, name := range slices.Sorted(maps.Keys(rings)) {
		weight := float64(catalog.ArgsOf(e).Int("weight"))
		remains := func(d *ring.Device) bool { return d.Weight > 0 && (d.IP != m.ip || d.Device != device) }
		if weight == 0 && countDevices(rings[name], remains) < rings[name].Replicas() { // the builder would refuse
			delete(rings, name)
			continue
		}
		r, err := reweighed(rings[name], m, c.ringDevice(name, m, device, weight), c.world.Seed+uint64(c.faults.next+i))
		if err != nil {
			return nil, fmt.Errorf("%s of the %s ring: %w", e.Kind, name, err)
		}
		rings[name] = r
	}
	c.ruleID(e) // advances the counter, so that the next change uses other seeds
	machines := slices.Concat(c.nodes, c.proxies)
	c.faultRand().Shuffle(len(machines), func(i, j int) { machines[i], machines[j] = machines[j], machines[i] })
	half := len(machines) / 2
	if err := distribute(machines[:half], rings); err != nil {
		return nil, err
	}
	c.replaceRings(rings)
	c.faults.counter.Hit(e)
	return func(context.Context) error { defer distributed(); return distributeBackdated(machines[half:], rings) }, nil
}

func countDevices(r *ring.Ring, counts func(*ring.Device) bool) (n int) {
	for _, d := range r.Devices() {
		if counts(d) {
			n++
		}
	}
	return n
}

// ringAge is the age of ring files that are copied with their modification time preserved.
const ringAge = 24 * time.Hour

// distributeBackdated writes ring files that are older than the machines' current ones.
func distributeBackdated(machines []*machine, rings map[string]*ring.Ring) error {
	var errs []error
	for _, m := range machines {
		m.clock.Step(-ringAge)
		fs := m.disks.Inspector("setup") // never blocks, so no other goroutine sees the changed clock
		errs = append(errs, saveAll(fs, rings), fs.SyncAll("/"))
		m.clock.Step(ringAge)
	}
	return errors.Join(errs...)
}

// reweighed returns the rebalanced ring after a device of a machine is reweighted, added or
// removed.
func reweighed(r *ring.Ring, m *machine, device ring.Device, seed uint64) (*ring.Ring, error) {
	const minPartHours = 1
	b, err := builder.FromRing(func() time.Time { return m.clock.Now() }, r, minPartHours)
	if err != nil {
		return nil, err
	}
	b.PretendMinPartHoursPassed() // each partition still moves one replica only
	var existing *ring.Device
	for _, d := range r.Devices() {
		if d.IP == m.ip && d.Device == device.Device {
			existing = d
		}
	}
	switch {
	case existing != nil && device.Weight == 0 && existing.Weight == 0:
		err = b.RemoveDevice(existing.ID)
	case existing != nil:
		err = b.SetWeight(existing.ID, device.Weight)
	case device.Weight > 0:
		_, err = b.AddDevice(device)
	}
	if err != nil {
		return nil, err
	}
	if _, err := b.Rebalance(builder.SeedNumber(seed)); err != nil {
		return nil, err
	}
	return b.Ring()
}

// ringDevice returns the entry of a device for the named ring.
func (c *Cluster) ringDevice(name string, m *machine, device string, weight float64) ring.Device {
	server, _, _ := strings.Cut(name, "-")
	port := c.port(m, server)
	d := ring.Device{IP: m.ip, Port: port, Device: device, Weight: weight, ReplicationIP: m.ip, ReplicationPort: port}
	for i, n := range c.nodes {
		if n == m {
			d.Region, d.Zone = c.layout.Nodes[i].Region, c.layout.Nodes[i].Zone
		}
	}
	return d
}

// distribute writes rings to the disks of machines.
func distribute(machines []*machine, rings map[string]*ring.Ring) error {
	for _, m := range machines {
		if err := m.setUp(func(fs host.FS) error { return saveAll(fs, rings) }); err != nil {
			return err
		}
	}
	return nil
}

func saveAll(fs host.FS, rings map[string]*ring.Ring) error {
	for _, name := range slices.Sorted(maps.Keys(rings)) {
		if err := rings[name].Save(fs, path.Join(swiftDir, name+".ring.gz")); err != nil {
			return err
		}
	}
	return nil
}

// InstallRing makes r the newest ring of its name, and gives it to all machines but the named ones.
func (c *Cluster) InstallRing(name string, r *ring.Ring, except ...string) error {
	rings := map[string]*ring.Ring{name: r}
	c.replaceRings(rings)
	return distribute(slices.DeleteFunc(slices.Concat(c.nodes, c.proxies), func(m *machine) bool { return slices.Contains(except, m.name) }), rings)
}

// DivergeRings gives a node its own rings, which assign everything to the other nodes. The
// other nodes keep their rings.
func (c *Cluster) DivergeRings(node int) error {
	m, rings := c.nodes[node], maps.Clone(c.rings)
	for _, name := range slices.Sorted(maps.Keys(rings)) {
		for _, device := range m.devices {
			r, err := reweighed(rings[name], m, c.ringDevice(name, m, device, 0), c.world.Seed)
			if err != nil {
				return err
			}
			rings[name] = r
		}
	}
	return distribute([]*machine{m}, rings)
}

// RestoreRings gives every machine the cluster's rings again, undoing DivergeRings.
func (c *Cluster) RestoreRings() error {
	return distributeBackdated(slices.Concat(c.nodes, c.proxies), c.rings)
}
