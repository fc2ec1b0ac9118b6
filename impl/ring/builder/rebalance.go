package builder

import (
	"fmt"
	"math"
	"slices"

	"apus/impl/ring/builder/pyrandom"
	"apus/impl/swift"
)

// maxGathers is the maximum number of times that a Rebalance gathers replicas to improve the
// balance.
const maxGathers = 3

// Result summarizes a Rebalance.
type Result struct {
	Changed int     // replicas that moved to another device
	Balance float64 // see Balance
	Removed int     // devices removed
}

// Rebalance assigns partitions. One call improves the assignment but need not perfect it: a
// large change takes several calls, min_part_hours apart. On error the builder is unchanged.
func (b *Builder) Rebalance(seed Seed) (Result, error) {
	usable := 0
	for _, d := range b.devs {
		if d != nil && d.Weight > 0 {
			usable++
		}
	}
	if float64(usable) < b.replicas {
		return Result{}, swift.E("builder.Rebalance", "", swift.Invalid,
			fmt.Errorf("Replica count of %g requires more than %d devices", b.replicas, usable)) //nolint:staticcheck // Swift's message
	}
	next := b.Clone()
	res, err := next.rebalance(seed.random(), b.rows)
	if err != nil {
		return Result{}, err
	}
	*b = *next
	return res, nil
}

// Clone returns a copy that shares nothing that Rebalance or a change of devices modifies.
func (b *Builder) Clone() *Builder {
	c := *b
	c.devs = slices.Clone(b.devs)
	for i, d := range c.devs {
		if d != nil {
			dup := *d
			c.devs[i] = &dup
		}
	}
	c.rows = slices.Clone(b.rows)
	for i := range c.rows {
		c.rows[i] = slices.Clone(b.rows[i])
	}
	c.lastMoves = slices.Clone(b.lastMoves)
	c.removed = slices.Clone(b.removed)
	return &c
}

func (b *Builder) rebalance(rng *pyrandom.Random, old [][]uint32) (Result, error) {
	b.ageMoves()
	r := &rebalancer{Builder: b, tree: b.tree(), moved: make([]bool, b.Partitions())}
	r.at.n = make([]int32, len(r.tree.tiers))
	r.reset()
	var err error
	if r.plan, err = b.plan(r.tree); err != nil {
		return Result{}, err
	}
	if err := b.setWanted(r.tree, r.plan); err != nil {
		return Result{}, err
	}
	if b.rows == nil {
		b.idBytes = idBytesFor(max(len(b.devs)-1, 0))
	}
	whole, fraction := math.Modf(b.replicas)
	r.resizeRows(b.rowLengths(whole, fraction))
	r.gatherRemoved()
	r.gatherCrowded()
	removed := r.dropRemoved()
	if err := r.improve(rng); err != nil {
		return Result{}, err
	}
	b.devsChanged = false
	changed := b.countDispersion(old)
	balance, err := b.Balance()
	return Result{Changed: changed, Balance: balance, Removed: removed}, err
}

// improve gathers and assigns replicas until no device has too many, at most maxGathers times.
func (r *rebalancer) improve(rng *pyrandom.Random) error {
	parts := r.Partitions()
	for i := range maxGathers {
		start := int(r.gatherStart) + parts/4 + int(rng.Between(uint32(parts/2)))
		start &= parts - 1
		r.gatherStart = int64(start)
		r.gatherForBalance(start, i == 0)
		if len(r.todo.order) == 0 {
			return nil // nothing may move
		}
		if err := r.assign(rng); err != nil {
			return err
		}
		r.reset()
		if !slices.ContainsFunc(r.devs, func(d *Device) bool { return d != nil && d.PartsWanted < 0 }) {
			return nil
		}
	}
	return nil
}

// ageMoves adds the hours elapsed since the last moves to every partition's age.
func (b *Builder) ageMoves() {
	b.ensureMoves()
	hours := b.elapsed() / secondsPerHour
	if hours <= 0 {
		return
	}
	for part, h := range b.lastMoves {
		b.lastMoves[part] = uint8(min(int64(h)+hours, maxMoveAge))
	}
	b.epoch = b.clock().Unix()
}

// rowLengths returns the number of partitions in each row.
func (b *Builder) rowLengths(whole, fraction float64) []int {
	var out []int
	for range int(whole) {
		out = append(out, b.Partitions())
	}
	if fraction > 0 {
		out = append(out, int(float64(b.Partitions())*fraction))
	}
	return out
}
