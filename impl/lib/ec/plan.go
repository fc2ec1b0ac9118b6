package ec

import (
	"fmt"
	"sync"

	"apus/impl/assert"
	"apus/impl/swift"
)

// plan computes some fragments from others.
type plan struct {
	recipe
	kernel
}

// planCache caches the plans of recently seen fragment sets. All segments of an object use the
// same plan.
type planCache struct {
	mu struct {
		sync.RWMutex
		byKey map[planKey]*plan
	}
}

type planKey struct{ have, want set }

// maxPlans bounds the size of the cache. A plan takes up to 40 KiB with 10 data fragments of
// 16-bit words.
const maxPlans = 64

// plan returns a plan for computing the fragments in want from those in have.
func (c *Code) plan(have, want set) (*plan, error) {
	q := planKey{have, want}
	c.plans.mu.RLock()
	p := c.plans.mu.byKey[q]
	c.plans.mu.RUnlock()
	if p != nil {
		return p, nil
	}
	r, ok := solve(c.backend.field, c.parity, have, want)
	if !ok {
		return nil, swift.E("ec", c.cfg.String(), swift.Unavailable,
			fmt.Errorf("fragments %v do not determine %v: too few, or the wrong ones", have.list(), want.list()))
	}
	if err := assert.Check(setOf(r.from...).without(have) == set{}, "a plan reads only fragments that are available"); err != nil {
		return nil, err
	}
	if assert.Thorough() {
		c.assertRecipe(r)
	}
	p = &plan{r, c.backend.compile(c.backend.field, r.coefficients)}
	c.plans.mu.Lock()
	defer c.plans.mu.Unlock()
	if len(c.plans.mu.byKey) >= maxPlans || c.plans.mu.byKey == nil {
		c.plans.mu.byKey = make(map[planKey]*plan, maxPlans)
	}
	c.plans.mu.byKey[q] = p
	return p, nil
}

// assertRecipe applies a recipe to the rows of the generator matrix, in place of payloads.
func (c *Code) assertRecipe(r recipe) {
	generator := func(fragment, column int) uint16 {
		if fragment < c.cfg.Data {
			return uint16(btoi(fragment == column))
		}
		return c.parity[fragment-c.cfg.Data][column]
	}
	for i, want := range r.want {
		residue := uint16(0)
		for column := range c.cfg.Data {
			sum := generator(want, column)
			for k, from := range r.from {
				sum ^= c.backend.field.mul(r.coefficients[i][k], generator(from, column))
			}
			residue |= sum
		}
		assert.That(residue == 0, "a plan computes the fragments that the encoder would", want)
	}
}

// Needed returns the fragments to read in order to rebuild those in rebuild, avoiding those in
// exclude. Reed-Solomon codes need as many as there are data fragments, XOR codes often fewer.
func (c *Code) Needed(rebuild, exclude []int) ([]int, error) {
	for _, i := range append(append([]int(nil), rebuild...), exclude...) {
		if i < 0 || i >= c.fragments() {
			return nil, swift.E("ec.Needed", c.cfg.String(), swift.Invalid, fmt.Errorf("fragment index %d is out of range", i))
		}
	}
	want := setOf(rebuild...)
	p, err := c.plan(span(0, c.fragments()).without(want).without(setOf(exclude...)), want)
	if err != nil {
		return nil, err
	}
	return append([]int(nil), p.from...), nil
}
