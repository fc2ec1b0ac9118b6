package replicator_test

import (
	"context"
	"fmt"
	"testing"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
)

// A URL with all suffixes of a large partition would exceed the server's limit.
func TestCatchUpOfManySuffixes(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, ringOf(3, 0, 1, 2))
		defer c.close()
		_, part := c.path("o")
		c.makeVoters(part)
		n := c.nodes[2]
		n.stop()
		n.emptyDisk(2)
		n.serve()
		for _, o := range c.nodes[:2] {
			for suffix := range 2100 {
				dir := fmt.Sprintf("/srv/node/d1/objects/%d/%03x/%08x%024x", part, suffix, part<<(32-power), suffix)
				must(t, o.proc.MkdirAll(dir, 0o755))
				f, err := o.proc.OpenFile(dir+"/"+stamp(1).Internal()+".ts", host.ReadWrite|host.Create, 0o644)
				must(t, err)
				must(t, f.Close())
			}
			o.rsync = func(context.Context, ...string) (int, []byte, error) { return 0, nil, nil }
		}
		for _, o := range c.nodes[:2] {
			o.pass("sync_method = rsync")
		}
		if !n.vote(part, caspaxos.Request{Op: caspaxos.OpQuery}).Joined {
			t.Error("the node is not a voter after both peers caught it up")
		}
	})
}
