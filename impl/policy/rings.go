package policy

import (
	"errors"
	"fmt"
	"math"

	"apus/impl/host"
	"apus/impl/ring"
)

// Rings returns a store of the rings in dir that rejects any ring that does not match its
// policy, and an account or container ring without replicas. Daemons would take an update for delivered
// to all of its replicas, or a database for absent from all.
func (s *Set) Rings(fs host.FS, dir string) *ring.Store {
	store := ring.NewStore(fs, dir)
	store.Check = func(name string, r *ring.Ring) error {
		if r.Replicas() == 0 && (name == "account" || name == "container") {
			return errors.New("ring assigns no partitions; run swift-ring-builder rebalance")
		}
		for _, p := range s.All() {
			if p.RingName() == name {
				return p.Fits(r)
			}
			if name == "container" && p.Strong {
				return p.checkVoters(r)
			}
		}
		return nil
	}
	return store
}

// Fits returns an error unless the ring has exactly one replica for each fragment of the
// policy, and enough replicas for strong consistency.
func (p *Policy) Fits(r *ring.Ring) error {
	if p.Strong {
		if err := p.checkVoters(r); err != nil {
			return err
		}
	}
	if p.EC != nil && r.ReplicaCount() != float64(p.EC.Nodes()) {
		return fmt.Errorf("ring has %g replicas, but policy %s needs exactly %d: (%d data + %d parity fragments) * %d; fix it with swift-ring-builder set_replicas",
			r.ReplicaCount(), p.Name, p.EC.Nodes(), p.EC.Data, p.EC.Parity, p.EC.Duplication)
	}
	return nil
}

// ErrVoters is wrapped by the error for a ring whose replica count rules out strong consistency.
var ErrVoters = errors.New("needs a whole number of replicas, at least 3, or a single device")

// checkVoters returns an error unless a majority of the replicas survives the replacement of a device. A single
// device is never replaced, and has the first of two replicas while it grows.
func (p *Policy) checkVoters(r *ring.Ring) error {
	n := r.ReplicaCount()
	isGroup := n >= 3 && n == math.Trunc(n)
	isGrowing := n == 2 && r.HasOneFirstDevice()
	isSingle := n == 1 && len(r.Devices()) == 1
	if isGroup || isGrowing || isSingle {
		return nil
	}
	return fmt.Errorf("ring has %g replicas, but the strong consistency of policy %s %w; "+
		"fix it with swift-ring-builder set_replicas, or remove consistency = strong", n, p.Name, ErrVoters)
}
