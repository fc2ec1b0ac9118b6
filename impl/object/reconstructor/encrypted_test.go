package reconstructor_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path"
	"testing"
	"time"

	"apus/impl/host"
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

// rsync or Python Swift can put fragments of two ciphertexts into one directory.
func TestLocalFragmentOfAnotherCiphertextIsNoSource(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		name, stored := c.objectNames(1)[0], text("stored", 25_000)
		c.write(name, 1, stored, allExcept(1)...)
		c.nodes[1].put(name, 1, text("failed", 25_000), 1)
		p, part := c.path(name)
		hash := c.sw.Hasher.Hash(p)
		file := path.Join(mount, c.policy.DataDir(), fmt.Sprint(part), hash.Suffix(), hash.String(), stamp(1).Internal()+"#1#d.data")
		from, err := c.nodes[1].machine.Inspector("rsync").OpenFile(file, host.ReadOnly, 0)
		must(t, err)
		to, err := c.nodes[0].machine.Inspector("rsync").OpenFile(file, host.ReadWrite|host.Create, 0o644)
		must(t, err)
		_, err = io.Copy(to, from)
		must(t, err)
		attributes, err := from.ListXattr()
		must(t, err)
		for _, attribute := range attributes {
			value, err := from.GetXattr(attribute)
			must(t, errors.Join(err, to.SetXattr(attribute, value)))
		}
		must(t, errors.Join(from.Close(), to.Close()))
		c.nodes[1].wipe()
		c.nodes[1].stop() // or the stray fragment would be reverted first
		c.nodes[5].wipe()
		c.nodes[0].pass()
		if _, _, got := c.nodes[5].do("GET", name, nil, "X-Backend-Replication", "true"); !bytes.Equal(got, c.archive(stored, 5)) {
			t.Errorf("the rebuilt fragment, of %d bytes, is wrong", len(got))
		}
	})
}
