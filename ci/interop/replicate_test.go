package interop

import (
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"apus/ci/harness"
	"apus/ci/interop/peer"
	"apus/conformance/servers"
)

// perDiff is the number of rows that a replicator sends per request. A replica that lacks more
// than that, and has less than half of the rows, is sent the entire file.
const perDiff = 10

// maxDiffs is the maximum number of such requests in a pass.
const maxDiffs = 1000

// TestReplicators uses Python Swift's replicators to replicate databases from a Python Swift
// node to a node of each implementation. Both must end up with the same rows, metadata and
// shard ranges, by the same methods: a new file, a file to merge, rows, or no transfer.
func TestReplicators(t *testing.T) {
	skipIfShort(t)
	reads := replicatedReads()
	var got [2][]response
	var methods [2][]string
	for i, m := range implementations {
		n := newNodes(t, 2)
		from, to := n[0], n[1]
		from.rsyncTo(to)
		from.serve(peer.PythonSwift)
		to.serve(m)
		for _, x := range []struct {
			n *node
			s *servers.Script
		}{{from, senderWrites()}, {to, receiverWrites()}} {
			for _, c := range x.s.Requests {
				if a := x.n.send(c); a.Status/100 != 2 {
					t.Fatalf("%v: %v", c, a)
				}
			}
		}
		from.doAll(reads) // merges pending rows into the tables
		to.doAll(reads)
		for pass := range 2 {
			for _, kind := range []string{"container", "account"} {
				methods[i] = append(methods[i], passStats(t, from.runOnce(peer.PythonSwift, kind+"-replicator", kind), pass))
			}
		}
		got[i] = to.doAll(reads)
		to.stop()
		from.stop()
	}
	for i := range methods[0] {
		if methods[0][i] != methods[1][i] {
			t.Errorf("pass %d: apus %q, swift %q", i, methods[0][i], methods[1][i])
		}
	}
	t.Logf("the passes: %q", methods[0])
	compare(t, "after replication", reads, withoutCreatedAt(reads, got[0]), withoutCreatedAt(reads, got[1]), "apus", "swift")
	for i, want := range replicatedCounts() {
		if have := strings.Count(got[0][i].Body, `"name"`); have != want {
			t.Errorf("%v lists %d, not %d", reads[i], have, want)
		}
	}
}

// rsyncTo starts an rsync daemon for node to, and configures the replicators of n to send
// files to it.
func (n *node) rsyncTo(to *node) {
	n.t.Helper()
	port := harness.Port(n.t)
	ip := to.node().IP
	dir := to.node().DeviceDir
	d, err := peer.Rsyncd(n.t.Context(), filepath.Join(n.dir, "log", "rsyncd"), net.JoinHostPort(ip, strconv.Itoa(port)),
		map[string]string{"container": dir, "account": dir})
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(d.Stop)
	for _, kind := range []string{"container", "account"} {
		n.configure(kind, fmt.Sprintf("\n[%s-replicator]\nrsync_module = rsync://{replication_ip}:%d/%s\nper_diff = %d\nmax_diffs = %d\n", kind, port, kind, perDiff, maxDiffs))
	}
}

// These patterns match the stats that a replicator logs.
var (
	statsLine    = regexp.MustCompile(`diff:\d+ diff_capped:\d+ empty:\d+ hashmatch:\d+ no_change:\d+ remote_merge:\d+ rsync:\d+ ts_repl:\d+`)
	attemptsLine = regexp.MustCompile(`(\d+) successes, (\d+) failures`)
)

// passStats returns the stats in the output of a replicator pass, which must not have failed.
func passStats(t *testing.T, out string, pass int) string {
	t.Helper()
	f, a := statsLine.FindString(out), attemptsLine.FindStringSubmatch(out)
	if f == "" || a == nil || a[1] == "0" || a[2] != "0" || strings.Contains(out, "Traceback") {
		t.Errorf("pass %d of a replicator:\n%s", pass, out)
	}
	return f
}

// addObjectRows adds object rows in one UPDATE.
func addObjectRows(s *servers.Script, container string, span [2]int) {
	var rows []string
	for i := span[0]; i < span[1]; i++ {
		rows = append(rows, fmt.Sprintf(`{"name": "o%04d", "created_at": %q, "size": %d, "content_type": "text/plain",
			"etag": "d41d8cd98f00b204e9800998ecf8427e", "deleted": 0, "storage_policy_index": 0}`, i, stamp(s.Clock), i))
	}
	s.Add("container", "UPDATE", "/AUTH_r/"+container, "["+strings.Join(rows, ",")+"]", "X-Backend-Storage-Policy-Index: 0")
}

// replicatedContainers lists each container's rows on the sender and on the receiver, and its
// final row count.
var replicatedContainers = []struct {
	name             string
	sender, receiver [2]int // half-open row ranges
	want             int
}{
	{"new", [2]int{0, 5}, [2]int{}, 5},
	{"few", [2]int{0, 8}, [2]int{6, 12}, 12},
	{"many", [2]int{0, 9900}, [2]int{9890, 9903}, 9903}, // upstream allows the merge a second for every 2000 rows
	{"same", [2]int{0, 3}, [2]int{0, 3}, 3},
	{"less", [2]int{0, 1}, [2]int{0, 40}, 40},
}

func replicatedCounts() (out []int) {
	for _, c := range replicatedContainers {
		out = append(out, c.want)
	}
	return out
}

// senderWrites returns the writes for the sender. They are newer than the receiver's, because
// Python Swift's receiver loses its own put timestamp when it merges a file, whereas apus
// keeps the newest.
func senderWrites() *servers.Script {
	s := &servers.Script{Clock: 300}
	s.Add("account", "PUT", "/AUTH_r", "", "X-Account-Meta-Sent: yes")
	s.Add("account", "PUT", "/AUTH_new", "", "X-Account-Meta-Sent: ü")
	for _, c := range replicatedContainers {
		s.Add("container", "PUT", "/AUTH_r/"+c.name, "", "X-Backend-Storage-Policy-Index: 0", "X-Container-Meta-Sent: yes")
		addObjectRows(s, c.name, c.sender)
	}
	for i := range perDiff - 2 {
		s.Add("account", "PUT", fmt.Sprintf("/AUTH_r/c%d", i), "", "X-Put-Timestamp: "+stamp(700+i), "X-Delete-Timestamp: 0",
			"X-Object-Count: 1", "X-Bytes-Used: 2", "X-Backend-Storage-Policy-Index: 0")
	}
	s.Add("container", "PUT", "/AUTH_r/removed", "", "X-Backend-Storage-Policy-Index: 0")
	s.At(600, "container", "DELETE", "/AUTH_r/removed", "")
	s.Add("container", "PUT", "/AUTH_r/ranges", "", "X-Backend-Storage-Policy-Index: 0")
	s.Add("container", "PUT", "/AUTH_r/ranges", servers.ShardRanges("ranges", "", "h", "p", ""), "X-Backend-Record-Type: shard")
	return s
}

// receiverWrites returns the writes that the receiver gets before replication.
func receiverWrites() *servers.Script {
	s := &servers.Script{}
	s.Add("account", "PUT", "/AUTH_r", "", "X-Account-Meta-Had: yes")
	for _, c := range replicatedContainers {
		if c.receiver[1] == 0 {
			continue
		}
		s.Add("container", "PUT", "/AUTH_r/"+c.name, "", "X-Backend-Storage-Policy-Index: 0", "X-Container-Meta-Had: yes")
		addObjectRows(s, c.name, c.receiver)
	}
	s.Add("account", "PUT", "/AUTH_r/own", "", "X-Put-Timestamp: "+stamp(699), "X-Delete-Timestamp: 0",
		"X-Object-Count: 1", "X-Bytes-Used: 2", "X-Backend-Storage-Policy-Index: 0")
	s.Add("container", "PUT", "/AUTH_r/removed", "", "X-Backend-Storage-Policy-Index: 0")
	s.Add("container", "PUT", "/AUTH_r/ranges", "", "X-Backend-Storage-Policy-Index: 0")
	return s
}

// replicatedReads returns the requests that read the result, starting with the listings that
// replicatedCounts describes.
func replicatedReads() (out []call) {
	for _, c := range replicatedContainers {
		out = append(out, call{"container", "GET", "/AUTH_r/" + c.name + "?format=json", "", ""})
	}
	return append(out,
		call{"container", "HEAD", "/AUTH_r/removed", "", ""},
		call{"container", "GET", "/AUTH_r/ranges?format=json", "X-Backend-Record-Type: shard", ""},
		call{"account", "GET", "/AUTH_r?format=json", "", ""}, call{"account", "HEAD", "/AUTH_new", "", ""})
}

// withoutCreatedAt returns the responses without the headers that hold a database's creation
// time.
func withoutCreatedAt(calls []call, a []response) []response {
	for i := range a {
		if calls[i].kind != "object" {
			a[i].Header = slices.DeleteFunc(a[i].Header, func(h string) bool {
				return strings.HasPrefix(h, "X-Timestamp:") || strings.HasPrefix(h, "X-Backend-Timestamp:")
			})
		}
	}
	return a
}
