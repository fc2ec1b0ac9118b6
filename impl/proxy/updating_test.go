package proxy

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
)

func TestNamespacesOf(t *testing.T) {
	for name, tc := range map[string]struct {
		shards []shard
		want   map[string]string // container by object name
	}{
		"bounds":     {[]shard{{"s/1", "", "f"}, {"s/2", "f", ""}}, map[string]string{"\x00a": "1", "f": "1", "f\x00": "2", "z": "2"}},
		"gaps":       {[]shard{{"s/1", "c", "f"}, {"s/2", "k", "p"}}, map[string]string{"c": "root", "d": "1", "g": "root", "p": "2", "q": "root"}},
		"sub-shards": {[]shard{{"s/1", "", "c"}, {"s/2", "c", "f"}, {"s/old", "", "f"}, {"s/3", "f", ""}}, map[string]string{"a": "1", "d": "2", "g": "3"}},
		"half split": {[]shard{{"s/1", "", "c"}, {"s/old", "", ""}}, map[string]string{"a": "1", "d": "old"}},
	} {
		n := namespacesOf(swift.Path{Account: "a", Container: "root"}, tc.shards)
		for object, want := range tc.want {
			got, ok := n.Find(object)
			require.True(t, ok, "%s: %q", name, object)
			require.Equal(t, want, got.Container, "%s: %q", name, object)
		}
	}
}

// shardedRoot makes every container a sharded root. The second shard has a name that needs quoting, as
// those of a versions container do.
func (c *cluster) shardedRoot() {
	c.scriptExisting(swift.BackendShardingState, "sharded")
	c.on("object PUT", 201)
	c.scripts["container GET"] = func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(swift.BackendRecordType, "shard")
		_, _ = io.WriteString(w, `[{"name":".shards_a/c-1","lower":"","upper":"m"},{"name":".shards_a/\u0000c 2","lower":"m","upper":""}]`)
	}
}

// updated sends a write and returns the shard that the object servers are instructed to
// update.
func (c *cluster) updated(t *testing.T, method, object string) string {
	c.do(t, method, "/v1/a/c/"+object, "")
	requests := c.requestsTo("object", method)
	require.NotEmpty(t, requests)
	return requests[len(requests)-1].header.Get("X-Backend-Quoted-Container-Path")
}

func TestUpdatesGoToShards(t *testing.T) {
	run(t, "", func(t *testing.T, c *cluster) {
		c.shardedRoot()
		for _, method := range []string{"PUT", "POST", "DELETE"} {
			require.Equal(t, ".shards_a/c-1", c.updated(t, method, "m"))
			require.Equal(t, ".shards_a/%00c%202", c.updated(t, method, "n"))
		}
		require.Len(t, c.requestsTo("container", "GET"), 2, "one fetch, from a majority")
		entry, _ := c.cache.Get(t.Context(), "shard-updating-v2/a/c")
		require.JSONEq(t, `[["", ".shards_a/c-1"], ["m", ".shards_a/\u0000c 2"]]`, string(entry), "Python proxies read this entry")

		time.Sleep(time.Hour + time.Second)
		c.on("container GET", 503)
		require.Empty(t, c.updated(t, "PUT", "n"), "the root takes the update")
	})
}

func TestCommonShards(t *testing.T) {
	parent, first, second := shard{"s/old", "", ""}, shard{"s/1", "", "f"}, shard{"s/2", "f", ""}
	for name, tc := range map[string]struct {
		lists [][]shard
		want  []shard
	}{
		"one replica knows the split":  {[][]shard{{first, second, parent}, {parent}, {parent}}, []shard{parent}},
		"two replicas know the split":  {[][]shard{{parent}, {first, second, parent}, {first, second}}, []shard{first, second, parent}},
		"one replica knows new bounds": {[][]shard{{{"s/2", "", ""}}, {first, second}, {first, second}}, []shard{first, second}},
		"no agreement":                 {[][]shard{{parent}, {first, second}}, nil},
	} {
		require.Equal(t, tc.want, commonShards(tc.lists, 2), name)
	}
}

func TestConcurrentMissesFetchNamespacesOnce(t *testing.T) {
	run(t, "", func(t *testing.T, c *cluster) {
		c.shardedRoot()
		respond := c.scripts["container GET"]
		c.scripts["container GET"] = func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(100 * time.Millisecond)
			respond(w, r)
		}
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() { c.do(t, "PUT", "/v1/a/c/a", "") })
		}
		wg.Wait()
		require.Len(t, c.requestsTo("container", "GET"), 2)
		for _, put := range c.requestsTo("object", "PUT") {
			require.Equal(t, ".shards_a/c-1", put.header.Get("X-Backend-Quoted-Container-Path"))
		}
	})
}

func TestIncompleteNamespacesExpireSoon(t *testing.T) {
	run(t, "", func(t *testing.T, c *cluster) {
		c.shardedRoot()
		c.scripts["container GET"] = func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(swift.BackendRecordType, "shard")
			_, _ = io.WriteString(w, `[{"name":".shards_a/c-1","lower":"","upper":"m"}]`)
		}
		require.Empty(t, c.updated(t, "PUT", "n"))
		c.shardedRoot()
		require.Empty(t, c.updated(t, "PUT", "n"))
		time.Sleep(recheckProvisional + time.Second)
		require.NotEmpty(t, c.updated(t, "PUT", "n"))
	})
}

func TestUpdatingShardWithoutCache(t *testing.T) {
	run(t, "recheck_updating_shard_ranges = 0\n", func(t *testing.T, c *cluster) {
		c.shardedRoot()
		require.Equal(t, ".shards_a/c-1", c.updated(t, "PUT", "a"))
		c.updated(t, "PUT", "b")
		requests := c.requestsTo("container", "GET")
		require.Len(t, requests, 4)
		q, err := url.ParseQuery(requests[3].query)
		require.NoError(t, err)
		require.Equal(t, url.Values{"format": {"json"}, "states": {"updating"}, "includes": {"b"}}, q)
	})
}

func TestUpdateVerbIsSplitByShard(t *testing.T) {
	run(t, "", func(t *testing.T, c *cluster) {
		c.shardedRoot()
		c.on("container UPDATE", 202)
		const rows = `[{"name":"a","size":1},{"name":"z"},{"name":"b"}]`
		private := []string{"X-Backend-Allow-Private-Methods", "True", "X-Backend-Storage-Policy-Index", "0"}
		require.Equal(t, 202, c.do(t, "UPDATE", "/v1/a/c", rows, private...).status)
		updates := c.requestsTo("container", "UPDATE")
		require.Len(t, updates, 6)
		for _, u := range updates {
			want := `[{"name":"z"}]`
			if strings.HasSuffix(u.path, "/.shards_a/c-1") {
				want = `[{"name":"a","size":1},{"name":"b"}]`
			}
			require.Equal(t, want, u.body, u.path)
		}
		c.on("container UPDATE", 507)
		require.Equal(t, 503, c.do(t, "UPDATE", "/v1/a/c", rows, private...).status)
	})
}
