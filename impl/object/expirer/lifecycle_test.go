package expirer

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"apus/impl/client/internalclient"
	"apus/impl/host"
	"apus/impl/middleware/filtertest"
	"apus/impl/queue/registry"
	"apus/impl/web"
)

// buckets is a fake cluster with four registered buckets: one with rules, one that fails, and two without
// rules, of which one was registered an hour ago.
type buckets struct{ seen []string }

func (b *buckets) Serve(_ context.Context, req *web.Request) *web.Response {
	line := req.Method + " " + req.Path
	if req.Header.Get(registry.Header) != "" {
		line += " pass"
	} else if req.Method == "DELETE" {
		line += " " + req.Header.Get("X-Timestamp")[:len("1767225600.00001")]
	}
	b.seen = append(b.seen, line)
	switch {
	case req.Method == "GET" && req.Query().Get("marker") == "":
		return filtertest.Response(200, `[{"name": "a/broken"}, {"name": "a/none", "last_modified": "2026-01-01T00:00:00.000000"},
			{"name": "a/none-yet", "last_modified": "2026-09-21T13:13:20.000000"}, {"name": "a/some"}]`)
	case req.Method == "GET":
		return filtertest.Response(200, `[]`)
	case req.Path == "/v1/a/broken":
		return filtertest.Response(409, "")
	case strings.HasPrefix(req.Path, "/v1/a/none"):
		return filtertest.Response(200, `{"none": true}`)
	}
	return filtertest.Response(200, `{"objects": 1}`)
}

func TestLifecyclePass(t *testing.T) {
	filtertest.TrackBodies(t)
	synctest.Test(t, func(t *testing.T) {
		clock := filtertest.NewClock(1_790_000_000)
		x := &Expirer{host: &host.Host{Clock: clock, Log: slog.New(slog.DiscardHandler)}, processes: 1, lifecycleInterval: time.Hour, reclaimAge: 24 * time.Hour}
		b := &buckets{}
		x.checkClock = func(context.Context) error { return nil }
		x.EnableLifecycles(internalclient.New(b, internalclient.Config{Clock: clock}))
		list := "GET /v1/" + registry.Account + "/" + registry.Container
		once := []string{
			list, "POST /v1/a/broken pass", "POST /v1/a/none pass", "DELETE /v1/" + registry.Account + "/" + registry.Container + "/a/none 1767225600.00001",
			"POST /v1/a/none-yet pass", "POST /v1/a/some pass", list,
		}
		if err := x.lifecycle(t.Context()); err != nil || !slices.Equal(b.seen, once) {
			t.Errorf("%v, %q", err, b.seen)
		}
	})
}

func TestLifecyclePassEndsWhenClockJumpsAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock, b, wrong := filtertest.NewClock(1_790_000_000), &buckets{}, errors.New("wrong clock")
		x := &Expirer{host: &host.Host{Clock: clock, Log: slog.New(slog.DiscardHandler)}, processes: 1, reclaimAge: 24 * time.Hour}
		results := []error{nil, wrong}
		x.checkClock = func(context.Context) (err error) { err, results = results[0], results[1:]; return err }
		x.EnableLifecycles(internalclient.New(web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			if req.Path == "/v1/a/none-yet" {
				clock.Advance(time.Hour)
			}
			return b.Serve(ctx, req)
		}), internalclient.Config{Clock: clock}))
		if err := x.lifecycle(t.Context()); !errors.Is(err, wrong) || b.seen[len(b.seen)-1] != "POST /v1/a/none-yet pass" {
			t.Errorf("%v, %q", err, b.seen)
		}
	})
}
