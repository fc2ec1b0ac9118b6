package kubernetesrings

import (
	"fmt"
	"strconv"
	"strings"

	"apus/impl/ring"
	"apus/impl/ring/builder"
)

const (
	placeholder  = "{}"
	deviceName   = "d1"
	weight       = 100
	maxPods      = 1000
	maxPartPower = 14
	// minImprovement is the gain in balance, in percentage points, that justifies moving data.
	minImprovement = 1
)

// layout describes the wanted rings. Each pod has one device and is its own zone.
type layout struct {
	pattern                           string
	pods, nodes                       int
	partPower, replicas, minPartHours int
}

func (l layout) hostName(ordinal int) string {
	return strings.Replace(l.pattern, placeholder, strconv.Itoa(ordinal), 1)
}

// ordinal returns the number of the pod that has a device, or -1 if no pod has its name.
func (l layout) ordinal(d *ring.Device) int {
	before, after, _ := strings.Cut(l.pattern, placeholder)
	n, err := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(d.IP, before), after))
	if err != nil || n < 0 || l.hostName(n) != d.IP {
		return -1
	}
	return n
}

// neededPods returns the size below which the StatefulSet would lose a device of b.
func (l layout) neededPods(b *builder.Builder) (pods int) {
	for _, d := range b.Devices() {
		pods = max(pods, l.ordinal(&d.Device)+1)
	}
	return pods
}

// check rejects a layout that b cannot reach without losing data.
func (l layout) check(b *builder.Builder) error {
	if b.PartPower() != l.partPower || b.Replicas() != float64(l.replicas) {
		return fmt.Errorf("the partition power is %d and the replica count is %g; they cannot be changed to %d and %d",
			b.PartPower(), b.Replicas(), l.partPower, l.replicas)
	}
	for _, d := range b.Devices() {
		if l.ordinal(&d.Device) < 0 {
			return fmt.Errorf("the host %s does not match --host %s; the pods' names cannot be changed", d.IP, l.pattern)
		}
	}
	if needed := l.neededPods(b); needed > l.pods {
		return fmt.Errorf("%d pods hold data, but only %d run; scale the StatefulSet back to %d, and drain pods before removing them", needed, l.pods, needed)
	}
	return nil
}

// change is the effect of one step on a ring.
type change struct {
	added, removed []ring.Device
	reweighted     bool
	moved          int // replicas of partitions
}

func (c change) empty() bool { return len(c.added)+len(c.removed)+c.moved == 0 && !c.reweighted }

// step moves b one rebalance towards the layout, as if min_part_hours had passed. If the change
// is empty, b must be discarded.
func (l layout) step(b *builder.Builder, port int) (change, error) {
	c, err := l.updateDevices(b, port)
	if err != nil {
		return c, err
	}
	before, err := b.Balance()
	if err != nil {
		return c, err
	}
	b.PretendMinPartHoursPassed()
	result, err := b.Rebalance(builder.SeedNumber(uint64(b.Version())))
	if err != nil {
		return c, err
	}
	draining := before == builder.MaxBalance
	if !c.empty() || draining || before-result.Balance >= minImprovement {
		c.moved = result.Changed
	}
	return c, b.Validate()
}

// updateDevices adds the missing devices, drains the surplus ones, and removes those that an
// earlier step has drained.
func (l layout) updateDevices(b *builder.Builder, port int) (c change, err error) {
	present := map[int]bool{}
	for _, d := range b.Devices() {
		n := l.ordinal(&d.Device)
		present[n] = true
		switch wanted := n < l.nodes; {
		case wanted && d.Weight == 0:
			c.reweighted, err = true, b.SetWeight(d.ID, weight)
		case !wanted && d.Weight > 0:
			c.reweighted, err = true, b.SetWeight(d.ID, 0)
		case !wanted && d.Parts == 0:
			c.removed, err = append(c.removed, d.Device), b.RemoveDevice(d.ID)
		}
		if err != nil {
			return c, err
		}
	}
	for n := range l.nodes {
		if present[n] {
			continue
		}
		name := l.hostName(n)
		d := ring.Device{Region: 1, Zone: n + 1, IP: name, Port: port, ReplicationIP: name, ReplicationPort: port, Device: deviceName, Weight: weight}
		if d.ID, err = b.AddDevice(d); err != nil {
			return c, err
		}
		c.added = append(c.added, d)
	}
	return c, nil
}
