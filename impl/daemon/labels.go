package daemon

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/storage/clustertime"
	"apus/impl/storage/devices"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/label"
)

// Guard makes the hosts of a daemon or tool consult the other storage machines: about the time, and about the devices
// if the daemon has any. own is its section of the configuration. The result is nil for a daemon without devices.
func Guard(kind Kind, sw *config.Swift, own *config.Section, h *host.Host, others ...*host.Host) *label.Guard {
	if !kind.HasDevices() {
		swiftDir, noDevices := own.SwiftDir(), func(*ring.Ring) []*ring.Device { return nil }
		setClusterClock(h, others, func() []label.Peer {
			return peers(sw.Policies.Rings(h.FS, swiftDir), ringNames(ContainerServer, sw), noDevices)
		})
		return nil
	}
	server := kind.Server()
	servers := serversInRings(h, server, sw, own)
	setClusterClock(h, others, servers)
	g := label.NewGuard(h, label.Config{
		Devices: devices.ReadConfig(own), Data: LabelData(h, server, sw), Hasher: sw.Hasher, SwiftDir: own.SwiftDir(),
		ReclaimAge: reclaimAge(server, own), Peers: servers,
	})
	for _, one := range append(others, h) {
		one.Admit = g.Admit
	}
	return g
}

func setClusterClock(h *host.Host, others []*host.Host, servers func() []label.Peer) {
	clock := clustertime.New(h, servers)
	for _, one := range append(others, h) {
		one.ClusterClock = clock
	}
}

// serversInRings returns a function that lists the storage servers of one kind. The rings are rarely needed, and not retained.
func serversInRings(h *host.Host, server Kind, sw *config.Swift, own *config.Section) func() []label.Peer {
	port := defaultPorts[server]
	perPort, _ := strconv.Atoi(strings.TrimSpace(own.String("servers_per_port", "")))
	if _, err := strconv.ParseUint(strings.TrimSpace(own.String("bind_port", "0")), 10, 16); perPort > 0 || err != nil {
		port = 0 // any; an invalid one is an error only for the daemons that need it
	}
	machine, swiftDir := devices.ReadMachine(own, int(port)), own.SwiftDir()
	localDevices := func(r *ring.Ring) []*ring.Device {
		replicated, _ := machine.Local(h.Net, r) // on error, this node is asked like any other
		served, _ := machine.Served(h.Net, r)
		return append(replicated, served...)
	}
	return func() []label.Peer {
		return peers(sw.Policies.Rings(h.FS, swiftDir), ringNames(server, sw), localDevices)
	}
}

// LabelData describes the data of a storage server to package label.
func LabelData(h *host.Host, server Kind, sw *config.Swift) label.Data {
	switch server {
	case AccountServer:
		return store.LabelData(h, sw.Hasher, broker.Accounts)
	case ContainerServer:
		return store.LabelData(h, sw.Hasher, broker.Containers)
	}
	return diskfile.LabelData(h.FS, sw.Hasher, false)
}

// reclaimAge returns the shortest time for which a server's tombstones are kept. Invalid values are left
// to the daemons that own them.
func reclaimAge(server Kind, own *config.Section) time.Duration {
	read := func(s *config.Section) time.Duration {
		seconds, err := strconv.ParseFloat(strings.TrimSpace(s.String("reclaim_age", "")), 64)
		if err != nil || !(seconds >= 0) {
			return diskfile.DefaultConfig().ReclaimAge
		}
		return time.Duration(min(seconds, 1e9) * float64(time.Second))
	}
	age := read(own.Sibling(strings.TrimSuffix(string(server), "server") + "replicator"))
	if server == ObjectServer { // it reclaims tombstones too
		age = min(age, read(own))
	}
	return age
}

// peers returns the servers in the named rings. A ring that cannot be loaded has none.
func peers(rings *ring.Store, names []string, localDevices func(*ring.Ring) []*ring.Device) (all []label.Peer) {
	disks, local := map[string]map[string]bool{}, map[string]bool{} // by address
	for _, name := range names {
		r, err := rings.Ring(name)
		if err != nil {
			continue
		}
		for _, d := range localDevices(r) {
			local[d.ReplicationAddr()] = true
		}
		for _, d := range r.Devices() {
			if disks[d.ReplicationAddr()] == nil {
				disks[d.ReplicationAddr()] = map[string]bool{}
			}
			disks[d.ReplicationAddr()][d.Device] = true
		}
	}
	for _, addr := range slices.Sorted(maps.Keys(disks)) {
		all = append(all, label.Peer{Addr: addr, Devices: len(disks[addr]), Local: local[addr]})
	}
	return all
}

// CheckDevices returns why one of a storage server's mounted devices is out of service, or nil.
// It returns nil for other daemons.
func (d *Daemon) CheckDevices() error {
	if s, ok := d.worker.(*instrumented).worker.(*server); ok && s.env.guard != nil {
		return s.env.guard.Check()
	}
	return nil
}

// keepLabels writes the labels of a storage server's devices until stop is called.
func (p *buildEnv) keepLabels(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	if p.guard != nil {
		wg.Go(func() { p.guard.Keep(ctx) })
	}
	return func() {
		cancel()
		wg.Wait()
	}
}
