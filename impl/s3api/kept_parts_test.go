package s3api

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/info"
	"apus/impl/host"
	"apus/impl/middleware/filtertest"
	"apus/impl/multipart"
	"apus/impl/multipart/collector"
	"apus/impl/web"
)

// collectThrough is collect with a function that may change what the collector reads.
func (w *world) collectThrough(change func(*web.Request, *web.Response) *web.Response) {
	store := w.daemonStore()
	proxy := store.Proxy
	store.Proxy = web.HandlerFunc(func(ctx context.Context, r *web.Request) *web.Response { return change(r, proxy.Serve(ctx, r)) })
	h := &host.Host{Clock: w.clock, Log: slog.New(slog.DiscardHandler)}
	for range 3 {
		_ = collector.New(h, store, collector.Config{Grace: testGrace, ReclaimAge: 7 * day}).Once(context.Background())
		w.clock.Advance(testGrace)
	}
}

// The only copy of a manifest may be on the node that is down.
func TestPartsAreKeptWhilePrimaryIsDown(t *testing.T) {
	for name, prepare := range map[string]func(w *world){
		"aborted after a failed Complete": func(w *world) {
			list, id := w.uploadParts("/bucket/key", nil, "part")
			w.Fail = func(r *web.Request) int {
				if r.Method == http.MethodPut && r.Path == "/v1/a/bucket/key" {
					return http.StatusServiceUnavailable
				}
				return 0
			}
			w.fails("ServiceUnavailable", "POST", "/bucket/key?uploadId="+id, list)
			w.Fail = nil
			w.ok("DELETE", "/bucket/key?uploadId="+id, "")
		},
		"older than reclaim_age": func(w *world) {
			w.upload("/bucket/key", nil, "part")
			filtertest.Do(w.Store, filtertest.Request("DELETE", "/v1/a/bucket/key"))
			w.clock.Advance(8 * day)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "", "bucket")
			prepare(w)
			w.collectThrough(func(_ *web.Request, resp *web.Response) *web.Response {
				resp.Header.Set(info.Incomplete, "true")
				return resp
			})
			w.wantParts("part")
			w.collect()
			w.wantParts()
		})
	}
}

func TestPartsOfExpiredObjectAreKeptUntilItIsDeleted(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.upload("/bucket/key", nil, "part")
	w.collectThrough(func(r *web.Request, resp *web.Response) *web.Response {
		if r.Path != "/v1/a/bucket/key" || r.Header.Get("X-Backend-Open-Expired") != "" {
			return resp
		}
		resp.Discard()
		return filtertest.Response(http.StatusNotFound, "", "X-Backend-Timestamp", resp.Header.Get("X-Timestamp"))
	})
	w.wantParts("part")
}

// A Python proxy completes an upload without updating its record.
func TestPartsOfUnlistedCurrentVersionAreKept(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket?versioning", keepVersions)
	list, id := w.uploadParts("/bucket/key", nil, "part")
	store := w.daemonStore()
	open, err := store.Load(t.Context(), multipart.Upload{Account: "a", Bucket: "bucket", Key: "key", ID: id, Container: "bucket+segments"})
	w.ok("POST", "/bucket/key?uploadId="+id, list)
	if err == nil {
		_, err = store.Save(t.Context(), open)
	}
	if err != nil {
		t.Fatal(err)
	}
	w.collectThrough(func(r *web.Request, resp *web.Response) *web.Response {
		if r.Path != "/v1/a/\x00versions\x00bucket" {
			return resp
		}
		resp.Discard()
		return filtertest.Response(http.StatusOK, "[]")
	})
	w.wantObject("/bucket/key", "part")
}

func TestPartsOfCopiedManifestAreKept(t *testing.T) {
	for name, duplicate := range map[string]func(w *world){
		"X-Versions-Location": func(w *world) {
			w.Set("bucket", "X-Container-Sysmeta-Versions-Location", "", "X-Versions-Location", "other")
			w.ok("PUT", "/bucket/key", "plain")
			w.Set("bucket", "X-Versions-Location", "")
		},
		"container sync": func(w *world) {
			manifest, _ := w.Object("bucket/key")
			put := filtertest.Request("PUT", "/v1/a/other/key", largeObject, "True")
			put.Body, put.ContentLength, put.Verbatim = strings.NewReader(manifest.Data), int64(len(manifest.Data)), true
			filtertest.Do(w.h, put)
			w.ok("PUT", "/bucket/key", "plain")
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "", "bucket", "other")
			w.upload("/bucket/key", nil, "part")
			if duplicate(w); len(w.Names("other")) != 1 {
				t.Fatal("the manifest was not copied")
			}
			w.collect()
			w.wantParts("part")
		})
	}
}

func TestRefusedDeleteKeepsSegmentsOfSwiftLargeObject(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		w := newWorldUntracked(t, "", "bucket", "pieces")
		w.ok("PUT", "/pieces/1", "one")
		w.ok("PUT", "/pieces/2", "two")
		w.putSwiftManifest("/v1/a/bucket/key", "/pieces/1")
		refused := false
		w.before = func(r *web.Request) {
			if r.Method == http.MethodDelete && replaced {
				w.before = nil
				w.putSwiftManifest("/v1/a/bucket/key", `/pieces/1"}, {"path": "/pieces/2`)
			}
		}
		w.Fail = func(r *web.Request) int {
			switch {
			case r.Path != "/v1/a/bucket/key":
			case r.Method == http.MethodDelete:
				refused = true
				return http.StatusServiceUnavailable
			case refused && !replaced && !info.RequiresMajority(r): // only a stale replica responds
				return http.StatusNotFound
			}
			return 0
		}
		w.fails("ServiceUnavailable", "DELETE", "/bucket/key", "")
		w.wantObject("/pieces/1", "one")
	}
}

func TestAuditIgnoresSegmentsOfOtherClients(t *testing.T) {
	w := newWorld(t, "", "bucket", "bucket+segments")
	filtertest.Do(w.Store, filtertest.Request("PUT", "/v1/a/bucket+segments/key/1500000000.123/4096/00000001"))
	if found, err := collector.Audit(t.Context(), w.daemonStore(), "a", ""); len(found) > 0 || err != nil {
		t.Errorf("the audit finds %v, %v", found, err)
	}
}

func TestAuditFindsManifestListedWithoutSLOETag(t *testing.T) {
	w := newWorld(t, "", "bucket", "other")
	w.upload("/bucket/key", nil, "part")
	manifest, _ := w.Object("bucket/key")
	put := filtertest.Request("PUT", "/v1/a/other/copy", largeObject, "True")
	put.Body, put.ContentLength = strings.NewReader(manifest.Data), int64(len(manifest.Data))
	filtertest.Do(web.HandlerFunc(w.cluster), put)
	for orphans, name := range []string{"bucket/key", "other/copy"} {
		filtertest.Do(w.Store, filtertest.Request("DELETE", "/v1/a/"+name))
		if found, err := collector.Audit(t.Context(), w.daemonStore(), "a", ""); len(found) != orphans || err != nil {
			t.Errorf("without %s the audit finds %v, %v", name, found, err)
		}
	}
}

// A PUT and an Abort arrive between the version of a conditional Complete and its link.
func TestCompleteWithFailedConditionIsNotAcknowledged(t *testing.T) {
	for name, delay := range map[string]time.Duration{"within the lease": time.Second, "after the lease": time.Hour} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorldUntracked(t, "", "bucket")
				w.ok("PUT", "/bucket?versioning", keepVersions)
				list, id := w.uploadParts("/bucket/key", nil, "part")
				path := "/bucket/key?uploadId=" + id
				isLink := func(r *web.Request) bool {
					return r.Path == "/v1/a/bucket/key" && r.Header.Get("X-Backend-If-None-Match") != ""
				}
				w.Fail = func(r *web.Request) int {
					if isLink(r) {
						return http.StatusPreconditionFailed
					}
					return 0
				}
				var aborted filtertest.Result
				w.before = func(r *web.Request) {
					if isLink(r) {
						w.before = nil
						w.clock.Advance(delay)
						w.ok("PUT", "/bucket/key", "newer")
						aborted = w.s3("DELETE", path, "")
						r.Header.Del("X-Timestamp") // the condition is evaluated before timestamps are compared
					}
				}
				w.clock.Advance(time.Second)
				code, status := "PreconditionFailed", http.StatusConflict
				if delay == time.Hour { // the Abort wins
					code, status = "NoSuchUpload", http.StatusNoContent
				}
				w.fails(code, "POST", path, list, "If-None-Match", "*")
				w.clock.Advance(time.Second)
				if aborted.Status != status {
					t.Errorf("Abort: %d, want %d", aborted.Status, status)
				}
				if again := w.s3("POST", path, list, "If-None-Match", "*"); again.Status/100 != 4 {
					t.Errorf("repeated Complete: %d", again.Status)
				}
				w.wantObject("/bucket/key", "newer")
			})
		})
	}
}

// The Swift API makes the archived null version current after the pass has listed it as noncurrent.
func TestLifecycleKeepsRestoredNullVersion(t *testing.T) {
	w := newWorld(t, "lifecycle = yes", "bucket")
	w.ok("PUT", "/bucket/key", "first")
	first, _ := w.Object("bucket/key")
	w.ok("PUT", "/bucket?versioning", keepVersions)
	w.ok("PUT", "/bucket/key", "second")
	w.ok("PUT", "/bucket?lifecycle", lifecycleDocument(
		"<Filter/><NoncurrentVersionExpiration><NoncurrentDays>5</NoncurrentDays></NoncurrentVersionExpiration>"))
	w.clock.Advance(10 * day)
	w.before = func(r *web.Request) {
		if r.Method == http.MethodHead && strings.HasPrefix(r.Path, "/v1/a/\x00versions\x00bucket/") {
			w.before = nil
			filtertest.Do(w.h, filtertest.Request("PUT", "/v1/a/bucket/key?version-id="+first.Header.Get("X-Timestamp"), "Content-Length", "0"))
		}
	}
	w.lifecyclePass()
	w.wantObject("/bucket/key", "first")
}

// An upload can survive its bucket. A client creates the bucket again and completes the upload after each request of the collector in turn.
func TestPartsAreKeptIfUploadIsCompletedInNewBucket(t *testing.T) {
	filtertest.TrackBodies(t)
	for at, reached := 0, true; reached; at++ {
		w := newWorldUntracked(t, "min_segment_size = 1", "bucket")
		list, id := w.uploadParts("/bucket/key", nil, "part")
		w.Fail = func(r *web.Request) int {
			if r.Method == http.MethodPut && r.Path == "/v1/a/bucket/key" {
				return http.StatusServiceUnavailable
			}
			return 0
		}
		w.fails("ServiceUnavailable", "POST", "/bucket/key?uploadId="+id, list) // it leaves a hint for the collector
		w.Fail = nil
		filtertest.Do(w.Store, filtertest.Request("DELETE", "/v1/a/bucket"))
		w.clock.Advance(time.Hour)
		var requests atomic.Int64
		var completed filtertest.Result
		w.collectThrough(func(_ *web.Request, resp *web.Response) *web.Response {
			if requests.Add(1) == int64(at+1) {
				w.ok("PUT", "/bucket", "")
				completed = w.s3("POST", "/bucket/key?uploadId="+id, list)
			}
			return resp
		})
		if reached = completed.Status != 0; !reached {
			w.wantParts()
		} else if completed.Status == http.StatusOK && !strings.Contains(completed.Body, "<Error>") {
			w.wantObject("/bucket/key", "part")
		}
	}
}

// An open upload of two parts has survived its bucket. Each case changes something after the audit, and names the parts that must remain.
func TestOrphansOfDeletedBucket(t *testing.T) {
	for name, want := range map[string][]string{"unchanged": nil, "completed": {"one", "two"}, "bucket created": {"one", "two"}, "shared": {"one"}, "shared, then moved": {"one"}} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "min_segment_size = 1", "bucket", "other")
			list, id := w.uploadParts("/bucket/key", nil, "one", "two")
			if strings.HasPrefix(name, "shared") { // as through a Python proxy
				manifest := `[{"name": "/bucket+segments/` + w.Names("bucket+segments")[1] + `", "bytes": 3}]`
				put := filtertest.Request("PUT", "/v1/a/other/copy", largeObject, "true")
				put.Body, put.ContentLength = strings.NewReader(manifest), int64(len(manifest))
				filtertest.Do(web.HandlerFunc(w.cluster), put)
				w.forgetUploads()
			}
			filtertest.Do(w.Store, filtertest.Request("DELETE", "/v1/a/bucket"))
			found, err := collector.Audit(t.Context(), w.daemonStore(), "a", "")
			require.NoError(t, err)
			require.Len(t, found, 1)
			second := found
			if name == "shared, then moved" { // the second audit misses the manifest
				filtertest.Do(w.Store, filtertest.Request("DELETE", "/v1/a/other/copy"))
				second, err = collector.Audit(t.Context(), w.daemonStore(), "a", "")
				require.NoError(t, err)
			}
			store := w.daemonStore()
			proxy, completed := store.Proxy, false
			store.Proxy = web.HandlerFunc(func(ctx context.Context, r *web.Request) *web.Response {
				resp := proxy.Serve(ctx, r)
				if name == "completed" && !completed { // after the first check of RemoveOrphans
					completed = true
					w.ok("PUT", "/bucket", "")
					w.ok("POST", "/bucket/key?uploadId="+id, list)
				}
				return resp
			})
			if name == "bucket created" {
				w.ok("PUT", "/bucket", "")
			}
			_, err = collector.RemoveOrphans(t.Context(), store, found, second)
			require.NoError(t, err)
			w.collect()
			require.ElementsMatch(t, want, slices.DeleteFunc(w.Data("bucket+segments"), func(data string) bool { return data == "" }))
		})
	}
}

// A bucket can vanish after a failed DeleteBucket, and get its versions back when it is created again.
func TestPartsOfVersionsOutlastBucket(t *testing.T) {
	for status, versioned := range map[int]bool{http.StatusNotFound: false, http.StatusNoContent: true} {
		w := newWorldUntracked(t, "", "bucket")
		if versioned { // the record then names the version
			w.ok("PUT", "/bucket?versioning", keepVersions)
		}
		w.upload("/bucket/key", nil, "part")
		w.ok("PUT", "/bucket?versioning", keepVersions)
		w.ok("DELETE", "/bucket/key", "")
		w.clock.Advance(8 * day)
		w.collectThrough(func(r *web.Request, resp *web.Response) *web.Response {
			if r.Path != "/v1/a/bucket" {
				return resp
			}
			resp.Discard()
			return web.Empty(status)
		})
		w.wantParts("part")
	}
}

// Proxies delete parts without a grace period unless a collector is running.
func TestCollectorStaysVisibleDuringLongPass(t *testing.T) {
	w := newWorld(t, "", "bucket")
	for _, key := range []string{"a", "b", "c", "d"} {
		w.upload("/bucket/"+key, nil, "part")
	}
	w.collectOnce()
	seen := map[string]bool{}
	w.collectThrough(func(r *web.Request, resp *web.Response) *web.Response {
		if strings.HasPrefix(r.Path, "/v1/a/bucket+segments/") && !seen[r.Path] {
			seen[r.Path] = true
			w.clock.Advance(time.Hour)
			if running, err := w.daemonStore().HasCollector(t.Context()); !running {
				t.Errorf("no collector seems to run at %s: %v", r.Path, err)
			}
		}
		return resp
	})
	if len(seen) < 4 {
		t.Errorf("the collector has read only %v", seen)
	}
}

func TestAuditMarksPartsThatMayHaveBeenSynced(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.upload("/bucket/key", nil, "part")
	w.ok("PUT", "/bucket/key", "plain")
	for _, key := range []string{"", "secret"} {
		w.Set("bucket+segments", "X-Container-Sync-Key", key)
		found, err := collector.Audit(t.Context(), w.daemonStore(), "a", "")
		require.NoError(t, err)
		require.Len(t, found, 1)
		require.Equal(t, key != "", found[0].Synced)
	}
}

// The copy of a manifest is listed, but it is on nodes that do not respond, or it is a link whose target has changed.
func TestAuditOfUnreadableCopy(t *testing.T) {
	for _, tt := range []struct {
		status  int
		listed  string // further fields of its row
		orphans int
		fails   bool
	}{
		{http.StatusNotFound, "", 0, false},
		{http.StatusNotFound, `, "slo_etag": "x"`, 0, true},
		{http.StatusConflict, `, "slo_etag": "x"`, 1, false},
	} {
		w := newWorldUntracked(t, "", "bucket", "other")
		w.upload("/bucket/key", nil, "part")
		filtertest.Do(w.h, filtertest.Request("COPY", "/v1/a/bucket/key?multipart-manifest=get", "Destination", "other/copy"))
		w.ok("PUT", "/bucket/key", "plain")
		store := w.daemonStore()
		proxy := store.Proxy
		store.Proxy = web.HandlerFunc(func(ctx context.Context, r *web.Request) *web.Response {
			switch {
			case r.Path == "/v1/a/other" && r.Method == http.MethodGet && r.Query().Get("marker") == "":
				return filtertest.Response(http.StatusOK, `[{"name": "copy", "bytes": 4`+tt.listed+`}]`)
			case r.Path != "/v1/a/other/copy":
				return proxy.Serve(ctx, r)
			case tt.status == http.StatusConflict && r.Query().Has("symlink"):
				return web.Empty(http.StatusOK)
			}
			return web.Empty(tt.status)
		})
		found, err := collector.Audit(t.Context(), store, "a", "")
		require.Equal(t, tt.fails, err != nil, "%+v: %v", tt, err)
		require.Len(t, found, tt.orphans, "%+v", tt)
	}
}

func TestDeleteBucketSparesSegmentsOfSwiftClients(t *testing.T) {
	w := newWorld(t, "", "bucket", "bucket+segments")
	filtertest.Do(w.Store, filtertest.Request("PUT", "/v1/a/bucket+segments/dir/file"))
	w.clock.Advance(time.Minute)
	w.ok("DELETE", "/bucket", "")
	require.Equal(t, []string{"dir/file"}, w.Names("bucket+segments"))
}
