package versioning_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"apus/impl/client/info"
	"apus/impl/middleware/filtertest"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// A replica that has missed a PUT still links to the null version that the PUT has removed.
func TestNullVersionBehindStaleReplica(t *testing.T) {
	w := newS3Fixture(t)
	w.s3("DELETE", s3Path(w.play("off a on b off"), "1"), "")
	link, _ := w.Object("c/o")
	w.play("new")
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if req.Path != "/v1/a/c/o" || info.RequiresMajority(req) {
			return serve()
		}
		stale := filtertest.Response(http.StatusOK, "")
		stale.Header = link.Header.Clone()
		return stale
	}
	if got := w.s3("GET", "c/o?version-id=null", ""); got.Status != http.StatusOK || got.Body != "new" {
		t.Errorf("got %d %q", got.Status, got.Body)
	}
}

func TestNullVersionThatIsReplacedDuringRead(t *testing.T) {
	w := newS3Fixture(t)
	w.play("off a on b off")
	w.before(func(req *web.Request) bool { return req.Query().Has("prefix") }, func() { w.play("new") })
	if got := w.s3("GET", "c/o?version-id=null", ""); got.Status != http.StatusOK || got.Body != "new" {
		t.Errorf("got %d %q", got.Status, got.Body)
	}
}

// hideRows omits all rows from listings of versions, as if they were in async_pending.
func (w *s3Fixture) hideRows() {
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if req.Query().Has("prefix") {
			return filtertest.Response(http.StatusOK, "[]")
		}
		return serve()
	}
}

func TestDeletedNullVersionWithPendingRowStaysDeleted(t *testing.T) {
	synctest.Test(t, testDeletedNullVersionWithPendingRowStaysDeleted)
}

func testDeletedNullVersionWithPendingRowStaysDeleted(t *testing.T) {
	for _, method := range []string{"PUT", "DELETE"} {
		w := newS3Fixture(t)
		w.play("off a on")
		w.hideRows()
		write := w.s3(method, "c/o", "b").Status
		if got := w.read(); write != http.StatusServiceUnavailable || got != "a" {
			t.Errorf("%s: status %d, the object is %q", method, write, got)
		}
		w.s3("DELETE", "c/o?version-id=null", "")
		w.intercept = nil
		if got := w.history(); got != "" {
			t.Errorf("%s: versions %q remain", method, got)
		}
	}
}

// The copy that a failed write has made would take the place of the new null version, if that were deleted before the row arrives.
func TestReplacedNullVersionLeavesNoCopyWithPendingRow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, method := range []string{"PUT", "DELETE"} {
			w := newS3Fixture(t)
			w.play("off a on")
			w.hideRows()
			w.s3("PUT", "c/o", "b")
			hasCopy := func() bool { return slices.Contains(w.Data("\x00versions\x00c"), "a") }
			if !hasCopy() {
				t.Fatal("the failed write has left no copy")
			}
			w.play("off")
			w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
				if req.Query().Has("prefix") && !info.RequiresStableRows(req) { // which confirms the row of a marker
					return filtertest.Response(http.StatusOK, "[]")
				}
				return serve()
			}
			if status := w.s3(method, "c/o", "c").Status; status >= 300 || hasCopy() {
				t.Errorf("%s: status %d, the copy remains: %t", method, status, hasCopy())
			}
		}
	})
}

func TestSuspendedPutReplacesUnreadableObject(t *testing.T) {
	w := newS3Fixture(t)
	w.play("off a")
	written := false
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if written = written || req.Method == http.MethodPut; !written && strings.HasSuffix(req.Path, "/c/o") {
			return filtertest.Response(http.StatusInternalServerError, "")
		}
		return serve()
	}
	if status := w.s3("PUT", "c/o", "b").Status; status != http.StatusCreated || w.read() != "b" {
		t.Errorf("status %d, the object is %q", status, w.read())
	}
}

func TestSuspendedWriteKeepsCopyThatIsRestoredMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, method := range []string{"PUT", "DELETE"} {
			w := newS3Fixture(t)
			w.play("off a on")
			id := w.s3("HEAD", "c/o", "").Header.Get("X-Timestamp")
			w.hideRows()
			w.s3("PUT", "c/o", "b") // it archives the object and fails
			w.play("off")
			w.before(func(req *web.Request) bool { return req.Method == method && strings.HasSuffix(req.Path, "/c/o") }, func() {
				w.clock.Advance(time.Second)
				w.do(http.StatusCreated, "PUT", "c/o?version-id="+id, "")
			})
			if status := w.s3(method, "c/o", "c").Status; status != http.StatusServiceUnavailable || w.read() != "a" {
				t.Errorf("%s: status %d, the object is %q", method, status, w.read())
			}
		}
	})
}

// One request runs before each sub-request of the other. If either succeeds, the key has the outcome of one of them.
func TestRestoreOfNullVersionRacesWithSuspendedWrite(t *testing.T) {
	for method, written := range map[string]string{"PUT": "c", "DELETE": "-"} {
		for outer := range 2 {
			for n, overlapped := 0, true; overlapped; n++ {
				w := newS3Fixture(t)
				w.play("off a on b off")
				id := w.s3("HEAD", "c/o?version-id=null", "").Header.Get(versioned.StoredIDHeader)
				var write, restore, seen int
				requests := []func(){
					func() { write = w.s3(method, "c/o", "c").Status },
					func() { restore = filtertest.Do(w.h, request("PUT", "c/o?version-id="+id, "")).Status },
				}
				w.before(func(req *web.Request) bool {
					seen++
					return seen > n && (outer == 0 || !isLinkWrite(req)) // docs/known-issues.md states that limit
				}, requests[1-outer])
				requests[outer]()
				overlapped, w.intercept = w.intercept == nil, nil
				got := w.read()
				if got == "dangling" && write >= 500 { // the retry removes the link
					got = "-"
				}
				if overlapped && min(write, restore) < 300 && got != written && (restore >= 300 || got != "a") {
					t.Fatalf("%s: statuses %d and %d, the object is %q, after\n%s", method, write, restore, got, strings.Join(w.Log, "\n"))
				}
			}
		}
	}
}

func TestRestoreThatHasReplacedPlainObjectIsNotRefused(t *testing.T) {
	w := newS3Fixture(t)
	id := w.play("a off b")[0]
	w.before(isLinkWrite, func() { w.do(http.StatusNoContent, "DELETE", "c/o?version-id="+id, "") })
	w.do(http.StatusServiceUnavailable, "PUT", "c/o?version-id="+id, "")
}

func TestWriteSucceedsOnceNullRowIsListed(t *testing.T) {
	synctest.Test(t, testWriteSucceedsOnceNullRowIsListed)
}

func testWriteSucceedsOnceNullRowIsListed(t *testing.T) {
	for _, test := range []struct{ before, method, after, withoutNull string }{
		{"off a on", "PUT", "b a", "b"},
		{"off a on", "DELETE", "- a", "-"},
		{"a off", "DELETE", "- a", "a"},
	} {
		w := newS3Fixture(t)
		w.play(test.before)
		w.hideRows()
		if got := w.s3(test.method, "c/o", "b").Status; got != http.StatusServiceUnavailable || w.read() != "a" {
			t.Errorf("%v: status %d, the object is %q", test, got, w.read())
		}
		stable := false
		w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
			stable = stable || info.RequiresStableRows(req)
			return serve()
		}
		if got := w.s3(test.method, "c/o", "b").Status; got >= 500 || !stable || w.history() != test.after {
			t.Errorf("%v: retry has status %d, stable listing %v, versions %q", test, got, stable, w.history())
		}
		w.s3("DELETE", "c/o?version-id=null", "")
		if got := w.history(); got != test.withoutNull {
			t.Errorf("%v: versions %q remain", test, got)
		}
	}
}

func TestNullVersionThatIsDeletedWhileArchivedNeedsNoRow(t *testing.T) {
	w := newS3Fixture(t)
	w.play("off a on")
	w.before(info.RequiresStableRows, func() { w.s3("DELETE", "c/o?version-id=null", "") })
	if got := w.s3("PUT", "c/o", "b").Status; got != http.StatusCreated || w.history() != "b" {
		t.Errorf("status %d, versions %q", got, w.history())
	}
}

func TestWriteWaitsForSlowNullRow(t *testing.T) {
	for _, test := range []struct{ before, method, after string }{{"off a on", "PUT", "b a"}, {"a off", "DELETE", "- a"}} {
		synctest.Test(t, func(t *testing.T) {
			w := newS3Fixture(t)
			w.play(test.before)
			start := time.Now()
			w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
				if req.Query().Has("prefix") && time.Since(start) < 2500*time.Millisecond {
					return filtertest.Response(http.StatusOK, "[]")
				}
				return serve()
			}
			if got := w.s3(test.method, "c/o", "b").Status; got/100 != 2 || w.history() != test.after {
				t.Errorf("%v: status %d, versions %q", test, got, w.history())
			}
		})
	}
}

// The fixture evaluates only If-None-Match.
var falseCondition = []string{swift.BackendIfNoneMatch, "*"}

func TestUnconfirmedNullMarkerIsRemoved(t *testing.T) {
	for _, header := range [][]string{falseCondition, {"X-Timestamp", "1000000000.00001"}} {
		synctest.Test(t, func(t *testing.T) {
			w := newS3Fixture(t)
			w.play("off a on b off")
			w.hideRows()
			got := w.s3("DELETE", "c/o", "", header...).Status
			if w.intercept = nil; got != http.StatusServiceUnavailable || len(w.Names(hidden)) != 2 || w.history() != "b a" {
				t.Errorf("%v: status %d, stored %q, versions %q", header, got, w.Names(hidden), w.history())
			}
		})
	}
}

// crashDelete runs a DELETE whose sub-requests all fail from the first one that matches.
func (w *s3Fixture) crashDelete(match func(*web.Request) bool, header ...string) {
	crashed := false
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if crashed = crashed || match(req); crashed {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		return serve()
	}
	w.s3("DELETE", "c/o", "", header...)
	w.intercept = nil
}

func TestMarkerOfCrashedDeleteDoesNotHideNullVersion(t *testing.T) {
	for _, test := range []struct {
		before, after, want string
		header              []string
	}{
		{"b", "", "b a", nil},
		{"b", "", "b a", falseCondition},
		{"b", "on c", "c b a", falseCondition},
		{"b", "on -", "- b a", falseCondition},
		{"b -", "", "- b a", falseCondition},
	} {
		w := newS3Fixture(t)
		w.play("off a on " + test.before + " off")
		w.crashDelete(isLinkWrite, test.header...)
		w.play(test.after)
		if got := w.s3("GET", "c/o?version-id=null", ""); got.Body != "a" || w.history() != test.want {
			t.Errorf("%v: the null version is %q (%d), versions %q", test, got.Body, got.Status, w.history())
		}
		w.s3("DELETE", "c/o?version-id=null", "", falseCondition...)
		if got := w.history(); got != test.want {
			t.Errorf("%v: versions %q after a rejected deletion", test, got)
		}
	}
}

func TestCurrentTentativeMarkerHidesNullVersion(t *testing.T) {
	w := newS3Fixture(t)
	w.play("off a on b off")
	w.crashDelete(func(*web.Request) bool { return w.read() == "-" }, swift.BackendIfMatch, "*")
	if got := w.history(); got != "- b" || len(w.Names(hidden)) != 3 {
		t.Errorf("versions %q, stored %q", got, w.Names(hidden))
	}
}

func TestStaleRowOfRemovedMarkerDoesNotHideNullVersion(t *testing.T) {
	w := newS3Fixture(t)
	w.play("off a on b off")
	var stale string
	w.before(isLinkWrite, func() {
		w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
			if !req.Query().Has("prefix") {
				return serve()
			}
			if stale == "" {
				rows, _ := serve().ReadAll(1 << 20)
				stale = string(rows)
			}
			return filtertest.Response(http.StatusOK, stale)
		}
		w.s3("GET", "c/o?version-id=null", "")
	})
	w.s3("DELETE", "c/o", "", falseCondition...)
	if got := w.s3("GET", "c/o?version-id=null", ""); got.Body != "a" || strings.Count(stale, "swift_null_version") != 2 {
		t.Errorf("the null version is %q (%d) with the rows %s", got.Body, got.Status, stale)
	}
}

func TestDeletionOfNullVersionsRestoresLinkThatMarkerHasRemoved(t *testing.T) {
	w := newS3Fixture(t)
	w.play("off a on b off")
	w.crashDelete(isLinkWrite)
	removesMarker := func(req *web.Request) bool { return req.Method == http.MethodDelete }
	w.before(removesMarker, func() { w.do(http.StatusNoContent, "DELETE", "c/o", "") }) // as the marker's DELETE would go on
	w.s3("DELETE", "c/o?version-id=null", "")
	if got := w.read(); got != "b" || w.history() != "b" {
		t.Errorf("the object is %q, versions %q", got, w.history())
	}
}

func TestRefusedDeletionOfNullVersionKeepsMarkerOfDeleteInProgress(t *testing.T) {
	w := newS3Fixture(t)
	w.play("off a on b off")
	var refused int
	w.before(isLinkWrite, func() { refused = w.s3("DELETE", "c/o?version-id=null", "", falseCondition...).Status })
	got := w.s3("DELETE", "c/o", "").Status
	if refused != http.StatusPreconditionFailed || got != http.StatusNoContent || w.history() != "- b" {
		t.Errorf("statuses %d and %d, versions %q", refused, got, w.history())
	}
}

func TestMarkerWithUnevaluatedConditionNeverReplacesNullVersion(t *testing.T) {
	w := newS3Fixture(t)
	w.play("off a on b off")
	w.crashDelete(isLinkWrite, falseCondition...)
	w.s3("DELETE", "c/o?version-id="+w.play("on c")[0], "")
	if got := w.s3("GET", "c/o?version-id=null", ""); got.Body != "a" {
		t.Errorf("the null version is %q (%d)", got.Body, got.Status)
	}
}

func TestDeletionOfPlainObjectDoesNotExposeMarkerWithUnevaluatedCondition(t *testing.T) {
	for _, header := range [][]string{nil, {swift.BackendIfMatch, "*"}} {
		w := newS3Fixture(t)
		w.play("b off a")
		w.crashDelete(isLinkWrite, falseCondition...)
		if got := w.s3("DELETE", "c/o?version-id=null", "", header...).Status; got != http.StatusNoContent || w.read() != "b" || w.history() != "b" {
			t.Errorf("%v: status %d, object %q, versions %q", header, got, w.read(), w.history())
		}
	}
}

func TestNullVersionThatIsDeletedWhileArchivedAgainStaysDeleted(t *testing.T) {
	w := newS3Fixture(t)
	w.play("off a on")
	var copies int
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if req.Method != http.MethodPut || !strings.Contains(req.Path, hidden) {
			return serve()
		}
		if copies++; copies == 1 { // another PUT has archived it
			serve().Discard()
			return web.NewResponse(http.StatusAccepted)
		}
		w.intercept = nil
		w.s3("DELETE", "c/o?version-id=null", "")
		return serve()
	}
	if w.play("b"); w.history() != "b" {
		t.Errorf("versions %q", w.history())
	}
}

// The current object is a version, which fails the request's condition or range.
func TestNullVersionDoesNotGetStatusOfAnotherVersion(t *testing.T) {
	for _, status := range []int{304, 412, 416} {
		w := newS3Fixture(t)
		w.play("a")
		reads := 0
		w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
			if req.Method != "GET" || !strings.Contains(req.Path, hidden+"/") {
				return serve()
			}
			reads++
			return web.NewResponse(status)
		}
		if w.do(404, "GET", "c/o?version-id=null", ""); reads == 0 {
			t.Errorf("%d: the version was not read", status)
		}
	}
}

func TestLinkIsNoNullVersion(t *testing.T) {
	w := newS3Fixture(t)
	w.play("off a on")
	heads := 0
	w.before(func(req *web.Request) bool {
		if req.Method == "HEAD" && req.Path == "/v1/a/c/o" {
			heads++
		}
		return heads == 2
	}, func() { w.act("swift", nil) })
	if got := w.s3("HEAD", "c/o?version-id=null&symlink=get", ""); got.Status != 404 || heads != 2 {
		t.Errorf("after an overwrite through the Swift API: %d, with %d reads of the object", got.Status, heads)
	}
}

func TestNullVersionIsNotMissingWhileTheContainerIsUnavailable(t *testing.T) {
	w := newS3Fixture(t)
	w.play("off a on b")
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if _, p, _ := req.Swift(); p.IsObject() && p.Container != "c" { // the link dangles
			return web.NewResponse(404)
		}
		return serve()
	}
	w.Fail = func(req *web.Request) int {
		if req.Path == "/v1/a/c" {
			return 503
		}
		return 0
	}
	for _, path := range []string{"c/o?version-id=null", "c/o"} {
		if got := w.s3("GET", path, "").Status; got != 503 {
			t.Error(path, got)
		}
	}
}

// The condition applies to the null version, even if a concurrent write archives it first.
func TestConditionalDeletionOfNullVersionThatIsBeingArchived(t *testing.T) {
	for _, test := range []struct {
		write, match string
		status       int
		after        string
	}{
		{"-", "b", http.StatusPreconditionFailed, "- a"},
		{"-", "a", http.StatusNoContent, "-"},
		{"b", "b", http.StatusPreconditionFailed, "b a"},
		{"a", "a", http.StatusNoContent, "a"},
		{"b", "a", http.StatusNoContent, "b"},
		{"off b", "a", http.StatusConflict, "b"},
	} {
		w := newS3Fixture(t)
		w.play("off a on")
		written := false
		w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
			match := req.Header.Get(swift.BackendIfMatch)
			if match == "" || req.Method != http.MethodDelete {
				return serve()
			}
			if !written {
				written = true
				w.play(test.write)
			}
			content := "a"
			if isLinkWrite(req) {
				content = w.read()
			}
			switch {
			case content == "-":
				return web.NewResponse(http.StatusNotFound)
			case content == match && req.Header.Get(swift.BackendIfWritten) == "": // the key has been written since
				if isLinkWrite(req) {
					t.Errorf("%v: the link of the concurrent PUT is deleted", test)
				}
				return serve()
			}
			return web.NewResponse(http.StatusPreconditionFailed)
		}
		got := w.s3("DELETE", "c/o?version-id=null", "", swift.BackendIfMatch, test.match).Status
		if got != test.status || w.history() != test.after {
			t.Errorf("%v: status %d, versions %q", test, got, w.history())
		}
	}
}

func TestSuspendedPutIsNotLostToDeletionOfPostedVersion(t *testing.T) {
	w := newS3Fixture(t)
	ids := w.play("a off")
	w.before(func(req *web.Request) bool { return req.Method == http.MethodPut }, func() {
		w.clock.Advance(time.Second)
		w.stamps["/a/c/o"] = swift.TimestampOf(w.clock.Now()) // as after a POST
		w.clock.Advance(time.Second)
		w.s3("DELETE", "c/o?version-id="+ids[0], "")
	})
	if got := w.s3("PUT", "c/o", "new"); got.Status < 500 {
		t.Errorf("status %d, but the object is %q", got.Status, w.read())
	}
}

// The deletion of a version that has read the link before the upload ended would remove the upload.
func TestSuspendedPutThatBeganBeforePostIsNotAcknowledged(t *testing.T) {
	for lead, want := range map[time.Duration]int{0: 201, time.Second: 503} {
		w := newS3Fixture(t)
		w.play("a off")
		w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
			resp := serve()
			if written := w.stamps["/a/c/o"]; req.Method == http.MethodHead && strings.HasSuffix(req.Path, "/c/o") {
				resp.Header.Set(swift.BackendDataTimestamp, written.Internal())
				resp.Header.Set(swift.BackendTimestamp, swift.TimestampOf(written.Time().Add(lead)).Internal())
			}
			return resp
		}
		if got := w.s3("PUT", "c/o", "new").Status; got != want {
			t.Errorf("with metadata that is %v newer than the upload the status is %d, want %d", lead, got, want)
		}
	}
}

func TestRestoreOfDeletedVersionKeepsCurrent(t *testing.T) {
	for overlapping, want := range map[string]string{"": "b", "c": "c", "-": "-"} {
		w := newS3Fixture(t)
		ids := w.play("a b")
		w.before(isLinkWrite, func() {
			w.play(overlapping)
			w.do(204, "DELETE", "c/o?version-id="+ids[0], "")
		})
		w.do(404, "PUT", "c/o?version-id="+ids[0], "", "X-Timestamp", swift.TimestampOf(w.clock.Now().Add(time.Minute)).Internal())
		if got := w.read(); got != want {
			t.Errorf("with %q the object is %q, want %q", overlapping, got, want)
		}
	}
}

func TestFailedRestoreLeavesLongDeletedObject(t *testing.T) {
	w := newS3Fixture(t)
	ids := w.play("a b off")
	w.do(204, "DELETE", "c/o", "")
	w.clock.Advance(200 * time.Hour)
	delete(w.stamps, "/a/c/o") // the tombstone is reclaimed
	w.before(isLinkWrite, func() { w.do(204, "DELETE", "c/o?version-id="+ids[0], "") })
	w.do(404, "PUT", "c/o?version-id="+ids[0], "")
	if got := w.read(); got != "-" {
		t.Errorf("the object is %q, want none", got)
	}
}

func TestNullVersionCostsTheSameAtAnyNumberOfVersions(t *testing.T) {
	rowsRead := func(versions int) (rows int) {
		w := newS3Fixture(t)
		w.play("off a on" + strings.Repeat(" b", versions) + " off")
		w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
			resp := serve()
			if req.Query().Has("prefix") {
				text, _ := resp.ReadAll(1 << 20)
				rows, resp.Body = rows+strings.Count(string(text), `"name"`), web.Slice(text)
			}
			return resp
		}
		w.s3("GET", "c/o?version-id=null", "")
		for _, method := range []string{"PUT", "PUT", "DELETE", "PUT"} {
			w.s3(method, "c/o", "")
		}
		return rows
	}
	if few, many := rowsRead(10), rowsRead(100); few != many {
		t.Errorf("%d rows were read with 10 versions, and %d with 100", few, many)
	}
}
