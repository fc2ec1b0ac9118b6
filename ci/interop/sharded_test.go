package interop

import (
	"bytes"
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

// shardedCluster has a replica on each storage node, an apus proxy and a Python proxy.
type shardedCluster struct {
	*peer.Cluster
	t        *testing.T
	bin      *peer.Binaries
	sessions map[peer.Implementation]*tenants.Session
	hasher   swift.Hasher
}

// TestShardedBySwift lets Python Swift's sharder finish one container and stop halfway through
// another. The node then runs apus, without a sharder: new writes and rows left in the roots
// must be listed. Then the sharder of apus finishes, and both proxies return the same listing.
func TestShardedBySwift(t *testing.T) {
	skipIfShort(t)
	x := newShardedCluster(t, []peer.Implementation{peer.PythonSwift})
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
	// A replicator leaves shards alone if its file configures a sharder.
	both, err := os.ReadFile(x.SharderConf(0))
	require.NoError(t, err)
	alone, _, _ := bytes.Cut(both, []byte("[container-sharder]"))
	conf := filepath.Join(x.Dir, "replicator.conf")
	require.NoError(t, os.WriteFile(conf, alone, 0o600))
	for range 2 { // a shard may be replicated before the root
		x.run(peer.Apus, "container-replicator", conf, "once")
	}
	x.expectListing(peer.PythonSwift, "/done", names)
	require.Equal(t, strconv.Itoa(len(names)), x.direct("HEAD", "/done", "X-Container-Object-Count"))

	x.pass(peer.Apus, "container-sharder")
	require.Equal(t, "sharded", x.direct("HEAD", "/half", "X-Backend-Sharding-State"))
	for _, m := range implementations {
		x.expectListing(m, "/half", names)
	}
}

func newShardedCluster(t *testing.T, storage []peer.Implementation, sharder ...string) *shardedCluster {
	b, dir := requireInterop(t)
	c, err := peer.Up(t.Context(), b, peer.Plan{Dir: dir, Storage: storage, Proxies: implementations[:], Replicas: len(storage), Tune: peer.WaitForAllReplicas})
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
	require.NoError(t, c.ConfigureSharding(t.Context(), append(sharder, "cleave_batch_size = 3")...))
	return x
}

func (x *shardedCluster) run(m peer.Implementation, name string, args ...string) string {
	x.t.Helper()
	return command(x.t, slices.Concat(x.bin.Command(m, x.Layout.Nodes[0].SwiftDir, name), args)...)
}

// pass runs a daemon once on each node.
func (x *shardedCluster) pass(m peer.Implementation, daemon string) {
	x.t.Helper()
	for node := range x.Layout.Nodes {
		x.passOn(node, m, daemon)
	}
}

func (x *shardedCluster) passOn(node int, m peer.Implementation, daemon string) {
	x.t.Helper()
	out := x.run(m, daemon, x.SharderConf(node), "once", "-v")
	require.NotRegexp(x.t, "ERROR|Traceback", out, "the %s of %s on node %d", daemon, m, node+1)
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
