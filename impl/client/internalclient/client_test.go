package internalclient_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"apus/impl/client/internalclient"
	"apus/impl/middleware/filtertest"
	"apus/impl/swift"
	"apus/impl/web"
)

// pipeline responds with each status in turn and then repeats the last.
type pipeline struct {
	statuses []int
	got      []*web.Request
	bodies   []string
	at       []time.Time
	contexts []context.Context
}

func (p *pipeline) Serve(ctx context.Context, req *web.Request) *web.Response {
	status := p.statuses[min(len(p.got), len(p.statuses)-1)]
	text, _ := io.ReadAll(req.Body)
	p.got, p.bodies, p.at = append(p.got, req), append(p.bodies, string(text)), append(p.at, time.Now())
	p.contexts = append(p.contexts, ctx)
	req.Header.Set("X-Timestamp", "spoilt")
	return filtertest.Response(status, strconv.Itoa(status))
}

func client(h web.Handler) *internalclient.Client {
	return internalclient.New(h, internalclient.Config{
		UserAgent: "Swift Test", Tries: 3, ReplicationNetwork: true, Clock: filtertest.NewClock(1_790_000_000),
	})
}

var object = swift.Path{Account: "a", Container: "c", Object: "o/é"}

func TestTries(t *testing.T) {
	for _, tt := range []struct {
		name       string
		statuses   []int
		acceptable func(int) bool
		status     int // of the response or the error
		ok         bool
		after      []time.Duration
	}{
		{"first attempt", []int{204}, nil, 204, true, []time.Duration{0}},
		{"second attempt", []int{503, 200}, nil, 200, true, []time.Duration{0, 2 * time.Second}},
		{"all attempts fail", []int{503, 500, 507}, nil, 507, false, []time.Duration{0, 2 * time.Second, 6 * time.Second}},
		{"4xx is not retried", []int{409}, nil, 409, false, []time.Duration{0}},
		{"409 accepted", []int{409}, internalclient.OK(404, 409), 409, true, []time.Duration{0}},
		{"503 accepted", []int{503}, internalclient.OK(503), 503, true, []time.Duration{0}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			filtertest.TrackBodies(t)
			synctest.Test(t, func(t *testing.T) {
				begun := time.Now()
				p := &pipeline{statuses: tt.statuses}
				req := internalclient.Request("PUT", object)
				req.Body, req.ContentLength = strings.NewReader("data"), 4
				req.Header.Set("X-Timestamp", "1")
				resp, err := client(p).Do(t.Context(), req, tt.acceptable)
				status := internalclient.Status(err)
				if resp != nil {
					status = resp.Status
					resp.Discard()
				}
				if (err == nil) != tt.ok || status != tt.status {
					t.Errorf("%d, %v", status, err)
				}
				for i, at := range p.at {
					if i >= len(tt.after) || at.Sub(begun) != tt.after[i] || p.bodies[i] != "data" {
						t.Errorf("try %d after %v with %q", i, at.Sub(begun), p.bodies[i])
					}
				}
				if len(p.at) != len(tt.after) || req.Header.Get("X-Timestamp") != "1" {
					t.Errorf("%d attempts; request header is now %v", len(p.at), req.Header)
				}
				if got := p.got[0].Header.Get("Content-Length"); got != "4" {
					t.Errorf("Content-Length %q", got)
				}
				for _, ctx := range p.contexts {
					if ctx.Err() == nil {
						t.Error("a handler's context was not canceled after its response was closed")
					}
				}
			})
		})
	}
}

// Servers see the user agent, the network selection and the caller's headers.
func TestHeader(t *testing.T) {
	filtertest.TrackBodies(t)
	p := &pipeline{statuses: []int{204}}
	req := internalclient.Request("DELETE", object)
	req.Header = http.Header{"X-If-Delete-At": {"5"}, "X-Backend-Allow-Reserved-Names": {"false"}}
	if _, err := client(p).Send(t.Context(), req, nil); err != nil {
		t.Fatal(err)
	}
	got := p.got[0]
	for name, want := range map[string]string{
		"User-Agent": "Swift Test", "X-If-Delete-At": "5", "X-Backend-Allow-Reserved-Names": "false",
		"X-Backend-Use-Replication-Network": "true",
	} {
		if got.Header.Get(name) != want {
			t.Errorf("%s: %q, want %q", name, got.Header.Get(name), want)
		}
	}
	if got.Path != "/v1/a/c/o/é" || got.Authorize != nil || !got.Owner {
		t.Errorf("%+v", got)
	}
}

// A body that cannot be read again is sent once.
func TestUnseekableBodyIsNotRetried(t *testing.T) {
	filtertest.TrackBodies(t)
	p := &pipeline{statuses: []int{503}}
	req := internalclient.Request("PUT", object)
	req.Body, req.ContentLength = io.MultiReader(strings.NewReader("data")), -1
	if _, err := client(p).Do(t.Context(), req, nil); internalclient.Status(err) != 503 || len(p.got) != 1 {
		t.Errorf("%v after %d tries", err, len(p.got))
	}
}

// Canceling the caller's context interrupts the pause before a retry.
func TestCancelDuringBackoff(t *testing.T) {
	filtertest.TrackBodies(t)
	synctest.Test(t, func(t *testing.T) {
		enough := errors.New("enough")
		ctx, cancel := context.WithCancelCause(t.Context())
		time.AfterFunc(time.Second, func() { cancel(enough) })
		begun := time.Now()
		_, err := client(&pipeline{statuses: []int{503}}).Do(ctx, internalclient.Request("GET", object), nil)
		if !errors.Is(err, enough) || time.Since(begun) != time.Second {
			t.Errorf("%v after %v", err, time.Since(begun))
		}
	})
}

func TestObjects(t *testing.T) {
	filtertest.TrackBodies(t)
	names := []string{"a", "b&c", "d/é", "e"}
	var markers []string
	h := web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
		q := req.Query()
		markers = append(markers, q.Get("marker"))
		if req.Path != "/v1/a/c" || q.Get("format") != "json" || q.Get("prefix") != "p" || q.Get("end_marker") != "z" || q.Get("limit") != "2" {
			t.Errorf("%s?%s", req.Path, req.RawQuery)
		}
		i := slices.Index(names, q.Get("marker")) + 1
		var rows []string
		for _, name := range names[i:min(i+2, len(names))] {
			rows = append(rows, `{"name": "`+name+`", "bytes": 3, "hash": "h", "content_type": "t", "last_modified": "2026-01-02T03:04:05.678900"}`)
		}
		return filtertest.Response(200, "["+strings.Join(rows, ", ")+"]")
	})
	listing := internalclient.Listing{Prefix: "p", EndMarker: "z", Limit: 2}
	var got []string
	for o, err := range client(h).Objects(t.Context(), "a", "c", listing) {
		if err != nil || o.Bytes != 3 || o.Hash != "h" || o.ContentType != "t" || o.LastModified != "2026-01-02T03:04:05.678900" {
			t.Fatalf("%+v, %v", o, err)
		}
		got = append(got, o.Name)
	}
	if !slices.Equal(got, names) || !slices.Equal(markers, []string{"", "b&c", "e"}) {
		t.Errorf("%q after markers %q", got, markers)
	}
	markers = nil
	for range client(h).Objects(t.Context(), "a", "c", listing) {
		break
	}
	if len(markers) != 1 {
		t.Errorf("%d pages for one name", len(markers))
	}
}

func TestNoContainer(t *testing.T) {
	filtertest.TrackBodies(t)
	n := 0
	for _, err := range client(&pipeline{statuses: []int{404}}).Containers(t.Context(), "a", internalclient.Listing{}) {
		if n++; internalclient.Status(err) != 404 {
			t.Error(err)
		}
	}
	if n != 1 {
		t.Errorf("%d rows", n)
	}
}

// A cluster that ignores the marker and repeats a page does not cause an endless listing.
func TestListingWithoutEnd(t *testing.T) {
	filtertest.TrackBodies(t)
	h := web.HandlerFunc(func(context.Context, *web.Request) *web.Response {
		return filtertest.Response(200, `[{"name": "a"}, {"name": "b"}]`)
	})
	n, last := 0, error(nil)
	for _, err := range client(h).Objects(t.Context(), "a", "c", internalclient.Listing{}) {
		if n, last = n+1, err; n > 100 {
			break
		}
	}
	if n != 3 || last == nil {
		t.Errorf("%d rows, %v", n, last)
	}
}

func TestRequestsAwaitSlowNodes(t *testing.T) {
	p := &pipeline{statuses: []int{200}}
	_, err := client(p).Send(t.Context(), internalclient.Request("HEAD", object), nil)
	if err != nil || !p.got[0].Meta.AwaitSlowNodes {
		t.Errorf("error %v, AwaitSlowNodes %v", err, p.got[0].Meta.AwaitSlowNodes)
	}
}
