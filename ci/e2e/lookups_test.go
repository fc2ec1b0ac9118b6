package e2e

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// flakyContainers stands between the container servers and their clients. While it is active, it fails some lookups of
// the container "bucket", and some writes to the queues of events, which leaves rows open.
type flakyContainers struct {
	active          atomic.Bool
	lookups, writes bursts
}

// bursts fails about a fifth of some requests. It fails several in a row, because a proxy tries each replica.
type bursts struct {
	isFailing atomic.Bool
	failed    atomic.Int64
}

func (b *bursts) fails() bool {
	chance := 0.06
	if b.isFailing.Load() {
		chance = 0.75
	}
	fails := rand.Float64() < chance
	if b.isFailing.Store(fails); fails {
		b.failed.Add(1)
	}
	return fails
}

func (f *flakyContainers) fails(r *http.Request) bool {
	switch {
	case !f.active.Load():
		return false
	case r.Method == http.MethodHead, r.Method == http.MethodGet:
		return strings.HasSuffix(r.URL.Path, "/AUTH_test/bucket") && f.lookups.fails()
	}
	return strings.Contains(r.URL.Path, "/.events/") && f.writes.fails()
}

// intercept moves the container servers of a stopped cluster to another address, and listens at those in the ring.
func (f *flakyContainers) intercept(t *testing.T, dir string) {
	const moved = "127.0.0.2"
	confs, err := filepath.Glob(filepath.Join(dir, "etc", "node*", "container-server.conf"))
	require.NoError(t, err)
	for _, conf := range confs {
		text := replaceInFile(t, conf, "bind_ip = 127.0.0.1", "bind_ip = "+moved+"\nring_ip = 127.0.0.1")
		port := portLine.FindStringSubmatch(text)[1]
		listener, err := net.Listen("tcp", "127.0.0.1:"+port)
		require.NoError(t, err)
		relay := relayTo(moved + ":" + port)
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if f.fails(r) {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			relay.ServeHTTP(w, r)
		})}
		go server.Serve(listener)
		t.Cleanup(func() { server.Close() })
	}
}

// replaceInFile returns the new text.
func replaceInFile(t *testing.T, name, from, to string) string {
	t.Helper()
	old, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Contains(t, string(old), from)
	text := strings.Replace(string(old), from, to, 1)
	require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	return text
}

const uploadedText = "content"

// The current version of a key is behind a link. A proxy that cannot look up the bucket must not take that link for the object.
func TestFailedLookupsRevealNoLink(t *testing.T) {
	if testing.Short() {
		t.Skip("waits until open rows of events are checked; run by make e2e")
	}
	const (
		minUploads = 20
		faultTime  = 20 * time.Second // an open row is first checked after 10 s
	)
	hook, flaky, dir := &webhook{}, &flakyContainers{}, filepath.Join(t.TempDir(), "aio")
	server := httptest.NewServer(hook)
	t.Cleanup(server.Close)
	startAIO(t, dir).stop(t)
	flaky.intercept(t, dir)
	a := startAIO(t, dir)
	s := login(t, a)
	a.mustS3(t, "PUT", "/bucket", "", "")
	a.mustS3(t, "PUT", "/bucket?versioning", "", enableVersioning)
	a.notify(t, "bucket", server.URL)

	versions := map[string]string{} // of the acknowledged uploads, by key
	reads := map[int]int{}          // by status
	for i, begun := 0, time.Now(); time.Since(begun) < faultTime || len(versions) < minUploads; i++ {
		require.LessOrEqual(t, i, 10*(len(versions)+minUploads), "hardly any upload succeeds")
		flaky.active.Store(i > 0) // the first round shows what healthy servers respond
		key := fmt.Sprint("key", i)
		status, h, _ := a.s3Request(t, "PUT", "/bucket/"+key, "", uploadedText)
		if status != http.StatusOK {
			require.Equal(t, http.StatusServiceUnavailable, status)
			continue
		}
		versions[key] = h.Get("X-Amz-Version-Id")
		require.NotEmpty(t, versions[key])
		s.do(t, "POST", "/bucket", fmt.Sprint("X-Container-Meta-Round: ", i), "") // the proxy forgets the bucket's settings
		for range 3 {
			reads[s.readCurrent(t, key, versions[key], "?symlink=get")]++
			reads[s.readCurrent(t, key, versions[key], "")]++
		}
	}
	flaky.active.Store(false)

	for key := range versions {
		hook.await(t, key)
	}
	events := hook.received()
	for _, e := range events {
		assert.Equal(t, len(uploadedText), e.Size, e.Key)
		assert.NotEmpty(t, e.VersionID, e.Key)
		if version, isAcknowledged := versions[e.Key]; isAcknowledged {
			assert.Equal(t, version, e.VersionID, e.Key)
		}
	}
	t.Logf("%d uploads, %d events, reads by status %v; the container servers have failed %d lookups and %d writes",
		len(versions), len(events), reads, flaky.lookups.failed.Load(), flaky.writes.failed.Load())
	require.NotZero(t, reads[http.StatusOK])
	require.NotZero(t, flaky.lookups.failed.Load())
}

// readCurrent checks the response to a GET of a key, unless that is 503, and returns its status. With ?symlink=get a
// client sees a link to the version's public name, but never the stored one to the versions container.
func (s *session) readCurrent(t *testing.T, key, version, query string) int {
	t.Helper()
	status, h, body := s.do(t, "GET", "/bucket/"+key+query, "", "")
	if status == http.StatusServiceUnavailable {
		return status
	}
	want := []any{http.StatusOK, version, uploadedText, ""}
	if query != "" {
		want = []any{http.StatusOK, version, "", "bucket/" + key + "?version-id=" + version}
	}
	assert.Equal(t, want, []any{status, h.Get("X-Object-Version-Id"), body, h.Get("X-Symlink-Target")}, key+query)
	return status
}
