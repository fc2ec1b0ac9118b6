package managed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"path"
	"slices"
	"sync"
	"time"

	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/sim/disk"
)

const (
	dir       = agent.Dir(cluster.DefaultDir)
	drivesDir = "/srv/node"
)

// machine is what the operator knows of a computer.
type machine struct {
	index     int
	name, ip  string
	formerIPs []string // the rings and the documents may still have them
	drives    []*drive
	// down means that it has no power, hangs or runs no services, and dead that the operator has given it up.
	down, dead bool
	// mendedAt is when it last got power, or a disk.
	mendedAt time.Duration
	// linkCut means that one other machine cannot reach it.
	linkCut bool
	// wanted means that it should be a member, and leaving that the operator has tried to remove it.
	wanted, leaving bool
	// excluded keeps the operator from touching it yet, although its agent is no member.
	excluded bool
	// serving means that the load balancer uses it. connections counts those of clients.
	serving     bool
	connections int
	// identity is that on its system disk. joins counts the identities that it has had.
	identity  identity
	joins     int
	snapshots []snapshot
}

// identity says when an agent has become a member.
type identity struct {
	join     int // see machine.joins
	recovery int // the number of recoveries before it
}

// snapshot is an earlier state of a system disk.
type snapshot struct {
	disk     *disk.Disk
	identity identity
	version  uint64
}

// drive is a disk for data.
type drive struct {
	name      string
	destroyed bool
}

func (d *drive) path() string { return path.Join(drivesDir, d.name) }

// mountDrive gives a machine another empty disk.
func (o *Operator) mountDrive(rng *rand.Rand, m *machine) *drive {
	d := &drive{name: fmt.Sprint("d", len(m.drives)+1)}
	m.drives = append(m.drives, d)
	o.format(rng, m, d)
	return d
}

// format mounts an empty disk in the place of a drive. It is small, because the files of its ballast cost time.
func (o *Operator) format(rng *rand.Rand, m *machine, d *drive) {
	o.cluster.MountDisk(m.index, d.name, pick[int64](rng, 128, 128, 256)<<20)
	m.mendedAt, d.destroyed = o.world.Elapsed(), false
	o.history.forgetItems()
}

// destroy lets a drive fail for good. Its machine counts as down until the cluster is healthy.
func (o *Operator) destroy(m *machine, d *drive) {
	o.outages = append(o.outages, o.beginOutage("disk-wipe", m))
	o.cluster.DestroyDisk(m.index, d.name)
	d.destroyed = true
	o.history.forgetItems()
}

// inspect calls read with the files of a machine.
func inspect[T any](o *Operator, m *machine, read func(host.FS) T) T {
	files := o.cluster.Inspect(m.index)
	defer files.(*disk.Process).Fence()
	return read(files)
}

// hasAgent reports whether a machine has the state of an agent, which may be obsolete.
func (o *Operator) hasAgent(m *machine) bool { return inspect(o, m, dir.IsMember) }

// hasRing reports whether a machine has the file of a ring.
func (o *Operator) hasRing(m *machine, name string, want *ring.Ring) bool {
	return inspect(o, m, func(files host.FS) bool {
		own, err := ring.Load(files, path.Join(string(dir), name+".ring.gz"))
		return err == nil && own.Equal(want)
	})
}

// node returns the entry of a machine in the newest document, or nil.
func (o *Operator) node(m *machine) *cluster.Node {
	for _, ip := range m.ips() {
		if n, _, _ := o.history.latest().Split(ip); n != nil {
			return n
		}
	}
	return nil
}

func (m *machine) ips() []string { return append([]string{m.ip}, m.formerIPs...) }

// specOf returns the entry of a drive in the newest document, or nil.
func (o *Operator) specOf(m *machine, d *drive) *cluster.Disk {
	if n := o.node(m); n != nil {
		return n.Disk(d.name)
	}
	return nil
}

func (o *Operator) machineAt(ip string) *machine {
	return o.machines[slices.IndexFunc(o.machines, func(m *machine) bool { return slices.Contains(m.ips(), ip) })]
}

func (o *Operator) selected(keep func(*machine) bool) []*machine {
	return slices.DeleteFunc(slices.Clone(o.machines), func(m *machine) bool { return !keep(m) })
}

// isMember reports whether a machine has an agent that the newest document lists.
func (o *Operator) isMember(m *machine) bool {
	if n := o.node(m); m.dead || n == nil || n.ID == 0 {
		return false
	}
	return m.identity == identity{m.joins, o.history.recoveries()} && o.hasAgent(m)
}

// running returns the members that are up.
func (o *Operator) running() []*machine {
	return o.selected(func(m *machine) bool { return !m.down && o.isMember(m) })
}

// active returns the machines that take data, and have not been given up.
func (o *Operator) active() []*machine {
	return o.selected(func(m *machine) bool {
		n := o.node(m)
		return n != nil && !m.dead && n.Stores()
	})
}

// neededMachines returns the number of machines with which every ring survives the loss of one.
func (o *Operator) neededMachines() int {
	n := cluster.DefaultReplicas
	for _, r := range o.history.latest().Rings {
		n = max(n, r.Replicas)
	}
	return n
}

// spares returns the machines that have never joined.
func (o *Operator) spares() []*machine {
	return o.selected(func(m *machine) bool { return !m.wanted && !m.dead })
}

// Dial is the load balancer. It connects a client to a port of any machine that serves, and waits while there is none.
func (o *Operator) Dial(ctx context.Context, from host.Net, port string) (net.Conn, error) {
	for ; ctx.Err() == nil; _ = host.Sleep(ctx, 100*time.Millisecond) {
		m := o.choose()
		if m == nil {
			continue
		}
		release := sync.OnceFunc(func() {
			o.mu.Lock()
			defer o.mu.Unlock()
			m.connections--
		})
		conn, err := from.Dial(ctx, net.JoinHostPort(m.ip, port))
		if err != nil {
			release()
			return nil, err
		}
		return balancedConn{conn, release}, nil
	}
	return nil, ctx.Err()
}

// ServingIPs returns the addresses of the machines that the load balancer uses.
func (o *Operator) ServingIPs() (ips []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, m := range o.selected(func(m *machine) bool { return m.serving && !m.down }) {
		ips = append(ips, m.ip)
	}
	return ips
}

func (o *Operator) choose() *machine {
	o.mu.Lock()
	defer o.mu.Unlock()
	serving := o.selected(func(m *machine) bool { return m.serving && !m.down })
	if len(serving) == 0 {
		return nil
	}
	m := pick(o.route, serving...)
	m.connections++
	return m
}

type balancedConn struct {
	net.Conn
	release func()
}

func (c balancedConn) Close() error {
	defer c.release()
	return c.Conn.Close()
}

// withdraw takes a machine out of the load balancer, and waits for the requests that it is serving.
func (o *Operator) withdraw(m *machine) {
	m.serving = false
	o.await(time.Hour, func() bool { return m.connections == 0 })
}
