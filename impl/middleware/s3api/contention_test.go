package s3api

import (
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/web"
)

func TestRefusalsArePaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorldUntracked(t, "", "bucket")
		w.ok("PUT", "/bucket/hot", "data")
		w.ok("PUT", "/bucket/other", "data")
		const work = 5 * time.Millisecond
		w.Fail = func(req *web.Request) int { return map[string]int{"GET": http.StatusPreconditionFailed}[req.Method] }
		w.before = func(req *web.Request) {
			if req.Method == http.MethodGet || req.Method == http.MethodPut {
				time.Sleep(work)
			}
		}
		delay := func(status int, method, path string, header ...string) time.Duration {
			begun := time.Now()
			assert.Equal(t, status, w.s3(method, path, "", header...).Status)
			return time.Since(begun) - work
		}
		lose := func(key string) time.Duration {
			return delay(http.StatusPreconditionFailed, "PUT", "/bucket/"+key, "If-None-Match", "*")
		}
		require.Zero(t, lose("hot"))
		require.Zero(t, lose("other"))
		require.Zero(t, delay(http.StatusOK, "PUT", "/bucket/hot"))
		require.Zero(t, delay(http.StatusPreconditionFailed, "GET", "/bucket/hot", "If-Match", `"other"`))

		time.Sleep(time.Second)
		delays := make([]time.Duration, 100)
		var losers sync.WaitGroup
		for i := range delays {
			losers.Go(func() { delays[i] = lose("hot") })
			time.Sleep(time.Nanosecond)
		}
		losers.Wait()
		for i, got := range delays {
			require.Equal(t, min(time.Duration(i)*refusalPause*work, maxRefusalDelay), got.Round(time.Millisecond), i)
		}
	})
}
