package shrink

import (
	"crypto/sha256"
	"fmt"
)

// Case is a run of a seed with some of its parts.
type Case struct {
	Seed  uint64
	Parts []string
}

// Size describes a case for progress lines.
func (c Case) Size() string { return fmt.Sprintf("%d parts", len(c.Parts)) }

// Key returns a hash that identifies the case.
func (c Case) Key() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d\n%q", c.Seed, c.Parts))
	return fmt.Sprintf("%x", sum[:16])
}
