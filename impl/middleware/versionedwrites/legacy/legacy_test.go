package legacy_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"

	"apus/impl/host"
	"apus/impl/lib/quorum"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/versionedwrites"
	"apus/impl/swift"
	"apus/impl/versioning/archive"
	"apus/impl/versioning/archivetest"
	"apus/impl/web"
)

// fixture is a container c with its archive.
type fixture struct {
	*archivetest.Store
	t *testing.T
	h web.Handler
}

// newFixture returns a fixture and enables body tracking.
func newFixture(t *testing.T, mode string) *fixture {
	t.Helper()
	filtertest.TrackBodies(t)
	return newUntrackedFixture(t, mode)
}

func newUntrackedFixture(t *testing.T, mode string) *fixture {
	t.Helper()
	clock := filtertest.NewClock(1_000_000_000)
	s := archivetest.New(clock, "c", "arch")
	if mode != "" {
		s.Set("c", "X-Container-Sysmeta-Versions-Location", "arch", "X-Container-Sysmeta-Versions-Mode", mode)
	}
	f, _ := filtertest.Filter(t, versionedwrites.New, &host.Host{Clock: clock}, "allow_versioned_writes = true", nil)
	return &fixture{s, t, f(s)}
}

// do sends a request with a body and expects the status.
func (w *fixture) do(status int, method, path, body string, header ...string) filtertest.Result {
	w.t.Helper()
	req := filtertest.Request(method, "/v1/a/"+path, header...)
	if method == http.MethodPut {
		req.Body, req.ContentLength = strings.NewReader(body), int64(len(body))
	}
	got := filtertest.Do(w.h, req)
	if got.Status != status {
		w.t.Errorf("%s %s: %d %q, want %d", method, path, got.Status, got.Body, status)
	}
	return got
}

func (w *fixture) want(container string, data ...string) {
	w.t.Helper()
	if got := w.Data(container); !slices.Equal(got, data) {
		w.t.Errorf("%s has %q, want %q", container, got, data)
	}
}

// The version-id parameter is dropped if a version was archived.
func TestVersionID(t *testing.T) {
	w := newFixture(t, "stack")
	f, _ := filtertest.Filter(t, versionedwrites.New, nil, "allow_versioned_writes = true", nil)
	var queries []string
	w.h = f(web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		if req.Method == http.MethodPut && req.Path == "/v1/a/c/o" {
			queries = append(queries, req.RawQuery)
		}
		return w.Serve(ctx, req)
	}))
	w.do(201, "PUT", "c/o?version-id=x", "one")
	w.do(201, "PUT", "c/o?version-id=x", "two")
	if want := []string{"version-id=x", ""}; !slices.Equal(queries, want) {
		t.Errorf("%q", queries)
	}
}

func TestStackRestoresEveryVersion(t *testing.T) {
	w := newFixture(t, "stack")
	w.do(201, "PUT", "c/o", "one", "Content-Type", "t/1", "X-Object-Meta-Color", "red")
	w.want("arch")
	w.do(201, "PUT", "c/o", "two", "Content-Type", "t/2")
	w.do(201, "PUT", "c/o", "three", "Content-Type", "t/3")
	w.want("arch", "one", "two")
	w.want("c", "three")
	for _, name := range w.Names("arch") {
		if !strings.HasPrefix(name, "001o/10000000") || len(name) != len("001o/")+16 {
			t.Errorf("archived as %q", name)
		}
	}
	w.do(204, "DELETE", "c/o", "")
	w.want("c", "two")
	w.do(204, "DELETE", "c/o", "")
	w.want("c", "one")
	w.want("arch")
	if o, _ := w.Object("c/o"); o.Header.Get("Content-Type") != "t/1" || o.Header.Get("X-Object-Meta-Color") != "red" {
		t.Errorf("restored with %v", o.Header)
	}
	w.do(204, "DELETE", "c/o", "")
	w.do(404, "DELETE", "c/o", "")
	w.want("c")
}

func TestSupersededRestoreKeepsVersion(t *testing.T) {
	w := newFixture(t, "stack")
	w.do(201, "PUT", "c/o", "one")
	w.do(201, "PUT", "c/o", "two")
	w.Fail = func(req *web.Request) int { return map[string]int{http.MethodPut: http.StatusAccepted}[req.Method] }
	w.do(409, "DELETE", "c/o", "")
	w.want("arch", "one")
}

func TestRetriedUndeleteLosesNoVersion(t *testing.T) {
	for failing := range 2 {
		t.Run(fmt.Sprint("deletion ", failing), func(t *testing.T) {
			w := newFixture(t, "history")
			w.do(201, "PUT", "c/o", "one")
			w.do(204, "DELETE", "c/o", "")
			w.Set("c", "X-Container-Sysmeta-Versions-Mode", "stack")
			deletions := 0
			w.Fail = func(req *web.Request) int {
				if req.Method != http.MethodDelete {
					return 0
				}
				deletions++
				return map[int]int{failing + 1: http.StatusServiceUnavailable}[deletions]
			}
			w.do(503, "DELETE", "c/o", "")
			w.do(204, "DELETE", "c/o", "")
			if all := slices.Concat(w.Data("c"), w.Data("arch")); !slices.Contains(all, "one") {
				t.Errorf("the container and its archive have %q", all)
			}
		})
	}
}

func TestNameLengthIsInBytes(t *testing.T) {
	w := newFixture(t, "stack")
	name := strings.Repeat("é", 20)
	w.do(201, "PUT", "c/"+name, "one")
	w.do(201, "PUT", "c/"+name, "two")
	if got := w.Names("arch"); len(got) != 1 || !strings.HasPrefix(got[0], "028"+name+"/") {
		t.Errorf("archived as %q", got)
	}
}

func TestVersionsOfSimilarNamesAreSeparate(t *testing.T) {
	w := newFixture(t, "stack")
	for _, name := range []string{"o", "o/1", "o/1", "oo", "oo"} {
		w.do(201, "PUT", "c/"+name, name)
	}
	w.do(204, "DELETE", "c/o", "")
	w.want("c", "o/1", "oo")
	w.want("arch", "oo", "o/1") // 002oo before 003o/1
}

func TestHistoryKeepsEverything(t *testing.T) {
	w := newFixture(t, "history")
	w.do(201, "PUT", "c/o", "one")
	w.do(204, "DELETE", "c/o", "")
	w.do(404, "DELETE", "c/o", "")
	w.do(201, "PUT", "c/o", "two")
	w.want("arch", "one", "", "")
	marker, _ := w.Object("arch/" + w.Names("arch")[1])
	if got := marker.Header.Get("Content-Type"); got != archive.DeleteMarker {
		t.Errorf("a marker is %q", got)
	}

	w.Set("c", "X-Container-Sysmeta-Versions-Mode", "stack")
	w.do(204, "DELETE", "c/o", "") // restores the deletion: the marker stays
	w.want("c")
	w.want("arch", "one", "", "")
	w.do(204, "DELETE", "c/o", "") // two deletions in a row: one of them is undone
	w.want("c")
	w.want("arch", "one", "")
	w.do(204, "DELETE", "c/o", "")
	w.want("c", "one")
	w.want("arch")
}

func TestMarkerFollowsVersionOfFasterClock(t *testing.T) {
	const ahead = "1000000003.00000"
	w := newFixture(t, "history")
	w.do(201, "PUT", "c/o", "one")
	f, _ := filtertest.Filter(t, versionedwrites.New, &host.Host{Clock: filtertest.NewClock(1_000_000_001)}, "allow_versioned_writes = true", nil)
	w.h = f(web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		resp := w.Store.Serve(ctx, req)
		if req.Method == http.MethodGet && req.Path == "/v1/a/c/o" {
			resp.Header.Set("X-Timestamp", ahead)
			resp.Header.Set(quorum.NewestHeader, ahead)
		}
		return resp
	}))
	w.do(204, "DELETE", "c/o", "")
	w.want("arch", "one", "")
}

func TestMissingVersionsAreSkipped(t *testing.T) {
	w := newFixture(t, "stack")
	for _, data := range []string{"one", "two", "three", "four"} {
		w.do(201, "PUT", "c/o", data)
	}
	w.PageSize(1)
	gone := w.Names("arch")[1:]
	w.Fail = func(req *web.Request) int {
		for _, name := range gone { // still listed, but deleted
			if req.Path == "/v1/a/arch/"+name {
				return 404
			}
		}
		return 0
	}
	w.do(204, "DELETE", "c/o", "")
	w.want("c", "one")
}

func TestSubRequestErrors(t *testing.T) {
	for _, tt := range []struct {
		name, mode, method string
		fail               string // "METHOD container" of the sub-request
		status, want       int
	}{
		{"no archive", "stack", "PUT", "PUT arch", 404, 412},
		{"archive refuses", "stack", "PUT", "PUT arch", 403, 412},
		{"archive is not reached", "stack", "PUT", "PUT arch", 503, 503},
		{"current is not reached", "stack", "PUT", "GET c", 503, 503},
		{"current cannot be read", "stack", "PUT", "GET c", 403, 412},
		{"listing is not reached", "stack", "DELETE", "GET arch/", 503, 500},
		{"listing is refused", "stack", "DELETE", "GET arch/", 400, 412},
		{"version is not reached", "stack", "DELETE", "GET arch", 503, 503},
		{"restore is not possible", "stack", "DELETE", "PUT c", 507, 503},
		{"archived version stays", "stack", "DELETE", "DELETE arch", 503, 503},
		{"marker is not written", "history", "DELETE", "PUT arch", 503, 503},
		{"no archive for the marker", "history", "DELETE", "PUT arch", 404, 412},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newFixture(t, tt.mode)
			w.do(201, "PUT", "c/o", "one")
			w.do(201, "PUT", "c/o", "two")
			w.Fail = func(req *web.Request) int {
				_, p, _ := req.Swift()
				where := p.Container
				if p.Object == "" {
					where += "/"
				}
				if req.Method+" "+where == tt.fail && req.Source != "" {
					return tt.status
				}
				return 0
			}
			w.do(tt.want, tt.method, "c/o", "three")
			if !slices.Contains(append(w.Data("arch"), w.Data("c")...), "one") {
				t.Error("the old version is lost")
			}
			if tt.name != "archived version stays" {
				w.want("c", "two")
			}
		})
	}
}

// A failure of any sub-request loses no version that the request was not meant to delete.
func TestEveryFailureKeepsTheVersions(t *testing.T) {
	filtertest.TrackBodies(t)
	for _, mode := range []string{"stack", "history"} {
		for _, method := range []string{"PUT", "DELETE"} {
			for i := 0; ; i++ {
				w := newUntrackedFixture(t, mode)
				w.do(201, "PUT", "c/o", "one")
				w.do(201, "PUT", "c/o", "two")
				n, failed := 0, false
				w.Fail = func(*web.Request) int {
					n++
					if n == i+1 {
						failed = true
						return 503
					}
					return 0
				}
				req := filtertest.Request(method, "/v1/a/c/o")
				if method == "PUT" {
					req.Body, req.ContentLength = strings.NewReader("three"), 5
				}
				got := filtertest.Do(w.h, req)
				all := append(w.Data("arch"), w.Data("c")...)
				if !slices.Contains(all, "one") {
					t.Fatalf("%s %s: failure %d loses a version: %q", mode, method, i, all)
				}
				if failed && got.Status/100 == 2 && (method == "PUT" || mode == "history") && !slices.Contains(all, "two") {
					t.Fatalf("%s %s: failure %d returned status %d", mode, method, i, got.Status)
				}
				if !failed {
					break
				}
			}
		}
	}
}

func TestWritesRequireAuthorization(t *testing.T) {
	for _, mode := range []string{"stack", "history"} {
		for _, method := range []string{"PUT", "DELETE"} {
			t.Run(mode+" "+method, func(t *testing.T) {
				w := newFixture(t, mode)
				w.do(201, "PUT", "c/o", "one")
				w.do(201, "PUT", "c/o", "two")
				for _, acl := range []string{"", "bob"} {
					w.Set("c", "X-Container-Write", acl)
					archived := w.Names("arch")
					req := filtertest.Request(method, "/v1/a/c/o")
					if method == "PUT" {
						req.Body, req.ContentLength = strings.NewReader("three"), 5
					}
					req.Authorize = func(_ context.Context, r *web.Request) *web.Response {
						if r.ACL == "bob" {
							return nil
						}
						return web.NewResponse(http.StatusForbidden)
					}
					got := filtertest.Do(w.h, req)
					changed := !reflect.DeepEqual(archived, w.Names("arch"))
					if allowed := acl == "bob"; allowed != (got.Status/100 == 2) || allowed != changed {
						t.Errorf("ACL %q: %d, archive changed: %v", acl, got.Status, changed)
					}
				}
			})
		}
	}
}

func TestTruncatedSourceIsNotArchived(t *testing.T) {
	w := newFixture(t, "stack")
	w.do(201, "PUT", "c/o", "one")
	inner := w.Store
	broken := web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		if req.Method == "GET" && req.Path == "/v1/a/c/o" {
			return &web.Response{Status: 200, Header: http.Header{"X-Timestamp": {"1000000001.00000"}},
				Body: filtertest.Body("on", errors.New("connection lost")), ContentLength: 3}
		}
		return inner.Serve(ctx, req)
	})
	f, _ := filtertest.Filter(t, versionedwrites.New, nil, "allow_versioned_writes = true", nil)
	w.h = f(broken)
	w.do(503, "PUT", "c/o", "two")
	w.want("c", "one")
	w.want("arch")
}

func TestTooLargeToBeStoredAgain(t *testing.T) {
	w := newFixture(t, "stack")
	huge := web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		resp := w.Store.Serve(ctx, req)
		if req.Method == "GET" && req.Path == "/v1/a/c/o" && resp.OK() {
			resp.ContentLength = -1
		}
		return resp
	})
	f, _ := filtertest.Filter(t, versionedwrites.New, nil, "allow_versioned_writes = true", nil)
	w.do(201, "PUT", "c/o", "one")
	w.h = f(huge)
	w.do(412, "PUT", "c/o", "two")
	w.want("c", "one")
}

func TestUnsortedListingRestoresNothing(t *testing.T) {
	w := newFixture(t, "stack")
	for _, data := range []string{"one", "two", "three"} {
		w.do(201, "PUT", "c/o", data)
	}
	forward := web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		q := req.Query()
		q.Del("reverse")
		req.SetQuery(q)
		return w.Store.Serve(ctx, req)
	})
	f, _ := filtertest.Filter(t, versionedwrites.New, nil, "allow_versioned_writes = true", nil)
	w.h = f(forward)
	w.do(500, "DELETE", "c/o", "")
	w.want("c", "three")
	w.want("arch", "one", "two")
}

func TestLargeObjectsKeepTheirSize(t *testing.T) {
	w := newFixture(t, "stack")
	w.do(201, "PUT", "c/o", "[manifest]", "Content-Type", "v/m", "X-Object-Sysmeta-Slo-Size", "99")
	w.do(201, "PUT", "c/o", "two")
	o, _ := w.Object("arch/" + w.Names("arch")[0])
	if got := o.Header.Get("Content-Type"); got != "v/m; swift_bytes=99" {
		t.Errorf("archived as %q", got)
	}
}

func TestAllowVersionedWritesOption(t *testing.T) {
	for _, tt := range []struct {
		options      string
		sysmeta, old bool // container has the setting
		archived     int
	}{
		{"", true, false, 0},
		{"", false, true, 1},
		{"allow_versioned_writes = true", true, false, 1},
		{"allow_versioned_writes = true", false, true, 1},
		{"allow_versioned_writes = false", true, false, 0},
		{"allow_versioned_writes = false", false, true, 0},
	} {
		t.Run(tt.options, func(t *testing.T) {
			w := newFixture(t, "")
			f, env := filtertest.Filter(t, versionedwrites.New, nil, tt.options, nil)
			w.h = f(w.Store)
			if tt.sysmeta {
				w.Set("c", "X-Container-Sysmeta-Versions-Location", "arch")
			}
			if tt.old {
				w.Set("c", "X-Versions-Location", "arch")
			}
			w.do(201, "PUT", "c/o", "one")
			w.do(201, "PUT", "c/o", "two")
			if got := len(w.Names("arch")); got != tt.archived {
				t.Errorf("%d are archived", got)
			}
			_, listed := env.Info.Public()["versioned_writes"]
			if listed != strings.Contains(tt.options, "true") {
				t.Error("/info is wrong")
			}
		})
	}
}

func TestSettingsThatWouldHaveNoEffect(t *testing.T) {
	const stack, history = "X-Versions-Location", "X-History-Location"
	for _, tt := range []struct {
		options, stored, header string
		status                  int
	}{
		{"allow_versioned_writes = false", "", stack, 412},
		{"allow_versioned_writes = false", "", history, 412},
		{"", "", history, 412},
		{"", "", stack, 201},
		{"", "X-Container-Sysmeta-Versions-Location", stack, 412},
		{"", "X-Container-Sysmeta-Versions-Container", stack, 400},
	} {
		w := newUntrackedFixture(t, "")
		f, _ := filtertest.Filter(t, versionedwrites.New, nil, tt.options, nil)
		w.h = f(w.Store)
		if tt.stored != "" {
			w.Set("c", tt.stored, "other")
		}
		w.do(tt.status, "POST", "c", "", tt.header, "arch")
		w.do(201, "POST", "c", "", tt.header, "")
	}
}

func TestSettings(t *testing.T) {
	const stack, history = "X-Versions-Location", "X-History-Location"
	for _, tt := range []struct {
		name           string
		header         []string
		status         int
		location, mode string // as stored; "old" means unchanged
	}{
		{"stack", []string{stack, "x"}, 201, "x", "stack"},
		{"history", []string{history, "x"}, 201, "x", "history"},
		{"both", []string{stack, "x", history, "y"}, 400, "old", "old"},
		{"empty history is ignored", []string{stack, "x", history, ""}, 201, "x", "stack"},
		{"empty stack is ignored", []string{stack, "", history, "y"}, 201, "y", "history"},
		{"empty removes", []string{stack, ""}, 201, "", ""},
		{"remove", []string{"X-Remove-Versions-Location", "x"}, 201, "", ""},
		{"remove history", []string{"X-Remove-History-Location", "x"}, 201, "", ""},
		{"setting wins over removing", []string{"X-Remove-Versions-Location", "x", history, "y"}, 201, "y", "history"},
		{"slash", []string{stack, "x/y"}, 412, "old", "old"},
		{"no headers", nil, 201, "old", "old"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newFixture(t, "")
			w.Set("c", "X-Container-Sysmeta-Versions-Location", "old", "X-Container-Sysmeta-Versions-Mode", "old")
			w.do(tt.status, "POST", "c", "", tt.header...)
			h := w.Container("c")
			if l, m := h.Get("X-Container-Sysmeta-Versions-Location"), h.Get("X-Container-Sysmeta-Versions-Mode"); l != tt.location || m != tt.mode {
				t.Errorf("stored location %q, mode %q", l, m)
			}
			shown := w.do(204, "HEAD", "c", "").Header
			wantStack, wantHistory := tt.location, ""
			if tt.mode == "history" {
				wantStack, wantHistory = "", tt.location
			}
			if shown.Get(stack) != wantStack || shown.Get(history) != wantHistory {
				t.Errorf("response has stack location %q, history location %q", shown.Get(stack), shown.Get(history))
			}
		})
	}
}

// Every replica of a source container sends each deletion.
func TestSyncedDeletionKeepsTheStack(t *testing.T) {
	w := newUntrackedFixture(t, "stack")
	w.do(201, "PUT", "c/o", "one")
	w.do(201, "PUT", "c/o", "two")
	for range 3 {
		req := filtertest.Request("DELETE", "/v1/a/c/o", "X-Timestamp", "1500000000.00000")
		req.Verbatim = true
		filtertest.Do(w.h, req)
	}
	w.want("c")
	w.want("arch", "one", "two")
}

// s3Delete sends a DELETE as the S3 API does, to a cluster on which only the condition "right" holds.
func (w *fixture) s3Delete(path string, header ...string) {
	w.Fail = func(req *web.Request) int {
		if v := req.Header.Get(swift.BackendIfMatch); v != "" && v != "right" {
			return http.StatusPreconditionFailed
		}
		if req.Query().Has("version-id") { // as the filter for object versioning does
			return http.StatusNotFound
		}
		return 0
	}
	req := filtertest.Request("DELETE", "/v1/a/"+path, header...)
	req.Meta.S3Versioning = true
	filtertest.Do(w.h, req)
}

func TestS3Deletions(t *testing.T) {
	filtertest.TrackBodies(t)
	for _, tt := range []struct {
		name, mode, path string
		header           []string
		current, archive []string
	}{
		{"an unknown version", "stack", "c/o?version-id=1700000000.00000", nil, []string{"two"}, []string{"one"}},
		{"an unknown version", "history", "c/o?version-id=1700000000.00000", nil, []string{"two"}, []string{"one"}},
		{"a false condition", "stack", "c/o", []string{swift.BackendIfMatch, "wrong"}, []string{"two"}, []string{"one"}},
		{"a false condition", "history", "c/o", []string{swift.BackendIfMatch, "wrong"}, []string{"two"}, []string{"one", "two"}},
		{"a true condition", "stack", "c/o", []string{swift.BackendIfMatch, "right"}, []string{"one"}, nil},
		{"a true condition", "history", "c/o", []string{swift.BackendIfMatch, "right"}, nil, []string{"one", "two", ""}},
		{"a lifecycle rule", "stack", "c/o", []string{"X-Timestamp", "1500000000.00000"}, nil, []string{"one"}},
	} {
		t.Run(tt.name+" in "+tt.mode, func(t *testing.T) {
			w := newUntrackedFixture(t, tt.mode)
			w.do(201, "PUT", "c/o", "one")
			w.do(201, "PUT", "c/o", "two")
			w.s3Delete(tt.path, tt.header...)
			w.want("c", tt.current...)
			w.want("arch", tt.archive...)
		})
	}
}

func TestConditionalDeletionOfMissingObject(t *testing.T) {
	w := newFixture(t, "history")
	w.s3Delete("c/o", swift.BackendIfMatch, "right") // it may be the retry of one that has written no marker
	w.want("arch", "")
	w.Set("c", "X-Container-Sysmeta-Versions-Mode", "stack")
	w.s3Delete("c/o", swift.BackendIfMatch, "right")
	w.want("arch", "")
}
