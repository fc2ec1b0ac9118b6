package notify_test

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/journal/journaltest"
	"apus/impl/web"
)

func TestNullVersionHasOneIDInBothAPIs(t *testing.T) {
	journaltest.InBothPolicies(t, func(w *journaltest.World, _ bool) {
		w.S3(200, "PUT", "/data/a", "old")
		w.SetVersioning("Enabled")
		w.S3(200, "PUT", "/data/a", "new")
		_, listing, err := w.Swift[0].Do(w.Ctx, "GET", "/data?versions&format=json", "", nil)
		require.NoError(w.T, err)
		var versions []struct {
			ID string `json:"version_id"`
		}
		require.NoError(w.T, json.Unmarshal([]byte(listing), &versions))
		require.NotEqual(w.T, "null", versions[1].ID)
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
		for _, step := range [][2]string{{"PUT", "ObjectCreated:Copy a"}, {"DELETE", "ObjectRemoved:Delete a"}} {
			_, _, err := w.Swift[0].Do(w.Ctx, step[0], "/data/a?version-id="+versions[1].ID, "", nil)
			require.NoError(w.T, err)
			require.Equal(w.T, "null", w.Expect(5*time.Second, step[1])[0].S3.Object.VersionID)
		}
	})
}

// The deletion first finishes a copy. Its event needs a read of the version, which would wait for that same copy.
func TestDeletionOfAVersionAfterAnUnfinishedWrite(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		w.SetVersioning("Enabled")
		h, _ := w.S3(200, "PUT", "/data/k", "old")
		w.SetVersioning("Suspended")
		w.Intercept.Store(new(func(req *web.Request) *web.Response {
			if strings.HasSuffix(req.Path, "/data/k") && req.Method == "PUT" {
				return web.NewResponse(http.StatusServiceUnavailable)
			}
			return nil
		}))
		w.S3(503, "PUT", "/data/k", "unfinished")
		w.Intercept.Store(nil)
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
		ctx, cancel := context.WithTimeout(w.Ctx, time.Minute)
		defer cancel()
		_, err := w.Swift[0].Expect(ctx, 204, "DELETE", "/data/k?version-id="+h.Get("X-Amz-Version-Id"), "", nil)
		require.NoError(t, err)
		w.Expect(5*time.Second, "ObjectRemoved:Delete k")
	})
}
