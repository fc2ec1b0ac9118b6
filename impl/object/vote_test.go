package object_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/middleware/filtertest"
	"apus/impl/swift"
	"apus/sim/disk"
)

func second(n int64) swift.Timestamp {
	return swift.NewTimestamp((1_790_000_000+n)*swift.TicksPerSecond, 0)
}

// vote sends the node a VOTE request for the object.
func (n *node) vote(path string, a caspaxos.Request, header ...string) (out caspaxos.Response) {
	n.t.Helper()
	a.Power = 4
	body, err := json.Marshal(a)
	if err != nil {
		n.t.Fatal(err)
	}
	r := n.do(caspaxos.MethodVote, path, string(body), header...)
	checkStatus(n.t, r, 200)
	if err := json.Unmarshal([]byte(r.Body), &out); err != nil {
		n.t.Fatal(err)
	}
	return out
}

// promise requests a promise for a ballot and reports whether it was granted.
func (n *node) promise(at int64, by string) bool {
	n.t.Helper()
	return n.vote(target, caspaxos.Request{Op: caspaxos.OpPromise, Ballot: second(at), By: by}).Done
}

func (n *node) accept(at int64, by, body string) filtertest.Result {
	footer := fmt.Sprintf(`{"X-Backend-Ballot": %q, "X-Backend-Ballot-By": %q}`, stamp(at), by)
	req := filtertest.Request(caspaxos.MethodAccept, target, append([]string{"X-Timestamp", stamp(0), caspaxos.HeaderAccept, "PUT"}, footerHeaders...)...)
	req.Body, req.ContentLength = strings.NewReader(mime(objectDoc(body), footerDoc(footer))), -1
	return filtertest.Do(n.server, req)
}

func (n *node) acceptDelete(at int64, by string) filtertest.Result {
	return n.do(caspaxos.MethodAccept, target, "", "X-Timestamp", stamp(at), caspaxos.HeaderAccept, "DELETE", caspaxos.HeaderBy, by)
}

func TestPromises(t *testing.T) {
	bubble(t, "", func(t *testing.T, n *node) {
		checkStatus(t, n.accept(5, "a", "unasked"), 409)
		if !n.promise(5, "a") || n.promise(5, "b") || n.promise(4, "b") {
			t.Error("a ballot must be promised to exactly one proposer")
		}
		checkStatus(t, n.accept(5, "b", "another's"), 409)
		checkStatus(t, n.accept(4, "a", "lower"), 409)
		checkStatus(t, n.accept(5, "a", "hello"), 201)
		checkStatus(t, n.accept(5, "a", "again"), 409)
		a := n.vote(target, caspaxos.Request{Op: caspaxos.OpQuery})
		if want := (caspaxos.State{Time: second(5), Exists: true, ETag: helloMD5, Size: 5}); a.State != want {
			t.Errorf("%+v", a.State)
		}

		if !n.promise(6, "a") || !n.promise(7, "b") {
			t.Error("higher ballots are refused")
		}
		checkStatus(t, n.accept(6, "a", "overtaken"), 409)
		checkStatus(t, n.put(6, "unconditional"), 201)
		checkStatus(t, n.accept(7, "b", "on what is not there any more"), 409)
		checkStatus(t, n.do("GET", target, ""), 200)

		if !n.promise(8, "c") {
			t.Error("a ballot above an ordinary write is refused")
		}
		checkStatus(t, n.acceptDelete(8, "d"), 409)
		checkStatus(t, n.acceptDelete(8, "c"), 204)
		checkStatus(t, n.do("GET", target, ""), 404)
		if n.promise(8, "e") || !n.promise(9, "e") {
			t.Error("ballots are not enforced after a deletion")
		}
	})
}

func TestBadVotes(t *testing.T) {
	bubble(t, "", func(t *testing.T, n *node) {
		checkStatus(t, n.do(caspaxos.MethodVote, target, "{"), 400)
		checkStatus(t, n.do(caspaxos.MethodVote, target, string(make([]byte, 1<<20))), 400)
		checkStatus(t, n.do(caspaxos.MethodAccept, target, "x", "X-Timestamp", stamp(1)), 400)
		checkStatus(t, n.do(caspaxos.MethodAccept, target, "x", "X-Timestamp", stamp(1), caspaxos.HeaderAccept, "PUT", "Content-Type", "a/b"), 400)
		checkStatus(t, n.do("GET", target, ""), 404)
	})
}

// TestEtagIsAt checks that conditions use the ETag that middleware stored.
func TestEtagIsAt(t *testing.T) {
	bubble(t, "", func(t *testing.T, n *node) {
		checkStatus(t, n.put(1, "hello", "X-Object-Sysmeta-Crypto-Etag", "plain", "X-Delete-At", "1790000500"), 201)
		a := n.vote(target, caspaxos.Request{Op: caspaxos.OpQuery}, "X-Backend-Etag-Is-At", "X-Object-Sysmeta-None, x-object-sysmeta-crypto-etag")
		if a.State.ETag != "plain" {
			t.Errorf("%+v", a)
		}
		if a = n.vote(target, caspaxos.Request{Op: caspaxos.OpQuery}, "X-Timestamp", stamp(501)); a.State.Exists {
			t.Error("an expired object is reported as existing")
		}
	})
}

// TestVotingStateSurvivesFaults cuts the power after a promise, and then corrupts the object.
func TestVotingStateSurvivesFaults(t *testing.T) {
	bubble(t, "", func(t *testing.T, n *node) {
		if !n.promise(5, "a") {
			t.Fatal("no promise")
		}
		log := n.host.Log
		n.machine = n.machine.PowerCut(disk.DropUnsynced)
		_ = n.server.Close(t.Context())
		n.log = log
		n.boot(n.host.Clock, "")
		if n.promise(5, "b") {
			t.Error("the promise is forgotten after a power cut")
		}
		checkStatus(t, n.accept(5, "a", "hello"), 201)

		files := n.objectFiles()
		f, err := n.host.FS.OpenFile(files[0], host.ReadWrite, 0)
		if err != nil {
			t.Fatal(err)
		}
		if err := f.Truncate(2); err != nil {
			t.Fatal(err)
		}
		_ = f.Close()
		checkStatus(t, n.do("GET", target, ""), 404)
		if a := n.vote(target, caspaxos.Request{Op: caspaxos.OpQuery}); !a.Lost {
			t.Errorf("the node does not report the object as lost: %+v", a)
		}
		checkStatus(t, n.put(5, "hello"), 201) // from a replica
		if a := n.vote(target, caspaxos.Request{Op: caspaxos.OpQuery}); a.Lost {
			t.Errorf("the node reports a restored object as lost: %+v", a)
		}
	})
}

// objectFiles lists the .data files of the device.
func (n *node) objectFiles() []string { return n.objectFilesIn("objects") }

// objectFilesIn is like objectFiles for the directory of another policy.
func (n *node) objectFilesIn(dataDir string) (out []string) {
	var walk func(dir string)
	walk = func(dir string) {
		entries, err := n.host.FS.ReadDir(dir)
		if err != nil {
			n.t.Fatal(err)
		}
		for _, e := range entries {
			if name := dir + "/" + e.Name(); e.IsDir() {
				walk(name)
			} else if len(name) > 5 && name[len(name)-5:] == ".data" {
				out = append(out, name)
			}
		}
	}
	walk(devices + "/d1/" + dataDir)
	return out
}
