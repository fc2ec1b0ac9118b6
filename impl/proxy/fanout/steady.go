package fanout

import (
	"maps"
	"net/http"
	"slices"
	"sync"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/perturb"
	"apus/impl/ring"
)

// Steady reports whether a vote has shown that the primaries of a partition are its voters, and none of them is
// error-limited. A write may then omit the requests that find the voters. That stays true until the ring changes,
// and a proxy with a new ring knows nothing yet. One with an outdated ring may get too few votes, after the node timeout
// if a voter hangs too, and must then find the voters by a read.
func (f *Fanout) Steady(r *ring.Ring, part uint32) bool {
	primaries := r.Primaries(part)
	limited := func(d *ring.Device) bool {
		node := &Node{Device: d}
		node.setAddr()
		return f.limiter.limited(node, http.MethodPut)
	}
	return f.substitutes.none.has(partitionKey{r, part}) && sameDevices(f.Primaries(r, part), primaries) &&
		!slices.ContainsFunc(primaries, limited) && !perturb.PartitionUnsteady.Taken()
}

func consistsOf(config *caspaxos.Config, devices []*ring.Device) bool {
	return len(config.Members) == len(devices) && !slices.ContainsFunc(devices, func(d *ring.Device) bool { return !config.Has(d.ID) })
}

// confirmations is a set of partitions.
type confirmations struct {
	mu    sync.Mutex
	rings map[*ring.Ring]*confirmedPartitions
}

type confirmedPartitions struct {
	has  []bool
	used host.Stopwatch
}

func (c *confirmations) has(key partitionKey) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	of := c.rings[key.ring]
	return of != nil && of.has[key.part]
}

// set adds or removes a partition. The first call for a ring drops the rings that are no longer in use.
func (c *confirmations) set(key partitionKey, confirmed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	of := c.rings[key.ring]
	if of == nil {
		maps.DeleteFunc(c.rings, func(_ *ring.Ring, old *confirmedPartitions) bool { return old.used.Elapsed() > votersLifetime })
		if of = (&confirmedPartitions{has: make([]bool, key.ring.Partitions())}); c.rings == nil {
			c.rings = map[*ring.Ring]*confirmedPartitions{}
		}
		c.rings[key.ring] = of
	}
	of.has[key.part], of.used = confirmed, host.StartStopwatch()
}
