package composite

import (
	"errors"
	"fmt"
	"math"

	"apus/impl/ring"
	"apus/impl/ring/builder"
	"apus/impl/swift"
)

// Compose combines the rings of builders, which were read from files. Unless force is set,
// they must be the ones recorded in c, in the same order, and at least one must have changed.
// On success c records them. On error, which is of kind Invalid, c is unchanged.
func (c *Composite) Compose(builders []*builder.Builder, files []string, force bool) (*ring.Ring, error) {
	next := Composite{Version: c.Version + 1}
	for i, b := range builders {
		next.Components = append(next.Components, Of(b, files[i]))
	}
	err := checkIDs(next.Components)
	if err == nil && len(c.Components) > 0 && !force {
		err = checkSuccession(c.Components, next.Components)
	}
	if err == nil {
		err = checkCompatible(builders)
	}
	if err != nil {
		return nil, swift.E("composite.Compose", "", swift.Invalid, err)
	}
	*c = next
	// Swift's composer writes no version, but the voters of conditional writes need one to follow a rebalance.
	return join(builders).WithInfo(ring.Info{Version: int64(c.Version), NextPartPower: builders[0].NextPartPower()}), nil
}

func checkIDs(components []Component) error {
	if len(components) < 2 {
		return errors.New("two or more builder files are required")
	}
	var errs []error
	first := map[string]int{}
	for i, one := range components {
		at, known := first[one.ID]
		switch {
		case one.ID == "":
			errs = append(errs, fmt.Errorf("%s has no id yet; any change with swift-ring-builder gives it one", one.File))
		case known:
			errs = append(errs, fmt.Errorf("%s and %s are the same builder (%s); specify each builder only once", components[at].File, one.File, one.ID))
		default:
			first[one.ID] = i
		}
	}
	return errors.Join(errs...)
}

// checkSuccession compares new components with those of the existing ring.
func checkSuccession(old, now []Component) error {
	const remedy = "; use --force to compose the ring anyway"
	var errs []error
	if len(old) != len(now) {
		errs = append(errs, fmt.Errorf("the ring was composed of %d builders, not of %d%s", len(old), len(now), remedy))
	}
	changed := false
	for i := range min(len(old), len(now)) {
		was, is := old[i], now[i]
		changed = changed || is.Version > was.Version
		switch {
		case was.ID != is.ID:
			errs = append(errs, fmt.Errorf("builder %d was %s (%s) and is now %s (%s)%s", i+1, was.ID, was.File, is.ID, is.File, remedy))
		case was.Replicas != is.Replicas:
			errs = append(errs, fmt.Errorf("%s had %g replicas and now has %g%s", is.File, was.Replicas, is.Replicas, remedy))
		case is.Version < was.Version:
			errs = append(errs, fmt.Errorf("%s is older than the ring: it has version %d, the ring was composed from version %d%s", is.File, is.Version, was.Version, remedy))
		}
	}
	if len(errs) == 0 && !changed {
		return errors.New("no builder has changed since the ring was composed; --force composes it again")
	}
	return errors.Join(errs...)
}

// checkCompatible checks that the builders can be components of one ring.
func checkCompatible(builders []*builder.Builder) error {
	type deviceKey struct {
		ip     string
		port   int
		device string
	}
	var errs []error
	regions, owners := map[int]int{}, map[deviceKey]int{}
	for i, b := range builders {
		if b.PartPower() != builders[0].PartPower() {
			errs = append(errs, fmt.Errorf("builder %d has part power %d, but the first has %d; all must have the same", i+1, b.PartPower(), builders[0].PartPower()))
		}
		if b.NextPartPower() != builders[0].NextPartPower() {
			errs = append(errs, fmt.Errorf("builder %d and the first are at different steps of a partition power increase; apply each step to all builders", i+1))
		}
		if b.Replicas() != math.Trunc(b.Replicas()) {
			errs = append(errs, fmt.Errorf("builder %d has %g replicas; the count must be an integer", i+1, b.Replicas()))
		}
		if b.DevsChanged() || !b.EverRebalanced() {
			errs = append(errs, fmt.Errorf("builder %d has pending changes; rebalance it first", i+1))
		}
		for _, d := range b.Devices() {
			if at, known := regions[d.Region]; known && at != i {
				errs = append(errs, fmt.Errorf("region %d is in both builders %d and %d; it may be in only one", d.Region, at+1, i+1))
			}
			p := deviceKey{d.IP, d.Port, d.Device.Device}
			if at, known := owners[p]; known && at != i {
				errs = append(errs, fmt.Errorf("%s:%d/%s is in both builders %d and %d; it may be in only one", p.ip, p.port, p.device, at+1, i+1))
			}
			regions[d.Region], owners[p] = i, i
		}
	}
	return errors.Join(errs...)
}

// join concatenates the replicas of all builders. Each builder's devices keep their order and
// holes, and follow those of the previous builders.
func join(builders []*builder.Builder) *ring.Ring {
	var devs []*ring.Device
	var rows [][]uint32
	for _, b := range builders {
		offset := len(devs)
		devs = append(devs, make([]*ring.Device, b.DevSlots())...)
		for _, d := range b.Devices() {
			moved := d.Device
			moved.ID += offset
			devs[moved.ID] = &moved
		}
		for replica := 0; ; replica++ {
			from := b.Row(replica)
			if from == nil {
				break
			}
			row := make([]uint32, len(from))
			for part, id := range from {
				if row[part] = math.MaxUint32; id >= 0 {
					row[part] = uint32(id + offset)
				}
			}
			rows = append(rows, row)
		}
	}
	power := uint(builders[0].PartPower())
	if len(devs) >= ring.NoDevice {
		return ring.NewWide(devs, power, rows)
	}
	narrow := make([][]uint16, len(rows))
	for replica, row := range rows {
		narrow[replica] = make([]uint16, len(row))
		for part, id := range row {
			narrow[replica][part] = uint16(id) // truncation preserves "no device"
		}
	}
	return ring.New(devs, power, narrow)
}
