package aio

import (
	"cmp"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"net/netip"
	"strconv"

	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/tools/layout"
)

const loopback = "127.0.0.1"

// privateIP is the address of storage nodes that only their own cluster can reach. They use no
// sockets, so clusters never compete for their ports, even while a node is stopped.
const privateIP = "127.255.255.254"

// isPublic reports whether other machines can reach an address.
func isPublic(bind string) bool {
	ip, err := netip.ParseAddr(bind)
	return bind != "localhost" && (err != nil || !ip.IsLoopback())
}

// proxyAddress returns the host and port at which this machine reaches the proxy.
func (c *Config) proxyAddress() string {
	name := c.Bind
	if ip, err := netip.ParseAddr(name); err == nil && ip.IsUnspecified() {
		name = loopback
	}
	return net.JoinHostPort(name, strconv.Itoa(c.Port))
}

const portsPerNode = 3

// assignAddresses returns the address and the ports of a new cluster's storage nodes. It also
// chooses the proxy's port if a directory needs one to record.
func (c *Config) assignAddresses() (ip string, ports []int, err error) {
	n := c.Nodes * portsPerNode
	if c.managed() {
		for i := range n {
			ports = append(ports, layout.DefaultPorts().Object+i)
		}
		return privateIP, ports, nil
	}
	if ip = c.Bind; isPublic(ip) {
		ip = loopback
	}
	if ports, err = freePorts(ip, n+1); err != nil {
		return "", nil, err
	}
	c.Port = cmp.Or(c.Port, ports[n])
	return ip, ports[:n], nil
}

// This range is below Linux's ephemeral ports. A cluster that restarts on an ephemeral port
// could find it taken by any outgoing connection.
const firstPort, lastPort = 23000, 31999

// freePorts finds n unused ports. Another process may take one before it is used, in which
// case the daemon reports the error.
func freePorts(ip string, n int) ([]int, error) {
	const all = lastPort - firstPort + 1
	from := mathrand.IntN(all)
	var ports []int
	for i := range all {
		port := firstPort + (from+i)%all
		ln, err := real.NewNet().Listen(net.JoinHostPort(ip, strconv.Itoa(port)))
		if errors.Is(err, host.ErrAddrInUse) {
			continue
		}
		if err != nil {
			return nil, err
		}
		defer ln.Close()
		if ports = append(ports, port); len(ports) == n {
			return ports, nil
		}
	}
	return nil, fmt.Errorf("cannot find enough free ports on %s: need %d in the range %d to %d", ip, n, firstPort, lastPort)
}
