package cluster

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"apus/impl/ring"
	"apus/impl/ring/builder"
)

// ObjectServerConf is the path of the object server's configuration file on a storage node.
const ObjectServerConf = swiftDir + "/object-server.conf"

// ringState keeps an operator's rebalances apart from partition power increases.
type ringState struct {
	distributing int             // ring-change faults whose rings some machines still lack
	increasing   map[string]bool // by ring name
}

// BeginIncrease reserves a ring for a partition power increase, in which a ring-change fault leaves
// it alone. It returns false while such a fault is in progress.
func (c *Cluster) BeginIncrease(name string) (end func(), ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.rings.distributing > 0 {
		return nil, false
	}
	if c.mu.rings.increasing == nil {
		c.mu.rings.increasing = map[string]bool{}
	}
	c.mu.rings.increasing[name] = true
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.mu.rings.increasing, name)
	}, true
}

// beginRingChange returns the rings that may be rebalanced. end must be called once all machines
// have the result.
func (c *Cluster) beginRingChange() (rings map[string]*ring.Ring, end func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.rings.distributing++
	rings = maps.Clone(c.rings)
	maps.DeleteFunc(rings, func(name string, _ *ring.Ring) bool { return c.mu.rings.increasing[name] })
	return rings, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.mu.rings.distributing--
	}
}

// replaceRings makes rings the newest ones of their names.
func (c *Cluster) replaceRings(rings map[string]*ring.Ring) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := maps.Clone(c.rings)
	maps.Copy(all, rings)
	c.rings = all
}

// StepRing applies a step of a partition power increase to a ring, and copies the result to one
// machine after another within about spread. It may be called while faults are applied.
func (c *Cluster) StepRing(ctx context.Context, name string, step func(*builder.Builder) bool, rng *rand.Rand, spread time.Duration) error {
	b, err := builder.FromRing(time.Now, c.Ring(name), 0)
	if err != nil {
		return err
	}
	if !step(b) {
		return fmt.Errorf("the builder of the %s ring refuses the step at power %d, next power %d", name, b.PartPower(), b.NextPartPower())
	}
	r, err := b.Ring()
	if err != nil {
		return err
	}
	rings, machines := map[string]*ring.Ring{name: r}, slices.Concat(c.nodes, c.proxies)
	c.replaceRings(rings)
	for _, i := range rng.Perm(len(machines)) {
		time.Sleep(time.Duration(rng.Float64() * 2 * float64(spread) / float64(len(machines))))
		for err := distribute(machines[i:i+1], rings); err != nil; err = distribute(machines[i:i+1], rings) { // as after a power cut
			if time.Sleep(restartPause); ctx.Err() != nil {
				return err
			}
		}
	}
	return nil
}
