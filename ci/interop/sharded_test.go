package interop

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/ci/interop/peer"
	"apus/ci/tenants"
	"apus/impl/swift"
)

// shardedCluster has one storage node, an apus proxy and a Python proxy.
type shardedCluster struct {
	*peer.Cluster
	t        *testing.T
	bin      *peer.Binaries
	sessions map[peer.Implementation]*tenants.Session
	hasher   swift.Hasher
}

// TestShardedBySwift lets Python Swift's sharder finish one container and stop halfway through
// another. The node then runs apus, without a sharder: new writes and rows left in the roots
// must be listed. When the sharder runs again it finishes, and both proxies return the same
// listing.
func TestShardedBySwift(t *testing.T) {
	x := newShardedCluster(t)
	containers := []string{"/done", "/half"}
	var names []string
	for i := range 12 {
		names = append(names, fmt.Sprintf("o%02d", i))
	}
	for i, container := range containers {
		x.do("PUT", container, 201)
		for _, name := range names {
			x.do("PUT", container+"/"+name, 201)
		}
		x.expectListing(peer.Apus, container, names)
		db := files(t, x.Dir, x.hasher.Hash(swift.Path{Account: "AUTH_test", Container: container[1:]}).String()+".db")
		x.run(peer.PythonSwift, "manage-shard-ranges", db[0], "find_and_replace", strconv.Itoa(4>>i), "--enable", "--force")
	}
	x.pass(peer.PythonSwift, "container-sharder")
	x.End(0, false)
	require.NoError(t, x.Begin(t.Context(), 0, peer.Apus))

	for i, container := range containers {
		require.Equal(t, []string{"sharded", "sharding"}[i], x.direct("HEAD", container, "X-Backend-Sharding-State"))
		x.do("HEAD", container, 204) // refreshes the cached state
		x.do("PUT", container+"/a", 201)
		x.do("PUT", container+"/z", 201)
		x.do("DELETE", container+"/o01", 204)
		x.do("DELETE", container+"/o10", 204)
		x.direct("PUT", container+"/o05.root", "")
		x.direct("DELETE", container+"/o02", "")
		x.direct("DELETE", container+"/o11", "")
	}
	names = []string{"a", "o00", "o03", "o04", "o05", "o05.root", "o06", "o07", "o08", "o09", "z"}
	for _, container := range containers {
		x.expectListing(peer.Apus, container, names)
		x.do("DELETE", container, 409)
	}
	for range 2 { // a shard may be replicated before the root
		x.pass(peer.Apus, "container-replicator")
	}
	x.expectListing(peer.PythonSwift, "/done", names)
	require.Equal(t, strconv.Itoa(len(names)), x.direct("HEAD", "/done", "X-Container-Object-Count"))

	x.pass(peer.PythonSwift, "container-sharder")
	require.Equal(t, "sharded", x.direct("HEAD", "/half", "X-Backend-Sharding-State"))
	for _, m := range implementations {
		x.expectListing(m, "/half", names)
	}
}

func newShardedCluster(t *testing.T) *shardedCluster {
	b, dir := requireInterop(t)
	c, err := peer.Up(t.Context(), b, ports(), peer.Plan{Dir: dir, Storage: []peer.Implementation{peer.PythonSwift}, Proxies: implementations[:], Replicas: 1})
	require.NoError(t, err)
	t.Cleanup(func() {
		if c.Down(); t.Failed() {
			t.Log(c.Logs())
		}
	})
	x := &shardedCluster{Cluster: c, t: t, bin: b, sessions: map[peer.Implementation]*tenants.Session{}}
	x.hasher, err = swift.NewHasher("", c.Layout.HashSuffix)
	require.NoError(t, err)
	for i, m := range implementations {
		x.sessions[m], err = tenants.Login(c.Auth[i], "test:tester", "testing")
		require.NoError(t, err)
	}
	server, err := os.ReadFile(filepath.Join(c.Layout.Nodes[0].ConfDir, "container-server.conf"))
	require.NoError(t, err)
	client := filepath.Join(dir, "client.conf")
	require.NoError(t, os.WriteFile(client, []byte("[DEFAULT]\nswift_dir = "+c.Layout.Nodes[0].SwiftDir+`
[pipeline:main]
pipeline = catch_errors proxy-server
[filter:catch_errors]
use = egg:swift#catch_errors
[app:proxy-server]
use = egg:swift#proxy
account_autocreate = true
`), 0o600))
	// Separate files, because a replicator leaves shards alone if its file configures a sharder.
	for daemon, options := range map[string]string{
		"container-replicator": "", "container-sharder": "cleave_batch_size = 3\ninternal_client_conf_path = " + client + "\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, daemon+".conf"), []byte(string(server)+"\n["+daemon+"]\n"+options), 0o600))
	}
	return x
}

func (x *shardedCluster) run(m peer.Implementation, name string, args ...string) {
	x.t.Helper()
	command(x.t, slices.Concat(x.bin.Command(m, x.Layout.Nodes[0].SwiftDir, name), args)...)
}

func (x *shardedCluster) pass(m peer.Implementation, daemon string) {
	x.t.Helper()
	x.run(m, daemon, filepath.Join(x.Dir, daemon+".conf"), "once", "-v")
}

// do sends a request to the apus proxy.
func (x *shardedCluster) do(method, path string, want int) {
	x.t.Helper()
	status, _, body, err := x.sessions[peer.Apus].Try(method, path, "", "")
	require.NoError(x.t, err)
	require.Equal(x.t, want, status, "%s %s: %s", method, path, body)
}

// direct sends a request to the server of a root container, and returns a header of the response.
func (x *shardedCluster) direct(method, path, header string) string {
	x.t.Helper()
	rings, err := x.Layout.Rings()
	require.NoError(x.t, err)
	container, _, _ := strings.Cut(path[1:], "/")
	root := tenants.ReplicaURLs(rings["container"], x.hasher, x.sessions[peer.Apus], "/"+container)[0]
	status, h, body, err := (&tenants.Session{Storage: root}).Try(method, path[1+len(container):],
		"X-Size: 0|X-Content-Type: text/plain|X-Etag: "+swift.EmptyMD5+"|X-Timestamp: "+swift.TimestampOf(time.Now()).Internal(), "")
	require.NoError(x.t, err)
	require.Equal(x.t, 2, status/100, "%s %s: %d %s", method, path, status, body)
	return h.Get(header)
}

func (x *shardedCluster) expectListing(proxy peer.Implementation, container string, names []string) {
	x.t.Helper()
	_, _, body, err := x.sessions[proxy].Try("GET", container, "", "")
	require.NoError(x.t, err)
	require.Equal(x.t, names, strings.Fields(body), "%s through the proxy of %s", container, proxy)
}
