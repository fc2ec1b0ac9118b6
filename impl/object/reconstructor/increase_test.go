package reconstructor_test

import (
	"fmt"
	"testing"

	"apus/impl/ring"
	"apus/impl/swift"
)

// Fragments are rebuilt and reverted during a partition power increase. Afterwards they are in
// their new partitions, without the help of a relinker.
func TestReconstructionDuringIncrease(t *testing.T) {
	for _, stage := range []string{"prepared", "increased"} {
		bubble(t, 1, func(t *testing.T, c *cluster) {
			rows := make([][]uint16, primaries)
			for i := range rows {
				for part := range uint32(2 << power) {
					rows[i] = append(rows[i], uint16(c.ring.Assigned(i, part/2).ID))
				}
			}
			next, names := ring.Info{NextPartPower: power + 1}, c.objectNames(6)
			increased := ring.New(c.ring.Devices(), power+1, rows).WithInfo(next)
			for _, name := range names { // fragment 0 is on a handoff, and fragment 1 is missing
				for node, fragment := range map[int]int{6: 0, 2: 2, 3: 3, 4: 4, 5: 5} {
					c.nodes[node].put(name, 1, text(name, 100), fragment, swift.BackendNextPartPower, fmt.Sprint(power+1))
				}
			}
			if c.ring = c.ring.WithInfo(next); stage == "increased" {
				c.ring = increased
			}
			c.passes(2)
			for _, name := range names {
				if files := c.nodes[6].files(name); files != "" {
					t.Errorf("%s: the handoff has %s of %s", stage, files, name)
				}
			}
			c.ring = increased
			for _, name := range names {
				c.checkHealthy(name, 1, text(name, 100))
			}
		})
	}
}
