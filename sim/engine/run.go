package engine

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"syscall"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"apus/impl/assert"
)

// Job is one run of one scenario.
type Job struct {
	Scenario string            `json:"scenario"`
	Seed     uint64            `json:"seed"`
	For      time.Duration     `json:"for,omitempty"`
	Options  map[string]string `json:"options,omitempty"`
	// EventLog, if set, is the file to which a farm writes every traced event. It does not
	// affect the run.
	EventLog string `json:"-"`
	// Order is the goroutine scheduling policy.
	Order Order `json:"order,omitempty"`
	// CPUProfile is the absolute path of a file for the worker's CPU profile. The profiler
	// allocates memory, so it may change the run.
	CPUProfile string `json:"cpu_profile,omitempty"`
	// MaxEvents, if set, lets a worker abandon the run after about so many events. Its report then
	// has no violations, and only the number of events.
	MaxEvents int64 `json:"max_events,omitempty"`

	parts   []byte        // in a worker: the contents of partsFile
	abandon func(*Report) // in a worker: reports a result and exits
}

// textLog is the destination of a run's text log.
type textLog struct {
	buf []byte
	all bool
}

// RunTest runs a scenario in a test, and fails it for every violation. The
// test must not be parallel.
func RunTest(t *testing.T, seed uint64, scenario Scenario) *Report {
	t.Helper()
	report, err := runBubble(t, Job{Seed: seed}, scenario, textLog{})
	if err != nil {
		t.Fatalf("seed %d (%s engine): %v", seed, Engine, err)
	}
	for _, v := range report.Violations {
		t.Errorf("seed %d (%s engine): %s: %s\n%s", seed, Engine, v.Check, v.Message, v.Detail)
	}
	return report
}

// Run runs a job in a test that checks the report itself. The test must not be parallel.
func Run(t *testing.T, job Job, scenario Scenario) (*Report, error) {
	t.Helper()
	return runBubble(t, job, scenario, textLog{})
}

// runBubble runs a scenario in a bubble of its own.
func runBubble(t *testing.T, job Job, scenario Scenario, log textLog) (report *Report, err error) {
	if testing.Testing() { // otherwise crypto/rand stays random, which the best-effort engine allows
		cryptotest.SetGlobalRandom(t, mix(job.Seed^0x5851f42d4c957f2d))
	} else if Engine == "exact" {
		return nil, fmt.Errorf("a deterministic binary must be linked with -X testing.testBinary=1")
	}
	defer func() { // if goroutines never exit, the run's violations are more informative than the panic
		if stuck := recover(); stuck != nil && (report == nil || len(report.Violations) == 0) {
			panic(stuck)
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		runtimeSeed(mix(job.Seed+1), job.Order.number())
		w := NewWorld(job.Seed)
		w.Scenario, w.For, w.order = job.Scenario, job.For, job.Order
		if job.Options != nil {
			w.Options = job.Options
		}
		w.trace.logTo(log.buf, log.all)
		w.parts.limit(job)
		report, err = w.run(t.Context(), job, scenario)
	})
	if report != nil && report.Judge != nil {
		report.Judge(report)
		report.Judge = nil
	}
	return report, err
}

func (w *World) run(ctx context.Context, job Job, scenario Scenario) (*Report, error) {
	ctx, cancel := context.WithCancel(ctx)
	collected := make(chan struct{})
	go func() {
		defer close(collected)
		w.supervise(ctx, job)
	}()
	defer assert.Handle(w.noteAssertion)()
	report, err := scenario(ctx, w)
	cancel()
	<-collected
	if report == nil {
		report = &Report{}
	}
	if v := w.FailedAssertion(); v != nil { // it also explains an error
		report.Violations = slices.Insert(report.Violations, 0, *v)
	} else if err != nil {
		return nil, err
	}
	w.complete(report)
	return report, nil
}

// complete fills in the report fields that the World tracks.
func (w *World) complete(r *Report) {
	r.Events = max(r.Events, w.Events())
	r.TraceHash = w.TraceHash()
	if r.VirtualTime == 0 {
		r.VirtualTime = w.Elapsed()
	}
	if r.Marks == nil {
		r.Marks = map[string]int{}
	}
	for name, n := range w.Marks() {
		r.Marks[name] += n
	}
	if list := w.parts.list(); list != nil {
		if r.Artifacts == nil {
			r.Artifacts = map[string][]byte{}
		}
		r.Artifacts[PartsArtifact] = list
	}
}

// Memory limits of a worker.
const (
	// heapGoal is the heap size below which nothing is collected. With it, two workers need about 1 GiB.
	heapGoal = 288 << 20
	// minGarbage is the least allocation between two collections.
	minGarbage = 64 << 20
	// memoryLimit is the heap size at which the Go runtime collects on its own. It protects
	// the machine; runs that reach it are not deterministic.
	memoryLimit = 2500 << 20
	// collectEvery is the interval, in virtual time, between memory checks. The odd
	// nanoseconds keep it from coinciding with other timers, so that every goroutine of the
	// bubble is blocked when it fires.
	collectEvery = 50*time.Millisecond + 37*time.Nanosecond
	// Reading the memory statistics is costly, so it happens only after busyEvents traced
	// events or maxIdleTicks intervals since the last reading.
	busyEvents   = 500
	maxIdleTicks = 40
)

// supervise collects garbage at quiescent instants and applies Job.MaxEvents, in a worker.
func (w *World) supervise(ctx context.Context, job Job) {
	if !w.worker() {
		return
	}
	timer := time.NewTimer(collectEvery)
	defer timer.Stop()
	var events int64
	for ticks := 0; ; ticks++ {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		timer.Reset(collectEvery)
		if job.abandon != nil && job.MaxEvents > 0 && w.Events() > job.MaxEvents {
			job.abandon(&Report{Events: w.Events()})
		}
		if now := w.Events(); now-events >= busyEvents || ticks >= maxIdleTicks {
			events, ticks = now, 0
			w.collectIfFull()
		}
	}
}

func (w *World) collectIfFull() {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	if stats.HeapAlloc < w.nextGC.Load() {
		return
	}
	runtime.GC()
	runtime.ReadMemStats(&stats)
	w.nextGC.Store(nextCollection(stats.HeapAlloc))
	w.Mark("engine: garbage collected")
}

// nextCollection returns the heap size for the next collection, given the bytes in use after
// the last one. Each collection scans all live bytes, so the interval grows with them while
// the heap is far from memoryLimit.
func nextCollection(used uint64) uint64 {
	headroom := (memoryLimit - min(used, memoryLimit)) / 2
	return max(heapGoal, used+max(minGarbage, min(used/4, headroom)))
}

// Quiesce waits until every other goroutine of the bubble is blocked, and collects garbage if
// enough has accumulated. It must not be called concurrently.
func (w *World) Quiesce() {
	synctest.Wait()
	if w.worker() {
		w.collectIfFull()
	}
}

// worker reports whether this process is a worker, in which automatic collection is off.
func (w *World) worker() bool { return os.Getenv(workerEnv) != "" }

// configureRuntime configures the process for deterministic runs.
func configureRuntime() {
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(memoryLimit)
	useHugePages()
}

// hugeHeap is how much of the heap is backed by huge pages: more than most runs use.
const hugeHeap = 1 << 30

// useHugePages lets the kernel back the heap with huge pages, because most of a run's system
// time goes to first-touch page faults. The Go runtime does not request huge pages, so the
// request is made for a large slice, which then becomes free heap.
func useHugePages() {
	const madvHugePage = 14
	heap := make([]byte, hugeHeap)
	_ = syscall.Madvise(heap, madvHugePage) // a kernel without huge pages is only slower
	runtime.GC()
}
