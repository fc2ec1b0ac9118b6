package s3api_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/slo"
	"apus/impl/middleware/symlink"
	"apus/impl/middleware/versionedwrites"
	"apus/impl/multipart"
	"apus/impl/multipart/collector"
	"apus/impl/policy"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/archivetest"
	"apus/impl/web"
)

const (
	largeObject = "X-Static-Large-Object"
	syncTo      = "X-Container-Sync-To"
	reclaimAge  = 7 * 24 * time.Hour
)

var upload = multipart.Upload{Account: "a", Bucket: "bucket", Key: "key", ID: "id", Container: "bucket+segments"}

// world is an in-memory cluster that has the parts of upload.
type world struct {
	*archivetest.Store
	t     *testing.T
	host  *host.Host
	clock *filtertest.Clock
	proxy web.Handler
	store *multipart.Store
}

func newWorld(t *testing.T, parts ...string) *world {
	clock := filtertest.NewClock(1_500_000_000)
	w := &world{Store: archivetest.New(clock, upload.Bucket, upload.Container), t: t, clock: clock}
	w.host = &host.Host{Clock: clock, Log: slog.New(slog.DiscardHandler)}
	w.proxy = web.HandlerFunc(w.cluster)
	w.store = &multipart.Store{Proxy: w.proxy, Clock: clock, Policies: policy.Default()}
	w.store.NewRequest = func(method string, p swift.Path) *web.Request { return web.NewRequest(method, "/v1"+p.String()) }
	env := &middleware.Env{
		Host: w.host, Swift: &config.Swift{Limits: swift.DefaultLimits(), Policies: policy.Default()}, Info: middleware.NewCapabilities(),
	}
	file, err := config.Parse("[filter]\nallow_object_versioning = true", "test.conf")
	require.NoError(t, err)
	for _, build := range []middleware.Constructor{symlink.New, versionedwrites.New, slo.New} {
		filter, err := build(env, file.Section("filter"))
		require.NoError(t, err)
		w.proxy = filter(w.proxy)
	}
	for _, name := range parts {
		w.sync(upload.Path(name), "part")
	}
	return w
}

// cluster stores the header of large objects, which the in-memory store drops.
func (w *world) cluster(ctx context.Context, req *web.Request) *web.Response {
	resp := w.Serve(ctx, req)
	if req.Method == http.MethodPut && resp.OK() && req.Header.Get(largeObject) != "" {
		o, _ := w.Object(strings.TrimPrefix(req.Path, "/v1/a/"))
		o.Header.Set(largeObject, "True")
	}
	return resp
}

func (w *world) ok(req *web.Request) {
	w.t.Helper()
	got := filtertest.Do(w.proxy, req)
	require.Equal(w.t, 2, got.Status/100, "%s %s: %d %s", req.Method, req.Path, got.Status, got.Body)
}

func (w *world) enableVersioning() {
	w.ok(filtertest.Request("POST", "/v1/a/bucket", "X-Versions-Enabled", "true"))
}

// sync writes an object as container sync does: verbatim and without sysmeta.
func (w *world) sync(p swift.Path, body string, header ...string) {
	w.t.Helper()
	w.clock.Advance(time.Second)
	put := filtertest.Request("PUT", "/v1"+p.String(), header...)
	put.Header.Set("X-Timestamp", swift.TimestampOf(w.clock.Now()).Internal())
	put.Header.Set("Content-Type", "text/plain")
	put.Body, put.ContentLength, put.Verbatim = strings.NewReader(body), int64(len(body)), true
	w.ok(put)
}

func (w *world) syncManifest(parts ...string) {
	w.t.Helper()
	var rows []multipart.Row
	for _, name := range parts {
		rows = append(rows, multipart.Row{Name: "/" + upload.Container + "/" + name})
	}
	text, err := json.Marshal(rows)
	require.NoError(w.t, err)
	w.sync(upload.Object(), string(text), largeObject, "True")
}

// record stores the record of upload in a state.
func (w *world) record(state multipart.State) *multipart.Record {
	r, err := w.store.Save(w.t.Context(), &multipart.Record{Upload: upload, State: state})
	require.NoError(w.t, err)
	return r
}

// collect makes a pass without a grace period.
func (w *world) collect() {
	require.NoError(w.t, collector.New(w.host, w.store, collector.Config{}).Once(w.t.Context()))
}

// The listing row of a synced manifest has no slo_etag.
func TestPartsOfSyncedNoncurrentVersionAreKept(t *testing.T) {
	w := newWorld(t, "key/id/1", "key/id/2")
	w.enableVersioning()
	w.syncManifest("key/id/1")
	w.sync(upload.Object(), "newer")
	w.record(multipart.Completed)
	w.collect()
	require.Equal(t, []string{"key/id/1"}, w.Names(upload.Container))
}

func TestPlainVersionIsReadOnceForAllUploads(t *testing.T) {
	w := newWorld(t)
	w.enableVersioning()
	w.sync(upload.Object(), "older")
	older := "HEAD /a/^versions^bucket/" + strings.ReplaceAll(w.Names(versioned.ContainerOf(upload.Bucket))[0], "\x00", "^")
	w.sync(upload.Object(), "newer")
	finder := &multipart.Finder{Store: w.store}
	for _, id := range []string{"first", "second"} {
		w.Log = nil
		record := &multipart.Record{Upload: upload}
		record.ID = id
		_, err := finder.Find(t.Context(), record)
		require.NoError(t, err)
	}
	require.NotContains(t, w.Log, older)
}

// The source has replaced a manifest by one with more parts, and a client has deleted that version here.
func TestPartsOfVersionWithAnotherETagAreKept(t *testing.T) {
	w := newWorld(t, "key/id/1", "key/id/2")
	w.enableVersioning()
	w.syncManifest("key/id/1")
	w.sync(upload.Object(), "newer")
	finder := &multipart.Finder{Store: w.store}
	_, err := collector.CollectNow(t.Context(), finder, w.record(multipart.Completed))
	require.NoError(t, err)
	require.Equal(t, []string{"key/id/1"}, w.Names(upload.Container))
}

// syncDeletions deletes the parts that the source no longer has, as container sync does.
func (w *world) syncDeletions(source *world) {
	for _, name := range w.Names(upload.Container) {
		if _, exists := source.Object(upload.Container + "/" + name); !exists {
			req := filtertest.Request("DELETE", "/v1"+upload.Path(name).String())
			req.Verbatim = true
			w.ok(req)
		}
	}
}

func TestDestinationOfSyncKeepsPartsOfNoncurrentVersion(t *testing.T) {
	source, destination := newWorld(t, "key/id/1"), newWorld(t, "key/id/1")
	source.Set(upload.Container, syncTo, "//realm/cluster/a/bucket+segments")
	destination.enableVersioning()
	for _, w := range []*world{source, destination} {
		w.syncManifest("key/id/1")
		w.sync(upload.Object(), "newer")
	}
	source.record(multipart.Completed)
	source.collect()
	destination.syncDeletions(source)
	require.Equal(t, []string{"key/id/1"}, destination.Names(upload.Container))
}

func TestPartsThatNoDestinationCanUseAreDeleted(t *testing.T) {
	for state, to := range map[multipart.State]string{multipart.Aborted: "//realm/cluster/a/bucket+segments", multipart.Completed: ""} {
		w := newWorld(t, "key/id/1")
		w.Set(upload.Container, syncTo, to)
		w.record(state)
		w.collect()
		require.Empty(t, w.Names(upload.Container), state)
	}
}

// Two-way sync can write back the manifest of a local upload. A Python proxy completes an upload
// without changing its record.
func TestPartsOfLocalUploadAreKeptAfterTwoWaySync(t *testing.T) {
	for _, r := range []multipart.Record{{State: multipart.Completed}, {State: multipart.Aborted, InDoubt: true}, {State: multipart.Open}} {
		w := newWorld(t, "key/id/1", "key/id/2")
		r.Upload, r.Created = upload, w.clock.Now()
		w.syncManifest("key/id/1")
		w.enableVersioning()
		w.sync(upload.Object(), "newer")
		w.clock.Advance(2 * reclaimAge)
		record, err := w.store.Save(t.Context(), &r)
		require.NoError(t, err)
		_, err = collector.CollectNow(t.Context(), &multipart.Finder{Store: w.store}, record)
		require.NoError(t, err)
		assert.Equal(t, []string{"key/id/1"}, w.Names(upload.Container), r.State)
	}
}

func TestAbortOfOpenUploadReadsNoPlainVersion(t *testing.T) {
	for state, names := range map[multipart.State][]string{multipart.Open: {"key/id"}, multipart.Aborted: nil} {
		w := newWorld(t, names...)
		record := &multipart.Record{Upload: upload, State: state, Created: w.clock.Now()}
		w.enableVersioning()
		w.sync(upload.Object(), "older")
		older := "HEAD /a/^versions^bucket/" + strings.ReplaceAll(w.Names(versioned.ContainerOf(upload.Bucket))[0], "\x00", "^")
		w.sync(upload.Object(), "newer")
		w.Log = nil
		_, err := (&multipart.Finder{Store: w.store}).Find(t.Context(), record)
		require.NoError(t, err)
		require.NotContains(t, w.Log, older, state)
	}
}
