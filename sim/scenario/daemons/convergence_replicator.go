package daemons

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing/iotest"
	"time"

	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/sim/scenario/harness"
)

// replicatorCases returns the cases for what the container-replicator sends to which node.
func replicatorCases() []passCase {
	few := map[string]string{"per_diff": "2"}
	return []passCase{
		{"a replica that is missing", func(s *passRun) {
			s.putReplicas(3, 0, 0)
			s.replicate(0, nil)
		}, []string{
			"2 × asks REPLICATE container complete_rsync",
			"2 × asks REPLICATE container sync",
			"counts attempts",
			"2 × counts rsyncs",
			"2 × counts successes",
			"logs INFO 2 successes, 0 failures",
			"logs INFO Removed 0 dbs",
			"logs INFO diff:0 diff_capped:0 empty:0 hashmatch:0 no_change:0 remote_merge:0 rsync:2 ts_repl:0",
			"node 0 has c o0 o1 o2",
			"node 1 has c o0 o1 o2",
			"node 2 has c o0 o1 o2",
			"2 × sends container a file",
			"the other node has no c",
			"times timing",
		}},
		{"replicas that are behind", func(s *passRun) {
			s.putReplicas(5, 4, 1)
			s.replicate(0, few)
		}, []string{
			"3 × asks REPLICATE container merge_items",
			"asks REPLICATE container merge_syncs",
			"asks REPLICATE container rsync_then_merge",
			"4 × asks REPLICATE container sync",
			"counts attempts",
			"counts diffs",
			"counts remote_merges",
			"2 × counts successes",
			"logs INFO 2 successes, 0 failures",
			"logs INFO Removed 0 dbs",
			"logs INFO diff:1 diff_capped:0 empty:0 hashmatch:0 no_change:0 remote_merge:1 rsync:0 ts_repl:0",
			"node 0 has c o0 o1 o2 o3 o4",
			"node 1 has c o0 o1 o2 o3 o4",
			"node 2 has c o0 o1 o2 o3 o4",
			"sends container a file",
			"the other node has no c",
			"times timing",
		}},
		{"replicas that are more behind than is sent at once", func(s *passRun) {
			s.putReplicas(7, 4, 7)
			s.replicate(0, map[string]string{"per_diff": "1", "max_diffs": "2"})
		}, []string{
			"2 × asks REPLICATE container merge_items",
			"2 × asks REPLICATE container sync",
			"counts attempts",
			"counts diff_caps",
			"counts diffs",
			"counts failures",
			"counts no_changes",
			"counts successes",
			"logs INFO 1 successes, 1 failures",
			"logs INFO Removed 0 dbs",
			"logs INFO diff:1 diff_capped:1 empty:0 hashmatch:0 no_change:1 remote_merge:0 rsync:0 ts_repl:0",
			"node 0 has c o0 o1 o2 o3 o4 o5 o6",
			"node 1 has c o0 o1 o2 o3",
			"node 2 has c o0 o1 o2 o3 o4 o5 o6",
			"the other node has no c",
			"times timing",
		}},
		{"replicas that have heard the same from clients", func(s *passRun) {
			s.putReplicas(3, 3, 3)
			s.replicate(0, nil)
			s.nextSection("and again")
			s.replicate(0, nil)
		}, []string{
			"2 × asks REPLICATE container sync",
			"counts attempts",
			"2 × counts no_changes",
			"2 × counts successes",
			"logs INFO 2 successes, 0 failures",
			"logs INFO Removed 0 dbs",
			"logs INFO diff:0 diff_capped:0 empty:0 hashmatch:0 no_change:2 remote_merge:0 rsync:0 ts_repl:0",
			"node 0 has c o0 o1 o2",
			"node 1 has c o0 o1 o2",
			"node 2 has c o0 o1 o2",
			"the other node has no c",
			"times timing",
			"and again:",
			"2 × asks REPLICATE container sync",
			"counts attempts",
			"2 × counts no_changes",
			"2 × counts successes",
			"logs INFO 2 successes, 0 failures",
			"logs INFO Removed 0 dbs",
			"logs INFO diff:0 diff_capped:0 empty:0 hashmatch:0 no_change:2 remote_merge:0 rsync:0 ts_repl:0",
			"node 0 has c o0 o1 o2",
			"node 1 has c o0 o1 o2",
			"node 2 has c o0 o1 o2",
			"the other node has no c",
			"times timing",
		}},
		{"several databases on a device", func(s *passRun) {
			s.putReplicas(1, 0, 0)
			node := s.nodes()[0]
			for i, n := 0, 1; n < 3 && s.err == nil; i++ {
				if s.object.Container = fmt.Sprint("c", i); slices.Contains(s.nodes()[:3], node) {
					s.sendTo(node, "PUT", "container", s.parent(), harness.PolicyHeader(0, s.ago(1000)))
					n++
				}
			}
			s.pass(daemon.ContainerReplicator, node, nil)
		}, []string{
			"6 × asks REPLICATE container complete_rsync",
			"6 × asks REPLICATE container sync",
			"3 × counts attempts",
			"6 × counts rsyncs",
			"6 × counts successes",
			"logs INFO 6 successes, 0 failures",
			"logs INFO Removed 0 dbs",
			"logs INFO diff:0 diff_capped:0 empty:0 hashmatch:0 no_change:0 remote_merge:0 rsync:6 ts_repl:0",
			"6 × sends container a file",
			"3 × times timing",
		}},
		{"a hand-off", func(s *passRun) {
			s.putReplicas(1, 1, 0)
			s.putReplica(3, 3)
			s.replicate(3, nil)
		}, []string{
			"asks REPLICATE container complete_rsync",
			"2 × asks REPLICATE container merge_items",
			"2 × asks REPLICATE container merge_syncs",
			"8 × asks REPLICATE container sync",
			"counts attempts",
			"2 × counts diffs",
			"counts removes.d1",
			"counts rsyncs",
			"3 × counts successes",
			"logs INFO 3 successes, 0 failures",
			"logs INFO Removed 1 dbs",
			"logs INFO diff:2 diff_capped:0 empty:0 hashmatch:0 no_change:0 remote_merge:0 rsync:1 ts_repl:0",
			"node 0 has c o0 o1 o2",
			"node 1 has c o0 o1 o2",
			"node 2 has c o0 o1 o2",
			"sends container a file",
			"the other node has no c",
			"times timing",
		}},
		{"a hand-off to a node that refuses", func(s *passRun) {
			s.putReplicas(1, 1, 1)
			s.putReplica(3, 3)
			s.injectFault("kill", 0, "/container")
			s.replicate(3, nil)
		}, []string{
			"2 × asks REPLICATE container merge_items",
			"2 × asks REPLICATE container merge_syncs",
			"4 × asks REPLICATE container sync",
			"counts attempts",
			"2 × counts diffs",
			"counts failures",
			"2 × counts successes",
			`logs ERROR ERROR reading HTTP response node=NODE device=d1 db=DB error=backend.REPLICATE "NODE/d1/20/a567466e3fc1c70d093f9b5621532eeb": unavailable: dial tcp NODE: connect: connection refused`,
			"logs INFO 2 successes, 1 failures",
			"logs INFO Removed 0 dbs",
			"logs INFO diff:2 diff_capped:0 empty:0 hashmatch:0 no_change:0 remote_merge:0 rsync:0 ts_repl:0",
			"node 0 answers 0",
			"node 1 has c o0 o1 o2",
			"node 2 has c o0 o1 o2",
			"the other node has c o0 o1 o2",
			"times timing",
		}},
		{"a hand-off of which one copy is enough", func(s *passRun) {
			s.putReplicas(1, 1, 1)
			s.putReplica(3, 3)
			s.injectFault("kill", 0, "/container")
			s.replicate(3, map[string]string{"handoff_delete": "1"})
		}, []string{
			"2 × asks REPLICATE container merge_items",
			"2 × asks REPLICATE container merge_syncs",
			"6 × asks REPLICATE container sync",
			"counts attempts",
			"2 × counts diffs",
			"counts failures",
			"counts removes.d1",
			"2 × counts successes",
			`logs ERROR ERROR reading HTTP response node=NODE device=d1 db=DB error=backend.REPLICATE "NODE/d1/20/a567466e3fc1c70d093f9b5621532eeb": unavailable: dial tcp NODE: connect: connection refused`,
			"logs INFO 2 successes, 1 failures",
			"logs INFO Removed 1 dbs",
			"logs INFO diff:2 diff_capped:0 empty:0 hashmatch:0 no_change:0 remote_merge:0 rsync:0 ts_repl:0",
			"logs WARN Starting replication pass with handoffs_only and/or handoffs_delete enabled. These modes are not intended for normal operation; use these options with care.",
			"node 0 answers 0",
			"node 1 has c o0 o1 o2",
			"node 2 has c o0 o1 o2",
			"the other node has no c",
			"times timing",
		}},
		{"a device that is not mounted", func(s *passRun) {
			s.putReplicas(3, 3, 0)
			s.injectFault("disk-unmount", 2, "/d1")
			s.replicate(0, nil)
		}, []string{
			"asks REPLICATE container complete_rsync",
			"3 × asks REPLICATE container sync",
			"counts attempts",
			"counts failures",
			"counts no_changes",
			"counts rsyncs",
			"2 × counts successes",
			"logs ERROR ERROR Remote drive not mounted node=NODE device=d1 db=DB",
			"logs INFO 2 successes, 1 failures",
			"logs INFO Removed 0 dbs",
			"logs INFO diff:0 diff_capped:0 empty:0 hashmatch:0 no_change:1 remote_merge:0 rsync:1 ts_repl:0",
			"node 0 has c o0 o1 o2",
			"node 1 has c o0 o1 o2",
			"node 2 answers 507",
			"sends container a file",
			"the other node has c o0 o1 o2",
			"times timing",
		}},
		{"a database in a wrong partition", func(s *passRun) {
			s.putReplicas(2, 2, 2)
			s.moveToWrongPartition(0)
			s.replicate(0, nil)
		}, []string{
			"asks REPLICATE container complete_rsync",
			"6 × asks REPLICATE container sync",
			"counts attempts",
			"2 × counts no_changes",
			"counts removes.d1",
			"counts rsyncs",
			"3 × counts successes",
			"logs ERROR Found db that should be on partition 20; will replicate out and remove db=DB",
			"logs INFO 3 successes, 0 failures",
			"logs INFO Removed 1 dbs",
			"logs INFO diff:0 diff_capped:0 empty:0 hashmatch:0 no_change:2 remote_merge:0 rsync:1 ts_repl:0",
			"node 0 has c o0 o1",
			"node 1 has c o0 o1",
			"node 2 has c o0 o1",
			"sends container a file",
			"the other node has no c",
			"times timing",
		}},
		{"nodes that take files by rsync alone", func(s *passRun) {
			s.putReplicas(3, 0, 0)
			s.tap.rsyncOnly = true
			s.replicate(0, nil)
			s.nextSection("now with rsync")
			s.rsync(0)
		}, []string{
			"2 × asks REPLICATE container sync",
			"counts attempts",
			"2 × counts failures",
			"2 × counts rsyncs",
			"2 × logs ERROR ERROR sending a database node=NODE device=d1 db=DB error=the node accepts database files only by rsync, which is not available on this host",
			"logs INFO 0 successes, 2 failures",
			"logs INFO Removed 0 dbs",
			"logs INFO diff:0 diff_capped:0 empty:0 hashmatch:0 no_change:0 remote_merge:0 rsync:2 ts_repl:0",
			"node 0 has c o0 o1 o2",
			"node 1 has no c",
			"node 2 has no c",
			"the other node has no c",
			"times timing",
			"now with rsync:",
			"2 × asks REPLICATE container complete_rsync",
			"2 × asks REPLICATE container sync",
			"node 0 has c o0 o1 o2",
			"node 1 has c o0 o1 o2",
			"node 2 has c o0 o1 o2",
			"2 × rsync of a database",
			"the other node has no c",
		}},
	}
}

// putReplicas creates the container on its primaries, with the given number of rows on each.
// Zero means no replica.
func (s *passRun) putReplicas(rows ...int) {
	s.object.Container = "c"
	for i, n := range rows {
		s.putReplica(i, n)
	}
	s.object.Object = ""
}

// putReplica creates the container with the given number of rows on the i-th of its nodes.
func (s *passRun) putReplica(i, rows int) {
	if rows == 0 {
		return
	}
	node := s.nodes()[i]
	s.sendTo(node, "PUT", "container", s.parent(), harness.PolicyHeader(0, s.ago(1000)))
	for n := range rows {
		s.object.Object = fmt.Sprint("o", n)
		s.sendTo(node, "PUT", "container", s.object, harness.MergeHeaders(harness.PolicyHeader(0, s.ago(100-n)), harness.Header{"X-Size": "1", "X-Etag": "e", "X-Content-Type": "text/plain"}))
	}
}

// moveToWrongPartition moves the database on the i-th node to a partition in which it does not
// belong.
func (s *passRun) moveToWrongPartition(i int) {
	time.Sleep(checkpointWait) // until its rows have left the write-ahead log
	fs, file := s.c.Inspect(s.nodes()[i]), s.dbFile()
	number, rest, _ := strings.Cut(path.Dir(file), "/")
	other := "0"
	if number == other {
		other = "1"
	}
	to := path.Join(harness.FirstDevicePath, "containers", other, rest)
	if s.err == nil {
		s.err = fs.MkdirAll(path.Dir(to), 0o755)
	}
	if s.err == nil {
		s.err = fs.Rename(path.Join(harness.FirstDevicePath, "containers", path.Dir(file)), to)
	}
}

// injectFault starts a permanent fault on the i-th node. The suffix names a server or device
// of the node.
func (s *passRun) injectFault(kind string, i int, suffix string) {
	if s.err == nil {
		_, s.err = s.c.Apply(s.ctx, plan.Event{Kind: kind, Target: s.c.Nodes()[s.nodes()[i]].Name + suffix})
	}
}

// replicate runs the replicator on the i-th node and records the listings of all nodes.
func (s *passRun) replicate(i int, options map[string]string) {
	s.pass(daemon.ContainerReplicator, s.nodes()[i], options)
	s.observeListings()
}

// rsync is like replicate, on a node that has the rsync program.
func (s *passRun) rsync(i int) {
	from := s.nodes()[i]
	var log harness.ErrorLog
	s.tap.begin()
	err := s.c.Once(s.ctx, from, daemon.ContainerReplicator, func(h *host.Host) {
		log.Handler = h.Log.Handler()
		h.Log = slog.New(&log)
		h.Rsync = func(_ context.Context, args ...string) (int, []byte, error) {
			return 0, nil, s.copyFile(from, args[len(args)-2], args[len(args)-1])
		}
	})
	seen, _ := s.tap.end()
	s.section = append(append(s.section, seen...), log.Errors...)
	if err != nil {
		s.observe("fails: %v", err)
	}
	s.observeListings()
}

// copyFile emulates rsync for a target such as "10.0.0.1::container/d1/tmp/name".
func (s *passRun) copyFile(from int, name, target string) error {
	ip, file, _ := strings.Cut(target, "::container/")
	for i, n := range s.c.Nodes() {
		if n.IP != ip {
			continue
		}
		s.observe("rsync of a database")
		src, err := s.c.Inspect(from).OpenFile(name, host.ReadOnly, 0)
		if err != nil {
			return err
		}
		defer src.Close()
		dst, err := s.c.Inspect(i).OpenFile(path.Join("/srv/node", file), host.ReadWrite|host.Create, 0o600)
		if err != nil {
			return err
		}
		_, err = io.Copy(dst, src)
		return errors.Join(err, dst.Close())
	}
	return fmt.Errorf("unknown node %q", ip)
}

// maxReplicateBody is the maximum size of the body of a REPLICATE request.
const maxReplicateBody = 256 << 20

// announceBody sends the headers of a REPLICATE request of the given size with Expect:
// 100-continue, and returns the status.
func (s *passRun) announceBody(url string, size int64) int {
	req, err := http.NewRequestWithContext(s.ctx, "REPLICATE", url, iotest.ErrReader(harness.ErrUploadAborted))
	if err != nil {
		s.err = err
		return 0
	}
	req.ContentLength = size
	req.Header.Set("Expect", "100-continue")
	k := harness.BackendClient(s.c)
	k.Transport.(*http.Transport).ExpectContinueTimeout = time.Minute
	resp, err := k.Do(req)
	if err != nil { // the server requested the body
		return http.StatusContinue
	}
	s.err = resp.Body.Close()
	return resp.StatusCode
}

// malformedRPCCases returns the cases for REPLICATE requests that the apus replicator never
// sends.
func malformedRPCCases() []passCase {
	const sync = `["sync", 1, "hash", "id", "1.00000", "1.00000", "0", ""`
	return []passCase{{"calls without sense", func(s *passRun) {
		s.putReplicas(1, 1, 1)
		hash := s.c.Hasher().Hash(s.parent()).String()
		url := strings.TrimSuffix(s.backendURL(s.nodes()[0], "container", s.parent()), s.parent().String()) + "/" + hash
		for _, body := range []string{
			``, `nonsense`, `{}`, `[]`, `[1]`, `["delete"]`, `["sync"]`, sync + `]`, sync + `, "1.00000", 2]`, sync + `, "1.00000", 2, 0]`, sync + `, "1.00000", "many", 0]`,
			`["merge_items", [], "id"]`, `["merge_items", 1, "id"]`, `["merge_syncs", []]`, `["complete_rsync", "../x"]`, `["complete_rsync", "x"]`, `["rsync_then_merge", "x"]`,
			`["get_shard_ranges"]`, `["merge_shard_ranges", [1]]`, `["versions", ["x"]]`,
		} {
			status, _, _ := s.roundTrip("REPLICATE", url, body, nil)
			s.observe("%s: %d", body, status)
		}
		other := s.c.Hasher().Hash(swift.Path{Account: "AUTH_test", Container: "none"}).String()
		for _, body := range []string{sync + `]`, `["merge_items", [], "id"]`, `["versions", ["` + other + `"]]`} {
			status, _, text := s.roundTrip("REPLICATE", strings.Replace(url, hash, other, 1), body, nil)
			s.observe("%s of none: %d %s", strings.ReplaceAll(body, other, "HASH"), status, text)
		}
		for _, size := range []int64{maxReplicateBody, maxReplicateBody + 1} {
			s.observe("%d bytes: %d", size, s.announceBody(url, size))
		}
	}, []string{
		"268435456 bytes: 100",
		"268435457 bytes: 413",
		": 400",
		`["complete_rsync", "../x"]: 400`,
		`["complete_rsync", "x"]: 404`,
		`["delete"]: 400`,
		`["get_shard_ranges"]: 200`,
		`["merge_items", 1, "id"]: 400`,
		`["merge_items", [], "id"] of none: 404 <html><h1>Not Found</h1><p>The resource could not be found.</p></html>`,
		`["merge_items", [], "id"]: 202`,
		`["merge_shard_ranges", [1]]: 400`,
		`["merge_syncs", []]: 202`,
		`["rsync_then_merge", "x"]: 404`,
		`["sync", 1, "hash", "id", "1.00000", "1.00000", "0", "", "1.00000", "many", 0]: 400`,
		`["sync", 1, "hash", "id", "1.00000", "1.00000", "0", "", "1.00000", 2, 0]: 200`,
		`["sync", 1, "hash", "id", "1.00000", "1.00000", "0", "", "1.00000", 2]: 200`,
		`["sync", 1, "hash", "id", "1.00000", "1.00000", "0", ""] of none: 404 <html><h1>Not Found</h1><p>The resource could not be found.</p></html>`,
		`["sync", 1, "hash", "id", "1.00000", "1.00000", "0", ""]: 200`,
		`["sync"]: 400`,
		`["versions", ["HASH"]] of none: 200 [""]`,
		`["versions", ["x"]]: 400`,
		"[1]: 400",
		"[]: 400",
		"nonsense: 400",
		"{}: 400",
	}}}
}
