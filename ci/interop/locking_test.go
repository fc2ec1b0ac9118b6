package interop

import (
	"crypto/md5"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"apus/ci/harness"
	"apus/ci/interop/peer"
)

// rowWriter puts rows into one container through one server.
type rowWriter struct {
	n        *node
	addr     string
	accepted atomic.Int64
	names    sync.Map // of accepted rows
}

const lockedContainer = "/AUTH_a/locked"

// write puts count rows whose names begin with prefix. It returns early if the server stops.
func (w *rowWriter) write(prefix string, count int) {
	for i := range count {
		name := fmt.Sprintf("%s-%04d", prefix, i)
		status, err := w.n.putRow(w.addr, name, i)
		if err != nil {
			return
		}
		if status == 201 {
			w.accepted.Add(1)
			w.names.Store(name, true)
		}
	}
}

// putRow puts one row and returns the status.
func (n *node) putRow(addr, name string, i int) (int, error) {
	conn, err := net.DialTimeout("tcp", addr, callTimeout)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	text := fmt.Sprintf("PUT /%s/%d%s/%s HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 0\r\nX-Timestamp: %s\r\n"+
		"X-Size: %d\r\nX-Content-Type: text/plain\r\nX-Etag: d41d8cd98f00b204e9800998ecf8427e\r\nX-Backend-Storage-Policy-Index: 0\r\n\r\n",
		n.node().Devices[0], partition(lockedContainer), lockedContainer, name, stamp(10+i), i)
	if _, err := conn.Write([]byte(text)); err != nil {
		return 0, err
	}
	head := make([]byte, len("HTTP/1.1 201"))
	for got := 0; got < len(head); {
		k, err := conn.Read(head[got:])
		if err != nil {
			return 0, err
		}
		got += k
	}
	return strconv.Atoi(string(head[len(head)-3:]))
}

// startExtraContainerServer starts another container server of implementation m on the same
// device, on its own port.
func (n *node) startExtraContainerServer(m peer.Implementation) (*harness.Process, string) {
	n.t.Helper()
	port := harness.Port(n.t)
	text, err := os.ReadFile(n.conf("container"))
	if err != nil {
		n.t.Fatal(err)
	}
	old := fmt.Sprintf("bind_port = %d", n.node().Ports.Container)
	conf := filepath.Join(n.node().ConfDir, fmt.Sprintf("container-%d.conf", port))
	if err := os.WriteFile(conf, []byte(strings.Replace(string(text), old, fmt.Sprintf("bind_port = %d", port), 1)), 0o600); err != nil {
		n.t.Fatal(err)
	}
	addr := net.JoinHostPort(n.node().IP, strconv.Itoa(port))
	log := filepath.Join(n.dir, "log", fmt.Sprintf("container-%s-%d.log", m, port))
	d, err := n.bin.Serve(n.t.Context(), m, "container-server", n.node().SwiftDir, conf, log, addr)
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(d.Kill)
	return d, addr
}

// listedNames returns the names in the container, as listed by the node's server.
func (n *node) listedNames() map[string]bool {
	n.t.Helper()
	out := map[string]bool{}
	a := n.do(call{"container", "GET", lockedContainer + "?limit=10000", "", ""})
	if a.Status/100 != 2 {
		n.t.Fatalf("listing: %v", a)
	}
	for name := range strings.FieldsSeq(a.Body) {
		out[name] = true
	}
	return out
}

// TestSharedDatabase runs container servers of both implementations concurrently. They write
// rows to one database and merge each other's pending rows, and no row may be lost.
func TestSharedDatabase(t *testing.T) {
	skipIfShort(t)
	const writers, rows = 4, 60
	n := newNode(t)
	n.serve(peer.Apus, "container")
	_, theirs := n.startExtraContainerServer(peer.PythonSwift)
	if a := n.do(call{"container", "PUT", lockedContainer, "X-Timestamp: " + stamp(1), ""}); a.Status != 201 {
		t.Fatal(a)
	}
	var wait sync.WaitGroup
	var all []*rowWriter
	for i := range writers {
		w := &rowWriter{n: n, addr: n.addr("container")}
		if i%2 == 1 {
			w.addr = theirs
		}
		all = append(all, w)
		wait.Go(func() { w.write(fmt.Sprintf("w%d", i), rows) })
	}
	stop := make(chan struct{})
	var readers sync.WaitGroup
	readers.Go(func() { // each listing merges pending rows into the table
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
				_, _ = n.putRow([]string{theirs, n.addr("container")}[i%2], "reader", 1)
				n.do(call{"container", "HEAD", lockedContainer, "", ""})
			}
		}
	})
	wait.Wait()
	close(stop)
	readers.Wait()
	listed, accepted := n.listedNames(), int64(0)
	for i, w := range all {
		accepted += w.accepted.Load()
		w.names.Range(func(name, _ any) bool {
			if !listed[name.(string)] {
				t.Errorf("writer %d: row %s was accepted and is not listed", i, name)
			}
			return true
		})
	}
	if accepted < writers*rows/2 {
		t.Errorf("only %d of %d rows were accepted", accepted, writers*rows)
	}
	t.Logf("%d of %d rows accepted by two processes of different implementations, %d listed", accepted, writers*rows, len(listed))
}

// TestKilledWriter kills the server of one implementation while it writes, and serves the
// remaining files, including hot journals and pending rows, with the other. apus must be
// restarted once first, because its latest rows exist only in its write-ahead log.
func TestKilledWriter(t *testing.T) {
	skipIfShort(t)
	for i, m := range implementations {
		t.Run(string(m)+" killed", func(t *testing.T) {
			n := newNode(t)
			n.serve(implementations[1-i], "container")
			if a := n.do(call{"container", "PUT", lockedContainer, "X-Timestamp: " + stamp(1), ""}); a.Status != 201 {
				t.Fatal(a)
			}
			n.stop()
			victim, addr := n.startExtraContainerServer(m)
			w := &rowWriter{n: n, addr: addr}
			var wait sync.WaitGroup
			for k := range 4 {
				wait.Go(func() { w.write(fmt.Sprintf("w%d", k), 10000) })
			}
			for w.accepted.Load() < 300 {
				if _, err := n.putRow(addr, "more", 0); err != nil {
					t.Fatal(err)
				}
			}
			victim.Kill()
			wait.Wait()
			if m == peer.Apus {
				n.serve(m, "container")
				n.listedNames()
				n.stop()
			}
			n.serve(implementations[1-i], "container")
			listed, lost := n.listedNames(), 0
			w.names.Range(func(name, _ any) bool {
				if !listed[name.(string)] {
					lost++
				}
				return true
			})
			if lost > 0 {
				t.Errorf("%d of %d accepted rows are lost", lost, w.accepted.Load())
			}
			t.Logf("%d rows accepted before kill -9, all of them listed by %s", w.accepted.Load(), implementations[1-i])
		})
	}
}

// TestHotJournal leaves the rollback journal of an uncommitted transaction, as a power cut
// does, and opens the database with each implementation. Both must roll back.
func TestHotJournal(t *testing.T) {
	skipIfShort(t)
	for i, m := range implementations {
		t.Run("opened by "+string(m), func(t *testing.T) {
			n := newNode(t)
			n.serve(implementations[1-i], "container")
			n.do(call{"container", "PUT", lockedContainer, "X-Timestamp: " + stamp(1), ""})
			for k := range 20 {
				if _, err := n.putRow(n.addr("container"), fmt.Sprintf("kept-%02d", k), k); err != nil {
					t.Fatal(err)
				}
			}
			before := len(n.listedNames())
			n.stop()
			db := files(t, filepath.Join(n.device(), "containers"), "*.db")
			if len(db) != 1 {
				t.Fatalf("databases: %v", db)
			}
			command(t, "/usr/bin/python3", "hotjournal.py", db[0])
			if j := files(t, filepath.Dir(db[0]), "*.db-journal"); len(j) != 1 {
				t.Fatalf("no hot journal next to %s", db[0])
			}
			n.checkPreflight()
			n.serve(m, "container")
			if after := len(n.listedNames()); after != before || before != 20 {
				t.Errorf("%d rows before the crash, %d after", before, after)
			}
		})
	}
}

// checkPreflight runs apus preflight, which must find one container and must not modify the
// device.
func (n *node) checkPreflight() {
	n.t.Helper()
	before := n.content()
	out, err := exec.Command(n.bin.Path("apus"), "preflight", "--json", n.node().ConfDir).Output()
	if exit := (*exec.ExitError)(nil); err != nil && (!errors.As(err, &exit) || exit.ExitCode() == 3) {
		n.t.Fatalf("apus preflight: %v\n%s", err, out)
	}
	if !strings.Contains(string(out), `"containers": 1`) || strings.Contains(string(out), "amaged") {
		n.t.Errorf("apus preflight does not read a database with a hot journal:\n%s", out)
	}
	if after := n.content(); !maps.Equal(before, after) {
		n.t.Errorf("apus preflight modified the device: %v became %v", before, after)
	}
}

// content describes every file and directory of the node's device.
func (n *node) content() map[string]string {
	n.t.Helper()
	all := map[string]string{}
	err := filepath.WalkDir(n.device(), func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err == nil {
			all[name] = fmt.Sprint(info.Mode(), info.Size(), info.ModTime().UnixNano())
		}
		if err == nil && !d.IsDir() {
			text, e := os.ReadFile(name)
			all[name] += fmt.Sprintf(" %x", md5.Sum(text))
			err = e
		}
		return err
	})
	if err != nil {
		n.t.Fatal(err)
	}
	return all
}
