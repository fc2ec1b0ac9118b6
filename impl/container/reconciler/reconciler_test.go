package reconciler_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"apus/impl/daemon"
	"apus/impl/db/misplaced"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools/layout"
	"apus/sim/disk"
	"apus/sim/trial"
)

const conf = `[container-reconciler]
concurrency = 4
[pipeline:main]
pipeline = catch_errors proxy-server
[app:proxy-server]
use = egg:swift#proxy
account_autocreate = true
[filter:catch_errors]
use = egg:swift#catch_errors
`

const container = "/v1/AUTH_a/c"

// fixture is a cluster with two storage policies, and a container whose replicas were created
// separately.
type fixture struct {
	*trial.Cluster
	t *testing.T
}

func withCluster(t *testing.T, test func(*fixture)) {
	tune := func(l *layout.Cluster) {
		l.Policies = []layout.Policy{{Name: "gold", Replicas: 3}, {Name: "silver", Replicas: 3}}
		l.Updater = []string{"interval = 5"}
	}
	trial.Run(t, 4, tune, func(t *testing.T, c *trial.Cluster) { test(&fixture{c, t}) })
}

// split runs inGold while only half of the container servers are up, and inSilver while only
// the others are. Each half creates the container with its own policy.
func (r *fixture) split(inGold, inSilver func()) {
	r.t.Helper()
	ring := r.Rings["container"]
	first := ring.Primaries(ring.Partition(r.Swift.Hasher.Hash(swift.Path{Account: "AUTH_a", Container: "c"})))[0]
	var halves [2][]*trial.Machine
	for _, m := range r.Nodes {
		// The first primary and the non-primary node form one half.
		half := 1
		if m.IP == first.IP || !r.isPrimary(m) {
			half = 0
		}
		halves[half] = append(halves[half], m)
	}
	for i, write := range []func(){inGold, inSilver} {
		for _, m := range halves[1-i] {
			m.Stop(daemon.ContainerServer)
		}
		r.Must("PUT", container, "", "X-Storage-Policy", []string{"gold", "silver"}[i])
		write()
		for _, m := range halves[1-i] {
			m.Start(daemon.ContainerServer)
		}
		time.Sleep(time.Second)
	}
}

func (r *fixture) isPrimary(m *trial.Machine) bool {
	ring := r.Rings["container"]
	for _, d := range ring.Primaries(ring.Partition(r.Swift.Hasher.Hash(swift.Path{Account: "AUTH_a", Container: "c"}))) {
		if d.IP == m.IP {
			return true
		}
	}
	return false
}

// replicate brings the container replicas into sync.
func (r *fixture) replicate() {
	for range 2 {
		time.Sleep(2 * time.Second) // wait until other processes can see the servers' writes
		for _, kind := range []daemon.Kind{daemon.ObjectUpdater, daemon.ContainerReplicator, daemon.ContainerUpdater} {
			for _, m := range r.Nodes {
				m.Once(r.t.Context(), kind, "["+string(kind)+"]\nbind_ip = "+m.IP+"\n", nil)
			}
		}
	}
	time.Sleep(time.Second)
}

// saveRing installs a ring on the proxy's machine.
func (r *fixture) saveRing(name string, one *ring.Ring) {
	r.t.Helper()
	if err := one.Save(r.Proxy.FS(), "/etc/swift/"+name+".ring.gz"); err != nil {
		r.t.Fatal(err)
	}
}

func (r *fixture) reconcile(ctx context.Context, options map[string]string) {
	r.Proxy.Once(ctx, daemon.ContainerReconciler, conf, options)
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

func (r *fixture) queue() (rows []string) {
	for _, c := range r.list("/v1/" + misplaced.Account) {
		rows = append(rows, r.list("/v1/"+misplaced.Account+"/"+c)...)
	}
	return rows
}

// rows returns the length of the queue, including rows whose names are hidden from clients.
func (r *fixture) rows() string {
	return r.Must("HEAD", "/v1/"+misplaced.Account, "").Header.Get("X-Account-Object-Count")
}

// copies returns the bodies of an object's replicas in a policy.
func (r *fixture) copies(name string, policy int) (bodies []string) {
	for _, m := range r.Nodes {
		a := r.Direct(m, "object", "GET", swift.Path{Account: "AUTH_a", Container: "c", Object: name},
			"X-Backend-Storage-Policy-Index", strconv.Itoa(policy))
		if a.Status == 200 {
			bodies = append(bodies, a.Body)
		}
	}
	return bodies
}

func (r *fixture) expect(what string, got, want any) {
	r.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		r.t.Errorf("%s: %v, want %v", what, got, want)
	}
}

// write creates objects in both halves.
func (r *fixture) write() {
	r.split(func() {
		for _, name := range []string{"gold", "both", "deleted"} {
			r.Must("PUT", container+"/"+name, name+" of gold")
		}
	}, func() {
		for _, name := range []string{"silver", "both", "later"} {
			r.Must("PUT", container+"/"+name, name+" of silver", "X-Object-Meta-Color", "grey", "Content-Type", "text/x")
		}
		r.Do("DELETE", container+"/deleted", "")
		r.Must("PUT", container+"/gone", "of silver")
		r.Must("PUT", container+"/posted", "of silver", "X-Object-Meta-Color", "grey")
		time.Sleep(time.Second)
		r.Must("POST", container+"/posted", "", "X-Object-Meta-Color", "bright", "Content-Type", "text/y")
	})
}

func TestTwoPolicies(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.write()
		r.replicate()
		r.Must("PUT", container+"/later", "newest")
		r.Do("DELETE", container+"/gone", "")
		r.expect("queue", r.queue(), []string{
			"1:/AUTH_a/c/both", "1:/AUTH_a/c/deleted", "1:/AUTH_a/c/gone", "1:/AUTH_a/c/later", "1:/AUTH_a/c/posted", "1:/AUTH_a/c/silver",
		})
		r.reconcile(r.t.Context(), nil)
		r.replicate()
		for name, want := range map[string]string{
			"gold": "gold of gold", "both": "both of silver", "silver": "silver of silver", "later": "newest", "posted": "of silver",
		} {
			a := r.Must("GET", container+"/"+name, "")
			r.expect(name, a.Body, want)
			if strings.HasSuffix(want, " of silver") {
				r.expect("metadata", a.Header.Get("X-Object-Meta-Color")+" "+a.Header.Get("Content-Type"), "grey text/x")
			}
			r.expect("copies of "+name+" in silver", len(r.copies(name, 1)), 0)
		}
		for _, name := range []string{"deleted", "gone"} {
			r.expect(name, r.Do("GET", container+"/"+name, "").Status, 404)
			r.expect("copies of "+name, len(r.copies(name, 0))+len(r.copies(name, 1)), 0)
		}
		h := r.Must("HEAD", container+"/posted", "").Header
		r.expect("POSTed metadata", h.Get("X-Object-Meta-Color")+" "+h.Get("Content-Type"), "bright text/y")
		r.expect("listing", r.list(container), []string{"both", "gold", "later", "posted", "silver"})
		r.expect("queue", r.queue(), []string{})
	})
}

// A tombstone is moved but not replaced in the wrong policy. A replacement would be listed
// there too, be queued, and be replaced again without end.
func TestTombstoneStays(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.split(func() {}, func() {
			r.Must("PUT", container+"/o", "body")
			r.Must("DELETE", container+"/o", "")
		})
		object := swift.Path{Account: "AUTH_a", Container: "c", Object: "o"}
		tombstones := func(ring, policy string) (found []string) {
			r.eachPrimary(ring, object, func(m *trial.Machine) {
				a := r.Direct(m, "object", "HEAD", object, "X-Backend-Storage-Policy-Index", policy)
				r.expect("object on "+m.Name, a.Status, 404)
				found = append(found, a.Header.Get("X-Backend-Timestamp"))
			})
			return found
		}
		before := tombstones("object-1", "1")
		r.replicate()
		r.expect("queue", r.queue(), []string{"1:/AUTH_a/c/o"})
		r.reconcile(r.t.Context(), nil)
		r.expect("queue after a pass", r.queue(), []string{})
		r.expect("tombstones in the wrong policy", tombstones("object-1", "1"), before)
		for _, at := range tombstones("object", "0") {
			r.expect("tombstone in the correct policy", at, before[0]+"_0000000000000003")
		}
	})
}

// The reconciler changes nothing while it lacks the information to act safely.
func TestWaits(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.write()
		r.replicate()
		before := r.queue()
		expectUnchanged := func(why string) {
			r.t.Helper()
			r.expect("queue, "+why, r.queue(), before)
			r.expect("copies in silver, "+why, len(r.copies("silver", 1)), 3)
			r.expect("copies in gold, "+why, len(r.copies("silver", 0)), 0)
		}
		for _, m := range r.Nodes {
			m.Stop(daemon.ContainerServer)
		}
		r.reconcile(r.t.Context(), nil)
		for _, m := range r.Nodes {
			m.Start(daemon.ContainerServer)
		}
		expectUnchanged("no container server responds")

		for name, one := range r.Rings {
			if err := errors.Join(r.Proxy.FS().MkdirAll("/etc/rings", 0o755), one.Save(r.Proxy.FS(), "/etc/rings/"+name+".ring.gz")); err != nil {
				r.t.Fatal(err)
			}
		}
		if err := r.Proxy.FS().Remove("/etc/swift/container.ring.gz"); err != nil {
			r.t.Fatal(err)
		}
		r.Proxy.Once(r.t.Context(), daemon.ContainerReconciler, strings.Replace(conf, "#proxy\n", "#proxy\nswift_dir = /etc/rings\n", 1), nil)
		expectUnchanged("only the pipeline has a container ring")
		r.saveRing("container", r.Rings["container"])

		for _, name := range []string{"object", "object-1"} {
			plain := r.Rings[name]
			r.saveRing(name, plain.WithInfo(ring.Info{NextPartPower: plain.PartPower() + 1}))
			r.reconcile(r.t.Context(), nil)
			expectUnchanged("the ring " + name + " is in a partition power increase")
			r.saveRing(name, plain)
		}

		r.reconcile(r.t.Context(), map[string]string{"processes": "2", "process": "0"})
		mid := len(r.queue())
		r.reconcile(r.t.Context(), map[string]string{"processes": "2", "process": "1"})
		r.expect("a part of the queue for each process", 0 < mid && mid < len(before), true)
		r.expect("queue", r.queue(), []string{})
	})
}

// nodesWith returns the nodes that have (or, if want is false, lack) an object in a policy.
func (r *fixture) nodesWith(name string, policy int, want bool) (nodes []*trial.Machine) {
	for _, m := range r.Nodes {
		a := r.Direct(m, "object", "HEAD", swift.Path{Account: "AUTH_a", Container: "c", Object: name},
			"X-Backend-Storage-Policy-Index", strconv.Itoa(policy))
		if (a.Status == 200) == want {
			nodes = append(nodes, m)
		}
	}
	return nodes
}

// An object was overwritten in the wrong policy, and the only node that responds has the old
// body with newer metadata. The old body is not moved, and the entry stays in the queue.
func TestOlderSource(t *testing.T) {
	withCluster(t, func(r *fixture) {
		var informed []*trial.Machine
		r.split(func() {}, func() {
			r.Must("PUT", container+"/o", "old")
			informed = r.nodesWith("o", 1, true)[:2]
			outdated := slices.DeleteFunc(slices.Clone(r.Nodes), func(m *trial.Machine) bool { return slices.Contains(informed, m) })
			for _, m := range outdated {
				m.Stop(daemon.ObjectServer)
			}
			r.Must("PUT", container+"/o", "new")
			for _, m := range outdated {
				m.Start(daemon.ObjectServer)
				r.post(m, "o", 1) // no effect on a node without the object
			}
		})
		r.replicate()
		r.expect("queue", r.queue(), []string{"1:/AUTH_a/c/o"})
		for _, m := range informed {
			m.Stop(daemon.ObjectServer)
		}
		r.reconcile(r.t.Context(), nil)
		for _, m := range informed {
			m.Start(daemon.ObjectServer)
		}
		r.expect("queue after a pass", r.queue(), []string{"1:/AUTH_a/c/o"})
		r.reconcile(r.t.Context(), nil)
		r.expect("copies in the correct policy", r.copies("o", 0), []string{"new", "new", "new"})
		r.expect("queue in the end", r.queue(), []string{})
	})
}

// post updates an object's metadata on one node with the current time, if the node has it.
func (r *fixture) post(m *trial.Machine, name string, policy int) {
	r.t.Helper()
	r.Direct(m, "object", "POST", swift.Path{Account: "AUTH_a", Container: "c", Object: name},
		"X-Timestamp", swift.TimestampOf(r.Proxy.Clock.Now()).Normal(), "X-Backend-Storage-Policy-Index", strconv.Itoa(policy),
		"X-Object-Meta-Color", "bright")
}

// The correct policy has an older body whose metadata was updated later. The newer body is
// still moved there, and the metadata is kept.
func TestPostedInCorrectPolicy(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.split(func() { r.Must("PUT", container+"/o", "old") }, func() { r.Must("PUT", container+"/o", "new") })
		time.Sleep(time.Second)
		for _, m := range r.Nodes {
			r.post(m, "o", 0)
		}
		r.replicate()
		r.reconcile(r.t.Context(), nil)
		r.replicate()
		a := r.Must("GET", container+"/o", "")
		r.expect("object", a.Body+" "+a.Header.Get("X-Object-Meta-Color"), "new bright")
		r.expect("queue", r.queue(), []string{})
	})
}

// A pass copies an object to only one node in the correct policy. The next pass must not leave
// that as the only copy.
func TestOneCopyIsNotEnough(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.split(func() {}, func() { r.Must("PUT", container+"/o", "body") })
		r.replicate()
		time.Sleep(5 * time.Second) // wait until the object servers have checkpointed their writes
		first := r.Rings["object"].Primaries(r.Rings["object"].Partition(r.Swift.Hasher.Hash(swift.Path{Account: "AUTH_a", Container: "c", Object: "o"})))[0]
		writes := disk.OpWrite | disk.OpSync | disk.OpSyncDir | disk.OpSyncAll | disk.OpSetXattr | disk.OpLink | disk.OpRename
		for _, m := range r.Nodes {
			if m.IP != first.IP {
				m.Disk().SetRule("broken", disk.Rule{Ops: writes, Process: string(daemon.ObjectServer), Err: host.ErrIO})
			}
		}
		r.reconcile(r.t.Context(), nil)
		for _, m := range r.Nodes {
			m.Disk().ClearRule("broken")
		}
		r.expect("copies in the correct policy", len(r.copies("o", 0)), 1)
		for range 2 {
			r.reconcile(r.t.Context(), nil)
			r.expect("copies in the correct policy", len(r.copies("o", 0)), 3)
		}
		r.expect("copies in the wrong policy", len(r.copies("o", 1)), 0)
		r.expect("queue", r.queue(), []string{})
	})
}

// An entry stays in the queue if its object cannot be removed from the wrong policy.
func TestNotCleaned(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.split(func() {}, func() { r.Must("PUT", container+"/o", "misplaced") })
		r.replicate()
		r.Must("PUT", container+"/o", "newer")
		time.Sleep(5 * time.Second) // wait until the object servers have checkpointed their writes, so that HEAD succeeds
		writes := disk.OpWrite | disk.OpSync | disk.OpSyncDir | disk.OpSyncAll | disk.OpSetXattr | disk.OpLink | disk.OpRename
		for _, m := range r.Nodes {
			m.Disk().SetRule("broken", disk.Rule{Ops: writes, Process: string(daemon.ObjectServer), Err: host.ErrIO})
		}
		r.reconcile(r.t.Context(), nil)
		for _, m := range r.Nodes {
			m.Disk().ClearRule("broken")
		}
		r.expect("queue while disks fail", r.queue(), []string{"1:/AUTH_a/c/o"})
		r.expect("copies in the wrong policy", len(r.copies("o", 1)), 3)
		r.reconcile(r.t.Context(), nil)
		r.expect("copies in the wrong policy in the end", r.copies("o", 1), []string{})
		r.expect("queue in the end", r.queue(), []string{})
	})
}

// An entry whose object no node has is retried, and dropped after reclaim_age. Queue
// containers are deleted once they are empty and that old.
func TestLostSource(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.write()
		r.replicate()
		for _, m := range r.Nodes {
			if err := m.FS().RemoveAll("/srv/node/d1/objects-1"); err != nil {
				r.t.Fatal(err)
			}
		}
		r.reconcile(r.t.Context(), nil)
		r.expect("queue", len(r.queue()), 5) // the tombstone needs no source
		wait, options := 8*24*time.Hour, map[string]string{}
		if testing.Short() {
			wait, options["reclaim_age"] = 2*time.Hour, "3600"
		}
		time.Sleep(wait)
		r.reconcile(r.t.Context(), options)
		r.expect("queue", r.queue(), []string{})
		r.reconcile(r.t.Context(), options)
		r.replicate()
		r.expect("containers of the queue", r.list("/v1/"+misplaced.Account), []string{})
		r.expect("listing", r.Must("GET", container+"/gold", "").Body, "gold of gold")
	})
}

// Dropping an entry does not delete the object, because the node with the last copy may only
// be down.
func TestLastCopyIsUnavailable(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.write()
		r.replicate()
		last := slices.IndexFunc(r.Nodes, func(m *trial.Machine) bool {
			return r.Direct(m, "object", "HEAD", swift.Path{Account: "AUTH_a", Container: "c", Object: "silver"},
				"X-Backend-Storage-Policy-Index", "1").Status == 200
		})
		for i, m := range r.Nodes {
			if i == last {
				m.Stop(daemon.ObjectServer)
			} else if err := m.FS().RemoveAll("/srv/node/d1/objects-1"); err != nil {
				r.t.Fatal(err)
			}
		}
		time.Sleep(2 * time.Minute)
		r.reconcile(r.t.Context(), map[string]string{"reclaim_age": "60"})
		r.expect("queue", slices.Contains(r.queue(), "1:/AUTH_a/c/silver"), false)
		r.Nodes[last].Start(daemon.ObjectServer)
		for _, m := range r.Nodes {
			m.Once(r.t.Context(), daemon.ObjectReplicator, "[object-replicator]\nbind_ip = "+m.IP+"\n", nil)
		}
		r.expect("there are copies", len(r.copies("silver", 1)) > 0, true)
	})
}

// The reconciler is canceled at successive moments. A complete copy of every object exists at
// all times, and the passes converge on the same result.
func TestCancelAnywhere(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.write()
		r.replicate()
		passes := 0
		for limit := time.Duration(0); len(r.queue()) > 0; limit += 300 * time.Microsecond {
			passes++
			ctx, cancel := context.WithTimeout(r.t.Context(), limit)
			start := time.Now()
			r.reconcile(ctx, map[string]string{"concurrency": "1"})
			cancel()
			r.expect("it ends within a second", time.Since(start)-limit < time.Second, true)
			for name, want := range map[string]string{"gold": "gold of gold", "both": "both of silver", "silver": "silver of silver"} {
				if have := append(r.copies(name, 0), r.copies(name, 1)...); !slices.Contains(have, want) {
					r.t.Fatalf("after %v there is no %q: %q", limit, want, have)
				}
			}
			if limit > time.Second {
				r.t.Fatalf("the queue does not drain: %q", r.queue())
			}
		}
		r.expect("canceled passes", passes > 20, true)
		r.replicate()
		r.expect("listing", r.list(container), []string{"both", "gold", "gone", "later", "posted", "silver"})
		r.expect("both", r.Must("GET", container+"/both", "").Body, "both of silver")
	})
}

// An object that expires in the wrong policy does not stay there forever. It is moved to the
// correct policy, where the expirer deletes it.
func TestExpiresMisplaced(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.split(func() {}, func() {
			for _, name := range []string{"brief", "posted"} {
				r.Must("PUT", container+"/"+name, "body", "X-Delete-After", "30")
			}
			time.Sleep(time.Second)
			r.Must("POST", container+"/posted", "", "X-Delete-After", "30")
		})
		time.Sleep(time.Minute)
		r.replicate()
		r.expect("queue", r.queue(), []string{"1:/AUTH_a/c/brief", "1:/AUTH_a/c/posted"})
		r.reconcile(r.t.Context(), nil)
		r.expect("queue after a pass", r.queue(), []string{})
		r.replicate()
		r.Proxy.Once(r.t.Context(), daemon.ObjectExpirer, strings.Replace(conf, "container-reconciler", "object-expirer", 1), nil)
		r.replicate()
		for _, name := range []string{"brief", "posted"} {
			for policy := range 2 {
				for _, m := range r.Nodes {
					a := r.Direct(m, "object", "HEAD", swift.Path{Account: "AUTH_a", Container: "c", Object: name},
						"X-Backend-Storage-Policy-Index", strconv.Itoa(policy), "X-Backend-Open-Expired", "true")
					r.expect(fmt.Sprintf("%s in policy %d on %s", name, policy, m.Name), a.Status, 404)
				}
			}
		}
		r.expect("listing", r.list(container), []string{})
		for _, c := range r.list("/v1/.expiring_objects") {
			r.expect("queue of the expirer", r.list("/v1/.expiring_objects/"+c), []string{})
		}
	})
}

// Objects with reserved names, and empty objects, are moved like any other.
func TestReservedNames(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.Must("PUT", container, "") // creates the account
		object := swift.Path{Account: "AUTH_a", Container: "\x00c", Object: "\x00o"}
		r.misplace(object, "text/x")
		r.replicate()
		r.expect("rows", r.rows(), "1")
		r.reconcile(r.t.Context(), nil)
		r.replicate()
		r.expect("rows", r.rows(), "0")
		r.eachPrimary("object", object, func(m *trial.Machine) {
			a := r.Direct(m, "object", "HEAD", object, "X-Backend-Storage-Policy-Index", "0")
			r.expect("copy on "+m.Name, a.Status, 200)
		})
	})
}

// misplace creates an empty object in the silver policy, in a gold container.
func (r *fixture) misplace(object swift.Path, contentType string, header ...string) {
	r.t.Helper()
	now := swift.TimestampOf(r.Proxy.Clock.Now()).Normal()
	put := func(ring, server string, p swift.Path, policy string) {
		r.t.Helper()
		r.eachPrimary(ring, p, func(m *trial.Machine) {
			a := r.Direct(m, server, "PUT", p, append([]string{
				"X-Timestamp", now, "Content-Type", contentType, "X-Backend-Storage-Policy-Index", policy,
				"X-Size", "0", "X-Etag", "d41d8cd98f00b204e9800998ecf8427e", "X-Content-Type", contentType,
			}, header...)...)
			r.expect("PUT of "+server, a.Status/100, 2)
		})
	}
	put("container", "container", object.Parent(), "0")
	put("object-1", "object", object, "1")
	put("container", "container", object, "1")
}

// After a move, the listing still shows the size of a large object rather than that of its
// manifest.
func TestManifest(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.Must("PUT", "/v1/AUTH_a/other", "") // creates the account
		r.misplace(swift.Path{Account: "AUTH_a", Container: "c", Object: "o"}, "text/x;swift_bytes=1000",
			"X-Static-Large-Object", "True", "X-Object-Sysmeta-Slo-Size", "1000")
		r.replicate()
		r.reconcile(r.t.Context(), nil)
		r.replicate()
		r.expect("queue", r.queue(), []string{})
		a := r.Must("GET", container+"?format=json", "")
		r.expect("the listing has its size: "+a.Body, strings.Contains(a.Body, `"bytes": 1000`) || strings.Contains(a.Body, `"bytes":1000`), true)
		h := r.Must("HEAD", container+"/o", "").Header
		r.expect("type and kind", h.Get("Content-Type")+" "+h.Get("X-Static-Large-Object"), "text/x True")
	})
}

// eachPrimary calls do for each primary node of p.
func (r *fixture) eachPrimary(name string, p swift.Path, do func(*trial.Machine)) {
	if name == "container" {
		p.Object = ""
	}
	one := r.Rings[name]
	for _, d := range one.Primaries(one.Partition(r.Swift.Hasher.Hash(p))) {
		for _, m := range r.Nodes {
			if m.IP == d.IP {
				do(m)
			}
		}
	}
}
