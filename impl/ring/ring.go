// Package ring maps a path to the devices that store it. It implements Swift's ring files and
// the order of primaries and handoffs, which every node of a cluster must compute identically.
//
// # File formats
//
// Both versions are a gzip stream that begins with the magic "R1NG" and the version as a
// big-endian uint16. The time in the gzip header is fixed, so that equal rings produce equal
// files. An id of all ones means no device. JSON is formatted with Python's defaults and
// sorted keys.
//
// Version 1 continues with the length of a JSON text as a big-endian uint32, the text itself,
// and for every replica an array of 16-bit device ids, one per partition. The JSON object has
// "devs" (a list indexed by id, with null for a removed device), "part_shift", "replica_count"
// (the number of arrays), "byteorder" (of the arrays: "little" or "big"), and optionally
// "version" and "next_part_power". The last array may be short, which represents a fractional
// replica count such as 2.5.
//
// Version 2 consists of sections, each a big-endian uint64 length followed by that many bytes.
// Each starts after a full flush of the compressor, so that it can be read independently. The
// sections are "swift/ring/metadata" (JSON: "dev_id_bytes", "part_shift", "replica_count",
// "version", optionally "next_part_power"), "swift/ring/devices" (the JSON list) and
// "swift/ring/assignments" (the concatenated arrays of big-endian ids of 2 or 4 bytes). The
// index follows, also with a length prefix. It is a JSON object that maps each section name to
// a list: the start offset in the file and in the uncompressed stream, the same two offsets
// for the end, and the name and hexadecimal value of a digest of the section including its
// length. The file ends with two stored blocks that hold the index's uncompressed and
// compressed offsets; the last begins 31 bytes before the end.
package ring

import (
	"encoding/binary"
	"iter"
	"net"
	"slices"
	"strconv"

	"apus/impl/swift"
)

// NoDevice is the two-byte id of an unassigned replica.
const NoDevice = 0xFFFF

// Device is one disk of the cluster.
type Device struct {
	ID              int     `json:"id"`
	Region          int     `json:"region"`
	Zone            int     `json:"zone"`
	IP              string  `json:"ip"`
	Port            int     `json:"port"`
	Device          string  `json:"device"`
	Weight          float64 `json:"weight"`
	Meta            string  `json:"meta"`
	ReplicationIP   string  `json:"replication_ip"`
	ReplicationPort int     `json:"replication_port"`
}

// Addr returns the "ip:port" for requests.
func (d *Device) Addr() string { return net.JoinHostPort(d.IP, strconv.Itoa(d.Port)) }

// ReplicationAddr returns the "ip:port" for the traffic of background daemons. It falls back
// to Addr if the ring has no replication address.
func (d *Device) ReplicationAddr() string {
	if d.ReplicationIP == "" || d.ReplicationPort == 0 {
		return d.Addr()
	}
	return net.JoinHostPort(d.ReplicationIP, strconv.Itoa(d.ReplicationPort))
}

// Info is a ring's metadata.
type Info struct {
	// Version counts the changes to the builder that produced the ring; 0 means unknown.
	Version int64
	// NextPartPower is nonzero during a partition power increase.
	NextPartPower int
}

// Ring is one loaded ring. It is immutable and may be shared.
type Ring struct {
	partShift uint
	devs      []*Device // by id; nil where a device was removed
	rows      []row     // by replica; the last may be short
	idBytes   int       // 2 or 4
	format    int       // version of the file it was read from, or 0
	info      Info
	assigned  tierCounts
	oneFirst  bool // see HasOneFirstDevice
}

// New creates a ring from an assignment: rows[replica][partition] is a device id or NoDevice.
// The ring retains its arguments.
func New(devs []*Device, partPower uint, rows [][]uint16) *Ring {
	narrow := make([]row, len(rows))
	for i, ids := range rows {
		narrow[i].narrow = ids
	}
	return newRing(devs, partPower, 2, narrow)
}

// NewWide is like New for four-byte ids, where 0xFFFFFFFF means no device. Only version 2
// files can hold such rings.
func NewWide(devs []*Device, partPower uint, rows [][]uint32) *Ring {
	wide := make([]row, len(rows))
	for i, ids := range rows {
		wide[i].wide = ids
	}
	return newRing(devs, partPower, 4, wide)
}

func newRing(devs []*Device, partPower uint, idBytes int, rows []row) *Ring {
	r := &Ring{partShift: 32 - partPower, devs: devs, rows: rows, idBytes: idBytes}
	r.assigned, r.oneFirst = r.countTiers(), len(rows) > 0
	for part := 1; r.oneFirst && part < rows[0].len(); part++ {
		r.oneFirst = rows[0].at(part) == rows[0].at(0)
	}
	return r
}

// HasOneFirstDevice reports whether one device has the first replica of every partition, as in a ring that has grown from that device.
func (r *Ring) HasOneFirstDevice() bool { return r.oneFirst }

// IDBytes returns the size of a device id in the assignment: 2 or 4.
func (r *Ring) IDBytes() int { return r.idBytes }

// Format returns the version of the file the ring was read from, or 0 if it was not read from
// a file.
func (r *Ring) Format() int { return r.format }

// Slots returns the devices indexed by id, with nil for removed devices. The slice is not a
// copy.
func (r *Ring) Slots() []*Device { return r.devs }

// RowLen returns the number of partitions that have the given replica.
func (r *Ring) RowLen(replica int) int { return r.rows[replica].len() }

// Equal reports whether two rings would produce the same files, apart from the size of their
// ids.
func (r *Ring) Equal(o *Ring) bool {
	same := r.partShift == o.partShift && r.info == o.info && len(r.rows) == len(o.rows) &&
		slices.EqualFunc(r.devs, o.devs, func(a, b *Device) bool {
			return a == b || a != nil && b != nil && *a == *b
		})
	if !same {
		return false
	}
	for i, w := range r.rows {
		if w.len() != o.rows[i].len() {
			return false
		}
		for part := range w.len() {
			if r.device(w.at(part)) == nil != (o.device(o.rows[i].at(part)) == nil) ||
				r.device(w.at(part)) != nil && w.at(part) != o.rows[i].at(part) {
				return false
			}
		}
	}
	return true
}

// WithInfo returns a copy of the ring with different metadata.
func (r *Ring) WithInfo(i Info) *Ring {
	c := *r
	c.info = i
	return &c
}

// Info returns the ring's metadata.
func (r *Ring) Info() Info { return r.info }

// Partitions returns the number of partitions.
func (r *Ring) Partitions() int { return 1 << (32 - r.partShift) }

// PartPower returns the base-2 logarithm of Partitions.
func (r *Ring) PartPower() int { return int(32 - r.partShift) }

// Replicas returns the number of replicas, rounded up.
func (r *Ring) Replicas() int { return len(r.rows) }

// ReplicaCount returns the number of replicas, which may be fractional.
func (r *Ring) ReplicaCount() float64 {
	if len(r.rows) == 0 {
		return 0
	}
	last := r.rows[len(r.rows)-1]
	return float64(len(r.rows)-1) + float64(last.len())/float64(r.Partitions())
}

// Devices returns the ring's devices in id order, omitting removed ones.
func (r *Ring) Devices() []*Device {
	var out []*Device
	for _, d := range r.devs {
		if d != nil {
			out = append(out, d)
		}
	}
	return out
}

// device returns the device with the given id, or nil if it was removed or is unknown.
func (r *Ring) device(id uint32) *Device {
	if uint64(id) >= uint64(len(r.devs)) {
		return nil
	}
	return r.devs[id]
}

// Partition returns the partition for a path hash.
func (r *Ring) Partition(h swift.Hash) uint32 {
	return uint32(uint64(binary.BigEndian.Uint32(h[:4])) >> r.partShift)
}

// Primaries returns the devices assigned to a partition, in replica order. A device is listed
// once even if it holds several replicas.
func (r *Ring) Primaries(part uint32) []*Device {
	out := make([]*Device, 0, len(r.rows))
next:
	for _, w := range r.rows {
		if uint64(part) >= uint64(w.len()) {
			continue
		}
		d := r.device(w.at(int(part)))
		if d == nil {
			continue
		}
		for _, seen := range out {
			if seen == d {
				continue next
			}
		}
		out = append(out, d)
	}
	return out
}

// NonPrimaryIDs yields the IDs of all devices that a partition is not assigned to, including those without weight.
func (r *Ring) NonPrimaryIDs(part uint32) iter.Seq[int] {
	return func(yield func(int) bool) {
		primaries := r.Primaries(part)
		for _, d := range r.devs {
			if d != nil && !slices.Contains(primaries, d) && !yield(d.ID) {
				return
			}
		}
	}
}

// Assigned returns the device for one replica of a partition, or nil if there is none.
func (r *Ring) Assigned(replica int, part uint32) *Device {
	if replica >= len(r.rows) || uint64(part) >= uint64(r.rows[replica].len()) {
		return nil
	}
	return r.device(r.rows[replica].at(int(part)))
}

// Handoffs yields the devices to use when primaries are unavailable, in the same order as
// Swift. It omits devices that have no partitions assigned.
func (r *Ring) Handoffs(part uint32) iter.Seq[*Device] {
	return func(yield func(*Device) bool) {
		w := handoffSearch{ring: r, seen: newUsedTiers(r.Primaries(part)), yield: yield}
		w.run(part)
	}
}

// HasHandoffs reports whether more devices are in use than the ring has replicas.
func (r *Ring) HasHandoffs() bool { return r.assigned.devices > r.Replicas() }
