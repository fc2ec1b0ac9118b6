package engine

import "testing"

// A collection happens before the runtime's own limit is reached, unless nearly all memory is
// in use.
func TestNextCollection(t *testing.T) {
	for _, c := range []struct{ used, next uint64 }{ // MiB
		{0, 288}, {100, 288}, {240, 304}, {1000, 1250}, {1900, 2200}, {2400, 2464}, {9000, 9064},
	} {
		if next := nextCollection(c.used << 20); next != c.next<<20 {
			t.Errorf("with %d MiB in use the next collection is at %d, want %d", c.used, next>>20, c.next)
		}
	}
}
