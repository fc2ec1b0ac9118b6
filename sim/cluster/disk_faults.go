package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"apus/faults/catalog"
	"apus/faults/plan"
	"apus/impl/host"
	"apus/impl/storage/label"
	"apus/sim/disk"
)

const mutations = disk.OpCreate | disk.OpWrite | disk.OpTruncate | disk.OpPreallocate | disk.OpMkdir |
	disk.OpRename | disk.OpLink | disk.OpSetXattr

// diskOps returns the operations selected by an op= argument.
func diskOps(name string) disk.OpSet {
	switch name {
	case "read":
		return disk.OpRead | disk.OpGetXattr | disk.OpReadDir
	case "write":
		return mutations | disk.OpRemove
	case "fsync":
		return disk.OpSync | disk.OpSyncDir | disk.OpSyncAll
	case "open":
		return disk.OpOpen | disk.OpCreate
	}
	return 0
}

// unwritable returns the rule for a read-only or full disk.
func unwritable(state string) disk.Rule {
	if state == "readonly" {
		return disk.Rule{Err: host.ErrReadOnly, Ops: mutations | disk.OpRemove}
	}
	return disk.Rule{Err: host.ErrNoSpace, Ops: mutations}
}

func (c *Cluster) applyDisk(e plan.Event, m *machine, device string) (func(context.Context) error, error) {
	at := path.Join(devicesDir, device)
	d := m.device(at)
	if d == nil {
		return nil, fmt.Errorf("target %q: the machine has no such device", e.Target)
	}
	args := catalog.ArgsOf(e)
	var rule disk.Rule
	switch e.Kind {
	case "disk-eio":
		rule = disk.Rule{Err: host.ErrIO, Ops: diskOps(args.Text("op")), Prob: args.Float("p"), Path: args.Text("path")}
		return m.awaitRecheck(at, c.setDiskRule(e, m, device, rule)), nil
	case "disk-full":
		rule = unwritable("full")
	case "disk-readonly":
		rule = unwritable("readonly")
	case "disk-slow":
		rule = disk.Rule{Delay: args.Duration("delay"), Ops: diskOps(args.Text("op")), Prob: args.Float("p")}
	case "disk-stall":
		rule = disk.Rule{Stall: true}
	case "disk-writeback":
		return c.refuseWriteback(e, m, device), nil
	case "disk-unmount":
		c.faults.counter.Hit(e)
		return m.detach(at, d), nil
	case "disk-dropout":
		return c.dropOut(e, m, device), nil
	case "disk-wipe":
		m.keepFired()
		m.disks.Unmount(at)
		delete(m.detached, at)
		m.disks.Mount(at, c.newDisk(fmt.Sprintf("%s/%s after %d faults", m.name, device, c.faults.next)))
		c.faults.counter.Hit(e)
		return nil, nil
	case "disk-rot", "disk-lost-write", "disk-misdirect":
		return nil, c.damage(e, m, device, args.Int("files"))
	case "database-rot":
		return nil, c.damageDatabases(e, m, device)
	}
	return c.setDiskRule(e, m, device, rule), nil
}

// setDiskRule activates a rule and returns a function that clears it. After a power cut, the
// device may be a different Disk by then.
func (c *Cluster) setDiskRule(e plan.Event, m *machine, device string, rule disk.Rule) func(context.Context) error {
	at, id := path.Join(devicesDir, device), c.ruleID(e)
	m.device(at).SetRule(id, rule)
	return func(context.Context) error {
		if d := m.device(at); d != nil {
			d.ClearRule(id)
		}
		return nil
	}
}

// awaitRecheck makes the end of a fault last until the servers use the device again, if its failed reads have taken it out of service.
func (m *machine) awaitRecheck(at string, clear func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		err := clear(ctx)
		isMarked := func(server string) bool {
			return label.Device{FS: m.disks.Inspector("judge"), Dir: at, Data: label.Data{Server: server}}.IsMarked()
		}
		if slices.ContainsFunc([]string{"account", "container", "object"}, isMarked) {
			time.Sleep(label.RecheckInterval)
		}
		return err
	}
}

// refuseWriteback makes the kernel write back early, as under memory pressure, and makes the
// disk fail those writes. When the fault ends the caches are dropped, which exposes the loss
// and discards errors that no open file is waiting for.
func (c *Cluster) refuseWriteback(e plan.Event, m *machine, device string) func(context.Context) error {
	args, at := catalog.ArgsOf(e), path.Join(devicesDir, device)
	clear := c.setDiskRule(e, m, device, disk.Rule{
		Err: host.ErrIO, Ops: disk.OpWriteback, Prob: args.Float("p"), Path: args.Text("path"),
	})
	m.device(at).SetWriteback(args.Duration("age"))
	return func(ctx context.Context) error {
		err := clear(ctx)
		if d := m.device(at); d != nil {
			d.SetWriteback(c.cfg.Disk.Writeback)
			d.DropCaches()
		}
		return err
	}
}

// detach unmounts a device and returns a function that remounts it.
func (m *machine) detach(at string, d *disk.Disk) func(context.Context) error {
	m.disks.Unmount(at)
	m.detached[at] = d
	return func(context.Context) error {
		if d := m.detached[at]; d != nil { // otherwise an overlapping fault has already remounted it
			m.disks.Mount(at, d)
			delete(m.detached, at)
		}
		return nil
	}
}

// dropOut makes a device vanish from the bus and return without its unwritten data. In
// between, its dead file system either stays mounted or is unmounted.
func (c *Cluster) dropOut(e plan.Event, m *machine, device string) func(context.Context) error {
	at, mode := path.Join(devicesDir, device), cutMode(e)
	c.faults.counter.Hit(e)
	if catalog.ArgsOf(e).Text("mount") == "gone" {
		undo := m.detach(at, m.device(at))
		m.detached[at] = m.detached[at].PowerCut(mode)
		return undo
	}
	clear := c.setDiskRule(e, m, device, disk.Rule{Err: host.ErrIO, Ops: disk.OpAll &^ disk.OpLock})
	return func(ctx context.Context) error {
		err := clear(ctx)
		undo := m.detach(at, m.device(at))
		m.detached[at] = m.detached[at].PowerCut(mode)
		return errors.Join(err, undo(ctx))
	}
}

// device returns the disk of a mount point, even while it is unmounted.
func (m *machine) device(at string) *disk.Disk {
	if d := m.detached[at]; d != nil {
		return d
	}
	return m.disks.Disk(at)
}

// everyDisk lists the disks of a machine, including unmounted ones.
func (m *machine) everyDisk() (disks []*disk.Disk) {
	for _, at := range m.disks.Mounts() {
		disks = append(disks, m.disks.Disk(at))
	}
	for _, at := range slices.Sorted(maps.Keys(m.detached)) {
		if d := m.detached[at]; d != nil {
			disks = append(disks, d)
		}
	}
	return disks
}
