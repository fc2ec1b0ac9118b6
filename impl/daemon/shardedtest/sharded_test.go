// Package shardedtest tests the daemons and tools that read containers, on containers that the
// container-sharder has split.
package shardedtest

import (
	"bytes"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/tools"
	"apus/impl/tools/accountaudit"
	"apus/impl/tools/healthreport"
	"apus/impl/tools/layout"
	"apus/sim/trial"
)

const (
	account   = "/v1/AUTH_a"
	container = account + "/c"
	objects   = 6
	day       = 24 * time.Hour
)

var root = swift.Path{Account: "AUTH_a", Container: "c"}

type fixture struct {
	*trial.Cluster
	t *testing.T
}

// withContainer runs test on a container that has objects and no shards yet.
func withContainer(t *testing.T, test func(*testing.T, *fixture)) {
	tune := func(l *layout.Cluster) {
		l.PartPower, l.Policies = 2, []layout.Policy{{Name: "gold", Replicas: 3}, {Name: "silver", Replicas: 3}}
	}
	trial.Run(t, 3, tune, func(t *testing.T, c *trial.Cluster) {
		f := &fixture{c, t}
		c.Must("PUT", container, "")
		f.each("PUT")
		test(t, f)
	})
}

func (f *fixture) each(method string) {
	for i := range objects {
		f.Must(method, fmt.Sprint(container, "/o", i), "")
	}
}

// idle lets time pass. Under -short the servers are stopped meanwhile, since days of their periodic work take long.
func (f *fixture) idle(d time.Duration) {
	if testing.Short() {
		servers := []daemon.Kind{daemon.AccountServer, daemon.ContainerServer, daemon.ObjectServer}
		f.Proxy.Stop(daemon.ProxyServer)
		defer f.Proxy.Start(daemon.ProxyServer)
		for _, m := range f.Nodes {
			m.Stop(servers...)
			defer m.Start(servers...)
		}
	}
	time.Sleep(d)
}

func (f *fixture) state(p swift.Path) string {
	return f.Direct(f.Nodes[0], "container", "HEAD", p).Header.Get(swift.BackendShardingState)
}

// shard runs the sharders until p is sharded and has the counts of its shards.
func (f *fixture) shard(p swift.Path) {
	f.t.Helper()
	f.Pass(trial.Split+"cleave_batch_size = 10", daemon.ContainerSharder, daemon.ContainerSharder)
	require.Equal(f.t, "sharded", f.state(p))
}

// count returns the object count that the account has for its containers.
func (f *fixture) count(target string) string {
	f.Pass("", daemon.ContainerUpdater)
	return f.Must("HEAD", target, "").Header.Get("X-Account-Object-Count")
}

// databases returns the container database files of a node.
func databases(fsys host.FS, dir string) (files []string) {
	entries, _ := fsys.ReadDir(dir) // a missing directory is empty
	for _, e := range entries {
		if name := path.Join(dir, e.Name()); e.Type()&fs.ModeDir != 0 {
			files = append(files, databases(fsys, name)...)
		} else if path.Ext(name) == ".db" {
			files = append(files, name)
		}
	}
	return files
}

func (f *fixture) run(tool func(*host.Host, tools.Std) int) (code int, out string) {
	var b bytes.Buffer
	code = tool(f.Proxy.Host("apus"), tools.Std{Dir: "/", In: strings.NewReader(""), Out: &b, Err: &b})
	return code, b.String()
}

func TestRecreatedWithAnotherPolicy(t *testing.T) {
	withContainer(t, func(t *testing.T, f *fixture) {
		f.shard(root)
		require.Equal(t, fmt.Sprint(objects), f.count(account))
		f.each("DELETE")
		f.shard(root)
		f.Must("DELETE", container, "")
		time.Sleep(time.Second)
		f.Must("PUT", container, "", "X-Storage-Policy", "silver")
		f.each("PUT")
		f.Pass("", daemon.ContainerReplicator, daemon.ContainerReplicator)
		f.shard(root)
		require.Equal(t, fmt.Sprint(objects), f.count(account))
	})
}

// A row of another policy is queued under the root's name once it has been cleaved.
func TestMisplacedObjectIsReconciled(t *testing.T) {
	withContainer(t, func(t *testing.T, f *fixture) {
		object, at := swift.Path{Account: root.Account, Container: root.Container, Object: "o1x"}, swift.TimestampOf(f.Proxy.Clock.Now()).Normal()
		for _, m := range f.Nodes {
			common := []string{"X-Timestamp", at, swift.BackendStoragePolicyIndex, "1"}
			require.Equal(t, 201, f.Direct(m, "object-1", "PUT", object, append(common, "Content-Type", "a/b", "Content-Length", "0")...).Status)
			require.Equal(t, 201, f.Direct(m, "container", "PUT", object,
				append(common, "X-Size", "0", "X-Content-Type", "a/b", "X-Etag", swift.EmptyMD5)...).Status)
		}
		f.shard(root)
		require.Equal(t, 404, f.Do("HEAD", container+"/o1x", "").Status)
		f.Pass("", daemon.ContainerReplicator, daemon.ContainerUpdater, daemon.ContainerReconciler)
		f.Must("HEAD", container+"/o1x", "")
		require.Contains(t, f.Must("GET", container, "").Body, "o1x")
	})
}

// The reaper empties the shards, and the sharder and the replicator then remove their databases.
func TestReapedAccountLeavesNoShards(t *testing.T) {
	withContainer(t, func(t *testing.T, f *fixture) {
		f.shard(root)
		f.count(account)
		f.Must("DELETE", account, "")
		f.Pass("", daemon.AccountReaper)
		f.shard(root)
		f.Pass("", daemon.AccountReaper)
		require.Equal(t, 404, f.Direct(f.Nodes[0], "container", "HEAD", root).Status)
		left := func() []string { return databases(f.Nodes[0].FS(), "/srv/node/d1/containers") }
		for week := 0; len(left()) > 1; week++ { // the container of the decision logs stays
			require.Less(t, week, 6, left())
			f.idle(8 * day)
			f.Pass(trial.Collapse, daemon.ContainerSharder, daemon.ContainerSharder)
			f.Pass("", daemon.ContainerUpdater, daemon.ContainerReplicator)
		}
	})
}

func TestShardedExpirerQueue(t *testing.T) {
	withContainer(t, func(t *testing.T, f *fixture) {
		queue, expiring := swift.Path{Account: ".expiring_objects", Container: "0946684800"}, 8
		for i := range expiring { // rows of one queue container, as swift-container-deleter writes them
			name := fmt.Sprint("e", i)
			f.Must("PUT", container+"/"+name, "")
			row := queue
			row.Object = fmt.Sprint(f.Proxy.Clock.Now().Unix()+3600, "-AUTH_a/c/", name)
			for _, m := range f.Nodes {
				require.Equal(t, 201, f.Direct(m, "container", "PUT", row, "X-Timestamp", swift.TimestampOf(f.Proxy.Clock.Now()).Normal(),
					"X-Size", "0", "X-Content-Type", "application/async-deleted", "X-Etag", swift.EmptyMD5).Status)
			}
		}
		f.shard(queue)
		f.count(account)
		time.Sleep(2 * time.Hour)
		f.Pass("", daemon.ObjectExpirer)
		require.NotContains(t, f.Must("GET", container, "").Body, "e")
		f.shard(queue)
		f.Pass("", daemon.ObjectExpirer)
		require.Equal(t, 404, f.Direct(f.Nodes[0], "container", "HEAD", queue).Status)
	})
}

const versioningProxy = `[DEFAULT]
bind_ip = 10.0.1.1
bind_port = 8080
[pipeline:main]
pipeline = gatekeeper versioned_writes symlink proxy-server
[filter:gatekeeper]
use = egg:swift#gatekeeper
[filter:versioned_writes]
use = egg:swift#versioned_writes
allow_object_versioning = true
[filter:symlink]
use = egg:swift#symlink
[app:proxy-server]
use = egg:swift#proxy
account_autocreate = true
`

// The versions container has a reserved name, and so have its shards.
func TestShardedVersions(t *testing.T) {
	withContainer(t, func(t *testing.T, f *fixture) {
		f.Proxy.Stop(daemon.ProxyServer)
		time.Sleep(time.Minute) // the client drops its idle connections
		f.Proxy.Write("/etc/swift/proxy-server.conf", versioningProxy)
		f.Proxy.Start(daemon.ProxyServer)
		const versioned = account + "/v"
		hidden := swift.Path{Account: root.Account, Container: "\x00versions\x00v"}
		f.Must("PUT", versioned, "", "X-Versions-Enabled", "true")
		var ids []string
		put := func() {
			ids = append(ids, f.Must("PUT", versioned+"/o", fmt.Sprint(len(ids))).Header.Get("X-Object-Version-Id"))
		}
		for range 4 {
			put()
		}
		f.shard(hidden)
		put()
		require.Equal(t, len(ids), strings.Count(f.Must("GET", versioned+"?versions&format=json", "").Body, "version_id"))
		for i, id := range slices.Backward(ids) {
			require.Equal(t, fmt.Sprint(i), f.Must("GET", versioned+"/o?version-id="+id, "").Body)
			require.Equal(t, 409, f.Do("DELETE", versioned, "").Status)
			f.Must("DELETE", versioned+"/o?version-id="+id, "")
		}
		f.shard(hidden)
		f.Must("DELETE", versioned, "")
	})
}

func TestAccountAuditFollowsShards(t *testing.T) {
	withContainer(t, func(t *testing.T, f *fixture) {
		f.shard(root)
		f.count(account)
		_, out := f.run(func(h *host.Host, std tools.Std) int {
			return accountaudit.Run(t.Context(), h, []string{"AUTH_a"}, std)
		})
		require.Regexp(t, fmt.Sprint(`Objects checked: +`, objects, `\n`), out)
		require.NotRegexp(t, "Bad|missing|agree|Missing|Mismatch", out)
	})
}

// With two files, the health report names a sharding that has stopped, and the auditor reads both.
func TestStoppedSharding(t *testing.T) {
	withContainer(t, func(t *testing.T, f *fixture) {
		f.Pass(trial.Split+"cleave_batch_size = 1", daemon.ContainerSharder)
		require.Equal(t, "sharding", f.state(root))
		report := func() string {
			f.Pass("", daemon.ContainerAuditor, daemon.ContainerReplicator)
			_, out := f.run(func(h *host.Host, std tools.Std) int { return healthreport.Run(t.Context(), h, nil, std) })
			return out
		}
		require.NotContains(t, report(), "sharding")
		f.idle(3 * day)
		require.Regexp(t, `has not finished sharding.*\n +path: /srv/node/d1/containers/.*\n.*AUTH_a/c`, report())

		hash, m := f.Swift.Hasher.Hash(root), f.Nodes[0]
		retiring := fmt.Sprintf("/containers/%d/%s/%s/%[3]s.db", f.Rings["container"].Partition(hash), hash.Suffix(), hash)
		file, err := m.FS().OpenFile("/srv/node/d1"+retiring, host.ReadWrite, 0)
		require.NoError(t, err)
		info, err := file.Stat()
		require.NoError(t, err)
		require.NoError(t, file.Truncate(info.Size()-1))
		require.NoError(t, file.Close())
		f.Pass("", daemon.ContainerAuditor)
		require.Len(t, databases(m.FS(), "/srv/node/d1/quarantined"), 2)
	})
}
