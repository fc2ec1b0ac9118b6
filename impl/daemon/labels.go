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
	"apus/impl/storage/devices"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/label"
)

// NewGuard returns the guard of the devices for a daemon or tool that works on the data of a
// storage server. own is its section of that server's configuration.
func NewGuard(h *host.Host, server Kind, sw *config.Swift, own *config.Section) *label.Guard {
	port := defaultPorts[server]
	perPort, _ := strconv.Atoi(strings.TrimSpace(own.String("servers_per_port", "")))
	if _, err := strconv.ParseUint(strings.TrimSpace(own.String("bind_port", "0")), 10, 16); perPort > 0 || err != nil {
		port = 0 // any; an invalid one is an error only for the daemons that need it
	}
	machine, swiftDir := devices.ReadMachine(own, int(port)), own.SwiftDir()
	return label.NewGuard(h, label.Config{
		Devices: devices.ReadConfig(own), Data: LabelData(h, server, sw), Hasher: sw.Hasher, SwiftDir: swiftDir, ReclaimAge: reclaimAge(server, own),
		Peers: func() []label.Peer {
			return peers(h, machine, sw.Policies.Rings(h.FS, swiftDir), ringNames(server, sw)) // the rings are rarely needed, and not retained
		},
	})
}

// guardDevices makes the hosts of a daemon and of its filters consult a new guard, which it returns.
// It returns nil for a daemon without devices.
func guardDevices(h, filterHost *host.Host, kind Kind, sw *config.Swift, own *config.Section) *label.Guard {
	if !kind.HasDevices() {
		return nil
	}
	g := NewGuard(h, kind.Server(), sw, own)
	g.Attach(h)
	g.Attach(filterHost)
	return g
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
func peers(h *host.Host, machine devices.Machine, rings *ring.Store, names []string) (all []label.Peer) {
	disks, local := map[string]map[string]bool{}, map[string]bool{} // by address
	for _, name := range names {
		r, err := rings.Ring(name)
		if err != nil {
			continue
		}
		replicated, _ := machine.Local(h.Net, r) // on error, this node is asked like any other
		served, _ := machine.Served(h.Net, r)
		for _, d := range append(replicated, served...) {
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
