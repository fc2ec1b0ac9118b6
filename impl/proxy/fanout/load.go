package fanout

import (
	"sync"
	"sync/atomic"

	"apus/impl/ring"
)

// loads counts this proxy's in-flight requests with bodies per server. Reads go to the replica
// whose server has the fewest, because with random choice alone some servers would always have
// a queue while others are idle.
type loads struct {
	mu     sync.RWMutex
	counts map[server]*atomic.Int64
}

// server is one object, container or account server.
type server struct {
	ip   string
	port int
}

// counter returns the counter of a device's server. Counters are never removed, as a cluster
// has few servers.
func (l *loads) counter(d *ring.Device) *atomic.Int64 {
	s := server{d.IP, d.Port}
	l.mu.RLock()
	n := l.counts[s]
	l.mu.RUnlock()
	if n != nil {
		return n
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if n = l.counts[s]; n == nil {
		if l.counts == nil {
			l.counts = map[server]*atomic.Int64{}
		}
		n = new(atomic.Int64)
		l.counts[s] = n
	}
	return n
}

// sortByLoad stably sorts nodes by increasing load, to which it adds the distance from a location unless that
// is nil. Counts change during the sort, so each is read only once.
func sortByLoad(nodes []*Node, from *location) {
	var few [8]int64
	loads := few[:0]
	for _, n := range nodes {
		load := int64(0)
		if n.load != nil {
			load = n.load.Load()
		}
		if from != nil {
			load += int64(from.distance(n.Device)) * loadPerDistance
		}
		loads = append(loads, load)
	}
	for i := 1; i < len(nodes); i++ { // a partition has few replicas
		for j := i; j > 0 && loads[j] < loads[j-1]; j-- {
			loads[j], loads[j-1] = loads[j-1], loads[j]
			nodes[j], nodes[j-1] = nodes[j-1], nodes[j]
		}
	}
}
