package reconstructor_test

import (
	"testing"
	"time"

	"apus/impl/lib/atrest"
)

// Two nodes are down, and one of the four remaining fragments missed its commit. It cannot be rebuilt
// from the other three, and would be removed at the reclaim age unless it is made durable.
func TestLastEncryptedFragmentIsNonDurable(t *testing.T) {
	for _, tc := range []struct{ name, ciphertext, want string }{
		{"same ciphertext", "stored", "1#3#d.data"},
		{"another ciphertext", "failed", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, c *cluster) {
				name := c.objectNames(1)[0]
				for i := range 3 {
					c.nodes[i].put(name, 1, text("stored", 25_000), i, atrest.BodyMetaHeader, "stored")
				}
				c.nodes[3].put(name, 1, text(tc.ciphertext, 25_000), 3, atrest.BodyMetaHeader, tc.ciphertext, "X-Backend-No-Commit", "True")
				c.nodes[4].stop()
				c.nodes[5].stop()
				c.clock.Advance(2 * time.Minute)
				c.nodes[2].pass()
				c.clock.Advance(8 * 24 * time.Hour)
				c.nodes[3].do("DELETE", name, nil, "X-Timestamp", stamp(0).Internal()) // cleans up the directory
				c.nodes[3].pass()
				if got := c.nodes[3].files(name); got != tc.want {
					t.Errorf("files %q, want %q", got, tc.want)
				}
			})
		})
	}
}
