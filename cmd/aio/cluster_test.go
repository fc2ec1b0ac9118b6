package aio_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"golang.org/x/sync/errgroup"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
)

// Clusters that run in parallel share no data, serve both APIs and log nothing.
func TestParallelClusters(t *testing.T) {
	t.Parallel()
	for name, cfg := range map[string]aio.Config{
		"default": {}, "eventual": {Consistency: aio.Eventual}, "coded": {ErasureCoding: "4+2", Encrypt: true},
		"account": {Users: []aio.User{{AccessKey: "mine:me_1", SecretKey: "se/cr+et"}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var log strings.Builder
			cfg.Buckets, cfg.Log = oneBucket(), &log
			c := aiotest.Start(t, cfg)
			owner(t, c).want(200, "PUT /bucket/"+name, "data")
			url, token := login(t, c)
			listing := anonymous(t, c).want(200, "GET "+strings.TrimPrefix(url, c.Endpoint)+"/bucket", "", "X-Auth-Token", token)
			require.Equal(t, name+"\n", listing.body)
			require.NoError(t, c.Close())
			require.Empty(t, log.String())
		})
	}
}

func TestStopAndStartNodes(t *testing.T) {
	t.Parallel()
	c := aiotest.Start(t, aio.Config{Nodes: 3, Consistency: aio.Strong, Buckets: oneBucket(), Log: io.Discard})
	s3 := owner(t, c)
	s3.want(200, "PUT /bucket/key", "old")
	require.NoError(t, c.StopNode(1))
	require.NoError(t, c.StopNode(1))
	s3.want(200, "PUT /bucket/key", "new")
	require.NoError(t, c.StopNode(2))
	s3.want(503, "GET /bucket/key", "")
	require.NoError(t, c.StartNode(1))
	require.NoError(t, c.StartNode(1))
	require.Equal(t, "new", s3.want(200, "GET /bucket/key", "").body)

	require.EqualError(t, c.StopNode(0), "there is no node 0; the nodes are 1 to 3")
	require.EqualError(t, c.StartNode(4), "there is no node 4; the nodes are 1 to 3")
	require.NoError(t, c.Close())
	require.ErrorContains(t, c.StartNode(2), "closed")
	<-c.Done()
}

// A strong cluster tolerates a stopped node from the start, in partitions that it has never used.
func TestStopNodeOfNewStrongCluster(t *testing.T) {
	t.Parallel()
	for _, coding := range []string{"", "2+2"} {
		c := aiotest.Start(t, aio.Config{Consistency: aio.Strong, ErasureCoding: coding, Log: io.Discard})
		require.NoError(t, c.StopNode(1))
		for i := range 8 {
			owner(t, c).want(200, fmt.Sprint("PUT /bucket-", i), "")
			owner(t, c).want(200, fmt.Sprint("PUT /bucket-", i, "/key"), "data")
		}
		require.NoError(t, c.Close())
	}
}

func TestRestartedNodesAreUsedAtOnce(t *testing.T) {
	t.Parallel()
	c := aiotest.Start(t, aio.Config{Nodes: 3, Buckets: oneBucket(), Log: io.Discard})
	for n := 1; n <= 3; n++ {
		require.NoError(t, c.StopNode(n))
		for i := range 15 { // more than error_suppression_limit
			owner(t, c).want(200, fmt.Sprint("PUT /bucket/", i), "data")
		}
		require.NoError(t, c.StartNode(n))
	}
}

// Close leaves no goroutine and no open file, and does not wait for a client's unused connection.
func TestClose(t *testing.T) {
	openFiles := func() int {
		entries, err := os.ReadDir("/proc/self/fd")
		require.NoError(t, err)
		return len(entries)
	}
	for _, dir := range []string{"", t.TempDir()} {
		before, goroutines := openFiles(), goleak.IgnoreCurrent()
		c := aiotest.Start(t, aio.Config{Dir: dir, Buckets: oneBucket(), Log: io.Discard})
		unused, err := net.Dial("tcp", strings.TrimPrefix(c.Endpoint, "http://"))
		require.NoError(t, err)
		owner(t, c).want(200, "PUT /bucket/key", strings.Repeat("x", 1<<20))
		owner(t, c).want(200, "GET /bucket/key", "")
		require.NoError(t, unused.SetDeadline(time.Now().Add(4*time.Second)))
		var closing errgroup.Group
		closing.Go(c.Close)
		_, err = unused.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF)
		require.NoError(t, errors.Join(unused.Close(), closing.Wait()))
		goleak.VerifyNone(t, goroutines)
		require.LessOrEqual(t, openFiles(), before, dir)
	}
}

// A download that the client has stopped reading does not hold up StopNode or Close for a minute.
func TestAbandonedDownload(t *testing.T) {
	t.Parallel()
	for _, stopped := range []int{0, 3} {
		c := aiotest.Start(t, aio.Config{Nodes: 3, Buckets: []aio.Bucket{{Name: "bucket", Anonymous: aio.AccessDownload}}})
		owner(t, c).want(200, "PUT /bucket/key", strings.Repeat("x", 32<<20)) // more than sockets buffer
		resp, err := c.Client().Get(c.Endpoint + "/bucket/key")
		require.NoError(t, err)
		defer resp.Body.Close()
		start := time.Now()
		for i := range stopped {
			require.NoError(t, c.StopNode(i+1))
		}
		require.NoError(t, c.Close())
		require.Less(t, time.Since(start), 30*time.Second)
		_, err = io.Copy(io.Discard, resp.Body)
		require.Error(t, err)
	}
}

func TestFaultPlan(t *testing.T) {
	t.Parallel()
	statuses := func(seed uint64) (all []int) {
		plan := "at 5s for 5s disk-full node1/d1\nat 5s for 5s disk-full node2/d2"
		c := aiotest.Start(t, aio.Config{Nodes: 3, Buckets: oneBucket(), Faults: plan, Seed: seed, Log: io.Discard})
		for i := range 16 {
			all = append(all, owner(t, c).do(fmt.Sprint("PUT /bucket/", i), "data").status)
		}
		return all
	}
	first := statuses(1)
	require.Subset(t, first, []int{200, 503})
	require.Equal(t, first, statuses(1))
	require.NotEqual(t, first, statuses(2))
}

// A failed start releases the directory; TestMain checks that it leaves no goroutines.
func TestStartOnBusyPort(t *testing.T) {
	t.Parallel()
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer busy.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	cfg := aio.Config{Dir: t.TempDir(), Reconfigure: true, Port: busy.Addr().(*net.TCPAddr).Port}
	_, err = aio.Start(ctx, cfg)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	cfg.Port = 0
	aiotest.Start(t, cfg)
}

// Reconfigure replaces the settings of a directory and keeps its data.
func TestReconfigure(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := aiotest.Start(t, aio.Config{
		Dir: dir, Reconfigure: true, Region: "one", Users: []aio.User{{AccessKey: "old_1", SecretKey: "s"}},
		Buckets: []aio.Bucket{{Name: "bucket", Anonymous: aio.AccessDownload}},
	})
	owner(t, c).want(200, "PUT /bucket/key", "data")
	_, token := login(t, c)
	require.NoError(t, c.Close())

	c = aiotest.Start(t, aio.Config{
		Dir: dir, Reconfigure: true, Region: "two", Users: []aio.User{{AccessKey: "new", SecretKey: "s"}},
		Bind: "localhost", TLS: true, Domains: []string{"s3.test"}, Buckets: oneBucket(),
	})
	require.Equal(t, "two", c.Region)
	require.Equal(t, "data", owner(t, c).want(200, "GET /key", "", "Host", "bucket.s3.test").body)
	client{t, c, "old_1", "s", "two"}.want(403, "GET /", "")
	client{t, c, "new", "s", "one"}.want(400, "GET /bucket", "")
	anonymous(t, c).want(401, "GET /v1/AUTH_test", "", "X-Auth-Token", token)
	anonymous(t, c).want(200, "GET /bucket/key", "")
	require.NoError(t, c.Close())

	ca := c.CACert
	c = aiotest.Start(t, aio.Config{Dir: dir, Reconfigure: true, TLS: true, Buckets: []aio.Bucket{{Name: "bucket", Anonymous: aio.AccessNone}}})
	require.Equal(t, ca, c.CACert)
	client{t, c, "minioadmin", "minioadmin", "any"}.want(200, "GET /bucket/key", "")
	anonymous(t, c).want(403, "GET /bucket/key", "")
}

// Without Reconfigure, settings are added to those of a directory, whose file is not modified.
func TestSettingsForOneRun(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	conf := filepath.Join(dir, "etc", "proxy-server.conf")
	first := aiotest.Start(t, aio.Config{Dir: dir, Log: io.Discard})
	require.Equal(t, []string{"test:tester", "testing", "minioadmin"}, []string{first.SwiftUser, first.SwiftKey, first.AccessKey})
	require.NoError(t, first.Close())
	before, err := os.ReadFile(conf)
	require.NoError(t, err)

	c := aiotest.Start(t, aio.Config{
		Dir: dir, Log: io.Discard, Buckets: []aio.Bucket{{Name: "bucket", Anonymous: aio.AccessPublic}},
	})
	require.Equal(t, first.Endpoint, c.Endpoint)
	for _, s3 := range []client{owner(t, c), anonymous(t, c)} {
		s3.want(200, "GET /bucket", "")
	}
	after, err := os.ReadFile(conf)
	require.NoError(t, err)
	require.Equal(t, string(before), string(after))
}

func TestReplacedUsersStayOut(t *testing.T) {
	t.Parallel()
	cfg := aio.Config{Dir: t.TempDir(), Nodes: 1, Log: io.Discard, Buckets: oneBucket()}
	c := aiotest.Start(t, cfg)
	require.True(t, c.HasBuiltInKeys())
	replaced := [][2]string{{"minioadmin", "minioadmin"}, {"admin:admin", "admin"}, {"test:tester", "testing"}}
	for _, user := range []aio.User{{AccessKey: "AKIA_1", SecretKey: "one"}, {AccessKey: "me", SecretKey: "two"}, {AccessKey: "me", SecretKey: "three"}} {
		_, token := login(t, c)
		for _, cfg.Users = range [][]aio.User{{user}, nil} {
			require.NoError(t, c.Close())
			c = aiotest.Start(t, cfg)
			require.False(t, c.HasBuiltInKeys())
			client{t, c, user.AccessKey, user.SecretKey, c.Region}.want(200, "GET /bucket", "")
			for _, keys := range replaced {
				client{t, c, keys[0], keys[1], c.Region}.want(403, "GET /", "")
			}
			anonymous(t, c).want(401, "GET /v1/AUTH_test", "", "X-Auth-Token", token)
		}
		replaced = append(replaced, [2]string{user.AccessKey, user.SecretKey})
	}
}

func TestOneNode(t *testing.T) {
	for name, cfg := range map[string]aio.Config{"eventual": {Consistency: aio.Eventual}, "strong": {}, "mild faults": {Faults: "mild"}} {
		t.Run(name, func(t *testing.T) {
			cfg.Nodes, cfg.Buckets = 1, oneBucket()
			c := aiotest.Start(t, cfg)
			s3 := owner(t, c)
			s3.want(200, "PUT /bucket?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
			first := s3.want(200, "PUT /bucket/key", "one", "If-None-Match", "*").header
			s3.want(200, "PUT /bucket/key", "two", "If-Match", first.Get("Etag"))
			s3.want(412, "PUT /bucket/key", "three", "If-Match", first.Get("Etag"))
			s3.multipart("/bucket/large", 1)
			require.NoError(t, c.StopNode(1))
			s3.want(503, "GET /bucket/key", "")
			require.NoError(t, c.StartNode(1))
			assert.Equal(t, "two", s3.want(200, "GET /bucket/key", "").body)
			assert.Equal(t, "one", s3.want(200, "GET /bucket/key?versionId="+first.Get("X-Amz-Version-Id"), "").body)
		})
	}
}
