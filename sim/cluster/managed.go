package cluster

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	spec "apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/tools"
	"apus/impl/tools/clustercmd"
	"apus/impl/tools/healthreport"
	"apus/sim/disk"
	simnet "apus/sim/net"
)

// Managed makes the nodes of a cluster machines on which apus has just been installed. They have no data disks and no
// configuration, and run nothing until "apus cluster init" or "join" starts their services; see [Cluster.ClusterCommand].
// Each has a proxy. The methods that return rings, policies or the layout do not apply.
type Managed struct {
	// Accepted is called with each document that the agent of the i-th node takes to be committed. It must not block.
	Accepted func(node int, doc *spec.Document)
}

// Unit is a systemd unit of a managed node.
type Unit string

// The units.
const (
	AgentUnit Unit = "agent" // apus cluster agent
	NodeUnit  Unit = "node"  // apus node --follow
)

const release = "simulated"

// link returns the file whose existence enables the unit.
func (s Unit) link() string { return "/apus-" + string(s) + ".service" }

// addBareNodes adds the machines of a managed cluster.
func (c *Cluster) addBareNodes() {
	for i := range c.cfg.Nodes {
		m := c.newMachine(nodeName(i), c.cfg.address(0, i))
		m.mount("/", c.newSystemDisk(m))
		m.add(daemon.Kind(AgentUnit))
		m.add(daemon.Kind(NodeUnit))
		c.nodes = append(c.nodes, m)
		c.layout.Nodes = append(c.layout.Nodes, c.nodeLayout(i, m))
	}
}

func (c *Cluster) newSystemDisk(m *machine) *disk.Disk {
	name := fmt.Sprint(m.name, "/root ", c.world.Elapsed())
	latency := disk.Latency{Sync: 2 * time.Millisecond, Tail: 20 * time.Microsecond}
	return disk.New(name, c.world.Stream("disk "+name), disk.Config{Latency: latency, Trace: c.world.Trace, Written: c.cfg.Disk.Written})
}

// enabled reports whether a process starts when its machine boots.
func (p *process) enabled() bool {
	if p.machine.cluster.cfg.Managed == nil {
		return true
	}
	files := p.machine.disks.Inspector("systemd")
	defer files.Fence()
	_, err := files.Stat(Unit(p.kind).link())
	return err == nil
}

// agentProgram is "apus cluster agent".
type agentProgram struct {
	machine *machine
	host    *host.Host
}

func (a agentProgram) Run(ctx context.Context) error {
	c := a.machine.cluster
	accepted := func(doc *spec.Document) {
		c.setHasher.Do(func() {
			if sw, err := doc.Swift(); err == nil { // a committed document is valid
				c.hasher = sw.Hasher
			}
		})
		c.cfg.Managed.Accepted(slices.Index(c.nodes, a.machine), doc)
	}
	return agent.Run(ctx, a.host, agent.Config{Dir: swiftDir, Release: release, Query: healthreport.QueryRing, Console: clustercmd.Console(a.host, swiftDir), Accepted: accepted})
}

func (agentProgram) Ready() <-chan struct{} {
	ready := make(chan struct{})
	close(ready)
	return ready
}

// system is the operating system of a machine, as one command sees it.
type system struct {
	machine *machine
	files   host.FS
}

var _ clustercmd.System = system{}

func (system) Release() string               { return release }
func (s system) HostName() string            { return s.machine.name }
func (system) Grant(string, ...string) error { return nil }
func (system) BecomeOwner(string) error      { return nil }

func units(servers bool) []Unit {
	if servers {
		return []Unit{AgentUnit, NodeUnit}
	}
	return []Unit{AgentUnit}
}

func (s system) Start(_ context.Context, _ string, servers bool) (bool, error) {
	for _, unit := range units(servers) {
		if err := host.ReplaceFile(s.files, unit.link(), nil); err != nil {
			return true, err
		}
		s.machine.find(string(unit)).start()
	}
	return true, nil
}

func (s system) Stop(_ context.Context, _ string, servers bool) error {
	for _, unit := range units(servers) {
		if err := s.files.RemoveAll(unit.link()); err != nil {
			return err
		}
		if err := s.machine.find(string(unit)).stop(); err != nil {
			return err
		}
	}
	return s.files.SyncDir("/")
}

// ClusterCommand runs "apus cluster" on the i-th node, which must have power. The exit code is negative if the
// machine has lost power meanwhile, or ctx has ended. Stop reports a command that has left something open.
func (c *Cluster) ClusterCommand(ctx context.Context, node int, args ...string) (code int, output string) {
	m := c.nodes[node]
	name := fmt.Sprintf("%s/command#%d", m.name, c.commands.Add(1))
	files, net := m.disks.Process(name), c.net.Process(name, m.ip)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { net.Fence(simnet.Killed); files.Fence() })
	m.commands.Store(name, cancel)
	defer m.commands.Delete(name)
	var out bytes.Buffer
	h := m.host(name, "command", files, net)
	code = clustercmd.Command(system{m, files})(ctx, h, args, tools.Std{Dir: "/", In: strings.NewReader(""), Out: &out, Err: &out})
	time.Sleep(time.Millisecond) // for goroutines that have been told to close a connection
	if ctx.Err() != nil {
		return -1, out.String()
	}
	c.requireReleased(name, files)
	return code, out.String()
}

// requireReleased makes Stop report the files and connections that a process which has exited has left open.
func (c *Cluster) requireReleased(process string, files *disk.Process) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range files.OpenFiles() {
		c.mu.undrained = append(c.mu.undrained, fmt.Errorf("%s has left %s open: %s", process, f.Path, f.Stack))
	}
	for _, conn := range c.net.Conns() {
		if conn.DialerProc == process && conn.DialerOpen || conn.ListenerProc == process && conn.ListenerOpen {
			c.mu.undrained = append(c.mu.undrained, fmt.Errorf("%s has left a connection open: %v", process, conn))
		}
	}
}

// CutPower turns the i-th node off until Boot.
func (c *Cluster) CutPower(node int, mode disk.CutMode) {
	m := c.nodes[node]
	c.net.PowerOff(m.ip)
	m.powerCut(mode)
	m.commands.Range(func(_, cancel any) bool { cancel.(context.CancelFunc)(); return true })
}

// Renumber gives the i-th node, which must be off, another IP address.
func (c *Cluster) Renumber(node int, ip string) { c.nodes[node].ip = ip }

// Kill kills a unit of the i-th node until it is started again.
func (c *Cluster) Kill(node int, s Unit) { c.nodes[node].find(string(s)).kill() }

// StartUnit starts a unit of the i-th node if that is enabled and does not run.
func (c *Cluster) StartUnit(node int, s Unit) { c.nodes[node].find(string(s)).start() }

// Boot starts all enabled services of the i-th node.
func (c *Cluster) Boot(node int) { c.nodes[node].start() }

// Serves reports whether the servers of the i-th node have started.
func (c *Cluster) Serves(node int) bool {
	inc := c.nodes[node].find(string(NodeUnit)).current()
	if inc == nil {
		return false
	}
	select {
	case <-inc.ready:
		return true
	default:
		return false
	}
}

// SystemDisk returns the disk that has the configuration of the i-th node. A power cut replaces it.
func (c *Cluster) SystemDisk(node int) *disk.Disk { return c.nodes[node].disks.Disk("/") }

// ReplaceSystemDisk gives the i-th node, which must be off, another system disk, or an empty one if d is nil.
func (c *Cluster) ReplaceSystemDisk(node int, d *disk.Disk) {
	m := c.nodes[node]
	if d == nil {
		d = c.newSystemDisk(m)
	}
	before := m.disks
	m.disks = disk.NewMachine(m.clock)
	m.mount("/", d)
	for _, at := range before.Mounts()[1:] {
		m.mount(at, before.Disk(at))
	}
}

// MountDisk mounts an empty disk of a size as a device of the i-th node, in place of any other, and returns its path.
func (c *Cluster) MountDisk(node int, device string, size int64) string {
	m, cfg := c.nodes[node], c.cfg.Disk
	name, at := fmt.Sprint(m.name, "/", device, " ", c.world.Elapsed()), path.Join(devicesDir, device)
	cfg.Size = size
	m.mount(at, disk.New(name, c.world.Stream("disk "+name), cfg))
	if !slices.Contains(m.devices, device) {
		m.devices = append(slices.Clip(m.devices), device)
	}
	return at
}

// DataDisk returns the disk that is mounted as a device of the i-th node.
func (c *Cluster) DataDisk(node int, device string) *disk.Disk {
	return c.nodes[node].disks.Disk(path.Join(devicesDir, device))
}

// DestroyDisk unmounts a device of the i-th node for good.
func (c *Cluster) DestroyDisk(node int, device string) {
	c.nodes[node].disks.Unmount(path.Join(devicesDir, device))
}

// Network returns the network, for faults that the catalog lacks.
func (c *Cluster) Network() *simnet.Network { return c.net }

// StepClock steps the wall clock of the i-th node.
func (c *Cluster) StepClock(node int, by time.Duration) { c.nodes[node].clock.Step(by) }
