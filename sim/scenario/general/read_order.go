package general

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"apus/impl/daemon"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools/layout"
	"apus/impl/web"
	"apus/sim/cluster"
	"apus/sim/model"
	"apus/sim/scenario/harness"
)

// orderReads has proxies and internal clients try the nodes in a fixed order, and makes the first primary in that order
// the one that misses writes. Code that trusts one replica then meets the stale one every time, not one time in three.
func (r *run) orderReads(l *layout.Cluster) {
	var zones []string
	first := r.world.Stream("read order").IntN(len(l.Nodes))
	for rank, n := range slices.Concat(l.Nodes[first:], l.Nodes[:first]) {
		zones = append(zones, fmt.Sprintf("r%dz%d=%d", n.Region, n.Zone, rank))
		r.readOrder = append(r.readOrder, n.Name)
	}
	l.Default = append(l.Default, "sorting_method = affinity", "read_affinity = "+strings.Join(zones, ", "))
	r.scheduler.IsReadFirst = r.isReadFirst
}

// primaryReadLast returns the primary node of the bucket's container that is read last, or "" if reads choose at random.
func (b *bucket) primaryReadLast() string {
	c := b.run.cluster
	primaries := harness.Placement(c)("container", c.Hasher().Hash(swift.Path{Account: cluster.Account, Container: b.Name}))
	for _, node := range slices.Backward(b.run.readOrder) {
		if slices.ContainsFunc(primaries, func(d model.Device) bool { return d.Node == node }) {
			return node
		}
	}
	return ""
}

// isReadFirst reports whether a node is the primary that is read first for the item of a backend request.
func (r *run) isReadFirst(node string, kind daemon.Kind, req *web.Request) bool {
	policy, _ := strconv.Atoi(req.Header.Get(swift.BackendStoragePolicyIndex)) // 0 if the header is missing
	name := map[daemon.Kind]string{daemon.AccountServer: "account", daemon.ContainerServer: "container", daemon.ObjectServer: harness.ObjectRing(policy)}[kind]
	partition, err := strconv.ParseUint(strings.SplitN(req.Path, "/", 4)[2], 10, 32)
	current := r.cluster.Ring(name)
	if err != nil || partition >= 1<<current.PartPower() { // the sender has another ring
		return true
	}
	ips := map[string]string{}
	for _, n := range r.cluster.Nodes() {
		ips[n.Name] = n.IP
	}
	return node == r.readOrder[slices.IndexFunc(r.readOrder, func(node string) bool {
		return slices.ContainsFunc(current.Primaries(uint32(partition)), func(d *ring.Device) bool { return d.IP == ips[node] })
	})]
}
