package proxy_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/bucket"
	"apus/impl/client/info"
	"apus/impl/db/merge"
	"apus/impl/host/real"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/symlink"
	"apus/impl/swift"
	"apus/impl/web"
)

var strongScheme = scheme{2, 1, 1, "strong"}

// versioningProxy sends a request through the versioning filter, and returns the status.
type versioningProxy func(method, path, body string, header ...string) int

// versioningProxy returns a proxy with leases of its own. Its sub-requests fail unless alive is nil or returns true.
func (a *aio) versioningProxy(t testing.TB, alive func() bool) versioningProxy {
	h, sw := real.New("test", slog.New(slog.DiscardHandler)), strongScheme.swiftConf(t)
	links, _ := filtertest.Filter(t, symlink.New, h, "", nil)
	next, common := links(a.proxy), &info.Common{Policies: sw.Policies}
	filter := bucket.NewWithVersioning(&middleware.Env{Host: h, Swift: sw})(web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		if alive != nil && !alive() {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		return next.Serve(ctx, req)
	}))
	return func(method, path, body string, header ...string) int {
		req := filtertest.Request(method, "/v1/AUTH_test"+path, header...)
		req.Body, req.ContentLength = strings.NewReader(body), int64(len(body))
		req.Header.Set("Content-Length", fmt.Sprint(len(body)))
		info.Begin(req, common)
		return filtertest.Do(filter, req).Status
	}
}

// startForgetful starts a cluster whose container servers lose every reservation to delete, as in a restart.
func startForgetful(t testing.TB) *aio {
	a := strongScheme.start(t)
	forget := func(_ string, req *web.Request) *web.Response {
		req.Header.Del(merge.ReserveToDelete)
		return nil
	}
	a.intercept.Store(&forget)
	require.Equal(t, 201, a.do(t, "PUT", "/first", nil).status)
	return a
}

// atEachStep runs a case for each sub-request of a request, in a plain and in a versioned bucket. The case reports whether it has reached its step.
func atEachStep(t *testing.T, run func(a *aio, other versioningProxy, bucket string, step int) bool) {
	const stride = 4
	lanes := stride
	if testing.Short() {
		lanes = 1
	}
	a := startForgetful(t)
	var wg sync.WaitGroup
	for kind, header := range map[string][]string{"plain": nil, "versioned": {"X-Versions-Enabled", "true"}} {
		for lane := range lanes {
			other := a.versioningProxy(t, nil)
			wg.Go(func() {
				for step, reached := lane+1, true; reached; step += stride {
					bucket := fmt.Sprint("/", kind, step)
					reached = assert.Equal(t, 201, other("PUT", bucket, "", header...), bucket) && run(a, other, bucket, step)
				}
			})
		}
	}
	wg.Wait()
}

// checkOutcome requires that an acknowledged upload keeps its bucket, and that the next bucket inherits nothing otherwise.
func checkOutcome(t *testing.T, do versioningProxy, bucket string, uploaded, deleted int) {
	note := fmt.Sprint(bucket, ": PUT ", uploaded, ", DELETE ", deleted)
	if uploaded == 201 {
		assert.NotEqual(t, 204, deleted, note)
		assert.Equal(t, 409, do("DELETE", bucket, ""), note)
		assert.Equal(t, 200, do("GET", bucket+"/o", ""), note)
		assert.Equal(t, 201, do("PUT", bucket+"/p", "x"), note)
		return
	}
	assert.Equal(t, 404, do("HEAD", bucket, ""), note)
	assert.Equal(t, 201, do("PUT", bucket, "", "X-Versions-Enabled", "true"), note)
	assert.Equal(t, 404, do("GET", bucket+"/o", ""), note)
	assert.Equal(t, 204, do("DELETE", bucket, ""), note)
}

func TestUploadAtEachStepOfBucketDeletion(t *testing.T) {
	t.Parallel()
	atEachStep(t, func(a *aio, other versioningProxy, bucket string, step int) bool {
		uploaded := 0
		deleted := a.versioningProxy(t, func() bool {
			if step--; step == 0 {
				uploaded = other("PUT", bucket+"/o", "x")
			}
			return true
		})("DELETE", bucket, "")
		checkOutcome(t, other, bucket, uploaded, deleted)
		return step <= 0
	})
}

func TestBucketDeletionAtEachStepOfUpload(t *testing.T) {
	t.Parallel()
	atEachStep(t, func(a *aio, other versioningProxy, bucket string, step int) bool {
		deleted := 0
		uploaded := a.versioningProxy(t, func() bool {
			if step--; step == 0 {
				deleted = other("DELETE", bucket, "")
			}
			return true
		})("PUT", bucket+"/o", "x")
		checkOutcome(t, other, bucket, uploaded, deleted)
		return step <= 0
	})
}

func TestBucketIsRecreatedAtEachStepOfEnablingVersioning(t *testing.T) {
	t.Parallel()
	atEachStep(t, func(a *aio, other versioningProxy, bucket string, step int) bool {
		enabled := a.versioningProxy(t, func() bool {
			if step--; step == 0 {
				assert.Equal(t, 204, other("DELETE", bucket, ""), bucket)
				assert.Equal(t, 201, other("PUT", bucket, ""), bucket)
			}
			return true
		})("POST", bucket, "", "X-Versions-Enabled", "true")
		assert.Equal(t, 201, other("PUT", bucket+"/o", "x"), "%s, after a POST with status %d", bucket, enabled)
		return step <= 0
	})
}

func TestBucketComesAndGoesAtEachStepOfCreatingAVersionedOne(t *testing.T) {
	t.Parallel()
	atEachStep(t, func(a *aio, other versioningProxy, bucket string, step int) bool {
		bucket += "-new"
		created := a.versioningProxy(t, func() bool {
			if step--; step == 0 {
				other("PUT", bucket, "")
				assert.Equal(t, 204, other("DELETE", bucket, ""), bucket)
			}
			return true
		})("PUT", bucket, "", "X-Versions-Enabled", "true")
		assert.Contains(t, []int{201, 404}, other("PUT", bucket+"/o", "x"), "%s, after a PUT with status %d", bucket, created)
		return step <= 0
	})
}

// An outer filter checks an upload against the bucket, and a sub-request of its own then refreshes the settings.
func TestUploadThatWasCheckedAgainstEarlierBucket(t *testing.T) {
	t.Parallel()
	a, sw := strongScheme.start(t), strongScheme.swiftConf(t)
	other := a.versioningProxy(t, nil)
	filter := bucket.NewWithVersioning(&middleware.Env{Host: real.New("test", slog.New(slog.DiscardHandler)), Swift: sw})(a.proxy)
	require.Equal(t, 201, other("PUT", "/c", ""))
	for _, want := range []int{503, 201} {
		req := filtertest.Request("PUT", "/v1/AUTH_test/c/o", "Content-Length", "0")
		info.Begin(req, &info.Common{Policies: sw.Policies})
		require.True(t, info.Container(t.Context(), a.proxy, req, "AUTH_test", "c").OK())
		if want == 503 {
			require.Equal(t, 204, other("DELETE", "/c", ""))
			require.Equal(t, 201, other("PUT", "/c", ""))
		}
		require.Equal(t, 404, other("HEAD", "/c/o", ""))
		info.Clear(t.Context(), req, swift.Path{Account: "AUTH_test", Container: "c"})
		require.Equal(t, want, filtertest.Do(filter, req).Status)
	}
}

// A write without a body that has found the bucket unversioned must not replace the link of a later upload.
func TestVersioningIsEnabledBeforeFirstPhase(t *testing.T) {
	t.Parallel()
	a := strongScheme.start(t)
	other := a.versioningProxy(t, nil)
	for i, write := range [][]string{{"DELETE"}, {"DELETE", swift.BackendIfMatch, "*"}, {"PUT"}} {
		bucket, steps := fmt.Sprint("/c", i), 0
		require.Equal(t, 201, other("PUT", bucket, ""))
		late := a.versioningProxy(t, func() bool {
			if steps++; steps == 3 { // after the lookups of the account and the bucket
				assert.Equal(t, 204, other("POST", bucket, "", "X-Versions-Enabled", "true"))
				assert.Equal(t, 201, other("PUT", bucket+"/o", "x"))
			}
			return true
		})
		assert.Equal(t, 503, late(write[0], bucket+"/o", "", write[1:]...), write)
		assert.Equal(t, 200, other("GET", bucket+"/o", "", "If-Match", "9dd4e461268c8034f5c8564e155c67a6"), write)
	}
}

func TestProxyDiesAtEachStepOfBucketDeletion(t *testing.T) {
	t.Parallel()
	atEachStep(t, func(a *aio, other versioningProxy, bucket string, step int) bool {
		deleted := a.versioningProxy(t, func() bool { step--; return step > 0 })("DELETE", bucket, "")
		uploaded := other("PUT", bucket+"/o", "x")
		assert.Contains(t, []int{201, 404}, uploaded, bucket)
		checkOutcome(t, other, bucket, uploaded, deleted)
		return step <= 0
	})
}

// The proxy app alone ignores the fence, as any pipeline without versioned_writes does.
func TestUnfencedUploadAfterInterruptedDeletion(t *testing.T) {
	t.Parallel()
	atEachStep(t, func(a *aio, other versioningProxy, bucket string, step int) bool {
		deleted := a.versioningProxy(t, func() bool { step--; return step > 0 })("DELETE", bucket, "")
		uploaded := a.do(t, "PUT", bucket+"/o", strings.NewReader("x")).status
		checkOutcome(t, other, bucket, uploaded, deleted)
		return step <= 0
	})
}

// An object that leaves the bucket after the versions have been listed may have become a version.
func TestFencedBucketIsListedBeforeItsVersions(t *testing.T) {
	a := strongScheme.start(t)
	do := a.versioningProxy(t, nil)
	require.Equal(t, 201, do("PUT", "/c", "", "X-Versions-Enabled", "true"))
	var upload, archive sync.Once
	race := func(_ string, req *web.Request) *web.Response {
		if req.Header.Get("X-Container-Sysmeta-Deletion-Pending") != "" {
			upload.Do(func() { assert.Equal(t, 201, a.do(t, "PUT", "/c/o", strings.NewReader("x")).status) })
		} else if req.Header[merge.ReserveToDelete] != nil {
			archive.Do(func() { a.do(t, "DELETE", "/c/o", nil) })
		}
		return nil
	}
	a.intercept.Store(&race)
	require.Equal(t, 409, do("DELETE", "/c", ""))
}

func TestVersionsAreListedDespiteUnfinishedWrite(t *testing.T) {
	a := strongScheme.start(t)
	do := a.versioningProxy(t, nil)
	require.Equal(t, 201, do("PUT", "/c", "", "X-Versions-Enabled", "true"))
	refuseLink := func(_ string, req *web.Request) *web.Response {
		if req.Method == "PUT" && strings.HasSuffix(req.Path, "/c/o") {
			return web.NewResponse(503)
		}
		return nil
	}
	a.intercept.Store(&refuseLink)
	require.Equal(t, 503, do("PUT", "/c/o", "x"))
	require.Equal(t, 200, do("GET", "/c?versions&format=json", ""))
	a.intercept.Store(nil)
	require.Equal(t, 404, do("GET", "/c/o", ""))
	require.Equal(t, 200, do("GET", "/c?versions&format=json", ""))
	require.Equal(t, 200, do("GET", "/c/o", ""), "the listing has finished the write")
}

func TestDeletionBetweenObjectAndRow(t *testing.T) {
	t.Run("the servers have forgotten the deletion", func(t *testing.T) {
		testLateRow(t, func(row *web.Request) *web.Response { row.Header.Del(merge.RequireContainer); return nil })
	})
	t.Run("the row fails", func(t *testing.T) {
		testLateRow(t, func(*web.Request) *web.Response { return web.NewResponse(503) })
	})
}

func testLateRow(t *testing.T, fault func(row *web.Request) *web.Response) {
	a := strongScheme.start(t)
	writer, other, deleted := a.versioningProxy(t, nil), a.versioningProxy(t, nil), 0
	require.Equal(t, 201, other("PUT", "/c", ""))
	var once sync.Once
	delay := func(server string, req *web.Request) *web.Response {
		if strings.HasPrefix(server, "container") && req.Method == "PUT" && strings.HasSuffix(req.Path, "/c/o") {
			once.Do(func() { deleted = other("DELETE", "/c", "") })
			return fault(req)
		}
		return nil
	}
	a.intercept.Store(&delay)
	uploaded := writer("PUT", "/c/o", "x")
	once.Do(func() {}) // waits for the deletion
	require.Equal(t, 204, deleted)
	checkOutcome(t, other, "/c", uploaded, deleted)
}

func TestRowsInDeletedBucket(t *testing.T) {
	for after, want := range map[time.Duration]int{-time.Hour: 404, time.Second: 404, 2 * time.Minute: 204} {
		a := strongScheme.start(t)
		do, rs := a.versioningProxy(t, nil), a.replicas(t, "/c")
		for range 2 {
			require.Equal(t, 201, do("PUT", "/c", "", owner, "alice", "X-Versions-Enabled", "true"))
			require.Equal(t, 204, do("DELETE", "/c", ""))
		}
		require.Equal(t, 404, do("DELETE", "/c", ""))
		for _, r := range rs[:3] {
			r.write(t, "PUT", "/late", 0, "X-Timestamp", swift.TimestampOf(time.Now().Add(after)).Internal())
		}
		if require.Equal(t, want, do("HEAD", "/c", ""), after); want == 204 {
			assert.Equal(t, []string{"alice", "alice", "alice"}, owners(t, rs))
			assert.Equal(t, 201, do("PUT", "/c/o", "x"))
		}
	}
}

func TestBucketIsDeletedWithOneReplicaStaleAndOneDown(t *testing.T) {
	a := strongScheme.start(t)
	do, rs := a.versioningProxy(t, nil), a.replicas(t, "/c")
	require.Equal(t, 201, do("PUT", "/c", ""))
	require.Equal(t, 201, do("PUT", "/c/o", "x"))
	a.setDown(rs[0])
	require.Equal(t, 204, do("DELETE", "/c/o", ""))
	a.setDown(rs[1])
	require.Equal(t, 204, do("DELETE", "/c", ""))
	a.setDown(rs[2])
	require.Equal(t, 404, do("HEAD", "/c", ""))
}
