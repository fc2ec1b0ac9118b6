package replicator_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"testing"
	"time"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/swift"
	"apus/sim/disk"
)

// vote sends the node a VOTE request for a partition.
func (n *node) vote(part uint32, req caspaxos.Request) (a caspaxos.Response) {
	n.c.t.Helper()
	return n.voteOn(fmt.Sprint("/d1/", part), req)
}

func (n *node) voteOn(target string, req caspaxos.Request) (a caspaxos.Response) {
	n.c.t.Helper()
	req.Device, req.Power = n.i, power
	body, err := json.Marshal(req)
	must(n.c.t, err)
	resp, err := n.c.client.Do(context.Background(), &backend.Request{
		Method: caspaxos.MethodVote, Addr: n.ip + ":6200", Path: target, Header: http.Header{"X-Timestamp": {stamp(1000).Internal()}},
		Body: bytes.NewReader(body), ContentLength: int64(len(body)),
	})
	must(n.c.t, err)
	text, err := resp.ReadAll(1 << 20)
	must(n.c.t, err)
	must(n.c.t, json.Unmarshal(text, &a))
	return a
}

// makeVoters makes all nodes voters of a partition, as the first conditional write does.
func (c *cluster) makeVoters(part uint32) {
	c.t.Helper()
	voters := caspaxos.Config{Epoch: 1, Ring: c.ring.Info().Version}
	for _, n := range c.nodes {
		a := n.vote(part, caspaxos.Request{Op: caspaxos.OpInit, By: fmt.Sprint("mark", n.i)})
		voters.Members = append(voters.Members, caspaxos.Member{ID: n.i, Incarnation: a.Incarnation})
	}
	for _, op := range []caspaxos.Op{caspaxos.OpOffer, caspaxos.OpJoin} {
		for _, n := range c.nodes {
			if a := n.vote(part, caspaxos.Request{Op: op, Config: &voters}); !a.Done {
				c.t.Fatalf("node %d refuses %s: %+v", n.i, op, a)
			}
		}
	}
}

// A wiped primary becomes a voter again once a quorum has sent it all their objects, and not
// before.
func TestWipedVoterRejoinsAfterCatchUp(t *testing.T) {
	for emptied := range 3 {
		t.Run(fmt.Sprint("node ", emptied), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := newCluster(t, 3, ringOf(3, 0, 1, 2))
				defer c.close()
				_, part := c.path("o")
				c.makeVoters(part)
				for _, n := range c.nodes {
					n.put("o", 1, "body")
				}
				n, others := c.nodes[emptied], []*node{c.nodes[(emptied+1)%3], c.nodes[(emptied+2)%3]}
				n.stop()
				n.emptyDisk(2)
				n.serve()
				isVoter := func() bool { return n.vote(part, caspaxos.Request{Op: caspaxos.OpQuery}).Joined }

				for _, o := range others { // a broken rsync must not prevent it
					o.rsync = func(context.Context, ...string) (int, []byte, error) { return 12, nil, nil }
				}
				if others[0].pass("sync_method = rsync"); isVoter() {
					t.Error("the node became a voter after only one peer caught it up")
				}
				others[1].pass("sync_method = rsync")
				if others[0].pass("sync_method = rsync"); !isVoter() {
					t.Error("the node is not a voter after both peers caught it up")
				}
				c.checkSameFiles(0, 1, 2)
			})
		})
	}
}

// A record of a repaired loss would stop the device from voting once the object's tombstone is reclaimed.
func TestRecordOfLossEndsWithTombstone(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, ringOf(3, 0, 1, 2))
		defer c.close()
		name, part := c.path("o")
		c.makeVoters(part)
		for _, n := range c.nodes {
			n.put("o", 1, "body")
		}
		n := c.nodes[0]
		isLost := func() bool {
			return n.voteOn(fmt.Sprintf("/d1/%d%s", part, name), caspaxos.Request{Op: caspaxos.OpQuery}).Lost
		}
		for file := range n.files() {
			f, err := n.proc.OpenFile(path.Join("/srv/node/d1/objects", fmt.Sprint(part), path.Dir(file)[29:], file), host.ReadWrite, 0)
			must(t, err)
			must(t, f.Truncate(2))
			must(t, f.Close())
		}
		n.do("GET", "o", 1, "")
		if n.pass(); !isLost() {
			t.Fatal("the record was dropped before the repair")
		}
		c.nodes[1].pass("sync_method = ssync")
		n.pass()
		if records := n.vote(part, caspaxos.Request{Op: caspaxos.OpFence}).Promises; isLost() || len(records) != 1 || records[0].Lost.IsZero() {
			t.Fatal("after the repair the device must vote, and keep the record for votes that have not seen the repair")
		}
		for _, n := range c.nodes {
			n.do("DELETE", "o", 2, "")
		}
		n.stop() // checkpoints the log, which would keep the tombstone
		n.serve()
		c.clock.Advance(30 * 24 * time.Hour)
		if n.pass(); len(n.files()) > 0 || isLost() {
			t.Errorf("the device has %v, and reports a loss: %v", n.files(), isLost())
		}
	})
}

// Suffix hashes omit a tombstone that is dated before reclaim_age, although it is kept.
func TestCatchUpSendsBackdatedTombstone(t *testing.T) {
	for _, method := range []string{"ssync", "rsync"} {
		bubble(t, func(t *testing.T) {
			c := newCluster(t, 3, ringOf(3, 0, 1, 2))
			defer c.close()
			_, part := c.path("o")
			c.makeVoters(part)
			c.clock.Advance(30 * 24 * time.Hour)
			c.nodes[0].do("DELETE", "o", 0, "", "X-Timestamp", swift.TombstoneAfter(stamp(1), c.clock.Now()).Internal())
			n := c.nodes[2]
			n.stop()
			n.emptyDisk(2)
			n.serve()
			if c.nodes[0].pass("sync_method = " + method); len(n.files()) != 1 {
				t.Errorf("with %s, the device has %v", method, n.files())
			}
		})
	}
}

// absentForListings is a file system whose device is unmounted during each listing of dir.
type absentForListings struct {
	host.FS
	machine *disk.Machine
	dir     string
}

func (f absentForListings) ReadDir(name string) ([]fs.DirEntry, error) {
	if name != f.dir {
		return f.FS.ReadDir(name)
	}
	f.machine.DropOut("/srv/node/d1", disk.KeepAll)
	return nil, fs.ErrNotExist
}

func TestNoCatchUpFromDeviceThatWasAbsent(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, ringOf(3, 0, 1, 2))
		defer c.close()
		_, part := c.path("o")
		c.makeVoters(part)
		holder, stale, emptied := c.nodes[0], c.nodes[1], c.nodes[2]
		holder.put("o", 1, "body")
		emptied.stop()
		emptied.emptyDisk(2)
		emptied.serve()
		holder.wrapFS = func(fsys host.FS) host.FS {
			return absentForListings{fsys, holder.machine, fmt.Sprint("/srv/node/d1/objects/", part)}
		}
		for _, wantVoter := range []bool{false, true} {
			for _, n := range []*node{stale, holder, stale, holder} {
				n.pass("sync_method = ssync")
			}
			if got := emptied.vote(part, caspaxos.Request{Op: caspaxos.OpQuery}).Joined; got != wantVoter {
				t.Fatalf("the node is a voter: %v; its GET returns %d", got, emptied.do("GET", "o", 0, ""))
			}
			holder.wrapFS = nil
		}
	})
}
