// Package builder assigns partitions to devices and stores the assignment in builder files, as
// swift-ring-builder does.
//
// A builder holds the devices, the replica count (which may be fractional), and the time of
// each partition's last move. Rebalance first computes a plan: the number of replicas that
// each tier (region, zone, host, device) should hold, between its share by weight and the
// share that disperses replicas best. It then assigns each partition's replicas to devices
// according to the plan. Given the same history and seed, the placement is identical to that
// of Swift's builder under Python up to 3.11. Python 3.12 changed how floats are summed, so
// the last bit of a share may differ there.
//
// At most one replica of a partition moves within min_part_hours, except that replicas on a
// removed device move immediately.
//
// # Builder file
//
// A Python pickle, protocol 2, of one dict. See [Builder.Save].
package builder

import (
	"fmt"
	"math"
	"time"

	"apus/impl/lib/pickle"
	"apus/impl/ring"
	"apus/impl/swift"
)

const (
	maxPartPower = 32
	// MaxBalance is the balance of a device that has no weight but still holds partitions.
	MaxBalance     = 999.99
	noDevice       = math.MaxUint32 // in rows: not assigned to a device
	maxMoveAge     = math.MaxUint8  // cap on the hours since a partition's last move
	secondsPerHour = 3600
)

// Device is a ring device together with the builder's state for it.
type Device struct {
	ring.Device
	// Parts is the number of replicas that the device holds.
	Parts int
	// PartsWanted is the number of replicas that the device should gain, or lose if negative,
	// as of the last Rebalance. It is fractional only for a device of weight 0.
	PartsWanted float64
	// Planned reports whether PartsWanted was ever computed.
	Planned bool

	markedForRemoval bool        // will be removed at the next Rebalance
	extra            pickle.Dict // unknown keys from the builder file
}

// Builder builds a ring. It is not safe for concurrent use.
type Builder struct {
	clock func() time.Time

	partPower     int
	nextPartPower int // 0 if no increase is in progress
	replicas      float64
	minPartHours  int
	overload      float64
	version       int64
	id            string

	devs        []*Device // by id; nil is a hole
	firstFree   int       // there are no holes below this id
	removed     []int     // ids, in the order of removal, until the next Rebalance
	devsChanged bool

	rows        [][]uint32 // replica → partition → device id or noDevice; nil before the first Rebalance
	idBytes     int        // of the rows
	lastMoves   []uint8    // by partition: hours from its last move to epoch; nil means all 0
	epoch       int64      // Unix seconds; 0 is unknown
	gatherStart int64

	graph         []TierCount
	dispersion    float64
	hasDispersion bool
}

// New returns a builder with 2^partPower partitions. The clock is used to enforce
// min_part_hours. Out-of-range arguments are errors of kind Invalid.
func New(clock func() time.Time, partPower int, replicas float64, minPartHours int) (*Builder, error) {
	b := &Builder{clock: clock, partPower: partPower, replicas: replicas, minPartHours: minPartHours, hasDispersion: true}
	var err error
	switch {
	case partPower > maxPartPower:
		err = fmt.Errorf("part_power must be at most %d (was %d)", maxPartPower, partPower)
	case partPower < 0:
		err = fmt.Errorf("part_power must be at least 0 (was %d)", partPower)
	case !(replicas >= 1) || math.IsInf(replicas, 0):
		err = fmt.Errorf("replicas must be at least 1 (was %f)", replicas)
	case minPartHours < 0:
		err = fmt.Errorf("min_part_hours must be non-negative (was %d)", minPartHours)
	}
	if err != nil {
		return nil, swift.E("builder.New", "", swift.Invalid, err)
	}
	return b, nil
}

// PartPower returns the base-2 logarithm of Partitions.
func (b *Builder) PartPower() int { return b.partPower }

// NextPartPower returns the target of a partition power increase in progress, or 0 if there is
// none.
func (b *Builder) NextPartPower() int { return b.nextPartPower }

// Partitions returns the number of partitions.
func (b *Builder) Partitions() int { return 1 << b.partPower }

// Replicas returns the replica count, which may be fractional.
func (b *Builder) Replicas() float64 { return b.replicas }

// MinPartHours returns the minimum number of hours between moves of a partition.
func (b *Builder) MinPartHours() int { return b.minPartHours }

// Overload returns the fraction by which a device may exceed its share by weight to improve
// dispersion: 0.1 is ten percent.
func (b *Builder) Overload() float64 { return b.overload }

// Version returns the builder's change counter.
func (b *Builder) Version() int64 { return b.version }

// ID returns the identifier that the first Save assigns, or "" before that.
func (b *Builder) ID() string { return b.id }

// DevsChanged reports whether devices changed since the last Rebalance.
func (b *Builder) DevsChanged() bool { return b.devsChanged }

// EverRebalanced reports whether partitions were ever assigned.
func (b *Builder) EverRebalanced() bool { return b.rows != nil }

// Dispersion returns the percentage of replicas that are closer together than necessary, as of
// the last Rebalance. It is unknown for builders loaded from old files or created from a ring.
func (b *Builder) Dispersion() (percent float64, known bool) { return b.dispersion, b.hasDispersion }

// SetReplicas changes the number of replicas at the next Rebalance.
func (b *Builder) SetReplicas(n float64) error {
	if !(n >= 1) || math.IsInf(n, 0) {
		return swift.E("builder.SetReplicas", "", swift.Invalid, fmt.Errorf("replicas must be at least 1 (was %f)", n))
	}
	parts := float64(b.Partitions())
	if math.Trunc(parts*b.replicas) != math.Trunc(parts*n) {
		b.devsChanged = true
	}
	b.replicas = n
	return nil
}

// SetOverload changes Overload.
func (b *Builder) SetOverload(o float64) error {
	if !(o >= 0) || math.IsInf(o, 0) {
		return swift.E("builder.SetOverload", "", swift.Invalid, fmt.Errorf("overload %g is not a non-negative number", o))
	}
	b.overload = o
	return nil
}

// SetMinPartHours changes MinPartHours.
func (b *Builder) SetMinPartHours(h int) error {
	if h < 0 {
		return swift.E("builder.SetMinPartHours", "", swift.Invalid, fmt.Errorf("min_part_hours must be non-negative (was %d)", h))
	}
	b.minPartHours = h
	return nil
}

// PretendMinPartHoursPassed lets every partition move at the next Rebalance.
func (b *Builder) PretendMinPartHoursPassed() {
	b.epoch = 0
	b.ensureMoves()
	for i := range b.lastMoves {
		b.lastMoves[i] = maxMoveAge
	}
}

// PretendAllMoved keeps every partition from moving for min_part_hours, except from a removed device.
func (b *Builder) PretendAllMoved() {
	b.epoch = b.clock().Unix()
	b.ensureMoves()
	clear(b.lastMoves)
}

// ensureMoves allocates lastMoves, which new builders lack.
func (b *Builder) ensureMoves() {
	if b.lastMoves == nil {
		b.lastMoves = make([]uint8, b.Partitions())
	}
}

// MinPartSecondsLeft returns the number of seconds until all partitions may move.
func (b *Builder) MinPartSecondsLeft() int64 {
	return max(int64(b.minPartHours)*secondsPerHour-b.elapsed(), 0)
}

// elapsed returns the seconds since the last moves.
func (b *Builder) elapsed() int64 { return b.clock().Unix() - b.epoch }
