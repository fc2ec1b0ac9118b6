package s3api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/queue/registry"
	"apus/impl/swift"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// lifecyclePass makes the filter apply the bucket's lifecycle rules.
func (w *world) lifecyclePass() registry.PassResult {
	w.t.Helper()
	req := filtertest.Request("POST", "/v1/a/bucket", registry.Header, "yes")
	req.AuthorizeOverride, req.Owner = true, true
	got := filtertest.Do(w.h, req)
	var done registry.PassResult
	if err := json.Unmarshal([]byte(got.Body), &done); err != nil || got.Status != 200 {
		w.t.Fatalf("%d %s", got.Status, got.Body)
	}
	return done
}

func lifecycleDocument(rules ...string) string {
	text := "<LifecycleConfiguration>"
	for _, r := range rules {
		text += "<Rule><Status>Enabled</Status>" + r + "</Rule>"
	}
	return text + "</LifecycleConfiguration>"
}

const (
	day       = 24 * time.Hour
	afterADay = "<Expiration><Days>1</Days></Expiration>"
)

func TestLifecycle(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.fails("NotImplemented", "PUT", "/bucket?lifecycle", lifecycleDocument("<Filter/>"+afterADay))
	w = newWorldUntracked(t, "lifecycle = yes", "bucket")
	w.fails("NoSuchLifecycleConfiguration", "GET", "/bucket?lifecycle", "")
	w.ok("PUT", "/bucket?lifecycle", lifecycleDocument("<ID>logs</ID><Prefix>log/</Prefix>"+afterADay,
		"<Filter><Tag><Key>old</Key><Value>yes</Value></Tag></Filter>"+afterADay))
	w.ok("GET", "/bucket?lifecycle", "")
	if _, ok := w.Object(strings.TrimPrefix(registry.EntryPath(swift.Path{Account: "a", Container: "bucket"}).String(), "/a/")); ok {
		t.Error("the list of buckets is in the client's account")
	}
	w.ok("PUT", "/bucket/log/1", "x")
	w.ok("PUT", "/bucket/plain", "x")
	w.ok("PUT", "/bucket/tagged", "x", tagHeader, "old=yes")
	w.clock.Advance(3 * day)
	w.ok("PUT", "/bucket/log/new", "x")
	w.ok("PUT", "/bucket/tagged-new", "x", tagHeader, "old=yes")
	if got := w.lifecyclePass(); got.Objects != 2 || got.Errors != 0 {
		t.Errorf("%+v", got)
	}
	if got := w.Names("bucket"); !slices.Equal(got, []string{"log/new", "plain", "tagged-new"}) {
		t.Errorf("there are %q", got)
	}
	w.ok("DELETE", "/bucket?lifecycle", "")
	if got := w.lifecyclePass(); !got.NoRules {
		t.Errorf("%+v without rules", got)
	}
}

func TestLifecyclePassEndsWhenClockJumps(t *testing.T) {
	w := newWorld(t, "lifecycle = yes", "bucket")
	w.ok("PUT", "/bucket?lifecycle", lifecycleDocument("<Filter/>"+afterADay))
	w.ok("PUT", "/bucket/a", "x")
	w.ok("PUT", "/bucket/b", "x")
	w.clock.Advance(3 * day)
	w.before = func(req *web.Request) {
		if req.Method == http.MethodDelete {
			w.clock.Advance(time.Hour)
		}
	}
	req := filtertest.Request("POST", "/v1/a/bucket", registry.Header, "yes")
	req.AuthorizeOverride, req.Owner = true, true
	require.Equal(t, 500, filtertest.Do(w.h, req).Status)
	require.Equal(t, []string{"b"}, w.Names("bucket"))
}

// The tombstone loses to an upload in progress, yet its reclaim_age begins with the deletion.
func TestLifecycleTombstoneOfAnOldObject(t *testing.T) {
	w := newWorld(t, "lifecycle = yes", "bucket")
	w.ok("PUT", "/bucket?lifecycle", lifecycleDocument("<Filter/>"+afterADay))
	w.ok("PUT", "/bucket/o", "x")
	w.clock.Advance(30 * day)
	var tombstone swift.Timestamp
	w.before = func(req *web.Request) {
		if req.Method == http.MethodDelete {
			tombstone, _ = swift.ParseTimestamp(req.Header.Get("X-Timestamp"))
		}
	}
	now := w.clock.Now()
	w.lifecyclePass()
	if tombstone.Time().After(now.Add(-day)) || tombstone.DeletedAt().Time().Before(now.Add(-time.Second)) {
		t.Errorf("at %v the tombstone is %v, deleted at %v", now, tombstone.Time(), tombstone.DeletedAt().Time())
	}
}

// The settings of a bucket include its policy, so not even the owner reads objects while they are unavailable.
func TestReadWithoutSettings(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.withoutVersioning = true // which depends on the bucket's settings too
	w.start("[filter:s3api]\nlifecycle = yes", ownerAuthFilter)
	w.ok("PUT", "/bucket/o", "data")
	w.Fail = func(req *web.Request) int {
		if _, p, _ := req.Swift(); p.IsContainer() {
			return http.StatusServiceUnavailable
		}
		return 0
	}
	w.fails("ServiceUnavailable", "GET", "/bucket/o", "")
}

// An object that is written while a pass examines its predecessor survives.
func TestLifecycleRacesWithPut(t *testing.T) {
	w := newWorld(t, "lifecycle = yes", "bucket")
	w.ok("PUT", "/bucket?lifecycle", lifecycleDocument("<Filter/>"+afterADay))
	w.ok("PUT", "/bucket/o", "old")
	w.clock.Advance(3 * day)
	w.before = func(req *web.Request) {
		if req.Method != http.MethodDelete {
			return
		}
		w.before = nil
		other := filtertest.Request("PUT", "/v1/a/bucket/o")
		other.Body, other.ContentLength = strings.NewReader("new"), 3
		filtertest.Do(web.HandlerFunc(w.cluster), other)
	}
	if got := w.lifecyclePass(); got.Objects != 0 || got.Errors != 0 || w.before != nil {
		t.Errorf("%+v", got)
	}
	if got := w.ok("GET", "/bucket/o", "").Body; got != "new" {
		t.Errorf("the object is %q", got)
	}
}

func TestLifecycleVersions(t *testing.T) {
	w := newWorld(t, "lifecycle = yes", "bucket")
	w.ok("PUT", "/bucket?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	w.ok("PUT", "/bucket?lifecycle", lifecycleDocument("<Filter/>"+afterADay,
		"<Filter/><NoncurrentVersionExpiration><NoncurrentDays>5</NoncurrentDays></NoncurrentVersionExpiration>",
		"<Filter/><Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"))
	w.ok("PUT", "/bucket/o", "1")
	w.clock.Advance(10 * day)
	if got := w.lifecyclePass(); got.Objects != 1 || got.Versions != 0 {
		t.Errorf("when it expires: %+v", got)
	}
	w.fails("NoSuchKey", "GET", "/bucket/o", "")
	if got := w.lifecyclePass(); got.Versions != 0 {
		t.Errorf("a version expired as soon as it became noncurrent: %+v", got)
	}
	w.clock.Advance(10 * day)
	for range 2 {
		if got := w.lifecyclePass(); got.Versions != 1 || got.Errors != 0 {
			t.Errorf("of the version and its marker: %+v", got)
		}
	}
	if got := w.ok("GET", "/bucket?versions", "").Body; strings.Contains(got, "<Key>") {
		t.Errorf("there is %s", got)
	}
}

func TestLifecycleUploads(t *testing.T) {
	w := newWorld(t, "lifecycle = yes", "bucket")
	w.ok("PUT", "/bucket?lifecycle", lifecycleDocument("<Filter><Prefix>a</Prefix></Filter><AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>"))
	begin := func(key string) {
		text := w.ok("POST", "/bucket/"+key+"?uploads", "").Body
		_, id, _ := strings.Cut(text, "<UploadId>")
		id, _, _ = strings.Cut(id, "<")
		w.ok("PUT", "/bucket/"+key+"?partNumber=1&uploadId="+strings.ReplaceAll(id, "=", "%3D"), "x")
	}
	begin("a1")
	begin("b1")
	segment := filtertest.Request("PUT", "/v1/a/bucket"+uploadsSuffix+"/archive.tar/0123456789abcdef0123456789abcdef")
	require.Equal(t, 201, filtertest.Do(w.Store, segment).Status)
	w.clock.Advance(3 * day)
	begin("a2")
	if got := w.lifecyclePass(); got.Uploads != 1 || got.Errors != 0 {
		t.Errorf("%+v", got)
	}
	for _, name := range w.Names("bucket" + uploadsSuffix) {
		if strings.HasPrefix(name, "a1") {
			t.Errorf("%s is left", name)
		}
	}
	if got := len(w.Names("bucket" + uploadsSuffix)); got != 5 {
		t.Errorf("%d objects of two uploads and a Swift client's segment", got)
	}
}

// An expired multipart object is deleted with its parts.
func TestLifecycleParts(t *testing.T) {
	w := newWorld(t, "lifecycle = yes\nmin_segment_size = 1", "bucket")
	w.ok("PUT", "/bucket?lifecycle", lifecycleDocument("<Filter/>"+afterADay))
	w.upload("/bucket/o", nil, "hello ", "world")
	w.clock.Advance(3 * day)
	if got := w.lifecyclePass(); got.Objects != 1 || got.Errors != 0 {
		t.Errorf("%+v", got)
	}
	if got := w.Names("bucket" + uploadsSuffix); len(got) != 0 {
		t.Errorf("parts are left: %q", got)
	}
}

const noncurrentDays = "<Filter/><NoncurrentVersionExpiration><NoncurrentDays>5</NoncurrentDays></NoncurrentVersionExpiration>"

// oldObject returns a world whose versioned bucket has a lifecycle rule, and an object that is ten days old.
func oldObject(t *testing.T, rule string, null bool) *world {
	w := newWorld(t, "lifecycle = yes", "bucket")
	if null {
		w.ok("PUT", "/bucket/o", "old")
	}
	w.ok("PUT", "/bucket?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	if !null {
		w.ok("PUT", "/bucket/o", "old")
	}
	w.ok("PUT", "/bucket?lifecycle", lifecycleDocument(rule))
	w.clock.Advance(10 * day)
	return w
}

// asOwner sends a request through the Swift API.
func (w *world) asOwner(method, path, body string, header ...string) int {
	req := filtertest.Request(method, "/v1/a/bucket/"+path, append(header, "Content-Length", strconv.Itoa(len(body)))...)
	req.AuthorizeOverride, req.Owner = true, true
	req.Body, req.ContentLength = strings.NewReader(body), int64(len(body))
	return filtertest.Do(w.h, req).Status
}

// passDuringUpload runs a pass before the cluster gets the next object of three bytes other than skip such ones.
func (w *world) passDuringUpload(skip int) {
	w.before = func(req *web.Request) {
		if req.Method != http.MethodPut || req.ContentLength != 3 {
			return
		}
		if skip--; skip < 0 {
			w.before = nil
			w.clock.Advance(time.Minute)
			w.lifecyclePass()
		}
	}
}

func TestLifecycleKeepsVersionThatIsBeingUploaded(t *testing.T) {
	w := oldObject(t, "<Filter/>"+afterADay, false)
	w.passDuringUpload(0)
	w.ok("PUT", "/bucket/o", "new")
	require.Nil(t, w.before)
	require.Equal(t, "new", w.ok("GET", "/bucket/o", "").Body)
	require.Regexp(t, "</Version>.*</DeleteMarker>.*</Version>", w.ok("GET", "/bucket?versions", "").Body)
}

func TestLifecycleKeepsObjectThatIsBeingArchived(t *testing.T) {
	w := oldObject(t, noncurrentDays, true)
	w.passDuringUpload(1)
	require.Equal(t, 201, w.asOwner("PUT", "o", "new"))
	require.Nil(t, w.before)
	require.Equal(t, 2, strings.Count(w.ok("GET", "/bucket?versions", "").Body, "</Version>"))
}

func TestNoncurrentDaysOfRestoredVersion(t *testing.T) {
	w := oldObject(t, noncurrentDays, false)
	old := w.ok("HEAD", "/bucket/o", "").Header.Get("X-Amz-Version-Id")
	w.ok("PUT", "/bucket/o", "second")
	w.clock.Advance(day)
	require.Equal(t, 201, w.asOwner("PUT", "o?version-id="+old, ""))
	w.clock.Advance(10 * day)
	require.Equal(t, registry.PassResult{}, w.lifecyclePass())
	w.ok("PUT", "/bucket/o", "third")
	w.clock.Advance(day)
	w.lifecyclePass()
	w.ok("GET", "/bucket/o?versionId="+old, "")
	w.clock.Advance(6 * day)
	w.lifecyclePass()
	w.fails("NoSuchVersion", "GET", "/bucket/o?versionId="+old, "")
}

func TestRestoredVersionHasNoncurrentDaysAfterItExpires(t *testing.T) {
	w := oldObject(t, "<Filter/>"+afterADay+strings.TrimPrefix(noncurrentDays, "<Filter/>"), false)
	old := w.ok("HEAD", "/bucket/o", "").Header.Get("X-Amz-Version-Id")
	w.ok("PUT", "/bucket/o", "second")
	w.clock.Advance(day)
	require.Equal(t, 201, w.asOwner("PUT", "o?version-id="+old, ""))
	w.clock.Advance(10 * day)
	require.Equal(t, registry.PassResult{Objects: 1}, w.lifecyclePass())
	w.lifecyclePass()
	w.ok("GET", "/bucket/o?versionId="+old, "")
}

// failOnce returns a filter that responds with 503 to the first request that matches.
func failOnce(matches func(*web.Request) bool) namedFilter {
	failed := false
	return namedFilter{"fail", func(*middleware.Env, *config.Section) (web.Filter, error) {
		return func(next web.Handler) web.Handler {
			return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
				if failed || !matches(req) {
					return next.Serve(ctx, req)
				}
				failed = true
				return web.NewResponse(http.StatusServiceUnavailable)
			})
		}, nil
	}}
}

// Without the mark, the next pass would count the version's noncurrent days from the creation of its successor.
func TestRestoredVersionDoesNotExpireWithoutItsMark(t *testing.T) {
	for name, fails := range map[string]func(*web.Request) bool{
		"the mark fails": func(req *web.Request) bool { return req.Header.Get(lastCurrentHeader) != "" },
		"the check of a newer version fails": func(req *web.Request) bool {
			return req.Method == http.MethodHead && strings.Contains(req.Path, "\x00o\x00")
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := oldObject(t, "<Filter/>"+afterADay+strings.TrimPrefix(noncurrentDays, "<Filter/>"), false)
			old := w.ok("HEAD", "/bucket/o", "").Header.Get("X-Amz-Version-Id")
			w.ok("PUT", "/bucket/o", "second")
			w.clock.Advance(time.Hour)
			w.ok("PUT", "/bucket/o", "third")
			w.ok("PUT", "/bucket/p", "other")
			w.clock.Advance(day)
			require.Equal(t, 201, w.asOwner("PUT", "o?version-id="+old, ""))
			w.clock.Advance(10 * day)
			w.start("[filter:s3api]\nlifecycle = yes", ownerAuthFilter, failOnce(fails))
			require.Equal(t, 1, w.lifecyclePass().Errors)
			w.fails("NoSuchKey", "GET", "/bucket/p", "")
			w.lifecyclePass()
			w.fails("NoSuchKey", "GET", "/bucket/o", "")
			w.lifecyclePass()
			w.ok("GET", "/bucket/o?versionId="+old, "")
		})
	}
}

func TestSizeOfDynamicLargeObjectMeetsNoCondition(t *testing.T) {
	const small = "<Filter><ObjectSizeLessThan>100</ObjectSizeLessThan></Filter>"
	w := oldObject(t, small+afterADay+strings.TrimPrefix(noncurrentDays, "<Filter/>"), false)
	for range 2 {
		require.Equal(t, 201, w.asOwner("PUT", "large", "", "X-Object-Manifest", "bucket/segments/"))
	}
	w.clock.Advance(10 * day)
	require.Equal(t, registry.PassResult{Objects: 1}, w.lifecyclePass())
	w.fails("NoSuchKey", "GET", "/bucket/o", "")
}

// Container sync writes a manifest whose row has the size of the manifest itself.
func TestSizeOfSyncedVersionIsThatOfItsContent(t *testing.T) {
	const unreachable = 1001
	for size, want := range map[int]int{999: 2, 1000: 1, unreachable: 1} {
		t.Run(strconv.Itoa(size), func(t *testing.T) {
			w := oldObject(t, strings.Replace(noncurrentDays, "<Filter/>", "<Filter><ObjectSizeLessThan>1000</ObjectSizeLessThan></Filter>", 1), false)
			w.ok("PUT", "/bucket/large", "small")
			manifest := fmt.Sprintf(`[{"name": "/bucket/segment", "hash": "x", "bytes": %d}]`, size)
			put := filtertest.Request("PUT", "/v1/a/bucket/large", largeObject, "True", "Content-Length", strconv.Itoa(len(manifest)))
			put.AuthorizeOverride, put.Verbatim, put.Body, put.ContentLength = true, true, strings.NewReader(manifest), int64(len(manifest))
			require.Equal(t, 201, filtertest.Do(w.h, put).Status)
			id := w.ok("HEAD", "/bucket/large", "").Header.Get("X-Amz-Version-Id")
			w.ok("PUT", "/bucket/large", "newer")
			if at, _ := swift.ParseTimestamp(id); size == unreachable {
				w.Fail = func(req *web.Request) int {
					if req.Method == http.MethodHead && strings.HasSuffix(req.Path, at.Inverted().Internal()) {
						return http.StatusNotFound
					}
					return 0
				}
			}
			w.clock.Advance(10 * day)
			require.Equal(t, registry.PassResult{Versions: want}, w.lifecyclePass())
		})
	}
}

func TestVersionWithUnreadableTagsHoldsUpNoOlderOne(t *testing.T) {
	w := oldObject(t, strings.Replace(noncurrentDays, "<Filter/>", "<Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter>", 1), false)
	w.ok("PUT", "/bucket/p", "tagged", "X-Amz-Tagging", "k=v")
	at, err := swift.ParseTimestamp(w.ok("PUT", "/bucket/p", "lost").Header.Get("X-Amz-Version-Id"))
	require.NoError(t, err)
	w.ok("PUT", "/bucket/p", "current")
	w.Fail = func(req *web.Request) int {
		return map[bool]int{true: http.StatusNotFound}[strings.HasSuffix(req.Path, at.Inverted().Internal())]
	}
	w.clock.Advance(10 * day)
	require.Equal(t, registry.PassResult{Versions: 1}, w.lifecyclePass())
}

// The marker is backdated, but written now, so it would replace a version that has its ID.
func TestLifecycleMarkerReplacesNoVersion(t *testing.T) {
	w := oldObject(t, "<Filter/>"+afterADay, false)
	var conditions []string
	w.before = func(req *web.Request) {
		if req.Method == http.MethodPut && req.Header.Get("Content-Type") == archive.DeleteMarker {
			conditions = append(conditions, req.Header.Get("If-None-Match"))
		}
	}
	w.lifecyclePass()
	require.Equal(t, []string{"*"}, conditions)
}

// The size of the object selects the rule, not that of the range.
func TestRangeHasExpirationHeader(t *testing.T) {
	w := newWorld(t, "lifecycle = yes\nmin_segment_size = 1", "bucket")
	w.ok("PUT", "/bucket?lifecycle", lifecycleDocument("<ID>large</ID><Filter><ObjectSizeGreaterThan>8</ObjectSizeGreaterThan></Filter>"+afterADay))
	w.upload("/bucket/o", nil, "first,", "second")
	stored, _ := w.Object("bucket/o")
	stored.Header.Set("Last-Modified", "Mon, 01 Jan 2001 00:00:00 GMT") // which the in-memory store omits
	got := w.ok("GET", "/bucket/o", "", "Range", "bytes=0-5")
	if got.Status != 206 || !strings.Contains(fmt.Sprint(got.Header), `rule-id="large"`) {
		t.Errorf("%d %v", got.Status, got.Header)
	}
}

// A stale listing shows a delete marker whose removal has made the old version current for ten more days.
func TestNoncurrentDaysIgnoreDeletedSuccessor(t *testing.T) {
	const small = "<Filter><ObjectSizeLessThan>1</ObjectSizeLessThan></Filter>"
	for _, markerDays := range []string{"5", "1"} { // after one day, the pass itself deletes the marker
		t.Run(markerDays, func(t *testing.T) {
			w := oldObject(t, noncurrentDays, false)
			w.ok("PUT", "/bucket?lifecycle", lifecycleDocument(noncurrentDays, strings.NewReplacer("<Filter/>", small, "5", markerDays).Replace(noncurrentDays)))
			old := w.ok("HEAD", "/bucket/o", "").Header.Get("X-Amz-Version-Id")
			marker := w.ok("DELETE", "/bucket/o", "").Header.Get("X-Amz-Version-Id")
			w.clock.Advance(10 * day)
			w.ok("PUT", "/bucket/o", "new")
			w.clock.Advance(3 * day)
			w.before = func(req *web.Request) {
				if _, p, _ := req.Swift(); p.IsObject() && req.Method == http.MethodHead && strings.HasPrefix(p.Container, "\x00") {
					w.before = nil
					w.ok("DELETE", "/bucket/o?versionId="+marker, "")
				}
			}
			w.lifecyclePass()
			require.Nil(t, w.before)
			w.ok("GET", "/bucket/o?versionId="+old, "")
		})
	}
}

// The listing of the bucket shows an old object that a null marker or another object has replaced since.
func TestNoncurrentDaysIgnoreReplacedObject(t *testing.T) {
	for _, replacement := range []string{"marker", "object"} {
		t.Run(replacement, func(t *testing.T) {
			w, version := oldObject(t, noncurrentDays, true), ""
			write := func(status, method, body string) string {
				w.ok("PUT", "/bucket?versioning", "<VersioningConfiguration><Status>"+status+"</Status></VersioningConfiguration>")
				w.clock.Advance(time.Second)
				return w.ok(method, "/bucket/o", body).Header.Get("X-Amz-Version-Id")
			}
			overwrite := func(req *web.Request) {
				if _, p, _ := req.Swift(); p.IsObject() {
					w.before = nil
					write(map[string]string{"marker": "Enabled", "object": "Suspended"}[replacement], "PUT", "newest")
				}
			}
			w.before = func(req *web.Request) {
				if _, p, _ := req.Swift(); p.IsContainer() && req.Method == http.MethodGet && strings.HasPrefix(p.Container, "\x00") {
					if w.before = nil; replacement == "marker" {
						write("Suspended", "DELETE", "")
					}
					version = write("Enabled", "PUT", "new")
					w.before = overwrite
				}
			}
			w.lifecyclePass()
			require.Nil(t, w.before)
			w.wantObject("/bucket/o?versionId="+version, "new")
		})
	}
}

// A failed write leaves a version that is newer than the current object, and precedes it once that is archived.
func TestNoncurrentDaysOfNullVersionAfterFailedWrite(t *testing.T) {
	w := oldObject(t, noncurrentDays, true)
	w.Fail = func(r *web.Request) int {
		if r.Method == http.MethodPut && r.Path == "/v1/a/bucket/o" {
			return http.StatusServiceUnavailable
		}
		return 0
	}
	w.fails("ServiceUnavailable", "PUT", "/bucket/o", "failed")
	w.Fail = nil
	w.clock.Advance(10 * day)
	w.lifecyclePass()
	w.wantObject("/bucket/o", "old")
	w.ok("PUT", "/bucket/o", "new")
	w.lifecyclePass()
	w.wantObject("/bucket/o?versionId=null", "old")
	w.clock.Advance(10 * day)
	w.lifecyclePass()
	require.Equal(t, http.StatusNotFound, w.s3("GET", "/bucket/o?versionId=null", "").Status)
}

func TestOnePassExpiresSuccessiveVersions(t *testing.T) {
	w := oldObject(t, noncurrentDays, false)
	for range 3 {
		w.ok("PUT", "/bucket/o", "new")
	}
	w.clock.Advance(10 * day)
	w.ok("PUT", "/bucket/o", "newest")
	require.Equal(t, registry.PassResult{Versions: 3}, w.lifecyclePass())
}

// A stale listing shows a delete marker, which must not take the place of the one version that a rule keeps.
func TestRemovedRowIsNoNewerVersion(t *testing.T) {
	w := oldObject(t, noncurrentDays, false)
	markers := strings.Replace(noncurrentDays, "<Filter/>", "<Filter><ObjectSizeLessThan>1</ObjectSizeLessThan></Filter>", 1)
	keepOne := strings.Replace(noncurrentDays, "</NoncurrentDays>", "</NoncurrentDays><NewerNoncurrentVersions>1</NewerNoncurrentVersions>", 1)
	w.ok("PUT", "/bucket?lifecycle", lifecycleDocument(markers, keepOne))
	old := w.ok("HEAD", "/bucket/o", "").Header.Get("X-Amz-Version-Id")
	w.ok("DELETE", "/bucket/o", "")
	w.ok("PUT", "/bucket/o", "new")
	w.clock.Advance(10 * day)
	require.Equal(t, registry.PassResult{Versions: 1}, w.lifecyclePass())
	w.ok("GET", "/bucket/o?versionId="+old, "")
}

func TestPostedRecently(t *testing.T) {
	data := time.Unix(1_700_000_000, 0)
	for _, c := range []struct {
		posted, now time.Duration
		want        bool
	}{{0, time.Minute, false}, {time.Millisecond, time.Minute, false}, {9 * day, 10 * day, true}, {8 * day, 10 * day, false}} {
		h := http.Header{}
		h.Set(swift.BackendDataTimestamp, swift.TimestampOf(data).Internal())
		h.Set(swift.BackendTimestamp, swift.TimestampOf(data.Add(c.posted)).Internal())
		require.Equal(t, c.want, postedRecently(h, data.Add(c.now)), "%+v", c)
	}
}
