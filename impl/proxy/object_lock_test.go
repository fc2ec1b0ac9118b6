package proxy_test

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/middleware/filtertest"
	"apus/impl/queue/registry"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

const (
	versions = "/%00versions%00b"
	tagging  = objectlock.MetadataPrefix + "Tagging"
)

// internal sends a request with the headers that filters can set.
func (a *aio) internal(t testing.TB, method, path string, with func(http.Header), header ...string) reply {
	h := http.Header{"X-Backend-Allow-Reserved-Names": {"true"}}
	if with != nil {
		with(h)
	}
	for name := range h {
		header = append(header, name, h.Get(name))
	}
	if method == http.MethodPut && strings.Count(path, "/") > 1 {
		return a.do(t, method, path, strings.NewReader("data"), header...)
	}
	return a.do(t, method, path, nil, header...)
}

func (a *aio) patch(t testing.TB, path, name, value string) int {
	return a.internal(t, "POST", path, func(h http.Header) { metaupdate.Replace(h, name) }, name, value).status
}

func (a *aio) putVersion(t testing.TB, header ...string) string {
	id := swift.TimestampOf(time.Now().Add(-time.Second))
	path := versions + "/%00key%00" + url.PathEscape(id.Inverted().Internal())
	require.Equal(t, 201, a.internal(t, "PUT", path, nil, append(header, "X-Timestamp", id.Internal())...).status)
	return path
}

func startBucket(t *testing.T, header ...string) *aio {
	a := start(t)
	require.Equal(t, 201, a.internal(t, "PUT", versions, nil).status)
	require.Equal(t, 201, a.internal(t, "PUT", "/b", nil, append(header, "X-Container-Sysmeta-Versions-Container", versions[1:])...).status)
	return a
}

func retainForAnHour(mode string) string {
	return objectlock.NewRetention(mode, time.Now().Add(time.Hour)).Encode()
}

func TestLockedBucketShowsVersioningAsEnabled(t *testing.T) {
	const enabled = "X-Container-Sysmeta-Versions-Enabled"
	a := startBucket(t, enabled, "False")
	require.Equal(t, "False", a.internal(t, "HEAD", "/b", nil).header.Get(enabled))
	require.Equal(t, 204, a.internal(t, "POST", "/b", nil, objectlock.BucketHeader, "{}").status)
	for _, method := range []string{"HEAD", "GET"} {
		require.Equal(t, "True", a.internal(t, method, "/b", nil).header.Get(enabled), method)
	}
}

// The bucket's settings do not include object lock, as if they came from a stale replica.
func TestVersionIsProtectedByItsOwnLock(t *testing.T) {
	a := startBucket(t)
	for _, c := range []struct {
		name, value string
		bypassed    int
	}{
		{objectlock.HoldHeader, "ON", 403},
		{objectlock.RetentionHeader, retainForAnHour(objectlock.Compliance), 403},
		{objectlock.RetentionHeader, "COMPLIANCE 10000-01-01T00:00:00Z", 403},
		{objectlock.RetentionHeader, retainForAnHour(objectlock.Governance), 204},
	} {
		path := a.putVersion(t, c.name, c.value)
		before := a.internal(t, "HEAD", path, nil).header.Get("X-Backend-Timestamp")
		require.Equal(t, 403, a.internal(t, "DELETE", path, nil).status)
		require.Equal(t, 403, a.internal(t, "DELETE", path, objectlock.Prepare).status)
		require.Equal(t, 403, a.internal(t, "PUT", path, nil).status)
		require.Equal(t, 403, a.internal(t, "POST", path, nil, "X-Delete-After", "1").status)
		require.Equal(t, before, a.internal(t, "HEAD", path, nil).header.Get("X-Backend-Timestamp"), "a rejected request changes nothing")

		require.Equal(t, 202, a.internal(t, "POST", path, nil, "X-Object-Meta-A", "1", "Content-Type", "a/b").status)
		h := a.internal(t, "HEAD", path, nil).header
		require.Equal(t, []string{c.value, "1", "a/b"}, []string{h.Get(c.name), h.Get("X-Object-Meta-A"), h.Get("Content-Type")})
		require.Equal(t, c.bypassed, a.internal(t, "DELETE", path, objectlock.BypassGovernance).status)
	}
	require.Equal(t, 204, a.internal(t, "DELETE", a.putVersion(t, objectlock.HoldHeader, "ON"), objectlock.RollBack).status)
}

func TestNullVersionIsReplacedOnlyByItsCopy(t *testing.T) {
	a := startBucket(t, objectlock.BucketHeader, "{}")
	require.Equal(t, 201, a.internal(t, "PUT", "/b/key", nil).status)
	copied := a.putVersion(t)
	require.Equal(t, 202, a.patch(t, "/b/key", objectlock.HoldHeader, "ON"))
	archivedAs := func(path string) func(http.Header) {
		p, err := swift.ParsePath("/a" + swift.Unquote(path))
		require.NoError(t, err)
		return func(h http.Header) { objectlock.SetArchivedAs(h, p) }
	}
	require.Equal(t, 403, a.internal(t, "DELETE", "/b/key", nil).status, "as the expirer sends it")
	require.Equal(t, 403, a.internal(t, "PUT", "/b/key", nil).status)
	require.Equal(t, 403, a.internal(t, "DELETE", "/b/key", archivedAs(versions+"/%00none%001")).status)
	require.Equal(t, 204, a.internal(t, "DELETE", "/b/key", archivedAs(copied)).status)
	require.Equal(t, 403, a.internal(t, "DELETE", copied, nil).status, "the copy has received the hold")
}

func TestPartsAreProtectedByTheirBucket(t *testing.T) {
	a := startBucket(t)
	for _, container := range []string{"/b+segments", "/b+segments-0b9f6f0e-6d3c-4c59-9a53-0d1f4c7b2e11"} {
		require.Equal(t, 201, a.internal(t, "PUT", container, nil).status)
		require.Equal(t, 201, a.internal(t, "PUT", container+"/key/id/1", nil).status)
	}
	require.Equal(t, 204, a.internal(t, "POST", "/b", nil, objectlock.BucketHeader, "{}").status)
	for _, part := range []string{"/b+segments/key/id/1", "/b+segments-0b9f6f0e-6d3c-4c59-9a53-0d1f4c7b2e11/key/id/1"} {
		for _, method := range []string{"PUT", "POST", "DELETE"} {
			require.Equal(t, 403, a.internal(t, method, part, nil).status, method)
		}
		require.Equal(t, 204, a.internal(t, "DELETE", part, objectlock.AllowPartWrite).status)
	}
}

func TestDeletionMark(t *testing.T) {
	a := startBucket(t, objectlock.BucketHeader, "{}")
	path := a.putVersion(t)
	require.Equal(t, 412, a.internal(t, "DELETE", path, nil, "X-Backend-If-Size", "5").status)
	require.Empty(t, a.internal(t, "HEAD", path, nil).header.Get(objectlock.MarkHeader))
	require.Equal(t, 204, a.internal(t, "DELETE", path, objectlock.Prepare, "X-Backend-If-Size", "4").status)
	require.Equal(t, 409, a.patch(t, path, objectlock.HoldHeader, "ON"))
	require.Equal(t, 202, a.patch(t, path, objectlock.MarkHeader, fmt.Sprint(time.Now().Add(-time.Hour).Unix())))
	require.Equal(t, 202, a.patch(t, path, objectlock.HoldHeader, "ON"), "the mark is abandoned")
}

// Each of the four nodes is a primary of three quarters of the objects.
func TestHoldTagsAndDeleteWithANodeDown(t *testing.T) {
	a := startBucket(t, objectlock.BucketHeader, "{}")
	a.stops["object1"]()
	for range 8 {
		path := a.putVersion(t)
		var held, tagged, deleted int
		var all sync.WaitGroup
		all.Go(func() { held = a.patch(t, path, objectlock.HoldHeader, "ON") })
		all.Go(func() { tagged = a.patch(t, path, tagging, "a=1") })
		all.Go(func() { deleted = a.internal(t, "DELETE", path, nil).status })
		all.Wait()
		require.NotEqual(t, held == 202, deleted == 204, "hold %d, delete %d", held, deleted)
		if h := a.internal(t, "HEAD", path, nil).header; held == 202 {
			require.Equal(t, []any{202, "ON", "a=1"}, []any{tagged, h.Get(objectlock.HoldHeader), h.Get(tagging)})
		}
	}
}

// With two nodes down, half of the objects are on one primary and one handoff.
func TestTagsOfAnObjectOnHandoffs(t *testing.T) {
	a := start(t)
	require.Equal(t, 201, a.do(t, "PUT", "/b", nil).status)
	a.stops["object1"]()
	a.stops["object2"]()
	for i := range 8 {
		path := fmt.Sprint("/b/", i)
		require.Equal(t, 201, a.internal(t, "PUT", path, nil, "X-Object-Meta-A", "1").status)
		require.Equal(t, 202, a.patch(t, path, tagging, "a=1"))
		h := a.internal(t, "HEAD", path, nil).header
		require.Equal(t, []string{"1", "a=1"}, []string{h.Get("X-Object-Meta-A"), h.Get(tagging)})
	}
}

// A deletion reads only the primaries.
func TestLockIsNotRepeatedOnHandoffs(t *testing.T) {
	a := start(t)
	require.Equal(t, 201, a.do(t, "PUT", "/b", nil).status)
	for _, r := range a.replicas(t, "/b/key")[:2] {
		a.stops[r.server]()
	}
	require.Equal(t, 201, a.internal(t, "PUT", "/b/key", nil, objectlock.HoldHeader, "ON").status)
	require.Equal(t, 202, a.patch(t, "/b/key", tagging, "a=1"))
	require.Equal(t, 503, a.patch(t, "/b/key", objectlock.HoldHeader, "ON"))
}

// The bucket's settings show neither versioning nor object lock, as if they were cached before both were enabled.
func TestNewLockOfANullVersionHoldsWithStaleSettings(t *testing.T) {
	a := start(t)
	require.Equal(t, 201, a.do(t, "PUT", "/b", nil).status)
	require.Equal(t, 201, a.internal(t, "PUT", "/b/key", nil).status)
	require.Equal(t, 202, a.patch(t, "/b/key", objectlock.HoldHeader, "ON"))
	for _, size := range []int{1, 1 << 17} {
		require.Equal(t, 403, a.do(t, "PUT", "/b/key", strings.NewReader(strings.Repeat("x", size))).status)
	}
	require.Equal(t, 403, a.do(t, "POST", "/b/key", nil).status)
	require.Equal(t, 403, a.do(t, "DELETE", "/b/key", nil).status)
	require.Equal(t, "4", a.do(t, "HEAD", "/b/key", nil, "X-Newest", "true").header.Get("Content-Length"))
	require.Equal(t, 202, a.patch(t, "/b/key", objectlock.HoldHeader, "OFF"))
	require.Equal(t, 204, a.do(t, "DELETE", "/b/key", nil).status)
}

// The proxy's settings predate Object Lock, so it leaves no deletion mark and sends an ordinary POST.
func TestNewLockHoldsAgainstAWriteThatWasCheckedBeforeIt(t *testing.T) {
	for _, method := range []string{"POST", "DELETE"} {
		a := startBucket(t, "X-Container-Sysmeta-Versions-Container", "%00versions%00b")
		target := a.putVersion(t)
		with := func(h http.Header) { h.Set("X-Timestamp", swift.TimestampOf(time.Now().Add(time.Minute)).Internal()) }
		if method == "DELETE" { // it follows the archiving of a null version
			copied, err := swift.ParsePath("/" + path.Base(a.url) + swift.Unquote(target))
			require.NoError(t, err)
			target, with = "/b/key", func(h http.Header) { objectlock.SetArchivedAs(h, copied) }
			require.Equal(t, 201, a.internal(t, "PUT", target, nil).status)
		}
		lock := sync.OnceValue(func() int { return a.patch(t, target, objectlock.HoldHeader, "ON") })
		lockFirst := func(server string, req *web.Request) *web.Response {
			if strings.HasPrefix(server, "object") && req.Method == method && req.Header.Get(metaupdate.ExclusiveHeader) == "" {
				lock()
			}
			return nil
		}
		a.intercept.Store(&lockFirst)
		require.Equal(t, 403, a.internal(t, method, target, with).status, method)
		require.Equal(t, 202, lock())
		require.Equal(t, "ON", a.internal(t, "HEAD", target, nil).header.Get(objectlock.HoldHeader), method)
	}
}

// Another write may replace the deletion mark.
func TestNewLockHoldsAgainstACheckedDeletionWithoutItsMark(t *testing.T) {
	for name, with := range map[string]func(http.Header){"mark replaced": nil, "rollback": objectlock.RollBack} {
		a := startBucket(t, objectlock.BucketHeader, "{}")
		version := a.putVersion(t)
		lock := sync.OnceValue(func() int {
			for _, r := range a.replicas(t, swift.Unquote(version))[:3] {
				post := web.NewRequest("POST", r.path)
				post.Header = http.Header{"X-Timestamp": {swift.TimestampOf(time.Now()).Internal()}, swift.BackendAllowReservedNames: {"true"}}
				assert.Equal(t, 202, filtertest.Do(a.servers[r.server], post).Status)
			}
			return a.patch(t, version, objectlock.HoldHeader, "ON")
		})
		lockFirst := func(server string, req *web.Request) *web.Response {
			if strings.HasPrefix(server, "object") && req.Method == http.MethodDelete {
				lock()
			}
			return nil
		}
		a.intercept.Store(&lockFirst)
		require.Equal(t, 403, a.internal(t, "DELETE", version, with, "X-Timestamp", swift.TimestampOf(time.Now().Add(time.Minute)).Internal()).status, name)
		require.Equal(t, 202, lock(), name)
		require.Equal(t, "ON", a.internal(t, "HEAD", version, nil).header.Get(objectlock.HoldHeader), name)
	}
}

func TestRollbackSparesALockThatAnotherClientHasRepeated(t *testing.T) {
	a := startBucket(t, objectlock.BucketHeader, "{}")
	retention := retainForAnHour(objectlock.Compliance)
	for _, c := range []struct {
		name, value string
		status      int
	}{{objectlock.HoldHeader, "ON", 403}, {objectlock.RetentionHeader, retention, 403}, {tagging, "a=b", 204}} {
		version := a.putVersion(t, objectlock.HoldHeader, "ON", objectlock.RetentionHeader, retention)
		require.Equal(t, 202, a.patch(t, version, c.name, c.value))
		require.Equal(t, c.status, a.internal(t, "DELETE", version, objectlock.RollBack).status, c.name)
	}
}

func TestGuardsThatTheCheckHasReadRefuseNothing(t *testing.T) {
	a := startBucket(t, objectlock.BucketHeader, "{}")
	require.Equal(t, 201, a.internal(t, "PUT", "/b/key", nil).status)
	require.Equal(t, 202, a.patch(t, "/b/key", objectlock.HoldHeader, "ON"))
	one := a.replicas(t, "/b/key")[0] // takes the deletion that follows the archiving
	deletion := web.NewRequest("DELETE", one.path)
	deletion.Header.Set("X-Timestamp", swift.TimestampOf(time.Now()).Internal())
	objectlock.SetChecked(deletion.Header)
	require.Equal(t, 204, filtertest.Do(a.servers[one.server], deletion).Status)
	require.Equal(t, 201, a.internal(t, "PUT", "/b/key", nil).status)
}

// The null version itself has no guard, like one whose guard has ended.
func TestCopyOfLockedNullVersionGetsANewGuard(t *testing.T) {
	a := startBucket(t, objectlock.BucketHeader, "{}")
	require.Equal(t, 201, a.internal(t, "PUT", "/b/key", nil, objectlock.HoldHeader, "ON").status)
	copied := a.putVersion(t)
	require.Equal(t, 201, a.internal(t, "PUT", copied, nil, objectlock.HoldHeader, "ON").status)
	p, err := swift.ParsePath("/a" + swift.Unquote(copied))
	require.NoError(t, err)
	require.Equal(t, 204, a.internal(t, "DELETE", "/b/key", func(h http.Header) { objectlock.SetArchivedAs(h, p) }).status)
	require.True(t, objectlock.Guards(a.internal(t, "HEAD", copied, nil).header.Get(objectlock.GuardHeader), nil, time.Now()))
}

// The timestamp of a first copy has an offset if the object has had a POST.
func TestGuardOfFirstCopyRefusesOnlyNewerCopies(t *testing.T) {
	a := startBucket(t, objectlock.BucketHeader, "{}")
	require.Equal(t, 201, a.internal(t, "PUT", "/b/key", nil).status)
	require.Equal(t, 202, a.patch(t, "/b/key", objectlock.HoldHeader, "ON"))
	id := swift.TimestampOf(time.Now().Add(-time.Second))
	copied := versions + "/%00key%00" + url.PathEscape(id.Inverted().Internal())
	require.Equal(t, 201, a.internal(t, "PUT", copied, nil, objectlock.HoldHeader, "ON", "X-Timestamp", id.WithOffset(256).Internal()).status)
	p, err := swift.ParsePath("/a" + swift.Unquote(copied))
	require.NoError(t, err)
	require.Equal(t, 204, a.internal(t, "DELETE", "/b/key", func(h http.Header) { objectlock.SetArchivedAs(h, p) }).status)
	one := a.replicas(t, swift.Unquote(copied))[0]
	for at, status := range map[swift.Timestamp]int{id.WithOffset(256): 409, swift.NewTimestamp(id.Ticks()+1, 0): 403} {
		rival := web.NewRequest("PUT", one.path)
		rival.Header = http.Header{"X-Timestamp": {at.Internal()}, "Content-Type": {"a/b"}, "Content-Length": {"0"}, swift.BackendAllowReservedNames: {"true"}}
		require.Equal(t, status, filtertest.Do(a.servers[one.server], rival).Status, at)
	}
}

func TestLockFailsIfOneNodeHasStoredANewerWrite(t *testing.T) {
	for _, c := range []struct {
		method string
		lead   time.Duration // over the metadata, which is newer than the data
	}{{"PUT", time.Minute}, {"PUT", -time.Second / 2}, {"POST", time.Minute}, {"DELETE", time.Minute}} {
		a := startBucket(t)
		version, method := a.putVersion(t), c.method
		at := swift.TimestampOf(time.Now().Add(c.lead))
		require.Equal(t, 202, a.internal(t, "POST", version, nil).status)
		one := a.replicas(t, swift.Unquote(version))[0]
		write := sync.OnceFunc(func() {
			req := web.NewRequest(method, one.path)
			req.Header = http.Header{
				"X-Timestamp": {at.Internal()}, "Content-Type": {"a/b"}, "Content-Length": {"0"},
				swift.BackendAllowReservedNames: {"true"},
			}
			assert.Less(t, filtertest.Do(a.servers[one.server], req).Status, 300)
		})
		writeFirst := func(server string, req *web.Request) *web.Response {
			if strings.HasPrefix(server, "object") && req.Method == http.MethodPost {
				write()
			}
			return nil
		}
		a.intercept.Store(&writeFirst)
		require.Equal(t, 503, a.patch(t, version, objectlock.HoldHeader, "ON"), c)
	}
}

// A tombstone on one node would destroy the version, so a rollback must agree with the lock before it writes any.
func TestRollbackAndLockExcludeEachOther(t *testing.T) {
	a := startBucket(t, objectlock.BucketHeader, "{}")
	version, locked := a.putVersion(t, objectlock.HoldHeader, "ON"), a.putVersion(t)
	require.Equal(t, 202, a.patch(t, locked, objectlock.HoldHeader, "ON"))
	lock := sync.OnceValue(func() int { return a.patch(t, version, objectlock.HoldHeader, "ON") })
	var deletions atomic.Int32
	lockFirst := func(server string, req *web.Request) *web.Response {
		if strings.HasPrefix(server, "object") && req.Method == http.MethodDelete {
			deletions.Add(1)
			lock()
		}
		return nil
	}
	a.intercept.Store(&lockFirst)
	require.Equal(t, 403, a.internal(t, "DELETE", locked, objectlock.RollBack).status)
	require.Zero(t, deletions.Load())
	require.Equal(t, 204, a.internal(t, "DELETE", version, objectlock.RollBack).status)
	require.Equal(t, 409, lock())
}

// A proxy that still has versioning suspended writes a null version after the check of the link.
func TestNewLockHoldsAgainstAWriteThatWasCheckedAgainstALink(t *testing.T) {
	a := startBucket(t, objectlock.BucketHeader, "{}")
	now := time.Now()
	at := func(d time.Duration) string { return swift.TimestampOf(now.Add(d)).Internal() }
	require.Equal(t, 201, a.internal(t, "PUT", "/b/key", nil, "X-Timestamp", at(-2*time.Second), "X-Object-Sysmeta-Versions-Symlink", "true").status)
	lock := sync.OnceValue(func() int {
		assert.Equal(t, 201, a.internal(t, "PUT", "/b/key", nil, "X-Timestamp", at(-time.Second)).status)
		return a.patch(t, "/b/key", objectlock.HoldHeader, "ON")
	})
	lockFirst := func(server string, req *web.Request) *web.Response {
		if strings.HasPrefix(server, "object") && req.Method == http.MethodDelete {
			lock()
		}
		return nil
	}
	a.intercept.Store(&lockFirst)
	require.Equal(t, 403, a.internal(t, "DELETE", "/b/key", nil, "X-Timestamp", at(time.Minute)).status)
	require.Equal(t, 202, lock())
}

func TestNewLockHoldsAgainstAPutInProgress(t *testing.T) {
	a := startWithContainers(t)
	for _, key := range []string{"/c/key", "/ec/key"} {
		require.Equal(t, 201, a.internal(t, "PUT", key, nil).status)
		body, client := io.Pipe()
		status := make(chan int)
		go func() { status <- a.do(t, "PUT", key, body).status }()
		_, err := client.Write(make([]byte, 16<<20)) // more than the buffers hold: the PUT has begun
		require.NoError(t, err)
		require.Equal(t, 202, a.patch(t, key, objectlock.HoldHeader, "ON"))
		require.NoError(t, client.Close())
		require.Contains(t, []int{403, 503}, <-status, key) // an erasure-coded write only counts its nodes
		require.Equal(t, "4", a.do(t, "HEAD", key, nil, "X-Newest", "true").header.Get("Content-Length"), key)
	}
}

// The sub-requests of a bulk request share the settings that the first has looked up.
func TestLongRequestSeesNewObjectLock(t *testing.T) {
	a := start(t)
	require.Equal(t, 201, a.do(t, "PUT", "/b", nil).status)
	bulk := web.NewRequest("DELETE", a.url[strings.Index(a.url, "/v1/"):]+"/b/first")
	require.Equal(t, 404, filtertest.Do(a.proxy, bulk).Status)
	bulk.Meta.Start = time.Now().Add(-time.Hour)
	require.Equal(t, 204, a.internal(t, "POST", "/b", nil, objectlock.BucketHeader, "{}").status)
	require.Equal(t, 201, a.internal(t, "PUT", "/b/key", nil, objectlock.HoldHeader, "ON").status) // as if its guard had ended
	require.Equal(t, 403, filtertest.Do(a.proxy, bulk.Sub("DELETE", path.Dir(bulk.Path)+"/key", "BD")).Status)
}

func TestLongRequestChecksLockIfItsSecondLookupFindsNoBucket(t *testing.T) {
	a := start(t)
	require.Equal(t, 201, a.do(t, "PUT", "/b", nil).status)
	require.Equal(t, 201, a.internal(t, "PUT", "/b/key", nil, objectlock.HoldHeader, "ON").status)
	bulk := web.NewRequest("DELETE", a.url[strings.Index(a.url, "/v1/"):]+"/b/first")
	require.Equal(t, 404, filtertest.Do(a.proxy, bulk).Status)
	bulk.Meta.Start = time.Now().Add(-time.Hour)
	other := web.NewRequest("HEAD", bulk.Path)
	other.Meta.Cache = bulk.Meta.Cache
	info.Clear(t.Context(), other, swift.Path{Account: "AUTH_test", Container: "b"})
	noDatabase := func(server string, req *web.Request) *web.Response {
		if strings.HasPrefix(server, "container") && req.Method == http.MethodHead {
			return web.NewResponse(http.StatusNotFound)
		}
		return nil
	}
	a.intercept.Store(&noDatabase)
	require.Equal(t, 403, filtertest.Do(a.proxy, bulk.Sub("DELETE", path.Dir(bulk.Path)+"/key", "BD")).Status)
}

func TestObjectLockOverridesWriteAffinity(t *testing.T) {
	a := start(t, "write_affinity = r1z0, r1z1")
	require.Equal(t, 201, a.internal(t, "PUT", "/b", nil, objectlock.BucketHeader, "{}").status)
	for i := range 20 { // for some of them a local handoff would replace a primary
		key := fmt.Sprint("/b/key", i)
		require.Equal(t, 201, a.internal(t, "PUT", key, nil).status)
		handoff := a.replicas(t, key)[3]
		require.Equal(t, 404, filtertest.Do(a.servers[handoff.server], web.NewRequest("HEAD", handoff.path)).Status, key)
	}
}

func TestPostKeepsLifecycleMarks(t *testing.T) {
	for _, header := range [][]string{nil, {objectlock.BucketHeader, "{}"}} {
		a := startBucket(t, header...)
		for _, mark := range []string{"X-Object-Transient-Sysmeta-Versions-Last-Current", "X-Object-Transient-Sysmeta-Versions-Expiring"} {
			for _, with := range []func(http.Header){nil, func(h http.Header) { metaupdate.Keep(h, objectlock.MetadataPrefix) }} {
				path := a.putVersion(t, "X-Object-Meta-Old", "1")
				for _, value := range []string{"1", "2"} {
					require.Equal(t, 202, a.patch(t, path, mark, value))
				}
				require.Equal(t, 202, a.internal(t, "POST", path, with, "X-Object-Meta-New", "1").status)
				h := a.internal(t, "HEAD", path, nil).header
				require.Equal(t, []string{"2", "", "1"}, []string{h.Get(mark), h.Get("X-Object-Meta-Old"), h.Get("X-Object-Meta-New")})
			}
		}
	}
}

func TestPostKeepsLifecycleMarkOfNullVersion(t *testing.T) {
	const mark = metaupdate.LifecyclePrefix + "Last-Current"
	a := startBucket(t, "X-Container-Sysmeta-"+registry.RulesKey, "rules", "X-Container-Sysmeta-Versions-Container", "%00versions%00b")
	require.Equal(t, 201, a.internal(t, "PUT", "/b/key", nil).status)
	require.Equal(t, 202, a.patch(t, "/b/key", mark, "1"))
	require.Equal(t, 202, a.internal(t, "POST", "/b/key", nil, "X-Object-Meta-New", "2").status)
	h := a.internal(t, "HEAD", "/b/key", nil).header
	require.Equal(t, []string{"1", "2"}, []string{h.Get(mark), h.Get("X-Object-Meta-New")})

	handoff := a.replicas(t, "/b/missing")[3]
	watch := func(server string, req *web.Request) *web.Response {
		if server == handoff.server && req.Method == http.MethodHead {
			t.Error("the POST of a missing key waits for a HEAD on a handoff")
		}
		return nil
	}
	a.intercept.Store(&watch)
	require.Equal(t, 404, a.internal(t, "POST", "/b/missing", nil).status)
}
