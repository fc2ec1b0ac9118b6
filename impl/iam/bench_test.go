package iam_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"apus/cmd/aio"
)

// BenchmarkCachedKey reports the time of a small GET with a cached key, as a ratio to one with a configured key.
// All users have a key, and have used it. The two kinds of request alternate, so both meet the same noise.
func BenchmarkCachedKey(b *testing.B) {
	owner, users := start(b, aio.Config{Nodes: 1, MemoryLimit: 12 << 30}), 0
	owner.cluster.Client().Transport.(*http.Transport).MaxIdleConnsPerHost = 8
	reader := owner.user("reader", "read-only")
	for _, total := range []int{100, 100_000} {
		b.Run(fmt.Sprint(total, "_users"), func(b *testing.B) {
			var g errgroup.Group
			for g.SetLimit(8); users < total; users++ {
				name := fmt.Sprint("u", users)
				g.Go(func() error {
					owner.user(name).call("GetCallerIdentity")
					return nil
				})
			}
			require.NoError(b, g.Wait())
			requests := [...]*http.Request{owner.request("GET /data/in/a", ""), reader.request("GET /data/in/a", "")}
			var times [2][]time.Duration
			for b.Loop() {
				for i, req := range requests {
					begun := time.Now()
					resp, err := owner.cluster.Client().Do(req)
					require.NoError(b, err)
					_, _ = io.Copy(io.Discard, resp.Body)
					require.NoError(b, resp.Body.Close())
					times[i] = append(times[i], time.Since(begun))
					require.Equal(b, 200, resp.StatusCode)
				}
			}
			median := func(all []time.Duration) float64 { return float64(slices.Sorted(slices.Values(all))[len(all)/2]) }
			b.ReportMetric(median(times[0]), "ns/configured")
			b.ReportMetric(median(times[1])/median(times[0]), "cached/configured")
		})
	}
}
