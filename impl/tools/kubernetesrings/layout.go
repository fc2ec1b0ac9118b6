package kubernetesrings

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"apus/impl/cluster/reconcile"
	"apus/impl/ring"
	"apus/impl/ring/builder"
)

const (
	placeholder  = "{}"
	deviceName   = "d1"
	weight       = 100
	maxPods      = 1000
	maxPartPower = 14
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

// targets returns the devices of the pods that store data. Those that b already uses keep their weight and zone.
// b must have passed check.
func (l layout) targets(b *builder.Builder, port int) []reconcile.Target {
	targets := make([]reconcile.Target, l.nodes)
	for n := range targets {
		name := l.hostName(n)
		targets[n].Device = ring.Device{Region: 1, Zone: n + 1, IP: name, Port: port, ReplicationIP: name, ReplicationPort: port, Device: deviceName, Weight: weight}
	}
	for _, d := range b.Devices() {
		if n := l.ordinal(&d.Device); n < l.nodes {
			targets[n].Device = d.Device
			targets[n].Weight = cmp.Or(d.Weight, weight)
		}
	}
	return targets
}
