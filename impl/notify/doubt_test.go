package notify_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/journal/journaltest"
	"apus/impl/web"
	"apus/sim/scenario/harness"
)

func TestFailedDeletionIsReportedOnlyIfItHasRestoredAnObject(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		send := func(status int, method, path, body string, header harness.Header) {
			_, err := w.Swift[0].Expect(w.Ctx, status, method, path, body, header)
			require.NoError(t, err)
		}
		send(201, "PUT", "/archive", "", nil)
		send(204, "POST", "/data", "", harness.Header{"X-Versions-Location": "archive"})
		send(201, "PUT", "/data/k", "old", nil)
		send(201, "PUT", "/data/k", "newer", nil)
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
		w.Intercept.Store(new(func(req *web.Request) *web.Response {
			if strings.HasSuffix(req.Path, "/data/k") && req.Method != "HEAD" {
				return web.NewResponse(http.StatusServiceUnavailable)
			}
			return nil
		}))
		send(503, "DELETE", "/data/k", "", nil)
		w.Expect(10 * time.Minute)
		restore := w.FailClosedRows()
		send(503, "DELETE", "/data/k", "", nil)
		restore()
		require.EqualValues(t, len("old"), w.Expect(10*time.Minute, "ObjectCreated:Copy k")[0].S3.Object.Size)
	})
}

func TestFailedDeletionIsNotReportedForAnExpiredObject(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		_, err := w.Swift[0].Expect(w.Ctx, 201, "PUT", "/data/k", "old", harness.Header{"X-Delete-After": "30"})
		require.NoError(t, err)
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
		w.Intercept.Store(new(func(req *web.Request) *web.Response {
			if strings.HasSuffix(req.Path, "/data/k") && req.Method != "HEAD" {
				return web.NewResponse(http.StatusServiceUnavailable)
			}
			return nil
		}))
		w.S3(503, "DELETE", "/data/k", "")
		w.Intercept.Store(nil)
		w.Expect(time.Minute)
		w.Expire()
		w.Expect(10*time.Minute, "LifecycleExpiration:Delete k")
	})
}
