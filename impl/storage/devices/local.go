package devices

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/ring"
)

// Machine identifies the ring devices that are local to this machine: those with one of its
// addresses and its server's port on the replication network. Daemons use it to find their
// devices. Host names in the ring and in ring_ip are resolved.
type Machine struct {
	ip    string
	port  int
	names *resolver
}

// ReadMachine reads bind_ip, bind_port and ring_ip. The last is for rings that list a
// different address than the server listens on. port is the server's default port; if it is 0,
// devices match on any port.
func ReadMachine(s *config.Section, port int) Machine {
	m := Machine{ip: s.String("ring_ip", s.String("bind_ip", "0.0.0.0")), names: &resolver{known: map[string]resolved{}}}
	if port != 0 {
		m.port = int(s.Int("bind_port", int64(port), 0, 65535))
	}
	return m
}

// String returns the address that a local device must have in the ring.
func (m Machine) String() string { return net.JoinHostPort(m.ip, strconv.Itoa(m.port)) }

// Local lists the devices of r that are on this machine, by id. A device whose host name cannot
// be resolved is not local; that is an error only if no device is.
func (m Machine) Local(n host.Net, r *ring.Ring) ([]*ring.Device, error) {
	return m.local(n, r, func(d *ring.Device) (string, int) {
		if d.ReplicationIP == "" || d.ReplicationPort == 0 {
			return d.IP, d.Port
		}
		return d.ReplicationIP, d.ReplicationPort
	})
}

// Served is like Local, but matches the address that proxies use instead of the replication
// address.
func (m Machine) Served(n host.Net, r *ring.Ring) ([]*ring.Device, error) {
	return m.local(n, r, func(d *ring.Device) (string, int) { return d.IP, d.Port })
}

func (m Machine) local(n host.Net, r *ring.Ring, address func(*ring.Device) (string, int)) (local []*ring.Device, err error) {
	own, err := m.ownAddresses(n)
	if err != nil {
		return nil, err
	}
	var candidates []*ring.Device
	var names []string
	for _, d := range r.Devices() {
		if name, port := address(d); m.port == 0 || m.port == port {
			candidates, names = append(candidates, d), append(names, name)
		}
	}
	found, err := m.names.resolveAll(n, names), own.err
	for i, d := range candidates {
		at := found[names[i]]
		if strings.EqualFold(names[i], m.ip) || slices.ContainsFunc(at.ips, func(ip string) bool { return slices.Contains(own.ips, ip) }) {
			local = append(local, d)
		}
		err = cmp.Or(err, at.err)
	}
	if len(local) > 0 {
		return local, nil
	}
	return nil, err
}

// ownAddresses returns the IP addresses that this machine may have in a ring: all of its interfaces
// for a wildcard. A host name that cannot be resolved has none, and matches only itself.
func (m Machine) ownAddresses(n host.Net) (own resolved, err error) {
	if addr, err := netip.ParseAddr(m.ip); m.ip != "" && (err != nil || !addr.IsUnspecified()) {
		return *m.names.resolveAll(n, []string{m.ip})[m.ip], nil
	}
	machine, ok := n.(host.AddressLister)
	if !ok {
		return own, fmt.Errorf("cannot determine the addresses of this machine; set ring_ip to its address in the ring")
	}
	all, err := machine.Addresses()
	if err != nil {
		return own, fmt.Errorf("cannot list the addresses of this machine: %w", err)
	}
	for _, ip := range all {
		own.ips = append(own.ips, canonicalIP(ip))
	}
	return own, nil
}

// canonicalIP returns the canonical form of an IP address. A host name is returned unchanged.
func canonicalIP(text string) string {
	addr, err := netip.ParseAddr(text)
	if err != nil {
		return text
	}
	return addr.Unmap().String()
}
