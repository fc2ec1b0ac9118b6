package managed

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path"
	"slices"
	"time"

	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/host"
	"apus/sim/disk"
	"apus/sim/engine"
	simnet "apus/sim/net"
)

const (
	dir       = agent.Dir(cluster.DefaultDir)
	drivesDir = "/srv/node"
	release   = "simulated"
)

// machine is a simulated computer. It implements clustercmd.System, with services that start once it is a member.
type machine struct {
	world     *engine.World
	name, ip  string
	clock     *engine.Clock
	disks     *disk.Machine
	drives    []*drive
	processes []*process
	pauses    int
	// off means that it has no power, and dead that it never will.
	off, dead bool
	// wanted means that it should join, and leaving that an operator has tried to remove it.
	wanted, leaving bool
}

func (m *machine) Release() string                                   { return release }
func (m *machine) HostName() string                                  { return m.name }
func (m *machine) Grant(string, ...string) error                     { return nil }
func (m *machine) Start(context.Context, string, bool) (bool, error) { return true, nil }
func (m *machine) Stop(context.Context, string, bool) error          { return nil }
func (m *machine) BecomeOwner(string) error                          { return nil }

// Write takes a line of the machine's log.
func (m *machine) Write(line []byte) (int, error) {
	m.world.Note("log", m.name, string(line))
	return len(line), nil
}

func (m *machine) files() host.FS { return m.disks.Inspector("checker") }

// process is one run of a program.
type process struct {
	name   string
	fs     *disk.Process
	net    *simnet.Process
	cancel context.CancelFunc
	killed bool
}

func (r *run) addMachine(rng *rand.Rand) *machine {
	n := len(r.machines) + 1
	m := &machine{world: r.world, name: fmt.Sprint("store", n), ip: fmt.Sprint("10.0.0.", n), clock: r.world.Clock(between(rng, 0, time.Second/2))}
	m.disks, r.machines = disk.NewMachine(m.clock), append(r.machines, m)
	r.installSystem(m)
	for range 1 + rng.IntN(2) {
		r.mountDrive(rng, m, r.unique("d"))
	}
	r.supervise(m, "agent", func(ctx context.Context, h *host.Host) error {
		return agent.Run(ctx, h, agent.Config{Dir: dir, Release: release, Accepted: r.accept, Query: r.query(m)})
	})
	r.supervise(m, "servers", r.serve(m))
	return m
}

// installSystem gives a machine an empty system disk.
func (r *run) installSystem(m *machine) {
	name := r.unique(m.name + "/system")
	latency := disk.Latency{Sync: 2 * time.Millisecond, Tail: 20 * time.Microsecond}
	before := m.disks
	m.disks = disk.NewMachine(m.clock)
	m.disks.Mount("/", disk.New(name, r.world.Stream(name), disk.Config{Latency: latency, Trace: r.world.Trace}))
	for _, at := range before.Mounts() {
		if at != "/" {
			m.disks.Mount(at, before.Disk(at))
		}
	}
}

// mountDrive mounts an empty disk.
func (r *run) mountDrive(rng *rand.Rand, m *machine, name string) string {
	d := &drive{machine: m, name: name, copies: map[replica]bool{}, passes: map[string]pass{}, mounted: time.Now()}
	m.drives = append(slices.DeleteFunc(m.drives, func(o *drive) bool { return o.name == name }), d)
	m.disks.Mount(d.path(), disk.New(name, r.world.Stream(name), disk.Config{Size: pick[int64](rng, 100, 100, 200, 400) << 30}))
	return d.path()
}

func (d *drive) path() string { return path.Join(drivesDir, d.name) }

// supervise keeps a program running while its machine is a member and has power, as a service manager does.
func (r *run) supervise(m *machine, name string, program func(context.Context, *host.Host) error) {
	r.processes.Go(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		for ; !r.over && !m.dead; r.sleep(time.Second) {
			if !m.off && dir.IsMember(m.files()) {
				r.execute(m, name, func(ctx context.Context, h *host.Host) { h.Log.Info("exited", "error", program(ctx, h)) })
			}
		}
	})
}

// execute runs a program in a new process, and reports whether it has exited without being killed. It must then have released everything.
func (r *run) execute(m *machine, name string, program func(context.Context, *host.Host)) bool {
	ctx, cancel := context.WithCancel(context.Background())
	name = r.unique(m.name + "/" + name + "#")
	p := &process{name: name, fs: m.disks.Process(name), net: r.net.Process(name, m.ip), cancel: cancel}
	m.processes = append(m.processes, p)
	log := slog.New(slog.NewTextHandler(m, nil)).With("process", name)
	r.unlocked(func() {
		program(ctx, &host.Host{Name: m.name, FS: p.fs, Net: p.net, Clock: m.clock, Log: log})
		time.Sleep(time.Millisecond) // for goroutines that have been told to close a connection
	})
	m.processes = slices.DeleteFunc(m.processes, func(o *process) bool { return o == p })
	if p.killed {
		return false
	}
	for _, f := range p.fs.OpenFiles() {
		r.fail("leak", "%s has left %s open: %s", name, f.Path, f.Stack)
	}
	for _, c := range r.net.Conns() {
		if c.DialerProc == name && c.DialerOpen || c.ListenerProc == name && c.ListenerOpen {
			r.fail("leak", "%s has left a connection open: %v", name, c)
		}
	}
	p.kill(simnet.Killed)
	return true
}

func (p *process) kill(how simnet.Death) {
	p.killed = true
	p.net.Fence(how)
	p.fs.Fence()
	p.cancel()
}

func (r *run) cutPower(m *machine, mode disk.CutMode) {
	for _, p := range m.processes {
		p.kill(simnet.PowerLost)
	}
	r.net.PowerOff(m.ip)
	m.off, m.disks = true, m.disks.PowerCut(mode)
	r.checkDisks()
}

// shutDown stops all processes as SIGTERM does.
func (r *run) shutDown() {
	r.over = true
	for _, m := range r.machines {
		for _, p := range m.processes {
			p.cancel()
		}
	}
	r.unlocked(r.processes.Wait)
}

// machineAt returns the machine with an address.
func (r *run) machineAt(ip string) *machine {
	return r.machines[slices.IndexFunc(r.machines, func(m *machine) bool { return m.ip == ip })]
}

// members returns the live machines that are in the newest document, and know it.
func (r *run) members() (all []*machine) {
	for _, n := range r.latest().Nodes {
		if m := r.machineAt(n.IP); !m.dead && dir.IsMember(m.files()) {
			all = append(all, m)
		}
	}
	return all
}
