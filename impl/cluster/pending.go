package cluster

import (
	"fmt"
	"maps"
	"slices"

	"apus/impl/lib/usertext"
	"apus/impl/ring"
)

// Pending returns the commands that repeat the changes which the rings lack. [Adopt] derives its spec from the rings, and so drops those.
func (d *Document) Pending() (commands []string, err error) {
	type place struct{ ip, disk string }
	inRings := map[place]map[string]ring.Device{}
	var additions, others []string // a removal may need the room
	for _, name := range slices.Sorted(maps.Keys(d.Builders)) {
		r, err := d.Builders[name].Ring()
		if err != nil {
			return nil, fmt.Errorf("the %s ring: %w", name, err)
		}
		others = append(others, d.pendingReplicas(name, r)...)
		for _, dev := range r.Devices() {
			at := place{dev.IP, dev.Device}
			if inRings[at] == nil {
				inRings[at] = map[string]ring.Device{}
			}
			inRings[at][name] = *dev
		}
	}
	for _, n := range d.Nodes {
		if n.Key == "" { // the members file lacks it, so an adoption knows only its address
			n.Name = n.IP
		}
		for _, disk := range n.Disks {
			if devices := inRings[place{n.IP, disk.Name}]; len(devices) > 0 {
				others = append(others, pendingOfDisk(&n, disk, devices)...)
			} else if disk.State == Active && !disk.Out {
				additions = append(additions, "add-disk "+usertext.ShellWord(n.Name+":"+n.Root+"/"+disk.Name))
			}
		}
	}
	for _, r := range d.Rings {
		if _, index := r.Server(); r.Pending {
			others = append(others, fmt.Sprintf("set swift %s%d deprecated=", policySection, index))
		}
	}
	increases, err := d.pendingIncreases()
	for _, c := range slices.Concat(additions, others, increases) {
		if c = "apus cluster " + c; !slices.Contains(commands, c) {
			commands = append(commands, c)
		}
	}
	return commands, err
}

// pendingOfDisk returns the arguments of the commands that make a disk's devices, by the names of their rings, match the spec.
func pendingOfDisk(n *Node, disk Disk, devices map[string]ring.Device) (commands []string) {
	target := n.Name + ":" + disk.Name
	if n.State == disk.State && n.State != Active {
		target = n.Name
	}
	for _, name := range slices.Sorted(maps.Keys(devices)) {
		dev := devices[name]
		if (dev.Region != n.Region || dev.Zone != n.Zone) && n.State != Failed {
			commands = append(commands, fmt.Sprintf("set-zone %s %d --region %d", n.Name, n.Zone, n.Region))
		}
		switch weight := disk.Weights[name]; {
		case disk.State == Failed:
			commands = append(commands, "remove --failed "+target)
		case disk.State == Removing:
			commands = append(commands, "remove "+target)
		case disk.State == Draining && dev.Weight > 0:
			commands = append(commands, "drain "+target)
		case disk.State == Active && dev.Weight != weight:
			commands = append(commands, fmt.Sprintf("set-weight %s %g", target, weight))
		}
	}
	return commands
}
