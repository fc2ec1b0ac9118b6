package fanout

import (
	"iter"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"apus/impl/assert"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/web"
)

// Node is a device in its role for one partition.
type Node struct {
	*ring.Device
	Handoff  bool
	Index    int // index among the partition's primaries; -1 for a handoff
	addr     string
	key      string        // ip:port/device
	load     *atomic.Int64 // this proxy's in-flight requests with bodies to the node's server
	failures *web.Failures // of the client's request; may be nil
	refusals *Refusals     // may be nil
	of       *Nodes        // may be nil
}

func (n *Node) setAddr() {
	n.addr = n.Addr()
	n.key = n.addr + "/" + n.Device.Device
}

// Purpose is the type of request for which nodes are iterated. It determines their order.
type Purpose int

// With write affinity, Writing tries local nodes first, and Deleting tries the primaries and
// then local handoffs.
const (
	Reading Purpose = iota
	Writing
	Deleting
)

// NodeOptions configures a node iterator.
type NodeOptions struct {
	Preferences *Preferences // nil: none
	Purpose     Purpose
	// Replication selects the nodes' replication network addresses.
	Replication bool
	// Voters lists the IDs of devices that are not avoided even if they are error-limited, and that
	// no handoff replaces for being slow.
	Voters []int
	// AwaitSlow makes a read that finds nothing wait until every node has responded or timed out.
	AwaitSlow bool
	// Strong says that no read relies on a single replica, so that a quorum need not wait for a slow device.
	Strong bool
	// Log, if not nil, receives a warning for each handoff beyond the number that a request
	// normally may try.
	Log *slog.Logger
	// Failures, if not nil, records how nodes have failed.
	Failures *web.Failures
	// Refusals, if not nil, receives the outcomes of writes.
	Refusals *Refusals
}

// Nodes iterates over the nodes of one partition for one request: primaries in order of
// preference, then handoffs. It puts off avoided nodes as the package documentation describes. It
// stops after the number of nodes that the request may try, plus as many that are error-limited.
// It is safe for concurrent use.
type Nodes struct {
	// Server is the server type, such as ServerObject. It prefixes the metric names.
	Server string
	// Method is the method of the request. A node may be error-limited for some methods only.
	Method        string
	f             *Fanout
	ring          *ring.Ring
	part          uint32
	primaries     []*ring.Device // see Fanout.Primaries
	replicas      int            // their number
	quorum        int            // primaries that a write asks even if they are avoided
	opts          NodeOptions
	primariesOnly bool
	displaced     bool // write affinity has put handoffs in the place of primaries
	mu            struct {
		sync.Mutex
		first        []*Node // the primaries, or the nodes that write affinity puts first
		handoffs     []*Node
		fetched      map[int]bool // devices that have been in first or handoffs
		avoided      []*Node      // put off so far, in their order
		trials       []trial      // that have yet to start
		left         int
		free         int     // error-limited nodes that may yet be returned without charge
		calls        int     // of Next
		primaries    int     // number of primaries returned
		pending      []*Node // returned but not yet subtracted from left
		handoffCount int     // number of handoffs returned
		epoch        int64   // of the latest voter configuration that a response has named
	}
}

// Nodes returns an iterator over a partition's nodes for reading, without preferences.
func (f *Fanout) Nodes(r *ring.Ring, part uint32) *Nodes { return f.NodesFor(r, part, NodeOptions{}) }

// NodesFor returns an iterator over a partition's nodes.
func (f *Fanout) NodesFor(r *ring.Ring, part uint32, opts NodeOptions) *Nodes {
	devs := f.Primaries(r, part)
	n := &Nodes{f: f, ring: r, part: part, primaries: devs, replicas: len(devs), quorum: swift.Majority(len(devs)), opts: opts}
	n.mu.left = max(f.cfg.RequestNodes(len(devs)), swift.Majority(len(devs)))
	if len(opts.Voters) > 0 { // any of the primaries may be needed
		n.mu.left = max(n.mu.left, len(devs))
	}
	n.mu.free = n.mu.left
	p := opts.Preferences
	// Deletions, locks and the expirer consult the primaries, so one of them must get every write.
	if opts.Purpose == Reading || p == nil || len(p.WriteAffinity) == 0 || opts.Purpose == Writing && !slices.ContainsFunc(devs, p.WriteAffinity.contains) {
		n.mu.first = make([]*Node, len(devs))
		nodes := make([]Node, len(devs))
		for i, d := range devs {
			nodes[i].Device, nodes[i].Index, nodes[i].load = d, i, f.loads.counter(d)
			n.mu.first[i] = &nodes[i]
		}
		n.sort(n.mu.first)
		return n
	}
	n.orderLocked(devs)
	return n
}

// orderLocked applies write affinity to the node order. The first len(primaries) nodes are
// then sorted as primaries would be.
func (n *Nodes) orderLocked(primaries []*ring.Device) {
	p := n.opts.Preferences
	var order []*ring.Device
	if n.opts.Purpose == Writing {
		order = p.localFirst(primaries, n.handoffDevices())
	} else {
		order = append(order, primaries...)
		if most := p.deleteHandoffs(primaries); most > 0 {
			for d := range n.handoffDevices() {
				if p.WriteAffinity.contains(d) {
					order = append(order, d)
				}
				if len(order) == len(primaries)+most {
					break
				}
			}
		}
	}
	for _, d := range primaries {
		if !slices.Contains(order, d) {
			order = append(order, d)
		}
	}
	n.mu.fetched = make(map[int]bool, len(order))
	for _, d := range order {
		n.mu.fetched[d.ID] = true
		place := slices.Index(primaries, d)
		n.mu.first = append(n.mu.first, &Node{Device: d, Handoff: place < 0, Index: place, load: n.f.loads.counter(d)})
	}
	n.sort(n.mu.first[:len(primaries)])
	n.displaced = slices.ContainsFunc(n.mu.first[:len(primaries)], func(node *Node) bool { return node.Handoff })
}

// withAddr fills in the address and key of a node just before it is returned. Most nodes are
// never used.
func (n *Nodes) withAddr(node *Node) *Node {
	node.setAddr()
	node.failures, node.refusals, node.of = n.opts.Failures, n.opts.Refusals, n
	if n.opts.Replication {
		node.addr = node.ReplicationAddr()
	}
	return node
}

// Restart returns the nodes of the same partition for another request.
func (n *Nodes) Restart() *Nodes {
	fresh := n.f.NodesFor(n.ring, n.part, n.opts)
	fresh.Server = n.Server
	return fresh
}

// Primaries is like Restart, but leaves out the handoffs.
func (n *Nodes) Primaries() *Nodes {
	fresh := n.Restart()
	fresh.primariesOnly = true
	return fresh
}

// without is like Restart, but leaves out one primary.
func (n *Nodes) without(node *Node) *Nodes {
	fresh := n.Restart()
	fresh.Method = n.Method
	fresh.mu.first = slices.DeleteFunc(fresh.mu.first, func(o *Node) bool { return o.ID == node.ID })
	return fresh
}

// putBack makes nodes that Next has returned the next ones again. It copies them, because Next writes to
// a node, and a straggler may still read it.
func (n *Nodes) putBack(nodes []*Node) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for i, node := range nodes {
		n.mu.first = slices.Insert(n.mu.first, i, new(*node))
	}
	n.mu.left += len(nodes)
}

// withPrimaries returns nodes and the primaries that it lacks.
func (n *Nodes) withPrimaries(nodes []*Node) []*Node {
	for i, d := range n.primaries {
		if !slices.ContainsFunc(nodes, func(node *Node) bool { return node.ID == d.ID }) {
			nodes = append(nodes, n.withAddr(&Node{Device: d, Index: i, load: n.f.loads.counter(d)}))
		}
	}
	return nodes
}

// Replicas returns the number of primaries.
func (n *Nodes) Replicas() int { return n.replicas }

// Preferences returns the preferences that determine the order of the nodes.
func (n *Nodes) Preferences() Preferences {
	if n.opts.Preferences == nil {
		return Preferences{}
	}
	return *n.opts.Preferences
}

// DeleteHandoffs returns the number of handoffs that a DELETE goes to in addition to the
// primaries.
func (n *Nodes) DeleteHandoffs() int {
	return n.opts.Preferences.deleteHandoffs(n.primaries)
}

// Next returns the next node to try.
func (n *Nodes) Next() (*Node, bool) {
	node, avoided, handoffs := n.next()
	if node != nil && assert.Thorough() {
		n.checkRole(node)
	}
	for range avoided {
		n.f.events.Tick("", "error_limiter.is_limited")
	}
	// Using the handoffs that a request may try beyond the primaries is normal. More than that
	// means that primaries were error-limited.
	if extra := handoffs - max(n.f.cfg.RequestNodes(n.replicas)-n.replicas, 0); extra > 0 {
		if n.opts.Log != nil {
			n.opts.Log.Warn("handoff requested", "node", node.key, "partition", n.part)
		}
		n.f.events.Tick("", n.Server+".handoff_count")
		if extra == n.replicas {
			n.f.events.Tick("", n.Server+".handoff_all_count")
		}
	}
	return node, node != nil
}

// all returns the remaining nodes of a read.
func (n *Nodes) all() (nodes []*Node) {
	for node, ok := n.Next(); ok; node, ok = n.Next() {
		nodes = append(nodes, node)
	}
	return nodes
}

// next returns the next node, the number of nodes that it has put off, and the node's 1-based
// position among the handoffs (zero for a primary).
func (n *Nodes) next() (node *Node, avoided, handoffs int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.chargePendingLocked()
	if n.mu.calls == 0 && isRead(n.Method) && n.opts.Purpose == Reading {
		n.putSlowLastLocked()
	}
	n.mu.calls++
	replaces := n.mu.calls > n.replicas // a write has been to all its nodes, and one has failed or is slow
	node, avoided = n.chooseLocked(isRead(n.Method) || replaces || n.mu.primaries < n.quorum)
	switch {
	case node == nil:
		return nil, avoided, 0
	case node.Handoff:
		n.mu.handoffCount++
		handoffs = n.mu.handoffCount
	default:
		n.mu.primaries++
	}
	n.mu.pending = append(n.mu.pending, node)
	return node, avoided, handoffs
}

// chooseLocked returns the first node that is not avoided, and how many it has put off. If needed is set,
// an avoided primary comes before the handoffs, and an avoided handoff after them.
func (n *Nodes) chooseLocked(needed bool) (node *Node, avoided int) {
	for n.mu.left > 0 {
		if i := n.avoidedPrimaryLocked(); needed && i >= 0 && len(n.mu.first) == 0 {
			return n.recallLocked(i), avoided
		}
		if node = n.takeLocked(); node == nil {
			break
		}
		switch {
		case node.Handoff && n.primariesOnly:
		case !n.f.limiter.avoids(node, n.Method) || slices.Contains(n.opts.Voters, node.ID):
			return node, avoided
		default:
			n.mu.avoided, avoided = append(n.mu.avoided, node), avoided+1
		}
	}
	if !needed || len(n.mu.avoided) == 0 || n.mu.left+n.mu.free <= 0 {
		return nil, avoided
	}
	return n.recallLocked(max(n.avoidedPrimaryLocked(), 0)), avoided
}

func (n *Nodes) avoidedPrimaryLocked() int {
	return slices.IndexFunc(n.mu.avoided, func(node *Node) bool { return !node.Handoff })
}

func (n *Nodes) recallLocked(i int) *Node {
	node := n.mu.avoided[i]
	n.mu.avoided = slices.Delete(n.mu.avoided, i, i+1)
	return node
}

// hasAvoidedPrimary reports whether a write has passed over a primary, which is then the next node.
func (n *Nodes) hasAvoidedPrimary() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.avoidedPrimaryLocked() >= 0
}

// recall returns a primary that a write has passed over, or nil.
func (n *Nodes) recall() *Node {
	n.mu.Lock()
	defer n.mu.Unlock()
	if i := n.avoidedPrimaryLocked(); i >= 0 {
		return n.recallLocked(i)
	}
	return nil
}

// handoffsOnly returns an iterator over up to limit handoffs that n has not returned yet.
func (n *Nodes) handoffsOnly(limit int) *Nodes {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.first = nil
	n.mu.left = max(n.mu.left, limit)
	h := &Nodes{Server: n.Server, Method: n.Method, f: n.f, ring: n.ring, part: n.part, primaries: n.primaries, opts: n.opts}
	for len(h.mu.first) < limit {
		node := n.takeLocked()
		if node == nil {
			break
		}
		if !n.f.limiter.avoids(node, n.Method) {
			h.mu.first = append(h.mu.first, node)
		}
	}
	h.replicas = len(h.mu.first)
	h.mu.left, h.mu.free = h.replicas, h.replicas
	h.mu.handoffs, h.mu.fetched = slices.Clone(n.mu.handoffs), maps.Clone(n.mu.fetched) // to replace those that become error-limited
	return h
}

// chargePendingLocked subtracts the previously returned nodes from the budget.
func (n *Nodes) chargePendingLocked() {
	for _, node := range n.mu.pending {
		if n.mu.free > 0 && n.f.limiter.limited(node, n.Method) {
			n.mu.free--
		} else {
			n.mu.left--
		}
	}
	n.mu.pending = n.mu.pending[:0]
}

func (n *Nodes) takeLocked() *Node {
	if p := n.mu.first; len(p) > 0 {
		n.mu.first = p[1:]
		return n.withAddr(p[0])
	}
	if len(n.mu.handoffs) == 0 {
		n.fetchLocked()
	}
	if h := n.mu.handoffs; len(h) > 0 {
		n.mu.handoffs = h[1:]
		return n.withAddr(h[0])
	}
	return nil
}

// fetchLocked takes as many handoffs from the ring as can be needed.
func (n *Nodes) fetchLocked() {
	if n.mu.fetched == nil {
		n.mu.fetched = map[int]bool{}
	}
	for d := range n.handoffDevices() {
		if n.mu.fetched[d.ID] {
			continue
		}
		n.mu.fetched[d.ID] = true
		n.mu.handoffs = append(n.mu.handoffs, &Node{Device: d, Handoff: true, Index: -1, load: n.f.loads.counter(d)})
		if len(n.mu.handoffs) >= n.mu.left {
			return
		}
	}
}

// handoffDevices yields the handoffs. The first are the primaries of the ring for which others substitute.
func (n *Nodes) handoffDevices() iter.Seq[*ring.Device] {
	return func(yield func(*ring.Device) bool) {
		for _, devices := range []iter.Seq[*ring.Device]{slices.Values(n.ring.Primaries(n.part)), n.ring.Handoffs(n.part)} {
			for d := range devices {
				if isPrimary := slices.ContainsFunc(n.primaries, func(p *ring.Device) bool { return p.ID == d.ID }); !isPrimary && !yield(d) {
					return
				}
			}
		}
	}
}

// path returns the backend path of entity on node, such as "/sda1/123/a/c/o".
func (n *Nodes) path(node *Node, entity string) string {
	return "/" + node.Device.Device + "/" + strconv.FormatUint(uint64(n.part), 10) + entity
}
