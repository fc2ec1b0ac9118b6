package syncer_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"apus/impl/daemon"
	"apus/impl/db/misplaced"
	"apus/impl/swift"
	"apus/impl/tools/layout"
	"apus/sim/trial"
)

const (
	realmsConf = "[US]\nkey = realm\ncluster_here = http://10.0.1.1:8080/v1/\ncluster_far = http://10.0.1.1:9090/v1/\n"
	proxyConf  = `[DEFAULT]
bind_ip = 10.0.1.1
bind_port = 8080
[pipeline:main]
pipeline = gatekeeper container_sync tempauth slo symlink proxy-server
[filter:gatekeeper]
use = egg:swift#gatekeeper
shunt_inbound_x_timestamp = false
[filter:container_sync]
use = egg:swift#container_sync
[filter:tempauth]
use = egg:swift#tempauth
user_test_tester = testing .admin
active_fernet_key_id = 1
fernet_key_1 = a2tra2tra2tra2tra2tra2tra2tra2tra2tra2tra2s=
[filter:symlink]
use = egg:swift#symlink
[filter:slo]
use = egg:swift#slo
[app:proxy-server]
use = egg:swift#proxy
account_autocreate = true
`
	internalConf = `[pipeline:main]
pipeline = catch_errors symlink proxy-server
[filter:catch_errors]
use = egg:swift#catch_errors
[filter:symlink]
use = egg:swift#symlink
[app:proxy-server]
use = egg:swift#proxy
`
	account = "/v1/AUTH_test"
	from    = account + "/from"
	to      = account + "/to é"
)

// fixture is a cluster with two containers, the first of which is synced to the second.
type fixture struct {
	*trial.Cluster
	t     *testing.T
	token string
}

// Must sends a request as the owner of both containers.
func (r *fixture) Must(method, target, body string, header ...string) trial.Response {
	r.t.Helper()
	return r.Cluster.Must(method, target, body, append(header, "X-Auth-Token", r.token)...)
}

func withCluster(t *testing.T, syncTo string, test func(*fixture), tune ...func(*layout.Cluster)) {
	allow := func(l *layout.Cluster) {
		l.Container = []string{"allowed_sync_hosts = 10.0.1.1"}
		for _, change := range tune {
			change(l)
		}
	}
	trial.Run(t, 3, allow, func(t *testing.T, c *trial.Cluster) {
		for _, m := range append([]*trial.Machine{c.Proxy}, c.Nodes...) {
			m.Write("/etc/swift/container-sync-realms.conf", realmsConf)
		}
		c.Proxy.Stop(daemon.ProxyServer)
		c.Proxy.Write("/etc/swift/proxy-server.conf", proxyConf)
		c.Proxy.Start(daemon.ProxyServer)
		r := &fixture{c, t, c.Must("GET", "/auth/v1.0", "", "X-Auth-User", "test:tester", "X-Auth-Key", "testing").Header.Get("X-Auth-Token")}
		r.Must("PUT", to, "", "X-Container-Sync-Key", "user")
		r.Must("PUT", from, "", "X-Container-Sync-Key", "user", "X-Container-Sync-To", syncTo)
		test(r)
	})
}

// pass runs container-sync on each node in turn.
func (r *fixture) pass(options map[string]string) {
	r.t.Helper()
	for _, m := range r.Nodes {
		r.once(r.t.Context(), m, options)
	}
}

func (r *fixture) once(ctx context.Context, m *trial.Machine, options map[string]string) {
	r.t.Helper()
	m.Once(ctx, daemon.ContainerSync, "[container-sync]\nbind_ip = "+m.IP+"\nallowed_sync_hosts = 10.0.1.1\n"+internalConf, options)
}

func (r *fixture) list(container string) string {
	r.t.Helper()
	var rows []struct {
		Name, Hash   string
		LastModified string `json:"last_modified"`
	}
	if err := json.Unmarshal([]byte(r.Must("GET", container+"?format=json", "").Body), &rows); err != nil {
		r.t.Fatal(err)
	}
	var out []string
	for _, row := range rows {
		out = append(out, row.Name+" "+row.Hash+" "+row.LastModified)
	}
	return strings.Join(out, "\n")
}

// checkSynced checks that both containers have the same objects, with the same timestamps.
func (r *fixture) checkSynced(names int) {
	r.t.Helper()
	one, other := r.list(from), r.list(to)
	if one != other || strings.Count(one, "\n")+1 != names {
		r.t.Errorf("%d objects expected\nsource:\n%s\ndestination:\n%s", names, one, other)
	}
}

func TestRingWithHostNames(t *testing.T) {
	withCluster(t, "//us/here/AUTH_test/to%20%C3%A9", func(r *fixture) {
		r.Must("PUT", from+"/o", "content")
		r.pass(nil)
		r.checkSynced(1)
	}, func(l *layout.Cluster) {
		for i := range l.Nodes {
			l.Nodes[i].IP = l.Nodes[i].Name
		}
	})
}

func TestSync(t *testing.T) {
	withCluster(t, "//us/here/AUTH_test/to%20%C3%A9", func(r *fixture) {
		for i := range 12 {
			r.Must("PUT", fmt.Sprintf("%s/dir %d/ö", from, i), fmt.Sprint("content ", i), "X-Object-Meta-Color", "blue", "Content-Type", "text/x")
		}
		r.pass(nil)
		r.checkSynced(12)
		got := r.Must("GET", to+"/dir 7/ö", "")
		if got.Body != "content 7" || got.Header.Get("X-Object-Meta-Color") != "blue" || got.Header.Get("Content-Type") != "text/x" {
			t.Errorf("%+v", got)
		}
		time.Sleep(time.Second)
		r.Must("DELETE", from+"/dir 3/ö", "")
		r.Must("PUT", from+"/dir 4/ö", "anew")
		r.Must("POST", from+"/dir 5/ö", "", "X-Object-Meta-Color", "red")
		r.Must("PUT", to+"/dir 6/ö", "newer there")
		r.Must("PUT", from+"/empty", "")
		r.pass(nil)
		if got := r.Must("GET", to+"/dir 6/ö", "").Body; got != "newer there" {
			t.Errorf("a newer remote object was overwritten with %q", got)
		}
		r.Must("DELETE", from+"/dir 6/ö", "")
		r.pass(nil)
		r.checkSynced(11)
		if got := r.Must("HEAD", to+"/dir 5/ö", "").Header.Get("X-Object-Meta-Color"); got != "red" {
			t.Errorf("the new metadata is %q", got)
		}
	})
}

// wantNothingSentFromLastNode replicates the rows, stops the other nodes' object servers, and expects a pass to upload nothing.
func (r *fixture) wantNothingSentFromLastNode() {
	r.t.Helper()
	for range 2 {
		time.Sleep(2 * time.Second)
		for _, m := range r.Nodes {
			m.Once(r.t.Context(), daemon.ContainerReplicator, "[container-replicator]\nbind_ip = "+m.IP+"\n", nil)
		}
	}
	for _, m := range r.Nodes[:2] {
		m.Stop(daemon.ObjectServer)
	}
	r.withGateway(gatewayAddr, func(g *gateway) {
		g.empty = true
		r.pass(nil)
		if seen := strings.Join(g.mu.seen, "\n"); !strings.Contains(seen, "HEAD ") || strings.Contains(seen, "PUT ") {
			r.t.Errorf("the remote received\n%s", seen)
		}
	})
}

// The only node that responds has missed a PUT but not the later POST. Its old body is not
// sent as the newest version.
func TestMissedBody(t *testing.T) {
	withCluster(t, byRealm, func(r *fixture) {
		r.Must("PUT", from+"/o", "old")
		outdated := r.Nodes[2]
		outdated.Stop(daemon.ObjectServer)
		r.Must("PUT", from+"/o", "new")
		outdated.Start(daemon.ObjectServer)
		time.Sleep(time.Minute)
		r.Must("POST", from+"/o", "", "X-Object-Meta-Color", "red")
		r.wantNothingSentFromLastNode()
		for _, m := range r.Nodes[:2] {
			m.Start(daemon.ObjectServer)
		}
		r.withGateway(gatewayAddr, func(*gateway) { r.pass(nil) })
		if got := r.Must("GET", to+"/o", ""); got.Body != "new" {
			t.Errorf("the other container has %+v", got)
		}
	})
}

// The row has the timestamp of a POST that no node has. The body is sent all the same, and the POST if it appears.
func TestLostPost(t *testing.T) {
	withCluster(t, byRealm, func(r *fixture) {
		r.Must("PUT", from+"/o", "body", "X-Delete-After", "100000")
		object := swift.Path{Account: "AUTH_test", Container: "from", Object: "o"}
		written := r.Must("HEAD", from+"/o", "").Header.Get("X-Timestamp")
		at, _ := swift.ParseTimestamp(written)
		posted := swift.TimestampOf(at.Time().Add(time.Second))
		for _, m := range r.Nodes {
			r.Direct(m, "container", "PUT", object, "X-Timestamp", written, "X-Meta-Timestamp", posted.Internal(), "X-Size", "4", "X-Etag", "e", "X-Content-Type", "t")
		}
		time.Sleep(2 * time.Second)
		r.withGateway(gatewayAddr, func(*gateway) { r.pass(nil); r.pass(nil) })
		if got := r.Must("GET", to+"/o", ""); got.Body != "body" || got.Header.Get("X-Timestamp") != written || got.Header.Get("X-Delete-At") != "" {
			t.Errorf("the other container has %+v", got)
		}
		for _, m := range r.Nodes {
			r.Direct(m, "object", "POST", object, "X-Timestamp", posted.Internal(), "X-Object-Meta-Color", "red")
		}
		r.withGateway(gatewayAddr, func(*gateway) { r.pass(nil) })
		if got := r.Must("GET", to+"/o", ""); got.Header.Get("X-Object-Meta-Color") != "red" {
			t.Errorf("after the POST has appeared, the other container has %+v", got)
		}
	})
}

// An earlier POST has set the expiry time. A copy without it could come back with the timestamp of that POST, and replace the source.
func TestLostPostAfterExpiryWasSet(t *testing.T) {
	withCluster(t, byRealm, func(r *fixture) {
		r.Must("PUT", from+"/o", "body")
		written := r.Must("HEAD", from+"/o", "").Header.Get("X-Timestamp")
		time.Sleep(time.Second)
		r.Must("POST", from+"/o", "", "X-Delete-After", "100000")
		at, _ := swift.ParseTimestamp(r.Must("HEAD", from+"/o", "").Header.Get("X-Timestamp"))
		for _, m := range r.Nodes {
			r.Direct(m, "container", "PUT", swift.Path{Account: "AUTH_test", Container: "from", Object: "o"}, "X-Timestamp", written,
				"X-Meta-Timestamp", swift.TimestampOf(at.Time().Add(time.Second)).Internal(), "X-Size", "4", "X-Etag", "e", "X-Content-Type", "t")
		}
		time.Sleep(2 * time.Second)
		r.withGateway(gatewayAddr, func(*gateway) { r.pass(nil); r.pass(nil) })
		if got := r.Must("GET", to+"/o", ""); got.Body != "body" || got.Header.Get("X-Delete-At") == "" {
			t.Errorf("the other container has %+v", got)
		}
	})
}

// The only node that responds has missed a POST that removed the expiry time. The remote must not get the object that expires.
func TestMissedPost(t *testing.T) {
	withCluster(t, byRealm, func(r *fixture) {
		r.Must("PUT", from+"/o", "body", "X-Delete-After", "100000")
		outdated := r.Nodes[2]
		outdated.Stop(daemon.ObjectServer)
		r.Must("POST", from+"/o", "")
		outdated.Start(daemon.ObjectServer)
		time.Sleep(time.Minute)
		r.wantNothingSentFromLastNode()
	})
}

// The only node that responds has missed a DELETE and accepted a later POST. Its body is not
// sent, because it would outrank the deletion on the remote.
func TestPostToDeletedObject(t *testing.T) {
	withCluster(t, byRealm, func(r *fixture) {
		r.Must("PUT", from+"/o", "old")
		outdated := r.Nodes[2]
		outdated.Stop(daemon.ObjectServer)
		outdated.Stop(daemon.ContainerServer)
		r.Must("DELETE", from+"/o", "")
		outdated.Start(daemon.ObjectServer)
		outdated.Start(daemon.ContainerServer)
		time.Sleep(time.Minute)
		for _, m := range r.Nodes[:2] {
			m.Stop(daemon.ObjectServer)
		}
		r.Do("POST", from+"/o", "", "X-Auth-Token", r.token, "X-Object-Meta-Color", "red")
		r.withGateway(gatewayAddr, func(g *gateway) {
			g.empty = true
			r.pass(nil)
			r.pass(nil)
			if seen := strings.Join(g.mu.seen, "\n"); !strings.Contains(seen, "HEAD ") || strings.Contains(seen, "PUT ") {
				t.Errorf("the remote received\n%s", seen)
			}
		})
	})
}

// A manifest is sent as it is, whether or not its segments exist on the remote.
func TestLargeObject(t *testing.T) {
	withCluster(t, "//us/here/AUTH_test/to%20%C3%A9", func(r *fixture) {
		r.Must("PUT", account+"/segments", "")
		r.Must("PUT", account+"/segments/1", "segment")
		r.Must("PUT", from+"/large?multipart-manifest=put", `[{"path": "segments/1"}]`)
		r.pass(nil)
		here, there := r.Must("GET", from+"/large?multipart-manifest=get", ""), r.Must("GET", to+"/large?multipart-manifest=get", "")
		if here.Body != there.Body || there.Header.Get("X-Static-Large-Object") != "True" {
			t.Errorf("source %q, destination %+v", here.Body, there)
		}
	})
}

// Symlinks are sent as symlinks, whatever the state of their targets.
func TestLinks(t *testing.T) {
	withCluster(t, byRealm, func(r *fixture) {
		r.Must("PUT", account+"/targets", "")
		for _, name := range []string{"o", "broken"} {
			etag := strings.Trim(r.Must("PUT", account+"/targets/"+name, "target").Header.Get("Etag"), `"`)
			r.Must("PUT", from+"/to "+name, "", "X-Symlink-Target", "targets/"+name, "X-Symlink-Target-Etag", etag)
		}
		r.Must("PUT", from+"/dynamic", "", "X-Symlink-Target", "targets/o")
		r.Must("PUT", account+"/targets/broken", "something else")
		r.withGateway(gatewayAddr, func(*gateway) { r.pass(nil) })
		for name, status := range map[string]int{"dynamic": 200, "to o": 200, "to broken": 409} {
			if got := r.Do("GET", to+"/"+name, "", "X-Auth-Token", r.token); got.Status != status || status == 200 && got.Body != "target" {
				r.t.Errorf("%s leads to %+v", name, got)
			}
			here, there := r.Must("HEAD", from+"/"+name+"?symlink=get", "").Header, r.Must("HEAD", to+"/"+name+"?symlink=get", "").Header
			for _, h := range []string{"X-Symlink-Target", "X-Symlink-Target-Etag", "X-Timestamp", "Content-Length", "Etag"} {
				if here.Get(h) != there.Get(h) {
					r.t.Errorf("%s of %s: source %q, destination %q", h, name, here.Get(h), there.Get(h))
				}
			}
		}
	})
}

// Containers with object versioning are skipped.
func TestVersions(t *testing.T) {
	withCluster(t, byRealm, func(r *fixture) {
		for _, m := range r.Nodes {
			r.Direct(m, "container", "POST", swift.Path{Account: "AUTH_test", Container: "from"},
				"X-Timestamp", swift.TimestampOf(m.Clock.Now()).Normal(), "X-Container-Sysmeta-Versions-Container", "versions")
		}
		r.Must("PUT", from+"/o", "content")
		r.withGateway(gatewayAddr, func(g *gateway) {
			r.pass(nil)
			if g.requests() != 0 {
				r.t.Errorf("%q", g.mu.seen)
			}
		})
	})
}

// A replica that missed the end of container sync does not keep deleting objects in the destination.
func TestStaleTarget(t *testing.T) {
	row := swift.Path{Account: "AUTH_test", Container: "from", Object: "o"}
	for name, end := range map[string]func(*fixture){
		"no destination": func(r *fixture) { r.Must("POST", from, "", "X-Container-Sync-To", "") },
		"no key":         func(r *fixture) { r.Must("POST", from, "", "X-Container-Sync-Key", "") },
		"no container":   func(r *fixture) { r.Must("DELETE", from+"/o", ""); r.Must("DELETE", from, "") },
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, byRealm, func(r *fixture) {
				r.Must("PUT", from+"/o", "data")
				r.withGateway(gatewayAddr, func(*gateway) { r.pass(nil); r.pass(nil) })
				stale := r.Nodes[2]
				stale.Stop(daemon.ContainerServer)
				end(r)
				stale.Start(daemon.ContainerServer)
				time.Sleep(time.Minute)
				r.Direct(stale, "container", "DELETE", row, "X-Timestamp", swift.TimestampOf(stale.Clock.Now()).Normal())
				r.withGateway(gatewayAddr, func(*gateway) { r.pass(nil); r.pass(nil) })
				r.Must("GET", to+"/o", "")
			})
		})
	}
}

// A replica can get the reconciler's tombstone before it adopts the policy to which the object has moved.
func TestReconcilerTombstoneIsNotSent(t *testing.T) {
	withCluster(t, byRealm, func(r *fixture) {
		r.Must("PUT", from+"/o", "data")
		r.withGateway(gatewayAddr, func(*gateway) { r.pass(nil); r.pass(nil) })
		at, err := swift.ParseTimestamp(r.Must("HEAD", from+"/o", "").Header.Get("X-Timestamp"))
		if err != nil {
			r.t.Fatal(err)
		}
		r.Direct(r.Nodes[2], "container", "DELETE", swift.Path{Account: "AUTH_test", Container: "from", Object: "o"},
			"X-Timestamp", misplaced.Entry{At: at}.Tombstone().Internal())
		r.withGateway(gatewayAddr, func(*gateway) { r.pass(nil); r.pass(nil) })
		r.Must("GET", to+"/o", "")
	})
}

// A deletion reaches a destination that was unavailable for longer than reclaim_age.
func TestUnsentDeletionIsNotReclaimed(t *testing.T) {
	withCluster(t, byRealm, func(r *fixture) {
		r.Must("PUT", from+"/o", "data")
		r.withGateway(gatewayAddr, func(*gateway) { r.pass(nil); r.pass(nil) })
		r.Must("DELETE", from+"/o", "")
		time.Sleep(time.Hour)
		for _, m := range r.Nodes {
			m.Once(r.t.Context(), daemon.ContainerReplicator, "[container-replicator]\nreclaim_age = 60\nbind_ip = "+m.IP+"\n", nil)
		}
		r.withGateway(gatewayAddr, func(*gateway) { r.pass(nil); r.pass(nil) })
		if left := r.list(to); left != "" {
			r.t.Errorf("the destination has %s", left)
		}
	})
}
