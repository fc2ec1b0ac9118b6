package daemon

import (
	"context"
	"time"

	"apus/impl/config"
	"apus/impl/storage/devices"
)

// deviceInterval is the refresh interval of the device metrics.
const deviceInterval = 15 * time.Second

// watchDevices returns a function that reports the state of a storage server's devices until
// ctx is canceled. It returns nil for other daemons.
func (p *buildEnv) watchDevices() func(ctx context.Context) {
	if !p.kind.IsServer() || !p.kind.HasDevices() {
		return nil
	}
	port := defaultPorts[p.kind]
	if p.own.Int("servers_per_port", 0, 0, 1<<10) > 0 {
		port = 0 // each device has its own
	}
	machine, disks := devices.ReadMachine(p.own, int(port)), devices.ReadConfig(p.own)
	assigned := func() (names []string) {
		for _, name := range ringNames(p.kind, p.swift) {
			r, err := p.rings.Ring(name)
			if err != nil {
				continue // already in the server's log
			}
			// If the addresses cannot be determined, only the devices that are present are
			// reported.
			local, _ := machine.Local(p.host.Net, r)
			served, _ := machine.Served(p.host.Net, r)
			for _, d := range append(local, served...) {
				names = append(names, d.Device)
			}
		}
		return names
	}
	return func(ctx context.Context) { disks.Watch(ctx, p.host, deviceInterval, assigned, p.events) }
}

// ringNames returns the rings that assign devices to a storage server.
func ringNames(server Kind, sw *config.Swift) (names []string) {
	switch server {
	case AccountServer:
		return []string{"account"}
	case ContainerServer:
		return []string{"container"}
	}
	for _, one := range sw.Policies.All() {
		names = append(names, one.RingName())
	}
	return names
}
