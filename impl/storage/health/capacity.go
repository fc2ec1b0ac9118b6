package health

import (
	"cmp"
	"slices"

	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/storage/devices"
)

// Space describes the file system of a device, in bytes.
type Space struct {
	Total uint64 `json:"total"`
	Used  uint64 `json:"used"`
	Free  uint64 `json:"free"` // for objects, and so without fallocate_reserve
	// Directory means that the device is not a mount point, and may share its file system with others.
	Directory bool `json:"directory,omitempty"`
}

func spaceOf(fsys host.FS, device string, st host.StatFS, r devices.Reserve) *Space {
	mounted, _ := fsys.IsMount(device) // false after an error
	return &Space{Total: st.Total, Used: st.Total - min(st.Free, st.Total), Free: st.Avail - min(uint64(r.Bytes(st)), st.Avail), Directory: !mounted}
}

// Capacity adds up the space on the devices of a storage policy, in bytes. It includes what other policies
// and the databases use there.
type Capacity struct {
	Policy string `json:"policy"`
	Ring   string `json:"ring"`
	Total  uint64 `json:"capacity"`
	Used   uint64 `json:"used"`
	Free   uint64 `json:"free"`
	// Room is the size of the objects whose replicas or fragments would fill the devices that have a weight.
	Room           uint64 `json:"room"`
	FullestPercent int    `json:"fullest_percent"`
	// Devices counts the devices of the ring, and Reporting those that the sums include.
	Devices   int `json:"devices"`
	Reporting int `json:"devices_reporting"`
	// Shared means that another policy uses some of the devices.
	Shared bool `json:"shared"`
}

// Capacity returns the capacity of each policy.
func (c *Cluster) Capacity() []Capacity {
	out, policies := []Capacity{}, map[[2]string]int{}
	rings := slices.DeleteFunc(slices.Clone(c.Rings), func(r Ring) bool { return r.Kind != Objects })
	for _, r := range rings {
		for _, d := range r.Ring.Devices() {
			policies[[2]string{d.IP, d.Device}]++
		}
	}
	for _, r := range rings {
		sum := r.capacity()
		sum.Policy = c.Policies.ByIndex(r.Policy).Name
		sum.Shared = slices.ContainsFunc(r.Ring.Devices(), func(d *ring.Device) bool { return policies[[2]string{d.IP, d.Device}] > 1 })
		out = append(out, sum)
	}
	return out
}

func (r *Ring) capacity() Capacity {
	type fileSystem struct {
		ip    string
		total uint64
	}
	sum, counted := Capacity{Ring: r.Name, Devices: len(r.Ring.Devices())}, map[fileSystem]bool{}
	// A shared file system counts for the first of its devices, which must have a weight if any has.
	heaviestFirst := func(a, b *ring.Device) int { return cmp.Compare(b.Weight, a.Weight) }
	for _, d := range slices.SortedStableFunc(slices.Values(r.Ring.Devices()), heaviestFirst) {
		s := r.Disks[d.ID].Space
		if s == nil {
			continue
		}
		if sum.Reporting++; s.Directory {
			if counted[fileSystem{d.IP, s.Total}] {
				continue
			}
			counted[fileSystem{d.IP, s.Total}] = true
		}
		sum.Total, sum.Used, sum.Free = sum.Total+s.Total, sum.Used+s.Used, sum.Free+s.Free
		sum.FullestPercent = max(sum.FullestPercent, int(100*float64(s.Used)/float64(max(s.Used+s.Free, 1))))
		if d.Weight > 0 {
			sum.Room += s.Free
		}
	}
	overhead := max(r.Ring.ReplicaCount(), 1)
	if r.EC != nil {
		overhead /= float64(r.EC.Data)
	}
	sum.Room = uint64(float64(sum.Room) / overhead)
	return sum
}
