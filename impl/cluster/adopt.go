package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"apus/impl/ring/builder"
)

// Adopt returns the first document of a cluster that was set up by hand, from its configuration files and its builders by
// the names of their rings. No machine has joined it yet, and its spec asks for exactly the rings that it has.
func Adopt(files map[string]string, builders map[string]*builder.Builder, now time.Time) (*Document, error) {
	ca, err := NewAuthority(now)
	if err != nil {
		return nil, err
	}
	d := &Document{Spec: Spec{CA: ca, Files: files, WeightPerGiB: 1, StepInterval: DefaultStepInterval}, Builders: map[string]Builder{}}
	for _, name := range slices.Sorted(maps.Keys(builders)) {
		b := builders[name]
		if err := d.adoptRing(name, b); err != nil {
			return nil, fmt.Errorf("%s.builder: %w", name, err)
		}
		file, err := b.Encode()
		if err != nil {
			return nil, err
		}
		d.Builders[name] = Builder{File: file}
	}
	return d, nil
}

func (s *Spec) adoptRing(name string, b *builder.Builder) error {
	switch {
	case b.DevsChanged() || !b.EverRebalanced():
		return fmt.Errorf("it has changes that are not in its ring; rebalance it and distribute the ring first")
	case b.NextPartPower() != 0:
		return fmt.Errorf("its partition power is being increased; finish that first")
	case b.Replicas() != float64(int(b.Replicas())):
		return fmt.Errorf("it has %g replicas; change that to a whole number first", b.Replicas())
	}
	s.Rings = append(s.Rings, Ring{Name: name, PartPower: b.PartPower(), Replicas: int(b.Replicas())})
	for _, dev := range b.Devices() {
		i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.IP == dev.IP })
		if i < 0 {
			i = len(s.Nodes)
			s.Nodes = append(s.Nodes, Node{Name: fmt.Sprint("machine-", i+1), IP: dev.IP, Region: dev.Region, Zone: dev.Zone, OwnConfig: true, State: Active})
		}
		n := &s.Nodes[i]
		if n.Region != dev.Region || n.Zone != dev.Zone {
			return fmt.Errorf("the devices of %s are in several zones; a managed cluster has one zone for each machine", dev.IP)
		}
		if n.Disk(dev.Device.Device) == nil {
			n.Disks = append(n.Disks, Disk{Name: dev.Device.Device, State: Active, Weights: map[string]float64{}})
		}
		weights := n.Disk(dev.Device.Device).Weights
		if _, twice := weights[name]; twice {
			return fmt.Errorf("it lists %s on %s twice", dev.Device.Device, dev.IP)
		}
		weights[name] = dev.Weight
	}
	return nil
}

// CalibrateWeights makes the weights of new disks match those of a node's disks.
func (s *Spec) CalibrateWeights(n *Node) {
	var weight, size float64
	for _, d := range n.Disks {
		if w := d.Weights["object"]; w > 0 && d.Size > 0 {
			weight, size = weight+w, size+float64(d.Size)/(1<<30)
		}
	}
	s.WeightPerGiB = cmp.Or(weight, 1) / cmp.Or(size, 1)
}
