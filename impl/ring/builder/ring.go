package builder

import (
	"fmt"
	"math"
	"slices"
	"time"

	"apus/impl/ring"
	"apus/impl/swift"
)

// Ring returns a copy of the current assignment, without the builder's own fields. If the
// builder was never rebalanced, the ring has no replicas. The error is of kind Invalid if the
// device ids do not fit the ring's id width.
func (b *Builder) Ring() (*ring.Ring, error) {
	devs := make([]*ring.Device, len(b.devs))
	for i, d := range b.devs {
		if d != nil {
			c := d.Device
			devs[i] = &c
		}
	}
	info := ring.Info{Version: b.version}
	if len(b.rows) > 0 {
		info.NextPartPower = b.nextPartPower
	}
	r, err := b.assignment(devs)
	if err != nil {
		return nil, err
	}
	return r.WithInfo(info), nil
}

// assignment returns a ring with the builder's id width.
func (b *Builder) assignment(devs []*ring.Device) (*ring.Ring, error) {
	if b.DevIDBytes() > 2 {
		rows := make([][]uint32, len(b.rows))
		for i, row := range b.rows {
			rows[i] = slices.Clone(row) // noDevice has the same value in a wide ring
		}
		return ring.NewWide(devs, uint(b.partPower), rows), nil
	}
	rows := make([][]uint16, len(b.rows))
	for i, row := range b.rows {
		rows[i] = make([]uint16, len(row))
		for part, id := range row {
			if id != noDevice && id >= math.MaxUint16 {
				return nil, swift.E("builder.Ring", "", swift.Invalid, fmt.Errorf("device id %d needs more than two bytes", id))
			}
			rows[i][part] = uint16(id) // noDevice becomes ring.NoDevice
		}
	}
	return ring.New(devs, uint(b.partPower), rows), nil
}

// FromRing recreates a lost builder from its ring. The times of the last moves and the
// overload cannot be recovered, because a ring does not store them.
func FromRing(clock func() time.Time, r *ring.Ring, minPartHours int) (*Builder, error) {
	b, err := New(clock, r.PartPower(), max(r.ReplicaCount(), 1), minPartHours)
	if err != nil {
		return nil, err
	}
	b.hasDispersion = false
	for _, d := range r.Devices() {
		for len(b.devs) <= d.ID {
			b.devs = append(b.devs, nil)
		}
		b.devs[d.ID] = &Device{Device: *d, Planned: true}
	}
	whole, fraction := math.Modf(r.ReplicaCount())
	lengths := b.rowLengths(whole, fraction)
	for replica, n := range lengths {
		row := make([]uint32, n)
		for part := range row {
			d := r.Assigned(replica, uint32(part))
			if d == nil {
				row[part] = noDevice
				continue
			}
			row[part] = uint32(d.ID)
			b.devs[d.ID].Parts++
		}
		b.rows = append(b.rows, row)
	}
	b.version = r.Info().Version
	b.nextPartPower = r.Info().NextPartPower
	b.idBytes = idBytesFor(max(len(b.devs)-1, 0))
	return b, nil
}

// PartsOn returns, by partition, the number of replicas on the given devices, as list_parts
// shows it. It omits partitions with none.
func (b *Builder) PartsOn(ids []int) map[int]int {
	wanted := make([]bool, len(b.devs))
	for _, id := range ids {
		if id >= 0 && id < len(wanted) {
			wanted[id] = true
		}
	}
	out := map[int]int{}
	for _, row := range b.rows {
		for part, id := range row {
			if id != noDevice && wanted[id] {
				out[part]++
			}
		}
	}
	return out
}

// FirstDevice returns the id of the device that has the first replica of every partition, if there is one.
func (b *Builder) FirstDevice() (id int, ok bool) {
	if len(b.rows) == 0 || len(b.rows[0]) == 0 || b.rows[0][0] == noDevice {
		return 0, false
	}
	for _, other := range b.rows[0] {
		if other != b.rows[0][0] {
			return 0, false
		}
	}
	return int(b.rows[0][0]), true
}

// Row returns a copy of one replica's device ids by partition, with -1 for no device, or nil
// if there is no such replica. The last row may be short.
func (b *Builder) Row(replica int) []int {
	if replica < 0 || replica >= len(b.rows) {
		return nil
	}
	out := make([]int, len(b.rows[replica]))
	for part, id := range b.rows[replica] {
		out[part] = int(id)
		if id == noDevice {
			out[part] = -1
		}
	}
	return out
}
