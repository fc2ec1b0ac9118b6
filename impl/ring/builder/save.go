package builder

import (
	"crypto/rand"
	"encoding/hex"

	"apus/impl/host"
	"apus/impl/lib/pickle"
	"apus/impl/swift"
)

// Save atomically writes a builder file, and assigns the builder an ID if it has none. A
// concurrent reader, or one after a power failure, sees either the complete old file or the
// complete new one.
//
// The file is a pickle of a dict: part_power, next_part_power (None except during a partition
// power increase), replicas (float), min_part_hours, parts, devs (a list by id, None for a
// hole, of dicts as in a ring file plus parts and parts_wanted), devs_changed, dev_id_bytes,
// version, overload, _replica2part2dev (None, or an array.array of type H or I for each
// replica, with all bits set for no device), _last_part_moves_epoch (Unix seconds),
// _last_part_moves (an array of type B: hours), _last_part_gather_start, _dispersion_graph (a
// dict from tier tuples to lists), dispersion, _remove_devs (the dicts of devices marked for
// removal) and id.
func (b *Builder) Save(fs host.FS, name string) error {
	const op = "builder.Save"
	named := *b
	raw, err := named.Encode()
	if err == nil {
		err = host.ReplaceFile(fs, name, raw)
	}
	if err != nil {
		return swift.E(op, name, swift.Other, err)
	}
	b.id = named.id
	return nil
}

// Encode returns the content of a builder file, and assigns the builder an ID if it has none.
func (b *Builder) Encode() ([]byte, error) {
	if b.id == "" {
		b.id = newID()
	}
	return pickle.Encode(b.dict(), pickle.Protocol2)
}

// newID returns a random UUID as 32 hex digits without dashes.
func newID() string {
	var u [16]byte
	_, _ = rand.Read(u[:]) // it never fails
	u[6], u[8] = u[6]&0x0f|0x40, u[8]&0x3f|0x80
	return hex.EncodeToString(u[:])
}

func (b *Builder) dict() pickle.Dict {
	var next, dispersion, rows any
	if b.nextPartPower != 0 {
		next = b.nextPartPower
	}
	if b.hasDispersion {
		dispersion = b.dispersion
	}
	if b.rows != nil {
		rows = b.arrays()
	}
	devs, toRemove := pickle.List{}, pickle.List{}
	for _, d := range b.devs {
		if d == nil {
			devs = append(devs, nil)
			continue
		}
		devs = append(devs, d.dict())
	}
	for _, id := range b.removed {
		toRemove = append(toRemove, b.devs[id].dict())
	}
	return pickle.Dict{
		{Key: "part_power", Value: b.partPower},
		{Key: "next_part_power", Value: next},
		{Key: "replicas", Value: b.replicas},
		{Key: "min_part_hours", Value: b.minPartHours},
		{Key: "parts", Value: b.Partitions()},
		{Key: "devs", Value: devs},
		{Key: "devs_changed", Value: b.devsChanged},
		{Key: "dev_id_bytes", Value: b.DevIDBytes()},
		{Key: "version", Value: b.version},
		{Key: "overload", Value: b.overload},
		{Key: "_replica2part2dev", Value: rows},
		{Key: "_last_part_moves_epoch", Value: b.epoch},
		{Key: "_last_part_moves", Value: b.movesArray()},
		{Key: "_last_part_gather_start", Value: b.gatherStart},
		{Key: "_dispersion_graph", Value: b.graphDict()},
		{Key: "dispersion", Value: dispersion},
		{Key: "_remove_devs", Value: toRemove},
		{Key: "id", Value: b.id},
	}
}

func (d *Device) dict() pickle.Dict {
	out := pickle.Dict{
		{Key: "id", Value: d.ID},
		{Key: "region", Value: d.Region},
		{Key: "zone", Value: d.Zone},
		{Key: "ip", Value: d.IP},
		{Key: "port", Value: d.Port},
		{Key: "device", Value: d.Device.Device},
		{Key: "weight", Value: d.Weight},
		{Key: "meta", Value: d.Meta},
		{Key: "replication_ip", Value: d.ReplicationIP},
		{Key: "replication_port", Value: d.ReplicationPort},
		{Key: "parts", Value: d.Parts},
	}
	if d.Planned {
		var wanted any = d.PartsWanted
		if whole := int64(d.PartsWanted); d.Weight != 0 && float64(whole) == d.PartsWanted {
			wanted = whole
		}
		out = append(out, pickle.Item{Key: "parts_wanted", Value: wanted})
	}
	return append(out, d.extra...)
}

// typeCode returns the Python array type code for device ids.
func (b *Builder) typeCode() byte {
	if b.DevIDBytes() == 4 {
		return 'I'
	}
	return 'H'
}

func (b *Builder) arrays() pickle.List {
	out := pickle.List{}
	code := b.typeCode()
	for _, row := range b.rows {
		values := make([]uint32, len(row))
		for part, id := range row {
			if values[part] = id; id == noDevice && code == 'H' {
				values[part] = 0xffff
			}
		}
		out = append(out, pickle.Array{Code: code, Values: values})
	}
	return out
}

func (b *Builder) movesArray() pickle.Array {
	values := make([]uint32, b.Partitions())
	for part, h := range b.lastMoves {
		values[part] = uint32(h)
	}
	return pickle.Array{Code: 'B', Values: values}
}

func (b *Builder) graphDict() pickle.Dict {
	out := pickle.Dict{}
	for _, g := range b.graph {
		key := pickle.Tuple{g.Tier.Region, g.Tier.Zone, g.Tier.IP, g.Tier.ID}[:g.Tier.Depth]
		counts := make(pickle.Ints, len(g.Parts))
		for i, n := range g.Parts {
			counts[i] = uint32(n)
		}
		out = append(out, pickle.Item{Key: key, Value: counts})
	}
	return out
}
