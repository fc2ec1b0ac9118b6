package main

import (
	"context"
	"flag"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/ci/bench/load"
)

var binary = flag.String("binary", "../../bin/apus", "apus binary that BenchmarkProxy measures")

// BenchmarkProxy measures requests from 32 clients to "apus aio" through both APIs. It runs a
// binary, so that it can measure any release. TMPDIR selects the disk.
func BenchmarkProxy(b *testing.B) {
	require.NoError(b, load.Execute(b.Context(), "proxy", func(r *load.Run) func(context.Context) error {
		return func(context.Context) error { measureProxy(b, &aioRun{Run: r}); return nil }
	}, []string{"--dir", b.TempDir()}))
}

func measureProxy(b *testing.B, run *aioRun) {
	swift, keys, err := run.start("aio", *binary)
	require.NoError(b, err)
	swift.LengthOnly = true
	rows := []load.Row{{Op: load.Get, Size: 4 << 10}, {Op: load.Get, Size: 1 << 20}, {Op: load.Put, Size: 4 << 10}}
	require.NoError(b, swift.Prepare(b.Context(), rows))
	s3 := swift.WithS3(keys)
	for _, r := range rows {
		for i, e := range []*load.Endpoint{swift, s3} {
			b.Run(fmt.Sprintf("%s/%s/%s", r.Op, strings.ReplaceAll(r.SizeName(), " ", ""), []string{"Swift", "S3"}[i]), func(b *testing.B) {
				r.Clients, r.MaxOps = 32, b.N
				s, err := e.Measure(b.Context(), r, math.MaxInt64)
				require.NoError(b, err)
				b.ReportMetric(1e9/s.PerSec, "ns/op") // without the warm-up
				b.ReportMetric(float64(s.CPU), "server-cpu-ns/op")
			})
		}
	}
}
