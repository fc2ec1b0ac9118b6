package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"apus/impl/ring"
)

// SetAddress gives a node of a successor another address. Its devices keep their IDs and partitions in all rings, so no
// data moves and no voter changes. The reconciler finds devices by address, so the spec and the builders must change together.
func (d *Document) SetAddress(n *Node, ip string) error {
	switch other := d.nodeAt(ip); {
	case other == n:
		return nil
	case other != nil:
		return fmt.Errorf("the address %s is that of %s; choose another", ip, other.Name)
	case n.State == Failed:
		return errFailed(n)
	case d.Format == 1:
		return ErrFormat1
	}
	for _, name := range slices.Sorted(maps.Keys(d.Builders)) {
		b := d.Builders[name]
		file, err := b.withAddress(n.IP, ip)
		if err != nil {
			return fmt.Errorf("the %s ring: %w", name, err)
		} else if file != nil {
			d.Builders[name], d.RingsVersion = Builder{File: file, Converging: b.Converging}, d.Version
		}
	}
	n.IP = ip
	n.Config = d.Digest(n) // its servers cannot run with the old address, so they need no turn
	return nil
}

// withAddress returns the builder file with one address in the place of another, or nil if no device has that.
func (b Builder) withAddress(from, to string) ([]byte, error) {
	opened, err := b.Open(time.Time{})
	if err != nil {
		return nil, err
	}
	found := false
	for _, dev := range opened.Devices() {
		if dev.IP != from {
			continue
		}
		found = true
		err = errors.Join(err, opened.UpdateInfo(dev.ID, func(dev *ring.Device) {
			if dev.IP = to; dev.ReplicationIP == from { // an adopted machine may have a replication network
				dev.ReplicationIP = to
			}
		}))
	}
	if err != nil || !found {
		return nil, err
	}
	// The dispersion graph names addresses. Counting it again also gives the ring a new version.
	if _, err := opened.Dispersal(nil, true); err != nil {
		return nil, err
	}
	return opened.Encode()
}

// Moved returns the node whose name and data an applicant brings to an address that no node has, or nil.
func (s *Spec) Moved(a Applicant) *Node {
	if n := s.nodeNamed(a.Node.Name); n != nil && a.hasDataOf(n) && s.nodeAt(a.Node.IP) == nil {
		return n
	}
	return nil
}

// Join is like [Spec.Join], for a successor. It also admits a machine that has Moved.
func (d *Document) Join(a Applicant) error {
	if n := d.Moved(a); n != nil {
		if err := d.SetAddress(n, a.Node.IP); err != nil {
			return err
		}
	}
	return d.Spec.Join(a)
}
