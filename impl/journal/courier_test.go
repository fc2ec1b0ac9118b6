package journal_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/journal"
	"apus/impl/s3/iamapi"
	"apus/impl/storage/ballast"
	"apus/impl/swift"
	"apus/impl/web"
)

// refuseBad makes the webhook respond with a status, after a delay, to the events of keys that begin with "bad".
func (w *world) refuseBad(status int, delay time.Duration) {
	w.hook.respond(func(r received) int {
		if !strings.HasPrefix(r.S3.Object.Key, "bad") {
			return http.StatusOK
		}
		time.Sleep(delay)
		return status
	})
}

func TestRejectedEventsDelayNoOther(t *testing.T) {
	simulate(t, true, func(w *world) {
		const bad = 120 // more than a page of retries
		w.subscribe(200, rule(hookARN, allEvents))
		w.refuseBad(500, time.Second)
		for i := range bad {
			w.s3(200, "PUT", fmt.Sprint("/data/bad", i), "")
		}
		w.expect(2 * time.Minute)
		for range 20 {
			w.s3(200, "PUT", "/data/good", "")
			w.expect(soon, "ObjectCreated:Put good")
		}
		r := w.report()
		require.True(t, r.Failing && r.Backlog == bad && r.LastErrorAt.Sub(r.Oldest) > time.Minute && strings.Contains(r.LastError, "500"), "%+v", r)
		require.True(t, iamapi.HasCode(w.call(admin, nil, "DeleteTarget", "Target", "hook"), "DeleteConflict"))
		w.hook.respond(nil)
		require.Len(t, w.hook.take(time.Minute), bad)
		r = w.report()
		require.True(t, !r.Failing && r.Backlog == 0, "%+v", r)
	})
}

func TestEventThatMakesItsTargetUnavailableKeepsNoOtherWaiting(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.subscribe(200, rule(hookARN, allEvents))
		w.refuseBad(502, 0)
		w.s3(200, "PUT", "/data/bad", "")
		for i := range 80 {
			w.s3(200, "PUT", fmt.Sprint("/data/k", i), "")
		}
		require.Len(t, w.hook.take(5*time.Minute), 80)
		w.hook.respond(nil)
		w.expect(time.Minute, "ObjectCreated:Put bad")
	})
}

func TestTargetThatIsAddedAgainLosesNothing(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.subscribe(200, rule(hookARN, allEvents))
		require.NoError(t, w.call(admin, nil, "DeleteTarget", "Target", "hook"))
		time.Sleep(65 * time.Second)
		require.NoError(t, w.call(admin, nil, "PutTarget", "Target", "hook", "Url", w.hook.url, "Accounts", "test"))
		for i := range 40 {
			_, err := w.swift[1].Expect(w.ctx, 201, "PUT", fmt.Sprint("/data/k", i), "", nil) // the other proxy has yet to learn of it
			require.NoError(t, err)
			time.Sleep(time.Second)
		}
		require.Len(t, w.hook.take(time.Minute), 40)
	})
}

func TestQueueOnFullDevicesIsEmptied(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.subscribe(200, rule(hookARN, allEvents))
		w.hook.respond(func(received) int { return 503 })
		w.s3(200, "PUT", "/data/k", "")
		w.intercept.Store(new(func(req *web.Request) *web.Response {
			if req.Method == "UPDATE" && ballast.DatabasePriorityOf(req.Header, swift.EventsAccount) < ballast.Committed {
				return web.NewResponse(http.StatusInsufficientStorage)
			}
			return nil
		}))
		w.s3(503, "PUT", "/data/refused", "")
		w.hook.respond(nil)
		w.expect(5*time.Minute, "ObjectCreated:Put k")
		require.Zero(t, w.report().Backlog)
	})
}

func TestDiscardEmptiesTheWholeBacklog(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.subscribe(200, rule(hookARN, allEvents))
		w.refuseBad(500, 0)
		w.intercept.Store(new(func(req *web.Request) *web.Response {
			if strings.HasSuffix(req.Path, "/data/doubt") {
				return web.NewResponse(http.StatusServiceUnavailable)
			}
			return nil
		}))
		w.s3(200, "PUT", "/data/bad", "")
		w.s3(503, "PUT", "/data/doubt", "")
		time.Sleep(10 * time.Minute)
		require.EqualValues(t, 2, w.report().Backlog)
		for range 2 {
			var discarded journal.Discarded
			require.NoError(t, w.call(admin, &discarded, "DiscardEvents", "Target", "hook"))
			require.Equal(t, 1, discarded.Events)
		}
		time.Sleep(time.Minute)
		r := w.report()
		require.True(t, !r.Failing && r.Backlog == 0, "%+v", r)
	})
}

func TestSlowTargetGetsEachRetriedEventOnce(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.subscribe(200, rule(hookARN, allEvents))
		w.hook.respond(func(received) int { return 503 })
		for i := range 120 {
			w.s3(200, "PUT", fmt.Sprint("/data/k", i), "")
		}
		var n atomic.Int32
		w.hook.respond(func(received) int {
			if n.Add(1) == 1 { // so that the rest of its lane is set aside
				return 503
			}
			time.Sleep(5 * time.Second)
			return 200
		})
		require.Len(t, w.hook.take(10*time.Minute), 120)
	})
}

func TestWholePageOfUnwantedEventsKeepsNoOtherWaiting(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.subscribe(200, rule(hookARN, allEvents))
		w.refuseBad(502, 0)
		for i := range 1000 {
			w.s3(200, "PUT", fmt.Sprint("/data/bad", i), "")
		}
		w.s3(200, "PUT", "/data/good", "")
		w.expect(2*time.Minute, "ObjectCreated:Put good")
		w.s3(200, "PUT", "/data/next", "")
		w.expect(soon, "ObjectCreated:Put next")
	})
}

func TestEventsOnWhichTheWebhookHangsDelayNoOther(t *testing.T) {
	simulate(t, true, func(w *world) {
		const bad = 20 // more than its lanes
		w.subscribe(200, rule(hookARN, allEvents))
		w.refuseBad(500, 31*time.Second)
		for i := range bad {
			w.s3(200, "PUT", fmt.Sprint("/data/bad", i), "")
		}
		w.expect(3 * soon) // each takes a lane for half a second
		for range 60 {
			w.s3(200, "PUT", "/data/good", "")
			w.expect(soon, "ObjectCreated:Put good")
		}
		r := w.report()
		require.True(t, r.Failing && r.Backlog == bad && strings.Contains(r.LastError, "no response"), "%+v", r)
		w.hook.respond(nil)
		require.Len(t, w.hook.take(2*time.Minute), bad)
	})
}

func TestSlowWebhookGetsTheEventsOfAKeyOneByOne(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.subscribe(200, rule(hookARN, allEvents))
		w.hook.respond(func(r received) int {
			if r.EventName == "ObjectCreated:Put" {
				time.Sleep(3 * time.Second)
			}
			return 200
		})
		for range 2 {
			w.s3(200, "PUT", "/data/k", "")
			w.s3(204, "DELETE", "/data/k", "")
		}
		w.expect(10*time.Second, "ObjectCreated:Put k", "ObjectRemoved:Delete k", "ObjectCreated:Put k", "ObjectRemoved:Delete k")
	})
}
