package journal_test

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/web"
)

func TestNullVersionHasOneIDInBothAPIs(t *testing.T) {
	withBothKinds(t, func(w *world, _ bool) {
		w.s3(200, "PUT", "/data/a", "old")
		w.setVersioning("Enabled")
		w.s3(200, "PUT", "/data/a", "new")
		_, listing, err := w.swift[0].Do(w.ctx, "GET", "/data?versions&format=json", "", nil)
		require.NoError(w.t, err)
		var versions []struct {
			ID string `json:"version_id"`
		}
		require.NoError(w.t, json.Unmarshal([]byte(listing), &versions))
		require.NotEqual(w.t, "null", versions[1].ID)
		w.subscribe(200, rule(hookARN, allEvents))
		for _, step := range [][2]string{{"PUT", "ObjectCreated:Copy a"}, {"DELETE", "ObjectRemoved:Delete a"}} {
			_, _, err := w.swift[0].Do(w.ctx, step[0], "/data/a?version-id="+versions[1].ID, "", nil)
			require.NoError(w.t, err)
			require.Equal(w.t, "null", w.expect(5*time.Second, step[1])[0].S3.Object.VersionID)
		}
	})
}

// The deletion first finishes a copy. Its event needs a read of the version, which would wait for that same copy.
func TestDeletionOfAVersionAfterAnUnfinishedWrite(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.setVersioning("Enabled")
		h, _ := w.s3(200, "PUT", "/data/k", "old")
		w.setVersioning("Suspended")
		w.intercept.Store(new(func(req *web.Request) *web.Response {
			if strings.HasSuffix(req.Path, "/data/k") && req.Method == "PUT" {
				return web.NewResponse(http.StatusServiceUnavailable)
			}
			return nil
		}))
		w.s3(503, "PUT", "/data/k", "unfinished")
		w.intercept.Store(nil)
		w.subscribe(200, rule(hookARN, allEvents))
		ctx, cancel := context.WithTimeout(w.ctx, time.Minute)
		defer cancel()
		_, err := w.swift[0].Expect(ctx, 204, "DELETE", "/data/k?version-id="+h.Get("X-Amz-Version-Id"), "", nil)
		require.NoError(t, err)
		w.expect(5*time.Second, "ObjectRemoved:Delete k")
	})
}
