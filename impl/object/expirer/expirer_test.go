package expirer_test

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"apus/impl/daemon"
	"apus/impl/queue/expiry"
	"apus/impl/swift"
	"apus/impl/tools/layout"
	"apus/sim/trial"
)

const conf = `[object-expirer]
concurrency = 4
recon_cache_path = /etc/swift/recon
[pipeline:main]
pipeline = catch_errors proxy-logging proxy-server
[app:proxy-server]
use = egg:swift#proxy
account_autocreate = true
[filter:catch_errors]
use = egg:swift#catch_errors
[filter:proxy-logging]
use = egg:swift#proxy_logging
`

const recon = "/etc/swift/recon/object.recon"

// fixture is a cluster whose expirer runs on the proxy's machine.
type fixture struct {
	*trial.Cluster
	t *testing.T
}

func withCluster(t *testing.T, test func(*fixture)) {
	trial.Run(t, 4, func(l *layout.Cluster) { l.Updater = []string{"interval = 5"} }, func(t *testing.T, c *trial.Cluster) {
		c.Must("PUT", "/v1/AUTH_a/c", "")
		c.Proxy.Write(recon, "{}")
		test(&fixture{c, t})
	})
}

// now returns the proxy's clock as Unix time.
func (r *fixture) now() int64 { return r.Proxy.Clock.Now().Unix() }

// runUpdaters delivers pending updates, and gets the queue's containers listed in its account.
func (r *fixture) runUpdaters() {
	for _, kind := range []daemon.Kind{daemon.ObjectUpdater, daemon.ContainerUpdater} {
		for _, m := range r.Nodes {
			m.Once(r.t.Context(), kind, "["+string(kind)+"]\n", nil)
		}
	}
}

func (r *fixture) pass(options map[string]string) {
	r.t.Helper()
	r.runUpdaters()
	r.Proxy.Once(r.t.Context(), daemon.ObjectExpirer, conf, options)
}

// put stores an object that expires at the Unix time at; 0 means never.
func (r *fixture) put(name string, at int64) {
	r.t.Helper()
	var header []string
	if at > 0 {
		header = []string{"X-Delete-At", strconv.FormatInt(at, 10)}
	}
	r.Must("PUT", "/v1/AUTH_a/c/"+name, "body", header...)
}

// queue lists the rows of the queue.
func (r *fixture) queue() (rows []string) {
	r.t.Helper()
	for _, c := range r.list("/v1/.expiring_objects") {
		rows = append(rows, r.list("/v1/.expiring_objects/"+c)...)
	}
	return rows
}

func (r *fixture) list(target string) (names []string) {
	r.t.Helper()
	a := r.Do("GET", target+"?format=json", "")
	var rows []struct{ Name string }
	if a.Status == 200 {
		if err := json.Unmarshal([]byte(a.Body), &rows); err != nil {
			r.t.Fatal(err)
		}
	}
	for _, row := range rows {
		names = append(names, row.Name)
	}
	return names
}

// copies returns the number of nodes that have the object, expired or not.
func (r *fixture) copies(name string) (n int) {
	r.t.Helper()
	for _, m := range r.Nodes {
		a := r.Direct(m, "object", "HEAD", swift.Path{Account: "AUTH_a", Container: "c", Object: name}, "X-Backend-Replication", "true")
		if a.Status == 200 {
			n++
		}
	}
	return n
}

func (r *fixture) expect(what string, got, want any) {
	r.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		r.t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func TestExpires(t *testing.T) {
	withCluster(t, func(r *fixture) {
		at := r.now() + 100
		r.put("soon", at)
		r.put("later", at+1000)
		r.put("never", 0)
		r.pass(nil)
		r.expect("copies before the time", r.copies("soon"), 3)
		time.Sleep(101 * time.Second)
		r.pass(nil)
		r.expect("copies after it", r.copies("soon"), 0)
		for _, m := range r.Nodes {
			left, err := m.FS().ReadDir("/srv/node/d1/async_pending")
			if err == nil && len(left) > 0 {
				r.t.Errorf("%s has pending queue updates, although the expirer updates the queue itself", m.Name)
			}
		}
		r.expect("others", []int{r.copies("later"), r.copies("never")}, []int{3, 3})
		r.expect("listing", r.list("/v1/AUTH_a/c"), []string{"later", "never"})
		r.expect("queue", r.queue(), []string{expiry.Row(at+1000, swift.Path{Account: "AUTH_a", Container: "c", Object: "later"})})
		time.Sleep(1000 * time.Second)
		r.pass(nil) // deletes the object
		r.pass(nil) // deletes the queue's empty containers
		r.runUpdaters()
		r.expect("containers of the queue", r.list("/v1/.expiring_objects"), []string{})
		stats := r.Proxy.Read(recon)
		if !strings.Contains(stats, `"object_expiration_pass"`) || !strings.Contains(stats, `"expired_last_pass": 0`) {
			r.t.Errorf("recon has %s", stats)
		}
	})
}

// writeDirect sends a write directly to some of an object's nodes, without cleaning up the
// queue.
func (r *fixture) writeDirect(nodes int, method, name string, header ...string) {
	r.t.Helper()
	p := swift.Path{Account: "AUTH_a", Container: "c", Object: name}
	header = append(header, "X-Timestamp", swift.TimestampOf(r.Proxy.Clock.Now()).Normal(),
		"X-Backend-Clean-Expiring-Object-Queue", "no", "Content-Type", "text/plain")
	for _, m := range r.primaries("object", p)[:nodes] {
		if a := r.Direct(m, "object", method, p, header...); a.Status/100 != 2 {
			r.t.Fatalf("%s %s on %s: %d %s", method, name, m.Name, a.Status, a.Body)
		}
	}
}

func (r *fixture) primaries(server string, p swift.Path) (out []*trial.Machine) {
	ring := r.Rings[server]
	for _, dev := range ring.Primaries(ring.Partition(r.Swift.Hasher.Hash(p))) {
		for _, m := range r.Nodes {
			if m.IP == dev.IP {
				out = append(out, m)
			}
		}
	}
	return out
}

func (r *fixture) rowOf(name string, at int64) string {
	return expiry.Row(at, swift.Path{Account: "AUTH_a", Container: "c", Object: name})
}

// The object's current state takes precedence over the row. It is enough that a majority of
// its nodes have the change; a tombstone on the third node would win everywhere.
func TestStaleQueueRows(t *testing.T) {
	for _, nodes := range []int{3, 2} {
		t.Run(fmt.Sprint("known to ", nodes), func(t *testing.T) {
			withCluster(t, func(r *fixture) {
				at := r.now() + 100
				later := strconv.FormatInt(at+1000, 10)
				for _, name := range []string{"overwritten", "longer", "kept", "gone", "anew", "expires"} {
					r.put(name, at)
				}
				r.put("posted", 0)
				time.Sleep(time.Second)
				r.Must("POST", "/v1/AUTH_a/c/posted", "", "X-Delete-At", strconv.FormatInt(at, 10))
				time.Sleep(time.Second)
				r.writeDirect(nodes, "PUT", "posted")
				r.writeDirect(nodes, "PUT", "overwritten")
				r.writeDirect(nodes, "POST", "longer", "X-Delete-At", later, "X-Delete-At-Host", "")
				r.writeDirect(nodes, "POST", "kept")
				r.writeDirect(nodes, "DELETE", "gone")
				time.Sleep(110 * time.Second)
				r.writeDirect(nodes, "PUT", "anew")
				r.runUpdaters()
				r.expect("rows", len(r.queue()), 8)
				r.pass(nil)
				for name, want := range map[string]int{"overwritten": 3, "longer": 3, "kept": 3, "gone": 3 - nodes, "anew": 3, "posted": 3, "expires": 0} {
					r.expect(name, r.copies(name), want)
				}
				r.expect("queue", r.queue(), []string{r.rowOf("longer", at+1000)})
			})
		})
	}
}

// One node has missed an overwrite or the removal of the expiration time. While it is the only
// primary that responds, its state and that of handoffs without the object do not justify a
// deletion.
func TestOneOutdatedNodeLeft(t *testing.T) {
	withCluster(t, func(r *fixture) {
		at := r.now() + 100
		r.put("kept", at)
		r.put("overwritten", at)
		r.runUpdaters()
		time.Sleep(time.Second)
		r.writeDirect(2, "POST", "kept")
		r.writeDirect(2, "PUT", "overwritten")
		time.Sleep(110 * time.Second)
		for _, name := range []string{"kept", "overwritten"} {
			informed := r.primaries("object", swift.Path{Account: "AUTH_a", Container: "c", Object: name})[:2]
			for _, m := range informed {
				m.Stop(daemon.ObjectServer)
			}
			r.pass(nil)
			for _, m := range informed {
				m.Start(daemon.ObjectServer)
			}
			r.expect("copies of "+name, r.copies(name), 3)
		}
	})
}

// If no node has a row's object, the row waits for unavailable nodes, at most until
// reclaim_age.
func TestUnseen(t *testing.T) {
	withCluster(t, func(r *fixture) {
		at := r.now() + 100
		r.put("o", at)
		nodes := r.primaries("object", swift.Path{Account: "AUTH_a", Container: "c", Object: "o"})
		for _, m := range nodes {
			m.Stop(daemon.ObjectServer)
		}
		time.Sleep(110 * time.Second)
		r.pass(nil)
		r.expect("while all are down", r.queue(), []string{r.rowOf("o", at)})
		for _, m := range nodes {
			m.Start(daemon.ObjectServer)
		}
		nodes[0].Stop(daemon.ObjectServer)
		r.pass(nil)
		r.expect("while one is down", r.queue(), []string{})
		nodes[0].Start(daemon.ObjectServer)
		r.expect("copies", r.copies("o"), 1) // replication removes the last copy
	})
}

// A POST that fails after adding its row leaves one that is newer than every write of the object.
func TestRowOfFailedPost(t *testing.T) {
	withCluster(t, func(r *fixture) {
		at, stamp := r.now()+100, func() string { return swift.TimestampOf(r.Proxy.Clock.Now()).Normal() }
		r.put("other", at+5000) // creates the queue's account
		r.put("o", 0)
		written := r.Must("HEAD", "/v1/AUTH_a/c/o", "").Header.Get("X-Timestamp")
		time.Sleep(time.Second)
		r.Must("POST", "/v1/AUTH_a/c/o", "")
		time.Sleep(time.Second)
		row := swift.Path{Account: ".expiring_objects", Container: expiry.FormatTime(at - 100), Object: r.rowOf("o", at)}
		for _, m := range r.primaries("container", row.Parent()) {
			r.expect("status", r.Direct(m, "container", "PUT", row, "X-Timestamp", stamp(), "X-Content-Type-Timestamp", written,
				"X-Size", "0", "X-Etag", swift.EmptyMD5, "X-Content-Type", "text/plain").Status, 201)
		}
		time.Sleep(200 * time.Second)
		r.pass(map[string]string{"reclaim_age": "50"})
		r.expect("queue", r.queue(), []string{r.rowOf("other", at+5000)})
		r.expect("copies", r.copies("o"), 3)
	})
}

// An upload that began before the expiration time and commits after the expirer's pass survives, within a limit
// that leaves Python Swift's nodes most of reclaim_age to replicate the tombstone.
func TestUploadInProgressSurvives(t *testing.T) {
	for lead, want := range map[int64]int{10: 201, 99: 201, 101: 409} {
		withCluster(t, func(r *fixture) {
			at := r.now() + 200
			r.put("o", at)
			time.Sleep(201 * time.Second)
			r.pass(map[string]string{"reclaim_age": "700"})
			r.expect("copies", r.copies("o"), 0)
			p := swift.Path{Account: "AUTH_a", Container: "c", Object: "o"}
			a := r.Direct(r.primaries("object", p)[0], "object", "PUT", p, "X-Timestamp", fmt.Sprint(at-lead), "Content-Type", "text/plain")
			r.expect(fmt.Sprint("an upload that began ", lead, " s earlier"), a.Status, want)
		})
	}
}

// In a versioned container, the proxy marks the deletion with POSTs that add the row again.
func TestRowOfMarkedDeletion(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.put("o", r.now()+100)
		c := swift.Path{Account: "AUTH_a", Container: "c"}
		for _, m := range r.primaries("container", c) {
			a := r.Direct(m, "container", "POST", c, "X-Timestamp", fmt.Sprint(r.now()+1), "X-Container-Sysmeta-Versions-Container", "%00versions%00c")
			r.expect("status", a.Status, 204)
		}
		time.Sleep(101 * time.Second)
		r.pass(nil)
		r.expect("copies", r.copies("o"), 0)
		r.expect("queue", r.queue(), []string{})
	})
}

// A fast clock does not cause early deletion.
func TestClocks(t *testing.T) {
	withCluster(t, func(r *fixture) {
		at := r.now() + 100
		r.put("o", at)
		r.Proxy.Clock.Step(time.Hour)
		r.Nodes[0].Clock.Step(time.Hour)
		r.pass(nil)
		r.expect("copies", r.copies("o"), 3)
		r.expect("queue", r.queue(), []string{r.rowOf("o", at)})
		time.Sleep(101 * time.Second)
		r.pass(nil)
		r.expect("copies when it is due", r.copies("o"), 0)
		r.expect("queue", r.queue(), []string{})
	})
}

// A container server that is down does not block the expirer, and the updates that it missed
// do no harm when it returns.
func TestContainerServerDown(t *testing.T) {
	withCluster(t, func(r *fixture) {
		at := r.now() + 100
		r.put("o", at)
		r.runUpdaters()
		time.Sleep(110 * time.Second)
		p := swift.Path{Account: "AUTH_a", Container: "c", Object: "o"}
		queue := swift.Path{Account: ".expiring_objects", Container: expiry.Queue{Divisor: 86400}.Container(at, r.Swift.Hasher.Hash(p))}
		nodes := r.primaries("container", queue)
		nodes[0].Stop(daemon.ContainerServer)
		r.Proxy.Once(r.t.Context(), daemon.ObjectExpirer, conf, nil)
		r.expect("copies", r.copies("o"), 0)
		nodes[0].Start(daemon.ContainerServer)
		r.expect("rows that were missed", strings.Count(r.Direct(nodes[0], "container", "GET", queue).Body, r.rowOf("o", at)), 1)
		for _, m := range nodes[1:] {
			m.Stop(daemon.ContainerServer)
		}
		r.Proxy.Once(r.t.Context(), daemon.ObjectExpirer, conf, nil)
		r.expect("rows after the next pass", strings.Count(r.Direct(nodes[0], "container", "GET", queue).Body, r.rowOf("o", at)), 0)
	})
}
