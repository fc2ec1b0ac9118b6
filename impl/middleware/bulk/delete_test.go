package bulk

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"apus/impl/middleware/filtertest"
	"apus/impl/swift"
	"apus/impl/web"
)

func deleteRequest(method, body string, header ...string) *web.Request {
	req := filtertest.Request(method, "/v1/a?bulk-delete&x=y", append([]string{"Accept", "application/json"}, header...)...)
	req.Header.Set("Content-Length", fmt.Sprint(len(body)))
	req.Body, req.ContentLength = strings.NewReader(body), int64(len(body))
	return req
}

func deleteReport(status string, n, notFound int, explanation string, failures ...string) string {
	s := extractReport(status, 0, explanation, failures...)
	return strings.Replace(s, `"Number Files Created":0`, fmt.Sprintf(`"Number Deleted":%d,"Number Not Found":%d`, n, notFound), 1)
}

func TestDelete(t *testing.T) {
	filtertest.TrackBodies(t)
	for _, method := range []string{"POST", "DELETE"} {
		p := newProxy()
		p.rules = map[string]int{"DELETE /v1/a/c/gone": 404, "DELETE /v1/a/d": 409}
		got := filtertest.Do(p.filter(t, "delete_concurrency = 1"), deleteRequest(method, "d\n/c/1\r\n\n  c/%C3%BC%20x \nc/gone\n/c/%ff\n//e/\n/c/last",
			"Content-Type", "text/plain; charset=UTF-8", "X-Auth-Token", "t", "User-Agent", "tool"))
		if got.Status != 200 || got.Body != deleteReport("400 Bad Request", 4, 1, "", "/c/%FF, 412 Precondition Failed", "d, 409 Conflict") {
			t.Errorf("%s: %+v", method, got)
		}
		want := []string{"DELETE /v1/a/c/1", "DELETE /v1/a/c/ü x", "DELETE /v1/a/c/gone", "DELETE /v1/a/c/last", "DELETE /v1/a/d", "DELETE /v1/a/e/"}
		if !slices.Equal(p.log, want) {
			t.Errorf("%q", p.log)
		}
		r := p.requests[0]
		if r.Header.Get("User-Agent") != "tool BulkDelete" || r.Header.Get("X-Auth-Token") != "t" || r.Source != "BD" || r.RawQuery != "" {
			t.Errorf("%+v", r)
		}
	}
}

func TestDeleteInvalidRequests(t *testing.T) {
	filtertest.TrackBodies(t)
	noLength := deleteRequest("POST", "")
	noLength.Header.Del("Content-Length")
	noAccount := deleteRequest("POST", "c/o")
	noAccount.Path = "/v1"
	truncated := deleteRequest("POST", "")
	truncated.ContentLength = 100
	truncated.Body = io.MultiReader(strings.NewReader("c/1\nc/2"), iotest.ErrReader(swift.E("test", "", swift.ClientGone, errors.New("gone"))))
	line := strings.Repeat("x", 2*(1024+256+2))
	for name, c := range map[string]struct {
		req  *web.Request
		want string
	}{
		"empty":        {deleteRequest("POST", ""), deleteReport("400 Bad Request", 0, 0, "Invalid bulk delete.")},
		"blank lines":  {deleteRequest("POST", "\n \n"), deleteReport("400 Bad Request", 0, 0, "Invalid bulk delete.")},
		"at the limit": {deleteRequest("POST", "c/1\nc/2\nc/3\n"), deleteReport("200 OK", 3, 0, "")},
		"too many":     {deleteRequest("POST", "c/1\nc/2\nc/3\nc/4"), deleteReport("413 Request Entity Too Large", 0, 0, "Maximum Bulk Deletes: 3 per request")},
		"too many blanks": {deleteRequest("POST", "\n\n\n\n"),
			deleteReport("413 Request Entity Too Large", 0, 0, "Maximum Bulk Deletes: 3 per request")},
		"long line":  {deleteRequest("POST", line+"\n"), deleteReport("400 Bad Request", 0, 0, "Invalid File Name")},
		"other type": {deleteRequest("POST", "c/1", "Content-Type", "application/json"), deleteReport("406 Not Acceptable", 0, 0, "")},
		"no length":  {noLength, deleteReport("411 Length Required", 0, 0, "")},
		"no account": {noAccount, deleteReport("404 Not Found", 0, 0, "")},
		"cut":        {truncated, deleteReport("499 Client Disconnect", 0, 0, "")},
	} {
		p := newProxy()
		got := filtertest.Do(p.filter(t, "max_deletes_per_request = 3"), c.req)
		if got.Body != c.want || len(p.log) > 0 && name != "at the limit" {
			t.Errorf("%s: %s %q", name, got.Body, p.log)
		}
	}
	req := filtertest.Request("GET", "/v1/a?bulk-delete")
	if p := newProxy(); filtertest.Do(p.filter(t, ""), req).Status != 0 || len(p.log) != 1 {
		t.Errorf("GET: %q", p.log)
	}
}

func TestDeleteStopsAfterFailures(t *testing.T) {
	filtertest.TrackBodies(t)
	p := newProxy()
	p.rules = map[string]int{"DELETE /v1/a/c/1": 503, "DELETE /v1/a/c/2": 401}
	got := filtertest.Do(p.filter(t, "max_failed_deletes = 2\ndelete_concurrency = 1"), deleteRequest("POST", "c/0\nc/1\nc/2\nc/3"))
	if got.Body != deleteReport("400 Bad Request", 1, 0, "Max delete failures exceeded", "c/1, 503 Service Unavailable", "c/2, 401 Unauthorized") {
		t.Errorf("%s %q", got.Body, p.log)
	}
}

// A container that is listed together with its objects is deleted after them, regardless of
// list order and concurrency.
func TestContainersWaitForObjects(t *testing.T) {
	filtertest.TrackBodies(t)
	synctest.Test(t, func(t *testing.T) {
		var inFlight, maxInFlight atomic.Int64 // objects that are being deleted
		next := web.HandlerFunc(func(_ filtertest.Context, r *web.Request) *web.Response {
			if !strings.HasPrefix(r.Path, "/v1/a/c/o") {
				if inFlight.Load() > 0 {
					return filtertest.Response(409, "")
				}
				return filtertest.Response(204, "")
			}
			inFlight.Add(1)
			time.Sleep(time.Second / 2) // the others have started by then, and none has finished
			maxInFlight.Store(max(maxInFlight.Load(), inFlight.Load()))
			time.Sleep(time.Second / 2)
			inFlight.Add(-1)
			return filtertest.Response(204, "")
		})
		f, _ := filtertest.Filter(t, New, nil, "delete_concurrency = 4", nil)
		got := filtertest.Do(f(next), deleteRequest("POST", "/c/\nc/o1\nc/o2\nd\nc/o3\nc/o4\nc/o5"))
		if strings.TrimSpace(got.Body) != deleteReport("200 OK", 7, 0, "") {
			t.Error(got.Body)
		}
		if maxInFlight.Load() != 4 {
			t.Errorf("%d objects were deleted at once, want 4", maxInFlight.Load())
		}
	})
}

func TestContainerRetries(t *testing.T) {
	filtertest.TrackBodies(t)
	synctest.Test(t, func(t *testing.T) {
		tries := 0
		next := web.HandlerFunc(func(filtertest.Context, *web.Request) *web.Response {
			if tries++; tries < 3 {
				return filtertest.Response(409, "")
			}
			return filtertest.Response(204, "")
		})
		f, _ := filtertest.Filter(t, New, nil, "delete_container_retry_count = 2\nyield_frequency = 1", nil)
		start := time.Now()
		got := filtertest.Do(f(next), deleteRequest("POST", "c"))
		if strings.TrimSpace(got.Body) != deleteReport("200 OK", 1, 0, "") || time.Since(start) != 3750*time.Millisecond {
			t.Errorf("%q after %v", got.Body, time.Since(start))
		}
	})
}

func TestOptions(t *testing.T) {
	_, env := filtertest.Filter(t, New, nil, "max_failed_deletes = 7", nil)
	want := "map[bulk_delete:map[max_deletes_per_request:10000 max_failed_deletes:7] " +
		"bulk_upload:map[max_containers_per_extraction:10000 max_failed_extractions:1000]]"
	if got := fmt.Sprint(env.Info.Public()); got != want {
		t.Error(got)
	}
}

func TestDeleteKeepsUnicodeSpaces(t *testing.T) {
	filtertest.TrackBodies(t)
	p := newProxy()
	filtertest.Do(p.filter(t, "delete_concurrency = 1"), deleteRequest("POST", "c/report\u00a0\n\t\u3000c/o\u0085 \r\n"))
	if want := []string{"DELETE /v1/a/c/report\u00a0", "DELETE /v1/a/\u3000c/o\u0085"}; !slices.Equal(p.log, want) {
		t.Errorf("%q", p.log)
	}
}
