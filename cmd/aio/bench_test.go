//go:build linux

package aio_test

import (
	"runtime"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
)

// BenchmarkStart measures the wall and CPU time until a cluster with one bucket has served
// its first request, the heap and stacks that it then uses, and the peak resident memory of the process.
func BenchmarkStart(b *testing.B) {
	inUse := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapInuse+m.StackInuse) / (1 << 20)
	}
	usage := func() (u syscall.Rusage) {
		require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
		return u
	}
	cpuTime := func(u syscall.Rusage) int64 { return u.Utime.Nano() + u.Stime.Nano() }
	before, most, cpu := inUse(), 0.0, int64(0)
	for b.Loop() {
		start := usage()
		c, err := aio.Start(b.Context(), aio.Config{Buckets: oneBucket()})
		require.NoError(b, err)
		owner(b, c).want(200, "HEAD /bucket", "")
		b.StopTimer()
		cpu += cpuTime(usage()) - cpuTime(start)
		most = max(most, inUse()-before)
		require.NoError(b, c.Close())
		runtime.GC()
		b.StartTimer()
	}
	b.ReportMetric(float64(cpu)/1e6/float64(b.N), "cpu-ms/op")
	b.ReportMetric(most, "heap-MiB")
	b.ReportMetric(float64(usage().Maxrss)/(1<<10), "resident-MiB")
}
