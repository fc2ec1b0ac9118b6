package s3api_test

import (
	"cmp"
	"context"
	"encoding/base64"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/client/info"
	"apus/impl/multipart"
	"apus/impl/multipart/collector"
	"apus/impl/policy"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// addPolicy adds storage policy 1, which no container uses. other serves the requests for it.
func (w *world) addPolicy(other web.HandlerFunc) {
	first, second := *policy.Default().Default(), policy.Policy{Index: 1, Name: "other", Type: policy.Replication}
	policies, err := policy.NewSet([]policy.Policy{first, second})
	require.NoError(w.t, err)
	w.store.Policies = policies
	w.store.Proxy = web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		if req.Header.Get(swift.BackendStoragePolicyIndex) == "1" {
			return other(ctx, req)
		}
		return w.cluster(ctx, req)
	})
}

func TestPartsOfMisplacedManifestAreKept(t *testing.T) {
	for name, want := range map[string]int{"object": 1, "version": 1, "moved": 1, "unavailable": 1, "absent": 0} {
		for _, state := range []multipart.State{multipart.Completed, multipart.Open} {
			w, other := newWorld(t, "key/id/1"), newWorld(t)
			if name == "version" {
				w.enableVersioning()
				other.enableVersioning()
			}
			if name == "object" || name == "version" {
				other.syncManifest("key/id/1")
			}
			written := swift.TimestampOf(other.clock.Now()).Internal()
			if name == "version" {
				other.sync(upload.Object(), "newer")
			}
			w.addPolicy(func(ctx context.Context, req *web.Request) *web.Response {
				switch name {
				case "unavailable":
					return web.NewResponse(http.StatusServiceUnavailable)
				case "moved":
					w.syncManifest("key/id/1")
				}
				return other.cluster(ctx, req)
			})
			w.clock.Advance(2 * reclaimAge)
			r, err := w.store.Save(t.Context(), &multipart.Record{Upload: upload, State: state, Timestamp: written})
			require.NoError(t, err)
			_, err = collector.CollectNow(t.Context(), &multipart.Finder{Store: w.store}, r)
			assert.NoError(t, err, "%s, %s", name, state)
			var log strings.Builder
			w.host.Log = slog.New(slog.NewTextHandler(&log, nil))
			w.collect()
			assert.Len(t, w.Names(upload.Container), want, "%s, %s", name, state)
			if name == "unavailable" {
				assert.Contains(t, log.String(), "status 503", state)
				hint, err := w.store.ReadHint(t.Context(), upload.Name())
				assert.NoError(t, err)
				assert.NotNil(t, hint, state)
			}
		}
	}
}

// After a ring change, reads may reach none of the devices that have an old item.
func TestPartsAreKeptWhileListedItemIsOutOfReach(t *testing.T) {
	for name, item := range map[string]swift.Path{"manifest": upload.Object(), "marker": upload.Marker(), "bucket": upload.Object().Parent()} {
		for listed, want := range map[bool]int{true: 1, false: 0} {
			w := newWorld(t, "key/id/1")
			r := &multipart.Record{Upload: upload, State: multipart.Completed, Created: w.clock.Now()}
			if r.Timestamp = swift.TimestampOf(w.clock.Now()).Internal(); name == "marker" {
				r.State, r.Timestamp = multipart.Open, ""
			}
			w.store.Proxy = web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
				row := cmp.Or(item.Object, item.Container)
				switch _, p, _ := req.Swift(); {
				case p == item:
					return web.NewResponse(http.StatusNotFound)
				case p == item.Parent() && req.Query().Get("prefix") == row && req.Query().Get("marker") == "" && listed:
					return web.Plain(http.StatusOK, `[{"name": %q}]`, row)
				case p.IsAccount() && p.Account == item.Account:
					return web.Plain(http.StatusOK, "[]")
				}
				return w.cluster(ctx, req)
			})
			w.clock.Advance(2 * reclaimAge)
			_, err := w.store.Save(t.Context(), r)
			require.NoError(t, err)
			w.collect()
			assert.Len(t, w.Names(upload.Container), want, "%s, listed: %t", name, listed)
		}
	}
}

// The record does not name a version that container sync or a Python proxy has written.
func TestPartsAreKeptWhileListedVersionIsOutOfReach(t *testing.T) {
	w := newWorld(t, "key/id/1")
	w.enableVersioning()
	w.syncManifest("key/id/1")
	version := w.Names(versioned.ContainerOf(upload.Bucket))[0]
	w.sync(upload.Object(), "newer")
	w.store.Proxy = web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		if strings.HasSuffix(req.Path, version) {
			return web.NewResponse(http.StatusNotFound)
		}
		return w.proxy.Serve(ctx, req)
	})
	w.record(multipart.Completed)
	w.collect()
	require.Len(t, w.Names(upload.Container), 1)
}

// A newer write of the key does not show that a null version is gone.
func TestPartsAreKeptWhileArchivedNullVersionIsOutOfReach(t *testing.T) {
	for name, want := range map[string]int{"listed": 1, "a primary is down": 1, "never archived": 0} {
		w := newWorld(t, "key/id/1")
		w.syncManifest("key/id/1")
		stored, _ := w.Object(upload.Bucket + "/" + upload.Key)
		r := &multipart.Record{Upload: upload, State: multipart.Completed, Created: w.clock.Now()}
		r.Timestamp = multipart.Timestamp(stored.Header).Internal()
		if name == "listed" {
			w.enableVersioning()
		}
		w.sync(upload.Object(), "newer")
		w.enableVersioning()
		own := multipart.Timestamp(stored.Header).Inverted().Internal()
		w.store.Proxy = web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			if !strings.HasSuffix(req.Path, own) {
				return w.proxy.Serve(ctx, req)
			}
			resp := web.NewResponse(http.StatusNotFound)
			if name == "a primary is down" {
				resp.Header.Set(info.Incomplete, "true")
			}
			return resp
		})
		_, err := w.store.Save(t.Context(), r)
		require.NoError(t, err)
		w.collect()
		assert.Len(t, w.Names(upload.Container), want, name)
	}
}

func TestPartsOfMisplacedArchivedNullVersionAreKept(t *testing.T) {
	w, other := newWorld(t, "key/id/1"), newWorld(t)
	other.enableVersioning()
	other.syncManifest("key/id/1")
	r := &multipart.Record{Upload: upload, State: multipart.Completed, Created: other.clock.Now()}
	inverted, err := swift.ParseTimestamp(strings.TrimPrefix(other.Names(versioned.ContainerOf(upload.Bucket))[0], "\x00key\x00"))
	require.NoError(t, err)
	r.Timestamp = inverted.Inverted().Internal()
	other.sync(upload.Object(), "newer")
	w.clock.Advance(time.Minute)
	w.enableVersioning()
	w.sync(upload.Object(), "newer")
	w.addPolicy(other.cluster)
	_, err = w.store.Save(t.Context(), r)
	require.NoError(t, err)
	w.collect()
	require.Len(t, w.Names(upload.Container), 1)
}

func TestPartsAreKeptWhileLegacyArchiveIsOutOfReach(t *testing.T) {
	for age, want := range map[time.Duration]int{0: 1, 2 * time.Hour: 0} { // an older copy cannot be the manifest
		w := newWorld(t, "key/id/1")
		r := &multipart.Record{Upload: upload, State: multipart.Completed, Created: w.clock.Now()}
		r.Timestamp = swift.TimestampOf(r.Created).Internal()
		w.sync(upload.Object(), "newer")
		w.Container(upload.Bucket).Set("X-Container-Sysmeta-Versions-Location", "archive")
		w.store.Proxy = web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			switch _, p, _ := req.Swift(); {
			case p.Container != "archive":
				return w.cluster(ctx, req)
			case p.IsObject():
				return web.NewResponse(http.StatusNotFound)
			case req.Query().Get("marker") != "":
				return web.Plain(http.StatusOK, "[]")
			}
			return web.Plain(http.StatusOK, `[{"name": "003key/%s", "bytes": 100}]`, swift.TimestampOf(r.Created.Add(-age)).Internal())
		})
		_, err := w.store.Save(t.Context(), r)
		require.NoError(t, err)
		w.collect()
		assert.Len(t, w.Names(upload.Container), want, age)
	}
}

// A sweep would not queue the upload again, because its object is live.
func TestUnusedPartIsCollectedWhenManifestReappears(t *testing.T) {
	w := newWorld(t, "key/id/1", "key/id/2")
	w.syncManifest("key/id/1")
	r := &multipart.Record{Upload: upload, State: multipart.Completed, Created: w.clock.Now()}
	r.Timestamp = swift.TimestampOf(r.Created).Internal()
	_, err := w.store.Save(t.Context(), r)
	require.NoError(t, err)
	require.NoError(t, w.store.Queue(t.Context(), upload, false))
	reachable := w.store.Proxy
	w.store.Proxy = web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		if _, p, _ := req.Swift(); p == upload.Object() {
			return web.NewResponse(http.StatusNotFound)
		}
		return reachable.Serve(ctx, req)
	})
	w.collect()
	require.Len(t, w.Names(upload.Container), 2)
	hint, err := w.store.ReadHint(t.Context(), upload.Name())
	require.NoError(t, err)
	require.NotNil(t, hint)
	w.store.Proxy = reachable
	w.collect()
	require.Equal(t, []string{"key/id/1"}, w.Names(upload.Container))
}

func TestAuditSkipsPartsOfMisplacedManifest(t *testing.T) {
	part := "key/" + base64.URLEncoding.EncodeToString([]byte(uuid.Nil().String())) + "/1"
	w, other := newWorld(t, part), newWorld(t)
	w.addPolicy(other.cluster)
	containers := w.store.Proxy
	w.store.Proxy = web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		switch _, p, _ := req.Swift(); {
		case !p.IsAccount():
			return containers.Serve(ctx, req)
		case strings.Contains(req.RawQuery, "marker=bucket"):
			return web.Plain(http.StatusOK, "[]")
		}
		return web.Plain(http.StatusOK, `[{"name": %q}]`, upload.Container)
	})
	for _, want := range []int{1, 0} {
		found, err := collector.Audit(t.Context(), w.store, upload.Account, "")
		require.NoError(t, err)
		require.Len(t, found, want)
		other.syncManifest(part)
	}
}

func TestOrdinaryCollectionReadsNoOtherPolicy(t *testing.T) {
	for _, state := range []multipart.State{multipart.Completed, multipart.Aborted} {
		w := newWorld(t, "key/id/1")
		w.addPolicy(func(context.Context, *web.Request) *web.Response {
			return web.NewResponse(http.StatusServiceUnavailable)
		})
		r := &multipart.Record{Upload: upload, State: state}
		if state == multipart.Completed {
			r.Timestamp = swift.TimestampOf(w.clock.Now()).Internal()
			w.sync(upload.Object(), "newer")
		}
		_, err := w.store.Save(t.Context(), r)
		require.NoError(t, err)
		w.collect()
		require.Empty(t, w.Names(upload.Container), state)
	}
}
