package s3api

import (
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/swift"
	"apus/impl/web"
)

func TestPacer(t *testing.T) {
	const ms = time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		var p pacer
		for _, c := range []struct {
			what               string
			key                string
			after, took, delay time.Duration
		}{
			{"the first refusal", "a", 0, 2 * ms, 0},
			{"one client repeats its request", "a", 3 * ms, 2 * ms, 0},
			{"a competitor", "a", ms, 2 * ms, 7 * ms},
			{"another key", "b", 0, 2 * ms, 0},
			{"a slow competitor", "a", 0, time.Minute, 15 * ms},
			{"its successor", "a", 0, 2 * ms, 15*ms + maxRefusalPause},
			{"after the race", "a", time.Second, time.Minute, 0},
		} {
			time.Sleep(c.after)
			require.Equal(t, c.delay, p.schedule(c.key, c.took), c.what)
		}
		require.Len(t, p.last, 1, "old keys are forgotten")
		for range 1000 {
			require.LessOrEqual(t, p.schedule("a", time.Second), maxRefusalDelay)
		}
	})
}

func TestOnlyLostSwapsArePaced(t *testing.T) {
	const work = 5 * time.Millisecond
	for _, c := range []struct {
		method, condition string
		last              time.Duration // the response of the last of three concurrent clients
	}{
		{"PUT", "If-Match", work + 2*refusalPause*work},
		{"PUT", "If-None-Match", work},
		{"GET", "If-Match", work},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorldUntracked(t, "", "bucket")
			w.ok("PUT", "/bucket/key", "data")
			w.before = func(req *web.Request) { time.Sleep(map[string]time.Duration{c.method: work}[req.Method]) }
			w.Fail = func(req *web.Request) int { return map[string]int{c.method: http.StatusPreconditionFailed}[req.Method] }
			var clients sync.WaitGroup
			took, begun := make([]time.Duration, 3), time.Now()
			for i := range took {
				clients.Go(func() {
					assert.Equal(t, http.StatusPreconditionFailed, w.s3(c.method, "/bucket/key", "", c.condition, "*").Status)
					took[i] = time.Since(begun)
				})
				time.Sleep(time.Nanosecond)
			}
			clients.Wait()
			require.Equal(t, c.last, slices.Max(took).Round(time.Millisecond), c)
		})
	}
}

// The key is missing when the DELETE arrives, and has the expected content by the time that its versions are listed.
func TestConditionalDeleteThatOverlapsTheFirstUpload(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket?versioning", keepVersions)
	w.before = func(req *web.Request) {
		if req.Method == http.MethodGet && req.Path == "/v1/a/bucket" {
			w.before = nil
			w.ok("PUT", "/bucket/key", "")
			w.clock.Advance(time.Second)
		}
	}
	require.Equal(t, http.StatusNoContent, w.s3("DELETE", "/bucket/key", "", "If-Match", swift.EmptyMD5).Status)
	require.Nil(t, w.before, "the upload has overlapped")
	require.Equal(t, http.StatusNotFound, w.s3("GET", "/bucket/key", "").Status)
}
