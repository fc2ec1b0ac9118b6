package interop

import (
	"slices"
	"strings"
	"testing"

	"apus/ci/interop/peer"
	"apus/conformance/servers"
)

// TestDatabaseReplicators replicates the same databases with the replicators of each
// implementation, from a node of their own implementation to a node of each. All four
// combinations must reach the same state, and the second pass must find nothing to do. To a
// Python Swift node, apus sends missing databases through its rsync daemon and everything else
// as rows. The stats then differ, as does the status timestamp of a container that Python
// Swift's replicator would replace with a file.
func TestDatabaseReplicators(t *testing.T) {
	skipIfShort(t)
	reads := replicatedReads()
	type result struct {
		to, from []response
		methods  []string
	}
	results := map[[2]peer.Implementation]result{}
	for _, sender := range implementations {
		for _, receiver := range implementations {
			var r result
			n := newNodes(t, 2)
			from, to := n[0], n[1]
			from.rsyncTo(to)
			from.serve(sender)
			to.serve(receiver)
			for _, c := range senderWrites().Requests {
				from.must(c)
			}
			for _, c := range receiverWrites().Requests {
				to.must(c)
			}
			from.doAll(reads) // merges pending rows into the tables
			to.doAll(reads)
			for pass := range 2 {
				for _, kind := range []string{"container", "account"} {
					r.methods = append(r.methods, passStats(t, from.runOnce(sender, kind+"-replicator", kind), pass))
				}
			}
			r.to, r.from = to.doAll(reads), from.doAll(reads)
			to.stop()
			from.stop()
			results[[2]peer.Implementation{sender, receiver}] = r
		}
	}
	want := results[[2]peer.Implementation{peer.PythonSwift, peer.PythonSwift}]
	for _, pair := range [][2]peer.Implementation{{peer.Apus, peer.Apus}, {peer.Apus, peer.PythonSwift}} {
		got := results[pair]
		name := string(pair[0]) + " to " + string(pair[1])
		if pair[1] == peer.PythonSwift {
			got.to, want.to = withoutStatusChangedAt(got.to), withoutStatusChangedAt(want.to)
		}
		compare(t, name, reads, withoutCreatedAt(reads, got.to), withoutCreatedAt(reads, want.to), name, "swift to swift")
		t.Logf("%s: %q, swift to swift: %q", name, got.methods, want.methods)
		if pair[1] == peer.PythonSwift {
			continue
		}
		for i := range got.methods {
			if got.methods[i] != want.methods[i] {
				t.Errorf("%s: pass %d is %q, swift to swift is %q", name, i, got.methods[i], want.methods[i])
			}
		}
	}
}

// withoutStatusChangedAt returns the responses without X-Backend-Status-Changed-At.
func withoutStatusChangedAt(responses []response) []response {
	responses = slices.Clone(responses)
	for i := range responses {
		responses[i].Header = slices.DeleteFunc(slices.Clone(responses[i].Header), func(h string) bool {
			return strings.HasPrefix(h, "X-Backend-Status-Changed-At:")
		})
	}
	return responses
}

// must sends a request that must succeed.
func (n *node) must(c servers.Request) {
	n.t.Helper()
	if a := n.send(c); a.Status/100 != 2 {
		n.t.Fatalf("%v: %v", c, a)
	}
}
