package ring

// PartitionsOf returns the partitions of which a device is a primary, in ascending order.
func (r *Ring) PartitionsOf(d *Device) (parts []uint32) {
	for part := range uint32(r.Partitions()) {
		for _, primary := range r.Primaries(part) {
			if primary.ID == d.ID {
				parts = append(parts, part)
				break
			}
		}
	}
	return parts
}
