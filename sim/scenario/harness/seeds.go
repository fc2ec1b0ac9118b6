package harness

import (
	"context"
	"fmt"
	"maps"
	"os"
	"runtime"
	"testing"

	"apus/sim/engine"
)

// SeedsVariable is the environment variable that replaces the seeds of [RunSeeds] with a range such as 1-500.
const SeedsVariable = "APUS_SEEDS"

// RunSeeds runs a simulation in a test with the seeds 1 to long, or with -short 1 to short.
// It stops at the first seed that fails. The test must not be parallel.
func RunSeeds(t *testing.T, short, long uint64, options map[string]string, run engine.Scenario) {
	t.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // more threads cost CPU time, and make a seed vary more
	first, last := uint64(1), long
	if text := os.Getenv(SeedsVariable); text != "" {
		if _, err := fmt.Sscanf(text, "%d-%d", &first, &last); err != nil || first > last {
			t.Fatalf("%s is %q; use a range such as 1-500", SeedsVariable, text)
		}
	} else if testing.Short() {
		last = short
	}
	for seed := first; seed <= last && !t.Failed(); seed++ {
		report := engine.RunTest(t, seed, func(ctx context.Context, w *engine.World) (*engine.Report, error) {
			maps.Copy(w.Options, options)
			return run(ctx, w)
		})
		if report.Checks == 0 {
			t.Errorf("seed %d checked nothing", seed)
		}
	}
}
