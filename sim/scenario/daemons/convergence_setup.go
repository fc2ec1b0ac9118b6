package daemons

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"apus/impl/db/sqlitevfs"
	"apus/impl/ring"
	"apus/impl/ring/builder"
	"apus/impl/swift"
	"apus/sim/cluster"
	"apus/sim/disk"
	"apus/sim/scenario/harness"
)

// nodes returns the primaries of the case's container in ring order, followed by the handoff
// node.
func (s *passRun) nodes() []int { return s.nodesIn("container") }

// nodesIn is like nodes for the object, its container or its account, depending on the ring
// name.
func (s *passRun) nodesIn(name string) (all []int) {
	at := s.object
	switch name {
	case "container":
		at = s.parent()
	case "account":
		at = swift.Path{Account: at.Account}
	}
	r := s.c.Ring(name)
	for _, d := range r.Primaries(r.Partition(s.c.Hasher().Hash(at))) {
		all = append(all, slices.IndexFunc(s.c.Nodes(), func(n cluster.Node) bool { return n.IP == d.IP }))
	}
	for i := range s.c.Nodes() {
		if !slices.Contains(all, i) {
			all = append(all, i)
		}
	}
	return all
}

// primaries returns the primary nodes of the case's object, container or account.
func (s *passRun) primaries(ring string) []int { return s.nodesIn(ring)[:s.c.Ring(ring).Replicas()] }

// backendURL returns the URL of a path on a node's server for the ring.
func (s *passRun) backendURL(node int, ring string, of swift.Path) string {
	kind, _, _ := strings.Cut(ring, "-")
	at := of
	if kind == "container" {
		at.Object = ""
	}
	port := map[string]int{"account": 6202, "container": 6201, "object": 6200}[kind]
	part := s.c.Ring(ring).Partition(s.c.Hasher().Hash(at))
	return fmt.Sprintf("http://%s:%d/d1/%d%s", s.c.Nodes()[node].IP, port, part, swift.QuotePath(of.String()))
}

// sendTo is like send, for one node that need not be a primary.
func (s *passRun) sendTo(node int, method, ring string, of swift.Path, h harness.Header) {
	if s.err == nil {
		s.err = s.request(method, s.backendURL(node, ring, of), h)
	}
}

// dbFile returns the path of the container's database, relative to the containers directory of
// a device.
func (s *passRun) dbFile() string {
	hash := s.c.Hasher().Hash(s.parent())
	return fmt.Sprintf("%d/%s/%s/%s.db", s.c.Ring("container").Partition(hash), hash.String()[29:], hash, hash)
}

// roundTrip sends a request and returns the status, headers and body. The status is 0 if the
// server is unreachable.
func (s *passRun) roundTrip(method, url, body string, h harness.Header) (int, http.Header, string) {
	if s.err != nil {
		return 0, nil, ""
	}
	req, err := http.NewRequestWithContext(s.ctx, method, url, strings.NewReader(body))
	if err != nil {
		s.err = err
		return 0, nil, ""
	}
	for k, v := range h {
		req.Header.Set(k, v)
	}
	resp, err := harness.BackendClient(s.c).Do(req)
	if err != nil {
		return 0, nil, "" // the server is down
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	s.err = err
	return resp.StatusCode, resp.Header, string(text)
}

// observeListings records each node's listing of the container, the handoff node last.
func (s *passRun) observeListings() {
	for i, node := range s.nodes() {
		status, _, text := s.roundTrip("GET", s.backendURL(node, "container", s.parent()), "", nil)
		name := fmt.Sprint("node ", i)
		if i == s.c.Ring("container").Replicas() {
			name = "the other node"
		}
		switch {
		case status == http.StatusNotFound:
			s.observe("%s has no %s", name, s.object.Container)
		case status/100 == 2:
			s.observe("%s has %s", name, strings.Join(append([]string{s.object.Container}, strings.Fields(text)...), " "))
		default:
			s.observe("%s answers %d", name, status)
		}
	}
}

// observeQueued records an observation for each node that still has a row in a queue.
func (s *passRun) observeQueued(row swift.Path) {
	for node := range s.c.Nodes() {
		if _, _, text := s.roundTrip("GET", s.backendURL(node, "container", row.Parent()), "", nil); strings.Contains(text, row.Object) {
			s.observe("it is still in the queue")
		}
	}
}

// observeObject records the state of the object in a policy on each node.
func (s *passRun) observeObject(policy int) {
	r := s.c.Ring(harness.ObjectRing(policy))
	for i, n := range s.c.Nodes() {
		status, h, _ := s.roundTrip("HEAD", s.backendURL(i, harness.ObjectRing(policy), s.object), "", harness.Header{"X-Backend-Storage-Policy-Index": fmt.Sprint(policy)})
		owns := slices.ContainsFunc(r.Primaries(r.Partition(s.c.Hasher().Hash(s.object))), func(d *ring.Device) bool { return d.IP == n.IP })
		at := h.Get("X-Backend-Timestamp")
		switch {
		case status == http.StatusOK:
			s.observe("%s is in policy %d, of %s", s.object, policy, s.relativeTime(at))
		case at != "":
			s.observe("%s is deleted in policy %d, at %s", s.object, policy, s.relativeTime(at))
		case status >= http.StatusInternalServerError:
			s.observe("%s in policy %d: %d", s.object, policy, status)
		case owns:
			s.observe("%s is not in policy %d", s.object, policy)
		}
	}
}

// relativeTime formats a timestamp as seconds since the start of the case.
func (s *passRun) relativeTime(text string) string {
	t, err := swift.ParseTimestamp(text)
	if err != nil {
		return text
	}
	when := fmt.Sprintf("%+g", float64(t.Ticks()-s.base.Ticks())/swift.TicksPerSecond)
	if t.DeletedAt() != t { // the second of the deletion varies with the duration of the pass
		when += fmt.Sprint(" (backdated ", t.Counter(), ")")
	} else if t.Offset() > 0 {
		when += fmt.Sprint(" (", t.Offset(), ")")
	}
	return when
}

// changeRing installs a modified ring on one node only.
func (s *passRun) changeRing(node int, name string, change func(*builder.Builder) error) {
	if s.err != nil {
		return
	}
	b, err := builder.FromRing(func() time.Time { return s.c.Host(0).Clock.Now() }, s.c.Ring(name), 1)
	if err == nil {
		err = change(b)
	}
	if err == nil {
		r, made := b.Ring()
		if err = made; err == nil {
			err = r.Save(s.c.Inspect(node), "/etc/swift/"+name+".ring.gz")
		}
	}
	s.err = err
}

// execSQL changes a database on a node directly, bypassing its server.
func (s *passRun) execSQL(node int, file, text string) {
	if s.err != nil {
		return
	}
	vfs := sqlitevfs.Register(s.c.Inspect(node))
	defer vfs.Close()
	s.err = harness.ReadDB(vfs, path.Join(harness.FirstDevicePath, file), func(conn *sqlitevfs.Conn) error { return conn.Exec(text) })
}

// observeAfterPowerCut records the files that a directory of a node would hold after a power
// cut with the given mode.
func (s *passRun) observeAfterPowerCut(node int, dir string, mode disk.CutMode) {
	if s.err != nil {
		return
	}
	m := disk.NewMachine(s.c.Host(0).Clock)
	m.Mount(harness.FirstDevicePath, s.c.Device(node, "d1").Snapshot(mode))
	if parts, err := m.Inspector("judge").ReadDir(path.Join(harness.FirstDevicePath, dir)); err == nil {
		s.observe("%s has %d partitions", dir, len(parts))
	}
	s.err = harness.WalkFiles(m.Inspector("judge"), path.Join(harness.FirstDevicePath, dir), func(name string) error {
		s.observe("%s/%s is there", dir, path.Base(name))
		return nil
	})
}
