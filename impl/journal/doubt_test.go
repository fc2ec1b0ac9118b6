package journal_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/web"
	"apus/sim/scenario/harness"
)

func TestFailedDeletionIsReportedOnlyIfItHasRestoredAnObject(t *testing.T) {
	simulate(t, true, func(w *world) {
		send := func(status int, method, path, body string, header harness.Header) {
			_, err := w.swift[0].Expect(w.ctx, status, method, path, body, header)
			require.NoError(t, err)
		}
		send(201, "PUT", "/archive", "", nil)
		send(204, "POST", "/data", "", harness.Header{"X-Versions-Location": "archive"})
		send(201, "PUT", "/data/k", "old", nil)
		send(201, "PUT", "/data/k", "newer", nil)
		w.subscribe(200, rule(hookARN, allEvents))
		w.intercept.Store(new(func(req *web.Request) *web.Response {
			if strings.HasSuffix(req.Path, "/data/k") && req.Method != "HEAD" {
				return web.NewResponse(http.StatusServiceUnavailable)
			}
			return nil
		}))
		send(503, "DELETE", "/data/k", "", nil)
		w.expect(10 * time.Minute)
		restore := w.failDoneRows()
		send(503, "DELETE", "/data/k", "", nil)
		restore()
		require.EqualValues(t, len("old"), w.expect(10*time.Minute, "ObjectCreated:Copy k")[0].S3.Object.Size)
	})
}

func TestFailedDeletionIsNotReportedForAnExpiredObject(t *testing.T) {
	simulate(t, true, func(w *world) {
		_, err := w.swift[0].Expect(w.ctx, 201, "PUT", "/data/k", "old", harness.Header{"X-Delete-After": "30"})
		require.NoError(t, err)
		w.subscribe(200, rule(hookARN, allEvents))
		w.intercept.Store(new(func(req *web.Request) *web.Response {
			if strings.HasSuffix(req.Path, "/data/k") && req.Method != "HEAD" {
				return web.NewResponse(http.StatusServiceUnavailable)
			}
			return nil
		}))
		w.s3(503, "DELETE", "/data/k", "")
		w.intercept.Store(nil)
		w.expect(time.Minute)
		w.expire()
		w.expect(10*time.Minute, "LifecycleExpiration:Delete k")
	})
}
