package versioning_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"apus/impl/client/info"
	"apus/impl/middleware/filtertest"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/versioning/archivetest"
	"apus/impl/web"
)

// s3Fixture is a fixture for requests with Amazon's semantics. Its store orders writes by
// timestamp and keeps tombstones, as object servers do.
type s3Fixture struct {
	*fixture
	clock  *filtertest.Clock
	stamps map[string]swift.Timestamp // of objects and tombstones, by path
	// intercept sees each request for an object or a listing. It may respond instead, or call serve.
	intercept func(req *web.Request, serve func() *web.Response) *web.Response
}

func newS3Fixture(t *testing.T) *s3Fixture {
	clock := filtertest.NewClock(1_000_000_000)
	w := &s3Fixture{fixture: &fixture{Store: archivetest.New(clock, "c"), t: t}, clock: clock, stamps: map[string]swift.Timestamp{}}
	w.build(clock, web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		serve := func() *web.Response { return w.serve(ctx, req) }
		if _, p, _ := req.Swift(); w.intercept != nil && (p.IsObject() || req.Method == http.MethodGet) {
			return w.intercept(req, serve)
		}
		return serve()
	}))
	w.do(201, "POST", "c", "", "X-Versions-Enabled", "true")
	return w
}

func (w *s3Fixture) serve(ctx context.Context, req *web.Request) *web.Response {
	w.clock.Advance(time.Millisecond)
	_, p, _ := req.Swift()
	if !p.IsObject() || objectlock.Prepares(req.Header) {
		return w.Store.Serve(ctx, req)
	}
	have, known := w.stamps[p.String()]
	_, exists := w.Object(p.Container + "/" + p.Object)
	if req.Method == http.MethodGet || req.Method == http.MethodHead {
		resp := w.Store.Serve(ctx, req)
		if known {
			resp.Header.Set("X-Backend-Timestamp", have.Internal())
		}
		return resp
	}
	at, err := swift.ParseTimestamp(req.Header.Get("X-Timestamp"))
	if err != nil || req.Header.Get("X-Backend-If-None-Match") != "" {
		at = swift.TimestampOf(w.clock.Now())
	}
	switch {
	case exists && req.Header.Get("X-Backend-If-None-Match") != "":
		return web.NewResponse(http.StatusPreconditionFailed)
	case at.After(have):
		w.stamps[p.String()] = at
		return w.Store.Serve(ctx, req)
	case req.Method == http.MethodPut:
		return web.NewResponse(http.StatusAccepted)
	case exists:
		return web.NewResponse(http.StatusConflict)
	}
	return web.NewResponse(http.StatusNotFound)
}

func (w *s3Fixture) s3(method, path, body string, header ...string) filtertest.Result {
	req := request(method, path, body, append(header, "Content-Type", "text/plain")...)
	req.Meta.S3Versioning = true
	return filtertest.Do(w.h, req)
}

// play runs steps: a word is the content of a PUT, "-" a DELETE, "on" and "off" enable and suspend
// versioning. It returns the ids of the writes.
func (w *s3Fixture) play(steps string) (ids []string) {
	for step := range strings.FieldsSeq(steps) {
		switch step {
		case "on", "off":
			w.s3("POST", "c", "", "X-Versions-Enabled", fmt.Sprint(step == "on"))
		case "-":
			ids = append(ids, w.s3("DELETE", "c/o", "").Header.Get("X-Object-Version-Id"))
		default:
			ids = append(ids, w.s3("PUT", "c/o", step).Header.Get("X-Object-Version-Id"))
		}
	}
	return ids
}

// read returns the result of a Swift API read, which repairs nothing: the content, "-" if
// there is no object, or "dangling".
func (w *s3Fixture) read() string {
	defer func(intercept func(*web.Request, func() *web.Response) *web.Response) { w.intercept = intercept }(w.intercept)
	w.intercept = nil
	got := filtertest.Do(w.h, request("GET", "c/o", ""))
	if _, linked := w.Object("c/o"); got.Status != http.StatusOK && linked {
		return "dangling"
	} else if !linked {
		return "-"
	}
	return got.Body
}

// history returns the contents of the versions, newest first, and checks that the first is current.
func (w *s3Fixture) history() string {
	w.t.Helper()
	var rows []struct {
		ID     string `json:"version_id"`
		Latest bool   `json:"is_latest"`
	}
	if err := json.Unmarshal([]byte(w.s3("GET", "c?versions", "").Body), &rows); err != nil {
		w.t.Fatal(err)
	}
	var all []string
	for i, row := range rows {
		all = append(all, "-")
		if got := w.s3("GET", "c/o?version-id="+row.ID, ""); got.Status == http.StatusOK {
			all[i] = got.Body
		}
		if row.Latest != (i == 0) {
			w.t.Errorf("version %d of %v has is_latest %v", i, rows, row.Latest)
		}
	}
	if got, want := w.read(), append(all, "-")[0]; got != want {
		w.t.Errorf("the object is %q and its versions are %q", got, all)
	}
	return strings.Join(all, " ")
}

// s3Writes are requests with the versions before and after them. A number in the request names
// the id of an earlier write.
var s3Writes = []struct{ name, before, method, version, after string }{
	{"current version", "a b c", "DELETE", "2", "b a"},
	{"only version", "a", "DELETE", "0", ""},
	{"old version", "a b", "DELETE", "0", "b"},
	{"version above a marker", "a - b", "DELETE", "2", "- a"},
	{"current marker", "a -", "DELETE", "1", "a"},
	{"marker above a marker", "a - -", "DELETE", "2", "- a"},
	{"plain null version", "a off b", "DELETE", "null", "a"},
	{"plain null version above a marker", "a - off b", "DELETE", "null", "- a"},
	{"archived null version", "off a on b", "DELETE", "null", "b"},
	{"version above the null version", "off a on b", "DELETE", "1", "a"},
	{"null marker", "a off -", "DELETE", "null", "a"},
	{"suspended PUT over an archived null version", "off a on b off", "PUT", "", "new b"},
	{"suspended PUT over a null marker", "a off -", "PUT", "", "new a"},
	{"suspended DELETE of a plain null version", "a off b", "DELETE", "", "- a"},
	{"suspended DELETE of an archived null version", "off a on b off", "DELETE", "", "- b"},
}

func s3Path(ids []string, version string) string {
	switch version {
	case "":
		return "c/o"
	case "null":
		return "c/o?version-id=null"
	}
	return "c/o?version-id=" + ids[version[0]-'0']
}

// Whichever sub-request fails, before or after it takes effect, and even if all later ones fail too,
// readers get the old or the new current version at every moment and a retry finishes the work.
func TestS3WritesSurviveFailures(t *testing.T) {
	filtertest.TrackBodies(t)
	for _, test := range s3Writes {
		for _, mode := range []string{"refused", "applied", "crash"} {
			t.Run(test.name+"/"+mode, func(t *testing.T) {
				for i, reached := 0, true; reached; i++ {
					w := newS3Fixture(t)
					path := s3Path(w.play(test.before), test.version)
					allowed, n := []string{w.read(), append(strings.Fields(test.after), "-")[0]}, 0
					w.intercept = func(_ *web.Request, serve func() *web.Response) *web.Response {
						if got := w.read(); !slices.Contains(allowed, got) {
							t.Errorf("failure %d: before sub-request %d the object is %q", i, n, got)
						}
						if n++; n <= i || n > i+1 && mode != "crash" {
							return serve()
						}
						if mode == "applied" {
							serve().Discard()
						}
						return web.NewResponse(http.StatusServiceUnavailable)
					}
					status := w.s3(test.method, path, "new").Status
					reached, w.intercept = n > i, nil
					if status >= 500 {
						status = w.s3(test.method, path, "new").Status
					}
					if got := w.history(); got != test.after || status >= 500 {
						t.Errorf("failure %d: status %d, versions %q, want %q", i, status, got, test.after)
					}
				}
			})
		}
	}
}

// Every read that a write depends on is a majority read.
func TestS3WritesReadMajorities(t *testing.T) {
	for _, test := range append(s3Writes, struct{ name, before, method, version, after string }{"archiving", "off a on", "PUT", "", ""}) {
		w := newS3Fixture(t)
		path := s3Path(w.play(test.before), test.version)
		w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
			if (req.Method == http.MethodGet || req.Method == http.MethodHead) && req.Header.Get(info.MajorityHeader) == "" {
				t.Errorf("%s: %s %q reads one replica", test.name, req.Method, req.Path)
			}
			return serve()
		}
		w.s3(test.method, path, "new")
	}
}

// interleave runs clients one sub-request at a time, in an order that the seed chooses.
func (w *s3Fixture) interleave(seed uint64, clients ...func()) {
	rng, yield := rand.New(rand.NewPCG(seed, 0)), make(chan chan struct{})
	pause := func() {
		resume := make(chan struct{})
		yield <- resume
		<-resume
	}
	w.intercept = func(_ *web.Request, serve func() *web.Response) *web.Response {
		pause()
		return serve()
	}
	var waiting []chan struct{}
	for _, client := range clients {
		go func() {
			pause()
			client()
			yield <- nil
		}()
		waiting = append(waiting, <-yield)
	}
	for i := 0; len(waiting) > 0; {
		if i >= len(waiting) || rng.IntN(int(seed%4)+1) == 0 { // with some seeds a client runs for longer
			i = rng.IntN(len(waiting))
		}
		close(waiting[i])
		if waiting[i] = <-yield; waiting[i] == nil {
			waiting = slices.Delete(waiting, i, i+1)
		}
	}
	w.intercept = nil
}

func TestConcurrentS3WritesLeaveNewestCurrent(t *testing.T) {
	for _, test := range []struct {
		before  string
		clients []string // the version to delete, or an action for act
		after   []string
	}{
		{"a b c", []string{"2", "1", "get", "create"}, []string{"a"}},
		{"a b c d", []string{"3", "2", "1", "3", "get"}, []string{"a"}},
		{"a b", []string{"1", "0"}, []string{""}},
		{"a - -", []string{"2", "1"}, []string{"a"}},
		{"a - b -", []string{"3", "2", "1"}, []string{"a"}},
		{"a b", []string{"1", "put", "get"}, []string{"new a"}},
		{"a", []string{"0", "put"}, []string{"new"}},
		{"a -", []string{"1", "put"}, []string{"new a"}},
		{"a b", []string{"1", "delete"}, []string{"- a"}},
		{"a", []string{"put", "delete", "newest"}, []string{"new -", "- new", "new a", "- a"}},
		{"a", []string{"put", "put", "newest"}, []string{"new new", "new a"}},
		{"off a on", []string{"null", "put"}, []string{"new"}},
		{"a off", []string{"0", "put"}, []string{"new"}},
		{"a off b", []string{"null", "0"}, []string{""}},
		{"off a on", []string{"null", "swift"}, []string{"new", "new a"}}, // Swift gives the null version an ID
		{"a b", []string{"1", "swift"}, []string{"new a"}},
		{"a off", []string{"put", "delete"}, []string{"new a", "- a"}},
	} {
		t.Run(fmt.Sprint(test.before, test.clients), func(t *testing.T) {
			for seed := uint64(0); seed < 150 && !t.Failed(); seed++ {
				w := newS3Fixture(t)
				ids := w.play(test.before)
				var clients []func()
				for _, client := range test.clients {
					clients = append(clients, func() {
						if got, want := w.act(client, ids); !slices.Contains(want, got.Status) {
							t.Errorf("client %s: status %d, want %v", client, got.Status, want)
						}
					})
				}
				w.interleave(seed, clients...)
				if got := w.history(); !slices.Contains(test.after, got) || t.Failed() {
					t.Errorf("seed %d: versions %q, want one of %q, after\n%s", seed, got, test.after, strings.Join(w.Log, "\n"))
				}
			}
		})
	}
}

// act sends a client's request and returns the statuses that it may get.
func (w *s3Fixture) act(client string, ids []string) (filtertest.Result, []int) {
	switch client {
	case "get":
		return w.s3("GET", "c/o", ""), []int{200}
	case "put":
		return w.s3("PUT", "c/o", "new"), []int{201, 202}
	case "swift":
		return filtertest.Do(w.h, request("PUT", "c/o", "new")), []int{201, 202}
	case "create":
		return w.s3("PUT", "c/o", "refused", "X-Backend-If-None-Match", "*"), []int{412}
	case "delete":
		return w.s3("DELETE", "c/o", ""), []int{204, 404}
	case "newest": // it may have no link yet
		name := w.Names(hidden)[0]
		inverted, _ := swift.ParseTimestamp(name[strings.LastIndexByte(name, 0)+1:])
		return w.s3("DELETE", "c/o?version-id="+inverted.Inverted().Internal(), ""), []int{204}
	}
	return w.s3("DELETE", s3Path(ids, client), ""), []int{204, 404}
}

func TestRefusedDeletionDoesNotMoveLink(t *testing.T) {
	for _, before := range []string{"a b", "a off b"} {
		w := newS3Fixture(t)
		w.play(before)
		id := w.s3("HEAD", "c/o", "").Header.Get("X-Object-Version-Id")
		w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
			switch req.Method {
			case http.MethodDelete:
				return web.NewResponse(http.StatusForbidden)
			case http.MethodPut:
				t.Errorf("%s: the link is written", before)
			}
			return serve()
		}
		if got := w.s3("DELETE", "c/o?version-id="+id, ""); got.Status != http.StatusForbidden || w.history() != "b a" {
			t.Errorf("%s: status %d, versions %q", before, got.Status, w.history())
		}
	}
}

// Requests and listed rows per deletion do not depend on the number of versions.
func TestDeletingVersionsIsLinear(t *testing.T) {
	w := newS3Fixture(t)
	ids := w.play(strings.Repeat("v ", 200))
	requests := 0
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if requests++; req.Method == http.MethodGet && req.Query().Get("limit") != "10" {
			t.Fatalf("a listing with the query %q", req.RawQuery)
		}
		return serve()
	}
	for _, id := range slices.Backward(ids) {
		w.s3("DELETE", "c/o?version-id="+id, "")
	}
	if w.intercept = nil; requests > 9*len(ids) || w.history() != "" {
		t.Errorf("%d sub-requests for %d versions leave %q", requests, len(ids), w.history())
	}
}

// Nodes keep a link's tombstone for reclaim_age after the deletion, however old the link is.
func TestLinkTombstonesAgeFromDeletion(t *testing.T) {
	for _, s3 := range []bool{false, true} {
		w := newS3Fixture(t)
		req := request("DELETE", s3Path(w.play("a"), "0"), "")
		w.clock.Advance(365 * 24 * time.Hour)
		begun := swift.TimestampOf(w.clock.Now())
		req.Meta.S3Versioning = s3
		filtertest.Do(w.h, req)
		for path, at := range w.stamps {
			if at.DeletedAt().Before(begun) {
				t.Errorf("S3 %v: the tombstone of %q is dated %v, a year ago", s3, path, at.DeletedAt())
			}
		}
	}
}

// A version that the Swift API made current, or a link that it removed without a marker, is
// unaffected by deletions of other versions.
func TestS3DeletionKeepsSwiftState(t *testing.T) {
	w := newS3Fixture(t)
	ids := w.play("a b c d")
	w.do(201, "PUT", s3Path(ids, "1"), "")
	if w.s3("DELETE", s3Path(ids, "3"), ""); w.read() != "b" {
		t.Errorf("the restored version was replaced by %q", w.read())
	}
	w.play("off")
	w.do(204, "DELETE", "c/o", "")
	for _, path := range []string{s3Path(ids, "0"), "c/o?version-id=2000000000.00000"} {
		if w.s3("DELETE", path, ""); w.read() != "-" {
			t.Errorf("DELETE %s restores %q", path, w.read())
		}
	}
	if w.s3("DELETE", "c/o?version-id=null", ""); w.history() != "c b" {
		t.Errorf("deleting the null marker leaves %q", w.history())
	}
}

// A lifecycle rule backdates its DELETE, so that a concurrent PUT stays the null version.
func TestBackdatedSuspendedDelete(t *testing.T) {
	for steps, want := range map[string]string{"": "- a", "b": "b a"} {
		w := newS3Fixture(t)
		seen, _ := swift.ParseTimestamp(w.play("a off")[0])
		w.play(steps)
		w.s3("DELETE", "c/o", "", "X-Timestamp", swift.TombstoneAfter(seen, w.clock.Now()).Internal())
		if got := w.history(); got != want || len(w.Names(hidden)) != 1+strings.Count(want, "-") {
			t.Errorf("after %q: versions %q, want %q; stored: %q", steps, got, want, w.Names(hidden))
		}
	}
}

// CompleteMultipartUpload repeats its PUT with the same timestamp, whatever has happened since.
func TestRepeatedPutChangesNothing(t *testing.T) {
	for since, want := range map[string]string{"": "b a", "c": "c b a", "-": "- b a", "deleted": "a"} {
		w := newS3Fixture(t)
		ids := w.play("a b")
		if since == "deleted" {
			w.s3("DELETE", s3Path(ids, "1"), "")
		} else {
			w.play(since)
		}
		got := w.s3("PUT", "c/o", "b", "X-Timestamp", ids[1])
		if got.Status/100 != 2 || got.Header.Get("X-Object-Version-Id") != ids[1] || w.history() != want {
			t.Errorf("after %q: %d %v, versions %q, want %q", since, got.Status, got.Header, w.history(), want)
		}
	}
}

// Two proxies can choose the same timestamp. The second must not acknowledge the first one's data.
func TestPutWhoseVersionIDIsTakenFails(t *testing.T) {
	w := newS3Fixture(t)
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if req.Method == "PUT" {
			w.intercept = nil
			w.s3("PUT", "c/o", "a", "X-Timestamp", req.Header.Get("X-Timestamp"))
		}
		return serve()
	}
	if got := w.s3("PUT", "c/o", "b"); got.Status != 503 || w.history() != "a" {
		t.Errorf("got %d, versions %q; want 503 and the first write", got.Status, w.history())
	}
}

// before runs inner once, before the first sub-request that match accepts.
func (w *s3Fixture) before(match func(*web.Request) bool, inner func()) {
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if match(req) {
			w.intercept = nil
			inner()
		}
		return serve()
	}
}

func TestSuspendedPutIsNotLostToLaterVersion(t *testing.T) {
	w := newS3Fixture(t)
	w.play("off a")
	w.before(func(req *web.Request) bool { return req.Method == http.MethodPut }, func() { w.play("on b") })
	if got, history := w.s3("PUT", "c/o", "new"), w.history(); got.Status != 503 || history != "b a" {
		t.Errorf("status %d and versions %q, want 503 and b a", got.Status, history)
	}
}

func TestSuspendedPutIsNotLostToMovedLink(t *testing.T) {
	w := newS3Fixture(t)
	ids := w.play("a - off")
	delete(w.stamps, "/a/c/o") // the tombstone is reclaimed
	w.before(func(req *web.Request) bool { return req.Method == http.MethodPut }, func() { w.s3("DELETE", s3Path(ids, "1"), "") })
	if w.s3("PUT", "c/o", "new").Status >= 500 {
		w.play("new")
	}
	if got := w.history(); got != "new a" {
		t.Errorf("versions %q, want new a", got)
	}
}

func TestMovedLinkLosesToSuspendedPutThatHasFinished(t *testing.T) {
	w := newS3Fixture(t)
	ids := w.play("a - off")
	delete(w.stamps, "/a/c/o") // the tombstone is reclaimed
	w.before(func(req *web.Request) bool {
		return req.Method == http.MethodHead && strings.Contains(req.Path, hidden)
	}, func() { w.play("new") })
	if w.s3("DELETE", s3Path(ids, "1"), ""); w.history() != "new a" {
		t.Errorf("versions %q, want new a", w.history())
	}
}

// The version may have been deleted because the condition of the first attempt failed.
func TestRepeatedConditionalPutOfDeletedVersionFails(t *testing.T) {
	w := newS3Fixture(t)
	ids := w.play("a b")
	w.s3("DELETE", s3Path(ids, "1"), "")
	got := w.s3("PUT", "c/o", "b", "X-Timestamp", ids[1], "X-Backend-If-None-Match", "*")
	if got.Status != http.StatusConflict || w.history() != "a" {
		t.Errorf("status %d, versions %q", got.Status, w.history())
	}
}

func TestDeletionOfCurrentMarkerAfterFailedPutRestoresObject(t *testing.T) {
	w := newS3Fixture(t)
	marker := w.play("a -")[1]
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if isLinkWrite(req) {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		return serve()
	}
	w.play("b")
	w.intercept = nil
	if w.s3("DELETE", "c/o?version-id="+marker, ""); w.read() != "b" {
		t.Errorf("the object is %q, versions %q", w.read(), w.history())
	}
}

func TestDeletingCurrentMarkerBelowFailedPut(t *testing.T) {
	w := newS3Fixture(t)
	ids := w.play("a - b")
	w.s3("DELETE", s3Path(ids, "2"), "") // the tombstone that replaces the link names no marker
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if req.Method == http.MethodPut && req.Path == "/v1/a/c/o" {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		return serve()
	}
	if got := w.s3("PUT", "c/o", "new").Status; got != http.StatusServiceUnavailable {
		t.Fatal("the PUT gets", got)
	}
	w.intercept = nil
	if w.s3("DELETE", s3Path(ids, "1"), ""); w.read() != "new" {
		t.Errorf("without a delete marker the object is %q", w.read())
	}
}

// Until replication, a version may be only on handoff nodes that reads do not reach.
func TestUnreadableNewVersionStaysCurrent(t *testing.T) {
	w := newS3Fixture(t)
	w.play("old")
	old := maps.Clone(w.stamps)
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		_, p, _ := req.Swift()
		if _, known := old[p.String()]; !known && req.Method == http.MethodHead {
			return web.NewResponse(http.StatusNotFound)
		}
		return serve()
	}
	if w.play("new"); w.read() != "new" {
		t.Errorf("the object is %q", w.read())
	}
	if w.play("-"); w.read() != "-" {
		t.Errorf("the deleted object is %q", w.read())
	}
}

// A PUT begins before a POST, and finishes while the previous version is being deleted.
func TestSwiftDeletionOfPostedVersionKeepsConcurrentPut(t *testing.T) {
	w := newS3Fixture(t)
	ids := w.play("a")
	written, began := w.stamps["/a/c/o"], swift.TimestampOf(w.clock.Now().Add(time.Second))
	w.clock.Advance(time.Minute)
	posted, pending := swift.TimestampOf(w.clock.Now()), true
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		isLink := strings.HasSuffix(req.Path, "/c/o")
		if isLink && pending && req.Method == http.MethodDelete {
			pending = false
			w.do(201, "PUT", "c/o", "new", "X-Timestamp", began.Internal())
		}
		resp := serve()
		if isLink && pending && req.Method == http.MethodHead {
			resp.Header.Set(swift.BackendDataTimestamp, written.Internal())
			resp.Header.Set(swift.BackendTimestamp, posted.Internal())
		}
		return resp
	}
	w.do(204, "DELETE", "c/o?version-id="+ids[0], "")
	if got := w.read(); got != "new" {
		t.Errorf("the object is %q, want new", got)
	}
}
