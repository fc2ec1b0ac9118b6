package fanout

import (
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
)

// While a replica moves or is added, the voters of its partition differ from the primaries of the proxy's ring; see
// package caspaxos. The proxy learns that from their votes, and then treats the voters as the primaries.

// Primaries returns the primaries of a partition, with the voters that are known to substitute for them.
func (f *Fanout) Primaries(r *ring.Ring, part uint32) []*ring.Device {
	if known, ok := f.substitutes.get(partitionKey{r, part}); ok {
		return known.devices
	}
	return r.Primaries(part)
}

// votersIn returns the primaries of a partition, each replaced by the member that votes in its place, if any.
func votersIn(config *caspaxos.Config, r *ring.Ring, part uint32) []*ring.Device {
	devices := r.Primaries(part)
	if !slices.ContainsFunc(devices, func(d *ring.Device) bool { return !config.Has(d.ID) }) {
		return devices
	}
	locate := func(id int) *ring.Device {
		if a := config.Arrival; a != nil && a.ID == id && config.Ring > r.Info().Version {
			return ring.ParseLocation(id, a.Address)
		} else if id < len(r.Slots()) {
			return r.Slots()[id]
		}
		return nil
	}
	ids := make([]int, len(devices))
	for i, d := range devices {
		ids[i] = d.ID
	}
	if id, isSole := config.SoleVoter(ids); isSole {
		return []*ring.Device{locate(id)}
	}
	devices = slices.Clone(devices)
	for primary, member := range config.Substitutes(ids, func(id int) bool { return locate(id) != nil }) {
		devices[slices.Index(ids, primary)] = locate(member)
	}
	return devices
}

func sameDevices(a, b []*ring.Device) bool {
	return slices.EqualFunc(a, b, func(x, y *ring.Device) bool { return x.ID == y.ID })
}

// learnVoters takes note of the configuration that a response names, and removes its header.
func (n *Nodes) learnVoters(h http.Header) {
	summary := h[caspaxos.HeaderVoters]
	if summary == nil {
		return
	}
	delete(h, caspaxos.HeaderVoters)
	config := caspaxos.ParseSummary(summary[0])
	if config == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if config.Epoch > n.mu.epoch { // otherwise it is known, or that of a lagging voter
		n.mu.epoch = config.Epoch
		n.f.substitutes.learn(partitionKey{n.ring, n.part}, config, false)
	}
}

// outdated reports whether the proxy has learned of other voters since n was created. Restart has those.
func (n *Nodes) outdated() bool { return !sameDevices(n.primaries, n.f.Primaries(n.ring, n.part)) }

// outnumbersVoters reports whether the proxy has learned that a majority of the primaries of n do not vote.
func (n *Nodes) outnumbersVoters() bool { return n.replicas > len(n.f.Primaries(n.ring, n.part)) }

// withoutQuorum returns the progress of a read that has no quorum of voters yet. It does not wait for the wrong nodes.
func (n *Nodes) withoutQuorum() progress {
	if n.outdated() {
		return finished
	}
	return insufficient
}

// substituted reports whether some of the primaries of n are not those of the ring.
func (n *Nodes) substituted() bool { return !sameDevices(n.primaries, n.ring.Primaries(n.part)) }

// partitionKey includes the ring itself, so that a new ring begins without substitutes.
type partitionKey struct {
	ring *ring.Ring
	part uint32
}

// knownVoters is the result of votersIn for the configuration of an epoch.
type knownVoters struct {
	epoch     int64
	devices   []*ring.Device
	confirmed host.Stopwatch
}

// votersLifetime is how long knownVoters last without a vote that confirms them.
const votersLifetime = time.Minute

// substitutes holds the voters of the partitions that have lately had any.
type substitutes struct {
	none  confirmations // the partitions that are known to need none
	inUse atomic.Bool   // spares requests the lock while no replica moves
	mu    sync.Mutex
	known map[partitionKey]knownVoters
	swept host.Stopwatch
}

func (s *substitutes) get(key partitionKey) (knownVoters, bool) {
	if !s.inUse.Load() {
		return knownVoters{}, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.swept.Elapsed() > votersLifetime {
		s.sweepLocked()
	}
	known, ok := s.known[key]
	return known, ok
}

func (s *substitutes) sweepLocked() {
	for key, known := range s.known {
		if known.confirmed.Elapsed() > votersLifetime {
			delete(s.known, key)
		}
	}
	s.swept = host.StartStopwatch()
	s.inUse.Store(len(s.known) > 0)
}

// learn records the voters of a configuration unless a later one is known. polled overrides that, because all voters
// were asked, and epochs start again after a survey. A nil configuration means that there are no voters.
func (s *substitutes) learn(key partitionKey, config *caspaxos.Config, polled bool) {
	primaries := key.ring.Primaries(key.part)
	next := knownVoters{devices: primaries, confirmed: host.StartStopwatch()}
	if config != nil {
		next.epoch, next.devices = config.Epoch, votersIn(config, key.ring, key.part)
	}
	s.none.set(key, config != nil && consistsOf(config, primaries))
	ordinary := sameDevices(next.devices, primaries)
	if ordinary && !s.inUse.Load() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	known, ok := s.known[key]
	switch {
	case ordinary && !ok, next.epoch < known.epoch && !polled:
		return
	case ordinary && sameDevices(known.devices, primaries): // it only holds off lagging voters, and may expire
		next.confirmed = known.confirmed
	case len(s.known) == 0:
		s.known, s.swept = map[partitionKey]knownVoters{}, host.StartStopwatch()
	}
	s.known[key] = next
	s.inUse.Store(true)
}
