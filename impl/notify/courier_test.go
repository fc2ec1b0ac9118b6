package notify_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/journal"
	"apus/impl/journal/journaltest"
	"apus/impl/s3/iamapi"
	"apus/impl/storage/ballast"
	"apus/impl/swift"
	"apus/impl/web"
)

// refuseBad makes the webhook respond with a status, after a delay, to the events of keys that begin with "bad".
func refuseBad(w *journaltest.World, status int, delay time.Duration) {
	w.Hook.Respond(func(r journaltest.Received) int {
		if !strings.HasPrefix(r.S3.Object.Key, "bad") {
			return http.StatusOK
		}
		time.Sleep(delay)
		return status
	})
}

func TestRejectedEventsDelayNoOther(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		const bad = 120 // more than a page of retries
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
		refuseBad(w, 500, time.Second)
		for i := range bad {
			w.S3(200, "PUT", fmt.Sprint("/data/bad", i), "")
		}
		w.Expect(2 * time.Minute)
		for range 20 {
			w.S3(200, "PUT", "/data/good", "")
			w.Expect(journaltest.Soon, "ObjectCreated:Put good")
		}
		r := w.Report()
		require.True(t, r.Failing && r.Backlog == bad && r.LastErrorAt.Sub(r.Oldest) > time.Minute && strings.Contains(r.LastError, "500"), "%+v", r)
		require.True(t, iamapi.HasCode(w.Call(journaltest.Admin, nil, "DeleteTarget", "Target", "hook"), "DeleteConflict"))
		w.Hook.Respond(nil)
		require.Len(t, w.Hook.Take(time.Minute), bad)
		r = w.Report()
		require.True(t, !r.Failing && r.Backlog == 0, "%+v", r)
	})
}

func TestEventThatMakesItsTargetUnavailableKeepsNoOtherWaiting(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
		refuseBad(w, 502, 0)
		w.S3(200, "PUT", "/data/bad", "")
		for i := range 80 {
			w.S3(200, "PUT", fmt.Sprint("/data/k", i), "")
		}
		require.Len(t, w.Hook.Take(5*time.Minute), 80)
		w.Hook.Respond(nil)
		w.Expect(time.Minute, "ObjectCreated:Put bad")
	})
}

func TestTargetThatIsAddedAgainLosesNothing(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
		require.NoError(t, w.Call(journaltest.Admin, nil, "DeleteTarget", "Target", "hook"))
		time.Sleep(65 * time.Second)
		require.NoError(t, w.Call(journaltest.Admin, nil, "PutTarget", "Target", "hook", "Url", w.Hook.URL, "Accounts", "test"))
		for i := range 40 {
			_, err := w.Swift[1].Expect(w.Ctx, 201, "PUT", fmt.Sprint("/data/k", i), "", nil) // the other proxy has yet to learn of it
			require.NoError(t, err)
			time.Sleep(time.Second)
		}
		require.Len(t, w.Hook.Take(time.Minute), 40)
	})
}

func TestQueueOnFullDevicesIsEmptied(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
		w.Hook.Respond(func(journaltest.Received) int { return 503 })
		w.S3(200, "PUT", "/data/k", "")
		w.Intercept.Store(new(func(req *web.Request) *web.Response {
			if req.Method == "UPDATE" && ballast.DatabasePriorityOf(req.Header, swift.EventsAccount) < ballast.Committed {
				return web.NewResponse(http.StatusInsufficientStorage)
			}
			return nil
		}))
		w.S3(503, "PUT", "/data/refused", "")
		w.Hook.Respond(nil)
		w.Expect(5*time.Minute, "ObjectCreated:Put k")
		require.Zero(t, w.Report().Backlog)
	})
}

func TestDiscardEmptiesTheWholeBacklog(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
		refuseBad(w, 500, 0)
		w.Intercept.Store(new(func(req *web.Request) *web.Response {
			if strings.HasSuffix(req.Path, "/data/doubt") {
				return web.NewResponse(http.StatusServiceUnavailable)
			}
			return nil
		}))
		w.S3(200, "PUT", "/data/bad", "")
		w.S3(503, "PUT", "/data/doubt", "")
		time.Sleep(10 * time.Minute)
		require.EqualValues(t, 2, w.Report().Backlog)
		for range 2 {
			var discarded journal.Discarded
			require.NoError(t, w.Call(journaltest.Admin, &discarded, "DiscardEvents", "Target", "hook"))
			require.Equal(t, 1, discarded.Events)
		}
		time.Sleep(time.Minute)
		r := w.Report()
		require.True(t, !r.Failing && r.Backlog == 0, "%+v", r)
	})
}

func TestSlowTargetGetsEachRetriedEventOnce(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
		w.Hook.Respond(func(journaltest.Received) int { return 503 })
		for i := range 120 {
			w.S3(200, "PUT", fmt.Sprint("/data/k", i), "")
		}
		var n atomic.Int32
		w.Hook.Respond(func(journaltest.Received) int {
			if n.Add(1) == 1 { // so that the rest of its lane is set aside
				return 503
			}
			time.Sleep(5 * time.Second)
			return 200
		})
		require.Len(t, w.Hook.Take(10*time.Minute), 120)
	})
}

func TestWholePageOfUnwantedEventsKeepsNoOtherWaiting(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
		refuseBad(w, 502, 0)
		for i := range 1000 {
			w.S3(200, "PUT", fmt.Sprint("/data/bad", i), "")
		}
		w.S3(200, "PUT", "/data/good", "")
		w.Expect(2*time.Minute, "ObjectCreated:Put good")
		w.S3(200, "PUT", "/data/next", "")
		w.Expect(journaltest.Soon, "ObjectCreated:Put next")
	})
}

func TestEventsOnWhichTheWebhookHangsDelayNoOther(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		const bad = 20 // more than its lanes
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
		refuseBad(w, 500, 31*time.Second)
		for i := range bad {
			w.S3(200, "PUT", fmt.Sprint("/data/bad", i), "")
		}
		w.Expect(3 * journaltest.Soon) // each takes a lane for half a second
		for range 60 {
			w.S3(200, "PUT", "/data/good", "")
			w.Expect(journaltest.Soon, "ObjectCreated:Put good")
		}
		r := w.Report()
		require.True(t, r.Failing && r.Backlog == bad && strings.Contains(r.LastError, "no response"), "%+v", r)
		w.Hook.Respond(nil)
		require.Len(t, w.Hook.Take(2*time.Minute), bad)
	})
}

func TestSlowWebhookGetsTheEventsOfAKeyOneByOne(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
		w.Hook.Respond(func(r journaltest.Received) int {
			if r.EventName == "ObjectCreated:Put" {
				time.Sleep(3 * time.Second)
			}
			return 200
		})
		for range 2 {
			w.S3(200, "PUT", "/data/k", "")
			w.S3(204, "DELETE", "/data/k", "")
		}
		w.Expect(10*time.Second, "ObjectCreated:Put k", "ObjectRemoved:Delete k", "ObjectCreated:Put k", "ObjectRemoved:Delete k")
	})
}
