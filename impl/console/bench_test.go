package console_test

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"apus/cmd/aio"
)

// BenchmarkBrowse reports the time of a page in the middle of a bucket with 100,000 objects, as a ratio to one with 1,000.
// The requests alternate, so both meet the same noise.
func BenchmarkBrowse(b *testing.B) {
	owner, sizes := start(b, aio.Config{Nodes: 1, MemoryLimit: 4 << 30}), [...]int{1000, 100_000}
	var g errgroup.Group
	g.SetLimit(8)
	for _, size := range sizes {
		owner.want(200, "POST /bucket/create", "bucket", fmt.Sprint("size", size))
		for i := range size {
			g.Go(func() error {
				owner.upload(fmt.Sprint("size", size), fmt.Sprintf("object%06d", i), "text/plain", "x")
				return nil
			})
		}
	}
	require.NoError(b, g.Wait())
	var times [len(sizes)][]time.Duration
	for b.Loop() {
		for i, size := range sizes {
			begun := time.Now()
			page := owner.want(200, "GET /browse", "bucket", fmt.Sprint("size", size), "token", base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "object%06d", size/2)))
			times[i] = append(times[i], time.Since(begun))
			require.True(b, strings.Contains(page, fmt.Sprintf("object%06d", size/2+50)))
		}
	}
	median := func(all []time.Duration) float64 { return float64(slices.Sorted(slices.Values(all))[len(all)/2]) }
	b.ReportMetric(median(times[0])/1e6, "ms/small")
	b.ReportMetric(median(times[1])/median(times[0]), "large/small")
}
