package fanout

import (
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/ring"
)

// This file keeps requests from waiting for slow devices; see the package documentation.

const (
	// trialsPerInterval is how many reads per trialInterval are repeated on a slow device. One would always be
	// the first of a client's request, such as that of a link, which has no data to read.
	trialsPerInterval = 4
	// minGrace is the least time for which a phase that has enough responses waits for a slow device.
	minGrace = 2 * time.Millisecond
	// slowDiskLifetime is how long a disk counts as slow for all its servers after one of them has been found so.
	slowDiskLifetime = 5 * time.Second
	slowLogInterval  = 5 * time.Minute
)

// paces holds the response times of the devices. Entries are never removed, as a cluster has few devices.
type paces struct {
	log *slog.Logger // may be nil
	mu  struct {
		sync.Mutex
		devices     map[deviceKey]*devicePace
		slowDisks   findings // slow for any kind of request
		slowWriters findings // slow for writes
	}
}

// findings holds the time since each disk was last found slow.
type findings map[disk]host.Stopwatch

// add records a finding of some age, unless the disk has a newer one.
func (f findings) add(d disk, since host.Stopwatch) {
	if old, found := f[d]; !found || since.Elapsed() < old.Elapsed() {
		f[d] = since
	}
}

// has reports whether a disk has been found slow within slowDiskLifetime.
func (f findings) has(d disk) bool {
	since, found := f[d]
	return found && since.Elapsed() < slowDiskLifetime
}

// disk identifies what the devices of several rings may share.
type disk struct{ ip, name string }

type deviceKey struct {
	disk
	port int
}

func keyOf(d *ring.Device) deviceKey { return deviceKey{disk{d.IP, d.Device}, d.Port} }

type devicePace struct {
	kinds  [requestKinds]pace
	trials int // since trying
	trying host.Stopwatch
	logged *host.Stopwatch
}

func newPaces(log *slog.Logger) *paces {
	p := &paces{log: log}
	p.mu.devices, p.mu.slowDisks, p.mu.slowWriters = map[deviceKey]*devicePace{}, findings{}, findings{}
	return p
}

// record notes the response to a request that started with sw. An error says nothing about the speed of a device.
func (p *paces) record(node *Node, kind requestKind, status int, sw host.Stopwatch) {
	if status >= http.StatusInternalServerError {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	d := p.mu.devices[keyOf(node.Device)]
	if d == nil {
		d = &devicePace{}
		p.mu.devices[keyOf(node.Device)] = d
	}
	d.kinds[kind].add(sw.Elapsed())
}

// recordWrite is like record for a write with header h, unless the node had to wait for another's slow disk.
func (p *paces) recordWrite(node *Node, h http.Header, status int, sw host.Stopwatch) {
	if target := rowTarget(h); target == keyOf(node.Device).disk || !p.isSlowDisk(target) {
		p.record(node, writeRequest, status, sw)
	}
}

// isSlow reports whether a device is slower than the others among peers for a kind of request.
func (p *paces) isSlow(device *ring.Device, kind requestKind, peers []*ring.Device) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	d := p.mu.devices[keyOf(device)]
	if d == nil {
		return false
	}
	own := d.kinds[kind].asSuspect()
	if own <= slowFloor { // the usual case, which allocates nothing
		return false
	}
	var others []time.Duration
	for _, peer := range peers {
		if peer.ID != device.ID {
			others = append(others, p.asPeerLocked(peer, kind))
		}
	}
	if !isSlower(own, others) {
		return false
	}
	if usual := slices.Max(others); usual > 0 { // otherwise the peers may be just as slow
		p.mu.slowDisks.add(keyOf(device).disk, host.StartStopwatch())
		if kind == writeRequest { // this is as old as the last write, because a disk without writes is not busy
			p.mu.slowWriters.add(keyOf(device).disk, d.kinds[kind].opened)
		}
		p.logLocked(d, device, own, usual)
	}
	return true
}

func (p *paces) asPeerLocked(device *ring.Device, kind requestKind) time.Duration {
	if d := p.mu.devices[keyOf(device)]; d != nil {
		return d.kinds[kind].asPeer()
	}
	return 0
}

func (p *paces) logLocked(d *devicePace, device *ring.Device, own, usual time.Duration) {
	if p.log == nil || d.logged != nil && d.logged.Elapsed() < slowLogInterval {
		return
	}
	d.logged = new(host.StartStopwatch())
	p.log.Warn("avoiding a slow device", "node", device.Addr()+"/"+device.Device,
		"response_time", own.Round(time.Millisecond), "other_replicas", usual.Round(10*time.Microsecond))
}

func (p *paces) isSlowDisk(d disk) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.slowDisks.has(d)
}

// writesSlowly reports whether the disk of a device is busy with slow writes, for any of its servers. A read there is
// fast while the disk is idle, but slow while it waits for a write's lock. Its own times are thus too erratic to show that.
func (p *paces) writesSlowly(device *ring.Device) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.slowWriters.has(keyOf(device).disk)
}

// takeTrial reports whether a read is to be repeated on a device that isSlow has found slow.
func (p *paces) takeTrial(device *ring.Device) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	d := p.mu.devices[keyOf(device)]
	if d.trials == 0 || d.trying.Elapsed() >= trialInterval {
		d.trials, d.trying = 0, host.StartStopwatch()
	}
	d.trials++
	return d.trials <= trialsPerInterval
}

// rowTarget returns the disk of the container replica that an object server updates before it responds to a write with
// header h. It is zero if there is none.
func rowTarget(h http.Header) disk {
	addr, _, _ := strings.Cut(h.Get("X-Container-Host"), ",")
	name, _, _ := strings.Cut(h.Get("X-Container-Device"), ",")
	if addr == "" {
		return disk{}
	}
	ip, _, _ := net.SplitHostPort(addr) // an invalid address is that of no disk
	return disk{ip, name}
}

// trial is a read that is repeated on a slow device, to learn when that has recovered.
type trial struct {
	node   Node
	method string
}

// putSlowLastLocked moves the slow primaries of a read behind the others, and plans their trials.
func (n *Nodes) putSlowLastLocked() {
	var slow []*Node
	for _, node := range n.mu.first {
		if methods := n.slowReads(node); len(methods) > 0 {
			slow = append(slow, node)
			n.planTrialsLocked(node, methods)
		} else if n.f.paces.writesSlowly(node.Device) { // further writes will show when it has recovered
			slow = append(slow, node)
		}
	}
	if len(slow) > 0 {
		others := slices.DeleteFunc(n.mu.first, func(node *Node) bool { return slices.Contains(slow, node) })
		n.mu.first = append(others, slow...)
	}
}

// slowReads returns the methods that the read may send to a node, and for which the node is slow. A strong GET asks for
// votes by HEAD.
func (n *Nodes) slowReads(node *Node) (methods []string) {
	peers := n.readPeersOf(node.Device)
	if n.Method != http.MethodHead && n.f.paces.isSlow(node.Device, getRequest, peers) {
		methods = append(methods, http.MethodGet)
	}
	if n.f.paces.isSlow(node.Device, headRequest, peers) {
		methods = append(methods, http.MethodHead)
	}
	return methods
}

func (n *Nodes) planTrialsLocked(node *Node, methods []string) {
	if !n.f.paces.takeTrial(node.Device) {
		return
	}
	for _, method := range methods {
		own := *n.withAddr(node)
		own.failures, own.refusals, own.of = nil, nil, nil // the client's request does not depend on it
		n.mu.trials = append(n.mu.trials, trial{own, method})
	}
}

// startTrials sends the planned trials of a read in the background. They leave out the headers that could change something,
// such as those that reserve a container.
func (f *Fanout) startTrials(r *GetRequest, h http.Header) {
	r.Nodes.mu.Lock()
	trials := r.Nodes.mu.trials
	r.Nodes.mu.trials = nil
	r.Nodes.mu.Unlock()
	for _, t := range trials {
		own := GetRequest{Method: t.method, Entity: r.Entity, RawQuery: r.RawQuery, Nodes: r.Nodes, Server: r.Server}
		header := transferHeader(h)
		delete(header, "X-Trans-Id")
		f.background.Go(func() {
			f.confine(func() {
				if resp := f.RequestNode(f.baseCtx, &own, &t.node, header); resp != nil {
					discardUnused(resp)
				}
			})
		})
	}
}

// outvotesSlow reports whether a phase that has enough responses may end without those of slow devices. n may be nil.
func (n *Nodes) outvotesSlow() bool { return n != nil && n.opts.Strong && !n.opts.AwaitSlow }

// peersOf returns the primaries with which a device is compared. Those are in its region: a write that did
// not wait for a distant replica would never have a copy there.
func (n *Nodes) peersOf(device *ring.Device) []*ring.Device {
	elsewhere := func(d *ring.Device) bool { return d.Region != device.Region }
	if !slices.ContainsFunc(n.primaries, elsewhere) {
		return n.primaries
	}
	return slices.DeleteFunc(slices.Clone(n.primaries), elsewhere)
}

// readPeersOf is like peersOf for a read. The only replica in the proxy's region is compared with the distant ones,
// since distance cannot explain that it is slower than they are.
func (n *Nodes) readPeersOf(device *ring.Device) []*ring.Device {
	peers := n.peersOf(device)
	if len(peers) == 1 && n.isNear(device) {
		return n.primaries
	}
	return peers
}

// isNear reports whether a device is in the proxy's region. A proxy on a machine of its own knows that only from read_affinity.
func (n *Nodes) isNear(device *ring.Device) bool {
	p := n.opts.Preferences
	if p == nil || p.Sorting != ByAffinity {
		return n.f.locator.locate(n.ring).distance(device) < elsewhere
	}
	return slices.ContainsFunc(n.primaries, func(other *ring.Device) bool {
		return p.ReadAffinity.rank(device) < p.ReadAffinity.rank(other)
	})
}

// lags reports whether a device is slow for any kind of request.
func (n *Nodes) lags(device *ring.Device) bool {
	peers := n.peersOf(device)
	lags := false
	for kind := range requestKinds { // all of them, because isSlow notes what it finds
		if n.f.paces.isSlow(device, kind, peers) {
			lags = true
		}
	}
	return lags
}

// always is phase.sparesSlow for a phase whose results are sufficient only with a quorum of voters.
func always() bool { return true }

// onlySlowLeft reports whether all requests in flight are to devices that the phase may do without.
func (s *attempts[T]) onlySlowLeft() bool {
	return !slices.ContainsFunc(s.open, func(a *attempt[T]) bool {
		return !a.node.of.outvotesSlow() || !a.node.of.lags(a.node.Device)
	})
}

// onlySlowToContinue reports whether the PUT may do without all nodes that have yet to request the body.
func (u *Uploads) onlySlowToContinue() bool {
	return u.nodes.outvotesSlow() && u.all(func(l *Upload) bool { return l.Continued() || u.nodes.lags(l.Node.Device) })
}

// onlySlowLeft reports whether all uploads in progress wait for a slow disk, which may be that of a container replica.
func (u *Uploads) onlySlowLeft() bool {
	return u.nodes.outvotesSlow() && u.all(func(l *Upload) bool {
		return u.nodes.lags(l.Node.Device) || u.f.paces.isSlowDisk(rowTarget(l.header))
	})
}

// onlySlowLeft reports whether slow disks account for all pending requests.
func (e *each) onlySlowLeft() bool {
	nodes := e.r.Nodes
	if !nodes.outvotesSlow() {
		return false
	}
	slowNodes, slowRows := 0, 0
	for _, d := range nodes.primaries {
		responded := slices.ContainsFunc(e.results, func(a Result) bool { return a.Node.ID == d.ID })
		if !responded && nodes.lags(d) {
			slowNodes++
		}
	}
	for i, h := range e.r.Headers {
		if !e.placed[i] && e.f.paces.isSlowDisk(rowTarget(h)) {
			slowRows++
		}
	}
	return e.pending <= max(slowNodes, slowRows)
}
