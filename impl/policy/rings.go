package policy

import (
	"fmt"

	"apus/impl/host"
	"apus/impl/ring"
)

// Rings keeps the rings below dir, but none that does not fit its policy.
func (s *Set) Rings(fs host.FS, dir string) *ring.Store {
	store := ring.NewStore(fs, dir)
	store.Check = func(name string, r *ring.Ring) error {
		for _, p := range s.All() {
			if p.RingName() == name {
				return p.Fits(r)
			}
		}
		return nil
	}
	return store
}

// Fits is an error if a ring does not have a node for each fragment of the policy.
func (p *Policy) Fits(r *ring.Ring) error {
	if p.EC == nil || r.ReplicaCount() == float64(p.EC.Nodes()) {
		return nil
	}
	return fmt.Errorf("it has %g replicas, and policy %s needs exactly %d: (%d data + %d parity fragments) * %d; change them with swift-ring-builder's set_replicas",
		r.ReplicaCount(), p.Name, p.EC.Nodes(), p.EC.Data, p.EC.Parity, p.EC.Duplication)
}
