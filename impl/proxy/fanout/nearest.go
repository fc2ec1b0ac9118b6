package fanout

import (
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"apus/impl/host"
	"apus/impl/ring"
)

// distance is how far a device is from the proxy.
type distance int64

const (
	sameMachine distance = iota
	sameZone
	sameRegion
	elsewhere
)

// loadPerDistance is the number of in-flight requests that outweighs one step of distance. Reads therefore
// spill over to other replicas if the nearest one hangs, or if one proxy gets all requests.
const loadPerDistance = 8

// location is where the proxy runs.
type location struct {
	addresses []string
	// neighbor is a device on the proxy's machine. Without one, the zone is unknown.
	neighbor *ring.Device
	age      host.Stopwatch
}

func (l *location) distance(d *ring.Device) distance {
	switch {
	case slices.Contains(l.addresses, d.IP):
		return sameMachine
	case l.neighbor == nil || d.Region != l.neighbor.Region:
		return elsewhere
	case d.Zone != l.neighbor.Zone:
		return sameRegion
	}
	return sameZone
}

// locator finds the proxy's location again whenever its rings or addresses may have changed.
type locator struct {
	machine host.AddressLister // may be nil
	last    atomic.Pointer[location]
}

func (c *locator) locate(r *ring.Ring) *location {
	last := c.last.Load()
	if last != nil && last.age.Elapsed() < ring.ReloadInterval {
		return last
	}
	l := &location{age: host.StartStopwatch()}
	if c.machine != nil {
		l.addresses, _ = c.machine.Addresses() // without them, all devices are equally far
	}
	if i := slices.IndexFunc(r.Slots(), func(d *ring.Device) bool { return d != nil && slices.Contains(l.addresses, d.IP) }); i >= 0 {
		l.neighbor = r.Slots()[i]
	} else if last != nil { // the machine may be in other rings only
		l.neighbor = last.neighbor
	}
	c.last.Store(l)
	return l
}

// pair returns the headers of an object write in the order in which n returns the nodes, such that each object server
// updates the container replica on its own machine, if there is one. Any order would be correct.
func (n *Nodes) pair(headers []http.Header) []http.Header {
	if !n.pairs() {
		return headers
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	headers = slices.Clone(headers)
	paired := make([]bool, len(headers))
	for i, node := range n.mu.first[:min(len(headers), len(n.mu.first))] {
		for j := range headers {
			if !paired[j] && updatesOn(headers[j], node.IP) {
				headers[i], headers[j], paired[i] = headers[j], headers[i], true
				break
			}
		}
	}
	return headers
}

// pairs is also true in a strong policy, where a slow disk would otherwise hold up two of a write's three nodes.
func (n *Nodes) pairs() bool {
	return n.Server == ServerObject && (n.Preferences().Sorting == Nearest || n.opts.Strong)
}

// updatesOn reports whether the first container server that a header names has an IP address.
func updatesOn(h http.Header, ip string) bool {
	first, _, _ := strings.Cut(h.Get("X-Container-Host"), ",")
	server, _, _ := net.SplitHostPort(first) // empty if the header names none
	return server == ip
}
