package ring

import (
	"fmt"
	"strconv"

	"apus/impl/lib/pyjson"
)

// The JSON text of a ring file is written as Python's json module writes it:
// keys in alphabetical order, ", " and ": " between them, ASCII only. Rings
// are compared by checksum, so the text is part of the format.

func appendDevice(b []byte, d *Device) []byte {
	if d == nil {
		return append(b, "null"...)
	}
	b = pyjson.AppendString(append(b, `{"device": `...), d.Device)
	b = strconv.AppendInt(append(b, `, "id": `...), int64(d.ID), 10)
	b = pyjson.AppendString(append(b, `, "ip": `...), d.IP)
	b = pyjson.AppendString(append(b, `, "meta": `...), d.Meta)
	b = strconv.AppendInt(append(b, `, "port": `...), int64(d.Port), 10)
	b = strconv.AppendInt(append(b, `, "region": `...), int64(d.Region), 10)
	b = pyjson.AppendString(append(b, `, "replication_ip": `...), d.ReplicationIP)
	b = strconv.AppendInt(append(b, `, "replication_port": `...), int64(d.ReplicationPort), 10)
	b = pyjson.AppendFloat(append(b, `, "weight": `...), d.Weight)
	b = strconv.AppendInt(append(b, `, "zone": `...), int64(d.Zone), 10)
	return append(b, '}')
}

func (r *Ring) appendDevices(b []byte) []byte {
	b = append(b, '[')
	for i, d := range r.devs {
		if i > 0 {
			b = append(b, ", "...)
		}
		b = appendDevice(b, d)
	}
	return append(b, ']')
}

// appendNextPower appends "next_part_power" if a partition power increase is in progress.
func (r *Ring) appendNextPower(b []byte) []byte {
	if r.info.NextPartPower == 0 {
		return b
	}
	return fmt.Appendf(b, `"next_part_power": %d, `, r.info.NextPartPower)
}

// textV1 is the JSON text of a file of version 1.
func (r *Ring) textV1() []byte {
	b := r.appendDevices([]byte(`{"byteorder": "little", "devs": `))
	b = r.appendNextPower(append(b, ", "...))
	b = fmt.Appendf(b, `"part_shift": %d, "replica_count": %d`, r.partShift, len(r.rows))
	if r.info.Version != 0 {
		b = fmt.Appendf(b, `, "version": %d`, r.info.Version)
	}
	return append(b, '}')
}

// textV2 is the metadata section of a file of version 2.
func (r *Ring) textV2() []byte {
	b := r.appendNextPower(fmt.Appendf(nil, `{"dev_id_bytes": %d, `, r.IDBytes()))
	b = fmt.Appendf(b, `"part_shift": %d, "replica_count": `, r.partShift)
	if len(r.rows) == 0 {
		b = append(b, '0')
	} else {
		b = pyjson.AppendFloat(b, r.ReplicaCount())
	}
	if r.info.Version == 0 {
		return append(b, `, "version": null}`...)
	}
	return fmt.Appendf(b, `, "version": %d}`, r.info.Version)
}
